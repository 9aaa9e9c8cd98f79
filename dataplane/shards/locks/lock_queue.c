/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/shards/shards.h"
#include "replication/core/time_units.h"
#include "replication/replica_inspect.h"

#define WAIT_RETRANSMITS 4u /* well before a client fails over */

static uint64_t wait_ns(const struct shards *s)
{
	return WAIT_RETRANSMITS * s->base->config.retransmit_ns;
}

/* How long lock requests wait after an unlock for an update that may turn out to change nothing. */
static uint64_t turn_ns(const struct shards *s)
{
	return s->base->config.retransmit_ns / 2;
}

/* ---- wanted keys ----------------------------------------------------------------------------- */

static struct wanted_key *find_wanted(struct lock_queue *q, uint64_t hash)
{
	for (uint32_t i = 0; i < q->wanted_count; i++)
		if (q->wanted[i].hash == hash)
			return &q->wanted[i];
	return NULL;
}

/* Returns NULL if the table is full. */
static struct wanted_key *want(struct shards *s, const struct entry *e)
{
	struct lock_queue *q = &s->lock_queue;
	struct wanted_key *w = find_wanted(q, e->hash);

	if (!w && q->wanted_count == LOCK_QUEUE_KEYS_MAX)
		return NULL;
	if (!w) {
		w = &q->wanted[q->wanted_count++];
		*w = (struct wanted_key) { .hash = e->hash };
	}
	w->entry = e;
	w->end_ns = s->base->now_ns + wait_ns(s) + turn_ns(s);
	s->locks.blocked_ns = s->base->now_ns;
	s->locks.active = true;
	return w;
}

void lock_queue_announce(struct shards *s, uint16_t shard, const struct entry *e)
{
	const struct wire_message m = { WIRE_WAITING, .key_bytes = e->key_bytes, .key = e->blob };
	struct wanted_key *w = want(s, e);

	if (!w || (w->announced_ns != 0 && s->base->now_ns < w->announced_ns + turn_ns(s)))
		return;
	w->announced_ns = s->base->now_ns;
	tx_peers(s->tx, shard, replica_progress(s->base->replica[shard]).peers & s->nodes, &m);
}

void lock_queue_on_waiting(struct shards *s, const struct wire_message *m)
{
	const struct entry *e = store_find(s->store, store_hash(s->store, m->key, m->key_bytes),
					   m->key, m->key_bytes);

	if (e)
		(void)want(s, e);
}

/* Returns false once the key has changed after an unlock, or the updates have had their time. */
static bool is_still_wanted(const struct shards *s, struct wanted_key *w)
{
	const struct entry *e = w->entry;

	if (e->hash != w->hash || s->base->now_ns >= w->end_ns)
		return false;
	if (entry_is_locked(e)) {
		w->unlocked = (struct op_ts) { 0, 0 };
		return true;
	}
	if (w->unlocked.version == 0)
		w->unlocked = entry_ts(e);
	if (entry_is_settled(e))
		w->end_ns = min_u64(w->end_ns, s->base->now_ns + turn_ns(s));
	return op_ts_same(w->unlocked, entry_ts(e));
}

/* ---- waiting requests ------------------------------------------------------------------------ */

static bool is_waiting(const struct lock_queue *q, const struct wire_header *h,
		       const struct keyed_message *in)
{
	for (const struct lock_waiter *w = q->waiters; w < q->waiters + q->waiter_count; w++)
		if (w->id == in->m.id && w->hash == in->hash && w->header.session == h->session)
			return true;
	return false;
}

static bool has_waiting_update(const struct lock_queue *q, uint64_t hash)
{
	for (const struct lock_waiter *w = q->waiters; w < q->waiters + q->waiter_count; w++)
		if (w->hash == hash && !w->is_lock)
			return true;
	return false;
}

/* The client needs the refusal before its timeout, or it would report an unknown outcome. */
static void add(struct shards *s, const struct client_addr *from, const struct wire_header *h,
		const struct keyed_message *in, bool is_lock)
{
	struct lock_waiter *w = &s->lock_queue.waiters[s->lock_queue.waiter_count++];
	uint64_t limit_ns =
		in->m.patience_ms != 0 ? (in->m.patience_ms - 1u) * NSEC_PER_MSEC / 4 : UINT64_MAX;

	s->lock_queue.lock_count += is_lock;
	w->header = *h;
	w->from = *from;
	w->hash = in->hash;
	w->id = in->m.id;
	w->end_ns = s->base->now_ns + min_u64(limit_ns, wait_ns(s));
	w->is_lock = is_lock;
	w->bytes = wire_message_bytes(&in->m);
	must(w->bytes <= sizeof(w->data));
	wire_message_encode(w->data, &in->m);
}

