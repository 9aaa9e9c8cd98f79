/* SPDX-License-Identifier: Apache-2.0 */
/* The part of a Raft shard's state that belongs to groups (group.h). */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_GROUP_STATE_H
#define CAIRN_REPLICATION_RAFT_SHARD_GROUP_STATE_H

#include "replication/core/raft_types.h"
#include "replication/core/session/session.h"

/* A flag of an entry. It shares its bit with RAFT_SHARD_WAITS, which is never in the log. */
#define RAFT_SHARD_GROUPED (RAFT_ENTRY_GROUPED >> 4)

struct group {
	uint64_t awaited, undecided_to; /* committed writes whose group has not ended yet */
	uint64_t decided_from, decided_to;
	bool is_complete;		/* the decided writes take effect */
	struct session_outcome outcome; /* of the write being applied */
	uint64_t written;		/* index of the write that was applied last */

	uint32_t term;	   /* in which this node last appended a result, */
	uint64_t appended; /* and its index */
	uint64_t serial, admitted;
	uint8_t entry[RAFT_ENTRY_BYTES_MAX]; /* of this step */
};

#endif
