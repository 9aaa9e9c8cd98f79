/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn-bench client measures the client-side CPU time per request, using a single-threaded closed
 * loop over libcairn's public API. Unlike throughput, this figure barely depends on other load on
 * the machine.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "dataplane/client/include/cairn_txn.h"
#include "dataplane/port/idle.h"
#include "perf/cli/bench_options.h"
#include "perf/load/histogram.h"
#include "perf/load/target.h"
#include "replication/core/time_units.h"

#define IN_FLIGHT_MAX	  4096u
#define PRELOAD_IN_FLIGHT 64u
#define VALUE_MIN	  8u

static const char help[] =
	"usage: cairn-bench client [options]\n\n"
	"Measure the client-side CPU time per request.\n\n"
	"  --target lab[:DIR]  lab started by 'cairnctl lab up' (default lab)\n"
	"  --endpoints LIST    use these nodes instead: HOST:PORT,gw:HOST:PORT,...\n"
	"  --context NAME      use the endpoints and credential of this cairnctl context\n"
	"  --op get|put        operation (default get)\n"
	"  --batch N           read N keys per request with cairn_get_many; the counts\n"
	"                      and rates in the result are then per key\n"
	"  --inflight N        requests in flight (default 64)\n"
	"  --take N            results collected per poll (default: all available)\n"
	"  --requests N        requests to measure (default 200k)\n"
	"  --warmup N          requests before measuring (default 10k)\n"
	"  --keys N            number of keys (default 10k)\n"
	"  --value BYTES       value size, 8 to 848 (default 64)\n"
	"  --servers POLICY    spread: libcairn balances the load (default);\n"
	"                      turn: round-robin; any: a single node\n"
	"  --wait sleep|poll   call cairn_wait (default), or only cairn_poll\n"
	"  -o table|json       output format (default table)\n";

struct settings {
	const char *lab_dir, *endpoints;
	uint64_t batch; /* keys per cairn_get_many, or 0 */
	uint64_t in_flight, take, requests, warmup, keys, value_bytes;
	enum cairn_kind kind;
	uint32_t server; /* as in cairn_op; CAIRN_BEGIN_AT(0) selects round-robin */
	bool json, poll;
};

struct run {
	const struct settings *settings;
	struct cairn *cairn;
	uint32_t server_count, server;
	uint64_t random;
	uint64_t begun, ended, failed;
	uint64_t now_ns;
	uint64_t sent_ns[IN_FLIGHT_MAX]; /* by tag */
	uint32_t free[IN_FLIGHT_MAX];	 /* stack of unused tags */
	uint32_t free_count;
	struct histogram latency;
	struct cairn_result results[IN_FLIGHT_MAX];
	struct cairn_txn_result batches[IN_FLIGHT_MAX]; /* by tag */
	enum cairn_status failure;			/* the most recent failure */
};

/* A snapshot of resource usage. */
struct spent {
	uint64_t ns, user_us, system_us, sent, received, switches, shared;
};

static bool parse_servers(const char *text, struct settings *s)
{
	static const struct {
		const char *name;
		uint32_t server;
	} ways[] = { { "spread", CAIRN_SPREAD },
		     { "turn", CAIRN_BEGIN_AT(0) },
		     { "any", CAIRN_ANY_SERVER } };

	for (size_t i = 0; i < ARRAY_LEN(ways); i++) {
		if (strcmp(text, ways[i].name) != 0)
			continue;
		s->server = ways[i].server;
		return true;
	}
	return bench_fail(0, "--servers '%s': expected spread, turn or any", text);
}

