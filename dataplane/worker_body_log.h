/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_body_log.h: engine raft: messages that refer to a large value that is not here yet
 * (docs/large-values.md). Entries of a log go on in order: those that come behind one that waits
 * wait, too. The sender would else find out a heartbeat later that they are missing.
 */
#ifndef CAIRN_DATAPLANE_WORKER_BODY_LOG_H
#define CAIRN_DATAPLANE_WORKER_BODY_LOG_H

#include "dataplane/frame.h"
#include "replication/core/raft_wire.h"

#define BODY_LOG_MAX 256u /* a power of two; what finds no place is lost, and comes again */

/* body_log_place: one such message. */
struct body_log_place {
	uint64_t came_ns;
	struct wire_header header;
	struct frame_addr source;
	bool waits;	/* false: it went on */
	bool fetches;	/* what it refers to was asked for: if nobody has it, the message is lost */
	uint64_t index; /* of the entry that it brings; 0: it brings none, and has no order */
	uint32_t term;	/* likewise */
	uint32_t bytes;
	uint8_t message[RAFT_HEAD_BYTES + RAFT_ENTRY_BYTES_MAX];
};

struct worker_body_log {
	uint32_t head, tail;	    /* free running */
	uint32_t count[SHARDS_MAX]; /* of those with entries */
};

struct worker;

/* worker_body_log_holds: the message waits, or is lost; false: its replica can have it now. */
bool worker_body_log_holds(struct worker *w, const struct frame_info *info,
			   const struct wire_header *h, const struct raft_message *m);

/* worker_body_log_turn: its part of a round: those that wait no longer. */
void worker_body_log_turn(struct worker *w);

#endif
