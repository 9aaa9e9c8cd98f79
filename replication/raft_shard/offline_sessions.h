/* SPDX-License-Identifier: Apache-2.0 */
/*
 * offline_sessions.h: the replicated session table of a Raft shard, rebuilt from a log without a
 * replica. It uses the node's own code for every record and verdict, so that a salvage skips
 * exactly the requests that the node skips. If records are lost, its verdicts are a best guess.
 */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_OFFLINE_SESSIONS_H
#define CAIRN_REPLICATION_RAFT_SHARD_OFFLINE_SESSIONS_H

#include "replication/core/raft_types.h"
#include "replication/core/session/session.h"

struct offline_sessions {
	struct session_table table;
	struct session_table stage; /* of a snapshot whose END record has not been read */
	uint64_t dropped;	    /* as in verdict.h */
};

/* `count` and `window` must be the sessions_max and session_window of the log's node. */
uint64_t offline_sessions_size(uint32_t count, uint32_t window);
/* Creates an empty table at the start of `mem`, which need not be zeroed. */
struct offline_sessions *offline_sessions_init(void *mem, uint32_t count, uint32_t window);

/* These take the values of a checkpoint's RECORD_STATE and RECORD_SESSION. */
void offline_sessions_on_state(struct offline_sessions *os, const uint8_t *data, uint32_t bytes);
void offline_sessions_on_session(struct offline_sessions *os, const uint8_t *data, uint32_t bytes);

/* Takes a snapshot's BEGIN, SESSION and END records, and ignores other RAFT_RECORD_USER records. */
void offline_sessions_on_snapshot(struct offline_sessions *os, const struct raft_entry *record);

/*
 * Pass each applied entry that has a command (offline_decode) to one of these two, in log order.
 * offline_sessions_redo takes an entry that an effects record covers. offline_sessions_admit takes
 * any other, and returns whether a node executes it. The caller decides on the writes of a group.
 */
void offline_sessions_redo(struct offline_sessions *os, const struct raft_entry *entry,
			   const struct raft_entry *effects);
bool offline_sessions_admit(struct offline_sessions *os, const struct raft_entry *entry);

#endif
