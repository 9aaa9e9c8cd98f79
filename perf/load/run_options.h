/* SPDX-License-Identifier: Apache-2.0 */
/* The options of `cairn-bench run` and `cairn-bench sweep`, which share most of them. */
#ifndef CAIRN_PERF_RUN_OPTIONS_H
#define CAIRN_PERF_RUN_OPTIONS_H

#include "perf/load/load.h"

#define RUN_RATE_MAX 1e8

/* Strings point into argv, and are NULL if the option is absent. */
struct run_settings {
	const char *lab_dir, *endpoints, *record, *label, *save;
	struct load_config load;
	struct cairn_dpdk_options dpdk;
	double secs, warmup, interval, start_after;
	bool udp, memif, json, result, halt, versions;
	bool idle_given, op_given, rate_given, inflight_given, closed;
	bool ycsb, skew_given, value_given, preload_only, cleanup;

	/* Only for a sweep. */
	double from, to, factor;
	double max_p99_ms; /* 0: no limit */
	bool no_save;
};

/* Both return BENCH_EXIT_OK, or print an error and return BENCH_EXIT_USAGE. */
int run_options_parse(int argc, char **argv, struct run_settings *s);
int run_options_parse_sweep(int argc, char **argv, struct run_settings *s);

/* Returns the transport's name in results. */
static inline const char *run_options_transport(const struct run_settings *s)
{
	if (s->dpdk.device)
		return "dpdk";
	return s->memif ? "memif" : "udp";
}

#endif
