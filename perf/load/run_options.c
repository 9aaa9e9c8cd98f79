/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/load/run_options.h"

#include <ctype.h>
#include <stdlib.h>

#include "perf/cli/bench_options.h"
#include "perf/load/report.h"
#include "perf/load/zipf.h"
#include "replication/core/time_units.h"

#define FAILOVER_NS (7 * LOAD_RETRANSMIT_NS) /* the default of libcairn */
#define LABEL_BYTES 60u

/* clang-format off */
#define HELP_SHARED \
	"  --target lab[:DIR]   lab started by 'cairnctl lab up' (default lab)\n" \
	"  --endpoints LIST     use these nodes instead: [gw:]ADDRESS:PORT,... in node order\n" \
	"  --context NAME       use the endpoints and credential of this cairnctl context\n" \
	"  --transport memif|udp  memif polls a port of the lab's switch (default for a lab)\n" \
	"  --device DEVICE      reach --endpoints through DPDK, such as pci:0000:3b:00.1\n" \
	"  --address IP/PREFIX  unused address for --device, such as 10.0.0.50/24\n" \
	"  --gateway IP         router between --device and the nodes\n" \
	"  --threads N          threads that share the load, 1 to 16 (default 1)\n" \
	"  --op KIND            get, put, del, cas, incr or casv (default put)\n" \
	"  --mix KIND:N,...     weighted mix of operations, such as get:50,put:50\n" \
	"  --workload a|b|c|f   YCSB: 50%, 5% or no writes, or 50% read-then-write\n" \
	"                       (shown as put); defaults become --zipf 0.99 --value 1024\n" \
	"  --zipf SKEW          key popularity, from 0 (uniform, the default) to 0.999\n" \
	"  --keys N             number of keys (default 10k)\n" \
	"  --prefix TEXT        start of the keys' names (default bench)\n" \
	"  --value BYTES        value size, 8 to 1048576 (default 64)\n" \
	"  --cleanup            delete the keys at the end\n" \
	"  --servers all|I      all data nodes round-robin, or only node I (default all)\n" \
	"  --seed N             random seed\n" \
	"  --timeout SECONDS    timeout per operation (default 5)\n" \
	"  --failover SECONDS|never  try another node after this much silence (default 0.14)\n" \
	"  --client J           client port of the lab, and part of the key names (default 0)\n" \
	"  --idle wait|spin|adaptive  idle policy (default: that of the lab's nodes,\n" \
	"                       or spin with --device)\n" \
	"  --label TEXT         name of this result in charts\n" \
	"  -o table|json        output format (default table)\n"

#define OPTIONS_SHARED \
	{ "target", "V", NULL, 't' }, { "endpoints", "V", NULL, 'e' }, \
	{ "transport", "V", NULL, 'x' }, { "op", "V", NULL, 'm' }, { "mix", "V", NULL, 'm' }, \
	{ "workload", "V", NULL, 'y' }, { "zipf", "V", NULL, 'z' }, { "keys", "V", NULL, 'k' }, \
	{ "value", "V", NULL, 'v' }, { "preload", "V", NULL, 'p' }, \
	{ "cleanup", NULL, NULL, 'C' }, { "secs", "V", NULL, 's' }, \
	{ "warmup", "V", NULL, 'w' }, { "servers", "V", NULL, 'a' }, { "seed", "V", NULL, 'S' }, \
	{ "timeout", "V", NULL, 'T' }, { "failover", "V", NULL, 'F' }, \
	{ "client", "V", NULL, 'j' }, { "idle", "V", NULL, 'i' }, { "label", "V", NULL, 'L' }, \
	{ "device", "V", NULL, 'd' }, { "address", "V", NULL, 'A' }, \
	{ "gateway", "V", NULL, 'g' }, { "threads", "V", NULL, 'u' }, \
	{ "context", "V", NULL, 'X' }, { "prefix", "V", NULL, 'K' }, \
	{ "save", "V", NULL, 'W' }, { "output", "V", NULL, 'o' }, { "help", NULL, NULL, 'h' }

static const char run_help[] =
	"usage: cairn-bench run [options]\n\n"
	"Generate load, verify every response and report latencies.\n\n"
	"  --rate R             open loop: operations per second (suffix k, m; default 10k)\n"
	"  --closed             use a closed loop instead\n"
	"  --inflight N         closed loop: operations in flight (default 64);\n"
	"                       open loop: skip operations while N are in flight\n"
	"  --secs S             duration of the measurement (default 5); SIGUSR1 ends it\n"
	"  --warmup S           duration of the warm-up (default 1)\n"
	"  --start-after S      start the warm-up S seconds after the program, to align clients\n"
	"  --interval S         resolution of the time series (default 1)\n"
	"  --preload yes|no|only  write all keys first (default yes); with no, reuse the keys\n"
	"                       of an earlier run; with only, measure nothing\n"
	"  --save NAME          write the result to NAME.json and its chart to NAME.svg\n"
	"  --versions           include the nodes' versions in JSON output, as --save does\n"
	"  --record FILE        write the history, one operation per line\n"
	"  --result             also print: RESULT ops_s p50_us p99_us\n"
	"  --halt               pause between load and verification until SIGCONT\n"
	HELP_SHARED;

