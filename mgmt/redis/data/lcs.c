/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/data/lcs.h"

/* Filling the table blocks all other clients. This limit keeps that to a few milliseconds. */
#define CELLS_MAX (4u << 20)

struct lcs {
	struct text a, b;
	/* Cell (i, j): the LCS length of the first i bytes of a and j bytes of b. */
	uint16_t *length;
	bool only_length, indexes, with_lengths;
	int64_t run_min;
};

static uint16_t *cell(const struct lcs *l, size_t i, size_t j)
{
	return &l->length[i * (l->b.bytes + 1) + j];
}

static bool options(struct call *c, struct lcs *l)
{
	for (uint32_t i = 3; i < c->argc; i++) {
		if (text_is(c->argv[i], "len"))
			l->only_length = true;
		else if (text_is(c->argv[i], "idx"))
			l->indexes = true;
		else if (text_is(c->argv[i], "withmatchlen"))
			l->with_lengths = true;
		else if (!text_is(c->argv[i], "minmatchlen") || i + 1 == c->argc)
			return reply_error(c->reply, REPLY_SYNTAX);
		else if (!call_integer(c, ++i, &l->run_min))
			return false;
	}
	if (l->only_length && l->indexes)
		return reply_error(
			c->reply,
			"ERR If you want both the length and indexes, please just use IDX.");
	return true;
}

static void fill(const struct lcs *l)
{
	for (size_t i = 0; i <= l->a.bytes; i++) {
		for (size_t j = 0; j <= l->b.bytes; j++) {
			uint32_t length = 0;

			if (i > 0 && j > 0)
				length = l->a.data[i - 1] == l->b.data[j - 1]
						 ? *cell(l, i - 1, j - 1) + 1u
						 : max_u32(*cell(l, i - 1, j), *cell(l, i, j - 1));
			*cell(l, i, j) = (uint16_t)length;
		}
	}
}

static void reply_range(struct reply *r, size_t first, size_t bytes)
{
	reply_array(r, 2);
	reply_integer(r, (int64_t)first);
	reply_integer(r, (int64_t)(first + bytes - 1));
}

/* Trace the table backwards into `common`. Append the matching ranges and return their number. */
static size_t trace(const struct lcs *l, uint8_t *common, struct reply *runs)
{
	size_t i = l->a.bytes, j = l->b.bytes, count = 0;

	while (i > 0 && j > 0) {
		size_t run = 0;

		for (; i > 0 && j > 0 && l->a.data[i - 1] == l->b.data[j - 1]; i--, j--, run++)
			common[*cell(l, i, j) - 1] = l->a.data[i - 1];
		if (run == 0 && *cell(l, i - 1, j) > *cell(l, i, j - 1))
			i--;
		else if (run == 0)
			j--;
		if (run == 0 || (int64_t)run < l->run_min)
			continue;
		reply_array(runs, l->with_lengths ? 3 : 2);
		reply_range(runs, i, run);
		reply_range(runs, j, run);
		if (l->with_lengths)
			reply_integer(runs, (int64_t)run);
		count++;
	}
	return count;
}

static void answer(struct call *c, const struct lcs *l)
{
	uint16_t length = *cell(l, l->a.bytes, l->b.bytes);
	struct reply runs = reply_temporary(c->reply);
	struct buffer common = { 0 };
	size_t count = trace(l, buffer_reserve(&common, length), &runs);

	if (l->indexes) {
		reply_map(c->reply, 2);
		reply_string(c->reply, "matches");
		reply_array(c->reply, count);
		reply_take(c->reply, &runs);
		reply_string(c->reply, "len");
	}
	if (l->indexes || l->only_length)
		reply_integer(c->reply, length);
	else
		reply_bulk(c->reply, (struct text) { common.data, length });
	buffer_free(&runs.out);
	buffer_free(&common);
}

void lcs_run(struct call *c)
{
	struct lcs l = { .a = item_value(call_item(c, 0)), .b = item_value(call_item(c, 1)) };
	size_t cells = (l.a.bytes + 1) * (l.b.bytes + 1);

	if (item_type(call_item(c, 0)) == ITEM_HASH || item_type(call_item(c, 1)) == ITEM_HASH) {
		reply_error(c->reply, "ERR The specified keys must contain string values");
		return;
	}
	if (!options(c, &l))
		return;
	if (cells > CELLS_MAX) {
		reply_error(c->reply,
			    "ERR strings of %zu and %zu bytes are too long for LCS; the product of "
			    "their lengths is limited to %u",
			    l.a.bytes, l.b.bytes, CELLS_MAX);
		return;
	}
	l.length = buffer_alloc(NULL, cells * sizeof(*l.length));
	call_item(c, 0)->work += 2 * cells;
	fill(&l);
	answer(c, &l);
	buffer_release(NULL, l.length, cells * sizeof(*l.length));
}
