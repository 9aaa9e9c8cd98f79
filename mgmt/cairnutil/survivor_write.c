/* SPDX-License-Identifier: Apache-2.0 */
/*
 * survivor_write.c: the logs of a node become those of a cluster of its own. Appended is what no
 * majority can agree on any more: in every Raft group a configuration of this node alone, and the
 * view service's state with this node alone, one unsafe recovery more on record.
 */
#include <errno.h>

#include "mgmt/cairnutil/survivor.h"
#include "replication/core/raft_wire.h"
#include "replication/raft_shard/raft_shard.h"

/* At most so many entries may lost nodes have had, and this one not. */
#define JUMP (1ull << 40)

/* What append_group appends, in a block of its own if it must. */
#define GROUP_RECORDS 5u

/* At most so many starts of lost nodes since this one last heard of them. */
#define UNHEARD_STARTS 256u

static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];

static uint16_t streams(const struct survivor *s)
{
	return s->stream[0].sb.stream_count;
}

/* ---- room ------------------------------------------------------------------------------------ */

/* lacks: the group must still get what append_group appends. */
static bool lacks(const struct survivor *s, const struct survivor_stream *stream, uint16_t shard)
{
	const struct survivor_group *g = &stream->group[shard];

	if (shard == SURVIVOR_VIEW)
		return stream == &s->stream[0] && !survivor_has_state(s);
	/* Of a copy that is not whole nothing can be led. */
	if (s->from[shard] != stream->sb.node && (g->copying || g->index == 0))
		return false;
	return g->seen && !(s->begun && g->voters == 1u << s->from[shard]);
}

/* holds: so many groups, each in a block of its own, of which the last must find room to spare. */
static uint64_t holds(uint64_t bytes)
{
	uint64_t spare = GROUP_RECORDS * RECORD_BYTES_MAX + 4 * BLOCK_BYTES;

	return bytes < spare ? 0 : (bytes - spare) / BLOCK_BYTES + 1;
}

bool survivor_fits(const struct survivor *s)
{
	for (uint16_t i = 0; i < streams(s); i++) {
		const struct survivor_stream *at = &s->stream[i];
		uint64_t groups = 0;

		for (uint16_t shard = 0; shard <= SURVIVOR_VIEW; shard++)
			groups += lacks(s, at, shard);
		if (groups > holds(wal_room(at->wal)) +
				     wal_spare_segments(at->wal) * holds(at->sb.segment_bytes))
			return false;
	}
	return true;
}

/* ---- what is appended ------------------------------------------------------------------------ */

static void add(struct survivor_stream *s, uint16_t shard, const struct raft_record *raft)
{
	struct record record;

	record_of_raft(&record, shard, raft);
	(void)wal_append(s->wal, &record);
}

/* flush: until all that was appended is durable. */
static int flush(struct survivor_stream *s)
{
	int rc = wal_failed(s->wal);

	while (rc == 0 && wal_busy(s->wal)) {
		rc = wal_submit(s->wal, 0);
		if (rc == 0)
			blockdev_wait(s->dev);
		(void)wal_poll(s->wal);
		rc = rc == 0 ? wal_failed(s->wal) : rc;
	}
	return rc;
}

/*
 * jump: as far behind what this node has as no lost node can have come. Where it went on with
 * others before, they may have led the shard, and begun so much further.
 */
static uint64_t jump(const struct survivor *s)
{
	return JUMP * (1u + s->state.unsafe);
}

/*
 * add_jump: of a shard: its state, with all that its log holds, is that of a much higher index, and
 * whatever clients asked before is forgotten: versions are indexes, and none that the lost nodes
 * may have given is given again. Who copies the state learns by its sessions what was forgotten: so
 * there is one, of no client.
 */