static const struct ctl_option run_options[] = {
	{ "rate", "V", NULL, 'R' }, { "closed", NULL, NULL, 'c' }, { "inflight", "V", NULL, 'n' },
	{ "interval", "V", NULL, 'I' }, { "record", "V", NULL, 'f' }, { "result", NULL, NULL, 'r' },
	{ "start-after", "V", NULL, 'D' },
	{ "halt", NULL, NULL, 'H' }, { "versions", NULL, NULL, 'V' }, OPTIONS_SHARED,
	{ 0 },
};

static const char sweep_help[] =
	"usage: cairn-bench sweep [options]\n\n"
	"Raise an open-loop rate until the cluster saturates, and chart latency against\n"
	"throughput. This overloads the cluster, so its other clients will slow down.\n\n"
	"  --from R             first rate, in operations per second (suffix k, m; default 1k)\n"
	"  --to R               highest rate (default: no limit)\n"
	"  --factor F           ratio between successive rates, 1.05 to 10 (default 1.5)\n"
	"  --max-p99 MS         also treat a p99 latency above this as saturation\n"
	"  --secs S             duration of the measurement at each rate (default 2)\n"
	"  --warmup S           duration of the warm-up at each rate (default 0.5)\n"
	"  --preload yes|no     write all keys before each rate (default yes); with no, reuse\n"
	"                       the keys of 'cairn-bench run --preload only'\n"
	"  --save NAME          write NAME.json and NAME.svg (default sweep-DATE-TIME)\n"
	"  --no-save            write no files\n"
	HELP_SHARED;

static const struct ctl_option sweep_options[] = {
	{ "from", "V", NULL, 'B' }, { "to", "V", NULL, 'E' }, { "factor", "V", NULL, 'G' },
	{ "max-p99", "V", NULL, 'P' }, { "no-save", NULL, NULL, 'N' }, OPTIONS_SHARED,
	{ 0 },
};
/* clang-format on */

static int parse_kind(const char *text, size_t bytes)
{
	for (int k = 0; k < CHECK_KIND_COUNT; k++)
		if (strlen(report_kind_name((enum check_kind)k)) == bytes &&
		    strncmp(report_kind_name((enum check_kind)k), text, bytes) == 0)
			return k;
	return -1;
}

static bool parse_mix(const char *text, struct run_settings *s)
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

static bool parse_workload(const char *text, struct run_settings *s)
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

static bool parse_preload(const char *text, struct run_settings *s)
{
	s->load.preloaded = strcmp(text, "no") == 0;
	s->preload_only = strcmp(text, "only") == 0;
	return s->load.preloaded || s->preload_only || strcmp(text, "yes") == 0 ||
	       bench_fail(0, "--preload '%s': expected yes, no or only", text);
}

static bool parse_label(const char *text, struct run_settings *s)
{
	json_t *utf8 = json_string(text);
	bool ok = utf8 && text[0] && strlen(text) <= LABEL_BYTES;

	json_decref(utf8);
	s->label = text;
	return ok || bench_fail(0, "--label '%s': expected 1 to %u bytes of UTF-8 text", text,
				LABEL_BYTES);
}

static bool parse_result_option(int option, const char *text, struct run_settings *s)
{
	switch (option) {
	case 'L':
		return parse_label(text, s);
	case 'W':
		s->save = text;
		return true;
	case 'V':
		s->versions = true;
		return true;
	case 'N':
		s->no_save = true;
		return true;
	case 'I':
		return bench_number("interval", text, 0.01, 3600, &s->interval);
	case 'B':
		return bench_number("from", text, 1, RUN_RATE_MAX, &s->from);
	case 'E':
		return bench_number("to", text, 1, RUN_RATE_MAX, &s->to);
	case 'G':
		return bench_number("factor", text, 1.05, 10, &s->factor);
	default:
		return bench_number("max-p99", text, 0.001, 3600000, &s->max_p99_ms);
	}
}

static bool parse_client_option(int option, const char *text, struct run_settings *s)
{
	uint64_t threads;

	switch (option) {
	case 'X':
		return bench_context(text, &s->endpoints);
	case 'D':
		return bench_number("start-after", text, 0, 3600, &s->start_after);
	case 'K':
		s->load.prefix = text;
		return (text[0] && strlen(text) <= LOAD_PREFIX_MAX) ||
		       bench_fail(0, "--prefix '%s': expected 1 to %u bytes", text,
				  LOAD_PREFIX_MAX);
	case 'd':
		s->dpdk.device = text;
		return true;
	case 'A':
		s->dpdk.address = text;
		return true;
	case 'g':
		s->dpdk.gateway = text;
		return true;
	case 'u':
		if (!bench_size("threads", text, 1, CAIRN_DPDK_HANDLES_MAX, &threads))
			return false;
		s->load.threads = (uint32_t)threads;
		return true;
	default:
		return parse_result_option(option, text, s);
	}
}

