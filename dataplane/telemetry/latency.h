/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Latency histograms for each stage of a write, in a file that other processes read. Each worker
 * records its samples (sampler.h) in its own part. Counts only increase, and a reader may miss the
 * latest increments.
 */
#ifndef CAIRN_DATAPLANE_WATCH_LATENCY_H
#define CAIRN_DATAPLANE_WATCH_LATENCY_H

#include "replication/core/wire/wire.h"

#define LATENCY_MAGIC	 0x3154414c4e524143ull
#define LATENCY_SUB_BITS 3u  /* relative bucket width of at most 12.5% (buckets.h) */
#define LATENCY_MAX_BITS 24u /* in us; the last bucket holds everything from 16 s */
#define LATENCY_BUCKETS	 ((LATENCY_MAX_BITS - LATENCY_SUB_BITS + 1) << LATENCY_SUB_BITS)

/* Each stage starts when the previous one ends, except ANSWERED and ACKED. */
enum latency_stage {
	LATENCY_APPENDED,  /* from receipt until appended to the open batch and sent */
	LATENCY_SUBMITTED, /* until the batch is submitted to the disk */
	LATENCY_DURABLE,   /* until the batch is durable */
	LATENCY_ANSWERED,  /* a client's update, from receipt to reply */
	LATENCY_ACKED,	   /* plus node ID: from sending until that node's acknowledgement */
	LATENCY_STAGES = LATENCY_ACKED + NODES_MAX,
};

/* Request types, each measured from receipt to reply. */
enum latency_op {
	LATENCY_GET,
	LATENCY_SCAN,
	LATENCY_PUT,
	LATENCY_DELETE,
	LATENCY_CAS,
	LATENCY_INCR,
	LATENCY_OPS,
};

struct latency {
	uint64_t bucket[LATENCY_BUCKETS]; /* by duration in us */
};

struct latency_worker {
	_Alignas(THREAD_LINE_BYTES) struct latency stage[LATENCY_STAGES];
};

struct latency_ops {
	_Alignas(THREAD_LINE_BYTES) struct latency op[LATENCY_OPS];
};

struct latency_region {
	uint64_t magic;
	int32_t pid; /* of the dataplane */
	uint32_t worker_count;
	struct latency_worker worker[WORKERS_MAX];
	struct latency_ops ops[WORKERS_MAX];
};

/* Returns a name such as "appended" or "acked_0". */
const char *latency_stage_name(enum latency_stage stage);

/* Classify a request and name the class, such as "get". An EDIT counts as cas or delete. */
enum latency_op latency_op_of(enum wire_type type);
const char *latency_op_name(enum latency_op op);

/* Adds `count` samples of `us` microseconds. */
void latency_add(struct latency *l, uint64_t us, uint64_t count);

/* latency_merge adds `from`. latency_subtract leaves the samples taken since `before`. */
void latency_merge(struct latency *l, const struct latency *from);
void latency_subtract(struct latency *l, const struct latency *before);

/* Overwrites both arrays with the sums over all workers. */
void latency_gather(const struct latency_region *r, struct latency ret_stages[LATENCY_STAGES],
		    struct latency ret_ops[LATENCY_OPS]);

/* All return 0 for an empty histogram. `percent` is 1..100. */
uint64_t latency_count(const struct latency *l);
uint64_t latency_sum_us(const struct latency *l);
uint64_t latency_mean_us(const struct latency *l);
uint64_t latency_percentile_us(const struct latency *l, uint32_t percent);

#endif
