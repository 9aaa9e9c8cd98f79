/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/bench/bottleneck.h"

#include "mgmt/cairnctl/bench/report_priv.h"

#define CLIENT_CPU_MAX 0.9
#define FIX_CLIENT     "Raise --threads, or add machines with --clients."
#define FIX_WORKER     "Add workers and shards, or use kernel bypass if the node does not."
#define FIX_NETWORK    "Check the NIC and the switch, or use a faster link."

/* Causes precede their effects: a starved worker is never idle, and a busy one drops frames. */
static const struct rule {
	const char *figure;
	double percent;
	const char *resource, *verb, *object, *fix;
} rules[] = {
	{ "link_percent", 80, "network", "used", "of its link's speed", FIX_NETWORK },
	{ "cpu_wait_percent", 20, "cpu", "waited for a core for", "of the time",
	  "Give the workers dedicated cores, and generate the load elsewhere with --clients." },
	{ "busy_percent", 90, "worker", "found work in", "of its polls", FIX_WORKER },
	{ "dropped_percent", 1, "network", "dropped", "of its frames", FIX_NETWORK },
};

/* The causes that `cairnctl latency` reports. */
static const struct stage {
	const char *cause, *resource, *place, *fix;
} stages[] = {
	{ "disk", "disk", "the disk of", "Use a dedicated SSD with power-loss protection." },
	{ "core", "worker", "the worker of", FIX_WORKER },
	{ "peer", "worker", "the worker of", FIX_WORKER },
	{ "network", "network", "the round trip to", FIX_NETWORK },
};

static json_t *verdict(const json_t *step, const char *resource, json_t *text, const char *fix)
{
	return json_pack("{s:f, s:s, s:o, s:s}", "rate", report_number(step, "rate"), "resource",
			 resource, "text", text, "fix", fix);
}

static const json_t *highest(const json_t *nodes, const char *figure)
{
	const json_t *best = NULL;

	for (size_t i = 0; i < json_array_size(nodes); i++)
		if (report_number(json_array_get(nodes, i), figure) > report_number(best, figure))
			best = json_array_get(nodes, i);
	return best;
}

json_t *bottleneck_find(const json_t *step)
{
	const json_t *slowest = json_object_get(step, "slowest_stage");
	const char *cause = json_string_value(json_object_get(slowest, "cause"));

	if (!json_is_string(json_object_get(step, "saturation")))
		return verdict(step, "none", json_string("The cluster did not saturate."),
			       "Raise or omit --to.");
	if (strcmp(json_string_value(json_object_get(step, "saturation")), "exclusion") == 0)
		return verdict(step, "node", json_string("The cluster excluded a node."),
			       "See cairnctl events for the reason.");
	if (json_object_get(step, "ended_early"))
		return verdict(step, "client", json_string("A load generator ran out of memory."),
			       "Lower --secs, or add machines with --clients.");
	if (report_number(step, "client_cpu") > CLIENT_CPU_MAX)
		return verdict(step, "client",
			       json_sprintf("A load generator used %.0f%% of a core per thread.",
					    100 * report_number(step, "client_cpu")),
			       FIX_CLIENT);
	if (json_object_get(step, "observation_ended_early"))
		return verdict(
			step, "unknown",
			json_string("A load generator ran out of memory during the diagnosis."),
			"Add machines with --clients.");
	if (!json_object_get(step, "nodes"))
		return verdict(step, "unknown",
			       json_string("The nodes responded too slowly to be observed."),
			       "Watch cairnctl top during a run.");
	for (const struct rule *r = rules; r < rules + ARRAY_LEN(rules); r++) {
		const json_t *node = highest(json_object_get(step, "nodes"), r->figure);

		if (report_number(node, r->figure) >= r->percent)
			return verdict(step, r->resource,
				       json_sprintf("Node %.0f %s %.0f%% %s.",
						    report_number(node, "node"), r->verb,
						    report_number(node, r->figure), r->object),
				       r->fix);
	}
	for (const struct stage *s = stages; cause && s < stages + ARRAY_LEN(stages); s++)
		if (strcmp(cause, s->cause) == 0)
			return verdict(
				step, s->resource,
				json_sprintf("The slowest stage of a write was %s node %.0f, "
					     "at %.0f us.",
					     s->place, report_number(slowest, "node"),
					     report_number(slowest, "us")),
				s->fix);
	return verdict(step, "unknown",
		       json_string("No node was at a limit, which suggests the load generators or "
				   "their network."),
		       FIX_CLIENT);
}
