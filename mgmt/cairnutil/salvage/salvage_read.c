/* SPDX-License-Identifier: Apache-2.0 */
/*
 * salvage_read.c: reads the sources in three passes. The first finds the gaps, the second looks for
 * intact copies of corrupt records, and the third replays the records.
 */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/cairnutil/salvage/salvage_priv.h"
#include "replication/core/crc.h"

#define CHECKSUM_BYTES 4u /* at the start of a record */

/* A corrupt record either still has its original checksum, or is intact apart from it. */
enum checksum { CHECKSUM_STORED, CHECKSUM_COMPUTED, CHECKSUM_COUNT };

struct wanted {
	struct salvage_gap *first[CHECKSUM_COUNT];
};

struct salvage *salvage_create(const struct superblock *own, const struct worker_config *tables)
{
	struct salvage *s = salvage_alloc(sizeof(*s));

	s->own = *own;
	s->sessions_max = tables->sessions_max;
	s->session_window = tables->session_window;
	return s;
}

void salvage_destroy(struct salvage *s)
{
	salvage_txn_free(s);
	salvage_keys_free(s);
	for (struct salvage_source *source = s->sources, *next; source; source = next) {
		next = source->next;
		for (uint16_t shard = 0; shard < SHARDS_MAX; shard++)
			salvage_raft_free(&source->replica[shard].raft);
		salvage_table_free(&source->gaps);
		wal_scan_close(&source->scan);
		free(source->path);
		free(source);
	}
	salvage_table_free(&s->wanted);
	salvage_table_free(&s->sequences);
	free(s);
}

int salvage_add(struct salvage *s, const char *path, bool quarantined)
{
	struct salvage_source *source, **link = &s->sources;
	struct wal_scan scan;
	int rc = wal_scan_open(&scan, path);

	if (rc < 0)
		return rc;
	if (scan.sb.cluster != s->own.cluster || scan.sb.engine != s->own.engine ||
	    scan.sb.shard_count != s->own.shard_count)
		rc = -ESTALE;
	else if (scan.sb.flags & SUPERBLOCK_WITNESS)
		rc = -ENODATA;
	if (rc < 0) {
		wal_scan_close(&scan);
		return rc;
	}
	while (*link)
		link = &(*link)->next;
	*link = source = salvage_alloc(sizeof(*source));
	source->salvage = s;
	source->path = memcpy(salvage_alloc(strlen(path) + 1), path, strlen(path) + 1);
	source->scan = scan;
	source->quarantined = quarantined;
	for (uint16_t shard = 0; shard < SHARDS_MAX; shard++)
		source->replica[shard] = (struct salvage_replica) { source, .shard = shard };
	if (scan.sb.node == s->own.node)
		s->own.incarnation = max_u32(s->own.incarnation, scan.sb.incarnation);
	return 0;
}

/* ---- gaps and their repair ------------------------------------------------------------------- */

static void want_copy(struct salvage *s, struct salvage_gap *gap, enum checksum which, uint32_t crc)
{
	struct wanted *wanted = salvage_table_get(&s->wanted, &crc, sizeof(crc), sizeof(*wanted));

	gap->next[which] = wanted->first[which];
	wanted->first[which] = gap;
}

/* A failing disk may return other gaps in each pass, so any pass can add one. */
static struct salvage_gap *gap_of(struct salvage_source *source, const struct wal_scan_item *item)
{
	const uint64_t name[] = { item->offset, item->bytes };
	struct salvage_gap *gap = salvage_table_get(&source->gaps, name, sizeof(name),
						    sizeof(*gap) + (item->data ? item->bytes : 0));
	struct record r;

	if (gap->offset != 0)
		return gap;
	gap->offset = item->offset;
	gap->bytes = item->bytes;
	gap->single = item->data && record_look(item->data, (uint32_t)item->bytes, 0, &r);
	if (!gap->single)
		return gap;
	memcpy(gap->data, item->data, item->bytes);
	want_copy(source->salvage, gap, CHECKSUM_STORED, load_u32(gap->data));
	want_copy(source->salvage, gap, CHECKSUM_COMPUTED,
		  crc32c(gap->data + CHECKSUM_BYTES,
			 RECORD_HEAD_BYTES + r.key_bytes + r.value_bytes - CHECKSUM_BYTES));
	return gap;
}

static void visit_gaps(void *source, const struct wal_scan_item *item)
{
	if (item->kind == WAL_SCAN_GAP)
		(void)gap_of(source, item);
	else
		salvage_sequence_index(source, &item->record);
}

/* Checksums collide in a large log, so one of the two parts of the record must match as well. */
static bool is_copy(const struct salvage_gap *gap, const struct wal_scan_item *item)
{
	const uint32_t split = RECORD_HEAD_BYTES;

	if (gap->repaired || gap->bytes != item->bytes)
		return false;
	return memcmp(gap->data + CHECKSUM_BYTES, item->data + CHECKSUM_BYTES,
		      split - CHECKSUM_BYTES) == 0 ||
	       (gap->bytes > split &&
		memcmp(gap->data + split, item->data + split, gap->bytes - split) == 0);
}

