/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The receiver of a snapshot: a follower that needs entries which the leader no longer has. It
 * fetches the leader's state in chunks (fetch_stream.h) while the leader keeps serving.
 *
 * A pass first fetches the session table as of one index, the start. It then fetches each key as it
 * is at that moment, and merges it into the store (snapshot_merge.c). A key may thus be newer than
 * the start; apply.c skips the entries that it already reflects. The session table is logged last,
 * so that a long transfer does not hold up compaction. If tombstones accumulate meanwhile, the
 * receiver fetches them separately, so that both nodes can collect them (snapshot_deletes.c).
 */
#include "replication/core/space/starvation.h"
#include "replication/raft_shard/effects.h"
#include "replication/raft_shard/raft_shard_priv.h"

#define RECEIVE_TRIES_MAX 8u  /* asked in vain so often: begin again with whoever leads */
#define RECEIVE_WALKS_MAX 32u /* for want of room, in one pass */
#define IDLE_WALKS_MAX	  2u  /* the second one may use the reserve of store and log */
#define HANGS_MAX	  4u  /* doublings of the time for which the disk may hang */
#define PRUNE_STEPS	  64u /* in one poll iteration */

/* ---- sessions as bytes ----------------------------------------------------------------------- */

void snapshot_receive_unpack(struct session_table *t, const struct session *s, const uint8_t *in)
{
	uint64_t version = load_u64(in + 8);
	struct session_outcome *o = session_outcome_of(t, s, load_u64(in));

	*o = (struct session_outcome) {
		.request = load_u64(in),
		.ts = { version, version != 0 ? RAFT_SHARD_WRITER : 0 },
		.number = (int64_t)load_u64(in + 16),
		.fate = in[24],
		.status = in[25],
		.has_number = in[26] != 0,
	};
}

bool snapshot_receive_session(struct session_table *t, const uint8_t *in, uint32_t bytes)
{
	struct session *s;
	bool evicted;

	if (bytes < PACK_HEAD || (bytes - PACK_HEAD) % PACK_ONE != 0 || load_u64(in) == 0)
		return false;
	for (uint32_t at = PACK_HEAD; at < bytes; at += PACK_ONE)
		if (load_u64(in + at) == 0 || in[at + 24] > OUTCOME_DONE ||
		    in[at + 25] >= STATUS_COUNT)
			return false;
	s = session_open(t, load_u64(in), 1, load_u64(in + 16), &evicted);
	if (!s || evicted)
		return false;
	s->floor = load_u64(in + 8);
	s->used_ns = load_u64(in + 16);
	s->id = load_u64(in + 24);
	for (uint32_t at = PACK_HEAD; at < bytes; at += PACK_ONE)
		snapshot_receive_unpack(t, s, in + at);
	return true;
}

/* unpack: into the stage. False: malformed. */
static bool unpack(struct raft_shard *rs, const uint8_t *in, uint32_t bytes)
{
	if (!snapshot_receive_session(&rs->stage, in, bytes))
		return false;
	rs->stage_dropped = load_u64(in + 32);
	return true;
}

static void stage_clear(struct raft_shard *rs)
{
	session_table_clear(&rs->stage, true);
	rs->stage_dropped = 0;
}

/* ---- the node that copies -------------------------------------------------------------------- */

/*
 * forget_local: sessions that clients have here, and whose replicated ones had to make room while
 * this node did not follow: those it knew itself, made again meanwhile or not, or all, if one was
 * made that it never heard of.
 */
static void forget_local(struct replica *r, struct session_table *before, bool all)
{
	for (uint32_t i = 0; i < r->sessions.filled; i++) {
		struct session *s = &r->sessions.list[i];
		struct session *was = session_of(before, s->client);
		struct session *now = session_of(&raft_shard_of(r)->sessions, s->client);
		bool stays = !was || (now && now->id == was->id);

		if (!all && stays)
			continue;
		s->id = 0;
		s->floor = UINT64_MAX;
	}
}

