/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/gateway/gateways.h"

#include <stdlib.h>

#include "mgmt/common/liveness.h"
#include "mgmt/redis/server/cluster.h"
#include "tests/gateway/network.h"
#include "tests/gateway/nodes.h"
#include "tests/gateway/system.h"

void __wrap_local_store_follow(struct local_store *s, const struct control_region *control);
bool __wrap_liveness_is_held(const struct control_liveness *l, uint16_t worker, int32_t thread_id);

struct process {
	struct config config;
	struct gateway gateway;
	struct backend backend;
	struct local_mapping mapping;
};

static struct process processes[RUN_NODES];
static uint8_t running, paused; /* a count and a bitmap */

/* ---- the local node ---- */

int local_node_init(struct local_node *n, const struct config *config, struct problem *p)
{
	static struct control_region control;

	(void)p;
	*n = (struct local_node) { .config = config, .control = &control };
	return 0;
}

/* The network ignores the addresses. */
void local_node_endpoints(struct local_node *n, struct endpoint ret_endpoint[NODES_MAX])
{
	(void)n;
	for (uint16_t i = 0; i < NODES_MAX; i++)
		ret_endpoint[i] =
			(struct endpoint) { .ip = i < RUN_NODES, .port = i, .gateway = true };
}

struct backend_facts local_node_facts(struct local_node *n, uint64_t since_ns, uint64_t now_ns)
{
	(void)since_ns;
	(void)now_ns;
	return (struct backend_facts) { .raft = plan.raft, .node = (uint32_t)n->config->node_id };
}

/* gateways_enter() maps the stores, and only those of a running node. */
void __wrap_local_store_follow(struct local_store *s, const struct control_region *control)
{
	(void)s;
	(void)control;
}

bool __wrap_liveness_is_held(const struct control_liveness *l, uint16_t worker, int32_t thread_id)
{
	(void)l;
	(void)worker;
	(void)thread_id;
	return true;
}

/* ---- the processes ---- */

struct gateway *gateways_enter(uint8_t index)
{
	struct process *p = &processes[index];

	if ((paused >> index & 1) || nodes_is_paused(index))
		return NULL;
	system_enter(index);
	cluster_read_clocks(&p->gateway.alarms);
	p->gateway.alarms.unix_us = (int64_t)(RUN_UNIX_MS * 1000 + nodes_now_ns() / 1000);
	if (plan.direct_reads)
		nodes_map(index, &p->mapping);
	return &p->gateway;
}

static void open_process(uint8_t index)
{
	struct process *p = &processes[index];
	struct problem problem;

	memset(p, 0, sizeof(*p));
	p->config.node_id = index;
	p->config.redis_threads = 1;
	p->config.redis_memory_bytes = 64u << 10; /* so that cached values are displaced */
	p->config.cluster_reads = plan.is_virtual ? CONFIG_READS_CONFIRMED : CONFIG_READS_LEASE;
	system_enter(index);
	p->gateway.settings = (struct settings) { .timeout_ms = plan.timeout_ms,
						  .script_ms = 250,
						  .connections_max = 100,
						  .commands_max = 1024,
						  .query_bytes = 2u << 20,
						  .output_bytes = 4u << 20,
						  .memory_bytes = 64u << 20 };
	must(cluster_open(&p->backend, &p->config, 0, &p->gateway.alarms, &problem) == 0);
	p->backend.store.mapping = &p->mapping;
	for (enum cluster_handle h = 0; h < CLUSTER_HANDLES; h++)
		network_attach(p->backend.handle[h], RUN_NODES + index);
	gateway_init(gateways_enter(index), &p->backend, rng_mix(plan.seed) + index);
	acl_refresh(&p->gateway);
}

void gateways_begin(void)
{
	for (running = 0; running < plan.gateways; running++)
		open_process(running);
}

void gateways_end(void)
{
	for (; running > 0; running--) {
		struct process *p = &processes[running - 1];

		system_enter((uint8_t)(running - 1));
		totals.transactions += p->gateway.executor.count.transactions;
		totals.direct_reads += p->gateway.count.direct[BACKEND_DIRECT_OK];
		gateway_free(&p->gateway);
		for (enum cluster_handle h = 0; h < CLUSTER_HANDLES; h++) {
			network_detach(p->backend.handle[h]);
			cairn_close(p->backend.handle[h]);
		}
		value_cache_clear(&p->backend.store.cache);
		free(p->backend.store.scratch);
	}
}

void gateways_pause(uint8_t gateways)
{
	paused = gateways;
}

/* A gateway runs only when loop.c would wake it, so work that it fails to schedule never ends. */
static void iterate(struct process *p)
{
	struct gateway *g = &p->gateway;
	bool has_events = !list_is_empty(&g->notified);

	for (enum cluster_handle h = 0; h < CLUSTER_HANDLES; h++) {
		p->backend.readable[h] = network_is_readable(p->backend.handle[h]);
		has_events |= p->backend.readable[h];
	}
	if (!has_events && gateway_due_ns(g) > g->alarms.now_ns &&
	    cluster_sleep_ns(&p->backend) > 0)
		return;
	while (list_take(&g->notified))
		;
	cluster_receive(&p->backend);
	gateway_run(g);
	cluster_send(&p->backend, has_events);
	gateway_evict(g);
}

void gateways_step(void)
{
	for (uint8_t i = 0; i < running; i++)
		if (gateways_enter(i))
			iterate(&processes[i]);
}

const char *gateways_unready(void)
{
	for (const struct process *p = processes; p < processes + running; p++)
		if (p->gateway.acl.asked_ns == 0)
			return "a gateway has not loaded its users";
	return NULL;
}

static const char *leftover(const struct process *p)
{
	const struct gateway *g = &p->gateway;
	const struct executor *e = &g->executor;

	if (!gateway_is_idle(g))
		return "a gateway keeps a connection or a key's queue";
	if (g->memory.bytes != 0 || g->in_flight_bytes != 0 || e->items.bytes != 0)
		return "a gateway keeps memory for its clients";
	if (g->queues.active != 0 || g->queues.large_bytes != 0)
		return "a gateway's queues keep capacity";
	for (uint32_t i = 0; i < EXECUTOR_LANES; i++)
		if (e->gates.count != 0 || e->lane[i].load != 0)
			return "a gateway's executor keeps a gate or capacity";
	if (!list_is_empty(&g->convoys) || !list_is_empty(&g->throttle.waiting))
		return "a gateway keeps a waiting script";
	for (enum cluster_handle h = 0; h < CLUSTER_HANDLES; h++)
		if (p->backend.open[h] != 0)
			return "a gateway keeps an operation open";
	return NULL;
}

const char *gateways_leftover(void)
{
	const char *what = NULL;

	for (const struct process *p = processes; p < processes + running && !what; p++)
		what = leftover(p);
	return what;
}
