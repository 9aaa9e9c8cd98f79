/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lets the donor and the receiver of a snapshot collect tombstones during a long pass.
 *
 * The donor keeps a tombstone until the receiver has seen it, because the receiver may hold an
 * older value of the key. When such pinned tombstones crowd either node's store, the receiver walks
 * the donor's store for tombstones, concurrently with the pass:
 *
 * 1. It takes the donor's applied index from a HELLO as its target.
 * 2. It waits for the pass's requests in flight. Later responses hold no value that was deleted at
 *    or below the target.
 * 3. It fetches the new tombstones, and merges those of keys that it holds.
 * 4. It raises its floor to the target, which voids its state, and reports the target in its
 *    HELLOs. Both nodes may now collect tombstones up to the target.
 *
 * If the target is above the start of the pass, the pass cannot be installed. The next pass then
 * fetches the keys that have changed since that start. Its progress exists only in memory, so a
 * restart leads to a full pass.
 *
 * The `id` of a HELLO holds the start of the pass and the flags below. Its version is the donor's
 * applied index or the receiver's report.
 */
#include "replication/raft_shard/raft_shard_priv.h"

#define HELLO_DONOR   (1ull << 63)
#define HELLO_CROWDED (1ull << 62)

/* Set in request numbers, to tell their responses from those of the pass. */
#define DELETES_CHUNK (1u << 31)

/* ---- both nodes ------------------------------------------------------------------------------ */

bool snapshot_deletes_pins(const struct replica *r, const struct entry *e)
{
	const struct raft_shard *rs = raft_shard_of(r);
	const struct snapshot_receive *p = &rs->receive;

	if (rs->send.active && e->version > rs->send.needless)
		return true;
	if (rs->is_void)
		return e->version > p->deletes.released;
	/* No key of a pass is older than its start. */
	return p->active && e->version > min_u64(p->start, rs->applied);
}

uint8_t raft_shard_collect(struct replica *r, const struct entry *e)
{
	struct wire_message forget = { .ts = entry_ts(e) };

	if (e->version <= raft_shard_of(r)->applied)
		return e->flags;
	forget.flags = snapshot_merge_forget_flags(r, e);
	snapshot_merge_on_forget(r, &forget);
	return forget.flags;
}

static void fill_hello(const struct replica *r, uint8_t to, struct wire_message *hello)
{
	const struct raft_shard *rs = raft_shard_of(r);
	const struct snapshot_receive *p = &rs->receive;

	if (rs->send.active && to == rs->send.to) {
		hello->id = rs->send.start | HELLO_DONOR | (r->limits.crowded ? HELLO_CROWDED : 0);
		hello->hello.index = rs->applied;
	} else if (p->active && p->phase != RECEIVE_SESSIONS && to == p->donor) {
		hello->id = p->start;
		hello->hello.index = snapshot_deletes_covered(p);
	}
}

void snapshot_deletes_fill_hellos(const struct replica *r, struct actions *a)
{
	for (struct action *x = a->list; x < a->list + a->count; x++)
		if (x->kind == ACTION_SEND && x->message.type == WIRE_HELLO)
			fill_hello(r, (uint8_t)__builtin_ctz(x->to), &x->message);
}

/*
 * The receiver may have turned to a new leader, whose admission does not count this node's pinned
 * tombstones. They could fill the store before the pass times out.
 */
static void on_receiver_hello(struct replica *r, uint32_t incarnation, uint64_t id, uint64_t index)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct snapshot_send *v = &rs->send;

	if (incarnation == v->to_incarnation && id == v->start)
		v->needless = max_u64(v->needless, index);
	else if (r->limits.crowded && !raft_shard_leads(rs))
		v->active = false;
}

void snapshot_deletes_on_hello(struct replica *r, const struct event *ev)
{
	const struct wire_header *h = ev->header;
	uint64_t id = ev->message->id, index = ev->message->hello.index;
	struct snapshot_receive *p = &raft_shard_of(r)->receive;
	const struct snapshot_send *v = &raft_shard_of(r)->send;

	if (h->cluster != r->config.cluster || index > RAFT_INDEX_MAX)
		return;
	if (v->active && h->from == v->to)
		on_receiver_hello(r, h->from_incarnation, id, index);
	if (p->active && h->from == p->donor && h->from_incarnation == p->donor_incarnation &&
	    (id & ~HELLO_CROWDED) == (p->start | HELLO_DONOR)) {
		p->deletes.donor_applied = index;
		p->deletes.donor_crowded = (id & HELLO_CROWDED) != 0;
	}
}

/* ---- receiver -------------------------------------------------------------------------------- */

static bool is_merging(const struct snapshot_receive *p)
{
	return p->active && (p->phase == RECEIVE_KEYS || p->phase == RECEIVE_PRUNE);
}

static bool may_release(const struct replica *r, uint64_t index)
{
	const struct raft_shard *rs = raft_shard_of(r);
	const struct snapshot_receive *p = &rs->receive;

	/* A donor that has pruned ahead lacks tombstones, so only the log can delete those keys. */
	if (p->floor > snapshot_deletes_covered(p))
		return false;
	if (index <= max_u64(p->deletes.released, rs->applied))
		return false;
	/* A follower that keeps up with the log may hold the only other copy of its entries. */
	return rs->is_void || rs->restore != 0 || index > raft_last(rs->raft);
}

static bool is_crowded(const struct replica *r)
{
	return raft_shard_of(r)->receive.deletes.donor_crowded || r->limits.crowded;
}

