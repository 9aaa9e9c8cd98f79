/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/execution/flush.h"

#include <stdio.h>

#include "mgmt/redis/gateway/execution/keyspace.h"
#include "mgmt/redis/gateway/gateway.h"
#include "mgmt/redis/store/flush_probe.h"
#include "replication/core/time_units.h"

/*
 * The first attempt is not announced to the gateways, so it must end before the edits that the
 * nodes refuse time out. Each further attempt waits twice as long for edits to stop. Correctness
 * depends on none of these limits.
 */
#define FIRST_NS       (100 * NSEC_PER_MSEC)
#define WINDOW_WORK_NS (5 * NSEC_PER_MSEC) /* CPU time of FLUSH_WINDOW deletes */
#define RETRIES_MAX    5u
#define ANNOUNCE_NS    (FLUSH_CACHE_NS + 100 * NSEC_PER_MSEC)
#define PAUSE_NS       (2 * NSEC_PER_MSEC)

#define DELETE_RETRIES_MAX 3u

struct flush_command {
	struct list link; /* in gateway.flushes or flush.commands */
	struct request *request;
	bool has_waited; /* for another flush */
};

/* Serves all equal commands that were waiting when it got the marker. */
struct flush {
	struct gateway *gateway;
	struct list commands;
	struct keyspace_pass pass;
	struct flush_lease lease;
	struct flush_probe probe;
	struct alarm pause;
	uint32_t retries, delete_retries;
	uint64_t end_ns;		/* of the attempt's wait for edits to stop */
	uint64_t enforced_ns, write_ns; /* the start and duration of the marker's last write */
	uint64_t stamp;			/* from before the listing */
	bool is_unguarded;		/* the marker has found no space */
	bool has_deleted;		/* a further listing only checks that no key is left */
	enum outcome outcome;
};

static void begin_next(struct gateway *g);
static void enforce(struct alarm *t);
static void await_quiet(struct alarm *t);

/* ---- commands ---- */

uint16_t flush_databases(const struct request *r)
{
	bool covers_all =
		text_is(r->argv[0], "flushall") && !share_is_partial(&r->connection->share);

	return covers_all ? request_user(r)->databases : (uint16_t)(1u << r->db);
}

static bool covers_same_keys(const struct request *a, const struct request *b)
{
	const struct share *one = &a->connection->share, *other = &b->connection->share;
	bool has_same_slots = one->first == other->first && one->end == other->end;

	return flush_databases(a) == flush_databases(b) && request_user(a) == request_user(b) &&
	       has_same_slots;
}

void flush_report(const struct request *r, const struct user *user)
{
	const struct share *share = &r->connection->share;
	struct deletion_event e = { 0 };
	char command[64] = ": FLUSHALL";

	if (share_is_partial(share))
		snprintf(command, sizeof(command), ": FLUSHDB of database %u, slots %u-%u", r->db,
			 share->first, share->end - 1u);
	else if (flush_databases(r) == 1u << r->db)
		snprintf(command, sizeof(command), ": FLUSHDB of database %u", r->db);
	deletion_event_add(&e, "Redis user ");
	deletion_event_add_bytes(&e, user->name, min_u64(user->entry.name.bytes, 64));
	deletion_event_add(&e, " at ");
	deletion_event_add(&e, r->connection->address);
	deletion_event_add(&e, command);
	if (r->gateway->report_deletion)
		r->gateway->report_deletion(r->gateway, &e);
}

static void complete(struct flush_command *c, enum outcome outcome)
{
	struct request *r = c->request;

	list_remove(&c->link);
	buffer_release(&r->connection->account, c, sizeof(*c));
	reply_ok(&r->reply);
	request_finish(r, outcome);
}

/* An abandoned retry would delete what was written after another flush became visible. */
static bool is_abandoned(const struct flush_command *c)
{
	const struct connection *connection = c->request->connection;

	return c->has_waited && (connection->account.closed || connection->input_ended);
}

/* Takes the waiting commands that equal the flush's first one. Returns false if all are abandoned.
 */
static bool take_commands(struct flush *f)
{
	struct list *waiting = &f->gateway->flushes;
	bool is_wanted = false;

	for (struct list *link = waiting->next, *next; link != waiting; link = next) {
		const struct request *r = CONTAINER(link, struct flush_command, link)->request;

		next = link->next;
		if (covers_same_keys(r, f->pass.request))
			list_add(&f->commands, link);
	}
	LIST_FOREACH (link, &f->commands) {
		struct flush_command *c = CONTAINER(link, struct flush_command, link);

		c->has_waited |= f->lease.has_rival;
		is_wanted |= !is_abandoned(c);
	}
	return is_wanted;
}

/* ---- ending and retrying ---- */