/* install: sessions and keys are those of `start` now, some keys newer. */
static void install(struct replica *r, uint64_t start, uint64_t floor, uint64_t dropped)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct session_table table = rs->sessions;

	rs->sessions = rs->stage;
	rs->stage = table;
	rs->sessions.complete = dropped == 0;
	forget_local(r, &table, dropped > rs->applied);
	session_unpacked(&r->sessions, false, r->now_ns);
	rs->dropped = dropped;
	/* A floor above the start stems from pruning, which the completed full pass supersedes. */
	r->floor = r->floor > start ? floor : max_u64(r->floor, floor);
	rs->applied = start;
	rs->pruned_ahead = r->floor > start;
	rs->pruned_input = rs->pruned_lock = false;
	rs->is_void = rs->erased = false;
	raft_set_void(rs->raft, false);
	for (uint32_t i = 0; i < rs->entries_max; i++)
		rs->size_to[i] = rs->size;
}

static uint64_t next_index(const struct raft_shard *rs)
{
	return max_u64(raft_last(rs->raft), rs->applied) + 1;
}

/* Returns whether the log has not advanced since an APPEND was held, and the leader still tries. */
static bool awaits_body(const struct replica *r, uint64_t now_ns)
{
	const struct raft_shard *rs = raft_shard_of(r);

	return rs->receive.starved.index == next_index(rs) &&
	       now_ns < rs->receive.starved.last_ns + snapshot_send_timeout_ns(r);
}

void starvation_note(struct replica *r, uint64_t commit, uint64_t now_ns)
{
	struct raft_shard *rs = raft_shard_of(r);

	if (!awaits_body(r, now_ns)) {
		rs->receive.starved.index = next_index(rs);
		rs->receive.starved.first_ns = now_ns;
	}
	rs->receive.starved.last_ns = now_ns;
	rs->receive.starved.commit = commit;
}

static bool is_starved(const struct replica *r)
{
	const struct starvation *s = &raft_shard_of(r)->receive.starved;

	return s->last_ns - s->first_ns >= snapshot_send_timeout_ns(r) && awaits_body(r, r->now_ns);
}

/* needs: the log in memory does not lead on from what this node has applied. */
static bool needs(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);

	return !r->config.witness &&
	       (rs->is_void || rs->restore > rs->applied || raft_shard_is_blocked(r) ||
		(is_starved(r) && rs->receive.starved.commit > rs->applied) ||
		(rs->applied < raft_base(rs->raft) && rs->started));
}

bool starvation_blocks_commit(const struct replica *r, uint64_t index)
{
	const struct raft_shard *rs = raft_shard_of(r);

	return is_starved(r) && rs->receive.starved.commit <= rs->applied &&
	       index <= next_index(rs) && !needs(r);
}

/* session_places: of a range: each stream gets one when the table is full, and one answer has it.
 */
static uint32_t session_places(const struct replica *r)
{
	uint32_t slots = raft_shard_of(r)->stage.count / FETCH_STREAMS_MAX;

	return r->config.join_streams > 1 ? max_u32(slots, PACKS_MAX) << 16 : WALK_END;
}

/* Turns the pass into a full one, which relies on nothing that earlier passes have merged. */
static void make_whole(struct snapshot_receive *p)
{
	p->whole = true;
	p->above = p->deletes.synced = p->deletes.released = 0;
}

static void begin(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct snapshot_receive *p = &rs->receive;
	uint8_t leader = raft_leader(rs->raft);

	*p = (struct snapshot_receive) { .active = true,
					 .donor = RAFT_NODE_NONE,
					 .streams = p->streams,
					 .mark = p->mark + 1,
					 .starved = p->starved,
					 .exhausted = p->exhausted && !p->active,
					 .outgrown = p->outgrown,
					 .hangs = p->hangs,
					 .deletes = { .released = p->deletes.released,
						      .synced = p->deletes.synced,
						      .streams = p->deletes.streams } };
	snapshot_merge_update_void(r);
	if (rs->is_void)
		snapshot_backlog_add_keys(r);
	fetch_streams_begin(&p->streams, r->config.join_streams, session_places(r));
	if (leader >= r->config.node_count || leader == r->config.node) {
		p->streams.list[0].ask_ns = r->now_ns + r->config.retransmit_ns;
		return;
	}
	rs->send.active = false;
	p->donor = leader;
	p->donor_incarnation = r->peers[leader].incarnation;
	p->above = rs->is_void ? p->deletes.synced : rs->applied;
	if (rs->is_void && p->above == 0)
		make_whole(p);
	snapshot_backlog_begin(r);
}

/* Ends the pass without a result. The next one starts after the delay. */
static void abandon(struct replica *r, uint64_t delay_ns)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;

	p->active = false;
	p->resume_ns = r->now_ns + delay_ns;
	snapshot_merge_update_void(r);
}

