/* SPDX-License-Identifier: Apache-2.0 */
/*
 * replica.h: the door to the protocol. One replica is one shard at one node, with either engine.
 * Events in, bounded actions out; no clock, no allocation after replica_init, no I/O. It holds back
 * every message that promises durability (an ACK, a client's OK) until EVENT_DURABLE covers the
 * record the promise rests on. All but replica_step is called between steps.
 */
#ifndef CAIRN_REPLICATION_REPLICA_H
#define CAIRN_REPLICATION_REPLICA_H

#include "replication/core/checkpoint.h"
#include "replication/core/clocks.h"
#include "replication/core/edit.h"
#include "replication/core/replica_config.h"
#include "replication/core/replica_query.h"
#include "replication/core/reserve.h"

struct replica;

/* replica_init: in replica_size bytes, 16-byte aligned, which stay the caller's. Bad config: must.
 */
uint64_t replica_size(const struct replica_config *config);
struct replica *replica_init(void *mem, const struct replica_config *config);

/*
 * replica_step: one event. Fills *actions (from zero). The caller executes them, and then does what
 * the return value says until it is STEP_DONE.
 */
enum step_next replica_step(struct replica *r, const struct event *event, struct actions *actions);

/* replica_deadline_ns: when the next EVENT_TICK is useful; UINT64_MAX never. It may be off. */
uint64_t replica_deadline_ns(const struct replica *r);

/* ---- what the caller tells it: these need no room in the log, as an event would -------------- */

struct replica_limits *replica_limits(struct replica *r);

/*
 * replica_set_space: room of this node. keys: engine raft: how many updates may be applied until it
 * is called again, each of which may need a new entry; UINT32_MAX: any. replica_makes_way: a node
 * that copies lacks room: what it holds from before goes first. False: there is none.
 */
void replica_set_space(struct replica *r, enum space space, uint32_t keys);
bool replica_makes_way(struct replica *r);

/* Hermes only: ends this incarnation's part in the shard. The view service restarts the node. */
void replica_retire(struct replica *r);

/*
 * Engine raft. replica_set_patience: nodes stand still for so long now and then, and no shard needs
 * another leader for that. replica_peer_down: that node's process, in that incarnation, will never
 * send anything again: who followed it stands at the next TICK.
 */
void replica_set_patience(struct replica *r, uint64_t pause_ns);
void replica_peer_down(struct replica *r, uint8_t node, uint32_t incarnation, uint64_t now_ns);

/* replica_fail: the disk failed. No more promises: every request gets NOT_SERVING from here on. */
void replica_fail(struct replica *r);

/* ---- how it is ------------------------------------------------------------------------------- */

struct replica_status replica_status(const struct replica *r);
const struct replica_counters *replica_counters(const struct replica *r);

/* replica_raft: the shard's Raft core, NULL with engine hermes. */
const struct raft *replica_raft(const struct replica *r);

/*
 * replica_heard: bitmap of this node and of the nodes in the view that spoke, in this epoch, less
 * than within_ns ago. replica_stuck: bitmap of nodes whose acknowledgement some update has awaited
 * for longer than older_ns, give or take a factor of two, or whose silence blocks new updates.
 */
uint8_t replica_heard(const struct replica *r, uint64_t now_ns, uint64_t within_ns);
uint8_t replica_stuck(struct replica *r, uint64_t older_ns);

/* replica_check: all invariants of its own tables; for the simulator. */
void replica_check(const struct replica *r);

/* ---- asked for each frame or message, where a whole status would cost too much --------------- */

/*
 * replica_view: the one installed; epoch 0: none yet. replica_peer_incarnation: that this node
 * talks to, 0: none. Both go into the header of peer frames, so that an ACK from before a change
 * never meets an update from after it.
 */
const struct view *replica_view(const struct replica *r);
uint32_t replica_peer_incarnation(const struct replica *r, uint8_t node);

/*
 * replica_lease_end_ns: when the lease for the installed view ends. A read reply (action.lease) may
 * leave only when the clock, read after its value was copied, is below; otherwise it becomes
 * NOT_SERVING.
 */
uint64_t replica_lease_end_ns(const struct replica *r);

/* replica_ops: under way or queued now. replica_can_hold: false: drop an INV, there is no room. */
uint32_t replica_ops(const struct replica *r);
bool replica_can_hold(const struct replica *r);

struct replica_client replica_client(struct replica *r, uint64_t session);

/* ---- the store, which is the caller's -------------------------------------------------------- */

/*
 * replica_walk: how many entries of the store this FETCH wants at most, those with a version above
 * *ret_above (store_walk); 0: no walk. At most WALK_STUBS_MAX. replica_scan: the place in the store
 * from which this SCAN goes on; false: its cursor is none of this node's life (scan.h).
 */
uint32_t replica_walk(const struct replica *r, const struct wire_message *fetch,
		      uint64_t *ret_above);

