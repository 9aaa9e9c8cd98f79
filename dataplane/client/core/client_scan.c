/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/core/client_scan.h"

void scan_resume_take(struct scan_resume *resume, uint32_t prefix_bytes, const uint8_t *value,
		      uint32_t value_bytes)
{
	struct scan_item last;

	if (!scan_item_last(value, value_bytes, &last) || last.key_bytes < prefix_bytes)
		return;
	resume->bytes = (uint16_t)(last.key_bytes - prefix_bytes);
	memcpy(resume->suffix, last.key + prefix_bytes, resume->bytes);
}

void scan_resume_ask(const struct scan_resume *resume, struct client_op *op)
{
	if (op->key_bytes == 0) { /* for all keys, a walk is faster than the index */
		op->flags &= (uint8_t)~WIRE_BY_KEY;
		return;
	}
	op->flags |= WIRE_BY_KEY;
	if (resume && scan_place(op->expected) == SCAN_BY_KEY) {
		op->value = resume->suffix;
		op->value_bytes = resume->bytes;
	}
}

void client_scan_ask(const struct client_scan *s, struct client_op *op)
{
	must(!s->ended);
	op->type = WIRE_SCAN;
	op->key = s->prefix;
	op->key_bytes = s->prefix_bytes;
	op->shard = s->shard;
	op->expected = s->cursor;
	op->flags = s->flags;
	if (s->flags & WIRE_BY_KEY)
		scan_resume_ask(&s->resume, op);
}

static void shard_end(struct client_scan *s, uint32_t shard_count)
{
	s->sum.keys += s->part.keys;
	s->sum.key_bytes += s->part.key_bytes;
	s->sum.value_bytes += s->part.value_bytes;
	s->part = (struct client_scan_sum) { 0 };
	s->cursor = (struct op_ts) { 0 };
	s->shard++;
	s->ended = s->shard >= shard_count;
}

void client_scan_answer(struct client_scan *s, struct op_ts cursor, const uint8_t *value,
			uint32_t value_bytes, uint32_t shard_count)
{
	s->cursor = cursor;
	if (value_bytes < SCAN_HEAD_BYTES) {
		s->part = (struct client_scan_sum) { 0 };
		s->versions_above = value_bytes == 8 ? load_u64(value) : 0;
		return;
	}
	s->part.keys += load_u32(value);
	s->part.key_bytes += load_u32(value + 4);
	s->part.value_bytes += load_u64(value + 8);
	if (scan_place(cursor) == SCAN_BY_KEY)
		scan_resume_take(&s->resume, s->flags & WIRE_EXCEPT ? 0 : s->prefix_bytes, value,
				 value_bytes);
	if (scan_place(cursor) == SCAN_END)
		shard_end(s, shard_count);
}
