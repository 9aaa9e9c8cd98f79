/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the report's load generators together, and combines their results. */
#include <inttypes.h>
#include <math.h>

#include "mgmt/cairnctl/bench/bottleneck.h"
#include "mgmt/cairnctl/bench/report_priv.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/sweep_plan.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/clock.h"
#include "replication/core/time_units.h"

#define WARMUP_MS 500u
#define WORDS_MAX 32u

static const char *option(const char *name, uint64_t value)
{
	return pool_text("--%s=%" PRIu64, name, value);
}

static void start_client(const struct report *r, size_t index, const char *const *words,
			 struct process *c)
{
	const struct report_client *client = &r->clients[index];
	const char *argv[WORDS_MAX] = {
		step_program("cairnctl"),
		"bench",
		"load",
		"--output=json",
		pool_text("--prefix=%s/", r->name),
		option("client", index),
		option("seed", index + 1),
		option("keys", r->keys / r->client_count),
		option("value", r->value_bytes),
		pool_text("--warmup=%g", (double)WARMUP_MS / MSEC_PER_SEC),
	};
	size_t n = 0;

	while (argv[n])
		n++;
	if (client->host.name)
		argv[n++] = pool_text("--host=%s", client->host.name);
	if (r->endpoints)
		argv[n++] = pool_text("--endpoints=%s", r->endpoints);
	if (client->address) {
		argv[n++] = pool_text("--device=%s", args_option(r->call, "device"));
		argv[n++] = pool_text("--address=%s", client->address);
	}
	for (; *words; words++) {
		must(n + 1 < WORDS_MAX);
		argv[n++] = *words;
	}
	*c = (struct process) { .input = r->credential, .options.prepare = chosen_export };
	process_launch(c, argv);
}

/* Appends each client's result. One in which no operation succeeded is still a measurement. */
static int await_clients(const struct report *r, struct process *children, size_t count,
			 json_t *runs)
{
	int rc = CTL_EXIT_OK;

	for (size_t i = 0; i < count; i++) {
		int code = pool_finish(&children[i]);
		json_t *run = json_loads(children[i].output, 0, NULL);
		const json_t *linearizable = json_object_get(run, "linearizable");

		if (json_is_false(linearizable))
			json_object_set_new(r->result, "violation", json_true());
		if (code != 0 && !json_is_true(linearizable) && !kv_signal_caught())
			rc = output_fail(CTL_EXIT_FAILED, ERROR_REPORT_FAILED,
					 "each load generator needs the package cairn-lab, and a "
					 "route to the nodes' data addresses",
					 "the load from %s failed:\n%s",
					 fleet_name(&r->clients[i].host), children[i].errors);
		json_array_append_new(runs, run);
	}
	return kv_signal_caught() ? output_fail(CTL_EXIT_FAILED, ERROR_REPORT_FAILED, NULL,
						"the benchmark was interrupted")
				  : rc;
}

static void combine_field(json_t *step, const json_t *from, const char *name, bool adds)
{
	double a = report_number(step, name), b = report_number(from, name);

	if (json_is_number(json_object_get(from, name)))
		json_object_set_new(step, name, json_real(adds ? a + b : fmax(a, b)));
}

/* Counts add up. A percentile is that of the slowest client, which bounds the true one. */
static void combine(json_t *step, const json_t *runs)
{
	static const char *const sums[] = { "completed_s", "failed", "retransmits", "refused" };
	static const char *const times[] = { "p50_us", "p99_us", "p99_9_us", "max_us" };

	for (size_t i = 0; i < json_array_size(runs); i++) {
		const json_t *run = json_array_get(runs, i), *all = json_object_get(run, "all");

		for (size_t n = 0; n < ARRAY_LEN(sums); n++)
			combine_field(step, run, sums[n], true);
		for (size_t n = 0; n < ARRAY_LEN(times); n++)
			combine_field(step, all, times[n], false);
		combine_field(step, all, "count", true);
		if (json_is_true(json_object_get(run, "ended_early")))
			json_object_set_new(step, "ended_early", json_true());
		/* A polling client always uses a whole core, so its CPU time proves nothing. */
		if (strcmp(ask_text(run, "idle", ""), "wait") == 0)
			combine_field(step, run, "client_cpu", false);
	}
}

static int preload(struct report *r)
{
	struct process children[REPORT_CLIENTS_MAX];

	output_note("writing %" PRIu64 " temporary keys with the prefix %s", r->keys, r->name);
	for (size_t i = 0; i < r->client_count; i++)
		start_client(r, i, (const char *[]) { "--preload=only", NULL }, &children[i]);
	return await_clients(r, children, r->client_count, pool_keep(json_array()));
}

static void learn_clients(struct report *r, const json_t *runs)
{
	json_t *clients = json_array();

	r->startup_ms = 0;
	for (size_t i = 0; i < json_array_size(runs); i++) {
		const json_t *run = json_array_get(runs, i);
		json_t *client =
			report_pick(json_object_get(run, "client"),
				    (const char *[]) { "cpu", "cpus", "kernel", "version", NULL });

		json_object_set(client, "transport", json_object_get(run, "transport"));
		json_array_append(clients, client);
		/* Twice the rate needs twice the memory for its history. */
		r->startup_ms =
			max_u64(r->startup_ms, (uint64_t)(2e3 * report_number(run, "startup_s")));
	}
	json_object_set_new(r->result, "clients", clients);
}

