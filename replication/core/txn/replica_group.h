/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Connects a Raft shard to the sequencer (docs/design/transactions.md). The leader logs each
 * transaction as a group: one entry for each write, followed by one for the result. Call these
 * functions between steps. Whatever produces actions is an EVENT_SEQUENCE (sequence.h).
 */
#ifndef CAIRN_REPLICATION_CORE_TXN_REPLICA_GROUP_H
#define CAIRN_REPLICATION_CORE_TXN_REPLICA_GROUP_H

#include "replication/core/txn/sequence.h"

/* An upper bound on the log space of a group's entry, in addition to its key and value. */
#define GROUP_ENTRY_BYTES 128u

/* Returns whether a write is logged as an EDIT, which adds EDIT_HEAD_BYTES to its value. */
static inline bool group_write_is_edit(const struct program_statement *s)
{
	return s->kind != PROGRAM_DELETE &&
	       (s->kind != PROGRAM_PUT || program_timing(s) != EDIT_CLEAR);
}

struct replica;

/* What the shard permits a new batch to do. */
struct group_terms {
	bool leads;
	bool follows;	/* another node is known to lead */
	bool may_start; /* it leads, and has applied all earlier terms and all of its own groups */
	bool has_space; /* on all replicas, and all of them can apply a group */
	bool may_time;	/* a relative TTL can start now */
	uint64_t applied, last;
	uint32_t entries_max,
		entries_limit;		 /* that may be appended now, and after all are applied */
	uint64_t bytes_max, bytes_limit; /* likewise */
};

struct group_terms replica_group_terms(const struct replica *r);

/* Returns the index of the log's last entry. */
uint64_t replica_group_last(const struct replica *r);

/* Returns the request that the last step has admitted, or 0. Each request is returned once. */
uint64_t replica_group_admitted(struct replica *r);

/* Returns false if the engine has ended the request, or has logged its result. */
bool replica_group_is_open(const struct replica *r, uint64_t request);

/* Gets the key of an unapplied entry. Returns its length, or 0 if the entry has no key. */
uint16_t replica_group_key_at(const struct replica *r, uint64_t index, const uint8_t **ret_key);

/* Returns whether the latest update that the shard has applied is a group's write of this key. */
bool replica_group_wrote(const struct replica *r, const struct entry *e);

/* Asserts the invariants of the shard's groups, for sequencer_check. */
void replica_group_check(const struct replica *r);

#endif
