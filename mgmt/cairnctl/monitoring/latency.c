/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/monitoring/latency.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "dataplane/telemetry/latency.h"
#include "mgmt/cairnctl/monitoring/latency_verdict.h"
#include "mgmt/cairnctl/monitoring/status.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/members.h"
#include "mgmt/os/clock.h"
#include "replication/core/time_units.h"

#define WATCH_NS    NSEC_PER_SEC
#define FEW_RECORDS 5u /* fewer may be internal records rather than client writes */
#define STAGE	    "STAGE"

static const char legend[] =
	"\nEach column is measured on its node. Stages show median/99th percentile.\n"
	"  appended   from receiving a write until it is in the next log batch\n"
	"  submitted  from then until the batch is submitted to the disk\n"
	"  durable    from then until the batch is durable\n"
	"  by NODE    from sending the write to NODE until NODE acknowledges it\n"
	"  answered   the whole request, from receipt to response\n"
	"  processor  wait for a CPU each time the worker had work (mean only)\n"
	"  loop       longest poll iteration of the last 15 to 30 seconds, and its cause\n";

/* The measurements of one node. */
struct node_times {
	bool reported; /* false if its cairnd did not respond or has no latency data */
	uint8_t node;
	struct latency stage[LATENCY_STAGES];
	uint64_t waited_us, times, rounds; /* as in the API */
	json_t *loop;			   /* borrowed from the response, or NULL */
};

/* The combined measurements of all queried nodes. */
struct measurement {
	struct node_times *list;
	size_t count;
	json_t *answers;
	const struct node_status *best; /* from the most up-to-date node; empty if there is none */
	bool since_start;		/* the figures cover the time since startup */
	struct latency_verdict verdict;
	bool known; /* the node named in the verdict reported its own measurements */
};

/* ---- responses ------------------------------------------------------------------------------- */

static void read_answer(const json_t *answer, struct node_times *t)
{
	json_t *stages = json_object_get(answer, "stages");
	const json_t *core = json_object_get(answer, "core"), *times;
	const char *us;

	memset(t, 0, sizeof(*t));
	t->reported = json_is_object(stages) && ask_number(answer, CTL_FIELD_NODE) < NODES_MAX;
	if (!t->reported)
		return;
	t->node = (uint8_t)ask_number(answer, CTL_FIELD_NODE);
	for (uint32_t i = 0; i < LATENCY_STAGES; i++) {
		json_t *stage = json_object_get(stages, latency_stage_name((enum latency_stage)i));

		json_object_foreach(stage, us, times)
		{
			latency_add(&t->stage[i], strtoull(us, NULL, 10),
				    (uint64_t)json_integer_value(times));
		}
	}
	t->waited_us = ask_number(core, "waited_us");
	t->loop = json_object_get(answer, "loop");
	t->times = ask_number(core, "times");
	t->rounds = ask_number(core, "rounds");
}

/* Reduce `t` to the change since `before`. This undercounts if the node restarted. */
static void subtract(struct node_times *t, const struct node_times *before)
{
	for (uint32_t i = 0; i < LATENCY_STAGES; i++)
		latency_subtract(&t->stage[i], &before->stage[i]);
	t->waited_us -= min_u64(t->waited_us, before->waited_us);
	t->times -= min_u64(t->times, before->times);
	t->rounds -= min_u64(t->rounds, before->rounds);
}

static uint64_t sent(const struct node_times *t)
{
	uint64_t most = 0;

	for (uint32_t n = 0; n < NODES_MAX; n++)
		most = max_u64(most, latency_count(&t->stage[LATENCY_ACKED + n]));
	return most;
}

/* Count sampled writes on all nodes. With sent_only, count only those sent to peers. */
static uint64_t writes(const struct measurement *l, bool sent_only)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < l->count; i++)
		sum += sent(&l->list[i]) +
		       (sent_only ? 0 : latency_count(&l->list[i].stage[LATENCY_ANSWERED]));
	return sum;
}

/*
 * Mean CPU wait each time the worker had work. A sleeping thread also has idle wakeups, and a
 * spinning thread is rarely rescheduled, so divide by the larger of the two counts.
 */
static uint64_t wait_us(const struct node_times *t)
{
	return t->waited_us / max_u64(1, max_u64(t->times, t->rounds));
}

