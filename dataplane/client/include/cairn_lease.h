/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn_lease.h: leases, and the locks and elections that are built on them.
 *
 *     cairn_session_open(&options, 0, &session);
 *     cairn_lock_acquire(session, cairn_text("jobs/leader"), cairn_text("host-a"), CAIRN_NEVER,
 *                        &lock);
 *     while (cairn_lock_held(lock))
 *             do_work(cairn_lock_token(lock));
 */
#ifndef CAIRN_LEASE_H
#define CAIRN_LEASE_H

#include "cairn.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- leases ---------------------------------------------------------------------------------- */

/*
 * A lease ends when it is revoked, or has not been renewed for its TTL. The cluster then deletes
 * its attached keys atomically. The TTL starts during the call that grants or renews the lease, and
 * starts again after the cluster has been unable to accept renewals.
 *
 * A key stays attached until it is deleted, overwritten without the lease, attached to another
 * lease, or has its TTL set or removed. An increment keeps it attached. It reports no TTL, but has
 * the size limits of a key with one.
 *
 * A lease ID is never 0, and its text form is 16 hexadecimal digits. A lease belongs to the
 * credential that granted it, which needs write permission for some prefix.
 */
#define CAIRN_LEASE_TTL_MIN_NS 1000000000ull
#define CAIRN_LEASE_TTL_MAX_NS 31536000000000000ull /* 365 days */
#define CAIRN_LEASE_KEYS_MAX   CAIRN_TXN_KEYS_MAX   /* attached to one lease */

/* As the ttl_ns of a PUT or EXPIRE in cairn_lease_txn, attaches the key to the lease. */
#define CAIRN_ATTACH UINT64_MAX

/* The kind of a result of cairn_submit_lease. */
#define CAIRN_LEASE ((enum cairn_kind)12)

/* Release it with cairn_lease_info_free. */
struct cairn_lease_info {
	uint64_t id;
	uint64_t ttl_ns;
	uint64_t remaining_ns;	  /* the lease may last longer, for example after an outage */
	struct cairn_bytes *keys; /* attached keys, each followed by a NUL that is not counted */
	size_t key_count;
	size_t lock_count; /* locks and elections that the lease holds or waits for */
};

/*
 * These calls block for at most the handle's timeout. They return NOT_FOUND if the lease has ended
 * or never existed, and DENIED if it belongs to another credential.
 *
 * - cairn_lease_grant creates a lease. It returns BAD_REQUEST if the TTL is out of range. It never
 *   returns UNKNOWN.
 * - cairn_lease_renew restarts the TTL with one write. After UNKNOWN, call it again.
 * - cairn_lease_revoke ends the lease and returns when its keys are deleted. If the lease holds a
 *   lock, that takes until the holder releases it or one TTL has passed. After UNKNOWN, the call
 *   may be repeated.
 * - cairn_lease_inspect fills *info, which is empty after a failure.
 * - cairn_lease_list returns the sorted IDs of the leases that the credential may inspect. Release
 *   *ret_ids with free().
 * - cairn_lease_put is cairn_put, and attaches the key. It sets the status, version and node.
 * - cairn_lease_txn is cairn_txn, and attaches the keys whose operations have CAIRN_ATTACH.
 *
 * The last two change nothing if the lease has ended. They return TOO_LARGE if the lease would have
 * more than CAIRN_LEASE_KEYS_MAX keys. Once that many different keys have been attached over time,
 * attaching another needs read permission for them, as cairn_lease_inspect always does.
 */
enum cairn_status cairn_lease_grant(struct cairn *c, uint64_t ttl_ns, uint64_t *ret_id);
enum cairn_status cairn_lease_renew(struct cairn *c, uint64_t id);
enum cairn_status cairn_lease_revoke(struct cairn *c, uint64_t id);
enum cairn_status cairn_lease_inspect(struct cairn *c, uint64_t id, struct cairn_lease_info *info);
enum cairn_status cairn_lease_list(struct cairn *c, uint64_t **ret_ids, size_t *ret_count);
enum cairn_status cairn_lease_put(struct cairn *c, uint64_t id, struct cairn_bytes key,
				  struct cairn_bytes value, struct cairn_result *result);
enum cairn_status cairn_lease_txn(struct cairn *c, uint64_t id,
				  const struct cairn_txn_request *request,
				  struct cairn_txn_result *result);

/* Frees the keys. It may be called after any status, and repeatedly. */
void cairn_lease_info_free(struct cairn_lease_info *info);

enum cairn_lease_kind {
	CAIRN_LEASE_GRANT = 1,
	CAIRN_LEASE_RENEW = 2,
	CAIRN_LEASE_REVOKE = 3,
	CAIRN_LEASE_INSPECT = 4,
	CAIRN_LEASE_TXN = 5,
};