static void released(struct flush_lease *l, enum outcome outcome)
{
	struct flush *f = CONTAINER(l, struct flush, lease);
	struct gateway *g = f->gateway;

	/* The release may have failed, but the marker expires anyway. */
	outcome = outcome_after(f->outcome, f->pass.request->changed);
	g->flush_gate.read_ns = 0;
	while (!list_is_empty(&f->commands))
		complete(CONTAINER(f->commands.next, struct flush_command, link), outcome);
	version_set_free(&f->pass.versions);
	buffer_release(NULL, f, 0);
	begin_next(g);
}

static void finish(struct flush *f, enum outcome outcome)
{
	f->outcome = outcome;
	flush_lease_release(&f->lease, released);
}

static void pause_for(struct flush *f, uint64_t ns, void (*then)(struct alarm *t))
{
	f->pause.run = then;
	alarm_set(&f->gateway->alarms, &f->pause, ns);
}

static void announced(struct flush_lease *l, enum outcome outcome)
{
	(void)outcome; /* the next write reports a lasting failure */
	pause_for(CONTAINER(l, struct flush, lease), ANNOUNCE_NS, enforce);
}

/* Nodes accept edits again for a while, so that a transaction can get its remaining locks. */
static void next_attempt(struct flush *f)
{
	if (f->retries++ == RETRIES_MAX)
		finish(f, OUTCOME_BUSY);
	else
		flush_lease_hold(&f->lease, FLUSH_ANNOUNCED, announced);
}

static void retry(struct flush *f)
{
	if (f->gateway->alarms.now_ns < f->end_ns)
		pause_for(f, PAUSE_NS, await_quiet);
	else
		next_attempt(f);
}

/* ---- the steps, from last to first ---- */

static void probe(struct flush *f, uint64_t end_ns,
		  void (*done)(struct flush_probe *, enum outcome))
{
	if (f->is_unguarded)
		done(&f->probe, OUTCOME_OK);
	else
		flush_probe_start(&f->probe, end_ns, done);
}

static void confirm(struct flush *f, void (*done)(struct flush_probe *, enum outcome))
{
	probe(f, f->gateway->alarms.now_ns + f->gateway->queues.timeout_ns / 2, done);
}

/* F-QUIET: no edit has run since before the listing. */
static bool was_quiet(const struct flush *f, enum outcome outcome)
{
	return outcome == OUTCOME_OK && f->probe.stamp == f->stamp;
}

static void deletes_confirmed(struct flush_probe *p, enum outcome outcome)
{
	struct flush *f = CONTAINER(p, struct flush, probe);

	f->has_deleted = true;
	f->end_ns = f->gateway->alarms.now_ns + f->gateway->queues.timeout_ns;
	if (was_quiet(f, outcome) && !f->is_unguarded && !f->pass.has_stray)
		finish(f, OUTCOME_OK);
	else
		retry(f);
}

static void delete_again(struct alarm *t)
{
	keyspace_delete_unchanged(&CONTAINER(t, struct flush, pause)->pass);
}

/* A client's retry would also delete the writes since the listing, so the gateway retries first. */
static void deleted(struct keyspace_pass *p, enum outcome outcome)
{
	struct flush *f = CONTAINER(p, struct flush, pass);

	if (outcome == OUTCOME_OK)
		confirm(f, deletes_confirmed);
	else if (outcome_is_timeout(outcome) && f->delete_retries++ < DELETE_RETRIES_MAX)
		pause_for(f, PAUSE_NS, delete_again);
	else
		finish(f, outcome);
}

static void listing_confirmed(struct flush_probe *p, enum outcome outcome)
{
	struct flush *f = CONTAINER(p, struct flush, probe);

	f->pass.done = deleted;
	if (!was_quiet(f, outcome)) {
		retry(f);
	} else if (f->pass.versions.count == 0) {
		finish(f, OUTCOME_OK);
	} else {
		flush_report(f->pass.request, request_user(f->pass.request));
		keyspace_delete_unchanged(&f->pass);
	}
}

static void listed(struct keyspace_pass *p, enum outcome outcome)
{
	struct flush *f = CONTAINER(p, struct flush, pass);

	if (f->has_deleted && p->versions.count != 0)
		finish(f, OUTCOME_PARTLY);
	else if (outcome == OUTCOME_OK)
		confirm(f, listing_confirmed);
	else if (outcome == OUTCOME_OVER_LIMIT)
		next_attempt(f);
	else if (outcome == OUTCOME_BUSY)
		retry(f);
	else
		finish(f, outcome);
}

