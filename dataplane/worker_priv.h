/* SPDX-License-Identifier: Apache-2.0 */
/* worker_priv.h: a worker is its parts. Each knows only those before it. */
#ifndef CAIRN_DATAPLANE_WORKER_PRIV_H
#define CAIRN_DATAPLANE_WORKER_PRIV_H

#include "dataplane/background.h"
#include "dataplane/rx/rx.h"
#include "dataplane/worker.h"

/* worker_logs: what was read when the node started: one log, or, with old_count, one after another.
 */
struct worker_logs {
	uint16_t read;	   /* to the end */
	bool begun;	   /* the one at hand has shown its first record */
	uint32_t segment;  /* the newest of them all */
	uint32_t wrote;	   /* wal_last_incarnation of the first */
	uint64_t extent;   /* wal_extent of them all: worker 0 answers for the others */
	uint32_t features; /* of any of them */
};

/*
 * worker_ahead: keys of records that recovery has still to handle. The store is larger than any
 * cache: what it reads for them is fetched meanwhile.
 */
#define AHEAD_MAX 16u /* a power of two */
struct worker_ahead {
	uint64_t hash[AHEAD_MAX];
	uint32_t seen, done; /* records, ever */
};

struct worker {
	struct worker_stats *stats;
	uint64_t housekeeping_ns; /* next one due */
	uint64_t written_seq;	  /* the log's next sequence number at the last write_log */
	bool link_up;
	struct background background;
	struct loop_timer loop;
	struct worker_logs logs;
	struct worker_ahead ahead;

	struct base base;
	struct tx tx;
	struct links links;
	struct log log;
	struct shards shards;
	struct large large;
	struct sequencer *sequencer; /* NULL if the worker has none */
	struct view_service service;
	struct verify verify;
	struct rx rx; /* from its frames on nothing is cleared */
	struct large_messages messages;
};

/* worker_publish: counters and state, for whoever reads them outside. */
void worker_publish(struct worker *w);

/* Ends a step of the poll iteration. Steps are timed only if the result is published. */
static inline void worker_lap(struct worker *w, enum loop_step step)
{
	const struct worker_config *c = &w->base.config;

	if (c->extra)
		loop_lap(&w->loop, step, (c->cpu_ns ? c->cpu_ns : c->clock_ns)(c->clock_context));
}

#endif