/*
 * stay: whom its rate holds back says that it is still there, by a question for nothing, whose
 * answer nobody waits for: a donor that hears no questions gives up.
 */
static void stay(struct replica *r, struct actions *a)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;
	struct wire_message *m;

	if (p->donor == RAFT_NODE_NONE || r->now_ns < p->stay_ns)
		return;
	p->stay_ns = r->now_ns + snapshot_send_timeout_ns(r) / 4;
	m = replica_send(r, a, replica_bit(p->donor), WIRE_FETCH);
	m->id = WALK_END;
	m->ts.version = p->above;
	m->ts.writer = FETCH_KEYS;
}

static void ask(struct replica *r, struct fetch_stream *stream, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct snapshot_receive *p = &rs->receive;
	bool sessions = p->phase == RECEIVE_SESSIONS, first = sessions && stream->cursor == 0;
	struct wire_message *m;

	if (!fetch_stream_may_ask(&p->streams, stream, r->now_ns))
		return;
	p->stay_ns = r->now_ns + snapshot_send_timeout_ns(r) / 4;
	if (first) {
		stage_clear(rs);
		p->start = 0;
	}
	m = replica_send(r, a, replica_bit(p->donor), WIRE_FETCH);
	m->id = fetch_stream_ask(&p->streams, stream, r->now_ns, r->config.retransmit_ns);
	m->ts.version = first ? p->above : sessions ? p->start : p->walk_above;
	m->ts.writer = sessions ? FETCH_SESSIONS : FETCH_KEYS;
}

/* answered: the stream that this message is an answer to; NULL: none, or it comes late. */
static struct fetch_stream *answered(struct replica *r, const struct event *ev)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;

	if (!p->active || p->phase > RECEIVE_KEYS || raft_shard_leads(raft_shard_of(r)) ||
	    ev->header->from != p->donor || ev->header->from_incarnation != p->donor_incarnation)
		return NULL;
	return fetch_stream_asked(&p->streams, ev->message->id >> 32);
}

/* take: likewise, of a part of the answer that was not in yet. */
static struct fetch_stream *take(struct replica *r, const struct event *ev)
{
	const struct wire_message *m = ev->message;
	struct fetch_stream *stream = answered(r, ev);

	if (!stream || !fetch_stream_take(stream, m, WALK_MAX))
		return NULL;
	fetch_streams_pay(&raft_shard_of(r)->receive.streams, r->now_ns,
			  WIRE_MESSAGE_BYTES + fetch_stream_bytes(m), r->config.join_bytes_per_s);
	r->counters.copies_merged++;
	return stream;
}

/*
 * begun: by its first answer a pass gets its start. Keys come next: what was applied to them before
 * must be told (effects.c).
 */
static void begun(struct replica *r, uint64_t start, struct actions *a)
{
	if (raft_shard_of(r)->receive.start == 0)
		effects_log(r, a);
	raft_shard_of(r)->receive.start = start;
}

/*
 * note_end: from here on in the log, state and sessions are those of the start; `applied` entries
 * are part of it by themselves: keys that were up to date by them did not come by copy.
 */
static void note_end(struct replica *r, uint64_t dropped, uint64_t applied, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);

	store_u64(rs->record_data, r->floor);
	store_u64(rs->record_data + 8, dropped);
	store_u64(rs->record_data + 16, applied);
	raft_shard_note(r, RAFT_SHARD_RECORD_END, rs->receive.start, rs->record_data,
			RAFT_SHARD_END_BYTES, a);
}

/* finish: a pass is over; raft is told by restored() if that was enough, else comes another. */
static void finish(struct replica *r, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct snapshot_receive *p = &rs->receive;
	uint64_t applied = rs->erased ? 0 : rs->applied;

	p->active = p->exhausted = p->outgrown = false;
	p->hangs = 0;
	p->floor = max_u64(p->floor, p->deletes.released);
	p->deletes.released = p->deletes.synced = 0;
	rs->knew = max_u64(rs->knew, applied);
	r->counters.joins++;
	effects_log(r, a);
	install(r, p->start, rs->is_void ? p->floor : max_u64(p->floor, r->floor),
		rs->stage_dropped);
	effects_discard(rs);
	note_end(r, rs->dropped, applied, a);
	shard_request_retry_all(r);
}

/*
 * Whether the snapshot is recent enough to install. A void state may move back, as far as the log
 * reaches: a new leader may be unable to commit anything newer without this node.
 */
