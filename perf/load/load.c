/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/load/load.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/random.h>

#include "dataplane/auth/secret_file.h"
#include "dataplane/client/core/secure.h"
#include "perf/cli/cairn_bench.h"
#include "perf/load/zipf.h"

#define PREPARE_IN_FLIGHT     64u
#define PREPARE_PASSES	      5u
#define BACKLOG_NS	      5000000000ull
#define PREPARE_IN_FLIGHT_MAX 512u
#define PROBE_NS	      1000000000u
#define PORT_DATAGRAMS	      512u /* what a port can buffer */

/* Travels with an operation as its 64-bit tag. */
union tag {
	struct {
		uint32_t record;
		uint16_t buffer; /* used if values are large */
		bool put_follows;
	};
	uint64_t word;
};

struct load {
	struct load_config config;
	void *core_mem, *secure_mem;
	struct client_core *core;
	struct check_op *records;
	uint64_t *intended_ns; /* by record: when it should have been sent */
	uint64_t record_count;
	struct op_ts *seen;    /* by key: the newest version heard of, for CAS */
	uint64_t *seen_record; /* by key: 1 + record whose value that version has, 0: unknown */
	uint8_t *prepared;     /* by key: its first write was acknowledged */
	uint64_t key_count;    /* counters included */
	uint64_t prepare_next; /* key that preparation writes next; key_count: done */
	bool preparing, probed;
	enum check_kind prepare_kind; /* PUT to preload, DEL to clean up */
	uint32_t skipped;	      /* bitmap of nodes that store no data */
	struct zipf zipf;
	struct load_values values;
	uint64_t random;
	uint32_t weight_sum;
	char key_prefix[24];
	uint32_t key_prefix_bytes;
	struct load_result *result;
	uint64_t measure_ns, end_ns; /* the measured part */
	double next_ns;		     /* open loop: when the next operation should be sent */
	struct client_completion completion;
};

/* Of the process's one load: it outlives that. */
static struct sleeper sleeper;

static uint64_t mix64(uint64_t x)
{
	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9ull;
	x = (x ^ x >> 27) * 0x94d049bb133111ebull;
	return x ^ x >> 31;
}

static uint64_t random_u64(struct load *l)
{
	return mix64(l->random += 0x9e3779b97f4a7c15ull);
}

static double random_exponential(struct load *l, double mean)
{
	return -log((double)((random_u64(l) >> 11) + 1) / 9007199254740993.0) * mean;
}

/* ---- construction ---- */

static void *touched(uint64_t bytes)
{
	void *mem = mmap(NULL, bytes, PROT_READ | PROT_WRITE,
			 MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);

	return mem == MAP_FAILED ? NULL : mem;
}

/* One mapping holds the records, followed by their intended send times. */
static uint64_t history_bytes(uint64_t records)
{
	return records * (sizeof(struct check_op) + sizeof(uint64_t));
}

/* Replaces the history with an empty one. On failure, the old history remains. */
static bool allocate_history(struct load *l, uint64_t records_max)
{
	struct check_op *records = touched(history_bytes(records_max));

	if (!records)
		return false;
	if (l->records)
		munmap(l->records, history_bytes(l->config.records_max));
	l->records = records;
	l->intended_ns = (uint64_t *)(records + records_max);
	l->config.records_max = records_max;
	l->record_count = 0;
	return true;
}

static int fail_memory(uint64_t records, uint64_t keys)
{
	return bench_fail(-ENOMEM,
			  "not enough memory to record %" PRIu64 " operations on %" PRIu64
			  " keys; reduce the duration, the rate or the number of keys",
			  records, keys);
}

