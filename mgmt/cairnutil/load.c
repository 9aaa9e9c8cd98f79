/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Writes the keys of a backup to the new logs of an initial member (docs/design/backups.md). The
 * records depend only on the cluster's plan and on each key, so all members get the same replica.
 */
#include "mgmt/cairnutil/load.h"

#include <errno.h>

#include "mgmt/cairnutil/salvage/log_writer.h"
#include "replication/core/edit.h"
#include "replication/core/session/session_id.h"
#include "replication/core/slot.h"
#include "replication/core/transfer/pieces.h"
#include "replication/core/wire/raft_wire.h"
#include "replication/raft_shard/raft_shard.h"

/* No node runs in this incarnation, so no update or payload reuses a name from these logs. */
#define INCARNATION 1u
/* A snapshot of term 1 is known to be empty, and would not be transferred to a new node. */
#define RAFT_TERM 2u

/* The timestamp of every key. An empty Raft shard would start at the index before this version. */
static struct op_ts timestamp_of(const struct load *l)
{
	return (struct op_ts) { .version = l->versions_above + 2,
				.writer = writer_make(0, INCARNATION) };
}

/* The hash is keyed, so that no application can choose keys whose payloads share a name. */
static struct op_ts payload_name(const struct load *l, const struct backup_record *r)
{
	const uint64_t secret[] = { l->cluster, l->versions_above };
	struct op_ts name = { .version = r->key_bytes, .writer = timestamp_of(l).writer };

	for (uint32_t at = 0; at < r->key_bytes; at += sizeof(uint64_t)) {
		uint8_t word[sizeof(uint64_t)] = { 0 };

		memcpy(word, r->key + at, min_u32(r->key_bytes - at, sizeof(word)));
		name.version = session_id_of(secret, name.version, load_u64(word));
	}
	return name;
}

/* Returns the value that refers to the payload, which is built in `room`. */
static struct value write_payload(const struct load *l, struct log_writer *w, uint16_t shard,
				  const struct backup_record *r, uint8_t room[META_REFERENCE_BYTES])
{
	const struct reference large = { payload_name(l, r), r->value_bytes, r->value_crc };
	struct record record;

	for (uint32_t i = 0; i < pieces_of(large.bytes); i++) {
		record_of_piece(&record, shard, &large, i, r->value + (size_t)i * PIECE_BYTES);
		log_writer_append(w, &record);
	}
	reference_encode(room, &large);
	return (struct value) { room, META_REFERENCE_BYTES, ENTRY_META };
}

/* Returns 0, or the error of the key's log. */
static int write_key(const struct load *l, struct log_writer *logs, const struct backup_record *r)
{
	const uint16_t shard = slot_shard_of_key(r->key, r->key_bytes, l->shard_count);
	const struct deadline expiry = { .due_ms = min_u64(r->expires_ms, DEADLINE_MS_MAX) };
	const bool is_inline = r->value_bytes <= VALUE_BYTES_MAX ||
			       edit_fits_inline(r->key_bytes, 0, r->value_bytes, UPDATE_BYTES_MAX);
	struct log_writer *w = &logs[shard % l->log_count];
	uint8_t reference[META_REFERENCE_BYTES], room[FIELD_BYTES_MAX];
	struct value v = is_inline ? (struct value) { r->value, (uint16_t)r->value_bytes, 0 }
				   : write_payload(l, w, shard, r, reference);

	if (r->expires_ms != 0)
		v = value_with(v, &expiry, room);
	log_writer_append(w, &(struct record) { .kind = RECORD_UPDATE,
						.key = r->key,
						.key_bytes = r->key_bytes,
						.value = v.data,
						.value_bytes = v.bytes,
						.flags = v.flags,
						.ts = timestamp_of(l),
						.shard = shard,
						.moved = true });
	return w->error;
}

/* Declares the shard's keys to be a complete snapshot, which has no client sessions. */
static void write_raft_snapshot(const struct load *l, struct log_writer *w, uint16_t shard)
{
	const uint64_t index = timestamp_of(l).version;
	uint8_t conf[RAFT_CONF_BYTES], floor_dropped[RAFT_SHARD_END_BYTES_SHORT] = { 0 };
	const struct raft_record records[] = {
		{ .kind = RAFT_RECORD_HARD, .term = RAFT_TERM, .vote = RAFT_NODE_NONE },
		{ .kind = RAFT_RECORD_USER,
		  .entry = { .index = 1, .term = RAFT_SHARD_RECORD_BEGIN } },
		{ .kind = RAFT_RECORD_USER,
		  .entry = { .index = index,
			     .term = RAFT_SHARD_RECORD_END,
			     .data = floor_dropped,
			     .bytes = sizeof(floor_dropped) } },
		{ .kind = RAFT_RECORD_SNAPSHOT,
		  .entry = { .index = index,
			     .term = RAFT_TERM,
			     .data = conf,
			     .bytes = sizeof(conf) } },
	};

	store_u64(floor_dropped, index);
	raft_conf_encode(conf,
			 &(struct raft_conf) { .voters = l->nodes, .witnesses = l->witnesses });
	for (size_t i = 0; i < ARRAY_LEN(records); i++)
		log_writer_append_raft(w, shard, &records[i]);
}

static int write_keys(const struct load *l, struct log_writer *logs, struct backup_reader *reader)
{
	struct backup_record r;
	int rc;

	while ((rc = backup_next(reader, &r)) == 1) {
		const bool has_expired = r.expires_ms != 0 && r.expires_ms <= l->as_of_ms;

		if (r.kind != BACKUP_VALUE)
			return -EBADMSG;
		if (!has_expired && write_key(l, logs, &r) != 0)
			return 0;
	}
	return rc;
}

struct load_result load_logs(const struct load *l, struct backup_reader *reader)
{
	struct log_writer logs[WORKERS_MAX];
	struct load_result result = { 0 };

	for (uint16_t i = 0; i < l->log_count; i++)
		log_writer_open(&logs[i], l->log[i], INCARNATION);
	result.read_error = write_keys(l, logs, reader);
	for (uint16_t shard = 0; l->is_raft && shard < l->shard_count; shard++)
		write_raft_snapshot(l, &logs[shard % l->log_count], shard);
	for (uint16_t i = 0; i < l->log_count; i++) {
		const int error = log_writer_close(&logs[i]);

		result.write_error = result.write_error ? result.write_error : error;
	}
	return result;
}
