/* SPDX-License-Identifier: Apache-2.0 */
/*
 * base.h: what all parts of a worker may look at: who it is, the time, its replicas, and what it
 * counts. Each part has a structure of its own beside this, and knows only those below it
 * (docs/internals/architecture.md).
 */
#ifndef CAIRN_DATAPLANE_BASE_BASE_H
#define CAIRN_DATAPLANE_BASE_BASE_H

#include "dataplane/base/config.h"
#include "dataplane/watch/follow.h"

struct base {
	uint64_t now_ns;      /* of this round; never goes back */
	bool failed;	      /* the disk: no more promises; what was promised stands */
	bool apart;	      /* not known as the node yet: its shards neither speak nor listen */
	bool news;	      /* worker_has_news */
	uint16_t shard_count; /* that it owns, */
	uint16_t shard[SHARDS_MAX];	     /* their numbers, */
	struct replica *own[SHARDS_MAX];     /* and their replicas */
	struct replica *replica[SHARDS_MAX]; /* the same by number; NULL: another worker's */
	struct worker_config config;	     /* ip follows the view service */
	struct superblock sb;
	struct netdev *net;
	struct frame_addr self;

	/* For those who watch. Nothing that a worker decides rests on these, but on count.space. */
	struct follow follow;
	struct {
		uint32_t want;		     /* enum tap_want, in this round */
		uint64_t submitted, durable; /* of the log, as told last */
	} tap;
	struct worker_stats count; /* copied out at housekeeping */
};

/* base_shown_ns: now, for whoever reads it outside this process. */
static inline uint64_t base_shown_ns(const struct base *b)
{
	return b->config.shown_ns ? b->config.shown_ns(b->config.clock_context) : b->now_ns;
}

/* base_clock_ns: now, for all that is promised and relied on. */
static inline uint64_t base_clock_ns(const struct base *b)
{
	return b->config.clock_ns(b->config.clock_context);
}

/* tapping_frames: those that came or leave, while anything is wanted. */
void tapping_frames(struct base *b, enum tap_kind kind, const struct netdev_buf *bufs,
		    uint32_t frames);

/* While TAP_ALL is: tapping_logged: an action that logs. tapping_log: how far the disk is. */
void tapping_logged(struct base *b, uint16_t shard, const struct action *a);
void tapping_log(struct base *b, uint64_t submitted, uint64_t durable);

#endif
