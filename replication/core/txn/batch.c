/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/txn/batch.h"

#include "replication/core/crc.h"
#include "replication/core/expiry/expiry_later.h"
#include "replication/core/expiry/lease_record.h"
#include "replication/core/number.h"

/* The evaluation of one program. */
struct run {
	struct batch *batch;
	const struct batch_program *program;
	uint64_t version;
	uint32_t write_count;
	bool declined, overflows;
	uint32_t details_bytes;
	uint8_t details[PROGRAM_DETAILS_BYTES_MAX];
};

void batch_begin(struct batch *b, struct batch_key *keys, uint32_t key_count,
		 const struct batch_limits *limits)
{
	memset(b, 0, offsetof(struct batch, values));
	b->limits = *limits;
	b->keys = keys;
	b->key_count = key_count;
	b->record_bytes = SEQUENCE_HEAD_BYTES;
	for (uint32_t i = 0; i < key_count; i++) {
		struct batch_key *k = &keys[i];
		struct batch_value *v = &b->values[i];

		*v = (struct batch_value) { .blob = k->blob, .flags = ENTRY_TOMBSTONE };
		if (k->access != BATCH_READY || k->ts.version == 0 || k->expired)
			continue;
		v->flags = k->flags & (ENTRY_META | ENTRY_TOMBSTONE);
		v->value_bytes = k->value_bytes;
		v->ttl_ms = k->ttl_ms;
	}
}

/* Returns the key's current state in the form that edit.h examines. */
static struct entry entry_of(const struct batch *b, uint32_t index)
{
	const struct batch_value *v = &b->values[index];
	const struct batch_key *k = &b->keys[index];

	return (struct entry) { .blob = v->blob,
				.key_bytes = k->key_bytes,
				.value_bytes = v->value_bytes,
				.flags = v->flags,
				.version = v->version != 0 ? v->version : k->ts.version,
				.writer = v->version != 0 ? b->limits.writer : k->ts.writer };
}

/*
 * A key that was only read is rewritten with its visible version (Q-REWRITE). The record then
 * supersedes concurrent updates of that key as it does those of a written key.
 */
static struct sequence_part part_of(const struct batch *b, uint32_t index, uint8_t *room)
{
	const struct batch_value *v = &b->values[index];
	struct entry e = entry_of(b, index);
	struct sequence_part part = { .key = e.blob,
				      .key_bytes = e.key_bytes,
				      .value = value_of_entry(&e),
				      .version = v->version != 0 ? v->version : b->limits.version,
				      .base = b->keys[index].ts,
				      .body = v->body };

	if (v->version == 0 && entry_exists(&e)) {
		const struct lock saved = { .version = entry_visible_ts(&e) };

		part.value = value_with_lock(part.value, &saved, room);
	} else if (v->version == 0 && !v->is_deleted) {
		part.value.flags = SEQUENCE_STILL_ABSENT;
	}
	return part;
}

/* Accounts for the part of a key that the program has used. */
static void count_part(struct run *run, uint32_t index)
{
	struct batch *b = run->batch;
	struct batch_value *v = &b->values[index];
	uint8_t room[FIELD_BYTES_MAX];
	struct sequence_part part = part_of(b, index, room);
	uint32_t bytes = (uint32_t)part.key_bytes + part.value.bytes;
	struct reference r;

	run->declined |= bytes > b->limits.update_bytes + (v->version == 0 ? META_LOCKED_BYTES : 0);
	if ((part.value.flags & ENTRY_META) && reference_decode(part.value.data, &r)) {
		run->declined |= !v->body; /* a replica may have dropped the stored payload */
		bytes += r.bytes;
	}
	b->record_bytes += SEQUENCE_PART_BYTES + bytes - v->part_bytes;
	v->part_bytes = SEQUENCE_PART_BYTES + bytes;
}

/* ---- comparisons ----------------------------------------------------------------------------- */

