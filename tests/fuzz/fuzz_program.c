/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A program, as the sequencer receives it. An accepted program must encode back to the same bytes.
 * It then runs twice in one batch, whose record must be valid: nodes ignore the parts of a
 * malformed record, although its clients have been told that it has committed.
 */
#include "replication/core/txn/batch.h"
#include "tests/fuzz/fuzz.h"

#define VERSION 1000u

static struct batch batch;
static struct batch_key keys[PROGRAM_KEYS_MAX];
static uint16_t uses[PROGRAM_KEYS_MAX];
static uint32_t key_count;

/* The first byte of a key selects its stored value. */
static void load(struct batch_key *k, const uint8_t *key, uint16_t key_bytes)
{
	static const char *const values[] = { "41", "text", "9223372036854775807", "", "7" };
	uint32_t state = key[0] % 8u;
	uint8_t *value = k->blob + key_bytes, room[FIELD_BYTES_MAX];
	struct value v = { .data = value };

	memset(k, 0, offsetof(struct batch_key, blob));
	memcpy(k->blob, key, key_bytes);
	k->key_bytes = key_bytes;
	k->access = BATCH_READY;
	k->clock.due_ms = 5000;
	if (state == 7) /* absent */
		return;
	k->ts = (struct op_ts) { VERSION - 100 - state, writer_make(1, 1) };
	if (state < ARRAY_LEN(values))
		v = (struct value) { (const uint8_t *)values[state],
				     (uint16_t)strlen(values[state]), 0 };
	else if (state == 5)
		v = (struct value) { memset(room, 'x', VALUE_BYTES_MAX), VALUE_BYTES_MAX, 0 };
	else
		v.flags = ENTRY_TOMBSTONE;
	if (state == 4) {
		v = value_with(v, &(struct deadline) { .due_ms = 6000 }, room);
		k->ttl_ms = 1000;
		k->expired = key[0] & 8u;
	}
	k->flags = v.flags;
	k->value_bytes = v.bytes;
	memmove(value, v.data, v.bytes);
}

/* A program may name a key twice. */
static uint16_t index_of(const uint8_t *key, uint16_t key_bytes)
{
	for (uint16_t i = 0; i < key_count; i++)
		if (keys[i].key_bytes == key_bytes && memcmp(keys[i].blob, key, key_bytes) == 0)
			return i;
	load(&keys[key_count], key, key_bytes);
	return (uint16_t)key_count++;
}

static void encode_again(const uint8_t *data, uint32_t bytes)
{
	static uint8_t again[PROGRAM_BYTES_MAX];
	struct program_statement s;
	struct program_head head;
	const uint8_t *in = program_get_head(data, &head), *key;
	uint8_t *out = program_put_head(again, &head);
	uint16_t key_bytes;

	key_count = 0;
	for (uint32_t i = 0; i < head.keys; i++) {
		in = program_get_key(in, &key, &key_bytes);
		out = program_put_key(out, key, key_bytes);
		uses[i] = index_of(key, key_bytes);
	}
	for (uint32_t i = 0; i < (uint32_t)head.compares + head.thens + head.elses; i++) {
		in = program_get_statement(in, &s);
		out = program_put_statement(out, &s);
	}
	must(out == again + bytes && memcmp(again, data, bytes) == 0);
}

static void evaluate(const uint8_t *data, uint32_t record_bytes)
{
	static uint8_t record[SEQUENCE_BYTES_MAX];
	const struct batch_limits limits = { .version = VERSION,
					     .writer = writer_make(0, 1),
					     .record_bytes = record_bytes,
					     .update_bytes = UPDATE_BYTES_MAX,
					     .body_name = { 1, writer_make(0, 1) },
					     .wall_ms = 4000 };
	uint32_t bytes;

	batch_begin(&batch, keys, key_count, &limits);
	for (uint64_t request = 1; request <= 2; request++) {
		const struct batch_program p = {
			data, uses, { 7, request }, PROGRAM_DETAILS_BYTES_MAX
		};
		uint32_t before = batch.record_bytes;
		uint64_t summary;

		fuzz_pattern(&summary, sizeof(summary));
		if (batch_run(&batch, &p, &summary) != BATCH_RAN)
			must(fuzz_untouched(&summary, sizeof(summary)) &&
			     batch.record_bytes == before);
	}
	bytes = batch_encode(&batch, record);
	must(bytes <= record_bytes);
	must(sequence_is_valid(record, bytes));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	if (bytes > UINT32_MAX || bytes == 0 || !program_is_valid(data, (uint32_t)bytes))
		return 0;
	fuzz_accepted++;
	encode_again(data, (uint32_t)bytes);
	evaluate(data, SEQUENCE_BYTES_MAX);
	evaluate(data, 256);
	return 0;
}
