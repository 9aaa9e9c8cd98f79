/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/data/bits.h"

#define BITS_MAX  (8 * (int64_t)ITEM_BYTES_MAX)
#define REDIS_MAX ((int64_t)1 << 32) /* Redis's limit for bit offsets, which applies to reads */

__extension__ typedef __int128 wide;

static bool bit_at(struct text t, int64_t bit)
{
	return (size_t)bit / 8 < t.bytes && (t.data[bit / 8] << bit % 8 & 0x80);
}

static void bit_put(uint8_t *data, int64_t bit, bool on)
{
	uint8_t mask = (uint8_t)(0x80 >> bit % 8);

	data[bit / 8] = (uint8_t)(on ? data[bit / 8] | mask : data[bit / 8] & ~mask);
}

/* Parse the offset of a field, or of one bit if width is 0. "#3" means 3 * width. */
static bool offset_of(struct call *c, struct text t, int64_t width, bool writes, int64_t *ret_bit)
{
	bool counts = width > 0 && t.bytes > 0 && t.data[0] == '#';
	int64_t bit;

	if (!text_integer(text_from(t, counts), &bit) || bit < 0 || bit >= REDIS_MAX ||
	    (bit *= counts ? width : 1) >= REDIS_MAX)
		return reply_error(c->reply, "ERR bit offset is not an integer or out of range");
	if (writes && bit + max_i64(width, 1) > BITS_MAX)
		return reply_error(c->reply,
				   "ERR bit offset is not an integer or out of range: strings are "
				   "limited to 1 MiB");
	*ret_bit = bit;
	return true;
}

void bits_get(struct call *c)
{
	struct text value;
	int64_t bit = 0;

	if (offset_of(c, c->argv[2], 0, false, &bit) && call_value(c, 0, ITEM_STRING, &value))
		reply_integer(c->reply, bit_at(value, bit));
}

void bits_set(struct call *c)
{
	bool on = text_is(c->argv[3], "1");
	struct text value;
	int64_t bit = 0;

	if (!offset_of(c, c->argv[2], 0, true, &bit))
		return;
	if (!on && !text_is(c->argv[3], "0")) {
		reply_error(c->reply, "ERR bit is not an integer or out of range");
		return;
	}
	if (!call_value(c, 0, ITEM_STRING, &value))
		return;
	reply_integer(c->reply, bit_at(value, bit));
	if (bit_at(value, bit) != on || (size_t)bit / 8 >= value.bytes)
		bit_put(item_edit(call_item(c, 0), (size_t)bit / 8, (size_t)bit / 8 + 1), bit, on);
}

/* ---- ranges ---- */

/* An inclusive range of bits, empty if first > last. */
struct range {
	int64_t first, last;
	bool backwards; /* both indexes were negative and in reverse order */
};

/* Parse [start [end [BYTE|BIT]]], starting at argument `from`, and then read the value. */
static bool range_of(struct call *c, uint32_t from, struct text *ret_value, struct range *ret)
{
	bool in_bits = c->argc > from + 2 && text_is(c->argv[from + 2], "bit");
	int64_t first = 0, last = -1, unit = in_bits ? 1 : 8;

	if (c->argc > from + 3)
		return reply_error(c->reply, REPLY_SYNTAX);
	if ((c->argc > from && !call_integer(c, from, &first)) ||
	    (c->argc > from + 1 && !call_integer(c, from + 1, &last)))
		return false;
	if (c->argc > from + 2 && !in_bits && !text_is(c->argv[from + 2], "byte"))
		return reply_error(c->reply, REPLY_SYNTAX);
	if (!call_value(c, 0, ITEM_STRING, ret_value))
		return false;
	int64_t count = (int64_t)ret_value->bytes * 8 / unit;

	ret->backwards = first < 0 && last < 0 && first > last;
	first = min_i64(first < 0 ? max_i64(first + count, 0) : first, count);
	last = min_i64(last < 0 ? max_i64(last + count, 0) : last, count - 1);
	ret->first = first * unit;
	ret->last = last * unit + unit - 1;
	return true;
}

static bool has_word(const struct range *r, int64_t bit)
{
	return bit % 8 == 0 && bit + 63 <= r->last;
}