static bool parse_option(int option, const char *text, void *settings)
{
	struct settings *s = settings;
	bool put = false;

	switch (option) {
	case 't':
		return bench_target(text, &s->lab_dir);
	case 'e':
		s->endpoints = text;
		return true;
	case 'X':
		return bench_context(text, &s->endpoints);
	case 'm':
		if (!bench_word("op", text, "get", "put", &put))
			return false;
		s->kind = put ? CAIRN_PUT : CAIRN_GET;
		return true;
	case 'n':
		return bench_size("inflight", text, 1, IN_FLIGHT_MAX, &s->in_flight);
	case 'b':
		return bench_size("batch", text, 1, CAIRN_TXN_KEYS_MAX, &s->batch);
	case 'T':
		return bench_size("take", text, 1, IN_FLIGHT_MAX, &s->take);
	case 'r':
		return bench_size("requests", text, 1, 1000000000, &s->requests);
	case 'w':
		return bench_size("warmup", text, 0, 1000000000, &s->warmup);
	case 'k':
		return bench_size("keys", text, 1, 100000000, &s->keys);
	case 'v':
		return bench_bytes("value", text, VALUE_MIN, CAIRN_VALUE_BYTES_MAX,
				   &s->value_bytes);
	case 'W':
		return bench_word("wait", text, "sleep", "poll", &s->poll);
	case 'a':
		return parse_servers(text, s);
	default:
		return bench_word("output", text, "table", "json", &s->json);
	}
}

static int parse_options(int argc, char **argv, struct settings *s)
{
	static const struct ctl_option options[] = {
		{ "target", "V", NULL, 't' },	{ "endpoints", "V", NULL, 'e' },
		{ "context", "V", NULL, 'X' },	{ "op", "V", NULL, 'm' },
		{ "inflight", "V", NULL, 'n' }, { "requests", "V", NULL, 'r' },
		{ "take", "V", NULL, 'T' },	{ "warmup", "V", NULL, 'w' },
		{ "keys", "V", NULL, 'k' },	{ "value", "V", NULL, 'v' },
		{ "servers", "V", NULL, 'a' },	{ "output", "V", NULL, 'o' },
		{ "help", NULL, NULL, 'h' },	{ "wait", "V", NULL, 'W' },
		{ "batch", "V", NULL, 'b' },	{ 0 },
	};
	const struct bench_options o = { help, options, parse_option };

	return bench_options_parse(argc, argv, &o, s);
}

/* Formats a lab's nodes as a libcairn endpoint list. */
static int lab_endpoints(const struct settings *s, char *out, size_t bytes)
{
	struct target t;
	size_t at = 0;

	if (target_lab(s->lab_dir, &t) < 0)
		return BENCH_EXIT_FAILED;
	for (uint32_t i = 0; i < t.node_count; i++)
		at += (size_t)snprintf(out + at, bytes - at, "%s%s%u.%u.%u.%u:%u", i ? "," : "",
				       t.udp_port_per_shard ? "" : "gw:", t.udp[i].ip >> 24,
				       t.udp[i].ip >> 16 & 0xff, t.udp[i].ip >> 8 & 0xff,
				       t.udp[i].ip & 0xff, t.udp[i].port);
	return BENCH_EXIT_OK;
}

static uint64_t random_u64(struct run *r)
{
	r->random ^= r->random << 13;
	r->random ^= r->random >> 7;
	r->random ^= r->random << 17;
	return r->random;
}

/* Submits one request for the key with this number. */
static void begin(struct run *r, enum cairn_kind kind, uint64_t key)
{
	uint8_t key_bytes[16], value[CAIRN_VALUE_BYTES_MAX];
	struct cairn_op op = { .kind = kind,
			       .server = r->settings->server,
			       .key = { key_bytes, sizeof(key_bytes) },
			       .tag = r->free[--r->free_count] };

	memcpy(key_bytes, "client..", 8);
	store_u64(key_bytes + 8, key);
	if (kind == CAIRN_PUT) {
		memset(value, 0x5a, r->settings->value_bytes);
		store_u64(value, r->begun);
		op.value = (struct cairn_bytes) { value, r->settings->value_bytes };
	}
	if (op.server == CAIRN_BEGIN_AT(0)) {
		r->server = r->server + 1 < r->server_count ? r->server + 1 : 0;
		op.server = CAIRN_BEGIN_AT(r->server);
	}
	r->sent_ns[op.tag] = r->now_ns;
	must(cairn_submit(r->cairn, &op) == CAIRN_OK);
	r->begun++;
}