/* Zero-initialise it. Submitting copies the request. */
struct cairn_lease_op {
	enum cairn_lease_kind kind;
	uint64_t id;	     /* all but GRANT */
	uint64_t ttl_ns;     /* GRANT */
	uint64_t timeout_ns; /* 0 uses the timeout of `request`, or else of the handle */
	uint64_t tag;
	struct cairn_lease_info *info;		 /* INSPECT */
	const struct cairn_txn_request *request; /* TXN */
	struct cairn_txn_result *result;	 /* TXN */
	uint64_t zeros[4];			 /* reserved */
};

/*
 * The asynchronous form, which counts as one operation. After CAIRN_OK, the library owns op->info
 * and op->result until cairn_poll returns a result of kind CAIRN_LEASE with the tag, or until
 * cairn_close. The `number` of a successful GRANT is the ID, converted to int64_t.
 */
enum cairn_status cairn_submit_lease(struct cairn *c, const struct cairn_lease_op *op);

/* ---- sessions -------------------------------------------------------------------------------- */

/*
 * A session has its own handle and thread, and one lease that it renews three times per TTL. It
 * retries after failures and unknown outcomes for as long as the lease exists. The thread blocks
 * all signals and calls no application code.
 *
 * Any thread may call the functions of a session, its locks and its observers, also concurrently.
 * The exceptions free an object, and must be its last call: cairn_session_close, cairn_lock_release
 * and cairn_observer_close. Free a session's locks and observers before the session. Signals do not
 * interrupt a wait. A forked child must not use the session, and does not keep its lease alive.
 *
 * Every timeout may be 0 or CAIRN_NEVER. A descriptor belongs to its object, so do not read or
 * close it. A function that returns one returns a negative errno if it cannot be created.
 */
struct cairn_session;

#define CAIRN_SESSION_TTL_NS 10000000000ull /* the default */

/*
 * Creates a session without waiting for the cluster, and returns like cairn_connect. ttl_ns 0
 * selects the default, and a TTL that is out of range yields -EINVAL. The lease is granted when it
 * is first needed, so a session that only observes needs no write permission.
 */
int cairn_session_open(const struct cairn_options *options, uint64_t ttl_ns,
		       struct cairn_session **ret);

/*
 * Waits for the session's lease and sets *ret_id, with which any handle can attach keys. Returns
 * NOT_SERVING after the timeout, and NOT_FOUND once the lease has ended. That result is final, as
 * are DENIED, NO_SPACE and OLD_RELEASE: open a new session.
 *
 * cairn_session_fd requests the lease too. Its descriptor is readable while cairn_session_lease has
 * a result that it has not yet returned: once for the grant, and once for the end.
 */
enum cairn_status cairn_session_lease(struct cairn_session *s, uint64_t timeout_ns,
				      uint64_t *ret_id);
int cairn_session_fd(struct cairn_session *s);

/*
 * Those two report the end only when the cluster is reachable. This one reads the clock, and
 * returns how long the lease certainly lasts unless it is revoked. It returns 0 before the grant,
 * and once 90% of the TTL has passed since the last successful renewal was sent. A later renewal
 * may still succeed, for example after an outage.
 */
uint64_t cairn_session_remaining_ns(struct cairn_session *s);

/*
 * Revokes the lease and frees the session, which may be NULL. It waits for at most the handle's
 * timeout or the TTL, whichever is less. If the revocation fails, the lease expires.
 */
void cairn_session_close(struct cairn_session *s);

/* ---- locks and elections --------------------------------------------------------------------- */

/*
 * A lock is granted in the order of the requests. An election is a lock whose value describes the
 * candidate. Names are separate from keys, but need the same permissions as a key of that name:
 * read and write to acquire, and read to observe. Locks are not reentrant: a second request of one
 * session waits like any other. Each request counts as one key of the session's lease, so requests
 * beyond CAIRN_LEASE_KEYS_MAX fail with TOO_LARGE.
 *
 * A holder has lost the lock when 90% of the TTL has passed since it sent its last successful
 * renewal, including any time for which it was stopped or suspended. No other client can acquire
 * the lock before the full TTL has passed. A thread can still be paused right after a check, so
 * pass the fencing token to the protected resource, which must reject tokens below the highest that
 * it has seen. The tokens of one name increase strictly with each holder.
 */
struct cairn_lock;

#define CAIRN_LOCK_NAME_BYTES_MAX  448u
#define CAIRN_LOCK_VALUE_BYTES_MAX 512u
#define CAIRN_LOCK_WAITERS_MAX	   1024u /* per name; further requests wait for a place */

#define CAIRN_LOCK_TRY 0x1u /* fail with CONFLICT instead of waiting for another client */

/* A request moves only forward through these states. It may skip HELD. */
enum cairn_lock_state {
	CAIRN_LOCK_WAITING = 0,
	CAIRN_LOCK_HELD = 1,
	CAIRN_LOCK_ENDED = 2, /* lost, failed or cancelled; cairn_lock_wait returns the reason */
};

