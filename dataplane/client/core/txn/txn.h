/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The transaction coordinator and resolver (docs/design/transactions.md). They run on a client
 * core and, like it, perform no I/O and read no clock. They do allocate memory.
 *
 * The caller declares the keys. The coordinator reads them, calls `decide`, and commits the writes
 * that `decide` has set. It retries after conflicts until the timeout. txn_route.h lists the ways
 * of doing so. Transactions that would conflict with each other wait in the coordinator, in order
 * of arrival, and are committed together where possible.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_TXN_H
#define CAIRN_DATAPLANE_CLIENT_TXN_H

#include "dataplane/client/core/core.h"
#include "dataplane/client/core/txn/txn_route.h"
#include "replication/core/txn/lock.h"
#include "replication/core/txn/program.h"

#define TXN_KEYS_MAX  1024u
#define TXN_BYTES_MAX BODY_BYTES_MAX /* total size of the values written */

/* The limits of a transaction with `is_bulk`, if the cluster has the space. */
#define TXN_BULK_KEYS_MAX  100000u
#define TXN_BULK_BYTES_MAX (LOCK_VALUE_RECORDS_MAX * BODY_BYTES_MAX)

/* How a transaction uses a key. */
#define TXN_STAT  0x01u /* reads whether it exists, its version and its TTL */
#define TXN_READ  0x02u /* reads those and the value */
#define TXN_WRITE 0x04u /* may write it */
/* Unrelated transactions use it too, and this one ignores its `version` and `written`. */
#define TXN_COMMON 0x08u

enum txn_change {
	TXN_UNCHANGED,
	TXN_PUT,
	TXN_DELETE,
	TXN_TOUCH, /* applies `timing` and creates a new version; no effect on an absent key */
};

struct txn_write {
	uint8_t change; /* enum txn_change */
	uint8_t timing; /* enum edit_timing; any but EDIT_CLEAR limits sizes as for an EDIT */
	uint32_t value_bytes;
	const uint8_t *value; /* copied when `decide` returns */
	uint64_t ms;	      /* argument of `timing` */
};

struct txn_key {
	/* Set by the caller. */
	const uint8_t *key;
	uint16_t key_bytes;
	uint8_t access; /* TXN_STAT, TXN_READ, TXN_WRITE, TXN_COMMON */

	/* The state before the transaction. `value` is valid only during `decide`. */
	bool exists;
	bool is_tentative; /* as in struct txn, for this key */
	uint32_t value_bytes;
	const uint8_t *value;
	struct op_ts version;	/* {0, 0} if the key is absent */
	uint64_t ttl_ms;	/* 0 if the key has no TTL; may be a mark (lease_record.h) */
	struct absence absence; /* from the latest read; zeros if it proved none */

	struct txn_write write; /* zeroed before `decide`, which sets it */
	bool was_put;		/* set with TXN_DELETE if that stands for a put and a delete */
	struct op_ts written;	/* after a commit: the new version, or {0, 0} if it is unknown */
};

struct txn;

/* What the sequencer reports about the code that it has run. */
struct txn_verdict {
	bool succeeded;		/* all comparisons held */
	struct op_ts version;	/* of every key that it wrote */
	const uint8_t *details; /* see program_get_detail */
	uint32_t details_bytes;
};

/* The equivalent of `decide` as statements, which the sequencer can evaluate without a read. */
struct txn_code {
	/* Gets a statement: first the comparisons, then both branches. Its key indexes t->keys. */
	void (*statement)(const struct txn *t, uint32_t index, struct program_statement *ret);
	/* Called instead of `decide`. Returns the transaction's status, and sets `written`. */
	enum status (*accept)(struct txn *t, const struct txn_verdict *verdict);
};

