/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The internals of the lease client. All work is done by tasks. A task waits for one thing at a
 * time, and then continues with the step that it has named.
 *
 *   lease.c           runs the tasks
 *   lease_list.c      encodes a lease's list of keys, and adds to it
 *   lease_ops.c       grants, renews, revokes and inspects leases, and attaches keys
 *   lease_session.c   keeps one lease alive
 *   lease_queue.c     encodes, surveys and tidies the queue of a lock
 *   lease_lock.c      acquires and releases a lock
 *   lease_group.c     orders a session's requests for one name, and assigns their records
 *   lease_audit.c     deletes the waiter records that a loss of writes has brought back
 *   lease_observer.c  follows the holder of a lock
 *   lease_expirer.c   ends leases, on a node
 *   lease_check.c     asserts the invariants
 */
#ifndef CAIRN_DATAPLANE_CLIENT_LEASE_PRIV_H
#define CAIRN_DATAPLANE_CLIENT_LEASE_PRIV_H

#include <sys/queue.h>

#include "dataplane/client/core/lease/lease.h"
#include "dataplane/client/core/owners.h"
#include "replication/core/expiry/lease_record.h"

#define LEASE_NEVER	    UINT64_MAX
#define LEASE_DOUBLINGS_MAX 3u

struct lease_task;
typedef void lease_step(struct lease_task *t);
typedef enum status lease_decide(struct lease_task *t);

struct lease_buffer {
	uint8_t *data;
	uint32_t bytes;
};

TAILQ_HEAD(lease_tasks, lease_task);

/* Tells lease_check which larger structure a task starts. */
enum lease_task_kind {
	LEASE_TASK_OTHER,
	LEASE_TASK_OPERATION,
	LEASE_TASK_SESSION,
	LEASE_TASK_EXPIRER,
	LEASE_TASK_CHECK,
};

/* The first member of a larger structure, which lease_task_create allocates. */
struct lease_task {
	struct txn txn; /* first, so that the pointers convert */
	struct lease_client *client;
	enum lease_task_kind kind;
	LIST_ENTRY(lease_task) all;
	TAILQ_ENTRY(lease_task) link;
	struct lease_tasks *on; /* the list that `link` is on, or NULL */
	lease_step *next;
	lease_step *cleanup; /* optional; frees what the larger structure owns */
	lease_decide *decide;
	uint64_t due_ns;
	uint64_t deadline_ns; /* of requests and transactions; 0 for the core's timeout */

	/* The request, and the result of the request or transaction. */
	struct client_op op;
	uint8_t key[LEASE_KEY_BYTES]; /* see lease_op_record */
	enum status status;
	struct op_ts version;
	uint64_t number;
	uint64_t head; /* the first eight bytes of a value that was read, or 0 */

	/* The transaction. */
	struct lease_buffer keys; /* struct txn_key, then the names */
	uint32_t names_at;
	struct lease_buffer list; /* a copy of a lease's list */
	uint8_t txn_server;	  /* at which it has started */

	/* See lease_transact_listed. */
	lease_step *start, *finish;
	bool pruned;
	uint64_t prunes, awaits_prune; /* the lease whose list this task, or another one, prunes */

	/* Without a deadline, each transaction that runs out of time doubles the next timeout. */
	uint32_t doublings; /* up to LEASE_DOUBLINGS_MAX */
	uint8_t aborts;	    /* of the last transaction that ran out of time; see struct txn */
	bool uses_reserve;  /* for its transactions; the client must be unrestricted */

	struct watch *watch;
};

struct lease_client {
	struct lease_client_config config;
	uint64_t now_ns;
	uint64_t due_ns;   /* no sleeping task is due earlier */
	uint32_t requests; /* in flight */
	LIST_HEAD(, lease_task) all;
	struct lease_tasks ready, sleeping, unsent;
	struct lease_buffer new_list; /* valid until `decide` returns */
};

/* ---- lease.c --------------------------------------------------------------------------------- */

/* Returns a zeroed structure whose task runs `first` in the next poll, or NULL without memory. */
void *lease_task_create(struct lease_client *c, size_t bytes, lease_step *first);
void lease_task_end(struct lease_task *t);

/* Continues at due_ns, or earlier after lease_wake or an event of the task's watch. */
void lease_sleep(struct lease_task *t, uint64_t due_ns, lease_step *next);

/* Has no effect unless the task sleeps. */
void lease_wake(struct lease_task *t);

/* Sleeps before another attempt. */
void lease_retry(struct lease_task *t, lease_step *next);

/* Sends t->op, whose key and values must stay valid until `next`. */
void lease_request(struct lease_task *t, lease_step *next);

