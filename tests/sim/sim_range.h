/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Random ranges, which alternate with the scans of sim_scan.c. S-RANGE: keys arrive in order and
 * within the bounds. Each key that a range returns or omits also enters the history as a read that
 * spans the call, so the linearizability checker finds stale, uncommitted and missing keys.
 */
#ifndef CAIRN_TESTS_SIM_SIM_RANGE_H
#define CAIRN_TESTS_SIM_SIM_RANGE_H

#include "dataplane/client/core/client_range.h"

#define SIM_RANGE_LANES 8u

struct sim;

struct sim_range {
	bool running;
	struct range asked;
	struct client_range merge;
	struct range_lane lanes[SIM_RANGE_LANES];
	struct range_lane *lane; /* of the request in flight, or NULL if that is a GET of `last` */
	struct range_bound last; /* the last key taken; empty at first */
	bool unsure;		 /* it needs a GET */
	uint32_t left;		 /* of the limit */
	uint32_t returned;	 /* bitmap of the load's keys */
	uint32_t reads;		 /* added to the history in this seed */
	struct op_ts acked[32];	 /* by key, when the range began */
};

/* Starts a range. Returns false if the client does not know the number of shards yet. */
bool sim_range_begin(struct sim *s);

/* Fills in the next request. */
void sim_range_ask(struct sim *s, struct client_op *op);

/* Takes a definite result. The range has ended if `running` is then false. */
void sim_range_done(struct sim *s, const struct client_completion *done);

/* Compares each store's ordered index and counters with its entries. Nothing may be in flight. */
void sim_range_audit(struct sim *s);

#endif
