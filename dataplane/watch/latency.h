/* SPDX-License-Identifier: Apache-2.0 */
/*
 * latency.h: where the time of a write goes: histograms of what each of its stages took, in a file
 * that others read. Each worker has a part of its own, which it alone writes, and counts the writes
 * there that it has followed (follow.h). Counts only grow; a reader may miss the newest.
 */
#ifndef CAIRN_DATAPLANE_WATCH_LATENCY_H
#define CAIRN_DATAPLANE_WATCH_LATENCY_H

#include "replication/core/wire.h"

#define LATENCY_MAGIC	 0x3154414c4e524143ull
#define LATENCY_SUB_BITS 3u  /* a bucket is at most an eighth wide (buckets.h) */
#define LATENCY_MAX_BITS 24u /* in us: from 16 s on all are in the last one */
#define LATENCY_BUCKETS	 ((LATENCY_MAX_BITS - LATENCY_SUB_BITS + 1) << LATENCY_SUB_BITS)

/* latency_stage: each begins where the one before ends, but for ACKED and ANSWERED. */
enum latency_stage {
	LATENCY_APPENDED,  /* from its frame until it is in the log's next batch, and sent */
	LATENCY_SUBMITTED, /* until the write of that batch begins */
	LATENCY_DURABLE,   /* until that is on the disk */
	LATENCY_ANSWERED,  /* a client's update, from its frame to the answer */
	LATENCY_ACKED,	   /* + node: from when it was sent until that node has it durably */
	LATENCY_STAGES = LATENCY_ACKED + NODES_MAX,
};

/* latency_op: kinds of requests, each from its frame to its answer. */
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
	uint64_t bucket[LATENCY_BUCKETS]; /* by time in us */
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
	struct latency_ops ops[WORKERS_MAX]; /* the file of an earlier release ends before them */
};

/* latency_stage_name: "appended", .., "acked_0", .. */
const char *latency_stage_name(enum latency_stage stage);

/* latency_op_of: of a request; an EDIT counts as cas, or delete. latency_op_name: "get", ... */
enum latency_op latency_op_of(enum wire_type type);
const char *latency_op_name(enum latency_op op);

/* latency_add: so many times of so many us. */
void latency_add(struct latency *l, uint64_t us, uint64_t count);

/* latency_merge: adds all of `from`. latency_subtract: what came since it was `before`. */
void latency_merge(struct latency *l, const struct latency *from);
void latency_subtract(struct latency *l, const struct latency *before);

/* latency_gather: sums over all workers; stages and ops are overwritten. */
void latency_gather(const struct latency_region *r, struct latency ret_stages[LATENCY_STAGES],
		    struct latency ret_ops[LATENCY_OPS]);

/* All of them 0 when it is empty. latency_percentile_us: percent 1..100. */
uint64_t latency_count(const struct latency *l);
uint64_t latency_sum_us(const struct latency *l);
uint64_t latency_mean_us(const struct latency *l);
uint64_t latency_percentile_us(const struct latency *l, uint32_t percent);

#endif
