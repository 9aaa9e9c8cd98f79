/* SPDX-License-Identifier: Apache-2.0 */
/* The internals of a bridge (cairn_bridge.h). Unless noted, the bridge's thread owns everything. */
#ifndef CAIRN_DATAPLANE_CLIENT_BRIDGE_BRIDGE_PRIV_H
#define CAIRN_DATAPLANE_CLIENT_BRIDGE_BRIDGE_PRIV_H

#include <pthread.h>
#include <semaphore.h>
#include <stdbool.h>
#include <sys/queue.h>
#include <sys/types.h>

#include "dataplane/client/include/cairn_bridge.h"

#define BRIDGE_RUNNING_MAX    256u  /* reads, writes and transactions in flight */
#define BRIDGE_OPERATIONS_MAX 1024u /* those, and the waits of streams */
#define BRIDGE_BUCKETS	      256u
#define BRIDGE_BATCH_BYTES    65536u /* a response to NEXT takes no further item at this size */

/* A message or part, with pointers into the request that contains it. */
struct bridge_part {
	struct cairn_message header;
	struct cairn_bytes key, value, parts;
};

/* A request and its response. One list, job or stream owns it at a time. */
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

/* A blocking call of libcairn, which runs on a short-lived thread. */
struct bridge_job {
	TAILQ_ENTRY(bridge_job) link;
	struct cairn_bridge *bridge;
	void (*work)(struct bridge_job *job);	/* runs on that thread */
	void (*finish)(struct bridge_job *job); /* then runs on the bridge's thread */
	bool delays_close;			/* cairn_bridge_close waits for it */
	void *context;
	struct bridge_call *call;
	enum cairn_status status;
};

TAILQ_HEAD(bridge_jobs, bridge_job);

struct bridge_stream;
struct bridge_session;

struct bridge_stream_type {
	/* Responds to NEXT, now or later. */
	void (*next)(struct cairn_bridge *b, struct bridge_stream *s, struct bridge_call *call);
	/* Frees the stream, which is already unlisted. Responds to `call` unless that is NULL. */
	void (*close)(struct cairn_bridge *b, struct bridge_stream *s, struct bridge_call *call);
};

/* The first member of each kind of stream. */
struct bridge_stream {
	LIST_ENTRY(bridge_stream) link;
	const struct bridge_stream_type *type;
	uint64_t tag;
	struct bridge_call *waiting; /* see bridge_stream_wait; or NULL */
	int fd;
};

struct cairn_bridge {
	/* Constant, and readable by all threads. */
	char *endpoints, *credential;
	bool credential_is_local;
	uint64_t timeout_ns;
	int wake_fd, ready_fd; /* eventfds for the bridge's thread and for the collector */
	int streams_fd;	       /* an epoll descriptor for the streams that are waiting */
	pid_t pid;

	pthread_mutex_t mutex; /* protects this group */
	struct bridge_calls submitted, ready;
	struct bridge_jobs worked; /* waiting for `finish` */
	bool sleeping;		   /* the next submitter must signal wake_fd */
	sem_t *closed;		   /* set by cairn_bridge_close, which waits for it */
	struct cairn *spare;	   /* an idle handle for scans, or NULL */
	/* The bridge's thread changes these, and may read them without the mutex. */
	LIST_HEAD(, bridge_stream) streams[BRIDGE_BUCKETS];

	struct cairn *c;
	struct bridge_calls queued;   /* waiting until fewer than BRIDGE_RUNNING_MAX are running */
	struct bridge_calls awaiting; /* waiting for a result from the handle */
	struct bridge_calls finished; /* about to move to `ready` */
	uint32_t running_count;
	uint32_t waiting_count; /* streams in streams_fd */
	uint32_t job_count;
	uint32_t delaying_count;	      /* jobs with delays_close */
	LIST_HEAD(, bridge_session) sessions; /* those that new locks and observers may share */
};

/* ---- bridge.c ---- */

/* Creates another handle with the bridge's options. Any thread may call it. */
int bridge_connect(const struct cairn_bridge *b, uint32_t operations_max, char *error,
		   struct cairn **ret);

/* Starts a job, whose memory must stay valid until its `finish` is called. */
void bridge_job_start(struct cairn_bridge *b, struct bridge_job *job);

/* Returns the time that the call has left. It is at least 1, because 0 selects the default. */
uint64_t bridge_time_left_ns(const struct cairn_bridge *b, const struct bridge_call *call);

/* Completes the call. */
void bridge_respond(struct cairn_bridge *b, struct bridge_call *call, enum cairn_status status);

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

/* Repeats the stream's `next` with this call when `fd`, which may be an errno, is readable. */
void bridge_stream_wait(struct cairn_bridge *b, struct bridge_stream *s, struct bridge_call *call,
			int fd);

/* Continues the waiting streams whose descriptors are readable. */
void bridge_streams_poll(struct cairn_bridge *b);
void bridge_streams_close(struct cairn_bridge *b);

/* ---- bridge_session.c ---- */

/* A session of libcairn, which its locks, observers and jobs keep open. */
struct bridge_session {
	LIST_ENTRY(bridge_session) link;
	struct cairn_session *session;
	uint64_t ttl_ns; /* 0 for a session that only observes */
	uint32_t user_count;
	bool shared; /* it is in b->sessions */
	struct bridge_job closer;
};

/* Like cairn_bridge_held_ns, for a SESSION stream. The caller holds the bridge's mutex. */
uint64_t bridge_session_remaining_ns(struct cairn_bridge *b, uint64_t stream);

/* Takes a reference to a shared session with this TTL. Opens one if all are full or have ended. */
enum cairn_status bridge_session_share(struct cairn_bridge *b, uint64_t ttl_ns,
				       struct bridge_session **ret);
void bridge_session_release(struct cairn_bridge *b, struct bridge_session *s);

/* Stops sharing the other idle sessions with a lease or, if `kept` is NULL, all sessions. */
void bridge_sessions_trim(struct cairn_bridge *b, const struct bridge_session *kept);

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
void bridge_watch_sync(struct cairn_bridge *b, struct bridge_call *call);

#endif
