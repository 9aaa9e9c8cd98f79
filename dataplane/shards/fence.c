/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/shards/sequence_board.h"
#include "dataplane/shards/shards.h"
#include "replication/core/txn/replica_sequence.h"
#include "replication/replica_inspect.h"
#include "replication/replica_storage.h"

#define YIELD_SHARE	  4u /* of retransmit_ns */
#define YIELD_DOUBLINGS	  3u
#define RIVAL_RETRANSMITS 16u /* after which a rival has rerun or given up */

_Static_assert(sizeof(((struct parked_message *)0)->data) >= RAFT_ENTRY_BYTES_MAX,
	       "a forward fits");

void fence_clear(struct fence *f)
{
	if (f->guards)
		memset(f->bits, 0, sizeof(f->bits));
	f->guards = false;
}

static bool is_held(const struct shards *s, const struct wire_message *m)
{
	return sequence_board_hold(s->fence.board, m->key, m->key_bytes, s->base->now_ns) !=
	       HOLDS_MAX;
}

/* A Raft leader also fences keys that are locked, and their unlocks must pass. */
static bool awaits_unlock(const struct shards *s, uint64_t hash, const struct wire_message *m)
{
	const struct entry *e = s->base->sb.engine == ENGINE_RAFT
					? store_find(s->store, hash, m->key, m->key_bytes)
					: NULL;

	return e && entry_is_locked(e);
}

static bool is_fenced(const struct shards *s, uint64_t hash, const struct wire_message *m)
{
	return (fence_has(&s->fence, hash) || is_held(s, m)) && !awaits_unlock(s, hash, m);
}

/* ---- rivals ---------------------------------------------------------------------------------- */

static struct rival *rival_of(struct fence *f, uint64_t hash)
{
	for (uint32_t i = 0; i < f->rival_count; i++)
		if (f->rivals[i].hash == hash)
			return &f->rivals[i];
	return NULL;
}

static void remove_rival(struct fence *f, struct rival *rival)
{
	*rival = f->rivals[--f->rival_count];
}

static bool is_outdated(const struct shards *s, const struct rival *rival)
{
	return s->base->now_ns - rival->noted_ns >
	       RIVAL_RETRANSMITS * s->base->config.retransmit_ns;
}

static void note_rival(struct shards *s, uint64_t hash)
{
	struct fence *f = &s->fence;
	struct rival *rival;

	for (uint32_t i = f->rival_count; i-- > 0;)
		if (is_outdated(s, &f->rivals[i]))
			remove_rival(f, &f->rivals[i]);
	rival = rival_of(f, hash);
	if (!rival && f->rival_count == FENCE_RIVALS_MAX)
		return;
	if (!rival) {
		rival = &f->rivals[f->rival_count++];
		*rival = (struct rival) { .hash = hash };
	}
	rival->noted_ns = s->base->now_ns;
	rival->has_lost = true;
}

bool fence_yields(struct shards *s, uint64_t hash)
{
	uint64_t first_ns = s->base->config.retransmit_ns / YIELD_SHARE;
	struct rival *rival = rival_of(&s->fence, hash);

	if (!rival || !rival->has_lost || is_outdated(s, rival))
		return false;
	if (rival->yield_end_ns == 0)
		rival->yield_end_ns = s->base->now_ns + (first_ns << rival->misses);
	if (s->base->now_ns < rival->yield_end_ns)
		return true;
	if (rival->misses < YIELD_DOUBLINGS)
		rival->misses++;
	rival->has_lost = false;
	rival->yield_end_ns = 0;
	return false;
}

void fence_close(struct shards *s, uint64_t hash)
{
	struct rival *rival = rival_of(&s->fence, hash);

	if (rival)
		rival->yield_end_ns = 0;
}

/* ---- parking --------------------------------------------------------------------------------- */

static bool is_parked(const struct fence *f, const struct wire_header *h,
		      const struct keyed_message *in)
{
	for (const struct parked_message *p = f->parked; p < f->parked + f->parked_count; p++)
		if (p->id == in->m.id && p->hash == in->hash && p->header.from == h->from &&
		    p->header.session == h->session && p->header.epoch == h->epoch)
			return true;
	return false;
}

