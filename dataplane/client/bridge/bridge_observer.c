/* SPDX-License-Identifier: Apache-2.0 */
/* A bridge's queries for the leader of an election. */
#include "dataplane/client/bridge/bridge_priv.h"

#include <stdlib.h>

#include "dataplane/client/handle/client_priv.h"

/* A LEADER request uses this too, but its stream is not listed. */
struct observer_stream {
	struct bridge_stream stream;
	struct bridge_monitor monitor;
	struct lease_observer *observer;
	uint64_t returned; /* the number of the last change that was returned */
};

/* On failure, responds to the call and returns NULL. */
static struct observer_stream *observer_create(struct cairn_bridge *b, struct bridge_call *call,
					       bridge_examine *examine)
{
	struct lease_client *leases = bridge_lock_check(b, call) ? bridge_leases(b, call) : NULL;
	struct observer_stream *s;

	if (!leases)
		return NULL;
	s = calloc(1, sizeof(*s));
	if (s)
		s->observer = lease_observer_start(leases, call->request.key);
	if (!s || !s->observer) {
		free(s);
		bridge_fail_memory(b, call);
		return NULL;
	}
	bridge_monitor_add(b, &s->monitor, examine);
	return s;
}

static void observer_free(struct cairn_bridge *b, struct observer_stream *s)
{
	lease_observer_close(s->observer);
	LIST_REMOVE(&s->monitor, link);
	bridge_monitors_wake(b);
	free(s);
}

static void examine_stream(struct cairn_bridge *b, struct bridge_monitor *m, uint64_t now_ns)
{
	struct observer_stream *s = BRIDGE_OWNER(m, struct observer_stream);
	const struct lease_observer_report *r = lease_observer_report(s->observer);

	(void)now_ns;
	if (!s->stream.waiting || r->status == STATUS_NOT_SERVING ||
	    (r->status == STATUS_OK && r->changes == s->returned))
		return;
	s->returned = r->changes;
	bridge_add_part(s->stream.waiting,
			(struct cairn_message) { .kind = CAIRN_MESSAGE_LEADER,
						 .number = (int64_t)r->leader.token,
						 .lease = r->leader.lease },
			(struct cairn_bytes) { 0 },
			(struct cairn_bytes) { r->leader.value, r->leader.value_bytes });
	bridge_stream_respond(b, &s->stream, (enum cairn_status)r->status);
}

static void observer_stream_next(struct cairn_bridge *b, struct bridge_stream *stream,
				 struct bridge_call *call)
{
	stream->waiting = call;
	examine_stream(b, &((struct observer_stream *)stream)->monitor, client_clock_ns());
}

static void observer_stream_close(struct cairn_bridge *b, struct bridge_stream *stream,
				  struct bridge_call *call)
{
	observer_free(b, (struct observer_stream *)stream);
	if (call)
		bridge_respond(b, call, CAIRN_OK);
}

void bridge_observer_open(struct cairn_bridge *b, struct bridge_call *call)
{
	static const struct bridge_stream_type type = { .next = observer_stream_next,
							.close = observer_stream_close };
	struct observer_stream *s = observer_create(b, call, examine_stream);

	if (!s)
		return;
	bridge_stream_add(b, &s->stream, &type, call);
	bridge_respond(b, call, CAIRN_OK);
}

static void examine_get(struct cairn_bridge *b, struct bridge_monitor *m, uint64_t now_ns)
{
	struct observer_stream *s = BRIDGE_OWNER(m, struct observer_stream);
	const struct lease_observer_report *r = lease_observer_report(s->observer);
	struct bridge_call *call = s->stream.waiting;
	enum cairn_status status = (enum cairn_status)r->status;

	if (status == CAIRN_NOT_SERVING && now_ns < m->deadline_ns && !b->is_closing)
		return;
	if (status == CAIRN_OK && r->leader.token == 0)
		status = CAIRN_NOT_FOUND;
	call->response.number = (int64_t)r->leader.token;
	call->response.lease = r->leader.lease;
	bridge_set_value(call, (struct cairn_bytes) { r->leader.value, r->leader.value_bytes });
	bridge_respond(b, call, status);
	observer_free(b, s);
}

void bridge_observer_get(struct cairn_bridge *b, struct bridge_call *call)
{
	struct observer_stream *s = observer_create(b, call, examine_get);

	if (!s)
		return;
	s->stream.waiting = call;
	s->monitor.deadline_ns = client_clock_ns() + bridge_time_left_ns(b, call);
}
