/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Chooses how a transaction runs (docs/design/transactions.md, The client's routes). The choice
 * depends only on facts about the transaction and the cluster. Load is not among them: a
 * transaction that is refused as BUSY, or has to wait, keeps its route.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_TXN_ROUTE_H
#define CAIRN_DATAPLANE_CLIENT_TXN_ROUTE_H

#include <stdbool.h>
#include <stdint.h>

enum txn_route {
	TXN_ROUTE_SNAPSHOT, /* reads, and commits nothing */
	TXN_ROUTE_CODE,	    /* the sequencer evaluates the transaction */
	TXN_ROUTE_GUARDED,  /* reads, and commits if the versions are unchanged */
	TXN_ROUTE_HOLD,	    /* the same under a hold */
	TXN_ROUTE_LOCKS,
};

/* Each reason is also a fact, and leads to one route. The first that applies is chosen. */
enum txn_reason {
	TXN_READ_ONLY, /* it has no write so far, and has met no conflict */

	TXN_NO_SEQUENCER,   /* a node runs a release without one, or the client does not use it */
	TXN_UNREACHABLE,    /* the sequencer has recently been out of reach */
	TXN_ABSENCE,	    /* only a lock can prove that a key has stayed absent (T-ABSENT) */
	TXN_SEVERAL_SHARDS, /* with Raft, no sequencer has all of its keys */
	TXN_OVERSIZED,	    /* its keys or writes do not fit a program or a Raft group */
	TXN_LOW_SPACE,	    /* the sequencer has responded with NO_SPACE */
	TXN_DECLINED,	    /* the sequencer has declined its hold or guarded commit */
	TXN_HOLDS_LAPSED,   /* its keys have changed under each of several holds */

	TXN_HAS_CODE,

	TXN_CONFLICT,  /* a key has changed, or was locked */
	TXN_CONTENDED, /* the caller expects a conflict */

	TXN_CODE_UNFIT, /* the sequencer has declined its code, or that is too large */
	TXN_NO_CODE,	/* applies if nothing else does */
	TXN_REASONS
};

#define TXN_FACT(reason) (1u << (reason))

/* `facts` is a bitmap of TXN_FACT. */
enum txn_reason txn_route_choose(uint32_t facts);
enum txn_route txn_route_of(enum txn_reason reason);

/* Returns the name of the reason's counter: "txn_", the route, "_" and the reason. */
const char *txn_reason_name(enum txn_reason reason);

#endif