/* The caller owns this structure and its keys, and must keep them until `done`. */
struct txn {
	struct txn_key *keys;	 /* distinct, in any order */
	uint32_t key_count;	 /* 1..TXN_KEYS_MAX */
	uint64_t timeout_ns;	 /* 0 uses the core's timeout */
	uint64_t lock_wait_ns;	 /* if not 0, a lock conflict after this time ends as BUSY */
	uint64_t extension_ns;	 /* added to a nonzero timeout_ns after a lock conflict */
	uint64_t read_bytes_max; /* limit on the total size of the values read, or 0 for none */
	uint32_t record_bytes;	 /* txn_record_bytes of the writes if known in advance, or 0 */
	/*
	 * Called with a consistent state of the keys, once for each attempt that gets this far.
	 * Only the last call counts. Any result but STATUS_OK ends the transaction with that status
	 * and without writes. It must not call the coordinator.
	 */
	enum status (*decide)(struct txn *t);
	bool has_lease;	     /* two records of a lease do not count against TXN_KEYS_MAX */
	bool is_bulk;	     /* it may have up to TXN_BULK_KEYS_MAX keys */
	bool decides_first;  /* it takes locks only after `decide` has accepted a snapshot */
	bool uses_reserve;   /* it enlarges no key, and runs in a full cluster too; see reserve.h */
	bool wants_hold;     /* a conflict is likely, so the first read is made under a hold */
	bool skips_versions; /* `written` may stay zero, and a tentative version means nothing */
	bool proves_absence; /* `absence` must hold until the commit, so writes take locks */
	bool reports_undecided; /* an undecided key ends it at once, instead of at its timeout */
	/*
	 * Set before `decide`: the state includes writes that are committed together with this
	 * transaction's. It has existed only if this is the last call, and the result is STATUS_OK.
	 */
	bool is_tentative;
	/*
	 * If `decide` sets keeps_hold and fails, `hold` receives the transaction's hold, or 0. A
	 * transaction that starts with it, and with wants_hold, does not wait for another turn.
	 */
	bool keeps_hold;
	uint64_t hold;
	const struct txn_code *code; /* optional */
	uint16_t statement_count, else_count;
	uint8_t earlier_aborts; /* `aborts` of the transaction that this one repeats, or 0 */

	/*
	 * The result. STATUS_UNKNOWN means that all writes take effect or none, possibly later.
	 * After any other failure, nothing has changed.
	 */
	enum status status;
	uint8_t node;	    /* STATUS_OLD_RELEASE: the node to upgrade */
	uint8_t aborts;	    /* by resolvers, with earlier_aborts; each doubles the lock timeout */
	bool is_undecided;  /* a read has met an undecided key (client_is_undecided) */
	uint32_t conflicts; /* rounds in which a lock was refused or a hold was needed */
};

/* Returns the size of the keys' or the values' records, whichever is larger, for these totals. */
uint32_t txn_record_bytes(uint32_t writes, uint32_t key_bytes, uint32_t value_bytes);

/* Reports the end of a transaction. */
typedef void txn_done(void *context, struct txn *t, uint64_t tag);

struct txn_client_config {
	struct client_core *core;
	uint32_t ops_max;     /* operations of the core that are reserved for transactions */
	uint32_t split_bytes; /* larger sets of values get their own record; 0 for the default */
	uint32_t list_items;  /* for tests: more writes than this go into lists of that length */
	bool sequenced;	      /* use the cluster's sequencer if it has one */
	uint64_t (*unix_ms)(
		void);	/* optional; for the TTL of a write that is read from its record */
	txn_done *done; /* called only by txn_client_poll and txn_client_destroy */
	void *context;
};

struct txn_client;

/* Returns NULL if memory is exhausted. */
struct txn_client *txn_client_create(const struct txn_client_config *config);

/* Abandons all transactions, which end with STATUS_UNKNOWN. The core must not be used again. */
void txn_client_destroy(struct txn_client *c);

/*
 * Starts a transaction, whose requests go to `server` first. After STATUS_OK, `done` follows
 * exactly once. STATUS_BAD_REQUEST, STATUS_TOO_LARGE and STATUS_BUSY (no memory) start nothing.
 */
enum status txn_start(struct txn_client *c, struct txn *t, uint64_t tag, uint8_t server,
		      uint64_t now_ns);

/*
 * Starts to resolve a lock: completes its transaction if it
 * has committed, and aborts it otherwise. Resolution may fail or be skipped under load, so report a
 * lasting lock again.
 */
void txn_resolve(struct txn_client *c, const struct abandoned_lock *lock, uint8_t server,
		 uint64_t now_ns);

/* Processes completed requests and submits new ones. Call it before client_core_output. */
void txn_client_poll(struct txn_client *c, uint64_t now_ns);

/* Asserts the coordinator's invariants. Tests call it directly after txn_client_poll. */
void txn_client_check(const struct txn_client *c);

/* Returns false if a transaction that starts now would go straight to locks. */
bool txn_client_is_sequenced(const struct txn_client *c);

/* Returns whether all work has ended, including the cleanup after `done`. */
bool txn_client_is_idle(const struct txn_client *c);

/* Returns how many transactions have taken a route for this reason. `c` may be NULL. */
uint64_t txn_client_routed(const struct txn_client *c, enum txn_reason reason);

/* Returns the number of locks that txn_resolve has removed. */
uint64_t txn_client_resolved(const struct txn_client *c);

#endif
