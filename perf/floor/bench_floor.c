/* SPDX-License-Identifier: Apache-2.0 */
/* The commands `floor` and `latency`. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "perf/cli/bench_options.h"
#include "perf/floor/floor.h"
#include "perf/load/load.h"

#define SLICES_MAX 101u

static const char floor_help[] =
	"usage: cairn-bench floor [options]\n\n"
	"Measure the minimum cost of a replicated write, using a private switch and three\n"
	"echo processes that each make one durable 4 KiB write per request.\n\n"
	"  --secs S       duration (default 3)\n"
	"  --value BYTES  value size (default 64)\n"
	"  --dir DIR      directory on the disk to measure (default .)\n"
	"  --idle wait|spin|adaptive  idle policy (default wait)\n"
	"  -o table|json  output format (default table)\n";

static const char latency_help[] =
	"usage: cairn-bench latency [options]\n\n"
	"Compare durable write latency with the floor, with one request in flight on a\n"
	"polled port of the lab's switch. Reports medians over short alternating slices.\n\n"
	"  --target lab[:DIR]  lab started by 'cairnctl lab up' (default lab)\n"
	"  --slices N          slices for each of Cairn and the floor (default 5)\n"
	"  --secs S            duration of a slice (default 1)\n"
	"  --value BYTES       value size (default 64)\n"
	"  --dir DIR           directory for the floor's files (default: the lab's)\n"
	"  --client J          client port of the lab (default 0)\n"
	"  --max-ratio R       fail if p50 exceeds R times the floor's\n"
	"  -o table|json       output format (default table)\n";

struct settings {
	const char *help, *dir, *lab_dir;
	double secs, max_ratio;
	uint64_t value, slices, client;
	enum idle_policy idle;
	bool json, latency;
};

static bool parse_option(int option, const char *text, void *settings)
{
	struct settings *s = settings;

	if (!s->latency && strchr("tnjm", option))
		return false; /* those of the other command */
	switch (option) {
	case 's':
		return bench_number("secs", text, 0.05, 3600, &s->secs);
	case 'v':
		return bench_bytes("value", text, LOAD_VALUE_MIN, VALUE_BYTES_MAX, &s->value);
	case 'd':
		s->dir = text;
		return true;
	case 'i':
		return idle_policy_parse(text, &s->idle) ||
		       bench_fail(0, "--idle '%s': expected wait, spin or adaptive", text);
	case 'o':
		return bench_word("output", text, "table", "json", &s->json);
	case 't':
		return bench_target(text, &s->lab_dir);
	case 'n':
		return bench_size("slices", text, 1, SLICES_MAX, &s->slices);
	case 'j':
		return bench_size("client", text, 0, 99, &s->client);
	case 'm':
		return bench_number("max-ratio", text, 0.1, 1000, &s->max_ratio);
	default:
		return false;
	}
}

static int parse_options(int argc, char **argv, struct settings *s)
{
	static const struct ctl_option options[] = {
		{ "secs", "V", NULL, 's' },   { "value", "V", NULL, 'v' },
		{ "dir", "V", NULL, 'd' },    { "output", "V", NULL, 'o' },
		{ "help", NULL, NULL, 'h' },   { "idle", "V", NULL, 'i' },
		{ "target", "V", NULL, 't' }, { "slices", "V", NULL, 'n' },
		{ "client", "V", NULL, 'j' }, { "max-ratio", "V", NULL, 'm' },
		{ 0 },
	};
	const struct bench_options o = { s->help, options, parse_option };

	return bench_options_parse(argc, argv, &o, s);
}

static double us(uint64_t ns)
{
	return (double)ns / 1e3;
}

