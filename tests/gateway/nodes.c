/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/gateway/nodes.h"

#include "dataplane/client/handle/client_priv.h"
#include "dataplane/client/handle/direct.h"
#include "tests/gateway/network.h"
#include "tests/gateway/system.h"
#include "tests/unit/dataplane/service_rig.h"

#define RESOLVER_TIMEOUT_NS (200 * MS)

static struct cairn *resolver[RUN_NODES];

static void report_lock(void *context, const struct abandoned_lock *lock)
{
	uint8_t node = (uint8_t)((struct cairn **)context - resolver);

	system_enter(node);
	txn_resolve(client_coordinator(resolver[node]), lock, node, client_clock_ns());
	resolver[node]->unsent = true;
}

void nodes_restart(uint8_t node)
{
	static const char *const only[RUN_NODES] = { "gw:127.0.0.1:1", ",gw:127.0.0.1:1",
						     ",,gw:127.0.0.1:1" };
	const struct cairn_options options = { .endpoints = only[node],
					       .preferred_server = node,
					       .timeout_ns = RESOLVER_TIMEOUT_NS };

	if (resolver[node])
		return;
	run_trace("node %u starts", node);
	system_enter(node);
	must(direct_connect(&options, NULL, &resolver[node]) == 0);
	network_attach(resolver[node], node);
	start(node, 0);
}

static void close_resolver(uint8_t node)
{
	network_detach(resolver[node]);
	cairn_close(resolver[node]);
	resolver[node] = NULL;
}

void nodes_crash(uint8_t node)
{
	if (!resolver[node])
		return;
	run_trace("node %u crashes", node);
	totals.crashes++;
	stop(node);
	close_resolver(node);
}

void nodes_begin(void)
{
	make_rig_of(plan.raft ? ENGINE_RAFT : ENGINE_HERMES, RUN_NODES, 0, plan.workers, false);
	for (uint8_t n = 0; n < RUN_NODES; n++) {
		struct worker_config *config = &rig.node[n].config;

		config->seed = rng_mix(plan.seed + n);
		config->membership.seed = rng_mix(config->seed);
		config->store.keys_max = 2048;
		config->store.blob_bytes = 2 << 20;
		config->sessions_max = 32;
		config->session_window = 64;
		config->sweep_ns = 100 * MS;
		config->wall_ms = system_unix_ms;
		config->reader_ns = system_uptime_ns;
		config->report_lock = report_lock;
		config->resolver_context = &resolver[n];
		config->confirm = plan.is_virtual ? &rig.node[n].confirm : NULL;
		config->lock_timeout_ns = 20 * MS;
		nodes_restart(n);
	}
}

void nodes_end(void)
{
	for (uint8_t n = 0; n < RUN_NODES; n++)
		close_resolver(n);
	end_rig();
}

void nodes_step(void)
{
	struct cairn_result result;

	turn(TURN_NS);
	for (uint8_t n = 0; n < RUN_NODES; n++) {
		system_enter(n);
		if (resolver[n] && !nodes_is_paused(n) &&
		    (network_is_readable(resolver[n]) || cairn_sleep_ns(resolver[n]) == 0))
			must(cairn_poll(resolver[n], &result, 1) == 0);
	}
}

void nodes_pause(uint8_t node, bool is_paused)
{
	rig.node[node].is_paused = is_paused;
}

bool nodes_is_paused(uint8_t node)
{
	return rig.node[node].is_paused;
}

void nodes_deafen(uint8_t node, bool is_deaf)
{
	rig.node[node].cut = is_deaf ? UINT8_MAX : 0;
}

uint64_t nodes_now_ns(void)
{
	return rig.now_ns;
}

void nodes_map(uint8_t node, struct local_mapping *ret)
{
	const struct node *n = &rig.node[node];

	ret->offer.shard_count = SHARDS;
	ret->offer.engine = rig.engine;
	for (ret->count = 0; ret->count < rig.workers && n->worker[ret->count]; ret->count++)
		must(store_reader_init(&ret->reader[ret->count],
				       worker_store(n->worker[ret->count]),
				       store_size(&n->config.store)));
}

const char *nodes_unready(void)
{
	return settled((1u << RUN_NODES) - 1) ? NULL : "a node does not serve";
}

const char *nodes_leftover(void)
{
	for (uint32_t i = 0; i < RUN_NODES * rig.workers; i++) {
		struct store *store = worker_store(rig.node[i % RUN_NODES].worker[i / RUN_NODES]);

		for (uint32_t k = store_usage(store).keys_end; k-- > 0;)
			if (store_entry(store, k) && entry_is_locked(store_entry(store, k)))
				return "a key remains locked";
	}
	return NULL;
}
