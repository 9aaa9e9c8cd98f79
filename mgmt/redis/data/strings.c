/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/data/strings.h"

#include <math.h>

#include "mgmt/redis/data/keys.h"
#include "replication/core/time_units.h"

enum condition { ALWAYS, IF_ABSENT, IF_PRESENT, IF_EQUAL, IF_NOT_EQUAL };

struct set {
	enum condition condition;
	struct text compare;
	struct item_expiry deadline;
	bool get;
};

/* ---- reading ---- */

void strings_get(struct call *c)
{
	struct text value;

	if (call_value(c, 0, ITEM_STRING, &value))
		call_reply_value(c, call_item(c, 0));
}

void strings_mget(struct call *c)
{
	reply_array(c->reply, c->key_count);
	for (uint32_t i = 0; i < c->key_count; i++)
		call_reply_value(c, call_item(c, i));
}

void strings_strlen(struct call *c)
{
	struct text value;

	if (call_value(c, 0, ITEM_STRING, &value))
		reply_integer(c->reply, (int64_t)value.bytes);
}

void strings_getrange(struct call *c)
{
	int64_t first, last;
	struct text v;

	if (!call_integer(c, 2, &first) || !call_integer(c, 3, &last) ||
	    !call_value(c, 0, ITEM_STRING, &v))
		return;
	int64_t bytes = (int64_t)v.bytes;
	bool backwards = first < 0 && last < 0 && first > last;

	first = first < 0 ? max_i64(first + bytes, 0) : first;
	last = min_i64(last < 0 ? max_i64(last + bytes, 0) : last, bytes - 1);
	if (backwards || first > last)
		reply_string(c->reply, "");
	else
		reply_bulk(c->reply, (struct text) { v.data + first, (size_t)(last - first + 1) });
}

void strings_getdel(struct call *c)
{
	strings_get(c);
	if (item_type(call_item(c, 0)) == ITEM_STRING)
		item_delete(call_item(c, 0));
}

void strings_getex(struct call *c)
{
	struct item_expiry deadline = ITEM_KEEP, unit;
	struct item *i = call_item(c, 0);

	if (c->argc == 3 && text_is(c->argv[2], "persist")) {
		deadline = keys_is_volatile(c, i) ? ITEM_CLEAR : ITEM_KEEP;
	} else if (c->argc == 4 && call_unit(c->argv[2], &unit)) {
		if (!call_expiry(c, 3, unit, false, &deadline))
			return;
	} else if (c->argc != 2) {
		reply_error(c->reply, REPLY_SYNTAX);
		return;
	}
	strings_get(c);
	if (item_type(i) == ITEM_STRING && deadline.expiry != CAIRN_EXPIRY_KEEP)
		item_expire(i, deadline);
}

/* ---- writing ---- */

static bool compares_value(enum condition condition)
{
	return condition == IF_EQUAL || condition == IF_NOT_EQUAL;
}

static enum condition condition_of(struct text word)
{
	static const char *const words[] = { "nx", "xx", "ifeq", "ifne" };

	for (uint32_t i = 0; i < ARRAY_LEN(words); i++)
		if (text_is(word, words[i]))
			return (enum condition)(IF_ABSENT + i);
	return ALWAYS;
}

static bool set_options(struct call *c, struct set *s)
{
	struct item_expiry unit = ITEM_CLEAR;
	uint32_t time = 0;

	for (uint32_t i = 3; i < c->argc; i++) {
		enum condition condition = condition_of(c->argv[i]);
		bool more = i + 1 < c->argc, timed = unit.expiry != CAIRN_EXPIRY_CLEAR;
		/* A command may repeat its condition, but may not have two different ones. */
		bool is_compatible = s->condition == ALWAYS || s->condition == condition;
		bool lacks_operand = compares_value(condition) && !more;

		if (condition != ALWAYS && is_compatible && !lacks_operand) {
			s->condition = condition;
			if (compares_value(condition))
				i++;
			s->compare = c->argv[i];
		} else if (text_is(c->argv[i], "get")) {
			s->get = true;
		} else if (!timed && text_is(c->argv[i], "keepttl")) {
			s->deadline = unit = ITEM_KEEP;
		} else if (!timed && more && call_unit(c->argv[i], &unit)) {
			time = ++i;
		} else {
			return reply_error(c->reply, REPLY_SYNTAX);
		}
	}
	return time == 0 || call_expiry(c, time, unit, false, &s->deadline);
}

static bool holds(struct item *i, enum condition condition, struct text compare)
{
	switch (condition) {
	case ALWAYS:
		return true;
	case IF_ABSENT:
		return !item_exists(i, false);
	case IF_PRESENT:
		return item_exists(i, true);
	case IF_EQUAL:
	case IF_NOT_EQUAL:
		break;
	}
	return (item_type(i) == ITEM_STRING && text_equal(i->value, compare)) ==
	       (condition == IF_EQUAL);
}

static void set(struct call *c, const struct set *s, struct text value)
{
	struct item *i = call_item(c, 0);
	/* Without these options, SET replaces a key of any type without reading its value. */
	bool needs_value = s->get || compares_value(s->condition);
	struct text old;

	if (!call_fits(c, value.bytes) || (needs_value && !call_value(c, 0, ITEM_STRING, &old)))
		return;
	bool allowed = holds(i, s->condition, s->compare);

	if (s->get)
		call_reply_value(c, i);
	else if (allowed)
		reply_ok(c->reply);
	else
		reply_null(c->reply);
	if (allowed)
		item_set(i, ITEM_STRING, value, s->deadline);
}

void strings_set(struct call *c)
{
	struct set s = { .deadline = ITEM_CLEAR };

	if (set_options(c, &s))
		set(c, &s, c->argv[2]);
}

