/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hashes.h: the hash commands. A hash is stored as one value that holds field names and values
 * alternately, length-prefixed (buffer_add_field) and in insertion order.
 */
#ifndef CAIRN_MGMT_REDIS_DATA_HASHES_H
#define CAIRN_MGMT_REDIS_DATA_HASHES_H

#include "mgmt/redis/data/call.h"

/* The limit covers names, values and their length prefixes, and leaves space for the envelope. */
#define HASHES_FIELD_BYTES 8u
#define HASHES_BYTES_MAX   (ITEM_BYTES_MAX - 16u)
#define HASHES_FIELDS_MAX  (HASHES_BYTES_MAX / HASHES_FIELD_BYTES)

call_function hashes_get, hashes_mget, hashes_exists, hashes_strlen, hashes_length, hashes_all,
	hashes_scan, hashes_random, hashes_set, hashes_setnx, hashes_del, hashes_incr,
	hashes_incrbyfloat;

#endif
