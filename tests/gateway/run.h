/* SPDX-License-Identifier: Apache-2.0 */
/*
 * run.h: one seed of cairn-gateway-sim, which runs Redis clients against production gateways and
 * nodes in virtual time (docs/development/simulator.md). A process runs one seed at a time.
 */
#ifndef CAIRN_TESTS_GATEWAY_RUN_H
#define CAIRN_TESTS_GATEWAY_RUN_H

#include "tests/sim/rng.h"

#define RUN_NODES	3u
#define RUN_CLIENTS_MAX 8u
#define RUN_MS		1000000ull
#define RUN_UNIX_MS	1800000000000ull /* the date at virtual time 0 */

/* Each part of the simulation draws from its own random stream. */
enum run_stream { RUN_PLAN, RUN_NETWORK, RUN_FAULTS, RUN_SYSTEM, RUN_WORKLOAD, RUN_CLIENTS };

/* What a seed determines in advance. */
struct plan {
	uint64_t seed;
	bool raft;
	uint8_t workers, gateways, clients;
	uint32_t timeout_ms;
	bool direct_reads;
	bool is_virtual; /* the machines can be paused, so the nodes confirm their reads */

	uint8_t keys;
	uint32_t key_bytes; /* names are padded to this length */
	uint32_t depth;	    /* most operations in one pipeline */
	uint64_t think_ns;  /* mean pause between a client's pipelines */
	bool large, ttls, hashes, scripts, watches;

	uint64_t delay_ns; /* mean delay of a frame */
	uint32_t loss_ppm; /* frames that are lost; as many are duplicated, and as many are late */
	bool crashes, partitions, pauses, disconnects, slow_scripts;
	bool is_calm; /* nothing justifies a failed command or a late expiry */
};

/* Sums over all seeds. */
struct totals {
	uint64_t ok, refused, unknown, watched_commits, watched_aborts;
	uint64_t transactions, direct_reads, crashes, histories, undecided;
	uint64_t digest; /* of all replies and their times */
};

extern struct plan plan;
extern struct totals totals;
extern bool run_is_traced;

/* Returns only if the seed passes. */
void run_seed(uint64_t seed);

/* Print a line with the virtual time, if --trace is given. */
void run_trace(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Report the seed and exit with status 1. The message starts with the invariant's code. */
_Noreturn void run_violation(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
