/* SPDX-License-Identifier: Apache-2.0 */
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "dataplane/port/netdev_dpdk.h"
#include "perf/cli/bench_options.h"
#include "perf/load/load.h"
#include "perf/load/report.h"
#include "perf/load/zipf.h"

static const char help[] =
	"usage: cairn-bench run [options]\n\n"
	"Generate load, verify every response and report latencies.\n\n"
	"  --target lab[:DIR]   lab started by 'cairnctl lab up' (default lab)\n"
	"  --endpoints LIST     use these nodes instead: ADDRESS:PORT,... in node order\n"
	"  --transport memif|udp  memif polls a port of the lab's switch (default for a lab)\n"
	"  --op KIND            get, put, del, cas, incr or casv (default put)\n"
	"  --mix KIND:N,...     weighted mix of operations, such as get:50,put:50\n"
	"  --workload a|b|c|f   YCSB: 50%, 5% or no writes, or 50% read-then-write (shown as "
	"put);\n"
	"                       changes the defaults to --zipf 0.99 --value 1024\n"
	"  --zipf SKEW          key popularity, from 0 (uniform, the default) to 0.999\n"
	"  --rate R             open loop: operations per second (suffix k, m; default 10k)\n"
	"  --closed             use a closed loop instead\n"
	"  --inflight N         closed loop: operations in flight (default 64);\n"
	"                       open loop: skip operations while N are in flight\n"
	"  --keys N             number of keys (default 10k)\n"
	"  --value BYTES        value size, 8 to 1048576 (default 64)\n"
	"  --preload yes|no|only  write all keys first (default yes); with no, reuse the keys\n"
	"                       of an earlier run; with only, measure nothing\n"
	"  --cleanup            delete the keys at the end\n"
	"  --secs S             duration of the measurement (default 5)\n"
	"  --warmup S           duration of the warm-up (default 1)\n"
	"  --servers all|I      all data nodes round-robin, or only node I (default all)\n"
	"  --seed N             random seed\n"
	"  --timeout SECONDS    timeout per operation (default 5)\n"
	"  --failover SECONDS   try another node after this much silence (default: never)\n"
	"  --client J           client port of the lab (default 0)\n"
	"  --idle wait|spin|adaptive  idle policy (default: that of the lab's nodes)\n"
	"  --record FILE        write the history, one operation per line\n"
	"  --result             also print: RESULT ops_s p50_us p99_us\n"
	"  --halt               pause between load and verification until SIGCONT\n"
	"  -o table|json        output format (default table)\n";

#define SHED_RATE_MAX 2e5 /* operations a second that get through when most are not sent */

struct settings {
	const char *lab_dir, *endpoints, *record;
	struct load_config load;
	double secs, warmup;
	bool udp, memif, json, result, halt;
	bool idle_given, op_given, rate_given, inflight_given, closed;
	bool ycsb, skew_given, value_given, preload_only, cleanup;
};

static int parse_kind(const char *text, size_t bytes)
{
	for (int k = 0; k < CHECK_KIND_COUNT; k++)
		if (strlen(report_kind_name((enum check_kind)k)) == bytes &&
		    strncmp(report_kind_name((enum check_kind)k), text, bytes) == 0)
			return k;
	return -1;
}

static bool parse_mix(const char *text, struct settings *s)
{
	if (s->op_given)
		return bench_fail(0, "specify --op, --mix or --workload only once");
	s->op_given = true;
	for (const char *p = text; *p;) {
		size_t bytes = strcspn(p, ","), name = strcspn(p, ":,");
		char *end = NULL;
		unsigned long weight = p[name] == ':' ? strtoul(p + name + 1, &end, 10) : 1;
		int kind = parse_kind(p, name);

		if (kind < 0 || weight > 1000000 || (end && end != p + bytes))
			return bench_fail(0,
					  "'%s': expected KIND:WEIGHT,... where KIND is get, put, "
					  "del, cas, incr or casv",
					  text);
		s->load.weight[kind] += (uint32_t)weight;
		p += bytes + (p[bytes] == ',');
	}
	for (uint32_t k = 0; k < CHECK_KIND_COUNT; k++)
		if (s->load.weight[k] > 0)
			return true;
	return bench_fail(0, "'%s': no kind has a weight above zero", text);
}