static bool is_newer(const struct raft_shard *rs)
{
	const struct snapshot_receive *p = &rs->receive;

	return rs->is_void ? p->start >= shard_recover_index(rs) : p->start > rs->applied;
}

/* pack: the copied sessions from p->logged (slot << 16 | place) on; 0: there are none left. */
static uint32_t pack(struct raft_shard *rs, uint8_t *out)
{
	const struct session_table *t = &rs->stage;
	uint32_t slot = rs->receive.logged >> 16, at = rs->receive.logged & 0xffff, bytes;

	while (slot < t->count && t->list[slot].client == 0) {
		slot++;
		at = 0;
	}
	if (slot == t->count)
		return 0;
	bytes = snapshot_send_pack(&t->list[slot], t->window, &at, rs->stage_dropped, out);
	rs->receive.logged = at < t->window ? slot << 16 | at : (slot + 1) << 16;
	return bytes;
}

/* log_sessions: the next record of what was copied beside the keys. */
static void log_sessions(struct replica *r, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct snapshot_receive *p = &rs->receive;
	uint32_t bytes;

	rs->more = true;
	if (!is_newer(rs)) {
		abandon(r, 0);
	} else if (p->logged_seq == 0) {
		effects_log(r, a);
		p->logged_seq = r->persist_next;
		p->logged = 0;
		raft_shard_note(r, RAFT_SHARD_RECORD_BEGIN, max_u64(rs->applied, 1), NULL, 0, a);
	} else if ((bytes = pack(rs, rs->packs[0])) != 0) {
		raft_shard_note(r, RAFT_SHARD_RECORD_SESSION, p->start, rs->packs[0], bytes, a);
	} else {
		finish(r, a);
	}
}

static void begin_walk(struct replica *r, uint64_t above)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;

	p->phase = RECEIVE_KEYS;
	p->walk_above = above;
	p->deferred = 0;
	p->resized = false;
	fetch_streams_begin(&p->streams, r->config.join_streams, r->config.join_places);
}

/*
 * Walks again if keys were deferred. If they do not fit at all, the receiver pauses until the donor
 * has dropped the pass and can collect tombstones, so that deleting keys resolves the shortage.
 */
static void end_walk(struct replica *r)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;

	p->resized |= snapshot_backlog_end_walk(p); /* the next walk may add the other keys */
	p->walks++;
	p->idle_walks = p->resized ? 0 : p->idle_walks + 1;
	p->exhausted = !p->resized || p->walks >= RECEIVE_WALKS_MAX;
	if (p->deferred == 0 && p->deletes.released > p->start) {
		/* The entries after the start cannot be applied without the dropped tombstones. */
		p->deletes.synced = p->start;
		begin(r);
	} else if (p->deferred == 0) {
		p->phase = RECEIVE_COPIED;
		p->bytes = session_bytes(&raft_shard_of(r)->stage);
	} else if (p->idle_walks < IDLE_WALKS_MAX && p->walks <= RECEIVE_WALKS_MAX) {
		begin_walk(r, min_u64(p->deferred - 1, p->start));
	} else {
		p->outgrown = true;
		abandon(r, 2 * snapshot_send_timeout_ns(r));
	}
}

/* Pruning follows the first walk of a full pass, or of a pass that is short of space. */
static void end_keys(struct replica *r)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;

	if (p->walks != 0 || (!p->whole && p->deferred == 0)) {
		end_walk(r);
		return;
	}
	p->phase = RECEIVE_PRUNE;
	if (p->whole && !snapshot_merge_begin_prune(r))
		abandon(r, r->config.retransmit_ns);
}

void snapshot_receive_on_walk(struct replica *r, const struct event *ev, struct actions *a)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;

	if (p->prune_steps == 0)
		return;
	snapshot_merge_prune(r, ev, a);
	p->prune_at = ev->walk_next;
	p->prune_steps = p->prune_at == WALK_END ? 0 : p->prune_steps - 1;
	if (p->prune_at != WALK_END)
		return;
	p->resume_ns = 0;
	end_walk(r);
}

/*
 * The donor has applied no more than this node. A snapshot that an earlier leader offered may be
 * out of its reach, so stop waiting for that one. The leader then sends entries or offers its own.
 */
static void reject_old_snapshot(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);

	if (!rs->is_void && rs->restore > rs->applied) {
		rs->restore = 0;
		snapshot_backlog_forget(&rs->receive);
		raft_cancel_restore(rs->raft);
	}
	abandon(r, r->config.retransmit_ns);
}

