/* SPDX-License-Identifier: Apache-2.0 */
/* survivor_read.c: extracts the Raft and membership state from a node's logs. */
#include <errno.h>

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

/* Sets g->voters only if the configuration is the last entry and consists solely of voters. */
static void read_conf(struct survivor_group *g, const struct raft_entry *e)
{
	struct raft_conf conf;

	if (e->bytes < RAFT_CONF_BYTES || !raft_conf_decode(e->data, &conf))
		return;
	/* Compaction may rewrite an older snapshot after a newer configuration entry. */
	if (e->index >= g->conf_index || e->term > g->conf_term) {
		g->conf = conf;
		g->conf_index = e->index;
		g->conf_term = e->term;
	}
	if (e->index >= g->last && (conf.voters_old | conf.learners | conf.witnesses) == 0)
		g->voters = conf.voters;
}

/* Terms never decrease along a log, so an entry that breaks this order has replaced a suffix. */
static bool conflicts(const struct survivor_group *g, const struct raft_entry *e)
{
	for (const struct survivor_run *run = g->runs; run < g->runs + g->run_count; run++)
		if (run->term > e->term ? e->index >= run->first
					: run->term < e->term && e->index <= run->last)
			return true;
	return false;
}

static void end_log_at(struct survivor_group *g, const struct raft_entry *e)
{
	struct survivor_run own = { e->index, e->index, e->term };
	uint32_t kept = 0;

	for (uint32_t i = 0; i < g->run_count; i++) {
		struct survivor_run run = g->runs[i];

		run.last = min_u64(run.last, e->index - 1);
		if (run.term == e->term)
			own.first = min_u64(own.first, run.first);
		else if (run.term < e->term && run.first < e->index)
			g->runs[kept++] = run;
	}
	if (kept == SURVIVOR_RUNS)
		memmove(g->runs, g->runs + 1, --kept * sizeof(*g->runs));
	g->runs[kept] = own;
	g->run_count = kept + 1;
	g->log_term = e->term;
	g->index = e->index;
}

/*
 * Compaction repeats earlier entries, which do not move the end of the log. A replacement does, and
 * its term may be lower than that of the entries that it replaces. As in raft_recover_jump, so does
 * an entry outside the known part of a log whose beginning has been compacted.
 */
static void read_index(struct survivor_group *g, const struct raft_entry *e, bool is_entry)
{
	bool jumps = is_entry && e->index > g->snapshot &&
		     (e->index <= g->base || e->index > g->index + 1);

	if (jumps)
		g->base = e->index - 1;
	g->last = max_u64(g->last, e->index);
	g->term = max_u32(g->term, e->term);
	if (jumps || e->term > g->log_term || (e->term == g->log_term && e->index > g->index) ||
	    conflicts(g, e))
		end_log_at(g, e);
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

static void read_raft(struct survivor *s, struct survivor_stream *stream,
		      const struct record *record)
{
	bool view = record->shard == RECORD_SHARD_VIEW;
	struct survivor_group *g =
		&stream->group[view ? SURVIVOR_VIEW : record->shard % SHARDS_MAX];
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
	if (raft.kind == RAFT_RECORD_SNAPSHOT || raft.entry.kind == RAFT_ENTRY_CONF)
		read_conf(g, &raft.entry);
	if (raft.kind == RAFT_RECORD_SNAPSHOT && raft.entry.term > 1 &&
	    stream->sb.format != SUPERBLOCK_FORMAT_GROW)
		g->snapshot = max_u64(g->snapshot, raft.entry.index);
	g->has_entries |= raft.kind == RAFT_RECORD_ENTRY && raft.entry.kind != RAFT_ENTRY_CONF;
	read_index(g, &raft.entry, raft.kind == RAFT_RECORD_ENTRY);
	if (view)
		read_state(s, record);
}

static void read_checkpoint(struct survivor_group *g, const struct record *record)
{
	g->copying = raft_shard_state_is_void(record->value, record->value_bytes);
	if (record->value_bytes >= sizeof(g->applied))
		g->applied = max_u64(g->applied, load_u64(record->value));
}

void survivor_add_record(struct survivor *s, uint16_t stream, const struct record *record)
{
	struct survivor_group *g = &s->stream[stream].group[record->shard % SHARDS_MAX];

	survivor_parts_note(s, stream, record);
	if (record_is_raft(record))
		read_raft(s, &s->stream[stream], record);
	else if (record->kind == RECORD_UPDATE)
		g->version = max_u64(g->version, record->ts.version);
	else if (record->kind == RECORD_RESET && record->ts.version != RECORD_RESET_CLIENTS)
		g->copying = true;
	else if (record->kind == RECORD_STATE && record->shard != RECORD_SHARD_VIEW)
		read_checkpoint(g, record);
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
		survivor_add_record(s, stream, &record);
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

	/* Until its first snapshot is complete, a new replica has at most a log position. */
	if (g->snapshot != 0 && g->applied == 0 && !g->has_entries &&
	    !(sb->flags & SUPERBLOCK_WITNESS))
		return true;
	return sb->engine == ENGINE_RAFT && (g->copying || (g->index == 0 && began_empty));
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
			.log_term = g->log_term,
			.last = raft ? g->index : g->version,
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