static void begin_batch(struct run *r)
{
	static uint8_t names[CAIRN_TXN_KEYS_MAX][16];
	static struct cairn_bytes keys[CAIRN_TXN_KEYS_MAX];
	uint32_t tag = r->free[--r->free_count];

	for (uint32_t i = 0; i < r->settings->batch; i++) {
		memcpy(names[i], "client..", 8);
		store_u64(names[i] + 8, random_u64(r) % r->settings->keys);
		keys[i] = (struct cairn_bytes) { names[i], sizeof(names[i]) };
	}
	r->sent_ns[tag] = r->now_ns;
	must(cairn_submit_get_many(r->cairn, keys, r->settings->batch, tag, &r->batches[tag]) ==
	     CAIRN_OK);
	r->begun += r->settings->batch;
}

/* Returns the status of the batch, or of its first missing key. */
static enum cairn_status end_batch(struct cairn_txn_result *batch)
{
	enum cairn_status status = batch->status;

	for (size_t i = 0; i < batch->item_count && status == CAIRN_OK; i++)
		status = batch->items[i].status;
	cairn_txn_result_free(batch);
	return status;
}

static void end(struct run *r, const struct cairn_result *result)
{
	bool is_batch = result->kind == CAIRN_TXN;
	enum cairn_status status = is_batch ? end_batch(&r->batches[result->tag]) : result->status;

	r->free[r->free_count++] = (uint32_t)result->tag;
	r->ended += is_batch ? r->settings->batch : 1;
	histogram_record(&r->latency, r->now_ns - r->sent_ns[result->tag]);
	if (status == CAIRN_OK)
		return;
	r->failed++;
	r->failure = status;
}

/* Runs the requests, stopping at a failure. Keys are sequential if in_order, otherwise random. */
static void load(struct run *r, enum cairn_kind kind, uint64_t requests, bool in_order)
{
	uint32_t in_flight =
		max_u32((uint32_t)r->settings->in_flight, in_order ? PRELOAD_IN_FLIGHT : 1);
	uint32_t take = r->settings->take ? (uint32_t)r->settings->take : IN_FLIGHT_MAX;

	r->begun = r->ended = r->failed = 0;
	histogram_init(&r->latency);
	r->now_ns = idle_clock_ns();
	r->free_count = in_flight;
	for (uint32_t i = 0; i < in_flight; i++)
		r->free[i] = i;
	while (r->ended < requests && r->failed == 0) {
		uint32_t count;

		while (r->free_count > 0 && r->begun < requests) {
			if (kind == CAIRN_GET && r->settings->batch != 0)
				begin_batch(r);
			else
				begin(r, kind,
				      (in_order ? r->begun : random_u64(r)) % r->settings->keys);
		}
		if (!r->settings->poll)
			(void)cairn_wait(r->cairn, UINT64_MAX);
		do {
			count = cairn_poll(r->cairn, r->results, take);
			r->now_ns = idle_clock_ns();
			for (uint32_t i = 0; i < count; i++)
				end(r, &r->results[i]);
		} while (count == take);
	}
}

static struct spent spent_now(const struct cairn *c)
{
	struct spent s = { .ns = idle_clock_ns() };
	struct rusage usage;
	const char *name;
	uint64_t value;

	for (uint32_t i = 0; (name = cairn_counter(c, i, &value)); i++) {
		s.sent = strcmp(name, "datagrams_sent") == 0 ? value : s.sent;
		s.shared = strcmp(name, "shm_datagrams_sent") == 0 ? value : s.shared;
		s.received = strcmp(name, "datagrams_received") == 0 ? value : s.received;
	}
	getrusage(RUSAGE_SELF, &usage);
	s.user_us =
		(uint64_t)usage.ru_utime.tv_sec * USEC_PER_SEC + (uint64_t)usage.ru_utime.tv_usec;
	s.system_us =
		(uint64_t)usage.ru_stime.tv_sec * USEC_PER_SEC + (uint64_t)usage.ru_stime.tv_usec;
	s.switches = (uint64_t)usage.ru_nvcsw;
	return s;
}

