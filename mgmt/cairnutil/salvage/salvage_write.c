/* SPDX-License-Identifier: Apache-2.0 */
/* salvage_write.c: writes the merged keys and the membership state to a new log. */
#include <errno.h>

#include "mgmt/cairnutil/salvage/log_writer.h"
#include "mgmt/cairnutil/salvage/salvage_priv.h"
#include "replication/core/transfer/pieces.h"
#include "replication/core/wire/raft_wire.h"

/*
 * Clients use versions as fencing tokens, so the versions of lost writes must not be issued again.
 * Hermes versions skip ahead by this much. For Raft, the unsafe recovery skips log indexes.
 */
#define VERSION_JUMP (1ull << 40)

struct writer {
	const struct salvage *salvage;
	struct log_writer log;
};

static void append(struct writer *w, const struct record *record)
{
	log_writer_append(&w->log, record);
}

static void copy_record(struct writer *w, const struct salvage_source *source, uint64_t offset)
{
	uint8_t data[RECORD_BYTES_MAX];
	struct record record;
	uint32_t at = 0;

	(void)wal_scan_read(&source->scan, data, sizeof(data), offset);
	if (record_decode(data, sizeof(data), &at, &record) == RECORD_OK)
		append(w, &record);
	else
		w->log.error = -EIO;
}

static void write_large_value(struct writer *w, uint16_t shard, const struct reference *r)
{
	static uint8_t value[BODY_BYTES_MAX];
	struct record record;

	if (!salvage_values_read(w->salvage, r, value)) {
		w->log.error = -EIO;
		return;
	}
	for (uint32_t i = 0; i < pieces_of(r->bytes); i++) {
		record_of_piece(&record, shard, r, i, value + (size_t)i * PIECE_BYTES);
		append(w, &record);
	}
}

static void write_key(struct writer *w, const struct salvage_row *row)
{
	const struct salvage *s = w->salvage;
	const struct salvage_key *key = row->item;
	const struct salvage_version *v = key->chosen;
	struct record record = { .kind = RECORD_UPDATE,
				 .key = row->key,
				 .key_bytes = (uint16_t)row->key_bytes,
				 .value = v->value->data,
				 .value_bytes = v->value->bytes,
				 .flags = v->value->flags,
				 .ts = v->ts,
				 .epoch = s->view.state.epoch,
				 .shard = v->replica->shard,
				 .moved = true };
	struct reference large;

	if ((record.flags & ENTRY_META) && reference_decode(record.value, &large))
		write_large_value(w, record.shard, &large);
	if (s->own.engine == ENGINE_HERMES && key->verdict == SALVAGE_IN_DOUBT)
		record.ts.version = s->version_max[record.shard] + VERSION_JUMP;
	append(w, &record);
}

/* Starts a Raft log with this node as the only voter. `state` is NULL except for the view. */
static void write_snapshot(struct writer *w, uint16_t shard, uint64_t index,
			   const struct membership_state *state)
{
	const struct salvage *s = w->salvage;
	const struct raft_conf conf = { .voters = (uint8_t)(1u << s->own.node) };
	const uint32_t term = max_u32(state ? s->view.term : s->term_max, 1) + 1;
	uint8_t data[RAFT_CONF_BYTES + MEMBERSHIP_STATE_BYTES];
	const uint16_t state_bytes =
		state ? membership_state_encode(data + RAFT_CONF_BYTES, state) : 0;
	const struct raft_record raft[] = {
		{ .kind = RAFT_RECORD_HARD, .term = term, .vote = RAFT_NODE_NONE },
		{ .kind = RAFT_RECORD_SNAPSHOT,
		  .entry = { .index = max_u64(index, 1),
			     .term = term,
			     .data = data,
			     .bytes = RAFT_CONF_BYTES + state_bytes } },
	};

	raft_conf_encode(data, &conf);
	for (size_t i = 0; i < ARRAY_LEN(raft); i++)
		log_writer_append_raft(&w->log, shard, &raft[i]);
}

static void write_shard_state(struct writer *w, uint16_t shard)
{
	const struct salvage *s = w->salvage;

	/* A node merges the clock records that it reads, so each source contributes its last. */
	for (const struct salvage_source *source = s->sources; source; source = source->next)
		if (source->replica[shard].clocks_offset != 0)
			copy_record(w, source, source->replica[shard].clocks_offset);
	if (s->own.engine == ENGINE_RAFT) {
		write_snapshot(w, shard, s->version_max[shard], NULL);
		return;
	}
	append(w, &(struct record) { .kind = RECORD_NOTE,
				     .shard = shard,
				     .ts.version = s->version_max[shard] + VERSION_JUMP });
	/* Sessions are not salvaged. Without this record the node would execute a retry again. */
	append(w, &(struct record) { .kind = RECORD_RESET,
				     .shard = shard,
				     .ts.version = RECORD_RESET_CLIENTS });
}

static void write_records(struct writer *w, const struct superblock *sb)
{
	const struct salvage *s = w->salvage;
	struct membership_state state = s->view.state;

	for (const struct salvage_row *row = s->keys.first; row && !w->log.error; row = row->next) {
		const struct salvage_key *key = row->item;

		if (key->chosen && key->chosen->replica->shard % sb->stream_count == sb->stream)
			write_key(w, row);
	}
	for (uint16_t shard = sb->stream; shard < sb->shard_count; shard += sb->stream_count)
		write_shard_state(w, shard);
	if (sb->stream == 0) {
		state.node[sb->node].disk_id = superblock_disk(sb->disk_id);
		state.asked_id = 0; /* the cluster ID here would mark the recovery as finished */
		write_snapshot(w, RECORD_SHARD_VIEW, s->view.index, &state);
	}
}

uint64_t salvage_bytes(const struct salvage *s, uint16_t stream)
{
	uint64_t bytes = 0;

	for (uint16_t shard = stream; shard < s->own.shard_count; shard += s->own.stream_count)
		bytes += s->bytes[shard];
	return bytes;
}

static int format(struct blockdev *dev, struct superblock *sb)
{
	_Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];

	sb->device_bytes = blockdev_bytes(dev);
	sb->segment_bytes = 0;
	sb->blank_from = sb->moved = 0;
	sb->fingerprint = superblock_shape(sb);
	sb->flags |= SUPERBLOCK_JOINING;
	sb->features &= ~(FEATURE_BEGUN | FEATURE_EVIDENCE);
	return superblock_format(dev, scratch, sb);
}

int salvage_write(const struct salvage *s, uint16_t stream, struct blockdev *dev, uint64_t disk_id)
{
	struct writer w = { .salvage = s };
	struct superblock sb = s->own;

	sb.features |= superblock_version_features(s->view.state.version);
	sb.stream = stream;
	sb.disk_id = disk_id;
	int rc = format(dev, &sb);

	if (rc != 0)
		return rc;
	log_writer_open(&w.log, dev, s->own.incarnation + 1);
	write_records(&w, &sb);
	return log_writer_close(&w.log);
}
