/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/raft_shard/verdict.h"

uint32_t verdict_next_slot(const struct session_table *t)
{
	uint32_t oldest = 0;

	for (uint32_t i = 0; i < t->count; i++) {
		if (t->list[i].client == 0)
			return i;
		if (t->list[i].used_ns < t->list[oldest].used_ns)
			oldest = i;
	}
	return oldest;
}

struct session *verdict_open_session(struct session_table *t, uint64_t *dropped,
				     const struct command *c, uint64_t index)
{
	const struct session *victim = &t->list[verdict_next_slot(t)];
	const bool evicts = victim->client != 0;
	const uint64_t request = c->request_id.request;
	const uint64_t first = request - (c->back < request ? c->back : 0);
	struct session *s;
	bool evicted;

	if (evicts)
		*dropped = max_u64(*dropped, victim->used_ns);
	s = session_open(t, c->request_id.client, first, index, &evicted);
	must(s == victim && evicted == evicts);
	s->id = index;
	return s;
}
