/* SPDX-License-Identifier: Apache-2.0 */
/* The leader's table of entries that it decides before it appends them. */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_DELETE_H
#define CAIRN_REPLICATION_RAFT_SHARD_DELETE_H

#include "replication/raft_shard/raft_shard_priv.h"

bool shard_delete_is(const struct command *c);
/* shard_delete_make: c becomes one, for that version; value stays the caller's. */
void shard_delete_make(struct command *c, struct op_ts named, uint8_t value[WIRE_DELV_BYTES]);
/* shard_delete_take: one that has come to this leader. */
void shard_delete_take(struct raft_shard *rs, struct request_id request_id, const uint8_t *data,
		       uint32_t bytes);
/* shard_delete_wanted: one needs the entry of a key; _decide: here it is. */
bool shard_delete_wanted(struct raft_shard *rs, struct wire_message *ret_wanted);
void shard_delete_decide(struct replica *r, const struct entry *e, struct actions *a);

#endif