static bool has_large_value(const struct wire_message *m)
{
	struct reference r;

	return (m->flags & WIRE_META) && reference_decode(m->value + edit_written_at(m), &r);
}

/* A message with a large value is dropped, because nothing would retain its body. */
static void park(struct shards *s, const struct client_addr *from, const struct wire_header *h,
		 const struct keyed_message *in)
{
	const struct wire_message *m = &in->m;
	struct fence *f = &s->fence;
	struct parked_message *p;

	if (f->parked_count == FENCE_PARKED_MAX || is_parked(f, h, in) || has_large_value(m))
		return;
	p = &f->parked[f->parked_count++];
	p->header = *h;
	p->from = *from;
	p->hash = in->hash;
	p->id = m->id;
	p->bytes = wire_message_bytes(m);
	wire_message_encode(p->data, m);
}

static struct raft_message forward_of(const struct parked_message *p)
{
	return (struct raft_message) { .type = RAFT_TYPE_USER,
				       .payload = p->data,
				       .payload_bytes = (uint16_t)p->bytes };
}

/* A forwarded update with a large value passes, because nothing here would retain its body. */
bool fence_screens_forward(struct shards *s, const struct wire_header *h,
			   const struct raft_message *m)
{
	struct fence *f = &s->fence;
	struct keyed_message in;
	struct parked_message *p;
	struct reference r;

	if (m->type != RAFT_TYPE_USER || !replica_carried(m, &in.m) ||
	    replica_reference(s->base->replica[h->shard], m, &r))
		return false;
	in.hash = store_hash(s->store, in.m.key, in.m.key_bytes);
	in.m.id = in.m.request_id.client ^ in.m.request_id.request;
	if (!is_fenced(s, in.hash, &in.m))
		return false;
	if (f->parked_count == FENCE_PARKED_MAX || is_parked(f, h, &in))
		return true;
	p = &f->parked[f->parked_count++];
	p->header = *h;
	p->hash = in.hash;
	p->id = in.m.id;
	p->bytes = m->payload_bytes;
	memcpy(p->data, m->payload, m->payload_bytes);
	return true;
}

void fence_release(struct shards *s)
{
	struct fence *f = &s->fence;
	uint32_t kept = 0;

	for (uint32_t i = 0; i < f->parked_count; i++) {
		const struct parked_message *p = &f->parked[i];
		struct keyed_message in = { .hash = p->hash };
		const struct raft_message forward = forward_of(p);

		if (p->header.kind == WIRE_RAFT)
			must(replica_carried(&forward, &in.m));
		else
			wire_message_restore(p->data, p->header.kind, &in.m);
		if (is_fenced(s, p->hash, &in.m)) {
			if (kept++ != i)
				f->parked[kept - 1] = *p;
		} else if (p->header.kind == WIRE_RAFT) {
			struct event ev = { EVENT_RAFT, .header = &p->header, .raft = &forward };

			s->base->count.drop_no_room += !shards_step(s, p->header.shard, &ev);
		} else if (p->header.kind == WIRE_PEER) {
			s->base->count.drop_no_room += !deliver_peer(s, &p->header, &in);
		} else {
			s->base->count.drop_no_room +=
				!deliver_request(s, &p->from, &p->header, &in, false);
		}
	}
	f->parked_count = kept;
}

/* ---- screening ------------------------------------------------------------------------------- */

/*
 * Updates that are already in flight must finish, so only an INV that starts a new one waits. Such
 * an INV also shows that its base is committed.
 */
static bool starts_update(struct shards *s, const struct wire_header *h,
			  const struct wire_message *m, struct entry *e)
{
	const struct wire_message val = { WIRE_VAL, .key_bytes = m->key_bytes, .key = m->key,
					  .ts = entry_base_ts(m->flags, m->ts.version, m->base) };

	if (!e || e->state == HERMES_VALID)
		return true;
	if (m->base == 0 || !op_ts_same(val.ts, entry_ts(e)))
		return false;
	(void)shards_step(s, h->shard,
			  &(struct event) { EVENT_PEER, .header = h, .message = &val, .entry = e });
	return true;
}

