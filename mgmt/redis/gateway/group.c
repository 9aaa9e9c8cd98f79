/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/group.h"

#include "mgmt/redis/gateway/gateway.h"

void group_join(struct group *group, struct gateway *g)
{
	must(group->count < BACKEND_THREADS_MAX);
	group->member[group->count++] = g;
	group->sample.ns = g->alarms.now_ns;
	g->group = group;
	logs_join(&g->logs, &group->member[0]->logs);
}

void group_lock(struct gateway *g)
{
	if (g->group->pause_others)
		g->group->pause_others(g->group, true);
}

void group_unlock(struct gateway *g)
{
	if (g->group->pause_others)
		g->group->pause_others(g->group, false);
}

size_t group_other_bytes(const struct gateway *g)
{
	size_t bytes = 0;

	GROUP_FOREACH (m, g)
		if (m != g)
			bytes += atomic_load_explicit(&m->reported_bytes, memory_order_relaxed);
	return bytes;
}

void group_share_memory(struct gateway *g)
{
	size_t total = g->settings.memory_bytes;

	if (g->group->count == 1)
		return;
	atomic_store_explicit(&g->reported_bytes, g->memory.bytes, memory_order_relaxed);
	g->memory.limit =
		max_u64(total / g->group->count, total - min_u64(total, group_other_bytes(g)));
}

static bool evict_unauthenticated(struct gateway *g)
{
	struct connection *oldest = NULL;

	GROUP_FOREACH (m, g) {
		if (list_is_empty(&m->unauthenticated))
			continue;
		struct connection *c =
			CONTAINER(m->unauthenticated.next, struct connection, unauthenticated);

		if (!oldest || c->id < oldest->id)
			oldest = c;
	}
	if (!oldest)
		return false;
	g->count.evicted++;
	connection_kill(oldest);
	return true;
}

struct gateway *group_admit(struct gateway *g, uint32_t extra)
{
	struct gateway *best = g;
	uint64_t count = 0;

	GROUP_FOREACH (m, g) {
		count += m->connection_count;
		if (!m->cut_off && m->connection_count < best->connection_count)
			best = m;
	}
	if (count < g->settings.connections_max || evict_unauthenticated(g) ||
	    count < g->settings.connections_max + extra)
		return best;
	g->count.rejected++;
	return NULL;
}
