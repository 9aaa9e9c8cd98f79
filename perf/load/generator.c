/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/load/generator.h"

#include <math.h>
#include <time.h>

#include "replication/core/splitmix.h"
#include "replication/core/time_units.h"

#define PREPARE_IN_FLIGHT     64u
#define PREPARE_IN_FLIGHT_MAX 512u
#define BACKLOG_NS	      (5 * NSEC_PER_SEC)
#define REST_MAX_NS	      (100 * NSEC_PER_MSEC) /* bounds the reaction to config.stop */

/* Travels with an operation as its 64-bit tag. */
union tag {
	struct {
		uint32_t record;
		uint16_t buffer; /* used if values are large */
		bool put_follows;
	};
	uint64_t word;
};

static uint64_t random_u64(struct generator *g)
{
	return splitmix(g->random += 0x9e3779b97f4a7c15ull);
}

static double random_exponential(struct generator *g, double mean)
{
	return -log((double)((random_u64(g) >> 11) + 1) / 9007199254740993.0) * mean;
}

/* ---- one operation ---- */

uint32_t generator_key_text(const struct generator *g, uint64_t key, char out[64])
{
	bool counter = key >= g->config.keys;
	uint32_t bytes = g->shared->key_prefix_bytes + 2;

	/* snprintf would cost as much as the rest of a read. */
	key -= counter ? g->config.keys : 0;
	memcpy(out, g->shared->key_prefix, sizeof(g->shared->key_prefix));
	out[g->shared->key_prefix_bytes] = counter ? 'c' : 'k';
	for (uint64_t rest = key; rest >= 10; rest /= 10)
		bytes++;
	out[bytes] = '\0';
	for (uint32_t at = bytes; at > g->shared->key_prefix_bytes + 1; key /= 10)
		out[--at] = (char)('0' + key % 10);
	return bytes;
}

static bool has_large_values(const struct generator *g)
{
	return g->config.value_bytes > VALUE_BYTES_MAX;
}

static enum check_kind draw_kind(struct generator *g)
{
	uint32_t draw = (uint32_t)(random_u64(g) % g->shared->weight_sum), i = 0;

	while (draw >= g->config.weight[i])
		draw -= g->config.weight[i++];
	return (enum check_kind)i;
}

static uint32_t writer_of(struct cairn_version version)
{
	return writer_make((uint8_t)version.node, version.incarnation);
}

/* Fills in an update's operands. `value` and `compare` are large enough for any value. */
static void fill_update(struct generator *g, struct check_op *op, struct cairn_op *request,
			uint8_t *value, uint8_t *compare)
{
	uint64_t record = (uint64_t)(op - g->shared->records);

	if (op->kind == CHECK_INCR) {
		op->base = 1;
		request->delta = 1;
		return;
	}
	if (op->kind != CHECK_PUT && op->kind != CHECK_CAS && op->kind != CHECK_CASV)
		return;
	if (op->key >= g->config.keys)
		value[0] = '0', request->value.bytes = 1; /* preparation of a counter */
	else
		request->value.bytes = load_value_fill(&g->values, record, value);
	request->value.data = value;
	check_value(op, value, (uint32_t)request->value.bytes);
	if (op->kind == CHECK_CAS) {
		request->expected = g->seen[op->key].version;
		op->base = request->expected.number;
		op->base_writer = writer_of(request->expected);
	}
	if (op->kind == CHECK_CASV) {
		if (g->seen[op->key].record)
			request->compare.bytes =
				load_value_fill(&g->values, g->seen[op->key].record - 1, compare);
		request->compare.data = compare;
		check_expect(op, compare, (uint32_t)request->compare.bytes);
	}
}

