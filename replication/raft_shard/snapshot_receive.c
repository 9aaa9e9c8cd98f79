/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How a node comes by what the log in memory no longer tells it: it fetches that from the leader,
 * chunk by chunk, several under way (fetch_stream.h), while both go on. First the session table as
 * it was at one index, the start; then the keys, each as it is when its turn comes, which may be
 * later. What was applied to a key between the start and its copy the node meets again in the log,
 * and skips by the key's version (skip, apply.c). When the last key is there, the session table
 * goes into the log on disk, in one go: so however long the copy takes, nothing there has to wait
 * for its end. Of keys it gets those newer than what it has applied itself; all of them, into an
 * empty store, when the donor has forgotten tombstones since then, or when it has nothing to rely
 * on. hermes/join.c says why there are two kinds of copy.
 */
#include "replication/raft_shard/effects.h"
#include "replication/raft_shard/raft_shard_priv.h"

#define RECEIVE_TRIES_MAX 8u  /* asked in vain so often: begin again with whoever leads */
#define RECEIVE_WALKS_MAX 32u /* for want of room, in one pass */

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

/* unpack: into the stage. False: malformed. */
static bool unpack(struct raft_shard *rs, const uint8_t *in, uint32_t bytes)
{
	struct session_table *t = &rs->stage;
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
	rs->stage_dropped = load_u64(in + 32);
	for (uint32_t at = PACK_HEAD; at < bytes; at += PACK_ONE)
		snapshot_receive_unpack(t, s, in + at);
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
	for (uint32_t i = 0; i < r->sessions.count; i++) {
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
	r->floor = max_u64(r->floor, floor);
	rs->applied = start;
	rs->is_void = false;
	raft_set_void(rs->raft, false);
	for (uint32_t i = 0; i < rs->entries_max; i++)
		rs->size_to[i] = rs->size;
}

/* needs: the log in memory does not lead on from what this node has applied. */
static bool needs(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);

	return !r->config.witness && (rs->is_void || rs->restore > rs->applied ||
				      (rs->applied < raft_base(rs->raft) && rs->started));
}

/* session_places: of a range: each stream gets one when the table is full, and one answer has it.
 */
static uint32_t session_places(const struct replica *r)
{
	uint32_t slots = raft_shard_of(r)->stage.count / FETCH_STREAMS_MAX;

	return r->config.join_streams > 1 ? max_u32(slots, PACKS_MAX) << 16 : WALK_END;
}

static void begin(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct snapshot_receive *p = &rs->receive;
	uint8_t leader = raft_leader(rs->raft);

	*p = (struct snapshot_receive) { .active = true,
					 .donor = RAFT_NODE_NONE,
					 .streams = p->streams,
					 .lacks_room = p->lacks_room };
	fetch_streams_begin(&p->streams, r->config.join_streams, session_places(r));
	if (leader >= r->config.node_count || leader == r->config.node) {
		p->streams.list[0].ask_ns = r->now_ns + r->config.retransmit_ns;
		return;
	}
	rs->send.active = false;
	p->donor = leader;
	p->donor_incarnation = r->peers[leader].incarnation;
	p->above = rs->is_void || p->lacks_room ? 0 : rs->applied;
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

/* is_again: all was copied there before, and what has changed since is asked for. */
static bool is_again(const struct snapshot_receive *p, const struct fetch_stream *stream)
{
	return p->phase == RECEIVE_KEYS && stream->cursor < p->again;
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
	m->ts.version = (sessions && !first) || is_again(p, stream) ? p->start : p->above;
	m->ts.writer = sessions ? FETCH_SESSIONS : FETCH_KEYS;
}

/* answered: the stream that this message is an answer to; NULL: none, or it comes late. */
static struct fetch_stream *answered(struct replica *r, const struct event *ev)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;

	if (!p->active || p->phase >= RECEIVE_COPIED || raft_shard_leads(raft_shard_of(r)) ||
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
		effects_tell(r, a);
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
	uint64_t applied = rs->is_void ? 0 : rs->applied;

	p->active = p->lacks_room = false;
	r->counters.joins++;
	effects_tell(r, a);
	install(r, p->start, p->floor, rs->stage_dropped);
	effects_forget(rs);
	note_end(r, rs->dropped, applied, a);
	shard_request_retry_all(r);
}

/* is_newer: what was copied leads further than what this node has applied. */
static bool is_newer(const struct raft_shard *rs)
{
	const struct snapshot_receive *p = &rs->receive;

	return rs->is_void ? p->start >= raft_base(rs->raft) : p->start > rs->applied;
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
		p->active = false;
	} else if (p->logged_seq == 0) {
		effects_tell(r, a);
		p->logged_seq = r->persist_next;
		p->logged = 0;
		raft_shard_note(r, RAFT_SHARD_RECORD_BEGIN, max_u64(rs->applied, 1), NULL, 0, a);
	} else if ((bytes = pack(rs, rs->packs[0])) != 0) {
		raft_shard_note(r, RAFT_SHARD_RECORD_SESSION, p->start, rs->packs[0], bytes, a);
	} else {
		finish(r, a);
	}
}

