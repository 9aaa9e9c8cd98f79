/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How a shadow comes to hold everything. It is in the write set, so whatever is new reaches it by
 * itself; the rest it fetches from one member, chunk by chunk, from several places of the donor's
 * store at once (fetch_stream.h): first every key, then the session tables. A lost message costs
 * one chunk.
 *
 * A returning node keeps its keys, but they are unproven: they count as absent until a COPY or an
 * INV of this epoch confirms or replaces them. It removes a key only after a complete walk has
 * shown that the donor lacks it, so the disk never loses a committed write. A comparison of
 * digests (compare.h) lets the walk skip most unchanged keys, which the final sweep then proves.
 *
 * While space is short, the walk defers keys that would grow the data. The node then removes the
 * keys that the donor lacks, and fetches the deferred keys in another walk. Updates that do
 * not fit wait until then (core/prune.h).
 *
 * A raft shard has a copy of its own kind (raft_shard/snapshot_receive.c): that one must fit the
 * log at one index, while here every key is right by itself, whenever it comes.
 */
#include "replication/core/crc.h"
#include "replication/core/txn/replica_sequence.h"
#include "replication/core/value_meta.h"
#include "replication/hermes/hermes_priv.h"

#define JOIN_ASKS_MAX  8u  /* asked so often without an answer: try another donor */
#define WHOLE_CHUNKS   8u  /* to ask for at once with values, after one of which nothing stood */
#define MESSAGE_COST   64u /* bytes that a message is, beside key and value */
#define COMPARED_SHARE 4u  /* a value compared costs both nodes this part of one that is copied */

/*
 * Sessions in flight still arrive after the log has deferred the transfer. They must fit into
 * TRANSFER_BYTES plus the log's watermark for new writes, so all shards share one limit.
 */
#define SESSIONS_IN_FLIGHT 384u
#define SESSION_STREAMS	   4u

_Static_assert(SESSIONS_IN_FLIGHT >= SHARDS_MAX, "every shard can request a session");

/* If few buckets differ, each request makes the donor scan a whole range, so fewer are sent. */
#define SPARSE_SHARE   16u
#define SPARSE_STREAMS 4u

/* ---- what the joiner brings ------------------------------------------------------------------ */

/* log_void: the record that makes a later life forget what the entry holds, too. */
static struct action *log_void(struct replica *r, struct entry *e, struct actions *a)
{
	struct hermes_shard *h = hermes_of(r);
	struct action *action = replica_action(a, ACTION_VOID);

	action->entry = NULL;
	action->message = (struct wire_message) {
		.key_bytes = e->key_bytes,
		.ts = entry_ts(e),
		.key = e->blob,
	};
	action->persist_seq = r->persist_next++;
	r->counters.join_voided++;
	h->join.persist_seq = max_u64(h->join.persist_seq, action->persist_seq);
	return action;
}

/*
 * drop_unproven: the entry becomes one that was never written; an update with ts takes its place
 * next. In the log the newer of both would win: the older one must say so.
 */
static void drop_unproven(struct replica *r, struct entry *e, struct op_ts ts, struct actions *a)
{
	if (op_ts_compare(entry_ts(e), ts) > 0)
		log_void(r, e, a);
	digest_on_change(r, e);
	if (e->state != HERMES_VALID)
		hermes_move(e, HERMES_VALID);
	e->version = 0;
	e->writer = 0;
	e->value_bytes = 0;
	e->flags = 0;
	e->base = 0;
	e->outcome = 0;
}

/*
 * prove: the key's update, which m is about and which lies on the disk, stands: as good as adopted
 * now. That it does is forgotten by a crash, so nothing rests on a record of it.
 */
static void prove(struct replica *r, struct entry *e, const struct wire_message *m)
{
	e->persist_seq = hermes_of(r)->join.proof_seq;
	e->base = m->prior;
	e->outcome = outcome_note(r, m, e->hash, OUTCOME_SEEN);
	r->counters.join_confirmed++;
}