static uint8_t order_bit(int order)
{
	return order == 0 ? PROGRAM_EQUAL : order < 0 ? PROGRAM_LESS : PROGRAM_GREATER;
}

/* Returns how the key relates to the operand, or 0 if they cannot be compared. */
static uint8_t compare(struct run *run, const struct program_statement *s)
{
	struct entry e = entry_of(run->batch, run->program->keys[s->key]);
	struct value v = value_plain(value_of_entry(&e));
	bool exists = entry_exists(&e);
	int64_t number = 0;
	int order;

	if (s->kind == PROGRAM_IF_VERSION)
		return order_bit(op_ts_compare(exists ? entry_visible_ts(&e) : (struct op_ts) { 0 },
					       (struct op_ts) { s->number, (uint32_t)s->extra }));
	if (s->kind == PROGRAM_IF_NUMBER) {
		if (exists && (v.flags != 0 || v.bytes > NUMBER_BYTES_MAX ||
			       !number_parse(v.data, v.bytes, &number)))
			return 0;
		return order_bit((number > (int64_t)s->number) - (number < (int64_t)s->number));
	}
	run->declined |= exists && v.flags != 0;
	if (!exists)
		return 0;
	order = memcmp(v.data, s->value, min_u32(v.bytes, s->value_bytes));
	return order_bit(order != 0 ? order
				    : (v.bytes > s->value_bytes) - (v.bytes < s->value_bytes));
}

/* ---- operations ------------------------------------------------------------------------------ */

static void report(struct run *run, const struct program_detail *d)
{
	uint32_t bytes = run->details_bytes + PROGRAM_DETAIL_BYTES + d->value_bytes;

	if (bytes > min_u32(run->program->details_bytes_max, sizeof(run->details))) {
		run->declined = true;
		return;
	}
	program_put_detail(run->details + run->details_bytes, d);
	run->details_bytes = bytes;
}

static enum status get(struct run *run, uint32_t index, struct program_detail *d)
{
	struct entry e = entry_of(run->batch, index);
	struct value v = value_plain(value_of_entry(&e));

	if (!entry_exists(&e))
		return STATUS_NOT_FOUND;
	if (v.flags != 0)
		return STATUS_TOO_LARGE;
	d->value = v.data;
	d->value_bytes = v.bytes;
	d->version = entry_visible_ts(&e);
	d->number = (int64_t)run->batch->values[index].ttl_ms;
	return STATUS_OK;
}

/* `reference` receives the value of a PUT that is large. */
static struct edit edit_of_statement(struct batch *b, const struct batch_key *k,
				     const struct program_statement *s, uint8_t *reference)
{
	static const uint8_t changes[PROGRAM_KIND_COUNT] = { [PROGRAM_PUT] = EDIT_PUT,
							     [PROGRAM_DELETE] = EDIT_DELETE,
							     [PROGRAM_ADD] = EDIT_ADD,
							     [PROGRAM_TOUCH] = EDIT_NONE };
	struct edit edit = { .change = changes[s->kind],
			     .timing = (uint8_t)program_timing(s),
			     .number = (int64_t)s->number,
			     .deadline.due_ms = s->extra,
			     .value = { s->value, (uint16_t)s->value_bytes, 0 } };

	if (edit_is_relative(&edit)) {
		edit.deadline = k->clock;
		edit.deadline.due_ms = min_u64(k->clock.due_ms + s->extra, DEADLINE_MS_MAX);
	}
	if (s->value_bytes > VALUE_BYTES_MAX &&
	    !edit_fits_inline(k->key_bytes, 0, s->value_bytes, b->limits.long_bytes)) {
		b->limits.body_name.version += WORKERS_MAX;
		reference_encode(reference,
				 &(struct reference) { b->limits.body_name, s->value_bytes,
						       crc32c(s->value, s->value_bytes) });
		edit.value = (struct value) { reference, META_REFERENCE_BYTES, ENTRY_META };
	}
	return edit;
}

