/* SPDX-License-Identifier: Apache-2.0 */
/* A bridge's sessions: those that locks share, and those that are streams. */
#include "dataplane/client/bridge/bridge_priv.h"

#include <stdlib.h>

#include "dataplane/client/core/lease/lease_session.h"
#include "dataplane/client/handle/client_priv.h"

/* Per session. The rest of the lease's keys is for the records of released locks. */
#define LOCKS_MAX	   (CAIRN_LEASE_KEYS_MAX / 2)
#define CLOSE_UNGRANTED_NS 250000000u

/* On failure, responds to the call and returns NULL. */
static struct bridge_session *session_create(struct cairn_bridge *b, struct bridge_call *call,
					     uint64_t ttl_ns, bridge_examine *examine)
{
	struct lease_client *leases;
	struct bridge_session *s;

	if (ttl_ns < CAIRN_LEASE_TTL_MIN_NS || ttl_ns > CAIRN_LEASE_TTL_MAX_NS) {
		bridge_respond(b, call, CAIRN_BAD_REQUEST);
		return NULL;
	}
	leases = bridge_leases(b, call);
	if (!leases)
		return NULL;
	s = calloc(1, sizeof(*s));
	if (s)
		s->session = lease_session_create(leases, ttl_ns);
	if (!s || !s->session) {
		free(s);
		bridge_fail_memory(b, call);
		return NULL;
	}
	s->ttl_ns = ttl_ns;
	lease_session_start(s->session);
	bridge_monitor_add(b, &s->monitor, examine);
	return s;
}

static enum status status_of(const struct bridge_session *s)
{
	uint64_t id;

	return lease_session_status(s->session, &id);
}

/* After the deadline, nothing waits for the revocation any longer, but it continues. */
static void examine_closing(struct cairn_bridge *b, struct bridge_monitor *m, uint64_t now_ns)
{
	struct bridge_session *s = BRIDGE_OWNER(m, struct bridge_session);
	bool is_closed = lease_session_is_closed(s->session);

	if (!is_closed && now_ns < m->deadline_ns)
		return;
	if (s->closer)
		bridge_respond(b, s->closer, CAIRN_OK);
	s->closer = NULL;
	m->deadline_ns = CAIRN_NEVER;
	if (!is_closed)
		return;
	lease_session_free(s->session);
	LIST_REMOVE(m, link);
	free(s);
}

static void session_close(struct cairn_bridge *b, struct bridge_session *s,
			  struct bridge_call *call)
{
	uint64_t wait_ns = status_of(s) == STATUS_NOT_SERVING ? CLOSE_UNGRANTED_NS : s->ttl_ns;

	s->closer = call;
	s->monitor.examine = examine_closing;
	s->monitor.deadline_ns =
		client_clock_ns() +
		min_u64(wait_ns, call ? bridge_time_left_ns(b, call) : b->timeout_ns);
	lease_session_close(s->session);
	bridge_monitors_wake(b);
}

void bridge_sessions_free(struct cairn_bridge *b)
{
	struct bridge_monitor *next;

	for (struct bridge_monitor *m = LIST_FIRST(&b->monitors); m; m = next) {
		next = LIST_NEXT(m, link);
		must(m->examine == examine_closing);
		free(BRIDGE_OWNER(m, struct bridge_session));
	}
}

/* ---- shared sessions ------------------------------------------------------------------------- */

static void stop_sharing(struct cairn_bridge *b, struct bridge_session *s)
{
	LIST_REMOVE(s, link);
	s->shared = false;
	if (s->user_count == 0)
		session_close(b, s, NULL);
}

static bool has_ended(const struct bridge_session *s)
{
	return status_of(s) != STATUS_OK && status_of(s) != STATUS_NOT_SERVING;
}

static void examine_shared(struct cairn_bridge *b, struct bridge_monitor *m, uint64_t now_ns)
{
	struct bridge_session *s = BRIDGE_OWNER(m, struct bridge_session);

	(void)now_ns;
	if (s->shared && has_ended(s))
		stop_sharing(b, s);
}

struct bridge_session *bridge_session_share(struct cairn_bridge *b, struct bridge_call *call,
					    uint64_t ttl_ns)
{
	struct bridge_session *s = LIST_FIRST(&b->sessions);

	while (s && (s->ttl_ns != ttl_ns || s->user_count >= LOCKS_MAX || has_ended(s)))
		s = LIST_NEXT(s, link);
	if (!s) {
		s = session_create(b, call, ttl_ns, examine_shared);
		if (!s)
			return NULL;
		s->shared = true;
		LIST_INSERT_HEAD(&b->sessions, s, link);
	}
	s->user_count++;
	return s;
}

/* One idle session stays open for the next lock. */
void bridge_sessions_trim(struct cairn_bridge *b, const struct bridge_session *kept)
{
	struct bridge_session *next;

	for (struct bridge_session *s = LIST_FIRST(&b->sessions); s; s = next) {
		next = LIST_NEXT(s, link);
		if (!kept || (s != kept && s->user_count == 0))
			stop_sharing(b, s);
	}
}

void bridge_session_release(struct cairn_bridge *b, struct bridge_session *s)
{
	if (--s->user_count != 0)
		return;
	if (s->shared)
		bridge_sessions_trim(b, s);
	else
		session_close(b, s, NULL);
}

/* ---- streams --------------------------------------------------------------------------------- */

static void examine_stream(struct cairn_bridge *b, struct bridge_monitor *m, uint64_t now_ns)
{
	struct bridge_session *s = BRIDGE_OWNER(m, struct bridge_session);
	uint64_t id = 0;
	enum status status = lease_session_status(s->session, &id);

	(void)now_ns;
	bridge_stream_publish(b, &s->stream, lease_session_until_ns(s->session));
	if (!s->stream.waiting || status == STATUS_NOT_SERVING ||
	    (status == STATUS_OK && s->granted))
		return;
	s->granted = true;
	s->stream.waiting->response.lease = id;
	bridge_stream_respond(b, &s->stream, (enum cairn_status)status);
}

static void session_stream_next(struct cairn_bridge *b, struct bridge_stream *stream,
				struct bridge_call *call)
{
	stream->waiting = call;
	examine_stream(b, &((struct bridge_session *)stream)->monitor, client_clock_ns());
}

static void session_stream_close(struct cairn_bridge *b, struct bridge_stream *stream,
				 struct bridge_call *call)
{
	session_close(b, (struct bridge_session *)stream, call);
}

void bridge_session_open(struct cairn_bridge *b, struct bridge_call *call)
{
	static const struct bridge_stream_type type = { session_stream_next, session_stream_close,
							.can_recover = true };
	uint64_t ttl_ns = call->request.header.ttl_ns;
	struct bridge_session *s =
		session_create(b, call, ttl_ns ? ttl_ns : CAIRN_SESSION_TTL_NS, examine_stream);

	if (!s)
		return;
	bridge_stream_add(b, &s->stream, &type, call);
	bridge_respond(b, call, CAIRN_OK);
}