void join_settle_unproven(struct replica *r, struct entry *e, const struct wire_message *m,
			  struct actions *a)
{
	if (op_ts_compare(m->ts, entry_ts(e)) < 0)
		compare_on_rollback(r, e);
	if (op_ts_compare(m->ts, entry_ts(e)) != 0) {
		drop_unproven(r, e, m->ts, a);
		return;
	}
	prove(r, e, m);
	if (outcome_is_anonymous(r, m))
		session_stray(&r->sessions, e->hash, r->now_ns);
}

/* guard_inv: an INV of this epoch meets an unproven key: the INV counts. */
static bool guard_inv(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;

	if (m->flags & WIRE_OVERTAKEN)
		return true; /* what it was overtaken by comes, too, and first of all */
	/* A member that lost its log tail pushes stale versions. Acknowledge, but keep ours. */
	if (op_ts_compare(m->ts, entry_ts(ev->entry)) < 0 && reconcile_has_pushed_update(r, ev))
		return false;
	if (manifest_is_missing(r, m))
		return true;
	if (tombstone_is_late(r, ev))
		return true; /* it will not be adopted, so it must not displace the entry */
	join_settle_unproven(r, ev->entry, m, a);
	return false;
}

bool join_guards(struct replica *r, const struct event *ev, struct actions *a)
{
	struct hermes_shard *h = hermes_of(r);

	/* Out of the view, or about to drop everything: nothing may be acknowledged. */
	if (h->write_set == 0 || (h->join.guard & GUARD_RESET))
		return true;
	if (!ev->entry || !join_unproven(r, ev->entry))
		return false;
	if (!view_accepts(r, ev))
		return true;
	if (ev->message->type == WIRE_INV)
		return guard_inv(r, ev, a);
	return ev->message->type == WIRE_VAL;
}

/* ---- shadow ---------------------------------------------------------------------------------- */

/* what: to ask for next. */
static enum wire_walk what(const struct join *j, const struct fetch_stream *stream)
{
	if (j->sessions)
		return WIRE_WALK_SESSIONS;
	if (stream->want != 0)
		return WIRE_WALK_SOME;
	return j->stubs && j->whole == 0 ? WIRE_WALK_STUBS : WIRE_WALK_KEYS;
}

/* first_of: so many of the bitmap as make one chunk with values. */
static uint32_t first_of(uint32_t bits)
{
	uint32_t some = 0;

	for (uint32_t i = 0; i < WALK_MAX && bits != 0; i++) {
		some |= bits & -bits;
		bits &= bits - 1;
	}
	return some;
}

/* ask: for the keys behind the cursor, when the rate allows it. */
static void ask(struct replica *r, struct fetch_stream *stream, struct actions *a)
{
	struct join *j = &hermes_of(r)->join;
	struct wire_message *m;

	if (j->sweeping || !fetch_stream_may_ask(&j->streams, stream, r->now_ns))
		return;
	if (compare_is_running(&j->compare)) {
		compare_request(r, stream, a);
		return;
	}
	m = replica_send(r, a, replica_bit(j->donor), WIRE_FETCH);
	m->id = fetch_stream_ask(&j->streams, stream, r->now_ns, r->config.retransmit_ns);
	m->ts.version = what(j, stream);
	stream->wanted = 0;
	if (m->ts.version == WIRE_WALK_SOME) {
		stream->wanted = first_of(stream->want);
		m->ts.writer = stream->wanted;
		m->prior = stream->want_sum;
	}
	if (j->sessions)
		m->ts.writer = stream->end;
	if (!j->sessions && j->compare.phase == COMPARE_DONE)
		m->ts.version |= WIRE_WALK_FILTERED;
}

static void begin_sessions(struct replica *r)
{
	struct join *j = &hermes_of(r)->join;
	uint32_t share = SESSIONS_IN_FLIGHT / r->config.shard_count;
	uint32_t range = min_u32(share, WALK_STUBS_MAX);
	uint32_t streams = min_u32(share / range, SESSION_STREAMS);

	j->sessions = j->complete = true;
	fetch_streams_begin(&j->streams, min_u32(r->config.join_streams, streams), range << 16);
}

void join_fetch_keys(struct replica *r)
{
	struct join *j = &hermes_of(r)->join;
	const struct compare *c = &j->compare;
	uint32_t streams = r->config.join_streams;

	if (c->phase == COMPARE_DONE && c->differing < c->buckets / SPARSE_SHARE)
		streams = min_u32(streams, SPARSE_STREAMS);
	fetch_streams_begin(&j->streams, streams, r->config.join_places);
}