static bool parse_workload(const char *text, struct settings *s)
{
	static const char names[] = "abcf";
	static const char *const mixes[] = { "get:50,put:50", "get:95,put:5", "get",
					     "get:50,put:50" };
	const char *name = strlen(text) == 1 ? strchr(names, tolower((unsigned char)*text)) : NULL;

	if (!name)
		return bench_fail(0, "--workload '%s': expected a, b, c or f", text);
	s->ycsb = true;
	s->load.read_first = *name == 'f';
	return parse_mix(mixes[name - names], s);
}

static bool parse_preload(const char *text, struct settings *s)
{
	s->load.preloaded = strcmp(text, "no") == 0;
	s->preload_only = strcmp(text, "only") == 0;
	return s->load.preloaded || s->preload_only || strcmp(text, "yes") == 0 ||
	       bench_fail(0, "--preload '%s': expected yes, no or only", text);
}

static bool parse_number_option(int option, const char *text, struct settings *s)
{
	double number = 0;
	uint64_t size = 0;
	bool ok = true;

	switch (option) {
	case 'R':
		s->rate_given = true;
		return bench_number("rate", text, 1, 1e8, &s->load.rate);
	case 'n':
		s->inflight_given = true;
		ok = bench_size("inflight", text, 1, LOAD_OPS_OPEN, &size);
		s->load.in_flight = (uint32_t)size;
		return ok;
	case 'k':
		return bench_size("keys", text, 1, 100000000, &s->load.keys);
	case 'z':
		s->skew_given = true;
		return bench_number("zipf", text, 0, ZIPF_MAX, &s->load.skew);
	case 'v':
		s->value_given = true;
		ok = bench_size("value", text, LOAD_VALUE_MIN, BODY_BYTES_MAX, &size);
		s->load.value_bytes = (uint32_t)size;
		return ok;
	case 's':
		return bench_number("secs", text, 0.01, 86400, &s->secs);
	case 'w':
		return bench_number("warmup", text, 0, 86400, &s->warmup);
	case 'S':
		return bench_size("seed", text, 0, UINT32_MAX, &s->load.seed);
	case 'T':
		ok = bench_number("timeout", text, 0.001, 3600, &number);
		s->load.timeout_ns = (uint64_t)(number * 1e9);
		return ok;
	case 'F':
		ok = bench_number("failover", text, 0.001, 3600, &number);
		s->load.failover_ns = (uint64_t)(number * 1e9);
		return ok;
	default:
		ok = bench_size("client", text, 0, 99, &size);
		s->load.client = (uint32_t)size;
		return ok;
	}
}

static bool parse_servers(const char *text, struct settings *s)
{
	uint64_t server;

	if (strcmp(text, "all") == 0)
		return true;
	if (!bench_size("servers", text, 0, NODES_MAX - 1, &server))
		return false;
	s->load.server = (int32_t)server;
	return true;
}

static bool parse_option(int option, const char *text, void *settings)
{
	struct settings *s = settings;
	bool memif_wanted = false;

	switch (option) {
	case 't':
		return bench_target(text, &s->lab_dir);
	case 'e':
		s->endpoints = text;
		return true;
	case 'x':
		if (!bench_word("transport", text, "udp", "memif", &memif_wanted))
			return false;
		s->memif = memif_wanted;
		s->udp = !memif_wanted;
		return true;
	case 'm':
		return parse_mix(text, s);
	case 'y':
		return parse_workload(text, s);
	case 'p':
		return parse_preload(text, s);
	case 'C':
		s->cleanup = true;
		return true;
	case 'c':
		s->closed = true;
		return true;
	case 'a':
		return parse_servers(text, s);
	case 'i':
		s->idle_given = true;
		return idle_policy_parse(text, &s->load.idle) ||
		       bench_fail(0, "--idle '%s': expected wait, spin or adaptive", text);
	case 'f':
		s->record = text;
		return true;
	case 'r':
		s->result = true;
		return true;
	case 'H':
		s->halt = true;
		return true;
	case 'o':
		return bench_word("output", text, "table", "json", &s->json);
	default:
		return parse_number_option(option, text, s);
	}
}

