/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/changes.h"

void changes_init(struct changes *c, uint64_t position)
{
	*c = (struct changes) { 0 };
	c->taken = c->admitted = c->at_barrier = c->complete = c->received = position;
}

void changes_free(struct changes *c)
{
	buffer_free(&c->data);
	buffer_free(&c->cuts);
	buffer_free(&c->marker);
	buffer_free(&c->replacement);
}

static void replace_marker(struct changes *c, uint64_t end)
{
	uint8_t *start = c->data.data + c->data.bytes - (c->received - end) - c->framer.bytes;

	if (c->marker.bytes != 0 && c->framer.bytes > c->marker.bytes &&
	    memcmp(start, c->marker.data, c->marker.bytes) == 0)
		memcpy(start, c->replacement.data, c->marker.bytes);
}

static void end_command(struct changes *c, uint64_t end)
{
	struct text name = c->framer.count <= 2 ? framer_word(&c->framer, 0) : text_of("");

	replace_marker(c, end);
	if (c->framer.count == 2 && text_is(name, "select") &&
	    text_integer(framer_word(&c->framer, 1), &c->database))
		c->database_max = max_i64(c->database_max, c->database);
	if (text_is(name, "flushall"))
		c->flushes |= CHANGES_FLUSHALL;
	if (text_is(name, "flushdb")) {
		c->flushes |= CHANGES_FLUSHDB;
		c->flushed_database = c->database;
	}
	if (c->framer.count == 1 && text_is(framer_word(&c->framer, 0), "multi"))
		c->in_transaction = true;
	else if (c->framer.count == 1 && text_is(framer_word(&c->framer, 0), "exec"))
		c->in_transaction = false;
	if (c->in_transaction)
		return;
	c->complete = end;
	if (end - max_u64(c->last_cut, c->taken) < CHANGES_RECORD_BYTES)
		return;
	c->last_cut = end;
	store_u64(buffer_reserve(&c->cuts, 8), end);
	c->cuts.bytes += 8;
}

bool changes_add(struct changes *c, struct text bytes)
{
	buffer_add(&c->data, bytes);
	c->received += bytes.bytes;
	while (bytes.bytes > 0) {
		enum framer_verdict verdict = framer_scan(&c->framer, &bytes);

		if (verdict == FRAMER_BAD || c->framer.type != '*')
			return false;
		if (verdict == FRAMER_COMPLETE)
			end_command(c, c->received - bytes.bytes);
	}
	return true;
}

bool changes_gate(struct changes *c, bool has_pops)
{
	if (has_pops)
		c->gate = CHANGES_POPS;
	else if (c->gate == CHANGES_POPS)
		c->gate = CHANGES_POPS_ENDED;
	if (c->gate == CHANGES_OPEN)
		c->admitted = c->complete;
	return c->complete > max_u64(c->at_barrier, c->admitted);
}

void changes_barrier_sent(struct changes *c)
{
	c->at_barrier = c->complete;
	if (c->gate == CHANGES_POPS_ENDED)
		c->gate = CHANGES_PROBING;
}

/* The server wrote the replies to these changes before it read the barrier. */
void changes_barrier_answered(struct changes *c)
{
	c->admitted = max_u64(c->admitted, c->at_barrier);
	if (c->gate == CHANGES_PROBING)
		c->gate = CHANGES_OPEN;
}

static uint64_t next_cut(const struct changes *c)
{
	return c->cuts_at < c->cuts.bytes ? load_u64(c->cuts.data + c->cuts_at) : UINT64_MAX;
}

struct text changes_peek(const struct changes *c)
{
	if (c->admitted == c->taken)
		return text_of("");
	return (struct text) { c->data.data + c->data_at,
			       min_u64(c->admitted, next_cut(c)) - c->taken };
}

void changes_take(struct changes *c, size_t bytes)
{
	c->taken += bytes;
	c->data_at += bytes;
	buffer_compact(&c->data, &c->data_at);
	if (next_cut(c) == c->taken) {
		c->cuts_at += 8;
		buffer_compact(&c->cuts, &c->cuts_at);
	}
}
