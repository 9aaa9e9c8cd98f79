/* SPDX-License-Identifier: Apache-2.0 */
/*
 * load.h: generates load through libcairn, with one handle per thread, and records every operation
 * for the checker. All threads use the same keys and share one history.
 *
 * Open loop (the default): operations arrive as a Poisson process at a given rate, whatever the
 * cluster does, and latency counts from the moment an operation should have been sent. Closed loop:
 * a fixed number of operations is in flight, each answer triggers the next; its latencies are not
 * latencies under load.
 *
 * The history is recorded into memory that is touched before the load starts. Keys are the load's
 * own ("bench<client>-..."), and all are written once before the load, so that the history begins
 * with known values.
 */
#ifndef CAIRN_PERF_LOAD_H
#define CAIRN_PERF_LOAD_H

#include <signal.h>

#include "dataplane/port/idle.h"
#include "perf/load/histogram.h"
#include "perf/load/load_value.h"
#include "perf/load/port.h"
#include "perf/load/series.h"
#include "perf/check/check.h"

/* The maximum in flight. In an open loop, the wait for a free slot counts as latency. */
#define LOAD_OPS_OPEN 8192u

#define LOAD_PREFIX_MAX 20u

#define LOAD_RETRANSMIT_NS 20000000ull

struct load_config {
	const struct target *target;
	struct port *port;
	uint32_t weight[CHECK_KIND_COUNT]; /* of each kind of operation; sum > 0 */
	uint64_t keys;			   /* 1..; INCR uses counters of its own, as many */
	uint32_t value_bytes;		   /* LOAD_VALUE_MIN..BODY_BYTES_MAX */
	double skew;			   /* Zipf exponent of the key distribution; 0 is uniform */
	bool read_first; /* a PUT follows a GET of its key; both count as one operation */
	bool preloaded;	 /* an earlier run wrote the keys; only for GET and PUT */
	double rate;	 /* operations per second, open loop; 0: closed loop */
	/*
	 * 1..LOAD_OPS_OPEN. Open loop: what is due while so many are under way is not sent, nor
	 * waits; 0: it waits for one of LOAD_OPS_OPEN places.
	 */
	uint32_t in_flight;
	uint32_t threads; /* 1..CAIRN_DPDK_HANDLES_MAX; they divide `rate` and `in_flight` */
	int32_t server;	 /* the only node asked, or -1: CAIRN_SPREAD */
	uint32_t client; /* distinguishes loads that run at the same time */
	const char *prefix; /* of the keys, up to LOAD_PREFIX_MAX bytes; NULL: "bench" */
	uint64_t seed;
	uint64_t timeout_ns;
	uint64_t failover_ns; /* as in struct cairn_options; 0: never */
	uint64_t records_max; /* operations that can be remembered */
	enum idle_policy idle;
	struct series *series; /* filled by load_run; may be NULL */
	const volatile sig_atomic_t *stop; /* if not NULL, a nonzero value ends load_run early */
};

struct load_result {
	struct histogram latency[CHECK_KIND_COUNT]; /* OK, NOT_FOUND, CONFLICT */
	struct histogram all;
	uint64_t outcome[CHECK_KIND_COUNT][STATUS_COUNT];
	double secs;	   /* length of the measured part */
	uint64_t begin_ns; /* of the measured part, CLOCK_MONOTONIC_RAW */
	uint64_t end_ns;
	/* Successes that ended in the measured part. Unlike all.count, it excludes a backlog. */
	uint64_t completed;
	uint64_t missing;  /* reads of keys that should have been preloaded */
	uint64_t unsent;   /* open loop: arrivals given up because the cluster was too slow */
	uint64_t retransmits, refused; /* requests, including those of the warm-up */
	bool records_full; /* ended early because nothing more could be remembered */
	enum durability durability; /* as the replies to updates said; of reads if there are none */
};

struct load;

/* load_create: allocates and touches memory. 0 or a negative errno, printed. */
int load_create(const struct load_config *config, struct load **ret_load);

/*
 * load_prepare finds the nodes that store data and writes every key, unless they are preloaded.
 * load_cleanup deletes the keys and discards the history. Both return 0, or print an error and
 * return a negative errno.
 */
int load_prepare(struct load *l);
int load_cleanup(struct load *l);

/*
 * Discards the history and sets a new rate and history size. Call load_prepare next. Returns 0, or
 * prints an error and returns -ENOMEM without changing the load.
 */
int load_restart(struct load *l, double rate, uint64_t records_max);

/*
 * load_run: load for warmup + secs seconds, then waits for the last answers. Only operations that
 * should have been sent in the last `secs` seconds count in the result. With several
 * threads, call load_restart before another run.
 */
void load_run(struct load *l, double warmup, double secs, struct load_result *ret_result);

/* load_history: every operation so far, preparation and warm-up included; the load's memory. */
const struct check_op *load_history(const struct load *l, uint64_t *ret_count);

/* load_key_text: a key of the history as it was sent. Returns its bytes; a zero follows. */
uint32_t load_key_text(const struct load *l, uint64_t key, char out[64]);

/* Returns the first thread's handle. */
const struct cairn *load_handle(const struct load *l);

void load_destroy(struct load *l);

#endif
