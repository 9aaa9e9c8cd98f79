/* SPDX-License-Identifier: Apache-2.0 */
/* survivor_read.c: extracts the Raft and membership state from a node's logs. */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/cairnutil/salvage/survivor.h"
#include "mgmt/cairnutil/salvage/survivor_parts.h"
#include "mgmt/common/logged_view.h"
#include "replication/core/wire/raft_wire.h"
#include "replication/raft_shard/raft_shard.h"

#define BATCH_BYTES (256u << 10)

static const struct wal_config wal_config = { .batch_bytes_max = BATCH_BYTES,
					      .batches_in_flight_max = 1 };

uint64_t survivor_log_bytes(void)
{
	return round_up(wal_size(&wal_config), BLOCK_BYTES);
}

struct wal *survivor_open_log(const struct survivor_stream *stream, void *mem)
{
	return wal_init(mem, &wal_config, stream->dev, &stream->sb);
}

static struct raft_extent extent_at(const struct survivor_log *log, uint64_t index)
{
	return (struct raft_extent) { log->base, log->terms.last,
				      index >= log->base ? log_terms_at(&log->terms, index) : 0 };
}

/* Discards everything from `index` on, and ends the log with `e`. */
static void replace_from(struct survivor_log *log, uint64_t index, const struct raft_entry *e)
{
	while (log->conf_count != 0 && log->confs[log->conf_count - 1].index >= index)
		log->conf_count--;
	if (index <= log->terms.last || e->term < log->terms.last_term)
		log_terms_truncate(&log->terms, index, e->term);
	log_terms_add(&log->terms, e->index, e->term);
}

/* Returns false if the log already had the entry. */
static bool read_entry(struct survivor_log *log, const struct raft_entry *e)
{
	const enum raft_entry_reading reading =
		raft_reader_entry(&log->reader, extent_at(log, e->index), e);

	if (reading == RAFT_READ_KNOWN)
		return false;
	if (reading != RAFT_READ_APPENDS)
		log->base = e->index - 1;
	replace_from(log, e->index, e);
	return true;
}

/* Returns false if the snapshot is stale. */
static bool read_snapshot(struct survivor_log *log, const struct raft_entry *e)
{
	const enum raft_snapshot_reading reading =
		raft_reader_snapshot(&log->reader, extent_at(log, e->index), e);

	if (reading == RAFT_READ_STALE)
		return false;
	log->base = e->index;
	if (reading == RAFT_READ_REPLACES)
		replace_from(log, 0, e);
	else
		log_terms_add(&log->terms, e->index, e->term);
	return true;
}

/* A snapshot's configuration goes before those of the entries that follow the snapshot. */
static void add_conf(struct survivor_log *log, uint64_t index, const struct raft_conf *conf)
{
	size_t at = log->conf_count++;

	log->confs = salvage_resize(log->confs, log->conf_count * sizeof(*log->confs));
	for (; at != 0 && log->confs[at - 1].index > index; at--)
		log->confs[at] = log->confs[at - 1];
	log->confs[at] = (struct survivor_conf) { index, *conf };
}

static void read_entry_or_snapshot(struct survivor_group *g, const struct raft_record *raft)
{
	const struct raft_entry *e = &raft->entry;
	const bool is_snapshot = raft->kind == RAFT_RECORD_SNAPSHOT;
	struct survivor_log *log = &g->log;
	const bool is_new = is_snapshot ? read_snapshot(log, e) : read_entry(log, e);
	const bool has_conf = is_snapshot || e->kind == RAFT_ENTRY_CONF;
	struct raft_conf conf;

	g->last = max_u64(g->last, e->index);
	g->term = max_u32(g->term, e->term);
	if (has_conf && e->bytes >= RAFT_CONF_BYTES && raft_conf_decode(e->data, &conf)) {
		const bool has_only_voters =
			(conf.voters_old | conf.learners | conf.witnesses) == 0;

		if (is_new)
			add_conf(log, e->index, &conf);
		if (e->index == log->terms.last && has_only_voters)
			g->voters = conf.voters;
	}
	if (log->conf_count != 0)
		g->conf = log->confs[log->conf_count - 1].conf;
}

static void read_state(struct survivor *s, const struct record *record)
{
	struct logged_view view = { .index = s->state_index, .term = s->state_term };

	if (!logged_view_add(&view, record))
		return;
	s->state = view.state;
	s->state_term = view.term;
	s->state_index = view.index;
	s->agreed = true;
}

static void read_raft(struct survivor *s, const struct survivor_stream *stream,
		      struct survivor_group *g, const struct record *record)
{
	bool view = record->shard == RECORD_SHARD_VIEW;
	struct raft_record raft;