static uint64_t ttl_after(const struct batch *b, const struct program_statement *s, uint64_t ttl_ms)
{
	switch (program_timing(s)) {
	case EDIT_CLEAR:
		return 0;
	case EDIT_IN:
		return s->extra;
	case EDIT_AT:
		if (lease_is_mark(s->extra))
			return s->extra;
		return max_u64(s->extra - min_u64(s->extra, b->limits.wall_ms), 1);
	case EDIT_LATER:
		return ttl_ms != 0 ? expiry_later(ttl_ms, s->extra) : 0;
	case EDIT_FIRST:
		return ttl_ms != 0 ? ttl_ms : s->extra;
	case EDIT_KEEP:
	case EDIT_TIMING_COUNT:
		break;
	}
	return ttl_ms;
}

static enum status change(struct run *run, const struct program_statement *s,
			  struct program_detail *d)
{
	struct batch *b = run->batch;
	uint32_t index = run->program->keys[s->key];
	uint8_t reference[META_REFERENCE_BYTES], *blob = b->scratch + b->scratch_bytes;
	struct edit edit = edit_of_statement(b, &b->keys[index], s, reference);
	struct batch_value *v = &b->values[index];
	struct entry e = entry_of(b, index);
	struct edit_result result;
	enum status status = edit_run(&edit, &e, &result);

	v->is_deleted |= s->kind == PROGRAM_DELETE;
	if (status != STATUS_OK)
		return status;
	if (sizeof(b->scratch) - b->scratch_bytes < (uint32_t)e.key_bytes + result.value.bytes) {
		run->overflows = true;
		return STATUS_OK;
	}
	memcpy(blob, e.blob, e.key_bytes);
	if (result.value.bytes != 0)
		memcpy(blob + e.key_bytes, result.value.data, result.value.bytes);
	b->scratch_bytes += e.key_bytes + result.value.bytes;
	v->blob = blob;
	v->value_bytes = result.value.bytes;
	v->flags = result.value.flags;
	v->version = run->version + (b->limits.logs_writes ? run->write_count : 0);
	v->ttl_ms = s->kind == PROGRAM_DELETE ? 0 : ttl_after(b, s, v->ttl_ms);
	if (s->kind != PROGRAM_TOUCH)
		v->body = edit.value.flags != 0 ? s->value : NULL;
	d->number = result.number;
	return STATUS_OK;
}

/* Returns false if the operation has failed, which undoes the program's writes. */
static bool operate(struct run *run, const struct program_statement *s, uint16_t index)
{
	struct program_detail d = { .index = index };

	d.status = (uint8_t)(s->kind == PROGRAM_GET ? get(run, run->program->keys[s->key], &d)
						    : change(run, s, &d));
	run->declined |= d.status == STATUS_TOO_LARGE;
	if (d.status != STATUS_OK && d.status != STATUS_NOT_FOUND) {
		run->details_bytes = 0;
		report(run, &d);
		return false;
	}
	if (d.status == STATUS_NOT_FOUND ? !(s->argument & PROGRAM_QUIET)
					 : s->kind == PROGRAM_GET || s->kind == PROGRAM_ADD)
		report(run, &d);
	return true;
}

/* ---- programs -------------------------------------------------------------------------------- */

static void restore(struct batch *b, const struct batch_program *p, uint32_t keys)
{
	for (uint32_t i = 0; i < keys; i++)
		b->values[p->keys[i]] = b->saved[i];
}

/* Executes the statements at `in`, and marks the keys that they use. Returns the branch. */
static bool execute(struct run *run, const struct program_head *head, const uint8_t *in, bool *used)
{
	struct program_statement s;
	bool holds = true;

	for (uint32_t i = 0; i < head->compares; i++) {
		in = program_get_statement(in, &s);
		holds &= (compare(run, &s) & s.argument) != 0;
		used[s.key] = true;
	}
	for (uint32_t i = 0; i < head->thens && !holds; i++)
		in = program_get_statement(in, &s);
	for (uint16_t i = 0; i < (holds ? head->thens : head->elses); i++) {
		in = program_get_statement(in, &s);
		used[s.key] = true;
		if (!operate(run, &s, i)) {
			restore(run->batch, run->program, head->keys);
			run->write_count = 0;
			break;
		}
		run->write_count += s.kind != PROGRAM_GET;
	}
	return holds;
}

