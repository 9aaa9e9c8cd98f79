/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/load/load.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "perf/cli/cairn_bench.h"
#include "perf/load/generator.h"
#include "replication/core/time_units.h"

#define PREPARE_PASSES 5u
#define PROBE_NS       NSEC_PER_SEC

/* The calling thread runs the first generator, whose slice is the whole history between runs. */
struct load {
	struct load_config config;
	struct generator_shared shared;
	bool probed;
	struct generator generator[];
};

/* ---- construction ---- */

/* One mapping holds the records, followed by their intended send times. */
static uint64_t history_bytes(uint64_t records)
{
	return records * (sizeof(struct check_op) + sizeof(uint64_t));
}

static int fail_memory(uint64_t records, uint64_t keys)
{
	return bench_fail(-ENOMEM,
			  "not enough memory to record %" PRIu64 " operations on %" PRIu64
			  " keys; reduce the duration, the rate or the number of keys",
			  records, keys);
}

static void clear_history(struct load *l)
{
	l->generator->record_next = 0;
	l->generator->record_end = l->config.records_max;
	for (uint64_t k = 0; k < l->shared.key_count; k++)
		atomic_init(&l->shared.prepared[k], false);
}

int load_restart(struct load *l, double rate, uint64_t records_max)
{
	/* Record numbers start again, so values need a new run number to remain unique. */
	uint64_t run = idle_clock_ns();
	struct check_op *records = mmap(NULL, history_bytes(records_max), PROT_READ | PROT_WRITE,
					MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);

	if (records == MAP_FAILED)
		return fail_memory(records_max, l->config.keys);
	if (l->shared.records)
		munmap(l->shared.records, history_bytes(l->config.records_max));
	l->shared.records = records;
	l->shared.intended_ns = (uint64_t *)(records + records_max);
	l->config.records_max = records_max;
	clear_history(l);
	for (uint32_t i = 0; i < l->config.threads; i++) {
		struct generator *g = &l->generator[i];

		g->config.rate = rate / l->config.threads;
		load_values_free(&g->values);
		load_values_init(&g->values, l->config.value_bytes, run ^ run >> 24);
		if (g->seen)
			memset(g->seen, 0, l->shared.key_count * sizeof(*g->seen));
	}
	return 0;
}

/* Gives each generator a new handle, which avoids the nodes in the bitmap `skipped`. */
static int connect_all(struct load *l, uint32_t skipped)
{
	struct cairn_options options = {
		.timeout_ns = l->config.timeout_ns,
		.failover_ns = l->config.failover_ns ? l->config.failover_ns : CAIRN_NEVER,
		.operations_max = LOAD_OPS_OPEN,
	};
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < l->config.threads; i++) {
		struct generator *g = &l->generator[i];

		cairn_close(g->cairn);
		g->cairn = NULL;
		rc = port_connect(l->config.port, options, skipped, &g->cairn);
		if (rc == 0 && l->config.idle == IDLE_SPIN)
			cairn_set_polling(g->cairn, CAIRN_NEVER);
	}
	return rc;
}

static bool init_generators(struct load *l)
{
	const struct load_config *c = &l->config;

	for (uint32_t i = 0; i < c->threads; i++) {
		struct generator *g = &l->generator[i];

		g->config = *c;
		g->config.in_flight = c->in_flight / c->threads + (i < c->in_flight % c->threads);
		g->shared = &l->shared;
		g->random = c->seed + ((uint64_t)i << 32);
		if (c->weight[CHECK_CAS] == 0 && c->weight[CHECK_CASV] == 0)
			continue;
		g->seen = calloc(l->shared.key_count, sizeof(*g->seen));
		if (!g->seen)
			return false;
	}
	return true;
}

int load_create(const struct load_config *config, struct load **ret_load)
{
	struct load *l = calloc(1, sizeof(*l) + config->threads * sizeof(l->generator[0]));

	if (!l)
		return bench_fail(-ENOMEM, "out of memory");
	struct generator_shared *s = &l->shared;

	must(config->threads > 0);
	l->config = *config;
	pthread_mutex_init(&s->series_mutex, NULL);
	s->key_prefix_bytes =
		(uint32_t)snprintf(s->key_prefix, sizeof(s->key_prefix), "%s%u-",
				   config->prefix ? config->prefix : "bench", config->client);
	s->zipf = zipf_make(config->keys, config->skew);
	s->key_count = config->keys * (config->weight[CHECK_INCR] ? 2 : 1);
	for (uint32_t i = 0; i < CHECK_KIND_COUNT; i++)
		s->weight_sum += config->weight[i];
	must(s->weight_sum > 0);
	s->prepared = calloc(s->key_count, sizeof(*s->prepared));
	int rc = s->prepared && init_generators(l)
			 ? load_restart(l, config->rate, config->records_max)
			 : fail_memory(config->records_max, config->keys);

	if (rc == 0)
		rc = connect_all(l, config->target->witnesses);
	if (rc == 0)
		*ret_load = l;
	else
		load_destroy(l);
	return rc;
}

void load_destroy(struct load *l)
{
	if (l->shared.records)
		munmap(l->shared.records, history_bytes(l->config.records_max));
	for (uint32_t i = 0; i < l->config.threads; i++) {
		cairn_close(l->generator[i].cairn);
		load_values_free(&l->generator[i].values);
		free(l->generator[i].seen);
	}
	free(l->shared.prepared);
	free(l);
}

/* ---- preparation ---- */