void join_begin_walk(struct replica *r)
{
	struct join *j = &hermes_of(r)->join;

	j->sessions = j->sweeping = j->deferred = false;
	j->stubs |= r->config.join_delta && j->streams.chunk != 0;
	j->whole = 0;
	j->walk++;
	j->walk_chunk = j->streams.chunk;
	if (!compare_begin(r))
		join_fetch_keys(r);
}

static void end_walk(struct replica *r)
{
	struct join *j = &hermes_of(r)->join;

	if (j->deferred)
		join_begin_walk(r);
	else
		begin_sessions(r);
}

/* choose_donor: the next member after the last one, around. What is proven stays so. */
static void choose_donor(struct replica *r)
{
	struct join *j = &hermes_of(r)->join;

	do
		j->donor = (uint8_t)((j->donor + 1u) % r->config.node_count);
	while (!(r->view.members & replica_bit(j->donor)));
	j->donor_incarnation = r->view.incarnation[j->donor];
	join_begin_walk(r);
}

static void set_guard(struct replica *r, uint8_t guard)
{
	struct hermes_shard *h = hermes_of(r);

	h->join.guard = guard;
	view_set_closed(r, h->write_set == 0 || guard != 0 || h->reconcile.unverified);
}

void join_view(struct replica *r, bool from_nothing)
{
	struct hermes_shard *h = hermes_of(r);
	struct join *j = &h->join;
	bool shadow = (h->write_set & r->view.shadows & replica_bit(r->config.node)) != 0;

	set_guard(r, shadow ? j->guard : 0);
	if (!shadow) {
		j->active = false;
		return;
	}
	if (from_nothing) {
		*j = (struct join) { .active = true, .donor = r->config.node };
		set_guard(r, GUARD_RESET);
	} else if (!j->active) {
		j->done = true; /* it has joined before, or was a member until now */
		return;
	}
	if (!(r->view.members & replica_bit(j->donor)) ||
	    j->donor_incarnation != r->view.incarnation[j->donor])
		choose_donor(r);
	else if (j->compare.phase != COMPARE_OFF && !j->sweeping && !j->sessions)
		join_begin_walk(r); /* the donor has discarded its digest */
	fetch_streams_retry(&j->streams);
}

/*
 * begin: ops are gone; nothing of before may be used again: entries go next, or are unproven from
 * here on. A node whose disk has failed drops them from memory only.
 */
static void begin(struct replica *r, struct actions *a)
{
	struct hermes_shard *h = hermes_of(r);
	struct join *j = &h->join;
	bool delta = r->config.join_delta && !r->failed;
	struct action *action = replica_action(a, delta ? ACTION_REJOIN : ACTION_RESET);

	r->counters.resets++;
	set_guard(r, delta ? GUARD_UNPROVEN : 0);
	j->stubs = delta;
	h->held_head = h->held_tail; /* promises about what is void */
	if (!delta) {
		r->floor = r->view.versions_above;
		r->emptied++;
	}
	session_table_clear(&r->sessions, false);
	action->persist_seq = r->persist_next++;
	j->persist_seq = j->proof_seq = action->persist_seq;
	generation_begin_join(r, a);
}

/*
 * is_unanswered: nobody has answered. Some of it may have come: see first what is still missing.
 * The rate may hold the next question back: what comes for the last one until then counts no more,
 * or a part of the values asked for would be taken for all of them (H-LAG-JOIN).
 */
static bool is_unanswered(struct join *j, struct fetch_stream *stream)
{
	if (stream->paced || stream->chunk == 0)
		return false;
	stream->want = j->whole = 0;
	stream->chunk = 0;
	j->timeouts++;
	return stream->silent++ == JOIN_ASKS_MAX;
}

static void ask_due(struct replica *r, struct actions *a)
{
	struct join *j = &hermes_of(r)->join;
	struct fetch_stream *stream;
	uint32_t i = 0;

	while (!j->sweeping && actions_room(a) &&
	       (stream = fetch_stream_due(&j->streams, &i, r->now_ns))) {
		if (is_unanswered(j, stream)) {
			choose_donor(r);
			stream = &j->streams.list[0];
		}
		ask(r, stream, a);
	}
}

