/* SPDX-License-Identifier: Apache-2.0 */
/* A bridge's locks. */
#include "dataplane/client/bridge/bridge_priv.h"

#include <stdlib.h>

struct lock_stream {
	struct bridge_stream stream;
	struct bridge_session *session;
	struct cairn_lock *lock; /* changed under the bridge's mutex while the stream is listed */
	bool granted;		 /* a response has reported the token */
	uint32_t flags;
	uint64_t ttl_ns;
	struct cairn_bytes name, value;
	struct bridge_job releaser;
	uint8_t data[];
};

static const struct bridge_stream_type lock_type;

/* Queues for the lock, replacing any earlier request. */
static enum cairn_status request(struct cairn_bridge *b, struct lock_stream *s)
{
	struct cairn_lock *lock, *old = s->lock;
	struct bridge_session *session;
	enum cairn_status status = bridge_session_share(b, s->ttl_ns, &session);

	if (status != CAIRN_OK)
		return status;
	status = cairn_lock_start(session->session, s->name, s->value, s->flags, &lock);
	if (status != CAIRN_OK) {
		bridge_session_release(b, session);
		return status;
	}
	pthread_mutex_lock(&b->mutex);
	s->lock = lock;
	pthread_mutex_unlock(&b->mutex);
	if (old) {
		cairn_lock_release(old, 0);
		bridge_session_release(b, s->session);
	}
	s->session = session;
	return CAIRN_OK;
}

static void lock_stream_next(struct cairn_bridge *b, struct bridge_stream *stream,
			     struct bridge_call *call)
{
	struct lock_stream *s = (struct lock_stream *)stream;
	enum cairn_lock_state state = cairn_lock_poll(s->lock);
	enum cairn_status status = CAIRN_OK;

	if (state == CAIRN_LOCK_HELD && !s->granted) {
		s->granted = true;
		call->response.number = (int64_t)cairn_lock_token(s->lock);
		bridge_respond(b, call, CAIRN_OK);
		return;
	}
	if (state == CAIRN_LOCK_ENDED)
		status = cairn_lock_wait(s->lock, 0);
	/* The application has never held the lock, so it is still waiting for it. */
	if (status == CAIRN_NOT_FOUND && !s->granted)
		status = request(b, s);
	if (status == CAIRN_OK)
		bridge_stream_wait(b, stream, call, cairn_lock_fd(s->lock));
	else
		bridge_respond(b, call, status);
}

static void release_work(struct bridge_job *job)
{
	job->status =
		cairn_lock_release(((struct lock_stream *)job->context)->lock,
				   job->call ? bridge_time_left_ns(job->bridge, job->call) : 0);
}

static void release_finish(struct bridge_job *job)
{
	struct lock_stream *s = job->context;

	if (job->call)
		bridge_respond(job->bridge, job->call, job->status);
	bridge_session_release(job->bridge, s->session);
	free(s);
}

static void lock_stream_close(struct cairn_bridge *b, struct bridge_stream *stream,
			      struct bridge_call *call)
{
	struct lock_stream *s = (struct lock_stream *)stream;

	cairn_lock_cancel(s->lock);
	s->releaser = (struct bridge_job) { .work = release_work,
					    .finish = release_finish,
					    .delays_close = true,
					    .context = s,
					    .call = call };
	bridge_job_start(b, &s->releaser);
}

static const struct bridge_stream_type lock_type = { lock_stream_next, lock_stream_close };

void bridge_lock_open(struct cairn_bridge *b, struct bridge_call *call)
{
	const struct bridge_part *r = &call->request;
	struct lock_stream *s = calloc(1, sizeof(*s) + r->key.bytes + r->value.bytes);
	enum cairn_status status = CAIRN_BUSY;

	if (s) {
		memcpy(s->data, r->key.data, r->key.bytes + r->value.bytes);
		s->name = (struct cairn_bytes) { s->data, r->key.bytes };
		s->value = (struct cairn_bytes) { s->data + r->key.bytes, r->value.bytes };
		s->flags = r->header.code & CAIRN_MESSAGE_TRY ? CAIRN_LOCK_TRY : 0;
		s->ttl_ns = r->header.ttl_ns ? r->header.ttl_ns : CAIRN_SESSION_TTL_NS;
		status = request(b, s);
	}
	if (status == CAIRN_OK)
		bridge_stream_add(b, &s->stream, &lock_type, call);
	else
		free(s);
	bridge_respond(b, call, status);
}

uint64_t cairn_bridge_held_ns(struct cairn_bridge *b, uint64_t stream)
{
	struct lock_stream *s;
	uint64_t held_ns;

	if (!b)
		return 0;
	pthread_mutex_lock(&b->mutex);
	s = (struct lock_stream *)bridge_stream_find(b, stream, &lock_type);
	held_ns = s ? cairn_lock_remaining_ns(s->lock) : bridge_session_remaining_ns(b, stream);
	pthread_mutex_unlock(&b->mutex);
	return held_ns;
}
