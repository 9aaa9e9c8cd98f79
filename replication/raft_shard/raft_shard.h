/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_shard.h: the `raft` engine: each shard has a Raft log of its own (raft.h) and is then called
 * a raft shard. It stands behind the door replica.h, over the same store, log and clients as
 * Hermes. Any node takes requests: updates go to the leader and are answered by the node that was
 * asked, once it has applied them itself; reads are served at the leader by its lease, elsewhere at
 * a read index. What became of clients' requests is part of the replicated state, the same at every
 * node (S-ONCE). docs/design/raft.md tells the rest.
 *
 * Beside replica.c only cairnutil includes this, for the records, and tests.
 */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_RAFT_SHARD_H
#define CAIRN_REPLICATION_RAFT_SHARD_RAFT_SHARD_H

#include "replication/core/checkpoint.h"
#include "replication/core/txn/lock.h"
#include "replication/core/replica_config.h"
#include "replication/core/replica_query.h"
#include "replication/core/value_meta.h"

struct raft;
struct replica;

/* RAFT_RECORD_USER: term says what it is, index is the start of the pass. */
enum raft_shard_record {
	RAFT_SHARD_RECORD_NONE = 0,    /* in no log: what RECOVER_FORGET works on */
	RAFT_SHARD_RECORD_BEGIN = 1,   /* a copy of the session table begins */
	RAFT_SHARD_RECORD_SESSION = 2, /* one pack of it */
	/* State and sessions are those of this index; u64 floor, dropped, applied until then. */
	RAFT_SHARD_RECORD_END = 3,
	RAFT_SHARD_RECORD_EFFECTS = 4, /* what entries up to this index did (effects.c) */
};
/* Of a pack without outcomes: u64 client, floor, used, id, dropped. */
#define RAFT_SHARD_SESSION_BYTES   40u
#define RAFT_SHARD_END_BYTES	   24u
#define RAFT_SHARD_END_BYTES_SHORT 16u /* made by hand: nothing applied since the copy began */

/*
 * The functions are what replica.h says of those named alike. raft_shard_walk: true: the FETCH
 * wants entries, at most WALK_MAX.
 */
uint64_t raft_shard_size(const struct replica_config *config);
struct replica *raft_shard_init(void *mem, const struct replica_config *config);

enum step_next raft_shard_step(struct replica *r, const struct event *ev, struct actions *a);
uint64_t raft_shard_deadline_ns(const struct replica *r);
bool raft_shard_walk(const struct replica *r, const struct wire_message *fetch,
		     uint64_t *ret_above);
bool raft_shard_joined(const struct replica *r);
bool raft_shard_copying(const struct replica *r);
bool raft_shard_makes_way(struct replica *r);
bool raft_shard_takes_copy(const struct replica *r, const struct entry *e,
			   const struct wire_message *m);
enum tombstone raft_shard_tombstone(const struct replica *r, const struct entry *e);
/* Call before the sweep removes a tombstone. Returns the flags of its FORGET record. */
uint8_t raft_shard_collect(struct replica *r, const struct entry *e);
void raft_shard_peer_down(struct replica *r, uint8_t node, uint32_t incarnation, uint64_t now_ns);

/* Calls raft_set_patience, and raft_set_idle with replica_limits.idle_ns. */
void raft_shard_set_patience(struct replica *r, uint64_t pause_ns);
void raft_shard_set_paths(struct replica *r);
void raft_shard_trust_disk(struct replica *r);

/* raft_shard_set_room: the store has room for so many new keys; UINT32_MAX: for any number. */
void raft_shard_set_room(struct replica *r, uint32_t keys);

const struct raft *raft_shard_raft(const struct replica *r);

/* raft_shard_status: raft_nodes is all ones while this node cannot say what was agreed on. */
void raft_shard_status(const struct replica *r, struct replica_status *s);
uint64_t raft_shard_unapplied(const struct replica *r);
uint32_t raft_shard_ops(const struct replica *r);
void raft_shard_check(const struct replica *r);

enum step_next raft_shard_recover_raft(struct replica *r, const struct raft_record *record);
struct recover_result raft_shard_recover(struct replica *r, const struct recovered *in);

bool raft_shard_restate(const struct replica *r, uint64_t *cursor, struct checkpoint_part *ret);
uint64_t raft_shard_restate_bytes(const struct replica *r, bool told);
struct replica_log raft_shard_log(const struct replica *r);
void raft_shard_log_tell(struct replica *r, enum log_news news, uint64_t value);
uint32_t raft_shard_entry_key(const uint8_t *data, uint32_t bytes, const uint8_t **ret_key);
bool raft_shard_carried(const struct raft_message *m, struct wire_message *ret_update);
bool raft_shard_tell_effects(struct replica *r, struct checkpoint_part *ret);
bool raft_shard_copy_waits(const struct replica *r, uint64_t *ret_bytes);

/* Bodies (body.c). */
bool raft_shard_is_new_request(const struct replica *r, uint64_t client, uint64_t request);
bool raft_shard_is_in_doubt(const struct replica *r); /* it may have lost any outcome */
bool raft_shard_visit_bodies(const struct replica *r, body_visitor *visit, void *context);
void raft_shard_on_body_dropped(struct replica *r, struct op_ts name);
bool raft_shard_reference(const struct raft_message *m, struct reference *ret);

/* raft_shard_state_is_void: of data of CHECKPOINT_STATE: what was there is void, a copy not whole.
 */
bool raft_shard_state_is_void(const uint8_t *data, uint32_t bytes);

/* raft_shard_applied: the index up to which this node has applied the log. For tests. */
uint64_t raft_shard_applied(const struct replica *r);

/* See replica_entry_is_txn and replica_entry_is_long. */
bool raft_shard_is_txn(const uint8_t *data, uint32_t bytes);
bool raft_shard_is_long(const uint8_t *data, uint32_t bytes);

/* Returns whether this node leads the shard under a lease and has applied all committed entries. */
bool raft_shard_reads_locally(const struct replica *r);
uint64_t raft_shard_request_confirmation(struct replica *r);
struct absence raft_shard_absence(const struct replica *r, const struct entry *e);

#endif
