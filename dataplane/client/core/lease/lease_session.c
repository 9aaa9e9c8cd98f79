/* SPDX-License-Identifier: Apache-2.0 */
/* Grants a session's lease, renews it, and revokes it when the session closes. */
#include "dataplane/client/core/lease/lease_queue.h"
#include "replication/core/time_units.h"

#define RENEWALS_PER_TTL 3u
#define ATTEMPTS_PER_TTL 6u
#define NOTICE_SHARE	 10u /* of the TTL; covers clock drift, and lets the holder stop */

static void advance(struct lease_task *t);

static struct lease_session *session_of(struct lease_task *t)
{
	return (struct lease_session *)t;
}

static void end(struct lease_session *s, enum status reason)
{
	s->status = reason;
	s->until_ns = 0;
	lease_lock_wake_all(s);
	advance(&s->task);
}

static void on_renewed(struct lease_task *t)
{
	struct lease_session *s = session_of(t);

	if (t->status == STATUS_OK) { /* K-SENT */
		s->until_ns = s->sent_ns + s->ttl_ns - s->ttl_ns / NOTICE_SHARE;
		s->renew_ns = s->sent_ns + s->ttl_ns / RENEWALS_PER_TTL;
		(void)lease_audit_ensure(s);
		lease_lock_wake_all(s);
		advance(t);
	} else if (t->status == STATUS_NOT_FOUND || t->status == STATUS_DENIED) {
		end(s, t->status);
	} else {
		lease_retry(t, advance);
	}
}

static void on_granted(struct lease_task *t)
{
	struct lease_session *s = session_of(t);

	if (t->status == STATUS_OK) {
		s->id = t->number;
		s->status = STATUS_OK;
		on_renewed(t);
	} else if (t->status == STATUS_CONFLICT || lease_may_retry(t->status)) {
		lease_retry(t, advance);
	} else {
		end(s, t->status);
	}
}

static void on_revoked(void *context, const struct lease_outcome *outcome)
{
	struct lease_session *s = context;

	(void)outcome;
	s->is_closed = true;
}

static void revoke(struct lease_session *s)
{
	const struct cairn_lease_op op = { .kind = CAIRN_LEASE_REVOKE, .id = s->id };

	s->is_closed = s->status != STATUS_OK || lease_submit(s->task.client, &op, on_revoked, s,
							      lease_now(&s->task)) != STATUS_OK;
	s->status = STATUS_NOT_FOUND;
}

static void advance(struct lease_task *t)
{
	struct lease_session *s = session_of(t);
	uint64_t now_ns = lease_now(t);

	s->sent_ns = now_ns;
	t->deadline_ns = 0;
	if (s->is_closing && LIST_EMPTY(&s->locks)) {
		revoke(s);
	} else if (s->status == STATUS_NOT_SERVING && s->is_wanted) {
		lease_grant(t, s->ttl_ns / NSEC_PER_MSEC, on_granted);
	} else if (s->status != STATUS_OK || now_ns < s->renew_ns) {
		lease_sleep(t, s->status == STATUS_OK ? s->renew_ns : LEASE_NEVER, advance);
	} else {
		t->deadline_ns =
			now_ns + min_u64(s->ttl_ns / ATTEMPTS_PER_TTL, lease_timers(t)->timeout_ns);
		lease_renew(t, s->id, on_renewed);
	}
}

static void clean_up(struct lease_task *t)
{
	lease_audit_detach(session_of(t));
}

struct lease_session *lease_session_create(struct lease_client *c, uint64_t ttl_ns)
{
	struct lease_session *s = lease_task_create(c, sizeof(*s), advance);

	if (!s)
		return NULL;
	s->task.kind = LEASE_TASK_SESSION;
	s->task.cleanup = clean_up;
	s->ttl_ns = (ttl_ns + NSEC_PER_MSEC - 1) / NSEC_PER_MSEC * NSEC_PER_MSEC;
	s->status = STATUS_NOT_SERVING;
	LIST_INIT(&s->locks);
	return s;
}

void lease_session_start(struct lease_session *s)
{
	if (!s->is_wanted)
		lease_wake(&s->task);
	s->is_wanted = true;
}

enum status lease_session_status(const struct lease_session *s, uint64_t *ret_id)
{
	if (s->status == STATUS_OK)
		*ret_id = s->id;
	return s->status;
}

uint64_t lease_session_until_ns(const struct lease_session *s)
{
	return s->until_ns;
}

void lease_session_close(struct lease_session *s)
{
	s->is_closing = true;
	lease_lock_wake_all(s);
	lease_wake(&s->task);
}

bool lease_session_is_closed(const struct lease_session *s)
{
	return s->is_closed;
}

void lease_session_free(struct lease_session *s)
{
	must(s->is_closed);
	lease_task_end(&s->task);
}