/* Submits an operation that was due at intended_ns. Returns false if it has to wait. */
static bool submit(struct generator *g, enum check_kind kind, uint64_t key, bool put_follows,
		   uint64_t intended_ns, uint64_t now_ns)
{
	static const enum cairn_kind kinds[CHECK_KIND_COUNT] = { CAIRN_GET,  CAIRN_PUT,
								 CAIRN_DEL,  CAIRN_CAS,
								 CAIRN_INCR, CAIRN_CAS_VALUE };
	struct check_op *op = &g->shared->records[g->record_next];
	uint8_t small[VALUE_BYTES_MAX], compare[VALUE_BYTES_MAX], *value = small;
	union tag tag = { .word = 0 };
	char text[64];
	struct cairn_op request = {
		.kind = kinds[kind],
		.server = g->config.server < 0 ? CAIRN_SPREAD : (uint32_t)g->config.server,
		.key = { text, generator_key_text(g, key, text) },
	};

	tag.record = (uint32_t)g->record_next;
	tag.put_follows = put_follows;
	if (has_large_values(g)) {
		if (!load_buffer_reserve(&g->values, &tag.buffer))
			return false;
		value = g->values.buffer[tag.buffer];
	}
	request.tag = tag.word;

	*op = (struct check_op) {
		.key = key, .start_ns = now_ns, .kind = (uint8_t)kind, .outcome = STATUS_UNKNOWN
	};
	fill_update(g, op, &request, value, compare);
	enum cairn_status status =
		has_large_values(g) && kind == CHECK_GET
			? cairn_submit_read(g->cairn, &request, value, g->config.value_bytes)
			: cairn_submit(g->cairn, &request);

	if (status != CAIRN_OK) {
		if (has_large_values(g))
			load_buffer_release(&g->values, tag.buffer);
		return false;
	}
	g->shared->intended_ns[g->record_next++] = intended_ns;
	return true;
}

static bool succeeded(const struct check_op *op)
{
	return op->outcome == STATUS_OK || op->outcome == STATUS_NOT_FOUND ||
	       op->outcome == STATUS_CONFLICT;
}

/* Counts by completion time, so that a stall appears as a drop in throughput. */
static void count_completions(struct generator *g, const uint32_t *records, uint32_t count)
{
	pthread_mutex_lock(&g->shared->series_mutex);
	for (uint32_t i = 0; i < count; i++) {
		const struct check_op *op = &g->shared->records[records[i]];

		g->result.completed += succeeded(op);
		if (g->config.series)
			series_record(g->config.series, op->end_ns - g->measure_ns,
				      op->end_ns - g->shared->intended_ns[records[i]],
				      succeeded(op));
	}
	pthread_mutex_unlock(&g->shared->series_mutex);
}

static void count_latency(struct generator *g, const struct check_op *op, uint64_t intended_ns,
			  enum cairn_durability durability)
{
	struct load_result *r = &g->result;
	uint64_t latency_ns = op->end_ns - intended_ns;

	r->outcome[op->kind][op->outcome]++;
	if (!succeeded(op))
		return;
	histogram_record(&r->latency[op->kind], latency_ns);
	histogram_record(&r->all, latency_ns);
	if (op->kind != CHECK_GET || r->all.count == 1)
		r->durability = (enum durability)durability;
}

/* Returns 1 + the record whose value the key has according to this response, or 0. */
static uint64_t seen_record(const struct generator *g, const struct check_op *op,
			    struct cairn_bytes value)
{
	if (op->outcome != STATUS_OK || op->is_number || op->kind == CHECK_DEL)
		return 0;
	if (op->kind == CHECK_GET)
		return load_value_origin(&g->values, value.data, (uint32_t)value.bytes);
	return (uint64_t)(op - g->shared->records) + 1;
}

/*
 * The first read of a value from an earlier run defines the key's initial state. Add it to the
 * history as a write that precedes all others. submit_drawn has reserved the record.
 */
static void record_initial_value(struct generator *g, const struct check_op *read,
				 struct cairn_bytes value)
{
	struct check_op *write = &g->shared->records[g->record_next];

	g->result.missing += read->outcome == STATUS_NOT_FOUND;
	if (read->outcome != STATUS_OK || g->shared->prepared[read->key] ||
	    seen_record(g, read, value) || atomic_exchange(&g->shared->prepared[read->key], true))
		return;
	g->record_next++;
	*write = *read;
	write->kind = CHECK_PUT;
	write->start_ns = write->end_ns = 0;
}

