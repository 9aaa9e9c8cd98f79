/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Sessions, locks and observers without I/O. They advance in lease_client_poll, which must follow
 * every call that starts or ends something. cairn_lease.h states the guarantees.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_LEASE_SESSION_H
#define CAIRN_DATAPLANE_CLIENT_LEASE_SESSION_H

#include "dataplane/client/core/lease/lease.h"

struct lease_session;
struct lease_lock;
struct lease_observer;

/* Returns NULL if memory is exhausted. lease_client_destroy frees every session. */
struct lease_session *lease_session_create(struct lease_client *c, uint64_t ttl_ns);

/* Requests the lease, as the first lock also does. */
void lease_session_start(struct lease_session *s);

/* Returns OK and sets *ret_id, NOT_SERVING before the grant, or the reason why it has ended. */
enum status lease_session_status(const struct lease_session *s, uint64_t *ret_id);

/* Returns the time until which the lease certainly lasts, or 0. */
uint64_t lease_session_until_ns(const struct lease_session *s);

/* Revokes the lease once its locks, which must all be closed, are released. */
void lease_session_close(struct lease_session *s);
bool lease_session_is_closed(const struct lease_session *s);

/* Frees a session that is closed. */
void lease_session_free(struct lease_session *s);

/* Returns NULL if memory is exhausted. The sizes must be within the limits of cairn_lease.h. */
struct lease_lock *lease_lock_start(struct lease_session *s, struct cairn_bytes name,
				    struct cairn_bytes value, bool only_try);

struct lease_lock_report {
	enum cairn_lock_state stage;
	enum status status; /* while WAITING: BUSY once the request has been queued */
	uint64_t token;
	uint64_t until_ns; /* HELD: when the lock is lost without another renewal */
	bool is_released;  /* the request blocks no other client, now or later */
};

/* Evaluates the lock at now_ns. Once it has reported ENDED, it always does. */
struct lease_lock_report lease_lock_report(struct lease_lock *l, uint64_t now_ns);

/*
 * Returns the result of cairn_lock_wait. A request that waits is BUSY only if it is known to be
 * behind another, and the cluster still responds. Otherwise it is NOT_SERVING.
 */
enum status lease_lock_status(struct lease_lock *l, uint64_t now_ns);

/* Calls `changed` whenever `stage` or `is_released` changes, until the lock is closed. */
void lease_lock_listen(struct lease_lock *l, void (*changed)(void *context), void *context);

/* Both end the request and release it. After lease_lock_close, the lock frees itself. */
void lease_lock_cancel(struct lease_lock *l);
void lease_lock_close(struct lease_lock *l);

struct lease_observer_report {
	enum status status; /* NOT_SERVING until the first result; any other failure is final */
	uint64_t changes;   /* of `leader`, including the first result */
	struct cairn_leader leader;
};

/* Returns NULL if memory is exhausted. The report stays valid until lease_observer_close. */
struct lease_observer *lease_observer_start(struct lease_client *c, struct cairn_bytes name);
const struct lease_observer_report *lease_observer_report(const struct lease_observer *o);
void lease_observer_close(struct lease_observer *o);

#endif