/* ---- the verdict ----------------------------------------------------------------------------- */

/* The mean, which is 0 only if there are no samples. */
static uint64_t mean(const struct latency *l)
{
	return latency_count(l) == 0 ? 0 : max_u64(1, latency_mean_us(l));
}

/* The node's last gossiped summary, for nodes that were not queried directly. */
static struct latency_node from_gossip(const struct measurement *l, uint8_t node)
{
	const json_t *load = member_status_or_empty(members_at(l->best, node))->load;
	struct latency_node n = { .reported =
					  json_is_object(load) && ask_number(load, "core_us") != 0,
				  .writes = l->since_start ? 0 : ask_number(load, "followed"),
				  .core_us = ask_number(load, "core_us"),
				  .disk_us = ask_number(load, "disk_us"),
				  .wait_us = ask_number(load, "wait_us") };

	for (uint32_t p = 0; p < NODES_MAX; p++)
		n.acked_us[p] = (uint64_t)json_integer_value(
			json_array_get(json_object_get(load, "acked_us"), p));
	return n;
}

/* Prefer a CPU starvation finding: long pauses otherwise look like disk or network time. */
static void blame_processor(struct measurement *l)
{
	struct latency_verdict *v = &l->verdict;
	const json_t *slow;
	size_t i;

	json_array_foreach(l->best->slow, i, slow)
	{
		uint64_t node = ask_number(slow, CTL_FIELD_NODE);

		if (v->cause == LATENCY_NOTHING ||
		    strcmp(ask_text(slow, "cause", ""), "processor") != 0 ||
		    (node != v->node && (node != v->at || v->cause != LATENCY_NETWORK)))
			continue;
		v->cause = node == v->at ? LATENCY_CORE : LATENCY_PEER;
		v->node = (uint8_t)node;
	}
}

static void find_bottleneck(struct measurement *l)
{
	struct latency_node node[NODES_MAX] = { 0 };
	const struct cluster_status *cluster = &l->best->cluster;
	bool alone = writes(l, true) == 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		node[n] = from_gossip(l, n);
	for (size_t i = 0; i < l->count; i++) {
		const struct node_times *t = &l->list[i];
		struct latency_node *n = &node[t->node];

		if (!t->reported)
			continue;
		n->reported = true;
		n->writes = alone ? latency_count(&t->stage[LATENCY_ANSWERED]) : sent(t);
		n->core_us = mean(&t->stage[LATENCY_APPENDED]);
		n->disk_us = mean(&t->stage[LATENCY_SUBMITTED]) + mean(&t->stage[LATENCY_DURABLE]);
		n->wait_us = wait_us(t);
		for (uint32_t p = 0; p < NODES_MAX; p++)
			n->acked_us[p] = mean(&t->stage[LATENCY_ACKED + p]);
	}
	l->verdict =
		latency_verdict(node, cluster->is_raft ? (uint32_t)cluster->voters / 2 + 1 : 0);
	blame_processor(l);
	l->known = node[l->verdict.node].reported;
}

static json_t *name_of(const struct measurement *l, uint8_t node)
{
	const struct member_status *member = members_at(l->best, node);

	return member ? json_string(member->name) : json_sprintf("node %u", node);
}

static void print_verdict(const struct measurement *l)
{
	const struct latency_verdict *v = &l->verdict;
	json_t *node = name_of(l, v->node), *at = name_of(l, v->at);
	const char *name = json_string_value(node);
	bool any = false;

	for (size_t i = 0; i < l->count; i++)
		any |= l->list[i].reported;
	if (l->since_start && v->cause != LATENCY_NOTHING)
		output_note("since the nodes started:");
	switch (v->cause) {
	case LATENCY_NOTHING:
		output_note(any ? "no writes were seen"
				: "no latency data: the dataplanes are not running, or their "
				  "release does not report it");
		break;
	case LATENCY_CORE:
		output_note("writes wait longest for %s itself, %" PRIu64
			    " us: it is overloaded or waiting for a CPU",
			    name, v->us);
		break;
	case LATENCY_DISK:
		output_note("writes wait longest for the disk of %s, %" PRIu64 " us", name, v->us);
		break;
	case LATENCY_PEER:
		output_note("writes wait longest for %s, %" PRIu64 " us: %s", name, v->us,
			    l->known ? "it is overloaded or waiting for a CPU"
				     : "run cairnctl latency on that machine for details");
		break;
	case LATENCY_NETWORK:
		output_note("writes wait longest for the network between %s and %s, %" PRIu64 " us",
			    json_string_value(at), name, v->us);
		break;
	}
	json_decref(node);
	json_decref(at);
	status_say_slow(l->best);
}