/*
 * replica_filter_end: if this FETCH is filtered, the store index at which its walk may stop;
 * otherwise 0. A filtered walk omits the entries for which replica_skips is true.
 */
uint32_t replica_filter_end(const struct replica *r, const struct wire_message *fetch);
bool replica_skips(const struct replica *r, const struct entry *e);
bool replica_scan(const struct replica *r, const struct wire_message *scan, uint32_t *ret_place);

/* replica_collect: of a tombstone that goes; the caller removes the entry next. */
enum tombstone replica_tombstone(const struct replica *r, const struct entry *e);
void replica_collect(struct replica *r, const struct entry *e);

/*
 * replica_left_ms: until the value's deadline; 0 or less: it has passed; INT64_MAX: it has none.
 * replica_ttl_ms: that, as a client is told it: never more than the key was given.
 * replica_clocks: what a start is to know of the time (CLOCKS_BYTES_MAX); *ret_news grows when that
 * should not wait.
 */
int64_t replica_left_ms(struct replica *r, struct value v, uint64_t now_ns);
int64_t replica_ttl_ms(struct replica *r, struct value v, uint64_t now_ns);
uint16_t replica_clocks(struct replica *r, uint64_t now_ns, uint8_t *out, uint32_t *ret_news);

/*
 * Returns the Unix time from which replica_left_ms counts to an expiry date. *ret_news is as in
 * replica_clocks.
 */
uint64_t replica_wall_ms(const struct replica *r, uint64_t now_ns, uint32_t *ret_news);

/*
 * Bodies (docs/internals/large-values.md): the caller gives no message to a replica whose reference
 * leads to a body that is not here whole. replica_judge: of a client's update. replica_takes_value:
 * the value of this INV or COPY would become e's (NULL: no entry yet). replica_reference: that of
 * an update in a Raft message; false: there is none, or it is applied. replica_needs_body:
 * something that waits here may yet write this reference into a key.
 */
enum judgement replica_judge(struct replica *r, const struct wire_header *h,
			     const struct wire_message *m);
bool replica_takes_value(const struct replica *r, const struct entry *e,
			 const struct wire_message *m);
bool replica_reference(const struct replica *r, const struct raft_message *m,
		       struct reference *ret);
bool replica_needs_body(const struct replica *r, struct op_ts name);

/* Like replica_reference, but also for an entry that has already been applied. */
bool replica_any_reference(const struct raft_message *m, struct reference *ret);

/* Visits every body that the replica needs. Returns true if the visitor ended the search. */
bool replica_visit_bodies(const struct replica *r, body_visitor *visit, void *context);

/* Call between steps when a body is freed. */
void replica_on_body_dropped(struct replica *r, struct op_ts name);

/* Returns 1 + the ID of a node whose release lacks the capability (WIRE_KNOWS_*), or 0. */
uint8_t replica_old_node(const struct replica *r, uint8_t capability);

/* Returns the bitmap of peers that accept pushed fragments. */
uint8_t replica_push_peers(const struct replica *r);

/* ---- the log, which is the caller's, too (core/checkpoint.h) ------------------------------------
 */

/* replica_recover: what a start reads, before the first step. */
struct recover_result replica_recover(struct replica *r, const struct recovered *in);

/*
 * replica_restate: the piece at *cursor, from 0 on, of what must be written again before the log's
 * oldest part goes; false: that was all. The first three are written in one go. _restate_bytes:
 * what the pieces take at most, but for entries; told: what of that a start found told already.
 * replica_tell_effects: engine raft: a record that must come before those, and before a key that is
 * written again; false: none. replica_request_id: whose update that key's is; {0, 0}: not known.
 */
bool replica_restate(const struct replica *r, uint64_t *cursor, struct checkpoint_part *ret);
uint64_t replica_restate_bytes(const struct replica *r, bool told);
bool replica_tell_effects(struct replica *r, struct checkpoint_part *ret);
struct request_id replica_request_id(const struct replica *r, const struct entry *e);

struct replica_log replica_log(const struct replica *r);
struct replica_copy replica_copy(const struct replica *r);
void replica_log_tell(struct replica *r, enum log_news news, uint64_t value);

/*
 * Bytes of the engine raft; no replica is asked. replica_entry_key: of the command in an entry; its
 * length, 0: there is none. replica_carried: key and request_id of the client's update that a
 * message carries, to the leader or from it; false: none.
 */
uint32_t replica_entry_key(const uint8_t *data, uint32_t bytes, const uint8_t **ret_key);
bool replica_carried(const struct raft_message *m, struct wire_message *ret_update);

/* Returns what the replica has observed of transactions. The caller may clear it between steps. */
struct lock_activity *replica_lock_activity(struct replica *r);

/* Returns whether the data of a shard's Raft entry is a step of a transaction. */
bool replica_entry_is_txn(const uint8_t *data, uint32_t bytes);

#endif
