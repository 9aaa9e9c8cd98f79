/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of a Raft shard's recovery that a running node or a salvage also needs. */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_RECOVER_H
#define CAIRN_REPLICATION_RAFT_SHARD_RECOVER_H

#include <stdbool.h>
#include <stdint.h>

struct replica;
struct session_table;

/* Implements replica_applies_recovered (replica_tail.h). */
bool raft_shard_applies_recovered(const struct replica *r);

/* Reads from a checkpoint's state record which sessions were evicted. Ignores a malformed one. */
void shard_recover_evictions(struct session_table *t, uint64_t *ret_dropped, const uint8_t *state,
			     uint32_t bytes);

/* Restores a session from a checkpoint's record, in its original slot. False if it is malformed. */
bool shard_recover_session(struct session_table *t, const uint8_t *data, uint32_t bytes);

#endif
