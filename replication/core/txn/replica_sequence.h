/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Connects a Hermes replica to the sequencer (docs/design/transactions.md). Call these functions
 * between steps. Whatever produces actions is an EVENT_SEQUENCE (sequence.h).
 */
#ifndef CAIRN_REPLICATION_CORE_TXN_REPLICA_SEQUENCE_H
#define CAIRN_REPLICATION_CORE_TXN_REPLICA_SEQUENCE_H

#include "replication/core/txn/sequence.h"

struct replica;

struct sequence_role {
	bool takes_part; /* the node is in the write set, and may adopt updates */
	bool shadow;
	bool unverified; /* a member that awaits reconciliation */
	bool leads;	 /* a verified member, and the sequencer of the installed view */
};

struct sequence_role replica_sequence_role(const struct replica *r);

/* What the shard permits a new batch to do. */
struct sequence_terms {
	bool may_start;	       /* it serves, and all replicas are reachable */
	bool has_space;	       /* on all replicas */
	bool is_understood;    /* every node has announced its release */
	bool may_time;	       /* replica_sequence_clock may be called */
	uint32_t requests_max; /* in one batch */
	uint64_t deleted;      /* bounds the tombstones and version floors of all replicas */
};

struct sequence_terms replica_sequence_terms(struct replica *r);

/* Returns the expiry time of a TTL of 0 ms that starts now. */
struct deadline replica_sequence_clock(struct replica *r, uint64_t now_ns);

/* Returns false for an entry that a shadow holds from before its join, which counts as absent. */
bool replica_sequence_trusts(const struct replica *r, const struct entry *e);

/*
 * Returns whether such an entry shows that the part with this timestamp was committed before the
 * join. The donor then has the part or a later update. `e` may be NULL.
 */
bool replica_sequence_predates(const struct replica *r, const struct entry *e, struct op_ts ts);

/*
 * Returns whether the entry holds the part with this timestamp or a later update. If it holds the
 * part as Invalid, the part becomes pending. `e` may be NULL.
 */
bool replica_sequence_mark(struct replica *r, struct entry *e, struct op_ts ts);

/*
 * Reports the version of the record whose parts have been marked, or 0 if there is none. If it
 * `is_reconciled`, no member has a later one, and a shard that holds parts of a later one retires.
 */
void replica_sequence_note_record(struct replica *r, uint64_t version, bool is_reconciled);

/* Returns whether the shard is still checking a part that it has recovered without its record. */
bool replica_sequence_lacks_record(const struct replica *r);

/* Returns whether this node had to acknowledge the record, and so has missed no later update. */
bool replica_sequence_is_live(const struct replica *r, struct op_ts ts);

/*
 * Returns whether the shard is a shadow that is still fetching keys from its donor. A part must
 * then be durable before SEQUENCE_VALIDATE.
 */
bool replica_sequence_is_fetching(const struct replica *r);

/* Returns the request that the last step has admitted, or 0. Each request is returned once. */
uint64_t replica_sequence_admitted(struct replica *r);

/* Returns false if the engine has ended the request. */
bool replica_sequence_is_open(const struct replica *r, uint64_t request);

/* Reports that the key's lock blocks a transaction, so that the worker monitors the lock. */
void replica_sequence_blocked(struct replica *r, const struct entry *e);

#endif