	record_to_raft(record, &raft);
	if (view && raft.kind == RAFT_RECORD_USER)
		return; /* positions (replication/membership/evidence.h) */
	g->voters = 0;
	if (raft.kind == RAFT_RECORD_USER) {
		g->copying &= raft.entry.term != RAFT_SHARD_RECORD_END;
		if (raft.entry.term == RAFT_SHARD_RECORD_END ||
		    raft.entry.term == RAFT_SHARD_RECORD_EFFECTS)
			g->applied = max_u64(g->applied, raft.entry.index);
		return;
	}
	g->seen = true;
	if (raft.kind == RAFT_RECORD_HARD) {
		g->term = raft.term;
		g->sealed_term = raft.sealed_term;
		return;
	}
	if (raft.kind == RAFT_RECORD_SNAPSHOT && raft.entry.term > 1 &&
	    stream->sb.format != SUPERBLOCK_FORMAT_GROW)
		g->snapshot = max_u64(g->snapshot, raft.entry.index);
	g->has_entries |= raft.kind == RAFT_RECORD_ENTRY && raft.entry.kind != RAFT_ENTRY_CONF;
	read_entry_or_snapshot(g, &raft);
	if (view)
		read_state(s, record);
}

static void read_checkpoint(struct survivor_group *g, const struct record *record)
{
	g->copying = raft_shard_state_is_void(record->value, record->value_bytes);
	if (record->value_bytes >= sizeof(g->applied))
		g->applied = max_u64(g->applied, load_u64(record->value));
}

void survivor_add_record(struct survivor *s, uint16_t stream, const struct record *record,
			 uint32_t first_segment)
{
	const bool view = record->shard == RECORD_SHARD_VIEW;
	struct survivor_group *g =
		&s->stream[stream].group[view ? SURVIVOR_VIEW : record->shard % SHARDS_MAX];

	survivor_parts_note(s, stream, record);
	if (first_segment > 1 && !g->log.reader.began_late)
		raft_reader_begin_late(&g->log.reader);
	/* A checkpoint is obsolete once compaction has freed a segment that it relies on. */
	if (record->kind == RECORD_STATE && record->ts.version >= first_segment)
		raft_reader_checkpoint(&g->log.reader);
	if (record_is_raft(record))
		read_raft(s, &s->stream[stream], g, record);
	else if (record->kind == RECORD_UPDATE)
		g->version = max_u64(g->version, record->ts.version);
	else if (record->kind == RECORD_RESET && record->ts.version != RECORD_RESET_CLIENTS)
		g->copying = true;
	else if (record->kind == RECORD_STATE && !view)
		read_checkpoint(g, record);
}

void survivor_end_log(struct survivor *s, uint16_t stream)
{
	for (uint16_t i = 0; i <= SURVIVOR_VIEW; i++) {
		struct survivor_log *log = &s->stream[stream].group[i].log;

		log_terms_free(&log->terms);
		free(log->confs);
		log->confs = NULL;
		log->conf_count = 0;
	}
}

/* After an interrupted recovery, some logs may still have the old cluster ID. */
static bool belongs(const struct survivor *s, const struct superblock *sb, uint16_t stream)
{
	const struct superblock *first = &s->stream[0].sb;

	if (sb->cluster != first->cluster && (!s->begun || sb->cluster != first->before))
		return false;
	return sb->node == first->node && sb->stream == stream &&
	       sb->fingerprint == superblock_shape(sb);
}

/* Returns the bitmap of the nodes that belong to the cluster. */
static uint8_t cluster_nodes(const struct membership_state *state)
{
	uint8_t set = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		set |= (uint8_t)((state->node[n].want != WANT_NONE) << n);
	return set;
}

/* True if the log ends with the state that an unsafe recovery wrote for this cluster ID. */
static bool ends_with_recovery(const struct survivor *s, uint64_t cluster)
{
	return s->stream[0].group[SURVIVOR_VIEW].voters != 0 && s->state.asked_from == 0 &&
	       s->state.asked_id == cluster;
}

int survivor_read(struct survivor *s, uint16_t stream, struct blockdev *dev, void *mem)
{
	static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
	struct survivor_stream *at = &s->stream[stream];
	struct record record;
	uint64_t offset;
	int rc = superblock_read(dev, scratch, &at->sb);

	at->dev = dev;
	if (rc < 0)
		return rc;
	if (stream == 0) {
		s->nodes = (uint8_t)(1u << at->sb.node);
		memset(s->from, at->sb.node, sizeof(s->from));
		s->begun = (at->sb.features & FEATURE_BEGUN) != 0;
		s->cluster =
			s->begun ? at->sb.cluster : plan_new_id(at->sb.cluster, at->sb.disk_id);
	}
	if (!belongs(s, &at->sb, stream))
		return -ESTALE;
	if (at->sb.format != SUPERBLOCK_FORMAT)
		return -EPROTONOSUPPORT;
	at->wal = survivor_open_log(at, mem);
	while ((rc = wal_recover_next(at->wal, &record, &offset)) == 1)
		survivor_add_record(s, stream, &record, wal_first(at->wal));
	survivor_end_log(s, stream);
	if (rc == 0 && stream == 0 && ends_with_recovery(s, at->sb.cluster)) {
		s->nodes = cluster_nodes(&s->state);
		s->cluster = at->sb.cluster;
	}
	return rc;
}

