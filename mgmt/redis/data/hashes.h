/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hashes.h: Redis' commands on hashes. A hash is one value: names and values in turn, each behind
 * its length (buffer_add_field), in the order in which they came. A change writes all of it.
 */
#ifndef CAIRN_MGMT_REDIS_DATA_HASHES_H
#define CAIRN_MGMT_REDIS_DATA_HASHES_H

#include "mgmt/redis/data/call.h"

/* Of names and values together. Their lengths may take as much again. */
#define HASHES_BYTES_MAX  65536u
#define HASHES_FIELDS_MAX 8192u

call_function hashes_get, hashes_mget, hashes_exists, hashes_strlen, hashes_length, hashes_all,
	hashes_scan, hashes_random, hashes_set, hashes_setnx, hashes_del, hashes_incr,
	hashes_incrbyfloat;

/* hashes_find: the value of that name; false: there is none. */
bool hashes_find(struct text hash, struct text name, struct text *ret_value);

/*
 * hashes_write: so many pairs of name and value into the first key. Returns how many names are new;
 * -1: it has replied with an error.
 */
int64_t hashes_write(struct call *c, const struct text *pairs, uint32_t count);

#endif
