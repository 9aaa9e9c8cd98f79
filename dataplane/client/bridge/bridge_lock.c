/* SPDX-License-Identifier: Apache-2.0 */
/* A bridge's locks. */
#include "dataplane/client/bridge/bridge_priv.h"

#include <stdlib.h>

#include "dataplane/client/handle/client_priv.h"
#include "replication/core/time_units.h"

#define ACCEPT_NS NSEC_PER_SEC /* in which a working cluster accepts a request */

struct lock_stream {
	struct bridge_stream stream;
	struct bridge_monitor monitor;
	struct bridge_session *session;
	struct lease_lock *lock;
	bool granted; /* a response has reported the token */
	bool only_try;
	uint64_t ttl_ns, opened_ns;
	struct cairn_bytes name, value;
	struct bridge_call *sync;   /* waits until the request is accepted */
	struct bridge_call *closer; /* waits for the release */
	uint8_t data[];
};

static void withdraw(struct cairn_bridge *b, struct lock_stream *s)
{
	lease_lock_close(s->lock);
	bridge_session_release(b, s->session);
	bridge_monitors_wake(b);
}

/* Queues for the lock, replacing any earlier request. On failure, responds to the call. */
static bool request(struct cairn_bridge *b, struct lock_stream *s, struct bridge_call *call)
{
	struct bridge_session *session = bridge_session_share(b, call, s->ttl_ns);
	struct lease_lock *lock;

	if (!session)
		return false;
	lock = lease_lock_start(session->session, s->name, s->value, s->only_try);
	if (!lock) {
		bridge_session_release(b, session);
		bridge_fail_memory(b, call);
		return false;
	}
	if (s->lock)
		withdraw(b, s);
	s->lock = lock;
	s->session = session;
	return true;
}

static void examine_next(struct cairn_bridge *b, struct lock_stream *s, uint64_t now_ns)
{
	struct lease_lock_report r = lease_lock_report(s->lock, now_ns);
	struct bridge_call *call = s->stream.waiting;
	bool is_held = r.stage == CAIRN_LOCK_HELD;

	if (s->granted) {
		is_held = bridge_stream_publish(b, &s->stream, is_held ? r.until_ns : 0);
		if (call && !is_held)
			bridge_stream_respond(b, &s->stream, CAIRN_NOT_FOUND);
		return;
	}
	if (!call || r.stage == CAIRN_LOCK_WAITING)
		return;
	if (is_held) {
		s->granted = true;
		bridge_stream_publish(b, &s->stream, r.until_ns);
		call->response.number = (int64_t)r.token;
	}
	/* If the lease has ended before the application held the lock, it is still waiting. */
	if (r.status != STATUS_NOT_FOUND)
		bridge_stream_respond(b, &s->stream, (enum cairn_status)r.status);
	else if (!request(b, s, call))
		s->stream.waiting = NULL;
}

static void examine_sync(struct cairn_bridge *b, struct lock_stream *s, uint64_t now_ns)
{
	enum status status = STATUS_OK;

	if (lease_lock_report(s->lock, now_ns).stage == CAIRN_LOCK_WAITING)
		status = lease_lock_status(s->lock, now_ns);
	if (status == STATUS_NOT_SERVING &&
	    now_ns < s->opened_ns + min_u64(ACCEPT_NS, b->timeout_ns))
		return;
	bridge_respond(b, s->sync, (enum cairn_status)status);
	s->sync = NULL;
}

static void examine_open(struct cairn_bridge *b, struct bridge_monitor *m, uint64_t now_ns)
{
	struct lock_stream *s = BRIDGE_OWNER(m, struct lock_stream);

	examine_next(b, s, now_ns);
	if (s->sync)
		examine_sync(b, s, now_ns);
}

static void lock_stream_sync(struct cairn_bridge *b, struct bridge_stream *stream,
			     struct bridge_call *call)
{
	struct lock_stream *s = (struct lock_stream *)stream;

	if (s->sync)
		bridge_respond(b, s->sync, CAIRN_NOT_FOUND);
	s->sync = call;
	examine_open(b, &s->monitor, client_clock_ns());
}

static void lock_stream_next(struct cairn_bridge *b, struct bridge_stream *stream,
			     struct bridge_call *call)
{
	stream->waiting = call;
	examine_open(b, &((struct lock_stream *)stream)->monitor, client_clock_ns());
}

/* The session continues a release that is not complete. */
static void lock_free(struct cairn_bridge *b, struct lock_stream *s)
{
	withdraw(b, s);
	LIST_REMOVE(&s->monitor, link);
	free(s);
}

static void examine_closing(struct cairn_bridge *b, struct bridge_monitor *m, uint64_t now_ns)
{
	struct lock_stream *s = BRIDGE_OWNER(m, struct lock_stream);
	bool is_released = lease_lock_report(s->lock, now_ns).is_released;

	if (!is_released && now_ns < m->deadline_ns)
		return;
	bridge_respond(b, s->closer, is_released ? CAIRN_OK : CAIRN_UNKNOWN);
	lock_free(b, s);
}

static void lock_stream_close(struct cairn_bridge *b, struct bridge_stream *stream,
			      struct bridge_call *call)
{
	struct lock_stream *s = (struct lock_stream *)stream;

	if (s->sync)
		bridge_respond(b, s->sync, CAIRN_NOT_FOUND);
	if (!call) {
		lock_free(b, s);
		return;
	}
	s->closer = call;
	s->monitor.examine = examine_closing;
	s->monitor.deadline_ns = client_clock_ns() + bridge_time_left_ns(b, call);
	lease_lock_cancel(s->lock);
	bridge_monitors_wake(b);
}

bool bridge_lock_check(struct cairn_bridge *b, struct bridge_call *call)
{
	const struct bridge_part *r = &call->request;

	if (r->key.bytes == 0)
		bridge_respond(b, call, CAIRN_BAD_REQUEST);
	else if (r->key.bytes > CAIRN_LOCK_NAME_BYTES_MAX ||
		 r->value.bytes > CAIRN_LOCK_VALUE_BYTES_MAX)
		bridge_respond(b, call, CAIRN_TOO_LARGE);
	else
		return true;
	return false;
}

void bridge_lock_open(struct cairn_bridge *b, struct bridge_call *call)
{
	static const struct bridge_stream_type type = { .next = lock_stream_next,
							.close = lock_stream_close,
							.sync = lock_stream_sync };
	const struct bridge_part *r = &call->request;
	struct lock_stream *s;

	if (!bridge_lock_check(b, call))
		return;
	s = calloc(1, sizeof(*s) + r->key.bytes + r->value.bytes);
	if (!s) {
		bridge_fail_memory(b, call);
		return;
	}
	memcpy(s->data, r->key.data, r->key.bytes + r->value.bytes);
	s->name = (struct cairn_bytes) { s->data, r->key.bytes };
	s->value = (struct cairn_bytes) { s->data + r->key.bytes, r->value.bytes };
	s->opened_ns = client_clock_ns();
	s->only_try = r->header.code & CAIRN_MESSAGE_TRY;
	s->ttl_ns = r->header.ttl_ns ? r->header.ttl_ns : CAIRN_SESSION_TTL_NS;
	if (!request(b, s, call)) {
		free(s);
		return;
	}
	bridge_monitor_add(b, &s->monitor, examine_open);
	bridge_stream_add(b, &s->stream, &type, call);
	bridge_respond(b, call, CAIRN_OK);
}
