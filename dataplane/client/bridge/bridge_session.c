/* SPDX-License-Identifier: Apache-2.0 */
/* A bridge's sessions: those that locks and observers share, and those that are streams. */
#include "dataplane/client/bridge/bridge_priv.h"

#include <stdlib.h>

#include "dataplane/client/handle/direct.h"

/* Per session. The rest of the lease's keys is for the records of released locks. */
#define LOCKS_MAX (CAIRN_LEASE_KEYS_MAX / 2)

static enum cairn_status session_create(struct cairn_bridge *b, uint64_t ttl_ns,
					struct bridge_session **ret)
{
	char error[CAIRN_ERROR_BYTES];
	struct bridge_session *s;
	struct cairn *c;

	if (ttl_ns != 0 && (ttl_ns < CAIRN_LEASE_TTL_MIN_NS || ttl_ns > CAIRN_LEASE_TTL_MAX_NS))
		return CAIRN_BAD_REQUEST;
	if (bridge_connect(b, 0, error, &c) != 0)
		return CAIRN_NOT_SERVING;
	s = calloc(1, sizeof(*s));
	if (!s || direct_session_adopt(c, ttl_ns, &s->session) != 0) {
		cairn_close(c);
		free(s);
		return CAIRN_BUSY;
	}
	s->ttl_ns = ttl_ns;
	*ret = s;
	return CAIRN_OK;
}

static void close_work(struct bridge_job *job)
{
	cairn_session_close(((struct bridge_session *)job->context)->session);
}

static void close_finish(struct bridge_job *job)
{
	if (job->call)
		bridge_respond(job->bridge, job->call, CAIRN_OK);
	free(job->context);
}

static void session_close(struct cairn_bridge *b, struct bridge_session *s,
			  struct bridge_call *call)
{
	s->closer = (struct bridge_job) { .work = close_work,
					  .finish = close_finish,
					  .delays_close = true,
					  .context = s,
					  .call = call };
	bridge_job_start(b, &s->closer);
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
	uint64_t lease;
	enum cairn_status status =
		s->ttl_ns ? cairn_session_lease(s->session, 0, &lease) : CAIRN_OK;

	return status != CAIRN_OK && status != CAIRN_NOT_SERVING;
}

enum cairn_status bridge_session_share(struct cairn_bridge *b, uint64_t ttl_ns,
				       struct bridge_session **ret)
{
	struct bridge_session *s = LIST_FIRST(&b->sessions);

	while (s && (s->ttl_ns != ttl_ns || (ttl_ns != 0 && s->user_count >= LOCKS_MAX)))
		s = LIST_NEXT(s, link);
	if (s && has_ended(s)) {
		stop_sharing(b, s);
		s = NULL;
	}
	if (!s) {
		enum cairn_status status = session_create(b, ttl_ns, &s);

		if (status != CAIRN_OK)
			return status;
		s->shared = true;
		LIST_INSERT_HEAD(&b->sessions, s, link);
	}
	s->user_count++;
	*ret = s;
	return CAIRN_OK;
}

/* One idle session with a lease stays open for the next lock, and one without for observers. */
void bridge_sessions_trim(struct cairn_bridge *b, const struct bridge_session *kept)
{
	struct bridge_session *next;

	for (struct bridge_session *s = LIST_FIRST(&b->sessions); s; s = next) {
		next = LIST_NEXT(s, link);
		if (!kept || (s != kept && s->user_count == 0 && s->ttl_ns != 0))
			stop_sharing(b, s);
	}
}

void bridge_session_release(struct cairn_bridge *b, struct bridge_session *s)
{
	if (--s->user_count != 0)
		return;
	if (!s->shared)
		session_close(b, s, NULL);
	else if (s->ttl_ns != 0)
		bridge_sessions_trim(b, s);
}

/* ---- streams --------------------------------------------------------------------------------- */

struct session_stream {
	struct bridge_stream stream;
	struct bridge_session *session;
	bool granted; /* a response has reported the lease */
};

static void session_stream_next(struct cairn_bridge *b, struct bridge_stream *stream,
				struct bridge_call *call)
{
	struct session_stream *s = (struct session_stream *)stream;
	struct cairn_session *session = s->session->session;
	enum cairn_status status = cairn_session_lease(session, 0, &call->response.lease);

	if (status == CAIRN_NOT_SERVING || (status == CAIRN_OK && s->granted)) {
		bridge_stream_wait(b, stream, call, cairn_session_fd(session));
		return;
	}
	s->granted = true;
	bridge_respond(b, call, status);
}

static void session_stream_close(struct cairn_bridge *b, struct bridge_stream *stream,
				 struct bridge_call *call)
{
	session_close(b, ((struct session_stream *)stream)->session, call);
	free(stream);
}

static const struct bridge_stream_type session_type = { session_stream_next, session_stream_close };

uint64_t bridge_session_remaining_ns(struct cairn_bridge *b, uint64_t stream)
{
	const struct session_stream *s =
		(struct session_stream *)bridge_stream_find(b, stream, &session_type);

	return s ? cairn_session_remaining_ns(s->session->session) : 0;
}

void bridge_session_open(struct cairn_bridge *b, struct bridge_call *call)
{
	struct session_stream *s = calloc(1, sizeof(*s));
	enum cairn_status status =
		s ? session_create(b, call->request.header.ttl_ns, &s->session) : CAIRN_BUSY;

	if (status == CAIRN_OK)
		bridge_stream_add(b, &s->stream, &session_type, call);
	else
		free(s);
	bridge_respond(b, call, status);
}