static bool allocate(struct load *l)
{
	struct client_core_config core = {
		.seed = l->config.seed ^ idle_clock_ns(),
		.cluster = l->config.target->cluster,
		.retransmit_ns = LOAD_RETRANSMIT_NS,
		.timeout_ns = l->config.timeout_ns,
		.failover_ns = l->config.failover_ns,
		.ops_max = LOAD_OPS_OPEN,
		.server_count = l->config.target->node_count,
		.shard_count = l->config.target->shard_count,
		.servers_unused = (uint16_t)l->skipped,
		.merge_reads = true,
		.follow_leaders = true,
	};

	l->seen = calloc(l->key_count, sizeof(*l->seen));
	l->seen_record = calloc(l->key_count, sizeof(*l->seen_record));
	l->prepared = calloc(l->key_count, 1);
	l->core_mem = aligned_alloc(64, round_up(client_core_size(&core), 64));
	if (!l->seen || !l->seen_record || !l->prepared || !l->core_mem ||
	    !allocate_history(l, l->config.records_max))
		return false;
	memset(l->core_mem, 0, client_core_size(&core));
	l->core = client_core_init(l->core_mem, &core);
	client_core_buffers(l->core, PORT_DATAGRAMS);
	return true;
}

/* Uses the credential that CAIRN_KEY names, if any. */
static int authenticate(struct load *l)
{
	const char *path = getenv("CAIRN_KEY");
	uint8_t seed[CRYPTO_SECRET_BYTES];
	struct credential credential;
	char error[256];

	if (!path || !path[0])
		return 0;
	if (secret_file_credential(path, &credential, error, sizeof(error)) < 0)
		return bench_fail(-EINVAL, "%s", error);
	if (!crypto_fastest())
		return bench_fail(-EINVAL,
				  "CAIRN_KEY needs " CRYPTO_LIBRARY "; install libnettle8");
	l->secure_mem = malloc(client_secure_size(l->core, crypto_fastest()));
	if (!l->secure_mem)
		return bench_fail(-ENOMEM, "out of memory");
	must(getrandom(seed, sizeof(seed), 0) == sizeof(seed));
	client_secure_init(l->core, l->secure_mem, crypto_fastest(), &credential, seed);
	return 0;
}

int load_create(const struct load_config *config, struct load **ret_load)
{
	struct load *l = calloc(1, sizeof(*l));

	if (!l)
		return bench_fail(-ENOMEM, "out of memory");
	l->config = *config;
	l->random = config->seed;
	l->key_prefix_bytes = (uint32_t)snprintf(l->key_prefix, sizeof(l->key_prefix), "bench%u-",
						 config->client);
	l->skipped = config->target->witnesses;
	l->zipf = zipf_make(config->keys, config->skew);
	load_values_init(&l->values, config->value_bytes, mix64(idle_clock_ns()));
	l->key_count = config->keys * (config->weight[CHECK_INCR] ? 2 : 1);
	for (uint32_t i = 0; i < CHECK_KIND_COUNT; i++)
		l->weight_sum += config->weight[i];
	must(l->weight_sum > 0);
	sleeper_init(&sleeper, config->idle);
	port_wakes(config->port, &sleeper);
	if (!allocate(l)) {
		load_destroy(l);
		return fail_memory(config->records_max, config->keys);
	}
	if (authenticate(l) < 0) {
		load_destroy(l);
		return -EINVAL;
	}
	*ret_load = l;
	return 0;
}

int load_restart(struct load *l, double rate, uint64_t records_max)
{
	if (!allocate_history(l, records_max))
		return fail_memory(records_max, l->config.keys);
	l->config.rate = rate;
	/* Record numbers start again, so values need a new run number to remain unique. */
	load_values_free(&l->values);
	load_values_init(&l->values, l->config.value_bytes, mix64(idle_clock_ns()));
	memset(l->seen, 0, l->key_count * sizeof(*l->seen));
	memset(l->seen_record, 0, l->key_count * sizeof(*l->seen_record));
	memset(l->prepared, 0, l->key_count);
	return 0;
}

void load_destroy(struct load *l)
{
	if (l->records)
		munmap(l->records, history_bytes(l->config.records_max));
	load_values_free(&l->values);
	free(l->seen);
	free(l->seen_record);
	free(l->prepared);
	free(l->core_mem);
	free(l->secure_mem);
	free(l);
}

/* ---- one operation ---- */

