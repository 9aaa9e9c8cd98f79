/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/txn/program.h"

#include "replication/core/txn/lock.h"

static uint8_t *put_bytes(uint8_t *out, const uint8_t *data, uint32_t bytes)
{
	if (bytes != 0)
		memcpy(out, data, bytes);
	return out + bytes;
}

uint8_t *program_put_head(uint8_t *out, const struct program_head *head)
{
	store_u16(out, head->keys);
	store_u16(out + 2, head->compares);
	store_u16(out + 4, head->thens);
	store_u16(out + 6, head->elses);
	store_u64(out + 8, head->hold);
	out[16] = head->mode;
	return out + PROGRAM_HEAD_BYTES;
}

const uint8_t *program_get_head(const uint8_t *in, struct program_head *ret)
{
	*ret = (struct program_head) { .keys = load_u16(in),
				       .compares = load_u16(in + 2),
				       .thens = load_u16(in + 4),
				       .elses = load_u16(in + 6),
				       .hold = load_u64(in + 8),
				       .mode = in[16] };
	return in + PROGRAM_HEAD_BYTES;
}

uint8_t *program_put_key(uint8_t *out, const uint8_t *key, uint16_t key_bytes)
{
	store_u16(out, key_bytes);
	return put_bytes(out + PROGRAM_KEY_BYTES, key, key_bytes);
}

const uint8_t *program_get_key(const uint8_t *in, const uint8_t **ret_key, uint16_t *ret_bytes)
{
	*ret_bytes = load_u16(in);
	*ret_key = in + PROGRAM_KEY_BYTES;
	return *ret_key + *ret_bytes;
}

uint8_t *program_put_statement(uint8_t *out, const struct program_statement *s)
{
	out[0] = s->kind;
	out[1] = s->argument;
	store_u16(out + 2, s->key);
	store_u32(out + 4, s->value_bytes);
	store_u64(out + 8, s->number);
	store_u64(out + 16, s->extra);
	return put_bytes(out + PROGRAM_STATEMENT_BYTES, s->value, s->value_bytes);
}

const uint8_t *program_get_statement(const uint8_t *in, struct program_statement *ret)
{
	*ret = (struct program_statement) { .kind = in[0],
					    .argument = in[1],
					    .key = load_u16(in + 2),
					    .value_bytes = load_u32(in + 4),
					    .number = load_u64(in + 8),
					    .extra = load_u64(in + 16),
					    .value = in + PROGRAM_STATEMENT_BYTES };
	return ret->value + ret->value_bytes;
}

uint8_t *program_put_detail(uint8_t *out, const struct program_detail *d)
{
	store_u16(out, d->index);
	out[2] = d->status;
	store_u16(out + 3, d->value_bytes);
	store_u64(out + 5, (uint64_t)d->number);
	store_u64(out + 13, d->version.version);
	store_u32(out + 21, d->version.writer);
	return put_bytes(out + PROGRAM_DETAIL_BYTES, d->value, d->value_bytes);
}

bool program_get_detail(const uint8_t *data, uint32_t bytes, uint32_t *offset,
			struct program_detail *ret)
{
	const uint8_t *in = data + *offset;
	uint32_t left = bytes - *offset;

	if (left < PROGRAM_DETAIL_BYTES || left - PROGRAM_DETAIL_BYTES < load_u16(in + 3))
		return false;
	*ret = (struct program_detail) { .index = load_u16(in),
					 .status = in[2],
					 .value_bytes = load_u16(in + 3),
					 .number = (int64_t)load_u64(in + 5),
					 .version = { load_u64(in + 13), load_u32(in + 21) },
					 .value = in + PROGRAM_DETAIL_BYTES };
	*offset += PROGRAM_DETAIL_BYTES + ret->value_bytes;
	return true;
}

/* ---- validation ------------------------------------------------------------------------------ */

static bool head_is_valid(const struct program_head *head)
{
	bool has_statements = head->compares != 0 || head->thens != 0 || head->elses != 0;

	if (head->mode >= PROGRAM_MODE_COUNT || head->keys > PROGRAM_KEYS_MAX)
		return false;
	return head->mode == PROGRAM_RUN || (head->hold != 0 && !has_statements);
}

static bool statement_is_valid(const struct program_statement *s, bool compares)
{
	if (s->kind >= PROGRAM_KIND_COUNT || compares != (s->kind < PROGRAM_GET))
		return false;
	if (s->value_bytes != 0 && s->kind != PROGRAM_IF_VALUE && s->kind != PROGRAM_PUT)
		return false;
	if (compares)
		return s->argument <= (PROGRAM_LESS | PROGRAM_EQUAL | PROGRAM_GREATER) &&
		       s->extra <= UINT32_MAX;
	return program_timing(s) < EDIT_TIMING_COUNT && s->extra <= DEADLINE_MS_MAX;
}

bool program_is_valid(const uint8_t *data, uint32_t bytes)
{
	const uint8_t *end = data + bytes, *in, *key;
	struct program_statement s;
	struct program_head head;
	uint16_t key_bytes;

	if (bytes < PROGRAM_HEAD_BYTES || bytes > PROGRAM_BYTES_MAX)
		return false;
	in = program_get_head(data, &head);
	if (!head_is_valid(&head))
		return false;
	for (uint32_t i = 0; i < head.keys; i++) {
		if (end - in < PROGRAM_KEY_BYTES || end - in - PROGRAM_KEY_BYTES < load_u16(in))
			return false;
		in = program_get_key(in, &key, &key_bytes);
		if (key_bytes == 0 || key_bytes > KEY_BYTES_MAX || lock_is_record(key, key_bytes))
			return false;
	}
	for (uint32_t i = 0; i < (uint32_t)head.compares + head.thens + head.elses; i++) {
		if (end - in < PROGRAM_STATEMENT_BYTES ||
		    end - in - PROGRAM_STATEMENT_BYTES < load_u32(in + 4))
			return false;
		in = program_get_statement(in, &s);
		if (s.key >= head.keys || !statement_is_valid(&s, i < head.compares))
			return false;
	}
	return in == end;
}