static void print(const struct run *r, const struct spent *a, const struct spent *b)
{
	const struct settings *s = r->settings;
	double requests = (double)r->ended;
	double user = (double)(b->user_us - a->user_us) / requests;
	double system = (double)(b->system_us - a->system_us) / requests;
	double rate = requests * NSEC_PER_SEC / (double)(b->ns - a->ns);
	double sent = (double)(b->sent - a->sent) / requests;
	double received = (double)(b->received - a->received) / requests;
	double shared = (double)(b->shared - a->shared) / requests;
	double waits = (double)(b->switches - a->switches) / requests;
	double p50 = (double)histogram_percentile(&r->latency, 50) / NSEC_PER_USEC;
	double p99 = (double)histogram_percentile(&r->latency, 99) / NSEC_PER_USEC;
	const char *op = s->kind == CAIRN_PUT ? "put" : "get";

	if (s->json) {
		printf("{\"schema\": \"cairn.client/1\", \"op\": \"%s\", \"in_flight\": %" PRIu64
		       ", \"value_bytes\": %" PRIu64 ", \"requests\": %" PRIu64
		       ", \"cpu_us\": %.3f, \"user_us\": %.3f, \"system_us\": %.3f, "
		       "\"sent\": %.4f, \"received\": %.4f, \"waits\": %.4f, \"ops_s\": %.0f, "
		       "\"p50_us\": %.1f, \"p99_us\": %.1f, \"sent_shm\": %.4f}\n",
		       op, s->in_flight, s->value_bytes, r->ended, user + system, user, system,
		       sent, received, waits, rate, p50, p99, shared);
		return;
	}
	printf("%s, %" PRIu64 " in flight, %" PRIu64 " B values, one thread\n", op, s->in_flight,
	       s->value_bytes);
	printf("per request: %.2f us of CPU time (%.2f user, %.2f system),\n"
	       "  %.3f datagrams sent (%.3f through shared memory), %.3f received, %.3f sleeps\n",
	       user + system, user, system, sent, shared, received, waits);
	printf("%.0f requests/s, p50 %.1f us, p99 %.1f us\n", rate, p50, p99);
}

static int measure(struct run *r)
{
	const struct settings *s = r->settings;
	struct spent before, after;

	load(r, CAIRN_PUT, s->keys, true);
	if (r->failed == 0)
		load(r, s->kind, s->warmup, false);
	if (r->failed == 0) {
		before = spent_now(r->cairn);
		load(r, s->kind, s->requests, false);
		after = spent_now(r->cairn);
	}
	if (r->failed > 0)
		return bench_fail(BENCH_EXIT_FAILED, "%" PRIu64 " of %" PRIu64 " failed: %s",
				  r->failed, r->ended, cairn_status_name(r->failure));
	print(r, &before, &after);
	return BENCH_EXIT_OK;
}

int bench_client(int argc, char **argv)
{
	struct settings s = { .in_flight = 64,
			      .requests = 200000,
			      .warmup = 10000,
			      .keys = 10000,
			      .value_bytes = 64,
			      .kind = CAIRN_GET,
			      .server = CAIRN_SPREAD };
	static struct run run;
	char endpoints[512], error[CAIRN_ERROR_BYTES];
	struct cairn_options options = { .endpoints = endpoints, .error = error };
	int rc = parse_options(argc, argv, &s);

	if (rc == 0 && s.batch != 0 && s.kind != CAIRN_GET)
		return bench_fail(BENCH_EXIT_USAGE,
				  "--batch applies only to reads; omit it or use --op get");
	if (rc == 0 && !s.endpoints)
		rc = lab_endpoints(&s, endpoints, sizeof(endpoints));
	if (rc != 0)
		return rc;
	if (s.endpoints)
		options.endpoints = s.endpoints;
	options.operations_max = max_u32((uint32_t)s.in_flight, PRELOAD_IN_FLIGHT);
	run.settings = &s;
	run.random = 0x9e3779b97f4a7c15ull;
	for (const char *p = options.endpoints; *p; p += strspn(p, ",")) {
		run.server_count++;
		p += strcspn(p, ",");
	}
	if (cairn_connect(&options, &run.cairn) != 0)
		return bench_fail(BENCH_EXIT_USAGE, "%s", error);
	rc = measure(&run);
	cairn_close(run.cairn);
	return rc;
}
