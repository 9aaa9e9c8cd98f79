/* SPDX-License-Identifier: Apache-2.0 */
/* The internals of a bridge (cairn_bridge.h). Unless noted, the bridge's thread owns everything. */
#ifndef CAIRN_DATAPLANE_CLIENT_BRIDGE_BRIDGE_PRIV_H
#define CAIRN_DATAPLANE_CLIENT_BRIDGE_BRIDGE_PRIV_H

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/queue.h>
#include <sys/types.h>

#include "dataplane/client/core/lease/lease_session.h"
#include "dataplane/client/include/cairn_bridge.h"

#define BRIDGE_RUNNING_MAX    256u  /* reads, writes and transactions in flight */
#define BRIDGE_OPERATIONS_MAX 1024u /* those, and the waits of streams */
#define BRIDGE_BUCKETS	      256u
#define BRIDGE_BATCH_BYTES    65536u /* a response to NEXT takes no further item at this size */
#define BRIDGE_SCANNERS	      4u     /* for scans, and as many for counts and lists */

/* A message or part, with pointers into the request that contains it. */
struct bridge_part {
	struct cairn_message header;
	struct cairn_bytes key, value, parts;
};

/* A request and its response. One list, scanner or stream owns it at a time. */
struct bridge_call {
	TAILQ_ENTRY(bridge_call) link;
	struct bridge_part request;
	uint64_t submitted_ns;
	/* Continues the call when its operation has ended. */
	void (*resume)(struct cairn_bridge *b, struct bridge_call *call,
		       const struct cairn_result *result);
	struct cairn_message response;
	uint8_t *body; /* the rest of the response, or the buffer for a large value */
	size_t body_capacity;
	bool out_of_memory; /* the response is incomplete */
	bool limited;	    /* counts towards BRIDGE_RUNNING_MAX */
	struct cairn_txn_result txn;
	struct cairn_lease_info info;
	uint8_t data[];
};

TAILQ_HEAD(bridge_calls, bridge_call);

struct bridge_scan;

/* A handle for blocking calls, which run one at a time, each on a short-lived thread. */
struct bridge_scanner {
	struct cairn_bridge *bridge;
	struct cairn *c;	     /* NULL until it is needed; that thread owns it */
	struct bridge_scan *running; /* or NULL */
	TAILQ_HEAD(, bridge_scan) queued;
	uint32_t user_count;
	SLIST_ENTRY(bridge_scanner) link; /* in `worked` */
};

SLIST_HEAD(bridge_scanners, bridge_scanner);

/*
 * A member of each session, lock and observer. `examine` runs whenever their handle has been
 * polled, and at the deadline. It may remove its own monitor, and add others.
 */
struct bridge_monitor;
typedef void bridge_examine(struct cairn_bridge *b, struct bridge_monitor *m, uint64_t now_ns);

struct bridge_monitor {
	LIST_ENTRY(bridge_monitor) link;
	bridge_examine *examine;
	uint64_t deadline_ns; /* or CAIRN_NEVER; cairn_bridge_close waits while there is one */
};

#define BRIDGE_OWNER(m, type) ((type *)(void *)((char *)(m)-offsetof(type, monitor)))

struct bridge_stream;
struct bridge_session;

struct bridge_stream_type {
	/* Responds to NEXT, now or later. */
	void (*next)(struct cairn_bridge *b, struct bridge_stream *s, struct bridge_call *call);
	/* Frees the stream, which is already unlisted. Responds to `call` unless that is NULL. */
	void (*close)(struct cairn_bridge *b, struct bridge_stream *s, struct bridge_call *call);
	/* Responds to SYNC, now or later. May be NULL. */
	void (*sync)(struct cairn_bridge *b, struct bridge_stream *s, struct bridge_call *call);
	bool can_recover; /* a renewal counts even after cairn_bridge_held_ns has returned 0 */
};

/* The first member of each kind of stream. */
struct bridge_stream {
	LIST_ENTRY(bridge_stream) link;
	const struct bridge_stream_type *type;
	uint64_t tag;
	struct bridge_call *waiting; /* a NEXT that waits for a monitor, or NULL */
	uint64_t until_ns; /* see bridge_stream_publish; changed under the bridge's mutex */
	bool has_lapsed;   /* protected by that mutex */
};

