/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pipeline.h: decides when a connection's admitted data commands start.
 *
 * A command starts when all earlier ones have finished, so commands take effect in their order.
 * Those that are waiting by then start as a group (sequence.h): consecutive reads as one snapshot,
 * and writes as one commit, including a few reads between them.
 *
 * A write that timed out is missing, or may take effect later. The writes behind it are therefore
 * refused: all that have been received, and those that follow without a gap for one more timeout.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_PIPELINE_H
#define CAIRN_MGMT_REDIS_GATEWAY_PIPELINE_H

#include "mgmt/redis/gateway/request.h"

/* A zeroed pipeline is empty. */
struct pipeline {
	struct request *waiting; /* the first request in flight that has not started, or NULL */

	bool is_broken;			  /* a write has timed out */
	bool skips_waiting;		  /* the requests that were waiting then have yet to fail */
	uint64_t broken_ns, broken_bytes; /* when it did, and how much input had arrived */
};

/* Serve the connection's newest request directly, or leave it to pipeline_run(). */
void pipeline_add(struct request *r);

/* Start the waiting requests whose turn has come. */
void pipeline_run(struct connection *c);

/* Report a request whose outcome is a failure. */
void pipeline_note_failure(const struct request *r);

/* Return true if the request must fail with OUTCOME_SKIPPED. */
bool pipeline_skips(const struct request *r);

#endif