void join_tick(struct replica *r, struct actions *a)
{
	struct join *j = &hermes_of(r)->join;

	if (!j->active || !actions_room(a) || view_dismissing(r))
		return;
	if (j->guard & GUARD_RESET)
		begin(r, a);
	ask_due(r, a);
}

bool hermes_shard_copies_clients(const struct replica *r)
{
	const struct join *j = &hermes_of(r)->join;

	return j->active && j->sessions;
}

void hermes_shard_copy_later(struct replica *r, uint64_t until_ns)
{
	struct fetch_streams *l = &hermes_of(r)->join.streams;

	l->paid_ns = max_u64(l->paid_ns, until_ns);
}

uint64_t join_deadline_ns(const struct replica *r)
{
	const struct join *j = &hermes_of(r)->join;

	if (!j->active)
		return UINT64_MAX;
	if (j->guard & GUARD_RESET)
		return 0;
	return j->sweeping ? j->streams.paid_ns : fetch_streams_deadline_ns(&j->streams);
}

/* prove_skipped: the donor has the same update, and it skips only keys that are Valid. */
static void prove_skipped(struct replica *r, struct entry *e)
{
	e->persist_seq = hermes_of(r)->join.proof_seq;
	e->outcome = 0;
	r->counters.join_confirmed++;
	hermes_validate_idle(r, e);
}

/* join_on_walk: the sweep. The donor either skipped or lacks each key that is still unproven. */
void join_on_walk(struct replica *r, const struct event *ev, struct actions *a)
{
	struct join *j = &hermes_of(r)->join;
	uint64_t bytes = 0;

	must(ev->walk_count <= WALK_MAX);
	for (uint32_t i = 0; i < ev->walk_count; i++) {
		struct entry *e = ev->walk[i];

		if (!join_unproven(r, e) || e->period == j->walk)
			continue;
		must(e->op == OP_NONE && e->wait == OP_NONE);
		if (compare_matched(r, e)) {
			prove_skipped(r, e);
			continue;
		}
		log_void(r, e, a)->entry = e;
		bytes += MESSAGE_COST + e->key_bytes;
	}
	j->sweep_at = ev->walk_next;
	fetch_streams_pay(&j->streams, r->now_ns, bytes, r->config.join_bytes_per_s);
	if (j->sweep_at != WALK_END)
		return;
	j->sweeping = false;
	j->pruned = true;
	if (!j->deferred)
		set_guard(r, 0);
	end_walk(r);
	ask_due(r, a);
}

/* fetched_by: the stream whose FETCH this message responds to; NULL: none. */
static struct fetch_stream *fetched_by(struct join *j, const struct event *ev)
{
	if (!j->active || (j->guard & GUARD_RESET) || ev->header->from != j->donor ||
	    compare_is_running(&j->compare))
		return NULL;
	return fetch_stream_asked(&j->streams, ev->message->id >> 32);
}

/* take: the stream whose chunk this message is part of, and was not in yet; NULL: none. */
static struct fetch_stream *take(struct replica *r, const struct event *ev)
{
	const struct wire_message *m = ev->message;
	struct join *j = &hermes_of(r)->join;
	struct fetch_stream *stream = fetched_by(j, ev);
	uint32_t bytes;

	if (!stream || !fetch_stream_take(stream, m, WALK_STUBS_MAX))
		return NULL;
	if (hermes_shard_defers(r, ev->entry, m)) /* no body was transferred */
		bytes = m->key_bytes + m->value_bytes;
	else
		bytes = fetch_stream_bytes(m);
	fetch_streams_pay(&j->streams, r->now_ns, MESSAGE_COST + bytes, r->config.join_bytes_per_s);
	r->counters.copies_merged++;
	return stream;
}

static void finish(struct replica *r, struct actions *a)
{
	struct join *j = &hermes_of(r)->join;
	struct action *action;

	must((j->guard & GUARD_UNPROVEN) == 0);
	session_unpacked(&r->sessions, j->complete, r->now_ns);
	j->active = false;
	j->done = true;
	r->counters.joins++;
	if (r->config.reconcile)
		hermes_of(r)->generation.due_ns = 0;
	if (r->floor == 0)
		return;
	/* Keys whose tombstones the donor had collected: a restart must not write below them. */
	action = replica_action(a, ACTION_NOTE);
	action->message = (struct wire_message) { .ts = { r->floor, 0 } };
	action->persist_seq = r->persist_next++;
	j->persist_seq = action->persist_seq;
}