/* These build t->op. lease_op_key must come first, or else lease_op_record. It makes a GET. */
void lease_op_key(struct lease_task *t, const uint8_t *key, uint32_t key_bytes);
void lease_op_record(struct lease_task *t, enum lease_record kind, uint64_t id);
void lease_op_edit(struct lease_task *t, enum edit_guard guard, enum edit_change change);

/* Sends a renewal. Its status is NOT_FOUND if the lease has ended. */
void lease_renew(struct lease_task *t, uint64_t id, lease_step *next);

/*
 * lease_keys_begin makes space for the keys of a transaction, and the next two copy one each.
 * Without memory, they do nothing and lease_transact yields BUSY. `decide` is as in struct txn.
 */
void lease_keys_begin(struct lease_task *t, uint32_t count, uint32_t name_bytes);
void lease_keys_add(struct lease_task *t, const uint8_t *key, uint32_t key_bytes, uint8_t access);
void lease_keys_add_record(struct lease_task *t, enum lease_record kind, uint64_t id,
			   uint8_t access);
void lease_transact(struct lease_task *t, lease_decide *decide, lease_step *next);

/* Replaces the task's watch, which stays NULL on failure. */
void lease_watch(struct lease_task *t, const uint8_t *key, uint32_t key_bytes, uint8_t kind);
void lease_unwatch(struct lease_task *t);

/* Replaces the contents with `bytes` zeros. Returns false, leaving it empty, without memory. */
bool lease_buffer_reset(struct lease_buffer *b, uint32_t bytes);

static inline uint64_t lease_now(const struct lease_task *t)
{
	return t->client->now_ns;
}

static inline const struct client_core_config *lease_timers(const struct lease_task *t)
{
	return &t->client->config.core->config;
}

static inline bool lease_is_unknown(enum status status)
{
	return status == STATUS_UNKNOWN || status == STATUS_EVICTED;
}

static inline bool lease_may_retry(enum status status)
{
	return lease_is_unknown(status) || status == STATUS_BUSY || status == STATUS_NOT_SERVING;
}

/* ---- lease_list.c ---------------------------------------------------------------------------- */

/* A decoded list, whose names are consumed by lease_list_next. */
struct lease_list {
	uint64_t id, ttl_ms;
	uint32_t count, name_bytes; /* of the remaining names */
	const uint8_t *at;
};

/* Returns false, and an empty list, if the value is invalid. */
bool lease_list_decode(const uint8_t *value, uint32_t bytes, struct lease_list *ret);
bool lease_list_next(struct lease_list *l, struct cairn_bytes *ret_name);

/* Copies a list that a transaction has read to t->list. Returns OK, NOT_FOUND or BUSY. */
enum status lease_list_save(struct lease_task *t, const struct txn_key *k);

/* Begins a transaction whose first keys are those of t->list, with space for two records. */
void lease_list_keys(struct lease_task *t, uint8_t access);

/* Returns whether a transaction has found the key attached to the lease. */
static inline bool lease_is_attached(const struct txn_key *k, uint64_t id)
{
	return k->exists && k->ttl_ms == lease_mark(id);
}

/* Makes the transaction create the list `k`. Returns OK or BUSY. */
enum status lease_list_create(struct lease_task *t, struct txn_key *k, uint64_t id,
			      uint64_t ttl_ms);

/*
 * A transaction that attaches keys ends with the lease's timer and list, which lease_keys_add_lease
 * adds. Its `decide` sets the other writes, with EDIT_AT for those that attach, and then calls
 * lease_attach. That returns OK, NOT_FOUND, TOO_LARGE or BUSY. Unless `is_obsolete` is NULL, it
 * drops the names for which that returns true. It then writes the list even if it has not changed,
 * which aborts any concurrent transaction that has found the attached keys obsolete.
 *
 * Both records are TXN_COMMON, so the coordinator commits concurrent changes of a lease together.
 */
typedef bool lease_name_test(struct lease_task *t, struct cairn_bytes name);
void lease_keys_add_lease(struct lease_task *t, uint64_t id);
enum status lease_attach(struct lease_task *t, uint64_t id, lease_name_test *is_obsolete);

/*
 * Runs such a transaction, whose keys `start` has declared. If the list is full, it removes the
 * keys that are no longer attached, and calls `start` once more. Concurrent tasks share that work.
 */
void lease_transact_listed(struct lease_task *t, lease_step *start, lease_decide *decide,
			   lease_step *next);

/* ---- lease_ops.c ----------------------------------------------------------------------------- */

/* Makes one attempt with a new ID. After OK, t->number is the ID. CONFLICT needs another one. */
void lease_grant(struct lease_task *t, uint64_t ttl_ms, lease_step *next);

#endif
