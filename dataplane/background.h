/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A worker's background work: housekeeping, verification, scans, catch-up, the sweep and
 * compaction. It runs after the poll iteration has transmitted its responses.
 *
 * Each job gets a budget, counted in keys. The budget is a fixed slice plus a share of the
 * iteration's own work, so that the jobs keep up with a saturating load but delay a lone request by
 * only a few microseconds. It does not grow with a job's backlog: if compaction falls behind,
 * writers wait (log/space.c) and the loop continues.
 */
#ifndef CAIRN_DATAPLANE_BACKGROUND_H
#define CAIRN_DATAPLANE_BACKGROUND_H

#include "replication/core/base.h"

#define SLICE_KEYS_SPIN	   4u  /* for a worker that has its own core */
#define SLICE_KEYS_DEFAULT 64u /* otherwise each iteration costs system calls */
#define BUDGET_KEYS_MAX	   1024u

struct background {
	uint64_t messages;	/* count.rx_messages after the last step */
	uint64_t seq;		/* wal_seq_next after the last step */
	uint64_t awaited_seq;	/* the last record that an operation may be waiting for */
	uint64_t swept_seq;	/* the last record of the sweep's current run, or 0 */
	uint64_t sweep_end_ns;	/* when the records of that run must be written */
	uint64_t relocation_ns; /* when relocated records must be written */
};

struct worker;

/* Runs one step of each job that is due. Returns the number of jobs that made progress. */
uint32_t background_poll(struct worker *w, bool is_idle);

/* Returns when background_poll must run next. */
uint64_t background_deadline_ns(const struct worker *w);

/*
 * Returns until when the log's open batch may wait for more records. A step's few records would
 * waste most of a block, so they wait for the next steps or for a client's update.
 */
uint64_t background_hold_ns(const struct worker *w);

#endif