static bool parse_number_option(int option, const char *text, struct run_settings *s)
{
	double number = 0;
	uint64_t size = 0;
	bool ok = true;

	switch (option) {
	case 'R':
		s->rate_given = true;
		return bench_number("rate", text, 1, RUN_RATE_MAX, &s->load.rate);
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
		ok = bench_bytes("value", text, LOAD_VALUE_MIN, BODY_BYTES_MAX, &size);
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
		s->load.timeout_ns = (uint64_t)(number * NSEC_PER_SEC);
		return ok;
	case 'F':
		ok = strcmp(text, "never") == 0 ||
		     bench_number("failover", text, 0.001, 3600, &number);
		s->load.failover_ns = (uint64_t)(number * NSEC_PER_SEC);
		return ok;
	case 'j':
		ok = bench_size("client", text, 0, 99, &size);
		s->load.client = (uint32_t)size;
		return ok;
	default:
		return parse_client_option(option, text, s);
	}
}

static bool parse_servers(const char *text, struct run_settings *s)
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
	struct run_settings *s = settings;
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

static int check_client(const struct run_settings *s)
{
	if (s->dpdk.device && (!s->dpdk.address || !s->endpoints))
		return bench_fail(BENCH_EXIT_USAGE, "--device needs --address and --endpoints");
	if (s->dpdk.device && (s->udp || s->memif))
		return bench_fail(BENCH_EXIT_USAGE, "--device cannot be combined with --transport");
	if (!s->dpdk.device && (s->dpdk.address || s->dpdk.gateway))
		return bench_fail(BENCH_EXIT_USAGE, "--address and --gateway need --device");
	if (s->load.in_flight != 0 && s->load.in_flight < s->load.threads)
		return bench_fail(BENCH_EXIT_USAGE,
				  "--inflight %u: expected at least one for each of the %u threads",
				  s->load.in_flight, s->load.threads);
	return BENCH_EXIT_OK;
}

static int check_workload(struct run_settings *s)
{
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
	return check_client(s);
}

static struct run_settings defaults(double warmup, double secs)
{
	return (struct run_settings) { .secs = secs,
				       .warmup = warmup,
				       .interval = 1,
				       .to = RUN_RATE_MAX,
				       .factor = 1.5,
				       .load = { .keys = 10000,
						 .value_bytes = 64,
						 .rate = 10000,
						 .in_flight = 64,
						 .threads = 1,
						 .server = -1,
						 .seed = 1,
						 .timeout_ns = 5000000000ull,
						 .failover_ns = FAILOVER_NS } };
}

int run_options_parse(int argc, char **argv, struct run_settings *s)
{
	const struct bench_options o = { run_help, run_options, parse_option };

	*s = defaults(1, 5);
	if (bench_options_parse(argc, argv, &o, s) != BENCH_EXIT_OK)
		return BENCH_EXIT_USAGE;
	if (s->closed && s->rate_given)
		return bench_fail(
			BENCH_EXIT_USAGE,
			"--rate selects an open loop and cannot be combined with --closed");
	if (s->secs / s->interval > SERIES_POINTS_MAX)
		return bench_fail(BENCH_EXIT_USAGE,
				  "--interval %g divides --secs %g into more than %u intervals",
				  s->interval, s->secs, SERIES_POINTS_MAX);
	if (s->preload_only && s->save)
		return bench_fail(BENCH_EXIT_USAGE,
				  "--preload only measures nothing, so omit --save");
	if (s->closed)
		s->load.rate = 0;
	else if (!s->inflight_given)
		s->load.in_flight = 0;
	return check_workload(s);
}

int run_options_parse_sweep(int argc, char **argv, struct run_settings *s)
{
	const struct bench_options o = { sweep_help, sweep_options, parse_option };

	*s = defaults(0.5, 2);
	if (bench_options_parse(argc, argv, &o, s) != BENCH_EXIT_OK)
		return BENCH_EXIT_USAGE;
	if (s->from == 0)
		s->from = s->to < 1000 ? s->to : 1000;
	if (s->from > s->to)
		return bench_fail(BENCH_EXIT_USAGE, "--from %g exceeds --to %g", s->from, s->to);
	if (s->preload_only)
		return bench_fail(BENCH_EXIT_USAGE,
				  "--preload only: use it with 'cairn-bench run'");
	if (s->save && s->no_save)
		return bench_fail(BENCH_EXIT_USAGE, "--save cannot be combined with --no-save");
	s->load.rate = s->from;
	s->load.in_flight = 0;
	return check_workload(s);
}
