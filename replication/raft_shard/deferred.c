/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/raft_shard/deferred.h"

#include "replication/raft_shard/raft_shard_priv.h"

/* An update must not take effect long after its client has given up. */
#define EXPIRY_ELECTIONS 20u

static struct deferred_update *update_at(struct deferred_queue *q, uint32_t position)
{
	return &q->update[(q->first + position) % DEFERRED_UPDATES_MAX];
}

void deferred_remove(struct replica *r)
{
	struct deferred_queue *q = &raft_shard_of(r)->deferred;

	must(q->count != 0);
	q->first = (q->first + 1) % DEFERRED_UPDATES_MAX;
	q->count--;
	q->unopposed -= q->unopposed != 0;
}

void deferred_remove_expired(struct replica *r)
{
	struct deferred_queue *q = &raft_shard_of(r)->deferred;

	while (q->count != 0 && update_at(q, 0)->expires_ns <= r->now_ns)
		deferred_remove(r);
}

void deferred_add(struct replica *r, struct request_id request_id, const uint8_t *data,
		  uint32_t bytes)
{
	struct deferred_queue *q = &raft_shard_of(r)->deferred;
	struct deferred_update *u;

	if (q->count == DEFERRED_UPDATES_MAX || bytes > sizeof(u->data))
		return;
	for (uint32_t i = 0; i < q->count; i++) {
		const struct request_id queued = update_at(q, i)->request_id;

		if (queued.client == request_id.client && queued.request == request_id.request)
			return;
	}
	u = update_at(q, q->count++);
	u->request_id = request_id;
	u->expires_ns = r->now_ns + EXPIRY_ELECTIONS * r->config.raft.election_ns;
	u->bytes = bytes;
	memcpy(u->data, data, bytes);
}

const struct deferred_update *deferred_oldest(const struct replica *r)
{
	struct deferred_queue *q = &raft_shard_of(r)->deferred;

	return q->count != 0 ? update_at(q, 0) : NULL;
}

bool deferred_has_turn(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);

	return rs->deferred.unopposed != 0 || rs->deferred.served_index != raft_last(rs->raft);
}

/* Every update of the leader's own clients is retried within one interval. */
void deferred_tick(struct replica *r, bool may_proceed)
{
	struct deferred_queue *q = &raft_shard_of(r)->deferred;

	if (!may_proceed || deferred_has_turn(r)) {
		q->yield_ends_ns = 0;
	} else if (q->yield_ends_ns == 0) {
		q->yield_ends_ns = r->now_ns + pending_interval_ns(r);
	} else if (r->now_ns >= q->yield_ends_ns) {
		q->yield_ends_ns = 0;
		q->unopposed = q->count;
	}
}