/* Records a result. Returns false if the operation continues with a PUT. */
static bool finish(struct generator *g, const struct cairn_result *c, uint64_t now_ns)
{
	union tag tag = { .word = c->tag };
	struct check_op *op = &g->shared->records[tag.record];
	uint64_t intended_ns = g->shared->intended_ns[tag.record];
	struct cairn_bytes value = { has_large_values(g) ? g->values.buffer[tag.buffer] : c->value,
				     c->value_bytes };

	op->client = (uint8_t)c->server;
	op->end_ns = now_ns;
	op->outcome = (uint8_t)c->status;
	op->version = c->version.number;
	op->writer = writer_of(c->version);
	if (c->status == CAIRN_OK && op->kind == CHECK_GET)
		check_value(op, value.data, c->value_bytes);
	if (c->status == CAIRN_OK && op->kind == CHECK_INCR)
		check_number(op, c->number);
	if (g->seen && cairn_version_compare(c->version, g->seen[op->key].version) > 0)
		g->seen[op->key] =
			(struct generator_seen) { c->version, seen_record(g, op, value) };
	if (g->config.preloaded && op->kind == CHECK_GET)
		record_initial_value(g, op, value);
	if (has_large_values(g))
		load_buffer_release(&g->values, tag.buffer);
	if (tag.put_follows && c->status == CAIRN_OK &&
	    submit(g, CHECK_PUT, op->key, false, intended_ns, now_ns))
		return false;
	if (g->preparing && (c->status == CAIRN_OK || c->status == CAIRN_NOT_FOUND))
		g->shared->prepared[op->key] = true;
	if (!g->preparing && intended_ns >= g->measure_ns && intended_ns < g->end_ns)
		count_latency(g, op, intended_ns, c->durability);
	return true;
}

/* ---- the loop ---- */

static void submit_prepare(struct generator *g, uint64_t now_ns)
{
	uint32_t in_flight =
		g->config.rate > 0 ? 0 : min_u32(g->config.in_flight, PREPARE_IN_FLIGHT_MAX);

	in_flight = max_u32(in_flight, PREPARE_IN_FLIGHT);
	while (g->prepare_next < g->shared->key_count && cairn_open(g->cairn) < in_flight &&
	       g->record_next < g->record_end) {
		if (!g->shared->prepared[g->prepare_next] &&
		    !submit(g, g->prepare_kind, g->prepare_next, false, now_ns, now_ns))
			return;
		g->prepare_next++;
	}
}

static bool submit_drawn(struct generator *g, uint64_t intended_ns, uint64_t now_ns)
{
	enum check_kind kind = draw_kind(g);
	uint64_t key = zipf_rank(&g->shared->zipf, random_u64(g));

	/* A read in flight may add two records: an initial value and the PUT that follows it. */
	if (g->record_next + 2ull * cairn_open(g->cairn) + 3 > g->record_end) {
		g->result.records_full = true;
		g->end_ns = now_ns;
		return false;
	}
	if (kind == CHECK_PUT && g->config.read_first)
		return submit(g, CHECK_GET, key, true, intended_ns, now_ns);
	return submit(g, kind, kind == CHECK_INCR ? key + g->config.keys : key, false, intended_ns,
		      now_ns);
}

/* Returns whether an open loop abandons the operations that it has not sent yet. */
static bool gave_up(const struct generator *g, uint64_t now_ns)
{
	return now_ns >= g->end_ns + BACKLOG_NS;
}

static void submit_due(struct generator *g, uint64_t now_ns)
{
	if (g->preparing) {
		submit_prepare(g, now_ns);
		return;
	}
	if (g->config.rate <= 0) {
		while (now_ns < g->end_ns && cairn_open(g->cairn) < g->config.in_flight)
			if (!submit_drawn(g, now_ns, now_ns))
				return;
		return;
	}
	while (g->next_ns <= (double)min_u64(now_ns, g->end_ns) && !gave_up(g, now_ns)) {
		uint32_t open = cairn_open(g->cairn);

		if (g->config.in_flight != 0 && open >= g->config.in_flight)
			g->result.unsent += g->next_ns >= (double)g->measure_ns;
		else if (open >= LOAD_OPS_OPEN || !submit_drawn(g, (uint64_t)g->next_ns, now_ns))
			return;
		g->next_ns += random_exponential(g, NSEC_PER_SEC / g->config.rate);
	}
}

/* Returns how long the generator may wait for a response. */
static uint64_t rest_ns(const struct generator *g, uint64_t now_ns)
{
	if (g->preparing || g->config.rate <= 0 || now_ns >= g->end_ns ||
	    g->next_ns <= (double)now_ns)
		return REST_MAX_NS;
	return min_u64(min_u64((uint64_t)g->next_ns + 1, g->end_ns) - now_ns, REST_MAX_NS);
}

