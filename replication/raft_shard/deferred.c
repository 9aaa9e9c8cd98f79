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

const struct deferred_update *deferred_next(const struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct deferred_queue *q = &rs->deferred;

	return q->count != 0 && q->served_index != raft_last(rs->raft) ? update_at(q, 0) : NULL;
}
