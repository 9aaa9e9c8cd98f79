/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hashes.h: the hash commands. A hash is stored as one value that holds field names and values
 * alternately, length-prefixed (buffer_add_field) and in insertion order. Every batch of changes
 * replicates the entire value.
 */
#ifndef CAIRN_MGMT_REDIS_DATA_HASHES_H
#define CAIRN_MGMT_REDIS_DATA_HASHES_H

#include "mgmt/redis/data/call.h"

/* The limit covers names and values. Length prefixes can add as many bytes again. */
#define HASHES_BYTES_MAX  65536u
#define HASHES_FIELDS_MAX 8192u

call_function hashes_get, hashes_mget, hashes_exists, hashes_strlen, hashes_length, hashes_all,
	hashes_scan, hashes_random, hashes_set, hashes_setnx, hashes_del, hashes_incr,
	hashes_incrbyfloat;

#endif
