/* SPDX-License-Identifier: Apache-2.0 */
/*
 * compare.c: `cairnutil inspect` for several surviving nodes. Shows which node is the most up to
 * date in each shard, and prints the recovery command.
 */
#include <inttypes.h>
#include <stdio.h>

#include "mgmt/cairnutil/report.h"
#include "mgmt/os/quote.h"

static const struct report *of_node(const struct report *reports, uint32_t count, uint8_t node)
{
	for (uint32_t i = 0; i < count; i++)
		if (reports[i].node == node)
			return &reports[i];
	return NULL;
}

static bool is_member(const struct report *r, const struct plan *plan)
{
	return (plan->state.members >> r->node & 1) != 0;
}

/* True if the node would have to catch up in this shard. A Hermes member never has to. */
static bool is_behind(const struct report *r, const struct report *newest, const struct plan *plan,
		      uint16_t shard)
{
	if (r->engine == ENGINE_HERMES)
		return !is_member(r, plan);
	return newest && (r->shard[shard].copying || !r->shard[shard].seen ||
			  plan_ends_before(&r->shard[shard], &newest->shard[shard]));
}

static void print_lag(const struct report_shard *s, const struct report *newest, uint16_t shard)
{
	const struct report_shard *best = &newest->shard[shard];

	printf("  shard %-2u      ", shard);
	if (s->copying || !s->seen)
		printf("incomplete; ");
	else if (s->log_term == best->log_term)
		printf("lacks %" PRIu64 " entries; ", best->last - s->last);
	else
		printf("ends at index %" PRIu64 " in term %u; ", s->last, s->log_term);
	printf("node %u reaches index %" PRIu64 " in term %u\n", newest->node, best->last,
	       best->log_term);
}

static void print_node(const struct report *reports, uint32_t count, const struct report *r,
		       const struct plan *plan, const char *from)
{
	uint32_t lacking = 0;

	for (uint16_t s = 0; s < r->shard_count; s++)
		lacking += is_behind(r, of_node(reports, count, plan->newest[s]), plan, s);
	printf("node %u, %s: epoch %u, %s member of the newest view (epoch %u); ", r->node, from,
	       r->state.epoch, is_member(r, plan) ? "a" : "not a", plan->state.epoch);
	if (lacking == 0)
		printf("up to date in every shard\n");
	else
		printf("behind in %u of %u shards\n", lacking, r->shard_count);
	for (uint16_t s = 0; r->engine == ENGINE_RAFT && s < r->shard_count; s++) {
		const struct report *newest = of_node(reports, count, plan->newest[s]);

		if (is_behind(r, newest, plan, s))
			print_lag(&r->shard[s], newest, s);
	}
}

static void print_next(const struct cairnutil_options *o, const struct report *reports,
		       const char *const *from, uint32_t count)
{
	printf("next: if the other nodes are permanently lost, recover these nodes together. Each "
	       "shard\n"
	       "continues from its most up-to-date replica. Stop the nodes, then run this on each, "
	       "with\n"
	       "its own configuration file:\n");
	for (uint32_t i = 0; i < o->folder_count; i++)
		printf("  cairnutil inspect --data %s -o json > node%u.json\n", QUOTE_WORD(from[i]),
		       reports[i].node);
	printf("  cairnutil recover --unsafe --config FILE");
	for (uint32_t i = 0; i < count; i++) {
		if (i < o->folder_count)
			printf(" node%u.json", reports[i].node);
		else
			printf(" %s", QUOTE_WORD(from[i]));
	}
	printf("\n");
}

static json_t *node_json(const struct report *reports, uint32_t count, const struct report *r,
			 const struct plan *plan, const char *from)
{
	json_t *lacking = json_array();

	for (uint16_t s = 0; s < r->shard_count; s++)
		if (is_behind(r, of_node(reports, count, plan->newest[s]), plan, s))
			json_array_append_new(lacking, json_integer(s));
	return json_pack("{si ss sI sb so}", "node", r->node, "from", from, "epoch",
			 (json_int_t)r->state.epoch, "member", is_member(r, plan), "lacks",
			 lacking);
}

static void print_json(const struct report *reports, const char *const *from, uint32_t count,
		       const struct plan *plan)
{
	json_t *nodes = json_array(), *newest = json_array(), *top;

	for (uint32_t i = 0; i < count; i++)
		json_array_append_new(nodes, node_json(reports, count, &reports[i], plan, from[i]));
	for (uint16_t s = 0; reports[0].engine == ENGINE_RAFT && s < reports[0].shard_count; s++)
		if (plan->newest[s] < NODES_MAX)
			json_array_append_new(
				newest, json_pack("{si si}", "shard", s, "node", plan->newest[s]));
	top = json_pack("{si so so so}", "schema", 1, "cluster",
			report_u64("x", reports[0].cluster), "nodes", nodes, "newest", newest);
	json_dumpf(top, stdout, JSON_INDENT(2));
	putchar('\n');
	json_decref(top);
}

int cairnutil_compare(const struct cairnutil_options *o)
{
	static struct report reports[NODES_MAX];
	const char *from[NODES_MAX];
	struct plan plan;
	uint32_t count = 0;
	int rc = report_gather(o, reports, from, &count);

	if (rc == 0)
		rc = report_plan(reports, from, count, &plan);
	if (rc != 0)
		return rc;
	if (o->json) {
		print_json(reports, from, count, &plan);
		return CAIRNUTIL_DONE;
	}
	for (uint32_t i = 0; i < count; i++)
		print_node(reports, count, &reports[i], &plan, from[i]);
	if (plan_is_majority(&plan))
		printf("next: start these nodes; they form a majority and need no recovery\n");
	else
		print_next(o, reports, from, count);
	return CAIRNUTIL_DONE;
}