/* ---- output ---------------------------------------------------------------------------------- */

static json_t *stage_json(const struct latency *l)
{
	return json_pack("{s:I, s:I, s:I, s:I}", "writes", (json_int_t)latency_count(l), "mean_us",
			 (json_int_t)latency_mean_us(l), "p50_us",
			 (json_int_t)latency_percentile_us(l, 50), "p99_us",
			 (json_int_t)latency_percentile_us(l, 99));
}

static int print_json(const struct measurement *l)
{
	const struct latency_verdict *v = &l->verdict;
	json_t *nodes = json_array();

	for (size_t i = 0; i < l->count; i++) {
		const struct node_times *t = &l->list[i];
		json_t *stages = json_object();

		for (uint32_t s = 0; s < LATENCY_STAGES; s++)
			if (latency_count(&t->stage[s]) != 0)
				json_object_set_new(stages,
						    latency_stage_name((enum latency_stage)s),
						    stage_json(&t->stage[s]));
		if (t->reported)
			json_array_append_new(nodes,
					      json_pack("{s:i, s:o, s:o, s:I, s:O*}", "node",
							t->node, "name", name_of(l, t->node),
							"stages", stages, "core_wait_us",
							(json_int_t)wait_us(t), "loop", t->loop));
		else
			json_decref(stages);
	}
	return output_json("cairn.latency-table/1",
			   json_pack("{s:b, s:{s:s, s:i, s:i, s:I}, s:o, s:O*}", "since_start",
				     l->since_start, "verdict", "cause",
				     latency_cause_name(v->cause), "at", v->at, "node", v->node,
				     "us", (json_int_t)v->us, "nodes", nodes, CTL_FIELD_SLOW,
				     l->best->slow));
}

static const char *time_text(uint64_t us, char out[24])
{
	snprintf(out, 24, us < 10000 ? "%" PRIu64 "us" : "%" PRIu64 "ms",
		 us < 10000 ? us : us / USEC_PER_MSEC);
	return out;
}

/* Returns NULL for a peer stage that has no samples on any node. */
static json_t *stage_row(const struct measurement *l, enum latency_stage stage,
			 const char *const *columns)
{
	json_t *row = json_object(), *name;
	bool any = stage < LATENCY_ACKED;
	char median[24], most[24];

	if (stage < LATENCY_ACKED) {
		json_object_set_new(row, STAGE, json_string(latency_stage_name(stage)));
	} else {
		name = name_of(l, (uint8_t)(stage - LATENCY_ACKED));
		json_object_set_new(row, STAGE, json_sprintf("by %s", json_string_value(name)));
		json_decref(name);
	}
	for (size_t i = 0; i < l->count; i++) {
		const struct latency *times = &l->list[i].stage[stage];

		if (latency_count(times) == 0)
			continue;
		any = true;
		json_object_set_new(
			row, columns[i + 1],
			json_sprintf("%s/%s", time_text(latency_percentile_us(times, 50), median),
				     time_text(latency_percentile_us(times, 99), most)));
	}
	if (any)
		return row;
	json_decref(row);
	return NULL;
}

static json_t *wait_row(const struct measurement *l, const char *const *columns)
{
	json_t *row = json_pack("{s:s}", STAGE, "processor");
	char text[24];

	for (size_t i = 0; i < l->count; i++)
		if (l->list[i].times != 0)
			json_object_set_new(row, columns[i + 1],
					    json_string(time_text(wait_us(&l->list[i]), text)));
	return row;
}

static json_t *loop_row(const struct measurement *l, const char *const *columns)
{
	json_t *row = json_pack("{s:s}", STAGE, "loop");
	char text[24];

	for (size_t i = 0; i < l->count; i++) {
		const json_t *loop = l->list[i].loop;
		uint64_t us = ask_number(loop, "longest_us");

		if (us != 0)
			json_object_set_new(row, columns[i + 1],
					    json_sprintf("%s:%s", time_text(us, text),
							 ask_text(loop, "cause", "unknown")));
	}
	return row;
}

