/* SPDX-License-Identifier: Apache-2.0 */
/* strings.h: Redis' commands on strings and counters. Some serve several, and ask for the name. */
#ifndef CAIRN_MGMT_REDIS_DATA_STRINGS_H
#define CAIRN_MGMT_REDIS_DATA_STRINGS_H

#include "mgmt/redis/data/call.h"

call_function strings_get, strings_mget, strings_getdel, strings_getex, strings_getrange,
	strings_strlen, strings_set, strings_setex, strings_getset, strings_mset, strings_msetnx,
	strings_append, strings_setrange, strings_incr, strings_incrbyfloat, strings_delex;

/* strings_delta: what INCR, DECR, INCRBY or DECRBY adds; false: its argument is wrong. */
bool strings_delta(const struct text *argv, uint32_t argc, int64_t *ret_delta);

/* strings_add: to the counter that is the first key. false: it has replied with an error. */
bool strings_add(struct call *c, int64_t delta, int64_t *ret_sum);

/* strings_add_float: the sum of both, in room. false: it has replied; `error`: old is no number. */
bool strings_add_float(struct call *c, struct text old, const char *error, uint8_t *room,
		       struct text *ret_sum);

#endif
