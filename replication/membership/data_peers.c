/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/membership/data_peers.h"

#include "replication/membership/membership_priv.h"

/*
 * With Hermes, a node that is being removed receives no writes once it has left the view. With
 * Raft, it keeps replicating until it has left every shard, and the state lists it until then.
 */
static bool may_hold_data(const struct membership_state *s, uint8_t node)
{
	if (s->node[node].want != WANT_DATA)
		return false;
	return s->engine == ENGINE_RAFT || !(s->node[node].flags & MEMBER_LEAVING) ||
	       membership_has(s->members, node);
}

bool membership_has_data_peers(const struct membership_state *s, uint8_t node)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (n != node && may_hold_data(s, n))
			return true;
	return false;
}