static int64_t count_ones(struct text value, const struct range *r)
{
	int64_t count = 0, bit = r->first;

	for (; bit <= r->last && bit % 8 != 0; bit++)
		count += bit_at(value, bit);
	for (; bit + 63 <= r->last; bit += 64)
		count += __builtin_popcountll(load_u64(value.data + (uint64_t)bit / 8));
	for (; bit <= r->last; bit++)
		count += bit_at(value, bit);
	return count;
}

void bits_count(struct call *c)
{
	struct range r = { 0 };
	struct text value = { 0 };

	if (c->argc == 3 ? !reply_error(c->reply, REPLY_SYNTAX) : !range_of(c, 2, &value, &r))
		return;
	call_item(c, 0)->work += (size_t)max_i64(r.last - r.first, 0) / 32;
	reply_integer(c->reply, r.backwards ? 0 : count_ones(value, &r));
}

void bits_position(struct call *c)
{
	struct range r = { 0 };
	struct text value = { 0 };
	int64_t on, bit;

	if (!call_integer(c, 2, &on))
		return;
	if (on != 0 && on != 1) {
		reply_error(c->reply, "ERR The bit argument must be 1 or 0.");
		return;
	}
	if (!range_of(c, 3, &value, &r))
		return;
	if (!item_exists(call_item(c, 0), true)) {
		reply_integer(c->reply, -on);
		return;
	}
	for (bit = r.first; bit <= r.last && bit_at(value, bit) != on; bit++)
		if (has_word(&r, bit) && load_u64(value.data + bit / 8) == (on ? 0 : UINT64_MAX))
			bit += 63;
	call_item(c, 0)->work += (size_t)(bit - r.first) / 32;
	/* Without an explicit end, the string is treated as padded with zeros. */
	reply_integer(c->reply, bit <= r.last || (!on && c->argc < 5 && bit > r.first) ? bit : -1);
}

/* ---- BITOP ---- */

static uint64_t combine_words(uint8_t how, uint64_t a, uint64_t b)
{
	return how == 'a' ? a & b : how == 'o' ? a | b : how == 'x' ? a ^ b : ~b;
}

static void combine(uint8_t how, struct buffer *result, struct text with)
{
	uint8_t *data = result->data;
	size_t i = 0;

	for (; i + sizeof(uint64_t) <= with.bytes; i += sizeof(uint64_t))
		store_u64(data + i,
			  combine_words(how, load_u64(data + i), load_u64(with.data + i)));
	for (; i < with.bytes; i++)
		data[i] = (uint8_t)combine_words(how, data[i], with.data[i]);
	if (how == 'a') /* a shorter value is padded with zeros */
		memset(data + i, 0, result->bytes - i);
}

void bits_combine(struct call *c)
{
	struct text how = c->argv[1], value;
	struct buffer result = { 0 };
	size_t bytes = 0;

	if (!text_is(how, "and") && !text_is(how, "or") && !text_is(how, "xor") &&
	    !text_is(how, "not")) {
		reply_error(c->reply, REPLY_SYNTAX);
		return;
	}
	if (text_is(how, "not") && c->key_count != 2) {
		reply_error(c->reply, "ERR BITOP NOT must be called with a single source key.");
		return;
	}
	for (uint32_t i = 1; i < c->key_count; i++) {
		if (!call_value(c, i, ITEM_STRING, &value))
			return;
		bytes = max_u64(bytes, value.bytes);
	}
	if (bytes * (c->key_count - 1) > 64 * ITEM_BYTES_MAX) {
		reply_error(c->reply,
			    "ERR BITOP input is limited to 64 MiB; combine fewer keys per command");
		return;
	}
	memset(buffer_reserve(&result, bytes), text_is(how, "and") ? 0xff : 0, bytes);
	result.bytes = bytes;
	for (uint32_t i = 1; i < c->key_count; i++)
		combine(text_lower(how.data[0]), &result, item_value(call_item(c, i)));
	if (bytes > 0)
		item_copy(call_item(c, 0), ITEM_STRING, buffer_text(&result), ITEM_CLEAR);
	else if (item_exists(call_item(c, 0), true))
		item_delete(call_item(c, 0));
	reply_integer(c->reply, (int64_t)bytes);
	buffer_free(&result);
}

/* ---- BITFIELD ---- */

enum verb { FIELD_OVERFLOW, FIELD_GET, FIELD_SET, FIELD_ADD };

struct field {
	enum verb verb;
	uint8_t overflow; /* 'w'rap, 's'at or 'f'ail; applies to all later subcommands */
	bool is_signed;
	int64_t width, offset, number;
};