static bool screens_inv(struct shards *s, const struct wire_header *h,
			const struct keyed_message *in)
{
	const struct wire_message *m = &in->m;
	struct entry *e = store_find_likely(s->store, in->likely, in->hash, m->key, m->key_bytes);
	struct rival *rival = rival_of(&s->fence, in->hash);
	int order = e ? op_ts_compare(m->ts, entry_ts(e)) : 1;

	if (order < 0 && entry_is_pending(e))
		note_rival(s, in->hash);
	if (order <= 0)
		return false;
	if (!is_fenced(s, in->hash, m) || (rival && rival->yield_end_ns != 0)) {
		if (rival)
			remove_rival(&s->fence, rival);
		return false;
	}
	if (!starts_update(s, h, m, e))
		return false;
	note_rival(s, in->hash);
	park(s, &(struct client_addr) { 0 }, h, in); /* Q-FENCE */
	return true;
}

bool fence_screens_peer(struct shards *s, const struct wire_header *h,
			const struct keyed_message *in)
{
	const struct wire_message *m = &in->m;
	struct fence *f = &s->fence;

	if (!f->board || s->base->sb.engine == ENGINE_RAFT)
		return false;
	if (sequence_is_key(m->key, m->key_bytes)) {
		if (m->type != WIRE_VAL && !s->base->failed)
			wal_announce(s->wal, FEATURE_SEQUENCE);
		f->record_changed = true;
		return false;
	}
	if (m->type != WIRE_INV || f->length_mask != 0)
		return false;
	/* After a restart, the missing parts cannot reject the updates that they must supersede. */
	if (f->lacks_parts && replica_sequence_role(s->base->replica[h->shard]).unverified)
		return true;
	return screens_inv(s, h, in);
}

/* A read is an update too if it finds its key expired. */
static bool updates(struct shards *s, uint16_t shard, const struct keyed_message *in)
{
	const struct entry *e;

	if (in->m.type != WIRE_GET)
		return true;
	e = store_find_likely(s->store, in->likely, in->hash, in->m.key, in->m.key_bytes);
	return e && (e->flags & ENTRY_META) &&
	       replica_left_ms(s->base->replica[shard], value_of_entry(e), s->base->now_ns) <= 0;
}

bool fence_screens_request(struct shards *s, const struct client_addr *from,
			   const struct wire_header *h, const struct keyed_message *in)
{
	const struct wire_message *m = &in->m;

	if (sequence_is_key(m->key, m->key_bytes)) {
		tx_client(s->tx, h->shard,
			  &(struct action) { .kind = ACTION_REPLY,
					     .message = { WIRE_RESULT, .status = STATUS_BAD_REQUEST,
							  .id = m->id },
					     .session = h->session,
					     .client = *from });
		return true;
	}
	if (s->fence.length_mask != 0 || m->key_bytes == 0 || !is_fenced(s, in->hash, m) ||
	    !updates(s, h->shard, in))
		return false;
	/* It cannot be parked, and each retransmission could meet the next hold. */
	if (has_large_value(m) && !fence_has(&s->fence, in->hash))
		return false;
	park(s, from, h, in); /* Q-FENCE */
	return true;
}

/* ---- views and tombstones -------------------------------------------------------------------- */

/*
 * The sequencer of an earlier view no longer fences the keys of its record. A worker must therefore
 * have installed its parts of any record that shard 0 accepted in such a view (Q-HANDOVER).
 */
bool fence_admits_view(const struct shards *s, const struct view *view)
{
	const struct fence *f = &s->fence;

	if (!f->board || f->blocks_views || s->base->sb.engine == ENGINE_RAFT)
		return !f->blocks_views;
	if (s->base->config.worker_index == 0)
		return !f->record_changed;
	return f->board->epoch >= view->epoch && f->board->record_order == f->record_order;
}

void fence_on_view(struct shards *s, const struct view *view)
{
	if (!s->fence.board)
		return;
	must_dbg(!s->fence.blocks_views); /* Q-HANDOVER: the record's parts are installed */
	s->fence.board->epoch = view->epoch;
	s->fence.board->changes++;
	s->base->news |= s->base->config.worker_count > 1;
}

/* Any node may apply the current record again, which must not undo a later delete (Q-PIN). */
bool fence_admits_collection(struct shards *s, const struct entry *e)
{
	if (s->fence.board && e->version >= s->fence.board->pinned)
		return false;
	s->fence.collected = max_u64(s->fence.collected, e->version);
	return true;
}