/* Print one column per queried node. */
static int print_table(const struct ctl_call *call, const struct measurement *l,
		       const json_t *sockets)
{
	const char **columns = calloc(l->count + 2, sizeof(*columns));
	json_t *rows = json_array(), *names = json_array();

	must(columns != NULL);
	columns[0] = STAGE;
	for (size_t i = 0; i < l->count; i++) {
		const struct node_times *t = &l->list[i];

		json_array_append_new(names, t->reported ? name_of(l, t->node)
							 : json_incref(json_array_get(sockets, i)));
		columns[i + 1] = json_string_value(json_array_get(names, i));
	}
	for (uint32_t s = 0; s < LATENCY_ANSWERED; s++)
		json_array_append_new(rows, stage_row(l, (enum latency_stage)s, columns));
	for (uint32_t n = 0; n < NODES_MAX; n++) {
		json_t *row = stage_row(l, (enum latency_stage)(LATENCY_ACKED + n), columns);

		if (row)
			json_array_append_new(rows, row);
	}
	json_array_append_new(rows, stage_row(l, LATENCY_ANSWERED, columns));
	json_array_append_new(rows, wait_row(l, columns));
	json_array_append_new(rows, loop_row(l, columns));
	output_rows(call->format, call->no_header, columns, rows);
	if (call->format == CTL_TABLE && !call->no_header)
		puts(legend);
	json_decref(rows);
	json_decref(names);
	free(columns);
	return output_flush();
}

/* ---- the command ----------------------------------------------------------------------------- */

/* Whether any log received records, which may come from nodes that were not queried. */
static bool written(const struct measurement *l)
{
	uint64_t records = 0;

	for (size_t i = 0; i < l->count; i++)
		records = max_u64(records, latency_count(&l->list[i].stage[LATENCY_DURABLE]));
	return records >= FEW_RECORDS;
}

/* Sample for watch_ns. If the cluster was idle, use the totals since startup instead. */
static void measure(struct measurement *l, const json_t *sockets, uint64_t watch_ns)
{
	struct node_times *before = calloc(l->count + 1, sizeof(*before));
	uint32_t answered;
	json_t *answers;

	must(before != NULL);
	if (watch_ns != 0) {
		answers = ask_all(sockets, CTL_PATH_LATENCY, &answered);
		for (size_t i = 0; i < l->count; i++)
			read_answer(json_array_get(answers, i), &before[i]);
		json_decref(answers);
		clock_sleep_ms(watch_ns / NSEC_PER_MSEC);
	}
	answers = ask_all(sockets, CTL_PATH_LATENCY, &answered);
	for (int all = 0; all < 2; all++) {
		for (size_t i = 0; i < l->count; i++) {
			read_answer(json_array_get(answers, i), &l->list[i]);
			if (!all)
				subtract(&l->list[i], &before[i]);
		}
		l->since_start = all || watch_ns == 0;
		if (writes(l, false) != 0 || (!all && written(l)))
			break;
	}
	l->answers = answers;
	free(before);
}

int latency_show(const struct ctl_call *call)
{
	uint64_t watch_ns = WATCH_NS;
	json_t *sockets;
	struct measurement measurement = { 0 };
	int rc = args_duration(call, "for", (struct ctl_range) { 0, 3600000000000ull }, &watch_ns);

	if (!rc)
		rc = ask_sockets(call, &sockets);
	if (rc)
		return rc;
	measurement.count = json_array_size(sockets);
	measurement.list = calloc(measurement.count + 1, sizeof(*measurement.list));
	must(measurement.list != NULL);
	measure(&measurement, sockets, watch_ns);
	const struct status_set *statuses = ask_statuses(sockets);
	size_t answered = statuses->answered;

	measurement.best = node_status_or_empty(statuses->best);
	find_bottleneck(&measurement);
	rc = call->format == CTL_JSON ? print_json(&measurement)
				      : print_table(call, &measurement, sockets);
	if (call->format != CTL_JSON && answered != 0)
		print_verdict(&measurement);
	status_set_free(statuses);
	json_decref(sockets);
	json_decref(measurement.answers);
	free(measurement.list);
	if (answered > 0)
		return rc;
	return ask_fail_silent(call);
}