/*
 * Requests the lock and waits for it. Sets *ret only on CAIRN_OK. A timeout of 0 means
 * CAIRN_LOCK_TRY, with the handle's timeout. Fails like cairn_lock_start and cairn_lock_wait.
 */
enum cairn_status cairn_lock_acquire(struct cairn_session *s, struct cairn_bytes name,
				     struct cairn_bytes value, uint64_t timeout_ns,
				     struct cairn_lock **ret);

/*
 * Requests the lock without waiting. Returns CAIRN_OK, BAD_REQUEST for an empty name or unknown
 * flags, TOO_LARGE for a long name or value, or BUSY if memory is exhausted.
 */
enum cairn_status cairn_lock_start(struct cairn_session *s, struct cairn_bytes name,
				   struct cairn_bytes value, uint32_t flags,
				   struct cairn_lock **ret);

/*
 * Waits while the state is WAITING, and returns CAIRN_OK if it is HELD. After the timeout, the
 * request keeps its place:
 *
 *   BUSY         the request is queued behind another
 *   NOT_SERVING  the cluster has not accepted the request yet, or has stopped responding, so
 *                the lock may be free
 *
 * Any other result means that the state is ENDED:
 *
 *   NOT_FOUND    the lock was lost, the session's lease has ended, or the request was cancelled
 *   CONFLICT     with CAIRN_LOCK_TRY: another request holds the lock or waits for it
 *   DENIED, NO_SPACE, TOO_LARGE, OLD_RELEASE
 */
enum cairn_status cairn_lock_wait(struct cairn_lock *lock, uint64_t timeout_ns);

/* Waits until the state is ENDED and returns nonzero, or returns 0 after the timeout. */
int cairn_lock_wait_ended(struct cairn_lock *lock, uint64_t timeout_ns);

/*
 * cairn_lock_poll returns the state. The descriptor is readable while the state differs from the
 * one that cairn_lock_poll last returned, which is initially WAITING.
 */
enum cairn_lock_state cairn_lock_poll(struct cairn_lock *lock);
int cairn_lock_fd(struct cairn_lock *lock);

/*
 * These do not wait for the network. cairn_lock_held returns nonzero if the state is HELD.
 * cairn_lock_remaining_ns returns how long it stays so without another renewal, or 0.
 * cairn_lock_token returns the fencing token, which is below 2^63, or 0 if it was never HELD.
 */
int cairn_lock_held(struct cairn_lock *lock);
uint64_t cairn_lock_remaining_ns(struct cairn_lock *lock);
uint64_t cairn_lock_token(struct cairn_lock *lock);

/*
 * cairn_lock_cancel makes the state ENDED, which ends all waits, and releases the lock or the place
 * in the queue in the background. It may be repeated.
 *
 * cairn_lock_release does the same and frees the lock, which may be NULL. Call it in every state:
 * a lost lock may stay unavailable to others until then. It returns CAIRN_OK when the cluster has
 * confirmed the release. After the timeout it returns UNKNOWN, and the session keeps trying.
 */
void cairn_lock_cancel(struct cairn_lock *lock);
enum cairn_status cairn_lock_release(struct cairn_lock *lock, uint64_t timeout_ns);

/* ---- observers ------------------------------------------------------------------------------- */

struct cairn_observer;

/* The holder of a lock, or leader of an election. All fields are 0 if there is none. */
struct cairn_leader {
	uint64_t token;
	uint64_t lease;
	uint32_t value_bytes;
	uint8_t value[CAIRN_LOCK_VALUE_BYTES_MAX + 1]; /* followed by a NUL that is not counted */
};

/*
 * cairn_observe starts to follow a name, and fails like cairn_lock_start. cairn_observer_next
 * returns CAIRN_OK with the current leader, and then once after each change. Leaders appear in
 * order, but some may be skipped. Its other results are:
 *
 *   BUSY       nothing has changed before the timeout
 *   NOT_FOUND  cairn_observer_cancel was called; final
 *   DENIED     the credential may not read the name; final
 *
 * The descriptor is readable while cairn_observer_next would not wait. cairn_observer_close frees
 * the observer, which may be NULL.
 */
enum cairn_status cairn_observe(struct cairn_session *s, struct cairn_bytes name,
				struct cairn_observer **ret);
enum cairn_status cairn_observer_next(struct cairn_observer *o, uint64_t timeout_ns,
				      struct cairn_leader *ret);
int cairn_observer_fd(struct cairn_observer *o);
void cairn_observer_cancel(struct cairn_observer *o);
void cairn_observer_close(struct cairn_observer *o);

/* Gets the leader once. Returns NOT_FOUND if there is none, and NOT_SERVING after the timeout. */
enum cairn_status cairn_leader_get(struct cairn_session *s, struct cairn_bytes name,
				   uint64_t timeout_ns, struct cairn_leader *ret);

#ifdef __cplusplus
}
#endif

#endif