static int parse_options(int argc, char **argv, struct settings *s)
{
	static const struct option options[] = {
		{ "target", 1, NULL, 't' },    { "endpoints", 1, NULL, 'e' },
		{ "transport", 1, NULL, 'x' }, { "op", 1, NULL, 'm' },
		{ "mix", 1, NULL, 'm' },       { "rate", 1, NULL, 'R' },
		{ "closed", 0, NULL, 'c' },    { "inflight", 1, NULL, 'n' },
		{ "keys", 1, NULL, 'k' },      { "value", 1, NULL, 'v' },
		{ "secs", 1, NULL, 's' },      { "warmup", 1, NULL, 'w' },
		{ "servers", 1, NULL, 'a' },   { "seed", 1, NULL, 'S' },
		{ "timeout", 1, NULL, 'T' },   { "client", 1, NULL, 'j' },
		{ "failover", 1, NULL, 'F' },  { "idle", 1, NULL, 'i' },
		{ "record", 1, NULL, 'f' },    { "result", 0, NULL, 'r' },
		{ "halt", 0, NULL, 'H' },      { "output", 1, NULL, 'o' },
		{ "workload", 1, NULL, 'y' },  { "zipf", 1, NULL, 'z' },
		{ "preload", 1, NULL, 'p' },   { "cleanup", 0, NULL, 'C' },
		{ "help", 0, NULL, 'h' },      { NULL, 0, NULL, 0 },
	};
	const struct bench_options o = { help, options, parse_option };

	if (bench_options_parse(argc, argv, &o, s) != BENCH_EXIT_OK)
		return BENCH_EXIT_USAGE;
	if (s->closed && s->rate_given)
		return bench_fail(
			BENCH_EXIT_USAGE,
			"--rate selects an open loop and cannot be combined with --closed");
	if (s->load.weight[CHECK_CASV] && 2 * s->load.value_bytes > VALUE_BYTES_MAX)
		return bench_fail(BENCH_EXIT_USAGE,
				  "--value %u: casv sends two values, so the maximum is %u",
				  s->load.value_bytes, VALUE_BYTES_MAX / 2);
	for (int k = CHECK_DEL; k < CHECK_KIND_COUNT; k++)
		if (s->load.preloaded && s->load.weight[k])
			return bench_fail(
				BENCH_EXIT_USAGE,
				"--preload no supports only get and put; use --preload yes for %s",
				report_kind_name((enum check_kind)k));
	if (s->ycsb && !s->skew_given)
		s->load.skew = ZIPF_YCSB;
	if (s->ycsb && !s->value_given)
		s->load.value_bytes = 1024;
	if (!s->op_given)
		s->load.weight[CHECK_PUT] = 1;
	return BENCH_EXIT_OK;
}

static int find_target(struct settings *s, struct target *t)
{
	int rc = s->endpoints ? target_endpoints(s->endpoints, t) : target_lab(s->lab_dir, t);

	if (rc < 0)
		return BENCH_EXIT_FAILED;
	if (s->memif && !t->memif)
		return bench_fail(BENCH_EXIT_USAGE,
				  "--transport memif requires a lab with memif links");
	s->memif = !s->udp && t->memif;
	if (s->memif && s->load.client >= t->memif_clients)
		return bench_fail(BENCH_EXIT_USAGE,
				  "--client %u: this lab has client ports 0 to %u", s->load.client,
				  t->memif_clients - 1);
	if (s->load.server >= (int32_t)t->node_count)
		return bench_fail(BENCH_EXIT_USAGE, "--servers %d: expected a node from 0 to %u",
				  s->load.server, t->node_count - 1);
	if (s->load.server >= 0 && (t->witnesses >> s->load.server & 1))
		return bench_fail(
			BENCH_EXIT_USAGE,
			"--servers %d: this node is a witness; choose one that stores data",
			s->load.server);
	if (!s->idle_given)
		s->load.idle = t->idle;
	return BENCH_EXIT_OK;
}

static int open_port(const struct settings *s, const struct target *t, struct port *port)
{
	char device[NETDEV_DEVICE_BYTES];
	const char *devices[] = { device };
	struct netdev_dpdk_options options = { .devices = devices, .device_count = 1 };
	struct netdev_error error;

	if (!s->memif)
		return port_udp(port, t);
	port_device(t, s->load.client, device);
	if (netdev_dpdk_start(&options, &error) < 0)
		return bench_fail(-EIO, "%s", error.text);
	return port_memif(port, t, s->load.client);
}