void strings_getset(struct call *c)
{
	set(c, &(struct set) { .deadline = ITEM_CLEAR, .get = true }, c->argv[2]);
}

void strings_setex(struct call *c)
{
	struct set s = { .condition = ALWAYS };

	if (call_expiry(c, 2, item_in(call_is(c, "setex") ? MSEC_PER_SEC : 1), false, &s.deadline))
		set(c, &s, c->argv[3]);
}

static bool pairs_fit(struct call *c)
{
	for (uint32_t i = 0; i < c->key_count; i++)
		if (!call_fits(c, c->argv[2 + 2 * i].bytes))
			return false;
	return true;
}

static void set_pairs(struct call *c)
{
	for (uint32_t i = 0; i < c->key_count; i++)
		item_set(call_item(c, i), ITEM_STRING, c->argv[2 + 2 * i], ITEM_CLEAR);
}

void strings_mset(struct call *c)
{
	if (!pairs_fit(c))
		return;
	set_pairs(c);
	reply_ok(c->reply);
}

void strings_msetnx(struct call *c)
{
	bool absent = true;

	if (!pairs_fit(c))
		return;
	for (uint32_t i = 0; i < c->key_count && absent; i++)
		absent = !item_exists(call_item(c, i), false);
	if (absent)
		set_pairs(c);
	reply_integer(c->reply, absent);
}

/* Valkey's DELIFEQ key value, and Redis's DELEX key [IFEQ|IFNE value]. */
void strings_delex(struct call *c)
{
	enum condition condition = c->argc == 4 ? condition_of(c->argv[2]) : ALWAYS;
	struct item *i = call_item(c, 0);
	struct text old;

	if (call_is(c, "delifeq"))
		condition = IF_EQUAL;
	if (c->argc > 2 && !compares_value(condition)) {
		reply_error(c->reply, REPLY_SYNTAX);
		return;
	}
	if (condition != ALWAYS && !call_value(c, 0, ITEM_STRING, &old))
		return;
	bool deletes = item_exists(i, true) && holds(i, condition, c->argv[c->argc - 1]);

	if (deletes)
		item_delete(i);
	reply_integer(c->reply, deletes);
}

static void splice(struct call *c, uint64_t offset, struct text part)
{
	struct item *i = call_item(c, 0);

	if (!call_fits(c, offset + part.bytes))
		return;
	memcpy(item_edit(i, offset, offset + part.bytes) + offset, part.data, part.bytes);
	reply_integer(c->reply, (int64_t)i->value.bytes);
}

void strings_append(struct call *c)
{
	struct text old;

	if (call_value(c, 0, ITEM_STRING, &old))
		splice(c, old.bytes, c->argv[2]);
}

void strings_setrange(struct call *c)
{
	struct text old;
	int64_t offset;

	if (!call_integer(c, 2, &offset))
		return;
	if (offset < 0)
		reply_error(c->reply, "ERR offset is out of range");
	else if (!call_value(c, 0, ITEM_STRING, &old))
		return;
	else if (c->argv[3].bytes == 0)
		reply_integer(c->reply, (int64_t)old.bytes);
	else
		splice(c, (uint64_t)offset, c->argv[3]);
}

/* ---- counters ---- */

bool strings_delta(const struct text *argv, uint32_t argc, int64_t *ret_delta)
{
	bool down = text_lower(argv[0].data[0]) == 'd';
	int64_t delta = 1;

	if (argc == 3 && !text_integer(argv[2], &delta))
		return false;
	if (down && delta == INT64_MIN) /* its negation would overflow */
		return false;
	*ret_delta = down ? -delta : delta;
	return true;
}

/* Get the counter's current value as text. An absent key counts as 0. */
static bool counter(struct call *c, struct text *ret_old)
{
	if (!call_value(c, 0, ITEM_STRING, ret_old))
		return false;
	if (!item_exists(call_item(c, 0), true))
		*ret_old = text_of("0");
	return true;
}

bool strings_add(struct call *c, int64_t delta, int64_t *ret_sum)
{
	uint8_t buf[TEXT_INTEGER_BYTES];
	struct text old;

	if (!counter(c, &old) || !call_add(c, old, delta, REPLY_INTEGER, ret_sum))
		return false;
	item_copy(call_item(c, 0), ITEM_STRING, text_of_integer(*ret_sum, buf), ITEM_KEEP);
	return true;
}

void strings_incr(struct call *c)
{
	int64_t delta, sum;

	if (strings_delta(c->argv, c->argc, &delta)) {
		if (strings_add(c, delta, &sum))
			reply_integer(c->reply, sum);
	} else if (call_integer(c, 2, &delta)) {
		reply_error(c->reply, "ERR decrement would overflow");
	}
}

bool strings_add_float(struct call *c, struct text old, const char *error, uint8_t *buf,
		       struct text *ret_sum)
{
	long double number, delta;

	if (!text_float(c->argv[c->argc - 1], &delta))
		return reply_error(c->reply, REPLY_FLOAT);
	if (!text_float(old, &number))
		return reply_error(c->reply, "%s", error);
	if (!isfinite(number + delta))
		return reply_error(c->reply, "ERR increment would produce NaN or Infinity");
	*ret_sum = text_of_float(number + delta, buf);
	return true;
}

void strings_incrbyfloat(struct call *c)
{
	uint8_t buf[TEXT_FLOAT_BYTES];
	struct text old, sum;

	if (!counter(c, &old) || !strings_add_float(c, old, REPLY_FLOAT, buf, &sum))
		return;
	item_copy(call_item(c, 0), ITEM_STRING, sum, ITEM_KEEP);
	reply_bulk(c->reply, sum);
}