/* Sends what was submitted, and waits as the idle policy demands. Returns false without results. */
static bool await_results(struct generator *g, uint64_t now_ns)
{
	uint64_t timeout_ns = rest_ns(g, now_ns);

	if (cairn_open(g->cairn) > 0 &&
	    cairn_wait(g->cairn, g->config.idle == IDLE_ADAPTIVE ? 0 : timeout_ns) == 1) {
		idle_reset(&g->idle);
		return true;
	}
	if (g->config.idle != IDLE_WAIT)
		idle_wait(&g->idle, now_ns, now_ns + timeout_ns);
	else if (cairn_open(g->cairn) == 0 && !g->preparing && now_ns < g->end_ns)
		nanosleep(&(struct timespec) { .tv_nsec = (long)timeout_ns }, NULL);
	return false;
}

/*
 * The clock is read after each poll. If an operation were recorded as ending before its response
 * had arrived, the checker could report a false violation.
 */
static void step(struct generator *g, uint64_t now_ns)
{
	uint32_t count = GENERATOR_RESULTS;

	submit_due(g, now_ns);
	if (!await_results(g, now_ns))
		return;
	while (count == GENERATOR_RESULTS) {
		uint32_t ended[GENERATOR_RESULTS], ended_count = 0;

		count = cairn_poll(g->cairn, g->results, GENERATOR_RESULTS);
		now_ns = idle_clock_ns();
		for (uint32_t i = 0; i < count; i++)
			if (finish(g, &g->results[i], now_ns))
				ended[ended_count++] =
					(union tag) { .word = g->results[i].tag }.record;
		if (!g->preparing && now_ns >= g->measure_ns && now_ns < g->end_ns)
			count_completions(g, ended, ended_count);
	}
}

void generator_update_keys(struct generator *g, enum check_kind kind)
{
	idle_init(&g->idle, g->config.idle);
	g->preparing = true;
	g->prepare_kind = kind;
	g->prepare_next = 0;
	do {
		step(g, idle_clock_ns());
	} while (cairn_open(g->cairn) > 0 ||
		 (g->prepare_next < g->shared->key_count && g->record_next < g->record_end));
	g->preparing = false;
}

/* Open loop: operations that arrived in time wait to be sent. */
static bool backlog(const struct generator *g, uint64_t now_ns)
{
	return g->config.rate > 0 && g->next_ns < (double)g->end_ns && !gave_up(g, now_ns);
}

static uint64_t counter(const struct generator *g, const char *name)
{
	uint64_t value = 0;

	for (uint32_t i = 0; strcmp(cairn_counter(g->cairn, i, &value), name) != 0;)
		i++;
	return value;
}

void generator_run(struct generator *g)
{
	uint64_t retransmits = counter(g, "retransmits"), refused = counter(g, "pauses");
	struct load_result *r = &g->result;

	memset(r, 0, sizeof(*r));
	histogram_init(&r->all);
	for (uint32_t i = 0; i < CHECK_KIND_COUNT; i++)
		histogram_init(&r->latency[i]);
	idle_init(&g->idle, g->config.idle);
	uint64_t now_ns = idle_clock_ns();

	g->next_ns = (double)now_ns;
	if (g->config.rate > 0) /* otherwise every thread would add one request to the rate */
		g->next_ns += random_exponential(g, NSEC_PER_SEC / g->config.rate);
	while (now_ns < g->end_ns || cairn_open(g->cairn) > 0 || backlog(g, now_ns)) {
		step(g, now_ns);
		now_ns = idle_clock_ns();
		if (g->config.stop && *g->config.stop && now_ns > g->measure_ns)
			g->end_ns = min_u64(g->end_ns, now_ns);
	}
	if (g->config.rate > 0 && g->next_ns < (double)g->end_ns)
		r->unsent += (uint64_t)(((double)g->end_ns - g->next_ns) * g->config.rate /
					NSEC_PER_SEC);
	r->end_ns = g->end_ns;
	r->retransmits = counter(g, "retransmits") - retransmits;
	r->refused = counter(g, "pauses") - refused;
}