uint32_t load_key_text(const struct load *l, uint64_t key, char out[64])
{
	bool counter = key >= l->config.keys;
	uint32_t bytes = l->key_prefix_bytes + 2;

	/* snprintf would cost as much as the rest of a read. */
	key -= counter ? l->config.keys : 0;
	memcpy(out, l->key_prefix, sizeof(l->key_prefix));
	out[l->key_prefix_bytes] = counter ? 'c' : 'k';
	for (uint64_t rest = key; rest >= 10; rest /= 10)
		bytes++;
	out[bytes] = '\0';
	for (uint32_t at = bytes; at > l->key_prefix_bytes + 1; key /= 10)
		out[--at] = (char)('0' + key % 10);
	return bytes;
}

static bool has_large_values(const struct load *l)
{
	return l->config.value_bytes > VALUE_BYTES_MAX;
}

static enum check_kind draw_kind(struct load *l)
{
	uint32_t draw = (uint32_t)(random_u64(l) % l->weight_sum), i = 0;

	while (draw >= l->config.weight[i])
		draw -= l->config.weight[i++];
	return (enum check_kind)i;
}

/* What the request needs besides its key; value and compare have room for any value. */
static void fill_update(struct load *l, struct check_op *op, struct client_op *request,
			uint8_t *value, uint8_t *compare)
{
	uint64_t record = (uint64_t)(op - l->records);

	if (op->kind == CHECK_INCR) {
		op->base = 1;
		request->delta = 1;
		return;
	}
	if (op->kind != CHECK_PUT && op->kind != CHECK_CAS && op->kind != CHECK_CASV)
		return;
	if (op->key >= l->config.keys)
		value[0] = '0', request->value_bytes = 1; /* preparation of a counter */
	else
		request->value_bytes = load_value_fill(&l->values, record, value);
	request->value = value;
	check_value(op, value, request->value_bytes);
	if (op->kind == CHECK_CAS) {
		request->expected = l->seen[op->key];
		op->base = request->expected.version;
		op->base_writer = request->expected.writer;
	}
	if (op->kind == CHECK_CASV) {
		if (l->seen_record[op->key])
			request->compare_bytes =
				load_value_fill(&l->values, l->seen_record[op->key] - 1, compare);
		request->compare = compare;
		check_expect(op, compare, request->compare_bytes);
	}
}

/* Submits one operation that should have been sent at intended_ns. false: not accepted now. */
static bool submit(struct load *l, enum check_kind kind, uint64_t key, bool put_follows,
		   uint64_t intended_ns, uint64_t now_ns)
{
	static const enum wire_type types[CHECK_KIND_COUNT] = { WIRE_GET, WIRE_PUT,  WIRE_DEL,
								WIRE_CAS, WIRE_INCR, WIRE_CASV };
	struct check_op *op = &l->records[l->record_count];
	uint8_t small[VALUE_BYTES_MAX], compare[VALUE_BYTES_MAX], *value = small;
	union tag tag = { .word = 0 };
	char text[64];
	struct client_op request = {
		.type = types[kind],
		.server = l->config.server < 0 ? CLIENT_SPREAD : (uint8_t)l->config.server,
		.any = l->config.server < 0,
		.key = (const uint8_t *)text,
		.key_bytes = load_key_text(l, key, text),
	};

	tag.record = (uint32_t)l->record_count;
	tag.put_follows = put_follows;
	if (has_large_values(l)) {
		if (!load_buffer_reserve(&l->values, &tag.buffer))
			return false;
		value = l->values.buffer[tag.buffer];
	}
	request.tag = tag.word;

	*op = (struct check_op) { .key = key,
				  .start_ns = now_ns,
				  .kind = (uint8_t)kind,
				  .outcome = STATUS_UNKNOWN };
	fill_update(l, op, &request, value, compare);
	if (has_large_values(l) && (kind == CHECK_GET || request.value_bytes > VALUE_BYTES_MAX)) {
		request.body = value;
		request.body_bytes = l->config.value_bytes;
		request.value_bytes = 0;
	}
	if (client_core_submit(l->core, &request, now_ns) != STATUS_OK) {
		if (has_large_values(l))
			load_buffer_release(&l->values, tag.buffer);
		return false;
	}
	l->intended_ns[l->record_count++] = intended_ns;
	return true;
}

static bool succeeded(const struct check_op *op)
{
	return op->outcome == STATUS_OK || op->outcome == STATUS_NOT_FOUND ||
	       op->outcome == STATUS_CONFLICT;
}