struct cairn_bridge {
	/* Constant, and readable by all threads. */
	char *endpoints, *credential;
	bool credential_is_local;
	uint64_t timeout_ns;
	int wake_fd, ready_fd; /* eventfds for the bridge's thread and for the collector */
	pid_t pid;

	_Atomic uint64_t cluster; /* of the first handle, or 0; all further handles join it */

	pthread_mutex_t mutex; /* protects this group */
	struct bridge_calls submitted, ready;
	struct bridge_scanners worked; /* whose threads have finished */
	bool sleeping;		       /* the next submitter must signal wake_fd */
	sem_t *closed;		       /* set by cairn_bridge_close, which waits for it */
	/* The bridge's thread changes these, and may read them without the mutex. */
	LIST_HEAD(, bridge_stream) streams[BRIDGE_BUCKETS];

	struct cairn *c;
	struct bridge_calls queued;   /* waiting until fewer than BRIDGE_RUNNING_MAX are running */
	struct bridge_calls awaiting; /* waiting for a result from the handle */
	struct bridge_calls finished; /* about to move to `ready` */
	uint32_t running_count;
	uint32_t watch_count;
	bool is_closing;

	struct bridge_scanner scanners[2 * BRIDGE_SCANNERS];
	uint32_t scanning_count; /* scanners that have a thread */

	struct cairn *leases; /* the handle of the monitors; NULL until it is needed */
	bool leases_have_input;
	uint64_t monitors_due_ns;
	LIST_HEAD(, bridge_monitor) monitors;
	LIST_HEAD(, bridge_session) sessions; /* those that new locks may share */
};

/* ---- bridge.c ---- */

/* Creates another handle with the bridge's options. Any thread may call it. */
int bridge_connect(const struct cairn_bridge *b, uint32_t operations_max, char *error,
		   struct cairn **ret);

/* Returns the status with which a request fails after this negative errno. */
enum cairn_status bridge_status_of(int error);

/* Starts a detached thread that receives no signals. Returns 0 or a negative errno. */
int bridge_spawn(void *(*function)(void *), void *argument);

/* The last call of a scanner's thread. The bridge's thread then calls bridge_scanner_finish. */
void bridge_scanner_return(struct bridge_scanner *scanner);

/* Returns the time that the call has left. It is at least 1, because 0 selects the default. */
uint64_t bridge_time_left_ns(const struct cairn_bridge *b, const struct bridge_call *call);

/* Completes the call. */
void bridge_respond(struct cairn_bridge *b, struct bridge_call *call, enum cairn_status status);

/* Complete a call that has failed for a local reason. `text` may be empty. */
void bridge_fail(struct cairn_bridge *b, struct bridge_call *call, enum cairn_status status,
		 const char *text);
void bridge_fail_memory(struct cairn_bridge *b, struct bridge_call *call);

/*
 * Takes the status of submitting an operation with the tag bridge_tag(call). After CAIRN_OK,
 * call->resume will receive the result. Any other status becomes the response.
 */
void bridge_await(struct cairn_bridge *b, struct bridge_call *call, enum cairn_status status);

static inline uint64_t bridge_tag(const struct bridge_call *call)
{
	return (uintptr_t)call;
}

/* ---- bridge_stream.c ---- */

/* Lists the stream under the tag of the call that opens it. */
void bridge_stream_add(struct cairn_bridge *b, struct bridge_stream *s,
		       const struct bridge_stream_type *type, const struct bridge_call *call);

/* Returns the open stream with this tag, or NULL. A `type` other than NULL must match. */
struct bridge_stream *bridge_stream_find(struct cairn_bridge *b, uint64_t tag,
					 const struct bridge_stream_type *type);

/* Completes s->waiting. */
void bridge_stream_respond(struct cairn_bridge *b, struct bridge_stream *s,
			   enum cairn_status status);

/*
 * Sets the time until which cairn_bridge_held_ns reports a lock or lease as held, or 0. Returns
 * false for 0, and if the application has already been told that the lock is lost.
 */
bool bridge_stream_publish(struct cairn_bridge *b, struct bridge_stream *s, uint64_t until_ns);

void bridge_streams_close(struct cairn_bridge *b);

/* ---- bridge_monitor.c ---- */

/* Returns the client for sessions, locks and observers, or responds with the error and NULL. */
struct lease_client *bridge_leases(struct cairn_bridge *b, struct bridge_call *call);

