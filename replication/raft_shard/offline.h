/* SPDX-License-Identifier: Apache-2.0 */
/* offline.h: interprets the log records of a Raft shard without a replica, for cairnutil. */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_OFFLINE_H
#define CAIRN_REPLICATION_RAFT_SHARD_OFFLINE_H

#include "replication/core/edit.h"
#include "replication/core/raft_types.h"

struct offline_command {
	const uint8_t *key;
	uint16_t key_bytes;
	uint32_t age;	 /* entries appended between the request's submission and this entry */
	bool is_grouped; /* it takes effect only if its group is complete */
	bool ends_group; /* a result; like a write's, its `age` leads to before the group */
	bool reads_key;	 /* the result depends on the previous value */
};

/* offline_decode: false if the entry has no command. The functions below require one. */
bool offline_decode(const struct raft_entry *entry, struct offline_command *ret_command);

enum group_link { GROUP_CONTINUES, GROUP_COMPLETE, GROUP_BROKEN };

/* Returns what `next` means for the group of `write`, if all entries between them continue it. */
enum group_link group_link(const struct raft_entry *write, const struct raft_entry *next);

/* offline_execute: runs the command on `old`, a tombstone if absent. True if it changes the key. */
bool offline_execute(const struct raft_entry *entry, const struct entry *old,
		     struct edit_result *ret_result);

enum offline_effect {
	OFFLINE_UNCHANGED,
	OFFLINE_SKIPPED,  /* not executed, so a later entry may execute the same request */
	OFFLINE_WRITTEN,  /* *ret_result holds the new value */
	OFFLINE_SEPARATE, /* an update record holds this version of the key, or a newer one */
};

/* offline_redo: what the entry did, according to an effects record that covers its index. */
enum offline_effect offline_redo(const struct raft_entry *entry, const struct raft_entry *effects,
				 struct edit_result *ret_result);

/* offline_timestamp: the timestamp of a value written by the entry at this index. */
struct op_ts offline_timestamp(uint64_t index);

#endif
