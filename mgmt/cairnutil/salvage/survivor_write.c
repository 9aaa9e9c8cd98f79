/* SPDX-License-Identifier: Apache-2.0 */
/*
 * survivor_write.c: appends what the lost majority can no longer commit: a new configuration for
 * every Raft group, and a membership state that contains only the survivors.
 */
#include <errno.h>

#include "mgmt/cairnutil/salvage/survivor.h"
#include "mgmt/cairnutil/salvage/survivor_parts.h"
#include "replication/core/wire/raft_wire.h"
#include "replication/raft_shard/raft_shard.h"

/* Assumed bound on the entries that the lost nodes had and this node lacks. */
#define JUMP (1ull << 40)

/* The most records that append_group writes. */
#define GROUP_RECORDS 5u

/* Assumed bound on the restarts of a lost node that this node did not see. */
#define UNSEEN_RESTARTS 256u

static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];

static uint16_t streams(const struct survivor *s)
{
	return s->stream[0].sb.stream_count;
}

/* ---- free space ------------------------------------------------------------------------------ */

/* True if the group's new configuration has yet to be appended. */
static bool needs_conf(const struct survivor *s, const struct survivor_stream *stream,
		       uint16_t shard)
{
	const struct survivor_group *g = &stream->group[shard];

	if (shard == SURVIVOR_VIEW)
		return stream == &s->stream[0] && !survivor_has_state(s);
	/* A partial replica cannot become leader anyway. */
	if (s->from[shard] != stream->sb.node && (g->copying || g->log.terms.last == 0))
		return false;
	/* A shard without any record would otherwise bootstrap with the lost nodes as voters. */
	if (!g->seen)
		return stream->sb.engine == ENGINE_RAFT && shard < stream->sb.shard_count &&
		       stream == &s->stream[shard % streams(s)];
	return !(s->begun && g->voters == 1u << s->from[shard]);
}

/* Returns how many groups fit in `bytes` if each takes a block. */
static uint64_t groups_fitting(uint64_t bytes)
{
	uint64_t spare = GROUP_RECORDS * RECORD_BYTES_MAX + 4 * BLOCK_BYTES;

	return bytes < spare ? 0 : (bytes - spare) / BLOCK_BYTES + 1;
}

/* The rollback of a key takes no more space than a group. */
static bool fits(const struct survivor *s, uint64_t rollbacks)
{
	for (uint16_t i = 0; i < streams(s); i++) {
		const struct survivor_stream *at = &s->stream[i];
		uint64_t groups = i != 0 ? rollbacks : 0;

		for (uint16_t shard = 0; shard <= SURVIVOR_VIEW; shard++)
			groups += needs_conf(s, at, shard);
		if (groups >
		    groups_fitting(wal_room(at->wal)) +
			    wal_spare_segments(at->wal) * groups_fitting(at->sb.segment_bytes))
			return false;
	}
	return true;
}

bool survivor_fits(const struct survivor *s)
{
	return fits(s, 0);
}

/* ---- appending ------------------------------------------------------------------------------- */

static void add(struct survivor_stream *s, uint16_t shard, const struct raft_record *raft)
{
	struct record record;

	record_of_raft(&record, shard, raft);
	(void)wal_append(s->wal, &record);
}

/* Blocks until all appended records are durable. */
static int flush(struct survivor_stream *s)
{
	int rc = wal_failed(s->wal);

	while (rc == 0 && wal_busy(s->wal)) {
		rc = wal_flush(s->wal, 0);
		if (rc == 0)
			blockdev_wait(s->dev);
		(void)wal_poll(s->wal);
		rc = rc == 0 ? wal_failed(s->wal) : rc;
	}
	return rc;
}

/*
 * Returns how far to advance the index to pass every lost node. A lost node may itself have jumped
 * in each earlier recovery.
 */
static uint64_t jump(const struct survivor *s)
{
	return JUMP * (1u + s->state.unsafe);
}

/*
 * Declares the shard's state, with all entries applied, to be that of index `to`. Versions are
 * indexes, so no version that a lost node issued is reused.
 *
 * All sessions are evicted. A snapshot carries the eviction index only in its sessions, so one
 * placeholder session is added.
 */
static void add_jump(struct survivor_stream *s, uint16_t shard, uint64_t last, uint64_t to)
{
	uint8_t floor_dropped[RAFT_SHARD_END_BYTES_SHORT] = { 0 };
	uint8_t session[RAFT_SHARD_SESSION_BYTES] = { 0 };
	struct raft_record begin = { .kind = RAFT_RECORD_USER,
				     .entry = { .index = last, .term = RAFT_SHARD_RECORD_BEGIN } };
	struct raft_record placeholder = { .kind = RAFT_RECORD_USER,
					   .entry = { .index = last,
						      .term = RAFT_SHARD_RECORD_SESSION,
						      .data = session,
						      .bytes = sizeof(session) } };
	struct raft_record end = { .kind = RAFT_RECORD_USER,
				   .entry = { .index = to,
					      .term = RAFT_SHARD_RECORD_END,
					      .data = floor_dropped,
					      .bytes = sizeof(floor_dropped) } };

	/* This floor makes the other survivors compare all keys, not only the newer ones. */
	store_u64(floor_dropped, to);
	store_u64(floor_dropped + 8, to);
	store_u64(session, to);
	for (uint32_t at = 16; at < sizeof(session); at += 8) /* used, id, dropped */
		store_u64(session + at, to);
	add(s, shard, &begin);
	add(s, shard, &placeholder);
	add(s, shard, &end);
}