static void add_result(struct run *run, uint64_t summary)
{
	const struct sequence_result result = { run->program->request_id, summary, run->details,
						(uint16_t)run->details_bytes };
	struct batch *b = run->batch;

	sequence_put_result(b->results + b->result_bytes, &result);
	b->result_bytes += SEQUENCE_RESULT_BYTES + result.bytes;
	b->result_count++;
}

enum batch_verdict batch_run(struct batch *b, const struct batch_program *p, uint64_t *ret_summary)
{
	struct run run = {
		b, p, .version = b->limits.version + (b->limits.logs_writes ? 0 : b->program_count)
	};
	uint32_t record_bytes = b->record_bytes, scratch_bytes = b->scratch_bytes;
	bool used[PROGRAM_KEYS_MAX], succeeded, writes = false;
	struct program_head head;
	const uint8_t *in = program_get_head(p->data, &head), *key;
	uint16_t key_bytes;

	must(b->program_count < SEQUENCE_REQUESTS_MAX);
	for (uint32_t i = 0; i < head.keys; i++) {
		in = program_get_key(in, &key, &key_bytes);
		b->saved[i] = b->values[p->keys[i]];
		used[i] = false;
	}
	succeeded = execute(&run, &head, in, used);
	for (uint32_t i = 0; i < head.keys; i++) {
		if (!used[i] || (b->limits.logs_writes && b->values[p->keys[i]].version == 0))
			continue;
		count_part(&run, p->keys[i]);
		/* A key that was seen as expired must be deleted, or it could be read again. */
		writes |= b->values[p->keys[i]].version != 0 || b->keys[p->keys[i]].expired;
		writes |= b->values[p->keys[i]].is_deleted; /* T-ABSENT */
	}
	if (run.details_bytes != 0)
		b->record_bytes += SEQUENCE_RESULT_BYTES + run.details_bytes;
	run.overflows |= b->record_bytes > b->limits.record_bytes;
	if (run.declined || run.overflows || run.version > PROGRAM_VERSION_MAX) {
		restore(b, p, head.keys);
		b->record_bytes = record_bytes;
		b->scratch_bytes = scratch_bytes;
		return run.declined || b->program_count == 0 ? BATCH_DECLINED : BATCH_LATER;
	}
	*ret_summary = program_summary(run.version, succeeded, run.details_bytes != 0);
	if (run.details_bytes != 0)
		add_result(&run, *ret_summary);
	b->writes |= writes;
	b->write_count = run.write_count;
	b->program_count++;
	return BATCH_RAN;
}

/* A batch without writes takes effect when its keys were read, so it needs no parts. */
uint32_t batch_encode(const struct batch *b, uint8_t *out)
{
	struct sequence_head head = { .results = (uint8_t)b->result_count,
				      .writer = b->limits.writer,
				      .lowest = b->limits.version };
	uint8_t room[FIELD_BYTES_MAX], *end = out + SEQUENCE_HEAD_BYTES;

	for (uint32_t i = 0; i < b->key_count && b->writes; i++) {
		struct sequence_part part;

		if (b->values[i].part_bytes == 0)
			continue;
		part = part_of(b, i, room);
		/* Q-RANK and Q-REWRITE: even a key that was only read gets a higher version. */
		must_dbg(part.version > part.base.version);
		end = sequence_put_part(end, &part);
		head.parts++;
	}
	sequence_put_head(out, &head);
	memcpy(end, b->results, b->result_bytes);
	return (uint32_t)(end - out) + b->result_bytes;
}