/* Enough for what the rate asks for; in a closed loop, for a million a second. */
static uint64_t records_for(const struct settings *s)
{
	double rate = s->closed ? 1e6 : s->load.rate;
	uint64_t keys = s->load.keys * (s->load.weight[CHECK_INCR] ? 2 : 1);

	if (!s->closed && s->inflight_given && rate > SHED_RATE_MAX)
		rate = SHED_RATE_MAX;

	if (s->preload_only)
		rate = 0;
	if (s->load.read_first || s->load.preloaded)
		rate *= 2.5;
	if (s->load.preloaded && !s->cleanup)
		keys = 0;
	return (uint64_t)((s->secs + s->warmup) * rate * 1.1) + keys + min_u64(10 * keys, 1000000) +
	       100000;
}

static int judge(const struct load *l, struct report *report)
{
	uint64_t count;
	const struct check_op *ops = load_history(l, &count);
	uint64_t start_ns = idle_clock_ns();
	int rc = check_history_log(ops, count, &report->check);

	if (rc != 0)
		return bench_fail(BENCH_EXIT_FAILED,
				  "the history of %" PRIu64
				  " operations could not be "
				  "checked: %s",
				  count, strerror(-rc));
	report->checked = count;
	report->check_secs = (double)(idle_clock_ns() - start_ns) / 1e9;
	return BENCH_EXIT_OK;
}

static int finish(const struct settings *s, struct load *l, struct report *report)
{
	if (report->result->missing > 0)
		return bench_fail(
			BENCH_EXIT_FAILED,
			"--preload no: %" PRIu64
			" reads found no key; first run with --preload only and the same --keys",
			report->result->missing);
	int rc = judge(l, report);

	if (rc != 0)
		return rc;
	if (s->record && report_history(l, s->record) < 0)
		return BENCH_EXIT_FAILED;
	if (s->json)
		report_json(report);
	else
		report_table(report);
	if (s->result)
		printf("RESULT %.0f %.2f %.2f\n",
		       (double)report->result->all.count / report->result->secs,
		       (double)histogram_percentile(&report->result->all, 50) / 1e3,
		       (double)histogram_percentile(&report->result->all, 99) / 1e3);
	if (!report->check.ok)
		return bench_fail(BENCH_EXIT_FAILED, "CONSISTENCY VIOLATION: %s",
				  report->check.text);
	if (report->result->all.count == 0)
		return bench_fail(BENCH_EXIT_FAILED, "no operation succeeded");
	return BENCH_EXIT_OK;
}

int bench_run(int argc, char **argv)
{
	struct settings s = { .secs = 5,
			      .warmup = 1,
			      .load = { .keys = 10000,
					.value_bytes = 64,
					.rate = 10000,
					.in_flight = 64,
					.server = -1,
					.seed = 1,
					.timeout_ns = 5000000000ull } };
	static struct load_result result;
	struct report report = { .result = &result };
	struct target target;
	struct port port;
	struct load *load;
	int rc = parse_options(argc, argv, &s);

	if (rc == 0)
		rc = find_target(&s, &target);
	if (rc != 0)
		return rc;
	if (s.closed)
		s.load.rate = 0;
	else if (!s.inflight_given)
		s.load.in_flight = 0;
	if (open_port(&s, &target, &port) < 0)
		return BENCH_EXIT_FAILED;
	s.load.target = &target;
	s.load.port = &port;
	s.load.records_max = records_for(&s);
	report.load = &s.load;
	report.transport = s.memif ? "memif" : "udp";
	if (load_create(&s.load, &load) < 0)
		return BENCH_EXIT_FAILED;
	rc = load_prepare(load) < 0 ? BENCH_EXIT_FAILED : 0;
	if (rc == 0 && !s.preload_only) {
		load_run(load, s.warmup, s.secs, &result);
		report.core = client_core_counters(load_core(load));
		if (s.halt)
			(void)raise(SIGSTOP);
		rc = finish(&s, load, &report);
	}
	if (s.cleanup && load_cleanup(load) < 0)
		rc = BENCH_EXIT_FAILED;
	load_destroy(load);
	port_close(&port);
	if (s.memif)
		netdev_dpdk_stop();
	return rc;
}
