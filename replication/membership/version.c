/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The cluster version: the newest release whose replicated features the cluster may use. It never
 * falls. The leader raises it once every registered node runs a newer release. An absent node holds
 * it back, because that node may return with an older release than it last reported.
 */
#include "replication/membership/membership_priv.h"

uint8_t membership_version(const struct membership_state *s)
{
	return s->version != 0 ? s->version : RELEASE_0_3_0;
}

uint8_t version_own_release(const struct membership *m)
{
	return m->config.release != RELEASE_UNKNOWN ? m->config.release : RELEASE_CURRENT;
}

/* Returns the oldest release among the registered nodes, or RELEASE_UNKNOWN if one is absent. */
static uint8_t oldest_release(const struct membership *m)
{
	uint8_t oldest = version_own_release(m);

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (m->agreed.node[n].want == WANT_NONE || n == m->config.node)
			continue;
		if (!watch_alive(m, n))
			return RELEASE_UNKNOWN;
		oldest = (uint8_t)min_u32(oldest, m->peer[n].release);
	}
	return oldest;
}

bool version_plan(struct membership *m)
{
	uint8_t oldest = oldest_release(m);

	if (oldest > membership_version(&m->agreed))
		(m->pending.propose ? &m->pending.state : plan_edit(m))->version = oldest;
	return m->pending.propose;
}