/* No walk can start until the sessions have arrived, so they must not wait for the rate limit. */
static void hurry_sessions(struct replica *r)
{
	struct fetch_streams *streams = &raft_shard_of(r)->receive.streams;

	streams->paid_ns = min_u64(streams->paid_ns, r->now_ns);
	for (uint32_t i = 0; i < streams->count; i++)
		if (streams->list[i].paced)
			streams->list[i].ask_ns = r->now_ns;
}

static void plan_walk(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct snapshot_receive *p = &rs->receive;
	struct snapshot_deletes *d = &p->deletes;
	/* A target above the start costs another pass. The throttle can make a pass this short. */
	uint64_t least = max_u64(p->start, d->released) + rs->entries_max / SHORT_PASS_SHARE;
	uint64_t target = d->donor_applied > least ? d->donor_applied : p->start;

	if (d->donor_applied == 0 || !is_crowded(r) || !may_release(r, target))
		return;
	d->target = target;
	d->fence = p->streams.chunk;
}

static void start_walk(struct replica *r)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;
	struct snapshot_deletes *d = &p->deletes;

	/* The rate limit may delay the repetition of an overdue request for a long time. */
	for (uint32_t i = 0; i < p->streams.count; i++)
		if (p->streams.list[i].paced)
			p->streams.list[i].chunk = 0;
	if (fetch_streams_await(&p->streams, d->fence))
		return;
	d->walking = true;
	d->streams.chunk |= DELETES_CHUNK;
	fetch_streams_begin(&d->streams, r->config.join_streams, r->config.join_places);
}

static void end_walk(struct replica *r, bool complete)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct snapshot_receive *p = &rs->receive;
	struct snapshot_deletes *d = &p->deletes;

	if (complete && may_release(r, d->target)) {
		d->released = d->target;
		d->synced = p->above;
		r->floor = max_u64(r->floor, d->target);
		rs->pruned_ahead = false;
		snapshot_merge_set_void(r);
		r->peers[p->donor].hello_ns = r->now_ns;
	}
	d->target = 0;
	d->walking = false;
}

/* These requests are exempt from the rate limit, because clients determine their volume. */
static void request(struct replica *r, struct fetch_stream *stream, struct actions *a)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;
	struct wire_message *m = replica_send(r, a, replica_bit(p->donor), WIRE_FETCH);

	stream->silent += stream->chunk != 0;
	m->id = fetch_stream_ask(&p->deletes.streams, stream, r->now_ns, r->config.retransmit_ns);
	m->snapshot_fetch.above = snapshot_deletes_covered(p);
	m->snapshot_fetch.content = FETCH_DELETES;
}

void snapshot_deletes_tick(struct replica *r, struct actions *a)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;
	struct snapshot_deletes *d = &p->deletes;
	struct fetch_stream *stream;
	uint32_t i = 0;

	if (p->active && p->phase == RECEIVE_SESSIONS && is_crowded(r))
		hurry_sessions(r);
	if (!is_merging(p))
		return;
	if (d->target == 0)
		plan_walk(r);
	if (d->target != 0 && !d->walking)
		start_walk(r);
	while (d->walking && raft_shard_has_room(a, 4) &&
	       (stream = fetch_stream_due(&d->streams, &i, r->now_ns)))
		request(r, stream, a);
}

uint64_t snapshot_deletes_deadline_ns(const struct snapshot_receive *p)
{
	return is_merging(p) && p->deletes.walking ? fetch_streams_deadline_ns(&p->deletes.streams)
						   : UINT64_MAX;
}

static void on_copy(struct replica *r, struct fetch_stream *stream, const struct event *ev,
		    struct actions *a)
{
	const struct wire_message *m = ev->message;

	if ((m->flags & (WIRE_TOMBSTONE | WIRE_STUB)) != WIRE_TOMBSTONE ||
	    !fetch_stream_take(stream, m, WALK_MAX))
		return;
	fetch_streams_pay(&raft_shard_of(r)->receive.deletes.streams, r->now_ns, 0, 0);
	if (ev->entry && ev->entry->version != 0)
		snapshot_merge_key(r, ev->entry, m, a);
}

static void on_copied(struct replica *r, struct fetch_stream *stream, const struct wire_message *m)
{
	const struct snapshot_receive *p = &raft_shard_of(r)->receive;

	if (m->copied.start != p->start || load_u64(m->value) > snapshot_deletes_covered(p))
		end_walk(r, false); /* the donor has dropped the pass */
	else
		fetch_stream_end(stream, m, WALK_MAX);
}

bool snapshot_deletes_on_response(struct replica *r, const struct event *ev, struct actions *a)
{
	struct snapshot_receive *p = &raft_shard_of(r)->receive;
	struct snapshot_deletes *d = &p->deletes;
	struct fetch_stream *stream;

	if (!(ev->message->id >> 32 & DELETES_CHUNK))
		return false;
	stream = fetch_stream_asked(&d->streams, ev->message->id >> 32);
	if (!stream || !d->walking || !is_merging(p) || raft_shard_leads(raft_shard_of(r)) ||
	    ev->header->from != p->donor || ev->header->from_incarnation != p->donor_incarnation)
		return true;
	if (ev->message->type == WIRE_COPY)
		on_copy(r, stream, ev, a);
	else
		on_copied(r, stream, ev->message);
	if (!fetch_stream_complete(stream))
		return true;
	fetch_stream_answered(&d->streams, stream, r->now_ns);
	if (!fetch_stream_advance(&d->streams, stream))
		end_walk(r, true);
	else if (stream->open)
		request(r, stream, a);
	return true;
}