static void advance(struct replica *r, struct fetch_stream *stream, struct actions *a)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;

	if (!fetch_stream_complete(stream))
		return;
	fetch_stream_answered(&p->streams, stream, r->now_ns);
	if (!fetch_stream_advance(&p->streams, stream)) {
		if (p->phase == RECEIVE_KEYS) {
			p->phase = RECEIVE_COPIED;
			p->bytes = session_bytes(&raft_shard_of(r)->stage);
			return;
		}
		p->phase = RECEIVE_KEYS;
		fetch_streams_begin(&p->streams, r->config.join_streams, r->config.join_places);
		stream = &p->streams.list[0];
	}
	if (stream->open)
		ask(r, stream, a);
}

void snapshot_receive_on_copy(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	struct entry *e = ev->entry;
	bool awaited = raft_shard_of(r)->receive.phase == RECEIVE_KEYS;
	/* Stubs are of the other engine. */
	struct fetch_stream *stream = awaited && !(m->flags & WIRE_STUB) ? take(r, ev) : NULL;

	if (!stream)
		return;
	if (m->ts.version > e->version) {
		must((uint32_t)e->key_bytes + m->value_bytes <= e->blob_capacity);
		if (m->value_bytes)
			memcpy(e->blob + e->key_bytes, m->value, m->value_bytes);
		e->value_bytes = m->value_bytes;
		e->flags = m->flags & (ENTRY_FLAGS & ~ENTRY_RMW);
		e->version = m->ts.version;
		e->writer = RAFT_SHARD_WRITER;
		e->base = 0;
		e->outcome = 0;
		replica_persist(r, e, (struct request_id) { 0, 0 }, a);
	}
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

/* empty: entries and sessions go: they are not those of any index any more. */
static void empty(struct replica *r, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct action *action = replica_action(a, ACTION_RESET);

	action->persist_seq = r->persist_next++;
	r->counters.resets++;
	r->emptied++;
	rs->knew = max_u64(rs->knew, rs->applied);
	raft_shard_void(r);
	effects_forget(rs);
	rs->receive.above = 0;
}

void snapshot_receive_on_copied(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	struct snapshot_receive *p = &raft_shard_of(r)->receive;
	struct fetch_stream *stream = answered(r, ev);

	if (!stream || m->ts.version > RAFT_INDEX_MAX || !fetch_stream_end(stream, m, WALK_MAX))
		return;
	if (is_again(p, stream)) /* what follows was not copied before */
		stream->next = min_u32(stream->next, p->again);
	if (p->start != 0 && m->ts.version != p->start) {
		begin(r); /* the donor's sessions are of another index by now */
		return;
	}
	/*
	 * A donor that had given up on this pass has forgotten deletes, and a late duplicate of the
	 * first question has made it answer again.
	 */
	if (p->phase == RECEIVE_KEYS && !p->whole && load_u64(m->value) > p->above) {
		begin(r);
		return;
	}
	begun(r, m->ts.version, a);
	p->floor = max_u64(p->floor, load_u64(m->value));
	/* Later, keys that this pass has brought would go, too: then another one begins. */
	if (p->phase == RECEIVE_SESSIONS && !p->whole &&
	    (p->lacks_room || (m->value[WIRE_COPIED_FLAGS] & WIRE_COPIED_WHOLE))) {
		p->whole = true;
		empty(r, a);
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

/*
 * walk_again: keys that were copied may have been deleted since, and others come in their place: so
 * this copy may hold more than its donor ever did. What has changed where it has been is asked for,
 * then it goes on. False: that has brought too little.
 */
static bool walk_again(struct replica *r)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;
	uint32_t been = WALK_END;

	if (p->phase == RECEIVE_SESSIONS)
		return false;
	for (uint32_t i = 0; i < p->streams.count && p->phase == RECEIVE_KEYS; i++)
		if (p->streams.list[i].open)
			been = min_u32(been, p->streams.list[i].cursor);
	if (been < p->again || p->phase == RECEIVE_LOGGED)
		return true; /* it has not come that far again */
	if (been == p->again || p->walks == RECEIVE_WALKS_MAX)
		return false;
	p->walks++;
	p->again = been;
	p->phase = RECEIVE_KEYS;
	fetch_streams_begin(&p->streams, r->config.join_streams, r->config.join_places);
	return true;
}

/*
 * raft_shard_makes_way: keys come in another order than they were written and deleted in: there may
 * be no room for new ones beside those that are still to go. So a pass empties the store first; and
 * what goes while it copies, goes here before the rest is copied.
 */
bool raft_shard_makes_way(struct replica *r)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;

	if (!raft_shard_copying(r))
		return false;
	if (p->active && p->whole)
		return walk_again(r);
	p->lacks_room = needs(r);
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

void snapshot_receive_tick(struct replica *r, struct actions *a)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;
	struct fetch_stream *stream;
	uint32_t i = 0;

	snapshot_send_expire(r);
	if (!needs(r) || raft_shard_leads(raft_shard_of(r))) {
		p->active = p->lacks_room = false;
		return;
	}
	if (p->active && p->lacks_room && !p->whole && p->phase != RECEIVE_SESSIONS)
		begin(r);
	if (p->active && p->phase >= RECEIVE_COPIED) {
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

	if (!rs->receive.active)
		return deadline;
	if (rs->receive.phase == RECEIVE_LOGGED)
		return 0;
	deadline = min_u64(deadline, fetch_streams_deadline_ns(&rs->receive.streams));
	return rs->receive.donor == RAFT_NODE_NONE ? deadline
						   : min_u64(deadline, rs->receive.stay_ns);
}
