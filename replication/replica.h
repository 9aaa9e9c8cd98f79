/* SPDX-License-Identifier: Apache-2.0 */
/*
 * replica.h: the door to the protocol. One replica is one shard at one node, with either engine.
 * Events in, bounded actions out; no clock, no allocation after replica_init, no I/O. It holds back
 * every message that promises durability (an ACK, a client's OK) until EVENT_DURABLE covers the
 * record the promise rests on. All but replica_step is called between steps.
 *
 * This header steps a replica. replica_storage.h connects it to the store and the log, and
 * replica_inspect.h reports its state.
 */
#ifndef CAIRN_REPLICATION_REPLICA_H
#define CAIRN_REPLICATION_REPLICA_H

#include "replication/core/replica_config.h"
#include "replication/core/replica_query.h"
#include "replication/core/space/reserve.h"
#include "replication/core/space/capacity.h"
#include "replication/core/step.h"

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

/*
 * Raft engine: takes the shard's charge in the local store, which a leader announces. Returns by
 * how much the leader's charge is higher, if this node has yet to apply the entries in between.
 */
struct space_amount replica_exchange_charge(struct replica *r, struct space_amount local);
bool replica_makes_way(struct replica *r);

/* Hermes only: ends the read lease, like an EVENT_LEASE of 0, but needs no step. */
void replica_end_lease(struct replica *r);

/* Hermes only: ends this incarnation's part in the shard. The view service restarts the node. */
void replica_retire(struct replica *r);

/*
 * Engine raft. replica_set_patience: nodes stand still for so long now and then, and no shard needs
 * another leader for that. replica_peer_down: that node's process, in that incarnation, will never
 * send anything again: who followed it stands at the next TICK.
 */
void replica_set_patience(struct replica *r, uint64_t pause_ns);
void replica_trust_disk(struct replica *r); /* raft_trust */
void replica_peer_down(struct replica *r, uint8_t node, uint32_t incarnation, uint64_t now_ns);

/* Sets the windows and round trips of the paths to all NODES_MAX nodes. */
void replica_set_paths(struct replica *r, const struct congestion_path *paths);

/* replica_fail: the disk failed. No more promises: every request gets NOT_SERVING from here on. */
void replica_fail(struct replica *r);

#endif