/* Ensures that the records of one group fit in one batch, opening a segment if necessary. */
static int reserve_space(struct survivor_stream *s)
{
	int rc = 0;

	if (!wal_batches_fit(s->wal, GROUP_RECORDS))
		rc = flush(s);
	if (rc != 0 || wal_can_append(s->wal, GROUP_RECORDS))
		return rc;
	rc = flush(s);
	if (rc != 0 || !wal_can_begin(s->wal, wal_first(s->wal)))
		return rc != 0 ? rc : -ENOSPC;
	wal_begin(s->wal, wal_first(s->wal));
	return wal_can_append(s->wal, GROUP_RECORDS) ? 0 : -ENOSPC;
}

/* Appends a new term without a vote, and a snapshot of that term with the new configuration. */
static int append_group(const struct survivor *s, struct survivor_stream *at, uint16_t group)
{
	bool view = group == SURVIVOR_VIEW;
	const struct survivor_group *g = &at->group[group];
	uint16_t shard = view ? RECORD_SHARD_VIEW : group;
	uint8_t data[RAFT_CONF_BYTES + MEMBERSHIP_STATE_BYTES];
	struct raft_conf conf = { .voters = view ? s->nodes : (uint8_t)(1u << at->sb.node) };
	struct raft_record hard = { .kind = RAFT_RECORD_HARD,
				    .term = g->term + 1,
				    .vote = RAFT_NODE_NONE };
	struct raft_record record = {
		.kind = RAFT_RECORD_SNAPSHOT,
		.entry = { .index = view ? g->last + 1 : max_u64(g->last, g->version) + jump(s),
			   .term = g->term + 1,
			   .kind = RAFT_ENTRY_NOOP,
			   .data = data,
			   .bytes = RAFT_CONF_BYTES },
	};
	int rc = reserve_space(at);

	if (rc != 0)
		return rc;
	raft_conf_encode(data, &conf);
	if (view)
		record.entry.bytes += membership_state_encode(data + RAFT_CONF_BYTES, &s->state);
	add(at, shard, &hard);
	if (!view)
		add_jump(at, shard, max_u64(g->last, 1), record.entry.index);
	add(at, shard, &record);
	return 0;
}

/*
 * For a shard that continues from another node, makes that node the only voter. This node keeps its
 * data until it has caught up, but the lagging survivors cannot elect one of themselves.
 */
static int append_follower(const struct survivor *s, struct survivor_stream *at, uint16_t shard)
{
	const struct survivor_group *g = &at->group[shard];
	struct raft_conf conf = { .voters = (uint8_t)(1u << s->from[shard]) };
	uint8_t data[RAFT_CONF_BYTES];
	struct raft_record record = {
		.kind = RAFT_RECORD_ENTRY,
		.entry = { .index = g->log.terms.last + 1,
			   .term = g->log.terms.last_term,
			   .kind = RAFT_ENTRY_CONF,
			   .data = data,
			   .bytes = sizeof(data) },
	};
	int rc = reserve_space(at);

	if (rc != 0)
		return rc;
	raft_conf_encode(data, &conf);
	add(at, shard, &record);
	return 0;
}

/* Voids the orphan, and logs the key's earlier update again in the same batch. */
static int append_rollback(struct survivor *s, const struct salvage_row *row)
{
	const struct survivor_orphan *o = row->item;
	struct survivor_stream *at = &s->stream[o->shard % streams(s)];
	struct record record = { .kind = RECORD_FORGET,
				 .key = row->key,
				 .key_bytes = (uint16_t)row->key_bytes,
				 .ts = o->ts,
				 .shard = o->shard };
	uint32_t offset = 0;
	int rc = reserve_space(at);

	if (rc != 0)
		return rc;
	(void)wal_append(at->wal, &record);
	if (o->previous_bytes == 0)
		return 0;
	must(record_decode(o->previous, o->previous_bytes, &offset, &record) == RECORD_OK);
	record.moved = true;
	(void)wal_append(at->wal, &record);
	return 0;
}

static int roll_back(struct survivor *s, const struct survivor_parts *parts)
{
	const bool rolls_back = !parts->is_irreversible && fits(s, parts->keys.count);
	int rc = 0;

	for (const struct salvage_row *row = parts->keys.first; row && rc == 0; row = row->next) {
		const bool is_void = ((const struct survivor_orphan *)row->item)->ts.version == 0;

		if (rolls_back && !is_void)
			rc = append_rollback(s, row);
		if (s->report_key)
			s->report_key(row->key, row->key_bytes, rolls_back || is_void);
	}
	return rc;
}