static bool screens_lock(struct shards *s, const struct client_addr *from,
			 const struct wire_header *h, const struct keyed_message *in)
{
	struct lock_queue *q = &s->lock_queue;
	struct edit edit = edit_of(&in->m);

	if (!edit_locks(&edit) || !find_wanted(q, in->hash))
		return false;
	if (q->lock_count < LOCK_QUEUE_REQUESTS_MAX / 2 &&
	    q->waiter_count < LOCK_QUEUE_REQUESTS_MAX)
		add(s, from, h, in, true);
	return true;
}

/* An update with a large value keeps polling, because nothing here would retain its payload. */
static bool screens_update(struct shards *s, const struct client_addr *from,
			   const struct wire_header *h, const struct keyed_message *in)
{
	const struct entry *e = store_find(s->store, in->hash, in->m.key, in->m.key_bytes);
	struct lock_queue *q = &s->lock_queue;

	if (e && entry_is_locked(e)) {
		lock_queue_announce(s, h->shard, e);
		lock_monitor_blocks(s, e);
	} else if (!has_waiting_update(q, in->hash)) {
		return false;
	}
	if (q->waiter_count == LOCK_QUEUE_REQUESTS_MAX || (in->m.flags & WIRE_META))
		return false;
	add(s, from, h, in, false);
	return true;
}

bool lock_queue_screens(struct shards *s, const struct client_addr *from,
			const struct wire_header *h, const struct keyed_message *in)
{
	const struct wire_message *m = &in->m;

	if (s->lock_queue.delivers || !wire_is_operation(m->type) || m->type == WIRE_GET ||
	    m->type == WIRE_SCAN || lock_is_record(m->key, m->key_bytes) ||
	    !replica_client(s->base->replica[h->shard], h->session).known)
		return false;
	if (is_waiting(&s->lock_queue, h, in))
		return true;
	return (lock_is_step(m) ? screens_lock : screens_update)(s, from, h, in);
}

static bool may_run(struct shards *s, const struct lock_waiter *w, const struct wire_message *m)
{
	const struct entry *e;

	if (s->base->now_ns >= w->end_ns)
		return true;
	if (w->is_lock)
		return !find_wanted(&s->lock_queue, w->hash);
	e = store_find(s->store, w->hash, m->key, m->key_bytes);
	return !e || !entry_is_locked(e);
}

uint32_t lock_queue_poll(struct shards *s)
{
	struct lock_queue *q = &s->lock_queue;
	uint32_t count = q->waiter_count, kept = 0;

	for (uint32_t i = q->wanted_count; i-- > 0;)
		if (!is_still_wanted(s, &q->wanted[i]))
			q->wanted[i] = q->wanted[--q->wanted_count];
	q->delivers = true;
	for (uint32_t i = 0; i < count; i++) {
		const struct lock_waiter *w = &q->waiters[i];
		struct keyed_message in = { .hash = w->hash };

		wire_message_restore(w->data, WIRE_REQUEST, &in.m);
		if (!may_run(s, w, &in.m)) {
			if (kept++ != i)
				q->waiters[kept - 1] = *w;
			continue;
		}
		q->lock_count -= w->is_lock;
		if (!s->base->apart)
			s->base->count.drop_no_room +=
				!deliver_request(s, &w->from, &w->header, &in, false);
	}
	q->delivers = false;
	q->waiter_count = kept;
	return count - kept;
}

uint64_t lock_queue_deadline_ns(const struct lock_queue *q)
{
	uint64_t deadline_ns = UINT64_MAX;

	for (uint32_t i = 0; i < q->wanted_count; i++)
		deadline_ns = min_u64(deadline_ns, q->wanted[i].end_ns);
	for (uint32_t i = 0; i < q->waiter_count; i++)
		deadline_ns = min_u64(deadline_ns, q->waiters[i].end_ns);
	return deadline_ns;
}
