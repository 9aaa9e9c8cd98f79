/* SPDX-License-Identifier: Apache-2.0 */
/*
 * In other seeds the load ends before anybody asks whether all nodes are back. Here it goes on
 * until the node that was away has returned, and that must not take for ever (L-RETURN).
 */
#include "tests/sim/sim.h"

#include "replication/replica_inspect.h"

/* copies: engine raft: it does not follow the log of some shard yet. */
static bool copies(struct sim *s, uint8_t node)
{
	for (uint16_t shard = 0; sim_is_raft(s) && shard < s->plan.shards; shard++)
		if (replica_status(sim_node_replica(s, node, shard)).copying ||
		    sim_node_applied(s, node, shard) + s->plan.service.entries_max / 2 <
			    sim_raft_committed(s->rafts, shard + 1u))
			return true;
	return false;
}

void sim_return_look(struct sim *s)
{
	uint64_t started_ns = 0;
	uint32_t away = SIM_NONE;

	if (s->plan.return_ns == 0 || s->phase != PHASE_FAULTS || s->crashes == 0)
		return;
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (!s->node[n].up)
			return;
		started_ns = max_u64(started_ns, s->node[n].ready_ns);
		if (!sim_view_member(s, n) || copies(s, n))
			away = n;
	}
	s->returned = away == SIM_NONE;
	if (!s->returned && s->now_ns > started_ns + s->plan.return_ns)
		sim_fail(s, FAILURE_STALL,
			 "L-RETURN: node %u is not back after %llu ms in which clients wrote", away,
			 (unsigned long long)(s->plan.return_ns / 1000000));
}