static void visit_copies(void *context, const struct wal_scan_item *item)
{
	const struct salvage *s = context;
	const struct wanted *wanted;

	if (item->kind == WAL_SCAN_GAP)
		return;
	wanted = salvage_table_find(&s->wanted, item->data, CHECKSUM_BYTES);
	for (int which = 0; wanted && which < CHECKSUM_COUNT; which++)
		for (struct salvage_gap *gap = wanted->first[which]; gap; gap = gap->next[which])
			if (is_copy(gap, item)) {
				memcpy(gap->data, item->data, gap->bytes);
				gap->repaired = true;
			}
}

/* ---- replay ---------------------------------------------------------------------------------- */

/* A logged value replaces a computed one, whose input compaction may have removed. */
static void replay_update(struct salvage_replica *r, const struct record *record, bool orphan)
{
	const struct salvage_version *old = salvage_keys_find(r, record->key, record->key_bytes);
	uint32_t *epoch = &r->source->salvage->epoch[r->source->scan.sb.node];

	*epoch = max_u32(*epoch, record->epoch);
	if (!old || op_ts_compare(record->ts, old->ts) >= 0 ||
	    (!orphan && (old->guessed || old->executed || old->collected))) {
		salvage_sequence_check(r, record);
		salvage_keys_set(r, record)->guessed = orphan;
	}
}

/* A collected tombstone is kept, because another source may still have the deleted value. */
static void replay_forget(struct salvage_replica *r, const struct record *record)
{
	const struct salvage_version *old = salvage_keys_find(r, record->key, record->key_bytes);
	int order = old ? op_ts_compare(record->ts, old->ts) : 1;

	if (record->flags & ENTRY_TOMBSTONE) {
		r->floor = max_u64(r->floor, record->ts.version);
		if (order >= 0)
			salvage_keys_set(r, record)->collected = true;
	} else if (order == 0) {
		salvage_keys_remove(r, record->key, record->key_bytes);
	}
}

static void replay_record(struct salvage_source *source, const struct record *record, bool orphan)
{
	struct salvage_replica *r = &source->replica[record->shard % SHARDS_MAX];
	const bool raft = source->scan.sb.engine == ENGINE_RAFT;

	(void)logged_view_add(&source->view, record);
	(void)logged_view_add(&source->salvage->view, record);
	if (!salvage_has_shard(source, record->shard))
		return;
	/* An obsolete reset would discard live keys. */
	if (record->kind == RECORD_RESET && (orphan || record->ts.version == RECORD_RESET_CLIENTS))
		return;
	if (record->kind == RECORD_UPDATE)
		replay_update(r, record, orphan);
	else if (record->kind == RECORD_FORGET)
		replay_forget(r, record);
	else if (record->kind == RECORD_NOTE && record->key_bytes == 0)
		r->floor = max_u64(r->floor, record->ts.version);
	else if (record->kind == RECORD_STATE && !raft && record->value_bytes >= 8)
		r->floor = max_u64(r->floor, load_u64(record->value));
	else if (raft)
		salvage_raft_replay(r, record);
	if (record->kind == RECORD_RESET)
		r->reset_at = ++source->position;
}

static void replay_gap(struct salvage_source *source, const struct wal_scan_item *item)
{
	struct salvage_gap *gap = gap_of(source, item);
	struct record record;
	uint32_t at = 0;

	if (gap->repaired && item->data) {
		memcpy(item->data, gap->data, gap->bytes);
		must(record_decode(gap->data, (uint32_t)gap->bytes, &at, &record) == RECORD_OK);
		replay_record(source, &record, false);
		source->salvage->summary.repaired++;
		return;
	}
	gap->skipped = true;
	source->salvage->summary.gaps++;
	source->position++;
	for (uint16_t shard = 0; shard < SHARDS_MAX; shard++) {
		source->replica[shard].gap_at = source->position;
		source->replica[shard].raft.intact_from = 0;
	}
}

static void visit_replay(void *context, const struct wal_scan_item *item)
{
	struct salvage_source *source = context;
	const struct record *record = &item->record;

	source->compacted = item->compacted;
	if (item->kind == WAL_SCAN_GAP)
		replay_gap(source, item);
	else if (record->kind == RECORD_SPLICE ||
		 (record->kind == RECORD_BODY && record->value_bytes != 0))
		salvage_values_add(source, item);
	else if (record->kind == RECORD_CLOCKS && salvage_has_shard(source, record->shard))
		source->replica[record->shard].clocks_offset = item->offset;
	else
		replay_record(source, record, item->kind == WAL_SCAN_ORPHAN);
}

/* A repaired record counts as found. */
static void count_gaps(struct salvage_source *source)
{
	for (const struct salvage_row *row = source->gaps.first; row; row = row->next) {
		const struct salvage_gap *gap = row->item;
		struct record record;
		uint32_t at = 0;

		if (!gap->repaired)
			source->salvage->lost += gap->single ? 1 : 2;
		else if (record_decode(gap->data, (uint32_t)gap->bytes, &at, &record) == RECORD_OK)
			salvage_sequence_index(source, &record);
	}
}

void salvage_read(struct salvage *s)
{
	struct salvage_source *source;

	for (source = s->sources; source; source = source->next)
		wal_scan_walk(&source->scan, visit_gaps, source);
	for (source = s->sources; source && s->wanted.count != 0; source = source->next)
		wal_scan_walk(&source->scan, visit_copies, s);
	for (source = s->sources; source; source = source->next)
		count_gaps(source);
	for (source = s->sources; source; source = source->next)
		wal_scan_walk(&source->scan, visit_replay, source);
}