static void advance(struct replica *r, struct fetch_stream *stream, struct actions *a)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;

	if (!fetch_stream_complete(stream))
		return;
	fetch_stream_back_off(&p->streams, stream, r->now_ns, r->config.join_floor_bytes_per_s);
	fetch_stream_measure(&p->streams, stream, r->now_ns, r->config.queue_ns);
	fetch_stream_answered(&p->streams, stream, r->now_ns);
	if (!fetch_stream_advance(&p->streams, stream)) {
		if (!is_newer(raft_shard_of(r))) {
			reject_old_snapshot(r);
			return;
		}
		if (p->phase == RECEIVE_KEYS) {
			end_keys(r);
			return;
		}
		begin_walk(r, p->above);
		stream = &p->streams.list[0];
	}
	if (stream->open)
		ask(r, stream, a);
}

void snapshot_receive_on_copy(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	bool awaited = raft_shard_of(r)->receive.phase == RECEIVE_KEYS;
	/* Stubs are of the other engine. */
	struct fetch_stream *stream = awaited && !(m->flags & WIRE_STUB) ? take(r, ev) : NULL;

	if (snapshot_deletes_on_response(r, ev, a) || !stream)
		return;
	snapshot_merge_key(r, ev->entry, m, a);
	advance(r, stream, a);
}

void snapshot_receive_on_copy_session(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	struct raft_shard *rs = raft_shard_of(r);
	struct snapshot_receive *p = &rs->receive;
	struct fetch_stream *stream;

	if (p->phase != RECEIVE_SESSIONS || (p->start != 0 && m->ts.version != p->start) ||
	    m->ts.version > RAFT_INDEX_MAX)
		return;
	stream = take(r, ev);
	if (!stream)
		return;
	begun(r, m->ts.version, a);
	if (!unpack(rs, m->value, m->value_bytes)) {
		r->counters.bad_request++;
		return;
	}
	advance(r, stream, a);
}

/* Whether this response to a request for sessions shows that only a full pass finds all deletes. */
static bool misses_deletes(const struct snapshot_receive *p, const struct wire_message *copied)
{
	if (p->deletes.released != 0)
		return p->floor > p->deletes.released || p->start < p->deletes.released;
	return copied->value[WIRE_COPIED_FLAGS] & WIRE_COPIED_WHOLE;
}

void snapshot_receive_on_copied(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	struct snapshot_receive *p = &raft_shard_of(r)->receive;
	struct fetch_stream *stream = answered(r, ev);

	if (snapshot_deletes_on_response(r, ev, a))
		return;
	if (!stream || m->ts.version > RAFT_INDEX_MAX || !fetch_stream_end(stream, m, WALK_MAX))
		return;
	if (p->start != 0 && m->ts.version != p->start) {
		begin(r); /* the donor's sessions are of another index by now */
		return;
	}
	/*
	 * A donor that had given up on this pass has forgotten deletes, and a late duplicate of the
	 * first question has made it answer again.
	 */
	if (p->phase == RECEIVE_KEYS && !p->whole &&
	    load_u64(m->value) > snapshot_deletes_covered(p)) {
		begin(r);
		return;
	}
	begun(r, m->ts.version, a);
	p->floor = max_u64(p->floor, load_u64(m->value));
	if (p->phase == RECEIVE_SESSIONS && !p->whole && misses_deletes(p, m)) {
		make_whole(p);
		r->counters.resets++;
	}
	advance(r, stream, a);
}

void snapshot_receive_recover(struct replica *r, const struct raft_record *record)
{
	const struct raft_entry *e = &record->entry;

	switch ((enum raft_shard_record)e->term) {
	case RAFT_SHARD_RECORD_NONE:
	case RAFT_SHARD_RECORD_EFFECTS:
		break;
	case RAFT_SHARD_RECORD_BEGIN:
		stage_clear(raft_shard_of(r));
		break;
	case RAFT_SHARD_RECORD_SESSION:
		unpack(raft_shard_of(r), e->data, e->bytes);
		break;
	case RAFT_SHARD_RECORD_END:
		must(e->bytes == RAFT_SHARD_END_BYTES || e->bytes == RAFT_SHARD_END_BYTES_SHORT);
		install(r, e->index, load_u64(e->data), load_u64(e->data + 8));
		break;
	}
}