/* Counts by completion time, so that a stall appears as a drop in throughput. */
static void count_completion(struct load *l, const struct check_op *op, uint64_t intended_ns)
{
	l->result->completed += succeeded(op);
	if (l->config.series)
		series_record(l->config.series, op->end_ns - l->measure_ns,
			      op->end_ns - intended_ns, succeeded(op));
}

static void count(struct load *l, const struct check_op *op, uint64_t intended_ns)
{
	struct load_result *r = l->result;
	uint64_t latency_ns = op->end_ns - intended_ns;

	r->outcome[op->kind][op->outcome]++;
	if (!succeeded(op))
		return;
	histogram_record(&r->latency[op->kind], latency_ns);
	histogram_record(&r->all, latency_ns);
	if (op->kind != CHECK_GET || r->all.count == 1)
		r->durability = l->completion.durability;
}

/* Returns 1 + the record whose value the key has according to this response, or 0. */
static uint64_t seen_record(const struct load *l, const struct check_op *op, const uint8_t *value)
{
	if (op->outcome != STATUS_OK || op->is_number || op->kind == CHECK_DEL)
		return 0;
	if (op->kind == CHECK_GET)
		return load_value_origin(&l->values, value, l->completion.value_bytes);
	return (uint64_t)(op - l->records) + 1;
}

/*
 * The first read of a value from an earlier run defines the key's initial state. Add it to the
 * history as a write that precedes all others. submit_drawn has reserved the record.
 */
static void record_initial_value(struct load *l, const struct check_op *read, const uint8_t *value)
{
	struct check_op *write = &l->records[l->record_count];

	l->result->missing += read->outcome == STATUS_NOT_FOUND;
	if (read->outcome != STATUS_OK || l->prepared[read->key] || seen_record(l, read, value))
		return;
	l->prepared[read->key] = 1;
	l->record_count++;
	*write = *read;
	write->kind = CHECK_PUT;
	write->start_ns = write->end_ns = 0;
}

static void finish(struct load *l, uint64_t now_ns)
{
	const struct client_completion *c = &l->completion;
	union tag tag = { .word = c->tag };
	struct check_op *op = &l->records[tag.record];
	uint64_t intended_ns = l->intended_ns[tag.record];
	const uint8_t *value = c->is_body ? l->values.buffer[tag.buffer] : c->value;

	op->client = c->server;
	op->end_ns = now_ns;
	op->outcome = (uint8_t)c->status;
	op->version = c->ts.version;
	op->writer = c->ts.writer;
	if (c->status == STATUS_OK && op->kind == CHECK_GET)
		check_value(op, value, c->value_bytes);
	if (c->status == STATUS_OK && op->kind == CHECK_INCR)
		check_number(op, c->number);
	if (c->ts.version != 0 && op_ts_compare(c->ts, l->seen[op->key]) > 0) {
		l->seen[op->key] = c->ts;
		l->seen_record[op->key] = seen_record(l, op, value);
	}
	if (l->config.preloaded && op->kind == CHECK_GET)
		record_initial_value(l, op, value);
	if (has_large_values(l))
		load_buffer_release(&l->values, tag.buffer);
	if (tag.put_follows && c->status == STATUS_OK &&
	    submit(l, CHECK_PUT, op->key, false, intended_ns, now_ns))
		return;
	if (l->preparing && (c->status == STATUS_OK || c->status == STATUS_NOT_FOUND))
		l->prepared[op->key] = 1;
	if (!l->preparing && intended_ns >= l->measure_ns && intended_ns < l->end_ns)
		count(l, op, intended_ns);
	if (!l->preparing && now_ns >= l->measure_ns && now_ns < l->end_ns)
		count_completion(l, op, intended_ns);
}

/* ---- the loop ---- */

static void submit_prepare(struct load *l, uint64_t now_ns)
{
	uint32_t in_flight =
		l->config.rate > 0 ? 0 : min_u32(l->config.in_flight, PREPARE_IN_FLIGHT_MAX);

	in_flight = max_u32(in_flight, PREPARE_IN_FLIGHT);
	while (l->prepare_next < l->key_count && client_core_open(l->core) < in_flight &&
	       l->record_count < l->config.records_max) {
		if (!l->prepared[l->prepare_next] &&
		    !submit(l, l->prepare_kind, l->prepare_next, false, now_ns, now_ns))
			return;
		l->prepare_next++;
	}
}

