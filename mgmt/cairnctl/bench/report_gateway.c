/* SPDX-License-Identifier: Apache-2.0 */
/* Measures one node's Redis gateway for the report, with `cairnctl bench gateway` on that node. */
#include <inttypes.h>

#include "mgmt/cairnctl/bench/report_priv.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_signal.h"

#define KEYS_MAX	    100000u
#define PIPELINED_BYTES_MAX 4096u /* larger values would fill the gateway's buffers */

struct shape {
	int connections, pipeline;
};

static const struct node_status *find_gateway(const struct report *r)
{
	for (size_t i = 0; i < r->statuses->count; i++)
		if (r->statuses->node[i]->redis.is_healthy)
			return r->statuses->node[i];
	return NULL;
}

bool report_has_gateway(const struct report *r)
{
	return find_gateway(r) != NULL;
}

/* Returns NULL after printing an error. */
static json_t *run_load(const struct report *r, const char *op, struct shape shape)
{
	const char *const words[] = {
		"bench",
		"gateway",
		pool_text("--op=%s", op),
		pool_text("--prefix=%s/", r->name),
		pool_text("--connections=%d", shape.connections),
		pool_text("--pipeline=%d", shape.pipeline),
		pool_text("--keys=%" PRIu64, min_u64(r->keys, KEYS_MAX)),
		pool_text("--value=%" PRIu64, r->value_bytes),
		pool_text("--secs=%" PRIu64, r->secs),
		pool_text("--rate=%" PRIu64, r->to),
		NULL,
	};
	struct process c = { 0 };
	int code = hosts_run(hosts_name(find_gateway(r)->socket), words, &c);
	json_t *result = code == 0 ? pool_json(&c) : NULL;

	if (kv_signal_caught())
		output_fail(CTL_EXIT_FAILED, ERROR_REPORT_FAILED, NULL,
			    "the benchmark was interrupted");
	else if (!result)
		output_fail(CTL_EXIT_FAILED, ERROR_REPORT_FAILED, NULL,
			    "the load on the Redis gateway failed:\n%s", c.errors);
	return kv_signal_caught() ? NULL : result;
}

static bool measure(const struct report *r, const char *op, struct shape shape, json_t *rows)
{
	const json_t *result = run_load(r, op, shape);

	if (!result)
		return false;
	json_t *row = pool_keep(json_pack("{s:s, s:i, s:i}", "op", op, "connections",
					  shape.connections, "pipeline", shape.pipeline));

	json_object_update(row, report_pick(result, (const char *[]) { "completed_s", "p50_us",
								       "p99_us", "failed", NULL }));
	json_array_append(rows, row);
	output_note("Redis %s, %d in flight: %.0f per second, p50 %.0f us, p99 %.0f us", op,
		    shape.connections * shape.pipeline, report_number(row, "completed_s"),
		    report_number(row, "p50_us"), report_number(row, "p99_us"));
	return true;
}

int report_measure_gateway(struct report *r)
{
	static const char *const ops[] = { "get", "set" };
	static const struct shape shapes[] = { { 1, 1 }, { 32, 1 }, { 32, 16 } };
	size_t shape_count = ARRAY_LEN(shapes) - (r->value_bytes > PIPELINED_BYTES_MAX);
	json_t *rows = json_array();

	json_object_set_new(r->result, "gateway",
			    json_pack("{s:I, s:o}", "node", (json_int_t)find_gateway(r)->node.id,
				      "loads", rows));
	if (!run_load(r, "fill", shapes[1]))
		return CTL_EXIT_FAILED;
	for (size_t i = 0; i < ARRAY_LEN(ops) * shape_count; i++) {
		if (!measure(r, ops[i / shape_count], shapes[i % shape_count], rows))
			return CTL_EXIT_FAILED;
		/* Never raise a load that has cost the cluster a replica. */
		if (report_lost_member(r)) {
			json_object_set_new(json_array_get(rows, i), "saturation",
					    json_string("exclusion"));
			return report_await_members(r);
		}
	}
	return CTL_EXIT_OK;
}