bool raft_shard_makes_way(struct replica *r)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;

	if (!raft_shard_copying(r) || p->exhausted)
		return false;
	/* The sessions do not fit. Keys that were deleted since the start may free the space. */
	if (p->active && p->phase == RECEIVE_COPIED)
		begin_walk(r, p->start);
	return true;
}

/* ---- time ------------------------------------------------------------------------------------ */

/* is_unanswered: nobody has answered, for too long; or there was nobody to ask. */
static bool is_unanswered(const struct replica *r, struct fetch_stream *stream)
{
	const struct snapshot_receive *p = &raft_shard_of(r)->receive;
	uint8_t leader = raft_leader(raft_shard_of(r)->raft);

	if (p->donor == RAFT_NODE_NONE)
		return true;
	if (p->donor_incarnation != r->peers[p->donor].incarnation)
		return true; /* it has begun another life, and knows of no copy */
	if (leader != p->donor && leader < r->config.node_count &&
	    !(shard_connectivity_heard(r) & replica_bit(p->donor)))
		return true; /* it is gone, and updates may wait for this very copy */
	if (stream->paced || stream->chunk == 0 || stream->silent++ < RECEIVE_TRIES_MAX)
		return false;
	return p->donor != leader || stream->silent >= 4 * RECEIVE_TRIES_MAX;
}

/*
 * A receiver whose disk hangs accepts no responses, but its requests make the donor pin tombstones.
 * It therefore gives up a pass that has not begun, or whose pins crowd a donor that is low on
 * space. Its patience then doubles, so that recurring stalls cannot restart a transfer for ever.
 */
static bool must_release_donor(const struct replica *r)
{
	const struct snapshot_receive *p = &raft_shard_of(r)->receive;
	uint64_t patience_ns = DISK_HANG_ELECTIONS * r->config.raft.election_ns << p->hangs;

	if (!p->active || p->start == 0)
		return replica_disk_hangs(r);
	return r->limits.disk_wait_ns > patience_ns && p->deletes.donor_crowded &&
	       r->peers[p->donor].space != SPACE_OK;
}

void snapshot_receive_tick(struct replica *r, struct actions *a)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;
	struct fetch_stream *stream;
	uint32_t i = 0;

	snapshot_send_expire(r);
	if (!needs(r) || raft_shard_leads(raft_shard_of(r))) {
		p->active = p->exhausted = p->outgrown = false;
		p->prune_steps = 0;
		p->resume_ns = 0;
		return;
	}
	if (must_release_donor(r) && r->now_ns >= p->resume_ns) {
		p->hangs += p->active && p->start != 0 && p->hangs < HANGS_MAX;
		p->prune_steps = 0;
		abandon(r, r->config.raft.election_ns);
	}
	snapshot_deletes_tick(r, a);
	if (r->now_ns < p->resume_ns)
		return;
	if (p->active && p->phase == RECEIVE_PRUNE) {
		p->prune_steps = PRUNE_STEPS;
		p->resume_ns = r->now_ns + 1;
	}
	if (p->active && p->phase > RECEIVE_KEYS) {
		stay(r, a); /* the log from the start on is needed next */
		if (p->phase == RECEIVE_LOGGED)
			log_sessions(r, a);
		return;
	}
	if (!p->active)
		begin(r);
	while (raft_shard_has_room(a, 2) &&
	       (stream = fetch_stream_due(&p->streams, &i, r->now_ns))) {
		if (is_unanswered(r, stream)) {
			begin(r);
			stream = &p->streams.list[0];
		}
		if (p->donor != RAFT_NODE_NONE)
			ask(r, stream, a);
	}
	if (raft_shard_has_room(a, 1))
		stay(r, a);
}

uint64_t snapshot_receive_deadline_ns(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	uint64_t deadline = rs->send.active ? rs->send.until_ns : UINT64_MAX;

	deadline = min_u64(deadline, snapshot_deletes_deadline_ns(&rs->receive));
	if (rs->receive.active ? rs->receive.phase == RECEIVE_PRUNE : rs->receive.resume_ns != 0)
		return min_u64(deadline, rs->receive.resume_ns);
	if (!rs->receive.active)
		return deadline;
	if (rs->receive.phase == RECEIVE_LOGGED)
		return 0;
	deadline = min_u64(deadline, fetch_streams_deadline_ns(&rs->receive.streams));
	return rs->receive.donor == RAFT_NODE_NONE ? deadline
						   : min_u64(deadline, rs->receive.stay_ns);
}
