/* SPDX-License-Identifier: Apache-2.0 */
/*
 * primary.h: the owner's write path. The host poses as its server's replica, appends the
 * replication stream to the log, and runs the rounds of hold.h.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_PRIMARY_H
#define CAIRN_MGMT_HOSTED_HOST_PRIMARY_H

#include "mgmt/hosted/host/changes.h"
#include "mgmt/hosted/host/compare.h"
#include "mgmt/hosted/host/hold.h"
#include "mgmt/hosted/host/link.h"

struct host;

struct primary {
	struct link stream, barrier;
	bool is_promoted; /* the server has been told to become a primary */
	bool is_attached; /* it has done so */
	struct changes changes;
	struct hold hold;
	uint64_t ticket;       /* of the round whose barrier is unanswered, or 0 under the lease */
	uint64_t input_ticket; /* where the clock may stop: requested after the latest input */
	struct compare compare;
	bool is_dirty;	       /* the log has something to send */
	bool is_busy;	       /* a long script made the server refuse the latest barrier */
	uint64_t record_bytes; /* of the record that the log is accepting, or 0 */
	/* Of dialogs.answered_pops: those known to be durable, and those that pops_round covers. */
	uint64_t durable_pops, covered_pops, pops_round;
	uint64_t appended_bytes;
	uint64_t keepalive_ns;	      /* when the next one is due */
	uint64_t awaited, awaited_ns; /* the log's end at a sampled time, until it has committed */
};

/* Open the links before they are needed, so that a takeover need not wait for them. */
void primary_tick(struct host *h);

/* Make the server a primary. It must have applied exactly the log, which ends at `position`. */
void primary_promote(struct host *h, uint64_t position);

/* Serve the clients and the log. */
void primary_step(struct host *h);

#endif
