/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnutil/salvage/survivor_parts.h"

#include <errno.h>
#include <stdlib.h>

#include "replication/core/txn/part_tag.h"
#include "replication/core/txn/sequence.h"

struct scan {
	const struct survivor *survivor;
	struct survivor_parts *parts;
	struct wal *wal;
	uint64_t position; /* the number of records of this log that the scan has read */
};

static uint64_t tag_of(const struct survivor *s, const struct record *record)
{
	const struct superblock *sb = &s->stream[0].sb;

	if (record->kind != RECORD_UPDATE || record->moved || sb->engine != ENGINE_HERMES)
		return 0;
	return part_tag_of(s->begun ? sb->before : sb->cluster, record->request_id, record->base);
}

/* As at a normal start, a join has settled the parts before it. */
void survivor_parts_note(struct survivor *s, uint16_t stream, const struct record *record)
{
	struct survivor_stream *at = &s->stream[stream];
	struct survivor_group *g = &at->group[record->shard % SHARDS_MAX];
	const uint64_t tag = tag_of(s, record);

	at->records++;
	if (record->kind == RECORD_UPDATE && sequence_is_key(record->key, record->key_bytes))
		s->sequence_version = max_u64(s->sequence_version, record->ts.version);
	if (tag != 0)
		g->part_tag = tag;
	if (record->kind == RECORD_RESET) {
		g->part_tag = 0;
		g->reset_at = at->records;
	}
}

static bool has_orphans(const struct survivor *s, const struct survivor_stream *at)
{
	for (const struct survivor_group *g = at->group; g < at->group + SHARDS_MAX; g++)
		if (g->part_tag != 0 && part_tag_is_after(g->part_tag, s->sequence_version))
			return true;
	return false;
}

static bool is_orphan(const struct scan *scan, const struct record *record)
{
	const struct survivor *s = scan->survivor;
	const uint16_t shard = record->shard % SHARDS_MAX;
	const uint64_t tag = tag_of(s, record);

	return tag != 0 && part_tag_is_after(tag, s->sequence_version) &&
	       scan->position >
		       s->stream[shard % s->stream[0].sb.stream_count].group[shard].reset_at;
}

static void add_key(struct scan *scan, const struct record *record)
{
	struct survivor_orphan *o;

	if (!is_orphan(scan, record))
		return;
	o = salvage_table_get(&scan->parts->keys, record->key, record->key_bytes, sizeof(*o));
	o->shard = record->shard;
}

static bool decode_previous(const struct survivor_orphan *o, struct record *ret)
{
	uint32_t at = 0;

	return o->previous_bytes != 0 &&
	       record_decode(o->previous, o->previous_bytes, &at, ret) == RECORD_OK;
}

static void track_previous(struct survivor_orphan *o, const struct record *record)
{
	struct record previous;
	int order = decode_previous(o, &previous) ? op_ts_compare(record->ts, previous.ts) : 1;

	if (record->kind == RECORD_UPDATE && order > 0)
		o->previous_bytes = record_encode(o->previous, record);
	else if (record->kind == RECORD_FORGET &&
		 (order == 0 || (order > 0 && (record->flags & ENTRY_TOMBSTONE))))
		o->previous_bytes = 0;
}

/* Compaction drops a superseded update, and a node voids a superseded large value. */
static bool is_previous_known(const struct scan *scan, const struct survivor_orphan *o)
{
	struct record previous;

	if (!decode_previous(o, &previous))
		return !wal_recover_is_compacted(scan->wal);
	return !(previous.flags & ENTRY_META) ||
	       !reference_decode(previous.value, &(struct reference) { 0 });
}

static void drop_shard(struct survivor_parts *parts, uint16_t shard)
{
	for (const struct salvage_row *row = parts->keys.first; row; row = row->next) {
		struct survivor_orphan *o = row->item;

		if (o->shard == shard)
			o->previous_bytes = 0;
	}
}

static void track_key(struct scan *scan, const struct record *record)
{
	struct survivor_parts *parts = scan->parts;
	struct survivor_orphan *o = NULL;

	if (record->kind == RECORD_RESET && record->ts.version != RECORD_RESET_CLIENTS)
		drop_shard(parts, record->shard);
	if (record->kind == RECORD_UPDATE || record->kind == RECORD_FORGET)
		o = salvage_table_find(&parts->keys, record->key, record->key_bytes);
	if (!o)
		return;
	if (is_orphan(scan, record)) {
		parts->is_irreversible |= !o->is_seen && !is_previous_known(scan, o);
		o->is_seen = true;
		o->ts = record->ts;
	} else if (!o->is_seen) {
		track_previous(o, record);
	} else if (record->kind == RECORD_UPDATE) {
		parts->is_irreversible |=
			o->ts.version != 0 && op_ts_compare(record->ts, o->ts) > 0;
	} else if (!(record->flags & ENTRY_TOMBSTONE) && op_ts_same(record->ts, o->ts)) {
		o->ts = (struct op_ts) { 0, 0 }; /* by an interrupted recovery */
	}
}

static int read_log(struct scan *scan, const struct survivor_stream *at, void *memory,
		    void (*visit)(struct scan *scan, const struct record *record))
{
	struct record record;
	uint64_t offset;
	int rc;

	scan->wal = survivor_open_log(at, memory);
	for (scan->position = 1; (rc = wal_recover_next(scan->wal, &record, &offset)) == 1;
	     scan->position++)
		visit(scan, &record);
	return rc;
}

int survivor_parts_find(const struct survivor *s, struct survivor_parts *ret_parts)
{
	void *memory = aligned_alloc(BLOCK_BYTES, survivor_log_bytes());
	struct scan scan = { .survivor = s, .parts = ret_parts };
	int rc = memory ? 0 : -ENOMEM;

	/* A join drops the record, so without one the parts may be those of old transactions. */
	*ret_parts = (struct survivor_parts) {
		.is_irreversible = s->sequence_version == 0 && (wal_first(s->stream[0].wal) > 1 ||
								s->stream[0].group[0].reset_at != 0)
	};
	for (uint16_t i = 1; rc == 0 && i < s->stream[0].sb.stream_count; i++) {
		if (!has_orphans(s, &s->stream[i]))
			continue;
		rc = read_log(&scan, &s->stream[i], memory, add_key);
		if (rc == 0)
			rc = read_log(&scan, &s->stream[i], memory, track_key);
	}
	free(memory);
	return rc;
}