/* chunk_done: true: on to the next one; false: some of it is still to be asked for. */
static bool chunk_done(struct join *j, struct fetch_stream *stream)
{
	/* Other keys are there now, or none. */
	bool seen = stream->stubbed || stream->expected == 0;

	if (stream->stubbed && stream->miss == (1u << stream->expected) - 1)
		j->whole = WHOLE_CHUNKS;
	/*
	 * The donor sent stubs again because the chunk's keys have changed. While clients create
	 * and delete keys, a bitmap may never match, so request all of the chunk's values.
	 */
	if (stream->wanted != 0 && stream->miss != 0) {
		j->whole = max_u32(j->whole, WALK_STUBS_MAX / WALK_MAX);
		stream->want = 0;
		return false;
	}
	stream->want = seen ? stream->miss : stream->want & ~stream->wanted;
	if (seen)
		stream->want_sum = stream->miss_sum;
	return stream->want == 0;
}

/* walked: all of the donor's keys have been seen. */
static void walked(struct replica *r)
{
	struct join *j = &hermes_of(r)->join;

	j->sweeping = (j->guard & GUARD_UNPROVEN) != 0;
	j->sweep_at = 0;
	if (!j->sweeping)
		end_walk(r);
}

static void advance(struct replica *r, struct fetch_stream *stream, struct actions *a)
{
	struct join *j = &hermes_of(r)->join;

	if (!fetch_stream_complete(stream))
		return;
	fetch_stream_back_off(&j->streams, stream, r->now_ns, r->config.join_floor_bytes_per_s);
	fetch_stream_measure(&j->streams, stream, r->now_ns, r->config.queue_ns);
	fetch_stream_answered(&j->streams, stream, r->now_ns);
	if (chunk_done(j, stream)) {
		j->timeouts = 0;
		j->whole -= j->whole != 0;
		if (!fetch_stream_advance(&j->streams, stream)) {
			if (j->sessions) {
				finish(r, a);
				return;
			}
			walked(r);
			stream = &j->streams.list[0];
		}
	}
	if (stream->open)
		ask(r, stream, a);
}

uint32_t join_key_sum(uint32_t index, const uint8_t *key, uint32_t key_bytes)
{
	return crc32c_update(crc32c_u64(~0u, index), key, key_bytes);
}

/* footprint: orders values by the space that they need, including a large value's payload. */
static uint64_t footprint(uint8_t flags, const uint8_t *value, uint32_t bytes)
{
	return max_u64(bytes, value_length(flags, value, bytes));
}

/* Returns whether the message is a part that must arrive with its record (Q-WHOLE). */
static bool awaits_record(const struct replica *r, const struct entry *e,
			  const struct wire_message *m)
{
	return (m->flags & WIRE_PENDING) && !replica_sequence_predates(r, e, m->ts) &&
	       (!e || join_unproven(r, e) || op_ts_compare(entry_ts(e), m->ts) < 0);
}

/* The walk must not wait for a value or a record that may fit only after the sweep. */
bool hermes_shard_defers(const struct replica *r, const struct entry *e,
			 const struct wire_message *m)
{
	if (m->type != WIRE_COPY || !r->limits.defer_growth)
		return false;
	if (m->status == STATUS_NO_SPACE || awaits_record(r, e, m))
		return true;
	if (!e || e->version == 0)
		return true;
	return !(m->flags & WIRE_STUB) &&
	       footprint(m->flags, m->value, m->value_bytes) >
		       footprint(e->flags, entry_value(e), e->value_bytes);
}

/* defer: another walk fetches this key. Until then the sweep must keep its old version. */
static void defer(struct replica *r, struct entry *e)
{
	struct join *j = &hermes_of(r)->join;

	j->deferred = true;
	if (e && join_unproven(r, e))
		e->period = j->walk;
}

