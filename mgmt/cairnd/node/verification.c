/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/verification.h"

#include <sys/mman.h>

#include "mgmt/cairnd/cluster/cluster_priv.h"
#include "mgmt/cairnd/monitoring/region.h"
#include "mgmt/cairnd/node/monitor.h"
#include "mgmt/os/clock.h"

static void attach(struct verification *v, const struct config *config, int pid)
{
	if (v->region && v->region->pid == pid)
		return;
	if (v->region)
		munmap(v->region, v->region_bytes);
	memset(v->worker, 0, sizeof(v->worker));
	v->region = region_map(config, CTL_FILE_VERIFY, (struct region_owner) { VERIFY_MAGIC, pid },
			       &v->region_bytes);
	if (v->region && (v->region->worker_count > WORKERS_MAX ||
			  v->region_bytes != verify_region_bytes(v->region->worker_count))) {
		munmap(v->region, v->region_bytes);
		v->region = NULL;
	}
}

const struct verify_status *verification_look(struct verification *v, const struct config *config,
					      int pid)
{
	attach(v, config, pid);
	if (!v->region)
		return NULL;
	v->total = (struct verify_status) { .verified_ns = UINT64_MAX };
	for (uint32_t i = 0; i < v->region->worker_count; i++) {
		const struct verify_slot *slot = &v->region->worker[i];
		struct verify_status status;
		uint32_t version;

		if (seqlock_read(&slot->status_seq, slot->status, &status, sizeof(status),
				 &version))
			v->worker[i] = status;
		if (v->worker[i].verified_ns == 0)
			return NULL; /* the worker is still starting */
		v->total.verified_ns = min_u64(v->total.verified_ns, v->worker[i].verified_ns);
		v->total.differing += v->worker[i].differing;
		v->total.passes += v->worker[i].passes;
		v->total.keys += v->worker[i].keys;
		v->total.suspects |= v->worker[i].suspects;
	}
	return &v->total;
}

static bool is_witness(const struct api_view *view)
{
	return view->service->state.node[view->service->node].want == WANT_WITNESS;
}

uint8_t verification_suspects(const struct api_view *view)
{
	uint32_t suspects = view->verify ? view->verify->suspects : 0;

	if (!view->service)
		return 0;
	/* A Hermes witness has no shards, so it learns of an alarm from the other daemons. */
	for (uint8_t n = 0; n < NODES_MAX && view->monitor && is_witness(view); n++)
		suspects |= view->monitor->node[n].suspects;
	return (uint8_t)(suspects & ((1u << NODES_MAX) - 1));
}

bool verification_is_outvoted(const struct api_view *view)
{
	uint8_t suspects = verification_suspects(view);

	if (suspects == 0 || !cluster_in(suspects, view->service->node))
		return false;
	/* With the Raft engine, a node that is down remains a member. */
	struct cluster_look look = api_look(view);

	return (cluster_living(&look) & ~suspects) != 0;
}

bool verification_warning(const struct api_view *view, struct problem *p)
{
	char names[NODES_MAX * (NODE_TEXT_BYTES + 2)] = "", name[NODE_TEXT_BYTES];
	uint8_t suspects = verification_suspects(view);
	size_t at = 0;

	if (suspects == 0)
		return false;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (cluster_in(suspects, n))
			at += (size_t)snprintf(names + at, sizeof(names) - at, "%s%s",
					       at ? ", " : "",
					       cluster_node_text(&view->service->state, n, name));
	if (raft_bits(suspects) == 1)
		problem_set(p, PROBLEM_REPLICAS_DIFFER,
			    "the data on %s differs from the other replicas", names);
	else
		problem_set(p, PROBLEM_REPLICAS_DIFFER,
			    "the replicas differ, and the data on any of these may be wrong: %s",
			    names);
	return true;
}

void verification_add_events(struct verification *v, const struct api_view *view,
			     struct events *events)
{
	uint8_t suspects = verification_suspects(view), *reported = &v->reported;
	char text[EVENTS_TEXT_BYTES], name[NODE_TEXT_BYTES], code[16];

	if (!view->service || !view->verify || !view->region)
		return;
	/* A dataplane that has just started has not heard of the alarm yet. */
	if (!is_witness(view) && view->verify->passes < view->region->shard_count)
		suspects |= *reported;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		bool differs = cluster_in(suspects, n);

		if (differs == cluster_in(*reported, n))
			continue;
		cluster_node_text(&view->service->state, n, name);
		if (differs)
			snprintf(text, sizeof(text),
				 "%s the data on %s differs from other replicas",
				 problem_code(PROBLEM_REPLICAS_DIFFER, code), name);
		else
			snprintf(text, sizeof(text), "the data on %s no longer differs", name);
		events_add(events, clock_unix_ns(), differs ? "replicas_differ" : "replicas_equal",
			   n, text);
		events_log(events);
	}
	*reported = suspects;
}