static bool field_type(struct call *c, struct text t, struct field *f)
{
	f->is_signed = t.bytes > 0 && t.data[0] == 'i';
	if (t.bytes > 0 && (f->is_signed || t.data[0] == 'u') &&
	    text_integer(text_from(t, 1), &f->width) && f->width >= 1 &&
	    f->width <= 63 + f->is_signed)
		return true;
	return reply_error(c->reply,
			   "ERR Invalid bitfield type. Use something like i16 u8. Note that"
			   " u64 is not supported but i64 is.");
}

/* Parse the subcommand at argument *at and advance past it. */
static bool field_step(struct call *c, uint32_t *at, struct field *f)
{
	static const char *const verbs[] = { "overflow", "get", "set", "incrby" };
	static const uint32_t words[] = { 2, 3, 4, 4 };
	const struct text *word = &c->argv[*at];
	uint32_t v = 0;

	while (v < ARRAY_LEN(verbs) && !text_is(word[0], verbs[v]))
		v++;
	if (v == ARRAY_LEN(verbs) || *at + words[v] > c->argc)
		return reply_error(c->reply, REPLY_SYNTAX);
	*at += words[v];
	f->verb = (enum verb)v;
	if (f->verb == FIELD_OVERFLOW) {
		if (!text_is(word[1], "wrap") && !text_is(word[1], "sat") &&
		    !text_is(word[1], "fail"))
			return reply_error(c->reply, "ERR Invalid OVERFLOW type specified");
		f->overflow = text_lower(word[1].data[0]);
		return true;
	}
	if (f->verb != FIELD_GET && call_is(c, "bitfield_ro"))
		return reply_error(c->reply, "ERR BITFIELD_RO only supports the GET subcommand");
	return field_type(c, word[1], f) &&
	       offset_of(c, word[2], f->width, f->verb != FIELD_GET, &f->offset) &&
	       (f->verb == FIELD_GET || call_integer(c, *at - 1, &f->number));
}

/* Truncate a number to the field's width, and sign-extend it if the field is signed. */
static wide wrapped(const struct field *f, wide number)
{
	wide range = (wide)1 << f->width;

	number &= range - 1;
	return f->is_signed && number >= range / 2 ? number - range : number;
}

static void field_run(struct call *c, const struct field *f)
{
	struct item *i = call_item(c, 0);
	size_t bytes = (size_t)(f->offset + f->width + 7) / 8;
	wide most = ((wide)1 << (f->width - f->is_signed)) - 1,
	     least = f->is_signed ? -most - 1 : 0;
	wide old = 0, now;

	for (int64_t bit = 0; bit < f->width; bit++)
		old = old << 1 | bit_at(item_value(i), f->offset + bit);
	old = wrapped(f, old);
	if (f->verb == FIELD_GET) {
		reply_integer(c->reply, (int64_t)old);
		return;
	}
	now = f->verb == FIELD_ADD ? old + f->number
	      : f->is_signed	   ? (wide)f->number
				   : (wide)(uint64_t)f->number;
	bool fails = f->overflow == 'f' && (now < least || now > most);

	if (f->overflow == 's')
		now = now < least ? least : now > most ? most : now;
	now = fails ? old : wrapped(f, now);
	if (now != old || bytes > item_value(i).bytes) {
		uint8_t *data = item_edit(i, (size_t)f->offset / 8, bytes);

		for (int64_t bit = 0; bit < f->width; bit++)
			bit_put(data, f->offset + bit, now >> (f->width - 1 - bit) & 1);
	}
	if (fails)
		reply_null(c->reply);
	else
		reply_integer(c->reply, (int64_t)(f->verb == FIELD_SET ? old : now));
}

void bits_field(struct call *c)
{
	struct field f = { 0 };
	struct text value;
	size_t count = 0;

	for (uint32_t at = 2; at < c->argc; count += f.verb != FIELD_OVERFLOW)
		if (!field_step(c, &at, &f))
			return;
	if (!call_value(c, 0, ITEM_STRING, &value))
		return;
	reply_array(c->reply, count);
	f.overflow = 'w';
	for (uint32_t at = 2; at < c->argc && field_step(c, &at, &f);)
		if (f.verb != FIELD_OVERFLOW)
			field_run(c, &f);
}