/* Removes a lost node. A later node with its ID must start above all of its incarnations. */
static void remove_node(struct membership_node *node)
{
	const struct membership_node old = *node;
	uint32_t newest = max_u32(old.floor, old.incarnation);

	*node = (struct membership_node) { .incarnation = old.incarnation, .since = old.since };
	if (newest != 0 || old.want != WANT_NONE)
		node->floor = (uint32_t)min_u64(newest + UNSEEN_RESTARTS, INCARNATION_MAX);
}

/* Every survivor must compute the same state. */
static void make_state(struct survivor *s)
{
	const struct superblock *sb = &s->stream[0].sb;
	struct membership_state *state = &s->state;
	uint64_t index = s->stream[0].group[SURVIVOR_VIEW].last + 1;

	if (s->nodes == 1u << sb->node) {
		state->members = s->nodes;
		state->node[sb->node].incarnation = sb->incarnation;
	}
	state->members &= s->nodes;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		struct membership_node *node = &state->node[n];

		if (!(s->nodes >> n & 1)) {
			remove_node(node);
			continue;
		}
		node->want = WANT_DATA;
		node->flags = MEMBER_UNCOUNTED; /* copies_min rises as nodes join */
		node->replaces = node->evictions = 0;
		if (state->members >> n & 1) /* on any other node, this would mark a standby */
			node->since = (uint32_t)index;
	}
	state->revision = index;
	state->epoch = (uint32_t)index;
	state->recovered = state->members;
	state->shadows = 0;
	state->copies_min = 1;
	state->unsafe++;
	/* These fields mark the state as written by an unsafe recovery. */
	state->asked_from = 0;
	state->asked_at = 0;
	state->asked_id = s->cluster;
}

/* The membership state is appended when all else is durable, so it marks the logs as complete. */
static int append_all(struct survivor *s)
{
	int rc = 0;

	for (uint16_t i = 0; rc == 0 && i < streams(s); i++) {
		struct survivor_stream *at = &s->stream[i];

		for (uint16_t shard = 0; rc == 0 && shard < SHARDS_MAX; shard++)
			if (needs_conf(s, at, shard))
				rc = s->from[shard] == at->sb.node ? append_group(s, at, shard)
								   : append_follower(s, at, shard);
		rc = rc == 0 ? flush(at) : rc;
	}
	if (rc != 0 || !needs_conf(s, &s->stream[0], SURVIVOR_VIEW))
		return rc;
	make_state(s);
	rc = append_group(s, &s->stream[0], SURVIVOR_VIEW);
	return rc == 0 ? flush(&s->stream[0]) : rc;
}

/* ---- superblocks ----------------------------------------------------------------------------- */

/* All streams get the same incarnation. No view would admit one at or below the node's floor. */
static uint32_t next_incarnation(const struct survivor *s)
{
	uint32_t newest = s->state.node[s->stream[0].sb.node].floor;

	for (uint16_t i = 0; i < streams(s); i++)
		newest = max_u32(newest, s->stream[i].sb.incarnation);
	return newest + 1;
}

/*
 * The recovery writes under a new incarnation. Stream 0 goes first, because a resumed recovery
 * takes the cluster ID from it.
 */
static int begin(struct survivor *s)
{
	const uint32_t incarnation = next_incarnation(s);
	int rc = 0;

	for (uint16_t i = 0; rc == 0 && i < streams(s); i++) {
		struct superblock *sb = &s->stream[i].sb;

		if (sb->cluster != s->cluster)
			sb->before = sb->cluster;
		sb->cluster = s->cluster;
		sb->fingerprint = superblock_shape(sb);
		sb->features |= FEATURE_BEGUN;
		sb->features |= superblock_version_features(s->state.version);
		sb->forgot = false; /* there is no longer a peer to catch up from */
		sb->features &= ~FEATURE_EVIDENCE;
		rc = superblock_advance(s->stream[i].dev, scratch, sb, incarnation);
		if (rc == 0)
			wal_go_on(s->stream[i].wal, sb);
	}
	return rc;
}

static int end(struct survivor *s)
{
	const uint32_t incarnation = next_incarnation(s);
	int rc = 0;

	for (uint16_t i = streams(s); rc == 0 && i-- > 0;) {
		struct superblock *sb = &s->stream[i].sb;

		sb->features &= ~FEATURE_BEGUN;
		rc = superblock_advance(s->stream[i].dev, scratch, sb, incarnation);
	}
	return rc;
}

int survivor_recover(struct survivor *s)
{
	struct survivor_parts parts;
	int rc;

	must(!survivor_is_done(s));
	rc = survivor_parts_find(s, &parts);
	if (rc == 0)
		rc = begin(s);
	if (rc == 0)
		rc = roll_back(s, &parts);
	salvage_table_free(&parts.keys);
	if (rc == 0)
		rc = append_all(s);
	return rc == 0 ? end(s) : rc;
}
