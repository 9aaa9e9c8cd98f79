/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The requests of paced_load and their latencies, independent of the measured system. Requests
 * arrive in a Poisson process or a closed loop, and wait in a queue until the driver takes them.
 * Latency counts from the arrival, so a system that falls behind is charged for the queue.
 *
 * A driver that runs its own closed loop draws its requests instead, or only records their times.
 */
#ifndef CAIRN_PERF_PACED_SCHEDULE_H
#define CAIRN_PERF_PACED_SCHEDULE_H

#include "perf/compare/outcome.h"
#include "perf/load/zipf.h"

#define SCHEDULE_KEY_BYTES 12u
#define SCHEDULE_VALUE_MAX 16384u
#define SCHEDULE_QUEUE	   (1u << 20)

enum schedule_kind { SCHEDULE_READ, SCHEDULE_WRITE, SCHEDULE_KINDS };

struct schedule_request {
	uint64_t arrival_ns;
	uint32_t key;
	enum schedule_kind kind;
};

struct schedule_queue {
	uint64_t head, tail;
	struct schedule_request requests[SCHEDULE_QUEUE];
};

struct schedule {
	/* The caller sets these. */
	double rate;	    /* arrivals per second; 0 selects the closed loop */
	double write_share; /* 0 to 1 */
	double warmup, secs;
	uint32_t in_flight; /* of the closed loop */
	uint32_t keys, value_bytes;
	struct zipf popularity; /* of the keys */
	bool fills;		/* request each key once, in order, however long that takes */
	uint64_t random;

	uint64_t now_ns, next_ns, progress_ns;
	_Atomic uint64_t begin_ns, end_ns; /* both 0 before the start */
	uint64_t arrived, pending;
	struct schedule_queue queues[SCHEDULE_KINDS];
	struct histogram latency[SCHEDULE_KINDS];
};

/* Starts the warm-up, which the measurement follows. */
void schedule_start(struct schedule *s);

/*
 * Queues the requests that are due. Returns false once the run is over and every request has
 * finished. Ends the program if the system stops responding or a queue overflows.
 */
bool schedule_advance(struct schedule *s);

/* Removes the oldest queued request of a kind. Returns false if there is none. */
bool schedule_take(struct schedule *s, enum schedule_kind kind, struct schedule_request *ret);

/* Creates a request that arrives now. Returns false once the run is over. */
bool schedule_draw(struct schedule *s, uint64_t now_ns, struct schedule_request *ret);

void schedule_finish(struct schedule *s, enum schedule_kind kind, uint64_t arrival_ns,
		     uint64_t now_ns);

/* For drivers that make their own requests. Any thread may call these two and schedule_start. */
bool schedule_is_running(const struct schedule *s);
void schedule_record(struct schedule *s, uint64_t sent_ns);

/*
 * Calls `run` for the warm-up and again for the measurement. It must draw its first requests at
 * s->begin_ns and finish all that it draws, so even a request that outlasts a phase counts in full.
 */
void schedule_run_phases(struct schedule *s, void (*run)(struct schedule *s));

/* Returns a random number below `bound`. */
uint32_t schedule_random(struct schedule *s, uint32_t bound);

/* Returns how long the driver may sleep. It need not wake for arrivals that it cannot send. */
uint64_t schedule_sleep_ns(const struct schedule *s, bool can_send);

/* Write a key's name and its value, which is incompressible and depends only on the key. */
void schedule_key(uint32_t key, char out[SCHEDULE_KEY_BYTES]);
void schedule_value(const struct schedule *s, uint32_t key, char *out);

/* Prints the result as outcome_print does, with the percentiles of each kind under "figures". */
void schedule_print(const struct schedule *s);

#endif