static void print_floor(const struct settings *s, const struct histogram *h, uint64_t begin_ns,
			uint64_t end_ns)
{
	double p50 = us(histogram_percentile(h, 50)), p99 = us(histogram_percentile(h, 99));

	if (s->json) {
		printf("{\"schema\": \"cairn.floor/1\", \"requests\": %lu, \"p50_us\": %.2f, "
		       "\"p90_us\": "
		       "%.2f, \"p99_us\": %.2f, \"max_us\": %.2f, \"value_bytes\": %lu, \"idle\": "
		       "\"%s\", \"begin_ns\": %lu, \"end_ns\": %lu}\n",
		       (unsigned long)h->count, p50, us(histogram_percentile(h, 90)), p99,
		       us(h->max_ns), (unsigned long)s->value, idle_policy_name(s->idle),
		       (unsigned long)begin_ns, (unsigned long)end_ns);
		return;
	}
	printf("floor: bare echo of three processes with one durable 4 KiB write each, memif "
	       "through a "
	       "switch,\n%lu B values, idle %s, 1 in flight (closed loop)\n",
	       (unsigned long)s->value, idle_policy_name(s->idle));
	printf("%11s %9s %9s %9s %9s %10s\n", "ops/s", "p50 us", "p90 us", "p99 us", "p99.9 us",
	       "max us");
	printf("%11.0f %9.1f %9.1f %9.1f %9.1f %10.1f\n", h->count ? 1e9 / histogram_mean(h) : 0,
	       p50, us(histogram_percentile(h, 90)), p99, us(histogram_percentile(h, 99.9)),
	       us(h->max_ns));
}

int bench_floor(int argc, char **argv)
{
	struct settings s = {
		.help = floor_help, .dir = ".", .secs = 3, .value = 64, .idle = IDLE_WAIT
	};
	static struct histogram h;
	static struct floor f;
	uint64_t begin_ns, end_ns;
	int rc = parse_options(argc, argv, &s);

	if (rc != 0)
		return rc;
	histogram_init(&h);
	rc = floor_start(&f, s.dir, (uint32_t)s.value, s.idle);
	if (rc == 0)
		rc = floor_start_dpdk((const char *const[]) { f.device }, 1);
	if (rc == 0)
		rc = floor_connect(&f);
	begin_ns = idle_clock_ns();
	if (rc == 0)
		rc = floor_run(&f, s.secs, &h);
	end_ns = idle_clock_ns();
	floor_stop(&f);
	if (rc < 0)
		return BENCH_EXIT_FAILED;
	print_floor(&s, &h, begin_ns, end_ns);
	return BENCH_EXIT_OK;
}

/* ---- latency: the floor and the product in turn ---- */

struct slices {
	uint64_t p50_ns[2][SLICES_MAX], p99_ns[2][SLICES_MAX]; /* 0: floor, 1: product */
};

static int compare_u64(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return x < y ? -1 : x > y;
}

static double median_us(const uint64_t *values, uint64_t count)
{
	uint64_t sorted[SLICES_MAX];

	memcpy(sorted, values, count * sizeof(*values));
	qsort(sorted, count, sizeof(*sorted), compare_u64);
	return us(count % 2 ? sorted[count / 2] : (sorted[count / 2 - 1] + sorted[count / 2]) / 2);
}

static int take_slices(const struct settings *s, struct floor *f, struct load *l,
		       struct slices *out)
{
	static struct load_result result;
	static struct histogram h;

	for (uint64_t i = 0; i < s->slices; i++) {
		/* Waiting processes cost time too: the product must not pay for the floor's. */
		histogram_init(&h);
		floor_pause(f, false);
		if (floor_run(f, s->secs, &h) < 0)
			return -EIO;
		floor_pause(f, true);
		load_run(l, s->secs / 20, s->secs, &result);
		if (result.all.count == 0)
			return bench_fail(-EIO, "no write succeeded; see 'cairnctl health'");
		out->p50_ns[0][i] = histogram_percentile(&h, 50);
		out->p99_ns[0][i] = histogram_percentile(&h, 99);
		out->p50_ns[1][i] = histogram_percentile(&result.all, 50);
		out->p99_ns[1][i] = histogram_percentile(&result.all, 99);
	}
	return 0;
}

