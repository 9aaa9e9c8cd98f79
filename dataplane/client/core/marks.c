/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/core/core_priv.h"
#include "replication/core/session/mark.h"
#include "replication/core/time_units.h"

#define REFRESH_MS_MAX		500u
#define REFRESHES_PER_RETENTION 4u

static void request_mark(struct client_core *c, struct server_session *ss)
{
	session_ping(c, ss);
	session_arm(c, ss, c->now_ns + c->config.retransmit_ns);
}

/*
 * The node may have evicted an idle session. If an update were sent in that session, nothing could
 * prove that the node had not executed it before the eviction.
 */
void marks_on_update(struct client_core *c, struct server_session *ss)
{
	if (c->now_ns < ss->marks.refresh_ns || ss->state != SESSION_OPEN || ss->marks.is_awaited)
		return;
	ss->marks.is_awaited = c->now_ns >= ss->marks.stale_ns;
	request_mark(c, ss);
}

void marks_on_timer(struct client_core *c, struct server_session *ss)
{
	if (ss->updates.head == NONE)
		ss->marks.is_awaited = false;
	if (ss->marks.is_awaited)
		request_mark(c, ss);
}

static void promote(struct shard *s)
{
	if (s->marks.newest.first_id <= s->id_low)
		s->marks.usable = s->marks.newest;
}

void marks_fill_open(struct client_core *c, const struct server_session *ss, uint8_t *value)
{
	struct shard *s = session_shard(c, ss);

	promote(s);
	value[WIRE_OPEN_MARK_NODE] = s->marks.usable.node;
	store_u64(value + WIRE_OPEN_MARK, s->marks.usable.mark);
}

static void schedule_refresh(const struct client_core *c, struct server_session *ss,
			     uint64_t retention_ms)
{
	uint64_t interval_ms = min_u64(retention_ms / REFRESHES_PER_RETENTION, REFRESH_MS_MAX);
	uint64_t interval_ns = max_u64(interval_ms * NSEC_PER_MSEC, c->config.retransmit_ns);

	ss->marks = (struct session_marks) { .refresh_ns = c->now_ns + interval_ns,
					     .stale_ns = c->now_ns + 2 * interval_ns };
}

bool marks_on_opened(struct client_core *c, struct server_session *ss, const struct wire_message *m)
{
	struct shard *s = session_shard(c, ss);
	struct mark_report report = mark_report_decode(m->opened.horizon);
	bool has_marks = release_supports(ss->release, FEATURE_MARKS) &&
			 release_supports(core_release(c), FEATURE_MARKS);

	/* An older node reports only the age of its horizon, which proves nothing after a pause. */
	if (!has_marks) {
		schedule_refresh(
			c, ss, m->opened.horizon ? m->opened.horizon / NSEC_PER_MSEC : UINT64_MAX);
		return m->opened.horizon == UINT64_MAX;
	}
	promote(s);
	s->marks.newest = (struct client_mark) { .mark = mark_make(ss->incarnation, report.ms),
						 .first_id = s->id_next,
						 .node = ss->node };
	schedule_refresh(c, ss, report.retention_ms);
	return report.is_sure;
}