static void add_jump(struct survivor_stream *s, uint16_t shard, uint64_t last, uint64_t to)
{
	uint8_t floor_dropped[RAFT_SHARD_END_BYTES_SHORT] = { 0 };
	uint8_t session[RAFT_SHARD_SESSION_BYTES] = { 0 };
	struct raft_record begin = { .kind = RAFT_RECORD_USER,
				     .entry = { .index = last, .term = RAFT_SHARD_RECORD_BEGIN } };
	struct raft_record nobody = { .kind = RAFT_RECORD_USER,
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
	add(s, shard, &nobody);
	add(s, shard, &end);
}

/* make_room: for the records of one group, in one batch; in a new segment if need be. */
static int make_room(struct survivor_stream *s)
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

/*
 * append_group: a new term, in which nobody has voted, and in it a snapshot behind all others, with
 * a configuration of this node alone.
 */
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
		.entry = { .index = g->last + (view ? 1 : jump(s)),
			   .term = g->term + 1,
			   .kind = RAFT_ENTRY_NOOP,
			   .data = data,
			   .bytes = view ? sizeof(data) : RAFT_CONF_BYTES },
	};
	int rc = make_room(at);

	if (rc != 0)
		return rc;
	raft_conf_encode(data, &conf);
	if (view)
		membership_state_encode(data + RAFT_CONF_BYTES, &s->state);
	add(at, shard, &hard);
	if (!view)
		add_jump(at, shard, g->last, record.entry.index);
	add(at, shard, &record);
	return 0;
}

/*
 * append_other: of a shard that goes on from another node: only that one has a vote in it. This one
 * keeps what it has until it has copied more; it must not lead by that with others like it.
 */
static int append_other(const struct survivor *s, struct survivor_stream *at, uint16_t shard)
{
	const struct survivor_group *g = &at->group[shard];
	struct raft_conf conf = { .voters = (uint8_t)(1u << s->from[shard]) };
	uint8_t data[RAFT_CONF_BYTES];
	struct raft_record record = {
		.kind = RAFT_RECORD_ENTRY,
		.entry = { .index = g->index + 1,
			   .term = g->log_term,
			   .kind = RAFT_ENTRY_CONF,
			   .data = data,
			   .bytes = sizeof(data) },
	};
	int rc = make_room(at);

	if (rc != 0)
		return rc;
	raft_conf_encode(data, &conf);
	add(at, shard, &record);
	return 0;
}

/* strike_out: whoever comes under a number that was in use begins above all its incarnations. */
static void strike_out(struct membership_node *node)
{
	const struct membership_node old = *node;
	uint32_t newest = max_u32(old.floor, old.incarnation);

	*node = (struct membership_node) { .incarnation = old.incarnation, .since = old.since };
	if (newest != 0 || old.want != WANT_NONE)
		node->floor = (uint32_t)min_u64(newest + UNHEARD_STARTS, INCARNATION_MAX);
}

/* make_state: of several nodes each makes the same. */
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
			strike_out(node);
			continue;
		}
		node->want = WANT_DATA;
		node->flags = MEMBER_UNCOUNTED; /* copies_min grows with those that come */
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
	/* By this a state is known as the one that founded its cluster by force. */
	state->asked_from = 0;
	state->asked_at = 0;
	state->asked_id = s->cluster;
}

/* append_all: the view service's state when all else is durable: then the logs are complete. */
static int append_all(struct survivor *s)
{
	int rc = 0;

	for (uint16_t i = 0; rc == 0 && i < streams(s); i++) {
		struct survivor_stream *at = &s->stream[i];

		for (uint16_t shard = 0; rc == 0 && shard < SHARDS_MAX; shard++)
			if (lacks(s, at, shard))
				rc = s->from[shard] == at->sb.node ? append_group(s, at, shard)
								   : append_other(s, at, shard);
		rc = rc == 0 ? flush(at) : rc;
	}
	if (rc != 0 || !lacks(s, &s->stream[0], SURVIVOR_VIEW))
		return rc;
	make_state(s);
	rc = append_group(s, &s->stream[0], SURVIVOR_VIEW);
	return rc == 0 ? flush(&s->stream[0]) : rc;
}

/* ---- superblocks ----------------------------------------------------------------------------- */

/* next_incarnation: one for all streams, as a start gives them. */
static uint32_t next_incarnation(const struct survivor *s)
{
	uint32_t newest = 0;

	for (uint16_t i = 0; i < streams(s); i++)
		newest = max_u32(newest, s->stream[i].sb.incarnation);
	return newest + 1;
}

/*
 * begin: counts as a start: what is written has an incarnation of its own. Stream 0 first: what it
 * says is what an interrupted recovery goes on with.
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
		sb->forgot = false; /* nobody is left who knows more */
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

int survivor_begin_anew(struct survivor *s)
{
	int rc;

	must(!survivor_is_done(s));
	rc = begin(s);
	if (rc == 0)
		rc = append_all(s);
	return rc == 0 ? end(s) : rc;
}
