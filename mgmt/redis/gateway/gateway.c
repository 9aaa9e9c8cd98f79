/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/gateway.h"

void gateway_init(struct gateway *g, struct backend *backend, uint64_t seed)
{
	list_init(&g->alarms.waiting);
	g->queues = (struct queues) { .backend = backend,
				      .alarms = &g->alarms,
				      .timeout_ns = g->settings.timeout_ms * ALARM_MS,
				      .by_name.seed = seed };
	queue_init(&g->queues);
	acl_init(&g->acl, seed);
	pubsub_init(&g->pubsub, &g->queues, seed);
	list_init(&g->connections);
	list_init(&g->ready);
	list_init(&g->later);
	list_init(&g->notified);
	list_init(&g->unauthenticated);
	g->memory.limit = g->settings.memory_bytes;
	g->started_ns = g->sample.ns = g->alarms.now_ns;
	g->random = text_hash(text_of("lots"), seed);
}

bool gateway_is_idle(const struct gateway *g)
{
	return list_is_empty(&g->connections) && g->queues.by_name.count == 0;
}

void gateway_free(struct gateway *g)
{
	must(gateway_is_idle(g));
	pubsub_free(&g->pubsub);
	acl_free(&g->acl);
	queue_free(&g->queues);
}

void gateway_evict(struct gateway *g)
{
	while (g->memory.bytes > g->memory.limit) {
		struct connection *most = NULL;
		size_t bytes = 0;

		LIST_FOREACH (link, &g->connections) {
			struct connection *c = CONTAINER(link, struct connection, link);

			if (c->output_closed)
				continue;
			bytes += c->account.bytes;
			if (!most || c->account.bytes > most->account.bytes)
				most = c;
		}
		if (!most || bytes <= g->memory.limit)
			return;
		g->count.evicted++;
		connection_kill(most);
	}
}

void gateway_run(struct gateway *g)
{
	alarm_run(&g->alarms);
	/* Subscribers send no commands that would trigger a refresh. */
	if (g->pubsub.bus.listens)
		acl_refresh(g);
	list_join(&g->ready, &g->later);
	do {
		while (!list_is_empty(&g->ready))
			connection_advance(CONTAINER(g->ready.next, struct connection, turn));
		bus_run(&g->pubsub.bus);
		queue_run(&g->queues);
	} while (!list_is_empty(&g->ready));
}

uint64_t gateway_due_ns(const struct gateway *g)
{
	const struct queues *q = &g->queues;

	if (!list_is_empty(&g->ready) || !list_is_empty(&g->later) ||
	    (!list_is_empty(&q->ready) && q->active < BACKEND_OPERATIONS_MAX))
		return 0;
	return min_u64(alarm_next_ns(&g->alarms), bus_due_ns(&g->pubsub.bus));
}

bool gateway_can_accept(struct gateway *g)
{
	if (g->connection_count < g->settings.connections_max)
		return true;
	if (list_is_empty(&g->unauthenticated)) {
		g->count.rejected++;
		return false;
	}
	g->count.evicted++;
	connection_kill(CONTAINER(g->unauthenticated.next, struct connection, unauthenticated));
	return true;
}

void gateway_stop(struct gateway *g)
{
	g->stops = true;
	LIST_FOREACH (link, &g->connections)
		connection_end(CONTAINER(link, struct connection, link));
}

uint64_t gateway_used_bytes(struct gateway *g)
{
	return backend_facts(g->queues.backend, 0).store_bytes + g->memory.bytes;
}

uint64_t gateway_random(struct gateway *g)
{
	g->random += 0x9e3779b97f4a7c15ull;
	return text_hash(text_of("lot"), g->random);
}