/* An endpoint list does not identify witnesses, so skip each node that refuses a read. */
static int probe_nodes(struct load *l)
{
	struct cairn_op read = { .kind = CAIRN_GET,
				 .key = cairn_text(l->shared.key_prefix),
				 .timeout_ns = PROBE_NS };
	uint32_t node_count = l->config.target->node_count, refusing = 0;
	struct cairn *c = l->generator->cairn;
	struct cairn_result result;

	for (; read.server < node_count; read.server++)
		refusing |= (uint32_t)(cairn_submit(c, &read) != CAIRN_OK) << read.server;
	while (cairn_open(c) > 0)
		if (cairn_wait(c, UINT64_MAX) == 1 && cairn_poll(c, &result, 1) == 1)
			refusing |= (uint32_t)(result.status == CAIRN_NOT_SERVING) << result.server;
	if (refusing == 0 || refusing == (1u << node_count) - 1)
		return 0;
	for (uint32_t node = 0; node < node_count; node++)
		if (refusing >> node & 1)
			bench_fail(0, "skipping node %u, which is a witness or is not serving",
				   node);
	return connect_all(l, refusing);
}

/* Applies one PUT or DEL to every key, retrying those that fail. */
static int update_all_keys(struct load *l, enum check_kind kind)
{
	const struct generator_shared *s = &l->shared;
	struct generator *g = l->generator;
	uint64_t missing = s->key_count;

	for (uint32_t pass = 0; pass < PREPARE_PASSES && missing > 0; pass++) {
		generator_update_keys(g, kind);
		missing = 0;
		for (uint64_t k = 0; k < s->key_count; k++)
			missing += !s->prepared[k];
	}
	if (missing == 0)
		return 0;
	return bench_fail(-EIO,
			  "%" PRIu64 " of %" PRIu64
			  " keys could not be %s (last outcome: %s); "
			  "see 'cairnctl health'",
			  missing, s->key_count, kind == CHECK_PUT ? "written" : "deleted",
			  status_name((enum status)s->records[g->record_next - 1].outcome));
}

int load_prepare(struct load *l)
{
	if (!l->config.target->dir[0] && l->config.server < 0 && !l->probed && probe_nodes(l) < 0)
		return -EIO;
	l->probed = true;
	return l->config.preloaded ? 0 : update_all_keys(l, CHECK_PUT);
}

int load_cleanup(struct load *l)
{
	clear_history(l);
	return update_all_keys(l, CHECK_DEL);
}

/* ---- a run ---- */

static void *run_thread(void *generator)
{
	generator_run(generator);
	return NULL;
}

static void merge_result(struct load_result *to, const struct load_result *from)
{
	for (uint32_t k = 0; k < CHECK_KIND_COUNT; k++) {
		histogram_merge(&to->latency[k], &from->latency[k]);
		for (uint32_t s = 0; s < STATUS_COUNT; s++)
			to->outcome[k][s] += from->outcome[k][s];
	}
	histogram_merge(&to->all, &from->all);
	to->end_ns = max_u64(to->end_ns, from->end_ns);
	to->completed += from->completed;
	to->missing += from->missing;
	to->unsent += from->unsent;
	to->retransmits += from->retransmits;
	to->refused += from->refused;
	to->records_full |= from->records_full;
	if (from->durability > to->durability)
		to->durability = from->durability;
}

/* Waits for the other threads, and appends their slices of the history to the first one. */
static void join_threads(struct load *l, struct load_result *result)
{
	struct generator *first = l->generator;

	for (struct generator *g = first + 1; g < first + l->config.threads; g++) {
		pthread_join(g->thread, NULL);
		uint64_t count = g->record_next - g->record_first;

		memmove(&l->shared.records[first->record_next], &l->shared.records[g->record_first],
			count * sizeof(struct check_op));
		first->record_next += count;
		merge_result(result, &g->result);
	}
	first->record_end = l->config.records_max;
}

void load_run(struct load *l, double warmup, double secs, struct load_result *ret_result)
{
	uint64_t used = l->generator->record_next;
	uint64_t slice = (l->config.records_max - used) / l->config.threads;
	uint64_t measure_ns = idle_clock_ns() + (uint64_t)(warmup * NSEC_PER_SEC);

	for (uint32_t i = 0; i < l->config.threads; i++) {
		struct generator *g = &l->generator[i];

		g->record_next = g->record_first = used + i * slice;
		g->record_end = g->record_first + slice;
		g->measure_ns = measure_ns;
		g->end_ns = measure_ns + (uint64_t)(secs * NSEC_PER_SEC);
		if (i > 0 && pthread_create(&g->thread, NULL, run_thread, g) != 0)
			exit(bench_fail(BENCH_EXIT_FAILED,
					"cannot start a thread; lower --threads"));
	}
	generator_run(l->generator);
	*ret_result = l->generator->result;
	join_threads(l, ret_result);
	uint64_t duration_ns = ret_result->end_ns - min_u64(measure_ns, ret_result->end_ns);

	ret_result->begin_ns = measure_ns;
	ret_result->secs = (double)duration_ns / NSEC_PER_SEC;
	if (l->config.series)
		series_finish(l->config.series, duration_ns);
}

const struct check_op *load_history(const struct load *l, uint64_t *ret_count)
{
	*ret_count = l->generator->record_next;
	return l->shared.records;
}

uint32_t load_key_text(const struct load *l, uint64_t key, char out[64])
{
	return generator_key_text(l->generator, key, out);
}

const struct cairn *load_handle(const struct load *l)
{
	return l->generator->cairn;
}
