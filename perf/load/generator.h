/* SPDX-License-Identifier: Apache-2.0 */
/* One thread of a load (load.h). It drives one libcairn handle and fills a slice of the history. */
#ifndef CAIRN_PERF_GENERATOR_H
#define CAIRN_PERF_GENERATOR_H

#include <pthread.h>
#include <stdatomic.h>

#include "perf/load/load.h"
#include "perf/load/zipf.h"

#define GENERATOR_RESULTS 64u /* per cairn_poll */

/* What all generators of a load share. */
struct generator_shared {
	struct check_op *records;
	uint64_t *intended_ns; /* by record: when it should have been sent */
	atomic_bool *prepared; /* by key: the history contains its first write */
	uint64_t key_count;    /* including the counters */
	struct zipf zipf;
	uint32_t weight_sum;
	char key_prefix[LOAD_PREFIX_MAX + sizeof("99-")];
	uint32_t key_prefix_bytes;
	pthread_mutex_t series_mutex;
};

struct generator {
	struct load_config config; /* with this thread's share of rate and in_flight */
	struct generator_shared *shared;
	struct cairn *cairn;
	pthread_t thread;
	uint64_t record_first, record_next, record_end;
	struct generator_seen {
		struct cairn_version version; /* the newest one received, for CAS */
		uint64_t record; /* 1 + the record whose value that version has, or 0 if unknown */
	} * seen;		 /* by key; NULL if the load has no conditional updates */
	uint64_t prepare_next;	 /* the next key that generator_update_keys writes */
	bool preparing;
	enum check_kind prepare_kind;
	struct load_values values;
	struct idle idle;
	uint64_t random;
	uint64_t measure_ns, end_ns; /* the measured part */
	double next_ns;		     /* open loop: when the next operation is due */
	struct load_result result;
	struct cairn_result results[GENERATOR_RESULTS];
};

/* Sends one PUT or DEL for each key that is not `prepared`, and marks those that succeed. */
void generator_update_keys(struct generator *g, enum check_kind kind);

/* Generates load until end_ns, waits for the last responses and fills `result`. */
void generator_run(struct generator *g);

/* See load_key_text. */
uint32_t generator_key_text(const struct generator *g, uint64_t key, char out[64]);

#endif
