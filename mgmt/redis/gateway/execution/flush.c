/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/execution/flush.h"

#include "mgmt/redis/gateway/execution/keyspace.h"
#include "mgmt/redis/gateway/gateway.h"

struct flush {
	struct keyspace_pass pass;
	struct flush_lease lease;
	struct job check;
	struct flush_marker running; /* as the last check found it */
	struct alarm pause;
	uint16_t databases;
	bool has_waited;    /* for another flush */
	bool has_old_nodes; /* they ignore the marker */
	bool is_large;
	enum outcome outcome;
};

static void finish(struct flush *f, enum outcome outcome)
{
	struct request *r = f->pass.request;

	version_set_free(&f->pass.versions);
	buffer_release(&r->connection->account, f, sizeof(*f));
	reply_ok(&r->reply);
	request_finish(r, outcome_after(outcome, r->changed));
}

static void wait_for_rival(struct flush *f)
{
	f->has_waited = true;
	alarm_set(f->lease.queues->alarms, &f->pause, FLUSH_POLL_NS);
}

/* ---- a large flush ---- */

/* Without the marker, a key that the flush has kept may have been edited. */
static void released(struct flush_lease *l, enum outcome outcome)
{
	struct flush *f = CONTAINER(l, struct flush, lease);

	(void)outcome; /* the marker expires anyway */
	f->pass.request->gateway->flush_gate.read_ns = 0;
	finish(f, f->pass.has_kept && (!l->is_intact || f->has_old_nodes) ? OUTCOME_PARTLY
									  : f->outcome);
}

static void release(struct keyspace_pass *p, enum outcome outcome)
{
	struct flush *f = CONTAINER(p, struct flush, pass);

	f->outcome = outcome;
	flush_lease_release(&f->lease, released);
}

/* A flush must also work in a cluster that has no space left for the marker. */
static void acquired(struct flush_lease *l, enum outcome outcome)
{
	struct flush *f = CONTAINER(l, struct flush, lease);

	f->pass.done = release;
	if (outcome == OUTCOME_OK || outcome == OUTCOME_FULL)
		keyspace_delete_unchanged(&f->pass);
	else if (l->has_rival)
		wait_for_rival(f);
	else
		release(&f->pass, outcome);
}

static void begin_large(struct flush *f)
{
	f->is_large = true;
	f->has_old_nodes = backend_facts(f->lease.queues->backend, 0).has_old_nodes;
	flush_lease_acquire(&f->lease, acquired);
}

/* ---- a small flush ---- */

static size_t delete_run(struct task *t)
{
	for (struct task_key *k = t->keys; k; k = k->next)
		item_delete(k->item);
	return 0;
}

static void delete_done(struct task *t, enum outcome outcome)
{
	struct flush *f = CONTAINER(t, struct flush, pass.task);

	f->pass.request->changed = t->wrote && outcome == OUTCOME_OK;
	task_clear(t);
	if (outcome == OUTCOME_OK || outcome == OUTCOME_UNKNOWN || outcome == OUTCOME_DOWN)
		finish(f, outcome);
	else
		begin_large(f);
}

static void collected(struct keyspace_pass *p, enum outcome outcome)
{
	struct flush *f = CONTAINER(p, struct flush, pass);

	if (outcome == OUTCOME_OK) {
		task_start(&p->task);
		return;
	}
	task_clear(&p->task);
	if (outcome == OUTCOME_OVER_LIMIT)
		begin_large(f);
	else
		finish(f, outcome);
}

static void begin_small(struct flush *f)
{
	struct request *r = f->pass.request;

	task_init(&f->pass.task, &r->gateway->executor, &r->connection->account);
	f->pass.task.run = delete_run;
	f->pass.task.done = delete_done;
	f->pass.done = collected;
	keyspace_collect(&f->pass);
}

/* ---- waiting for another flush ---- */

static size_t check_run(struct job *j, struct item *item)
{
	CONTAINER(j, struct flush, check)->running = flush_lease_read(item);
	return 0;
}

static void check_done(struct job *j, enum outcome outcome)
{
	struct flush *f = CONTAINER(j, struct flush, check);
	const struct connection *c = f->pass.request->connection;
	uint16_t busy = flush_rule_databases(f->running.rules[0]);

	/* An abandoned retry would delete what was written after another flush became visible. */
	if (f->has_waited && (c->account.closed || c->input_ended))
		finish(f, OUTCOME_BUSY);
	else if (outcome != OUTCOME_OK)
		finish(f, outcome);
	else if (f->is_large ? busy : busy & f->databases)
		wait_for_rival(f);
	else
		begin_small(f);
}

static void check(struct alarm *t)
{
	struct flush *f = CONTAINER(t, struct flush, pause);

	f->check = (struct job) { .run = check_run, .done = check_done };
	queue_add_urgent(f->lease.queues, text_of(FLUSH_MARKER_KEY), &f->check);
}

/* Covers only the user's prefixes, so that its flush does not stop the edits of other users. */
static void set_rules(struct flush_marker *m, const struct user *user, uint16_t databases)
{
	struct text prefixes[FLUSH_RULES_MAX] = { text_of("") };

	m->rule_count = user ? user_write_prefixes(user, prefixes, FLUSH_RULES_MAX) : 1;
	for (uint32_t i = 0; i < m->rule_count; i++)
		m->rules[i] = flush_rule(databases, prefixes[i].data, prefixes[i].bytes);
}

bool flush_parse(struct request *r)
{
	return r->argc == 1 ||
	       (r->argc == 2 && (text_is(r->argv[1], "sync") || text_is(r->argv[1], "async"))) ||
	       reply_error(&r->reply, REPLY_SYNTAX);
}

void flush_serve(struct request *r)
{
	if (!flush_parse(r)) {
		request_finish(r, OUTCOME_OK);
		return;
	}
	struct flush *f = buffer_alloc(&r->connection->account, sizeof(*f));
	bool all = text_is(r->argv[0], "flushall");

	*f = (struct flush) {
		.pass = { .request = r,
			  .all_databases = all,
			  .versions.seed = r->gateway->queues.by_name.seed },
		.lease = { .queues = &r->gateway->queues,
			   .marker.owner = gateway_random(r->gateway) | 1 },
		.databases = all ? UINT16_MAX : (uint16_t)(1u << r->db),
	};
	set_rules(&f->lease.marker, request_user(r), f->databases);
	alarm_init(&f->pause, check);
	check(&f->pause);
}
