/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hold.h: decides when the server's output may be sent (docs/design/hosted.md).
 *
 * Output belongs to the next round. A round starts with a barrier, a command whose answer is the
 * server's replication offset, which covers all output that was read before the barrier was sent.
 * The round is released when the log has committed that offset and has confirmed the writer.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_HOLD_H
#define CAIRN_MGMT_HOSTED_HOST_HOLD_H

#include "replication/core/base.h"

#define HOLD_ROUNDS_MAX 64u /* answered but not released; further ones are merged */
#define HOLD_MARKS_MAX	4u  /* rounds per connection; further ones are merged */

struct hold_round {
	uint64_t number, position, ticket;
	bool is_busy; /* a script was running, and may have published ahead of its writes */
};

/* Zero it first. */
struct hold {
	uint64_t sent, answered; /* the numbers of the latest rounds */
	uint64_t released;	 /* the latest round whose replies may be sent */
	uint64_t released_all;	 /* likewise, including messages for subscribers */
	bool is_wanted;		 /* another barrier is needed */
	uint32_t busy_answers;	 /* consecutive BUSY errors without new replication data */
	uint64_t busy_received;
	uint32_t first, count;
	struct hold_round round[HOLD_ROUNDS_MAX];
};

/* The held output of one connection. Positions count all its output. Zero it first. */
struct hold_queue {
	uint64_t ready; /* output before this position may be sent */
	uint64_t end;
	uint32_t count;
	struct {
		uint64_t round, end;
	} mark[HOLD_MARKS_MAX];
};

/* Request a round that starts after this call, and return its number. */
uint64_t hold_request(struct hold *h);

/* Returns true if the caller must now send a barrier. Only one is unanswered at a time. */
bool hold_start_round(struct hold *h);

/*
 * A server that runs a long script answers barriers with BUSY, but still sends its replication
 * stream. Call this after each such answer, once the stream's socket is empty, with the offset
 * received so far. Returns true if that is the server's offset, and false to repeat the barrier.
 */
bool hold_busy(struct hold *h, uint64_t received);

/*
 * Record the barrier's answer, and a ticket that cairn_log_confirm() returned after the input for
 * the round's output had arrived, or 0 if the lease was valid when the round started.
 */
void hold_answered(struct hold *h, uint64_t position, uint64_t ticket, bool is_busy);

/* Apply the log's progress. Returns true if a round was released. */
bool hold_advance(struct hold *h, uint64_t committed, uint64_t confirmed);

/* Add output, of which the first `early` bytes need only wait for earlier output. */
void hold_add(struct hold *h, struct hold_queue *q, uint64_t bytes, uint64_t early);

/* Advance q->ready. Set may_subscribe unless the connection receives only replies. */
void hold_release(const struct hold *h, struct hold_queue *q, bool may_subscribe);

#endif
