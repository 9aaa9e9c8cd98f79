/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The updates that a full cluster (SPACE_LOW) accepts besides deletes. An overwrite that keeps its
 * key's charge needs no space. The others draw on the reserve, which is the space that remains when
 * growth is first refused.
 *
 * A node judges an update by its own copy of the key, which may change before the update runs. That
 * judgement is only policy. Overflow is prevented by the level that each node announces in HELLO,
 * and by replica_limits.reserve_updates.
 */
#ifndef CAIRN_REPLICATION_CORE_SPACE_RESERVE_H
#define CAIRN_REPLICATION_CORE_SPACE_RESERVE_H

#include "replication/core/edit.h"

/* What a node's reserve still allows. Each level includes the previous ones. */
enum reserve_level {
	RESERVE_NONE,
	RESERVE_COMMITTED, /* the writes of committed transactions */
	RESERVE_REPLACE,   /* updates that do not enlarge a key, and changes to Redis users */
	RESERVE_TTL,	   /* adding a TTL (META_TIMED_BYTES), and neutral transactions */
};

struct replica;

/* Makes the next HELLOs due immediately. */
void reserve_announce(struct replica *r);

/* Returns this node's enum reserve_level. */
uint8_t reserve_level(const struct replica *r);

/*
 * Sets the space for transactions that this node announces in HELLO. If `urgent`, a change of more
 * than an eighth is announced immediately.
 */
void reserve_set_headroom(struct replica *r, uint64_t bytes, bool urgent);

/* Sets whether this node, while it is low on space, accepts the updates of hosted databases. */
void reserve_admit_hosted(struct replica *r, bool admits);

/* Returns whether this node is full, or a peer was at its last HELLO. */
bool reserve_is_in_use(const struct replica *r);

/* Returns the least space that a reachable replica has announced, or UINT64_MAX. */
uint64_t reserve_peer_headroom(const struct replica *r);

/* Returns whether the request is a step of a transaction with RESERVE_TXN_OWNER. */
bool reserve_is_cleanup(const struct wire_message *m);

/*
 * Returns whether the request is a lock or record of a neutral transaction, whose coordinator
 * commits only writes that add neither keys nor bytes. Its EDITs have the mark in `ms`.
 */
#define RESERVE_NEUTRAL_MARK 1u
bool reserve_is_neutral(const struct wire_message *m);

/*
 * Returns whether the request is a record of a transaction that has lists and only deletes keys.
 * Such a record has this mark instead, and is neutral too.
 */
#define RESERVE_DELETES_MARK 2u
bool reserve_only_deletes(const struct wire_message *m);

/*
 * Returns whether the request is of a kind that may use the reserve: it cannot create its key, it
 * serves to end leases, it is a conditional update of .redis/users or of the flush marker, so that
 * an operator can lock out a client and delete its keys, or it belongs to a neutral transaction or
 * a hosted database (hosted_space.h).
 */
bool reserve_is_candidate(const struct wire_message *m);

/* Returns whether the request is a candidate and every reachable node has reserve for it. */
bool reserve_is_open(const struct replica *r, const struct wire_message *m);

/*
 * Returns whether the request is of a kind that a full cluster accepts if it does not enlarge its
 * key. For such a request, reserve_keeps_charge returns whether it needs no space at any member.
 * `e` is the key's entry, or NULL.
 */
bool reserve_may_overwrite(const struct wire_message *m);
bool reserve_keeps_charge(const struct wire_message *m, const struct entry *e);

/* Returns false if reserve_judge refuses the request whatever the state of the reserve. */
bool reserve_may_admit(const struct wire_message *m, const struct entry *e);

/* Decides on an update in a full cluster. Returns OK, NO_SPACE, or BUSY if a shadow is full. */
enum status reserve_judge(const struct replica *r, const struct wire_message *m,
			  const struct entry *e);

#endif
