/* SPDX-License-Identifier: Apache-2.0 */
/* One event to a shard's replica, and what it wants done: records, frames, entries of the store. */
#include "dataplane/worker_priv.h"

#define FITS_AHEAD 64u /* records that one look at the log is good for */

_Static_assert(STORE_END == WALK_END, "the store's cursor is the protocol's");

void worker_fail(struct worker *w)
{
	w->failed = true;
	w->fits_seq = 0;
	for (uint16_t i = 0; i < w->shard_count; i++)
		replica_fail(w->replica[w->shards[i]]);
}

/* follow_inv: engine hermes: an update that others are to acknowledge. */
static void follow_inv(struct worker *w, uint16_t shard, const struct action *a)
{
	if (a->message.type == WIRE_INV && follow_wants_update(&w->follow, w->now_ns) &&
	    (a->message.id & WIRE_OP_NONE) != WIRE_OP_NONE)
		follow_update(&w->follow, w->now_ns, shard, a->message.id, a->to);
}

/* follow_entry: engine raft: likewise; what a leader puts into its log goes to the others. */
static void follow_entry(struct worker *w, uint16_t shard, const struct raft_record *record)
{
	const struct replica *r = w->replica[shard];

	if (record->kind == RAFT_RECORD_ENTRY && follow_wants_update(&w->follow, w->now_ns) &&
	    replica_leads(r) != 0)
		follow_update(&w->follow, w->now_ns, shard, record->entry.index,
			      replica_there(r) & raft_conf(replica_raft(r))->voters);
}

/* execute_other: what is not done for nearly every message. */
static __attribute__((noinline)) void execute_other(struct worker *w, uint16_t shard,
						    const struct action *a)
{
	uint32_t all = (1u << w->sb.node_count) - 1;

	switch (a->kind) {
	case ACTION_SEND:
	case ACTION_PERSIST:
	case ACTION_REPLY:
		break; /* execute does these */
	case ACTION_RESET:
		worker_log_reset(w, shard, a);
		break;
	case ACTION_NOTE:
		worker_log_note(w, shard, a);
		break;
	case ACTION_REJOIN:
		worker_log_rejoin(w, shard, a);
		break;
	case ACTION_FORGET:
		worker_log_void(w, shard, a);
		break;
	case ACTION_RAFT_SEND:
		for (uint32_t to = a->to & all; to != 0; to &= to - 1)
			worker_tx_raft(w, shard, (uint8_t)__builtin_ctz(to), a->raft);
		break;
	case ACTION_RAFT_PERSIST:
		follow_entry(w, shard, a->record);
		worker_log_raft(w, shard, a);
		if (w->tap.want == TAP_ALL)
			worker_tap_logged(w, shard, a);
		break;
	}
}

static void send(struct worker *w, uint16_t shard, const struct action *a)
{
	uint32_t all = (1u << w->sb.node_count) - 1;

	follow_inv(w, shard, a);
	worker_tx_peers(w, shard, a->to & all, &a->message);
}

static void reply(struct worker *w, uint16_t shard, const struct action *a)
{
	if (a->lease && w->confirm.held) {
		worker_confirm_hold(w, shard, a);
		return;
	}
	follow_answer(&w->follow, w->now_ns, a->session, &a->message);
	worker_tx_client(w, shard, a);
}

static inline void execute(struct worker *w, uint16_t shard)
{
	const struct action *end = w->actions.list + w->actions.count;

	for (const struct action *a = w->actions.list; a < end; a++) {
		if (a->kind == ACTION_SEND) {
			send(w, shard, a);
		} else if (a->kind == ACTION_REPLY) {
			reply(w, shard, a);
		} else if (a->kind == ACTION_PERSIST) {
			worker_log_update(w, shard, a);
			w->shrink = a->entry;
			if (w->tap.want == TAP_ALL)
				worker_tap_logged(w, shard, a);
		} else {
			execute_other(w, shard, a);
		}
	}
	w->actions.count = 0;
}

/* shrink: only once the event is done: actions, and its second half, count on the blob. */
static inline void shrink(struct worker *w)
{
	if (w->shrink && store_is_loose(w->shrink) && replica_entry_can_shrink(w->shrink))
		store_fit(w->store, w->shrink);
	w->shrink = NULL;
}

/* BRINGS_VALUE: messages that ask for a record with a value. */
#define BRINGS_VALUE                                                                   \
	(1ull << WIRE_PUT | 1ull << WIRE_CAS | 1ull << WIRE_CASV | 1ull << WIRE_INCR | \
	 1ull << WIRE_INV | 1ull << WIRE_COPY | 1ull << WIRE_COPY_SESSION)

static bool brings_value(const struct wire_message *m)
{
	return (BRINGS_VALUE >> m->type & 1) != 0 &&
	       !(m->type == WIRE_INV && (m->flags & ENTRY_TOMBSTONE));
}

/*
 * use_of: when the log is short of room, what begins something has to wait, and must not keep from
 * their end, or from this node, what is under way, deletes, and who is alive.
 */
static enum room_use use_of(const struct worker *w, const struct event *ev)
{
	if (ev->kind == EVENT_REQUEST && w->count.space != SPACE_OK)
		return ROOM_GOES_ON; /* it is refused, if it brings anything */
	if (ev->kind == EVENT_PEER || ev->kind == EVENT_REQUEST)
		return brings_value(ev->message) ? ROOM_BEGINS : ROOM_GOES_ON;
	if (ev->kind == EVENT_RAFT && ev->raft->type == RAFT_APPEND)
		return ROOM_BEGINS;
	return ROOM_GOES_ON;
}

