/* SPDX-License-Identifier: Apache-2.0 */
/*
 * strings.h: the string and counter commands, such as GET, MGET, SET and INCR. A function that
 * implements several commands distinguishes them by name.
 */
#ifndef CAIRN_MGMT_REDIS_DATA_STRINGS_H
#define CAIRN_MGMT_REDIS_DATA_STRINGS_H

#include "mgmt/redis/data/call.h"

call_function strings_get, strings_mget, strings_getdel, strings_getex, strings_getrange,
	strings_strlen, strings_set, strings_setex, strings_getset, strings_mset, strings_msetnx,
	strings_append, strings_setrange, strings_incr, strings_incrbyfloat, strings_delex;

/* Compute the increment of INCR, DECR, INCRBY or DECRBY. Returns false if it is invalid. */
bool strings_delta(const struct text *argv, uint32_t argc, int64_t *ret_delta);

/* Add delta to the first key. Returns false with an error reply on failure. */
bool strings_add(struct call *c, int64_t delta, int64_t *ret_sum);

/*
 * Add the last argument to `old` and format the sum into buf. Returns false with an error reply on
 * failure; `error` is the message to use if `old` is not a number.
 */
bool strings_add_float(struct call *c, struct text old, const char *error, uint8_t *buf,
		       struct text *ret_sum);

#endif