static bool submit_drawn(struct load *l, uint64_t intended_ns, uint64_t now_ns)
{
	enum check_kind kind = draw_kind(l);
	uint64_t key = zipf_rank(&l->zipf, random_u64(l));

	/* A read in flight may add two records: an initial value and the PUT that follows it. */
	if (l->record_count + 2ull * client_core_open(l->core) + 3 > l->config.records_max) {
		l->result->records_full = true;
		l->end_ns = now_ns;
		return false;
	}
	if (kind == CHECK_PUT && l->config.read_first)
		return submit(l, CHECK_GET, key, true, intended_ns, now_ns);
	return submit(l, kind, kind == CHECK_INCR ? key + l->config.keys : key, false, intended_ns,
		      now_ns);
}

/* gave_up: open loop: what was due and could not be sent by now is not sent at all. */
static bool gave_up(const struct load *l, uint64_t now_ns)
{
	return now_ns >= l->end_ns + BACKLOG_NS;
}

static void submit_due(struct load *l, uint64_t now_ns)
{
	if (l->preparing) {
		submit_prepare(l, now_ns);
		return;
	}
	if (l->config.rate <= 0) {
		while (now_ns < l->end_ns && client_core_open(l->core) < l->config.in_flight)
			if (!submit_drawn(l, now_ns, now_ns))
				return;
		return;
	}
	while (l->next_ns <= (double)min_u64(now_ns, l->end_ns) && !gave_up(l, now_ns)) {
		uint32_t open = client_core_open(l->core);

		if (l->config.in_flight != 0 && open >= l->config.in_flight)
			l->result->unsent += l->next_ns >= (double)l->measure_ns;
		else if (open >= LOAD_OPS_OPEN || !submit_drawn(l, (uint64_t)l->next_ns, now_ns))
			return;
		l->next_ns += random_exponential(l, 1e9 / l->config.rate);
	}
}

/*
 * One round. The clock is read again after receiving: an operation must not be recorded as ended
 * before its answer was there, or the checker would see reads that came too early.
 */
static uint64_t round_trip(struct load *l, uint64_t now_ns)
{
	uint32_t work = port_receive(l->config.port, l->core, now_ns), sent;
	uint64_t deadline_ns;

	if (work > 0)
		now_ns = idle_clock_ns();
	if (now_ns >= client_core_deadline_ns(l->core))
		client_core_tick(l->core, now_ns);
	while (client_core_complete(l->core, &l->completion))
		finish(l, now_ns);
	submit_due(l, now_ns);
	while ((sent = port_send(l->config.port, l->core, now_ns)) > 0)
		work += sent;
	if (work > 0) {
		sleeper_work(&sleeper);
	} else {
		deadline_ns = client_core_deadline_ns(l->core);
		if (!l->preparing && l->config.rate > 0 && now_ns < l->end_ns)
			deadline_ns = min_u64(deadline_ns, (uint64_t)l->next_ns);
		sleeper_rest(&sleeper, now_ns, deadline_ns);
	}
	return idle_clock_ns();
}

/* An endpoint list does not identify witnesses, so skip each node that refuses a read. */
static void probe_nodes(struct load *l)
{
	struct client_op read = { .type = WIRE_GET,
				  .key = (const uint8_t *)"bench",
				  .key_bytes = 5,
				  .timeout_ns = PROBE_NS };
	const struct client_completion *c = &l->completion;
	uint32_t node_count = l->config.target->node_count, refusing = 0;

	for (; read.server < node_count; read.server++)
		must(client_core_submit(l->core, &read, idle_clock_ns()) == STATUS_OK);
	while (client_core_open(l->core) > 0) {
		uint64_t now_ns = idle_clock_ns();

		client_core_tick(l->core, now_ns);
		if (port_send(l->config.port, l->core, now_ns) +
			    port_receive(l->config.port, l->core, now_ns) ==
		    0)
			sleeper_rest(&sleeper, now_ns, now_ns + 1000000);
		while (client_core_complete(l->core, &l->completion))
			refusing |= (uint32_t)(c->status == STATUS_NOT_SERVING) << c->server;
	}
	if (refusing == (1u << node_count) - 1)
		return;
	l->skipped = refusing;
	for (uint8_t node = 0; node < node_count; node++) {
		if (!(refusing >> node & 1))
			continue;
		client_core_leave(l->core, node);
		fprintf(stderr,
			"cairn-bench: skipping node %u, which is a witness or is not serving\n",
			node);
	}
}