/* Estimates the deletes that fit into half of an edit's timeout. */
static size_t first_keys_max(const struct flush *f)
{
	const struct queues *q = &f->gateway->queues;
	uint32_t writes = backend_shard_count(q->backend) > 1 ? 1 : FLUSH_WINDOW / SESSION_WINDOW;

	return FLUSH_WINDOW * (q->timeout_ns / 2 / (writes * f->write_ns + WINDOW_WORK_NS));
}

static void edits_stopped(struct flush_probe *p, enum outcome outcome)
{
	struct flush *f = CONTAINER(p, struct flush, probe);

	f->stamp = p->stamp;
	f->pass.done = listed;
	f->pass.ignores_locks = f->is_unguarded;
	f->pass.keys_max = f->retries == 0 ? first_keys_max(f) : SIZE_MAX;
	f->pass.end_ns = f->retries == 0 ? f->end_ns : UINT64_MAX;
	if (outcome == OUTCOME_OK)
		keyspace_record(&f->pass);
	else
		next_attempt(f);
}

static void await_quiet(struct alarm *t)
{
	struct flush *f = CONTAINER(t, struct flush, pause);

	probe(f, f->end_ns, edits_stopped);
}

/* A flush must also work in a cluster that has no space left for the marker. */
static void enforced(struct flush_lease *l, enum outcome outcome)
{
	struct flush *f = CONTAINER(l, struct flush, lease);

	f->is_unguarded |= outcome == OUTCOME_FULL;
	f->write_ns = f->gateway->alarms.now_ns - f->enforced_ns;
	f->end_ns = f->gateway->alarms.now_ns + (FIRST_NS << f->retries);
	if (!f->has_deleted && !take_commands(f))
		finish(f, OUTCOME_BUSY);
	else if (l->has_rival)
		pause_for(f, PAUSE_NS, enforce);
	else if (outcome == OUTCOME_OK || outcome == OUTCOME_FULL)
		await_quiet(&f->pause);
	else
		finish(f, outcome);
}

static void enforce(struct alarm *t)
{
	struct flush *f = CONTAINER(t, struct flush, pause);

	f->enforced_ns = f->gateway->alarms.now_ns;
	flush_lease_hold(&f->lease, FLUSH_ENFORCED, enforced);
}

/* ---- starting ---- */

/* Covers only the user's prefixes, so that its flush does not stop the edits of other users. */
static void set_rules(struct flush_marker *m, const struct user *user, uint16_t databases)
{
	struct text prefixes[FLUSH_RULES_MAX] = { text_of("") };

	m->rule_count = user ? user_write_prefixes(user, prefixes, FLUSH_RULES_MAX) : 1;
	for (uint32_t i = 0; i < m->rule_count; i++)
		m->rules[i] = flush_rule(databases, prefixes[i].data, prefixes[i].bytes);
}

static void begin_next(struct gateway *g)
{
	g->is_flushing = !list_is_empty(&g->flushes);
	if (!g->is_flushing)
		return;
	struct request *r = CONTAINER(g->flushes.next, struct flush_command, link)->request;
	struct flush *f = buffer_alloc(NULL, sizeof(*f));
	uint64_t owner = gateway_random(g) | 1;

	*f = (struct flush) {
		.gateway = g,
		.pass = { .request = r,
			  .databases = flush_databases(r),
			  .versions.seed = g->queues.by_name.seed,
			  .writers = f->probe.writers },
		.lease = { .queues = &g->queues, .marker.owner = owner },
		.probe = { .queues = &g->queues, .owner = owner },
	};
	list_init(&f->commands);
	set_rules(&f->lease.marker, request_user(r), flush_databases(r));
	alarm_init(&f->pause, NULL);
	/* The pause gives a turn to edits, and to the flushes of other gateways. */
	if (CONTAINER(g->flushes.next, struct flush_command, link)->has_waited)
		pause_for(f, 2 * PAUSE_NS, enforce);
	else
		enforce(&f->pause);
}

bool flush_parse(struct request *r)
{
	return r->argc == 1 ||
	       (r->argc == 2 && (text_is(r->argv[1], "sync") || text_is(r->argv[1], "async"))) ||
	       reply_error(&r->reply, REPLY_SYNTAX);
}

void flush_serve(struct request *r)
{
	if (!request_user(r))
		reply_error(&r->reply, "NOAUTH Authentication required.");
	if (!request_user(r) || !flush_parse(r)) {
		request_finish(r, OUTCOME_OK);
		return;
	}
	struct flush_command *c = buffer_alloc(&r->connection->account, sizeof(*c));

	if (!r->user) /* an ACL change must not alter which keys the flush covers */
		r->user = user_retain(r->connection->user);
	*c = (struct flush_command) { .request = r, .has_waited = r->gateway->is_flushing };
	list_init(&c->link);
	list_add(&r->gateway->flushes, &c->link);
	if (!c->has_waited)
		begin_next(r->gateway);
}