/*
 * look_for_room: is there room in the log for whatever a step may append? That takes several
 * divisions to tell. So it asks for more at first, and then the next FITS_AHEAD records need no
 * look; as many again make up for blocks that batches leave half empty. When a segment has to be
 * begun, worker_room_fits takes fits_seq back: that closes a batch.
 */
static __attribute__((noinline)) bool look_for_room(struct worker *w, struct event *ev)
{
	uint32_t records = w->reserve + ACTIONS_MAX + 2 * FITS_AHEAD;
	bool fits;

	w->fits_seq = ev->persist_seq_next + FITS_AHEAD;
	if (worker_room_fits_many(w, records, ROOM_BEGINS))
		return true;
	w->fits_seq = ev->persist_seq_next;
	fits = worker_room_fits(w, ACTIONS_MAX, use_of(w, ev));
	if (!fits)
		w->fits_seq = 0;
	ev->persist_seq_next = wal_seq_next(w->wal); /* a segment begins with a record */
	return fits;
}

/* log_fits: whatever the step appends will fit; the event is told where that will be. */
static inline bool log_fits(struct worker *w, struct event *ev)
{
	ev->persist_seq_next = wal_seq_next(w->wal);
	return ev->persist_seq_next <= w->fits_seq || look_for_room(w, ev);
}

static inline bool adopts(const struct event *ev)
{
	enum wire_type type;

	if (ev->kind != EVENT_PEER)
		return false;
	type = ev->message->type;
	return type == WIRE_INV || type == WIRE_COPY || type == WIRE_COPY_SESSION ||
	       type == WIRE_COPIED;
}

bool worker_step_fits(struct worker *w, uint16_t shard, struct event *ev)
{
	if (!log_fits(w, ev))
		return w->failed && ev->kind != EVENT_WALK && !adopts(ev);
	return !adopts(ev) || replica_can_hold(w->replica[shard]);
}

void worker_apply(struct worker *w, uint16_t shard, struct event *ev)
{
	const struct wire_message *m = replica_apply_message(w->replica[shard]);
	uint64_t hash = store_hash(w->store, m->key, m->key_bytes);
	struct entry *e = store_find(w->store, hash, m->key, m->key_bytes);

	must(w->actions.count == 0); /* as in entry_with_room (worker_rx.c) */
	if (m->type != WIRE_GET && e)
		e = store_reserve(w->store, e, m->value_bytes) ? e : NULL;
	else if (m->type != WIRE_GET)
		e = store_insert(w->store, hash, m->key, m->key_bytes, m->value_bytes);
	ev->kind = EVENT_APPLY;
	ev->entry = e;
}

/* walk_own: the next entries of the shard, for a replica that looks through them. */
static void walk_own(struct worker *w, uint16_t shard, struct event *ev)
{
	ev->kind = EVENT_WALK;
	ev->walk = w->walk;
	ev->walk_next = replica_walk_from(w->replica[shard]);
	ev->walk_count = store_walk(w->store, shard, 0, &ev->walk_next, w->walk, WALK_MAX);
}

/* go_on: makes of *ev what the replica wants next; false: that has to wait for the log. */
static __attribute__((noinline)) bool go_on(struct worker *w, uint16_t shard, struct event *ev,
					    enum step_next next)
{
	if (next != STEP_SAME)
		ev->kind = EVENT_TICK;
	if (next == STEP_APPLY)
		worker_apply(w, shard, ev);
	if (next == STEP_WALK)
		walk_own(w, shard, ev);
	w->stalled &= ~(1ull << shard);
	if (worker_step_fits(w, shard, ev))
		return true;
	w->stalled |= 1ull << shard;
	shrink(w);
	return false;
}

/* step_apply: EVENT_APPLY: if it changes the key, that is how the log has it there. */
static __attribute__((noinline)) enum step_next step_apply(struct worker *w, uint16_t shard,
							   struct event *ev)
{
	uint64_t before = ev->entry ? ev->entry->version : 0;
	enum step_next next = replica_step(w->replica[shard], ev, &w->actions);

	w->shrink = ev->entry;
	if (ev->entry && ev->entry->version != before)
		worker_ring_applied(w, shard, ev->entry);
	return next;
}

bool worker_step(struct worker *w, uint16_t shard, struct event *ev)
{
	enum step_next next = STEP_TICK;

	if (ev->kind == EVENT_TICK) {
		if (!go_on(w, shard, ev, next))
			return true;
	} else if (w->stalled >> shard & 1 || !(log_fits(w, ev) || w->failed)) {
		return false;
	}
	do {
		ev->now_ns = w->now_ns;
		next = ev->kind == EVENT_APPLY ? step_apply(w, shard, ev)
					       : replica_step(w->replica[shard], ev, &w->actions);
		execute(w, shard);
		if (w->shrink && next != STEP_SAME)
			shrink(w);
	} while (next != STEP_DONE && go_on(w, shard, ev, next));
	return next != STEP_SAME;
}

void worker_step_stalled(struct worker *w)
{
	for (uint16_t i = 0; i < w->shard_count && w->stalled != 0; i++) {
		struct event ev = { .kind = EVENT_TICK };

		if (w->stalled & 1ull << w->shards[i])
			worker_step(w, w->shards[i], &ev);
	}
}
