/* SPDX-License-Identifier: Apache-2.0 */
/*
 * State shared by all components of a worker: identity, time, replicas and counters. Each component
 * also has its own structure and depends only on lower layers (docs/design/architecture.md).
 */
#ifndef CAIRN_DATAPLANE_BASE_BASE_H
#define CAIRN_DATAPLANE_BASE_BASE_H

#include "dataplane/base/config.h"
#include "dataplane/telemetry/sampler.h"
#include "dataplane/telemetry/usage.h"

struct base {
	uint64_t now_ns; /* time of this poll iteration; monotonic */
	bool failed;	 /* the disk failed: acknowledge nothing new; earlier acks remain valid */
	bool apart; /* peers have not confirmed our identity: shards neither send nor receive */
	bool news;  /* see worker_has_news */
	uint16_t shard_count;		     /* shards owned by this worker */
	uint16_t shard[SHARDS_MAX];	     /* their shard numbers */
	struct replica *own[SHARDS_MAX];     /* their replicas */
	struct replica *replica[SHARDS_MAX]; /* by shard number; NULL if not owned */
	struct worker_config config;	     /* the view service keeps `ip` current */
	struct superblock sb;
	struct netdev *net;
	struct frame_addr self;
	struct guard *guard; /* NULL without a key file */

	/* Telemetry. Apart from count.space, none of it affects the worker's decisions. */
	struct sampler sampler;
	struct {
		uint32_t want;		     /* enum tap_want, for this poll iteration */
		uint64_t submitted, durable; /* log sequences last written to the tap */
	} tap;
	struct worker_stats count; /* published during housekeeping */
	struct worker_extra extra; /* likewise */
	struct usage usage;
};

/* Returns the current time on the clock that other processes use to read telemetry. */
static inline uint64_t base_shown_ns(const struct base *b)
{
	return b->config.shown_ns ? b->config.shown_ns(b->config.clock_context) : b->now_ns;
}

/* Reads the clock used for leases and all other timing guarantees. */
static inline uint64_t base_clock_ns(const struct base *b)
{
	return b->config.clock_ns(b->config.clock_context);
}

/* Copies received or sent frames to the tap. Call only while the tap is enabled. */
void tapping_frames(struct base *b, enum tap_kind kind, const struct netdev_buf *bufs,
		    uint32_t frames);

/* Record a logging action and the log's progress. Call only in TAP_ALL mode. */
void tapping_logged(struct base *b, uint16_t shard, const struct action *a);
void tapping_log(struct base *b, uint64_t submitted, uint64_t durable);

#endif