bool survivor_has_state(const struct survivor *s)
{
	return ends_with_recovery(s, s->cluster);
}

bool survivor_is_done(const struct survivor *s)
{
	return !s->begun && (s->done || survivor_has_state(s));
}

bool survivor_is_partial(const struct survivor *s, uint16_t shard)
{
	const struct superblock *sb = &s->stream[0].sb;
	const struct survivor_group *g = &s->stream[shard % sb->stream_count].group[shard];
	bool began_empty = g->seen || (sb->flags & SUPERBLOCK_JOINING) != 0;
	bool has_only_position = g->snapshot != 0 && g->applied == 0 && !g->has_entries;

	/* Until its first snapshot is complete, a new replica has at most a log position. */
	if (has_only_position && !(sb->flags & SUPERBLOCK_WITNESS))
		return true;
	return sb->engine == ENGINE_RAFT && (g->copying || (g->log.terms.last == 0 && began_empty));
}

/* ---- recovery of several nodes --------------------------------------------------------------- */

void survivor_report(const struct survivor *s, struct report *ret_report)
{
	const struct superblock *sb = &s->stream[0].sb;
	const struct survivor_group *view = &s->stream[0].group[SURVIVOR_VIEW];
	bool raft = sb->engine == ENGINE_RAFT;

	*ret_report = (struct report) {
		.cluster = sb->cluster,
		.disk_id = sb->disk_id,
		.generation = sb->generation,
		.before = sb->before,
		.incarnation = sb->incarnation,
		.shard_count = sb->shard_count,
		.node = sb->node,
		.engine = sb->engine,
		.witness = (sb->flags & SUPERBLOCK_WITNESS) != 0,
		.begun = (sb->features & FEATURE_BEGUN) != 0,
		.joining = (sb->flags & SUPERBLOCK_JOINING) != 0,
		.agreed = s->agreed,
		.state_term = s->state_term,
		.state_index = s->state_index,
		.state = s->state,
		.view_last = view->last,
		.view_term = view->term,
		.conf = view->conf,
	};
	for (uint16_t i = 0; i < sb->stream_count && i < WORKERS_MAX; i++)
		ret_report->forgot |= s->stream[i].sb.forgot;
	for (uint16_t shard = 0; shard < sb->shard_count; shard++) {
		const struct survivor_group *g = &s->stream[shard % sb->stream_count].group[shard];

		ret_report->shard[shard] = (struct report_shard) {
			.seen = raft ? g->seen || survivor_is_partial(s, shard) : g->version != 0,
			.copying = survivor_is_partial(s, shard),
			.term = g->term,
			.log_term = g->log.terms.last_term,
			.last = raft ? g->log.terms.last : g->version,
			.version = g->version,
			.conf = g->conf,
			.sealed_term = g->sealed_term,
		};
		/* The log starts after the keys end, so this replica ranks below complete ones. */
		if (raft && g->snapshot > g->applied) {
			ret_report->shard[shard].last = g->applied;
			ret_report->shard[shard].log_term = 1;
			ret_report->shard[shard].sealed_term = 0;
		}
	}
}

bool survivor_needs_plan(const struct survivor *s)
{
	const struct superblock *sb = &s->stream[0].sb;

	if (!s->begun)
		return ends_with_recovery(s, sb->cluster) &&
		       cluster_nodes(&s->state) != 1u << sb->node;
	return sb->cluster != plan_new_id(sb->before, sb->disk_id);
}

void survivor_drop_plan(struct survivor *s)
{
	const struct superblock *sb = &s->stream[0].sb;

	must(!s->begun);
	s->cluster = plan_new_id(sb->cluster, sb->disk_id);
	s->nodes = (uint8_t)(1u << sb->node);
}

int survivor_adopt_plan(struct survivor *s, const struct plan *plan)
{
	struct survivor_group *view = &s->stream[0].group[SURVIVOR_VIEW];

	if (s->begun && s->stream[0].sb.cluster != plan->cluster)
		return -ESTALE;
	s->done = !s->begun && s->stream[0].sb.cluster == plan->cluster;
	if (s->done && s->state_index != plan->view_last + 1)
		return -EALREADY;
	s->cluster = plan->cluster;
	s->nodes = plan->nodes;
	if (s->done)
		return 0;
	if (!survivor_has_state(s)) {
		s->state = plan->state;
		s->agreed = true;
		view->last = max_u64(view->last, plan->view_last);
		view->term = max_u32(view->term, plan->view_term);
	}
	for (uint16_t shard = 0; shard < s->stream[0].sb.shard_count; shard++) {
		struct survivor_group *g =
			&s->stream[shard % s->stream[0].sb.stream_count].group[shard];

		if (s->stream[0].sb.engine == ENGINE_RAFT && plan->newest[shard] != RAFT_NODE_NONE)
			s->from[shard] = plan->newest[shard];
		g->term = max_u32(g->term, plan->term[shard]);
	}
	return 0;
}
