/* SPDX-License-Identifier: Apache-2.0 */
/* A bridge's queries for the leader of an election. */
#include "dataplane/client/bridge/bridge_priv.h"

#include <stdlib.h>

struct observer_stream {
	struct bridge_stream stream;
	struct bridge_session *session;
	struct cairn_observer *observer;
};

static void observer_stream_next(struct cairn_bridge *b, struct bridge_stream *stream,
				 struct bridge_call *call)
{
	struct observer_stream *s = (struct observer_stream *)stream;
	struct cairn_leader leader;
	enum cairn_status status = cairn_observer_next(s->observer, 0, &leader);

	if (status == CAIRN_BUSY) {
		bridge_stream_wait(b, stream, call, cairn_observer_fd(s->observer));
		return;
	}
	if (status == CAIRN_OK)
		bridge_add_part(call,
				(struct cairn_message) { .kind = CAIRN_MESSAGE_LEADER,
							 .number = (int64_t)leader.token,
							 .lease = leader.lease },
				(struct cairn_bytes) { 0 },
				(struct cairn_bytes) { leader.value, leader.value_bytes });
	bridge_respond(b, call, status);
}

static void observer_stream_close(struct cairn_bridge *b, struct bridge_stream *stream,
				  struct bridge_call *call)
{
	struct observer_stream *s = (struct observer_stream *)stream;

	cairn_observer_close(s->observer);
	bridge_session_release(b, s->session);
	free(s);
	if (call)
		bridge_respond(b, call, CAIRN_OK);
}

void bridge_observer_open(struct cairn_bridge *b, struct bridge_call *call)
{
	static const struct bridge_stream_type type = { observer_stream_next,
							observer_stream_close };
	struct observer_stream *s = calloc(1, sizeof(*s));
	enum cairn_status status = s ? bridge_session_share(b, 0, &s->session) : CAIRN_BUSY;

	if (status == CAIRN_OK) {
		status = cairn_observe(s->session->session, call->request.key, &s->observer);
		if (status != CAIRN_OK)
			bridge_session_release(b, s->session);
	}
	if (status == CAIRN_OK)
		bridge_stream_add(b, &s->stream, &type, call);
	else
		free(s);
	bridge_respond(b, call, status);
}

static void get_work(struct bridge_job *job)
{
	const struct bridge_session *s = job->context;
	struct bridge_call *call = job->call;
	struct cairn_leader leader;

	job->status = cairn_leader_get(s->session, call->request.key,
				       bridge_time_left_ns(job->bridge, call), &leader);
	if (job->status != CAIRN_OK)
		return;
	call->response.number = (int64_t)leader.token;
	call->response.lease = leader.lease;
	bridge_set_value(call, (struct cairn_bytes) { leader.value, leader.value_bytes });
}

static void get_finish(struct bridge_job *job)
{
	bridge_respond(job->bridge, job->call, job->status);
	bridge_session_release(job->bridge, job->context);
	free(job);
}

void bridge_observer_get(struct cairn_bridge *b, struct bridge_call *call)
{
	struct bridge_job *job = malloc(sizeof(*job));
	struct bridge_session *s = NULL;
	enum cairn_status status = job ? bridge_session_share(b, 0, &s) : CAIRN_BUSY;

	if (status != CAIRN_OK) {
		free(job);
		bridge_respond(b, call, status);
		return;
	}
	*job = (struct bridge_job) {
		.work = get_work, .finish = get_finish, .context = s, .call = call
	};
	bridge_job_start(b, job);
}