/* Lists a monitor without a deadline, and calls bridge_monitors_wake. */
void bridge_monitor_add(struct cairn_bridge *b, struct bridge_monitor *m, bridge_examine *examine);

/* Call this after starting or ending something on the lease client, or setting a deadline. */
void bridge_monitors_wake(struct cairn_bridge *b);

/* Polls the handle and examines the monitors, if there is input or a timer is due. */
void bridge_monitors_poll(struct cairn_bridge *b);
uint64_t bridge_monitors_sleep_ns(const struct cairn_bridge *b);
bool bridge_monitors_have_deadline(const struct cairn_bridge *b);

/* ---- bridge_session.c ---- */

/* A lease that is renewed automatically. Either it is a stream, or its locks keep it open. */
struct bridge_session {
	struct bridge_stream stream;
	struct bridge_monitor monitor;
	LIST_ENTRY(bridge_session) link;
	struct lease_session *session;
	uint64_t ttl_ns;
	uint32_t user_count;
	bool shared;		    /* it is in b->sessions */
	bool granted;		    /* a response has reported the lease */
	struct bridge_call *closer; /* waits for the revocation; or NULL */
};

/*
 * Takes a reference to a shared session with this TTL, and opens one if all are full or have ended.
 * On failure, responds to the call and returns NULL.
 */
struct bridge_session *bridge_session_share(struct cairn_bridge *b, struct bridge_call *call,
					    uint64_t ttl_ns);
void bridge_session_release(struct cairn_bridge *b, struct bridge_session *s);

/* Stops sharing the other idle sessions or, if `kept` is NULL, all sessions. */
void bridge_sessions_trim(struct cairn_bridge *b, const struct bridge_session *kept);

/* Frees the sessions whose revocations have missed their deadlines. No other monitor may remain. */
void bridge_sessions_free(struct cairn_bridge *b);

/* ---- bridge_lock.c ---- */

/* Returns whether the request has a valid name and value. If not, responds to it. */
bool bridge_lock_check(struct cairn_bridge *b, struct bridge_call *call);

/* ---- bridge_scan.c ---- */

void bridge_scanners_init(struct cairn_bridge *b);

/* Responds to the request that has run, and starts the next one. */
void bridge_scanner_finish(struct bridge_scanner *scanner);

/* Fails all requests that have not started. */
void bridge_scanners_cancel(struct cairn_bridge *b);

/* ---- bridge_message.c ---- */

/* Removes the first message from *rest. Returns false if *rest does not start with a valid one. */
bool bridge_part_take(struct cairn_bytes *rest, struct bridge_part *ret);

/* Copies the first request from *rest into a new call. Returns 0, -EINVAL or -ENOMEM. */
int bridge_call_create(struct cairn_bytes *rest, struct bridge_call **ret);
void bridge_calls_free(struct bridge_calls *calls);

/* Grows call->body to at least this size. On failure, returns false and sets out_of_memory. */
bool bridge_body_reserve(struct bridge_call *call, size_t bytes);

/* Build the response: at most one value, and then parts, whose lengths are filled in. */
void bridge_set_value(struct bridge_call *call, struct cairn_bytes value);
void bridge_add_part(struct bridge_call *call, struct cairn_message header, struct cairn_bytes key,
		     struct cairn_bytes value);

/* ---- Handlers of requests. Each responds, now or later. ---- */

void bridge_key_start(struct cairn_bridge *b, struct bridge_call *call);
void bridge_txn_start(struct cairn_bridge *b, struct bridge_call *call);
void bridge_lease_start(struct cairn_bridge *b, struct bridge_call *call);
void bridge_stream_next(struct cairn_bridge *b, struct bridge_call *call);
void bridge_stream_close(struct cairn_bridge *b, struct bridge_call *call);
void bridge_session_open(struct cairn_bridge *b, struct bridge_call *call);
void bridge_lock_open(struct cairn_bridge *b, struct bridge_call *call);
void bridge_observer_open(struct cairn_bridge *b, struct bridge_call *call);
void bridge_observer_get(struct cairn_bridge *b, struct bridge_call *call);
void bridge_scan_open(struct cairn_bridge *b, struct bridge_call *call);
void bridge_scan_all(struct cairn_bridge *b, struct bridge_call *call);
void bridge_watch_open(struct cairn_bridge *b, struct bridge_call *call);
void bridge_stream_sync(struct cairn_bridge *b, struct bridge_call *call);

#endif