static bool stub_fits(const struct entry *e, const struct wire_message *m)
{
	if (m->flags & WIRE_TOMBSTONE)
		return e->value_bytes == 0;
	return load_u32(m->value) == crc32c(entry_value(e), e->value_bytes) &&
	       load_u32(m->value + 4) == e->value_bytes;
}

/*
 * on_stub: what the donor has of a key. The very same here, from whenever: it stands. Older, or
 * unproven and another one: to be asked for.
 */
static void on_stub(struct replica *r, struct fetch_stream *stream, const struct event *ev,
		    struct actions *a)
{
	struct wire_message m = *ev->message;
	struct event copy = *ev;
	struct entry *e = ev->entry;
	int order = e ? op_ts_compare(entry_ts(e), m.ts) : -1;
	uint32_t index = (uint32_t)m.id;

	stream->stubbed = true;
	stream->miss_sum += join_key_sum(index, m.key, m.key_bytes);
	if (hermes_shard_defers(r, e, &m)) {
		defer(r, e);
		return;
	}
	fetch_streams_pay(&hermes_of(r)->join.streams, r->now_ns,
			  e ? e->value_bytes / COMPARED_SHARE : 0, r->config.join_bytes_per_s);
	if (order != 0) {
		if (order < 0 || join_unproven(r, e))
			stream->miss |= 1u << index;
		return;
	}
	if (!stub_fits(e, &m))
		replica_note_conflict(r, ev->header->from);
	m.flags &= (uint8_t)~WIRE_STUB;
	m.value = entry_value(e);
	m.value_bytes = e->value_bytes;
	copy.message = &m;
	if (join_unproven(r, e))
		prove(r, e, &m);
	hermes_on_copy(r, &copy, a);
}

static void on_whole(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	struct entry *e = ev->entry;

	if (hermes_shard_defers(r, e, m)) {
		defer(r, e);
		return;
	}
	hermes_of(r)->join.timeouts = 0; /* a chunk of large values takes many requests */
	if (join_unproven(r, e)) {
		if (op_ts_compare(entry_ts(e), m->ts) == 0)
			prove(r, e, m);
		else
			drop_unproven(r, e, m->ts, a);
	}
	hermes_on_copy(r, ev, a);
}

void join_on_copy(struct replica *r, const struct event *ev, struct actions *a)
{
	struct hermes_shard *h = hermes_of(r);
	const struct wire_message *m = ev->message;
	bool stub = (m->flags & WIRE_STUB) != 0;
	struct fetch_stream *stream;

	if (stub && m->value_bytes != (m->flags & WIRE_TOMBSTONE ? 0 : WIRE_STUB_BYTES)) {
		r->counters.bad_request++;
		return;
	}
	if (awaits_record(r, ev->entry, m) && !hermes_shard_defers(r, ev->entry, m))
		return; /* Q-WHOLE: the chunk is fetched again, by when the record has arrived */
	stream = take(r, ev);
	if (!stream)
		return;
	if (stub)
		on_stub(r, stream, ev, a);
	else
		on_whole(r, ev, a);
	if (ev->entry)
		h->join.persist_seq = max_u64(h->join.persist_seq, ev->entry->persist_seq);
	advance(r, stream, a);
}

void join_on_copy_session(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	struct fetch_stream *stream = hermes_of(r)->join.sessions ? take(r, ev) : NULL;

	if (!stream)
		return;
	if (!session_unpack(&r->sessions, m->value, m->value_bytes, r->now_ns))
		r->counters.bad_request++;
	advance(r, stream, a);
}

void join_on_copied(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	struct join *j = &hermes_of(r)->join;
	struct fetch_stream *stream = fetched_by(j, ev);

	if (!stream || load_u64(m->value) > VERSION_MAX ||
	    !fetch_stream_end(stream, m, WALK_STUBS_MAX))
		return;
	r->floor = max_u64(r->floor, load_u64(m->value));
	j->complete &= (m->value[WIRE_COPIED_FLAGS] & WIRE_COPIED_COMPLETE) != 0;
	/* What the donor cannot tell apart, this node cannot either. */
	if (m->value[WIRE_COPIED_FLAGS] & WIRE_COPIED_BLIND) {
		j->complete = false;
		session_blind(&r->sessions, r->now_ns);
	}
	advance(r, stream, a);
}