static int print_latency(const struct settings *s, const struct slices *t)
{
	double p50[2], p99[2], ratio;
	bool over;

	for (uint32_t i = 0; i < 2; i++) {
		p50[i] = median_us(t->p50_ns[i], s->slices);
		p99[i] = median_us(t->p99_ns[i], s->slices);
	}
	ratio = p50[1] / p50[0];
	over = s->max_ratio > 0 && ratio > s->max_ratio;
	if (s->json) {
		printf("{\"schema\": \"cairn.latency/1\", \"floor_p50_us\": %.2f, "
		       "\"floor_p99_us\": %.2f, "
		       "\"put_p50_us\": %.2f, \"put_p99_us\": %.2f, \"ratio_p50\": %.3f, "
		       "\"slices\": %lu, "
		       "\"slice_secs\": %g, \"value_bytes\": %lu, \"durability\": \"all disks\", "
		       "\"transport\": \"memif\", \"in_flight\": 1}\n",
		       p50[0], p99[0], p50[1], p99[1], ratio, (unsigned long)s->slices, s->secs,
		       (unsigned long)s->value);
	} else {
		printf("durable put, all disks, memif through a switch, %lu B values, 1 in flight "
		       "(closed loop),\n"
		       "medians of %lu slices of %g s, alternating with the floor (which is paused "
		       "while Cairn runs)\n",
		       (unsigned long)s->value, (unsigned long)s->slices, s->secs);
		printf("%-8s %9s %9s\n", "", "p50 us", "p99 us");
		printf("%-8s %9.1f %9.1f\n%-8s %9.1f %9.1f\n", "floor", p50[0], p99[0], "put",
		       p50[1], p99[1]);
		printf("ratio of p50: %.2f\n", ratio);
	}
	if (over)
		return bench_fail(BENCH_EXIT_FAILED,
				  "p50 is %.2f times the floor's, more than %.2f", ratio,
				  s->max_ratio);
	return BENCH_EXIT_OK;
}

static int check_load(const struct load *l)
{
	struct check_result result;
	uint64_t count;
	const struct check_op *ops = load_history(l, &count);
	int rc = check_history(ops, count, &result);

	if (rc < 0)
		return bench_fail(BENCH_EXIT_FAILED, "the history could not be checked: %s",
				  strerror(-rc));
	if (!result.ok)
		return bench_fail(BENCH_EXIT_FAILED, "CONSISTENCY VIOLATION: %s", result.text);
	return BENCH_EXIT_OK;
}

static int measure(const struct settings *s, const struct target *target, struct floor *f)
{
	static struct slices slices;
	struct port port = { .target = target };
	struct load_config config = {
		.target = target,
		.port = &port,
		.weight = { [CHECK_PUT] = 1 },
		.keys = 1000,
		.value_bytes = (uint32_t)s->value,
		.in_flight = 1,
		.threads = 1,
		.server = -1,
		.seed = 1,
		.client = (uint32_t)s->client,
		.timeout_ns = 5000000000ull,
		.idle = s->idle,
		.records_max = (uint64_t)((double)s->slices * s->secs * 1.1 * 200e3) + 100000,
	};
	struct load *l;
	int rc;

	if (port_open_lab(&port, (uint32_t)s->client, 1, s->idle) < 0 || floor_connect(f) < 0 ||
	    load_create(&config, &l) < 0)
		return BENCH_EXIT_FAILED;
	rc = load_prepare(l) < 0 || take_slices(s, f, l, &slices) < 0 ? BENCH_EXIT_FAILED : 0;
	if (rc == 0)
		rc = check_load(l);
	if (rc == 0)
		rc = print_latency(s, &slices);
	load_destroy(l);
	port_close(&port);
	return rc;
}

int bench_latency(int argc, char **argv)
{
	struct settings s = {
		.help = latency_help, .secs = 1, .value = 64, .slices = 5, .latency = true
	};
	struct target target;
	static struct floor f;
	int rc = parse_options(argc, argv, &s);

	if (rc != 0)
		return rc;
	if (target_lab(s.lab_dir, &target) < 0)
		return BENCH_EXIT_FAILED;
	if (!target.memif || s.client >= target.memif_clients)
		return bench_fail(BENCH_EXIT_FAILED, "this lab has no memif client port %lu",
				  (unsigned long)s.client);
	s.idle = target.idle;
	rc = floor_start(&f, s.dir ? s.dir : target.dir, (uint32_t)s.value, s.idle);
	rc = rc < 0 ? BENCH_EXIT_FAILED : measure(&s, &target, &f);
	floor_stop(&f);
	return rc;
}