int report_measure_lone(struct report *r)
{
	static const char *const ops[] = { "get", "put" };
	json_t *lone = json_object();
	int rc = preload(r);

	json_object_set_new(r->result, "lone", lone);
	for (size_t i = 0; !rc && i < ARRAY_LEN(ops); i++) {
		json_t *runs = pool_keep(json_array()), *step = pool_keep(json_object());
		struct process c;

		start_client(r, 0,
			     (const char *[]) { "--preload=no", "--closed", "--inflight=1", "--op",
						ops[i], option("secs", r->secs), NULL },
			     &c);
		rc = await_clients(r, &c, 1, runs);
		if (rc)
			break;
		combine(step, runs);
		learn_clients(r, runs);
		json_object_set(lone, ops[i], step);
		output_note("%s, one in flight: p50 %.0f us, p99 %.0f us", ops[i],
			    report_number(step, "p50_us"), report_number(step, "p99_us"));
	}
	return rc;
}

/* The clients start after the same delay, so that they need no synchronized clocks. */
static void start_load(const struct report *r, const char *op, double rate, uint64_t secs,
		       struct process *children)
{
	const char *const words[] = {
		"--preload=no",
		"--op",
		op,
		option("secs", secs),
		option("threads", r->threads),
		pool_text("--rate=%.2f", rate / (double)r->client_count),
		pool_text("--start-after=%.3f", (double)r->startup_ms / MSEC_PER_SEC),
		NULL,
	};

	for (size_t i = 0; i < r->client_count; i++)
		start_client(r, i, words, &children[i]);
}

static int measure_step(struct report *r, const char *op, json_t *step)
{
	struct process children[REPORT_CLIENTS_MAX];
	json_t *runs = pool_keep(json_array());

	start_load(r, op, report_number(step, "rate"), r->secs, children);
	int rc = await_clients(r, children, r->client_count, runs);

	combine(step, runs);
	if (!rc)
		learn_clients(r, runs);
	return rc;
}

/*
 * Repeats a step while observing the nodes, which would disturb the measurement itself. An
 * observation that outlasts the load is discarded, and repeated once under a longer load.
 */
static int diagnose(struct report *r, const char *op, json_t *step)
{
	uint64_t secs = (REPORT_OBSERVE_MS + 10 * r->query_ms) / MSEC_PER_SEC + 2;
	struct process children[REPORT_CLIENTS_MAX];
	int rc = CTL_EXIT_OK;

	output_note("%s, %.0f per second: observing the nodes", op, report_number(step, "rate"));
	for (int attempt = 0; !rc && attempt < 2 && !json_object_get(step, "nodes"); attempt++) {
		json_t *seen = pool_keep(json_object());

		start_load(r, op, report_number(step, "rate"), secs, children);
		clock_sleep_ms(r->startup_ms + WARMUP_MS);
		uint64_t start_ms = clock_now_ms();

		report_observe(r, seen);
		uint64_t took_ms = clock_now_ms() - start_ms;
		json_t *runs = pool_keep(json_array()), *load = pool_keep(json_object());

		rc = await_clients(r, children, r->client_count, runs);
		combine(load, runs);
		if (json_object_get(load, "ended_early")) {
			json_object_set_new(step, "observation_ended_early", json_true());
			break;
		}
		if (took_ms <= MSEC_PER_SEC * secs)
			json_object_update(step, seen);
		secs = took_ms / 500 + 1;
		if (report_lost_member(r))
			break;
	}
	if (strcmp(op, "put") != 0)
		json_object_del(step, "slowest_stage");
	return rc;
}

/* While a node is excluded, writes reach fewer disks, so that rate does not count. */
static const char *saturation_of(struct report *r, const json_t *step)
{
	const struct sweep_step counts = {
		.due = (uint64_t)(report_number(step, "count") + report_number(step, "failed")),
		.failed = (uint64_t)report_number(step, "failed"),
		.completed =
			(uint64_t)llround(report_number(step, "completed_s") * (double)r->secs),
	};

	if (report_lost_member(r))
		return "exclusion";
	return json_object_get(step, "ended_early") ? "memory" : sweep_plan_saturation(&counts, 0);
}

/* Returns the position of the first step with at least this rate. */
static size_t position(const json_t *steps, double rate)
{
	size_t i = 0;

	while (i < json_array_size(steps) && report_number(json_array_get(steps, i), "rate") < rate)
		i++;
	return i;
}

int report_sweep(struct report *r, const char *op)
{
	struct sweep_plan plan = { .rate = (double)r->from,
				   .rate_max = (double)r->to,
				   .factor = 2 };
	json_t *steps = json_array(), *sweep = json_pack("{s:s, s:o}", "op", op, "steps", steps);

	json_array_append_new(json_object_get(r->result, "sweeps"), sweep);
	while (plan.rate > 0) {
		json_t *step = pool_keep(json_pack("{s:f}", "rate", plan.rate));
		int rc = measure_step(r, op, step);

		if (rc)
			return rc;
		const char *saturation = saturation_of(r, step);

		json_object_set_new(step, "saturation", json_pack("s?", saturation));
		json_array_insert(steps, position(steps, plan.rate), step);
		output_note("%s, %.0f per second: p50 %.0f us, p99 %.0f us%s", op, plan.rate,
			    report_number(step, "p50_us"), report_number(step, "p99_us"),
			    saturation ? pool_text(", saturated (%s)", saturation) : "");
		/* Never repeat a load that has cost the cluster a replica. */
		if (saturation && strcmp(saturation, "exclusion") == 0) {
			json_object_set_new(sweep, "bottleneck", bottleneck_find(step));
			return report_await_members(r);
		}
		sweep_plan_advance(&plan, saturation != NULL);
		json_object_set_new(sweep, "sustained_rate", json_real(plan.sustained));
	}
	json_t *limit =
		json_array_get(steps, position(steps, fmax(plan.saturated, plan.sustained)));
	int rc = diagnose(r, op, limit);

	if (!rc)
		json_object_set_new(sweep, "bottleneck", bottleneck_find(limit));
	return rc ? rc : report_await_members(r);
}