/* Applies one PUT or DEL to every key, retrying those that fail. */
static int update_all_keys(struct load *l, enum check_kind kind)
{
	uint64_t missing = l->key_count;

	l->preparing = true;
	l->prepare_kind = kind;
	for (uint32_t pass = 0; pass < PREPARE_PASSES && missing > 0; pass++) {
		uint64_t now_ns = idle_clock_ns();

		l->prepare_next = 0;
		do {
			now_ns = round_trip(l, now_ns);
		} while (client_core_open(l->core) > 0 ||
			 (l->prepare_next < l->key_count &&
			  l->record_count < l->config.records_max));
		missing = 0;
		for (uint64_t k = 0; k < l->key_count; k++)
			missing += !l->prepared[k];
	}
	l->preparing = false;
	if (missing == 0)
		return 0;
	return bench_fail(-EIO,
			  "%" PRIu64 " of %" PRIu64
			  " keys could not be %s (last outcome: %s); "
			  "see 'cairnctl health'",
			  missing, l->key_count, kind == CHECK_PUT ? "written" : "deleted",
			  status_name((enum status)l->records[l->record_count - 1].outcome));
}

int load_prepare(struct load *l)
{
	if (!l->config.target->dir[0] && l->config.server < 0 && !l->probed)
		probe_nodes(l);
	l->probed = true;
	return l->config.preloaded ? 0 : update_all_keys(l, CHECK_PUT);
}

int load_cleanup(struct load *l)
{
	l->record_count = 0;
	memset(l->prepared, 0, l->key_count);
	return update_all_keys(l, CHECK_DEL);
}

/* Open loop: operations that arrived in time wait to be sent. */
static bool backlog(const struct load *l, uint64_t now_ns)
{
	return l->config.rate > 0 && l->next_ns < (double)l->end_ns && !gave_up(l, now_ns);
}

void load_run(struct load *l, double warmup, double secs, struct load_result *ret_result)
{
	uint64_t now_ns = idle_clock_ns();

	memset(ret_result, 0, sizeof(*ret_result));
	histogram_init(&ret_result->all);
	for (uint32_t i = 0; i < CHECK_KIND_COUNT; i++)
		histogram_init(&ret_result->latency[i]);
	l->result = ret_result;
	l->measure_ns = now_ns + (uint64_t)(warmup * 1e9);
	l->end_ns = l->measure_ns + (uint64_t)(secs * 1e9);
	l->next_ns = (double)now_ns;
	while (now_ns < l->end_ns || client_core_open(l->core) > 0 || backlog(l, now_ns)) {
		now_ns = round_trip(l, now_ns);
		if (l->config.stop && *l->config.stop && now_ns > l->measure_ns)
			l->end_ns = min_u64(l->end_ns, now_ns);
	}
	if (l->config.rate > 0 && l->next_ns < (double)l->end_ns)
		ret_result->unsent +=
			(uint64_t)(((double)l->end_ns - l->next_ns) * l->config.rate / 1e9);
	ret_result->begin_ns = l->measure_ns;
	ret_result->end_ns = l->end_ns;
	if (l->end_ns > l->measure_ns)
		ret_result->secs = (double)(l->end_ns - l->measure_ns) / 1e9;
	if (l->config.series)
		series_finish(l->config.series, l->end_ns - min_u64(l->measure_ns, l->end_ns));
}

const struct check_op *load_history(const struct load *l, uint64_t *ret_count)
{
	*ret_count = l->record_count;
	return l->records;
}

const struct client_core *load_core(const struct load *l)
{
	return l->core;
}
