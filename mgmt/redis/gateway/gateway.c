/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/gateway.h"

#include "mgmt/redis/gateway/execution/direct.h"
#include "replication/core/time_units.h"

void gateway_init(struct gateway *g, struct backend *backend, uint64_t seed)
{
	list_init(&g->alarms.waiting);
	g->queues = (struct queues) { .backend = backend,
				      .alarms = &g->alarms,
				      .budget = &g->budget,
				      .timeout_ns = g->settings.timeout_ms * NSEC_PER_MSEC,
				      .by_name.seed = seed };
	g->flush_queues = g->queues;
	queue_init_all(&g->queues);
	queue_init_all(&g->flush_queues);
	list_init(&g->flushes);
	executor_init(&g->executor, &g->queues, g->settings.query_bytes);
	acl_init(&g->acl, seed);
	pubsub_init(&g->pubsub, &g->queues, seed);
	sentinel_init(g);
	contact_init(&g->contact);
	drain_init(&g->drain);
	cache_init(&g->scripts, seed);
	pthread_mutex_init(&g->bookmarks.lock, NULL);
	library_init(g);
	logs_init(g);
	list_init(&g->convoys);
	throttle_init(&g->throttle);
	list_init(&g->connections);
	list_init(&g->ready);
	list_init(&g->later);
	list_init(&g->at_barrier);
	flush_gate_init(&g->flush_gate);
	list_init(&g->notified);
	list_init(&g->unauthenticated);
	g->memory.limit = g->settings.memory_bytes;
	g->started_ns = g->alarms.now_ns;
	group_join(&g->alone, g);
	g->random = text_hash(text_of("lots"), seed);
}

bool gateway_is_idle(const struct gateway *g)
{
	return list_is_empty(&g->connections) && g->queues.by_name.count == 0;
}

void gateway_free(struct gateway *g)
{
	must(gateway_is_idle(g));
	alarm_stop(&g->contact.alarm);
	alarm_stop(&g->drain.alarm);
	alarm_stop(&g->throttle.pause);
	alarm_stop(&g->flush_gate.poll);
	bookmarks_free(&g->bookmarks);
	interpreter_free(g->interpreter);
	cache_free(&g->scripts);
	logs_free(&g->logs);
	sentinel_free(g);
	pubsub_free(&g->pubsub);
	acl_free(&g->acl);
	executor_free(&g->executor);
	queue_free_all(&g->queues);
	queue_free_all(&g->flush_queues);
}

static size_t eviction_rank(const struct connection *c)
{
	const struct account *all = &c->gateway->memory;
	size_t bytes = c->account.bytes + c->out.shared_bytes;

	return bytes + (bytes > all->share && drain_is_stalled(c) ? all->bytes : 0);
}

void gateway_evict(struct gateway *g)
{
	group_share_memory(g);
	while (g->memory.bytes > g->memory.limit) {
		struct connection *victim = NULL;
		size_t bytes = g->memory.bytes;

		LIST_FOREACH (link, &g->connections) {
			struct connection *c = CONTAINER(link, struct connection, link);

			if (c->is_killed)
				bytes -= c->account.bytes; /* freed when its commands complete */
			else if (!victim || eviction_rank(c) > eviction_rank(victim))
				victim = c;
		}
		if (!victim || bytes <= g->memory.limit)
			return;
		g->count.evicted++;
		connection_kill(victim);
	}
}

static void advance_ready(struct gateway *g)
{
	while (!list_is_empty(&g->ready))
		connection_advance(CONTAINER(g->ready.next, struct connection, turn));
}

void gateway_run(struct gateway *g)
{
	g->memory.share = g->memory.limit / 8 / max_u32(g->connection_count, 1);
	alarm_run(&g->alarms);
	acl_refresh_for_bus(g);
	list_join(&g->ready, &g->later);
	direct_wake(g);
	advance_ready(g);
	budget_begin_turn(&g->budget);
	do {
		advance_ready(g);
		census_run(&g->pubsub.census);
		bus_run(&g->pubsub.bus);
		executor_run(&g->executor);
		if (g->is_flushing)
			queue_run(&g->flush_queues);
		queue_run(&g->queues);
	} while (!list_is_empty(&g->ready));
	throttle_run(&g->throttle, &g->alarms);
	meter_end_turn(g);
}

uint64_t gateway_due_ns(const struct gateway *g)
{
	const bool has_connections = !list_is_empty(&g->ready) || !list_is_empty(&g->later);
	const bool has_keys = queue_is_due(&g->queues) || queue_is_due(&g->flush_queues);
	const bool has_commands = direct_is_due(g) || executor_is_due(&g->executor);

	if (has_connections || has_keys || has_commands || budget_is_spent(&g->budget))
		return 0;
	return min_u64(alarm_next_ns(&g->alarms), bus_due_ns(&g->pubsub.bus));
}

bool gateway_is_listening(const struct gateway *g)
{
	return g->drain.stage != DRAIN_ALL && !(g->cut_off && g->acl.asked_ns != 0);
}

uint64_t gateway_used_bytes(struct gateway *g)
{
	return backend_facts(g->queues.backend, 0).store_bytes + g->memory.bytes +
	       group_other_bytes(g);
}

struct cache *gateway_scripts(const struct gateway *g)
{
	return &g->group->member[0]->scripts;
}

uint64_t gateway_random(struct gateway *g)
{
	g->random += 0x9e3779b97f4a7c15ull;
	return text_hash(text_of("lot"), g->random);
}
