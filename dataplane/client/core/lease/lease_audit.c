/* SPDX-License-Identifier: Apache-2.0 */
/*
 * K-AUDIT: an unsafe recovery or a disk that loses writes can undo a release. The waiter record
 * would then block the lock for as long as its lease lives. After either event, the client
 * reconnects or learns of a new term. A session then reads its listed waiter records, and deletes
 * those that no request owns.
 */
#include "dataplane/client/core/lease/lease_lock.h"

struct lease_audit {
	struct lease_task task;
	struct lease_session *session; /* NULL once it has been freed */
	uint32_t server_changes;       /* the core's count when the audit began */
	struct lease_list remaining;   /* these two refer to task.list */
	struct cairn_bytes key;
};

static void read_next(struct lease_task *t);
static void read_record(struct lease_task *t);
static void delete_record(struct lease_task *t);

static struct lease_audit *audit_of(struct lease_task *t)
{
	return (struct lease_audit *)t;
}

/* Returns true, having ended the task, if it cannot continue. The next renewal starts another. */
static bool gives_up(struct lease_task *t)
{
	const struct lease_session *s = audit_of(t)->session;

	if (s && s->status == STATUS_OK &&
	    (t->status == STATUS_OK || t->status == STATUS_NOT_FOUND ||
	     t->status == STATUS_CONFLICT || t->status == STATUS_DENIED))
		return false;
	lease_task_end(t);
	return true;
}

/*
 * Returns whether a request owns the record and will remove it. A holder keeps its record until the
 * application has stopped, whatever the record contains.
 */
static bool leave_to_request(const struct lease_audit *a, uint32_t serial)
{
	struct lease_lock *l;

	LIST_FOREACH (l, &a->session->locks, link)
		if (l->is_assigned && l->key_bytes == a->key.bytes &&
		    memcmp(l->key, a->key.data, l->key_bytes) == 0) {
			l->has_record = true;
			return serial == 0 || serial == l->self.serial || l->is_first;
		}
	return false;
}

static void on_deleted(struct lease_task *t)
{
	const struct lease_audit *a = audit_of(t);

	if (t->status == STATUS_OK || lease_is_unknown(t->status))
		lease_queue_tidy_after(t->client, a->key.data, (uint32_t)a->key.bytes, false);
	if (gives_up(t))
		return;
	if (t->status != STATUS_CONFLICT || t->version.version == 0)
		read_next(t);
	else if (lease_group_has_record(a->session, a->key))
		read_record(t);
	else
		delete_record(t);
}

/* The guard protects a request that has written the record since it was read. */
static void delete_record(struct lease_task *t)
{
	lease_op_edit(t, EDIT_IF_VERSION, EDIT_DELETE);
	t->op.expected = t->version;
	lease_request(t, on_deleted);
}

/* An owner that may no longer read its record learns the version from the failed delete. */
static void on_record(struct lease_task *t)
{
	uint32_t serial = t->status == STATUS_OK ? (uint32_t)t->head : 0;

	if (gives_up(t))
		return;
	if (t->status == STATUS_NOT_FOUND || leave_to_request(audit_of(t), serial))
		read_next(t);
	else
		delete_record(t);
}

static void read_record(struct lease_task *t)
{
	lease_op_key(t, audit_of(t)->key.data, (uint32_t)audit_of(t)->key.bytes);
	lease_request(t, on_record);
}

static void read_next(struct lease_task *t)
{
	struct lease_audit *a = audit_of(t);

	if (gives_up(t))
		return;
	while (lease_list_next(&a->remaining, &a->key)) {
		if (lease_record_of(a->key.data, (uint32_t)a->key.bytes) != LEASE_RECORD_WAITER)
			continue;
		read_record(t);
		return;
	}
	a->session->audited = a->server_changes;
	lease_task_end(t);
}

/* Another lease may have the list's slot by now. */
static void on_list(struct lease_task *t)
{
	struct lease_audit *a = audit_of(t);

	if (t->status == STATUS_OK && a->session &&
	    lease_list_decode(t->list.data, t->list.bytes, &a->remaining) &&
	    a->remaining.id == a->session->id)
		read_next(t);
	else
		lease_task_end(t);
}

static enum status save_list(struct lease_task *t)
{
	return lease_list_save(t, &t->txn.keys[0]);
}

static void read_list(struct lease_task *t)
{
	t->status = STATUS_OK;
	if (gives_up(t))
		return;
	lease_keys_begin(t, 1, LEASE_KEY_BYTES);
	lease_keys_add_record(t, LEASE_RECORD_LIST, audit_of(t)->session->id, TXN_READ);
	lease_transact(t, save_list, on_list);
}

static void clean_up(struct lease_task *t)
{
	if (audit_of(t)->session)
		audit_of(t)->session->audit = NULL;
}

bool lease_audit_ensure(struct lease_session *s)
{
	uint32_t server_changes = s->task.client->config.core->server_changes;

	if (!s->had_record)
		s->audited = server_changes;
	if (s->audited == server_changes)
		return true;
	if (s->audit)
		return false;
	s->audit = lease_task_create(s->task.client, sizeof(*s->audit), read_list);
	if (s->audit) {
		s->audit->task.cleanup = clean_up;
		s->audit->session = s;
		s->audit->server_changes = server_changes;
	}
	return false;
}

void lease_audit_detach(struct lease_session *s)
{
	if (s->audit)
		s->audit->session = NULL;
}
