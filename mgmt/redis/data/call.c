/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/data/call.h"

#include "replication/core/number.h"
#include "replication/core/time_units.h"

#define MS_MAX ((int64_t)(CAIRN_TIME_MAX / NSEC_PER_MSEC))

bool call_integer(struct call *c, uint32_t argument, int64_t *ret_number)
{
	return text_integer(c->argv[argument], ret_number) || reply_error(c->reply, REPLY_INTEGER);
}

bool call_value(struct call *c, uint32_t key, enum item_type type, struct text *ret_value)
{
	struct item *i = call_item(c, key);
	enum item_type is = item_type(i);

	if (is != type && is != ITEM_NONE)
		return reply_error(c->reply, REPLY_WRONG_TYPE);
	*ret_value = is == ITEM_NONE ? text_of("") : i->value;
	return true;
}

bool call_fits(struct call *c, uint64_t bytes)
{
	return bytes <= ITEM_BYTES_MAX || reply_error(c->reply, REPLY_TOO_LONG);
}

bool call_is_pattern(struct reply *reply, struct text pattern)
{
	return pattern.bytes <= TEXT_PATTERN_BYTES_MAX ||
	       reply_error(reply, "ERR a pattern or channel has %zu bytes; the maximum is %u",
			   pattern.bytes, TEXT_PATTERN_BYTES_MAX);
}

bool call_unit(struct text word, struct item_expiry *ret_unit)
{
	bool at = text_is(word, "exat") || text_is(word, "pxat");

	if (!at && !text_is(word, "ex") && !text_is(word, "px"))
		return false;
	ret_unit->expiry = at ? CAIRN_EXPIRY_AT : CAIRN_EXPIRY_IN;
	ret_unit->ms = text_lower(word.data[0]) == 'e' ? MSEC_PER_SEC : 1;
	return true;
}

bool call_expiry(struct call *c, uint32_t argument, struct item_expiry unit, bool past,
		 struct item_expiry *ret)
{
	int64_t count, ms, from_ms = unit.expiry == CAIRN_EXPIRY_IN ? call_now_ms(c) : 0, end_ms;

	if (!call_integer(c, argument, &count))
		return false;
	if ((count <= 0 && !past) || __builtin_mul_overflow(count, unit.ms, &ms) ||
	    __builtin_add_overflow(ms, from_ms, &end_ms))
		return reply_error(c->reply, "ERR invalid expire time in '%s' command", c->name);
	*ret = (struct item_expiry) { unit.expiry, max_i64(min_i64(ms, MS_MAX), 0) };
	return true;
}

void call_reply_value(struct call *c, struct item *i)
{
	if (item_type(i) == ITEM_STRING)
		reply_bulk(c->reply, i->value);
	else
		reply_null(c->reply);
}

bool call_add(struct call *c, struct text old, int64_t delta, const char *error, int64_t *ret_sum)
{
	int64_t number;

	if (!number_parse(old.data, (uint32_t)old.bytes, &number))
		return reply_error(c->reply, "%s", error);
	if (__builtin_add_overflow(number, delta, &number))
		return reply_error(c->reply, "ERR increment or decrement would overflow");
	*ret_sum = number;
	return true;
}
