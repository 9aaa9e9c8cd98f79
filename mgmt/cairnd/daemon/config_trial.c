/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/daemon/config_trial.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/cairnd/config/config_change.h"
#include "mgmt/cairnd/daemon/daemon.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/device_trial.h"
#include "mgmt/common/log.h"
#include "replication/core/time_units.h"

/* How long the node must work before the change is kept. */
#define SETTLE_NS (500 * NSEC_PER_MSEC)

/* The least time for which a rollback counts as running. */
#define REVERT_MIN_NS (60 * NSEC_PER_SEC)
#define CONFIRM_NS    (15 * NSEC_PER_SEC) /* the least time that a client gets to confirm */
#define DEATHS_MAX    3u

static void note_changes(struct config_trial *t, const json_t *changes)
{
	t->dataplane = config_change_needs_restart(changes);
	t->device =
		config_change_has(changes, "net.device") || config_change_has(changes, "net.bond_");
	t->gateway = config_change_has(changes, "redis.");
	t->hosted = config_change_has(changes, "hosted.");
	t->metrics = config_change_has(changes, "metrics.");
	t->control = config_change_has(changes, "control.");
}

/* Makes the node's processes use the file as it is now. */
static void activate(struct daemon *d)
{
	struct config_trial *t = &d->trial;
	const struct supervisor *s = &d->supervisor;
	uint64_t now_ns = daemon_now_ns();
	bool is_stopping = s->state == SUPERVISOR_STOPPING && !s->start_again;
	/* A change of settings never starts a node that the operator has stopped. */
	bool stopped = s->state == SUPERVISOR_STOPPED || d->deferred == DAEMON_STOP || is_stopping;

	t->old_dataplane = s->pid;
	t->old_gateway = d->redis.supervisor.pid;
	t->deadline_ns = now_ns + t->wait_ns;
	t->working_since_ns = 0;
	if (t->gateway)
		supervise_stop(&d->redis.supervisor, now_ns);
	device_trial_request(&d->config, t->device && t->phase == CONFIG_TRIAL_TRYING);
	daemon_reload(d);
	if (t->dataplane && !stopped && !d->leaving)
		(void)daemon_command(d, DAEMON_RESTART); /* the poll reports a failure */
}

static void report(struct daemon *d, const char *event, const char *text)
{
	daemon_add_event(d, event, text);
	events_log(&d->service.events);
}

/* Until the trial file is gone, the next start of cairnd repeats the rollback. */
static void revert(struct daemon *d)
{
	struct config_trial *t = &d->trial;
	struct config_file f;
	struct problem p;
	int rc = config_file_open(&f, d->config.file, &p);

	must(t->phase != CONFIG_TRIAL_REVERTING); /* there is only one previous file */
	if (rc == 0)
		rc = config_file_restore(&f, &p);
	if (rc == 0) {
		t->wait_ns = max_u64(t->wait_ns, REVERT_MIN_NS);
		t->phase = CONFIG_TRIAL_REVERTING;
		activate(d);
		report(d, "config_rolled_back", t->failure.text);
		rc = config_file_end_trial(&f, true, &p);
	} else {
		t->phase = CONFIG_TRIAL_IDLE;
	}
	config_file_close(&f);
	if (rc < 0) {
		log_problem(LOG_LEVEL_ERROR, "config_rollback_failed", &p);
		t->failure = p;
	}
}

static void commit(struct daemon *d)
{
	struct config_trial *t = &d->trial;
	struct config_file f;
	int rc = config_file_open(&f, d->config.file, &t->failure);

	must(t->phase == CONFIG_TRIAL_TRYING);
	must(!t->needs_confirmation); /* an unconfirmed change may have cut the machine off */
	if (rc == 0)
		rc = config_file_end_trial(&f, false, &t->failure);
	config_file_close(&f);
	device_trial_request(&d->config, false);
	t->phase = CONFIG_TRIAL_IDLE;
	if (rc < 0)
		revert(d);
	else
		report(d, "config_applied", "the node works with its new settings");
}

void config_trial_recover(struct daemon *d)
{
	struct config_trial *t = &d->trial;
	struct config_file f;
	struct config tried;
	struct problem p;

	if (config_file_open(&f, d->config.file, &p) == 0 && access(f.trial, F_OK) == 0) {
		problem_set(&t->failure, PROBLEM_CONFIG_ROLLED_BACK,
			    "cairnd stopped while the new settings were on trial");
		problem_cure(&t->failure, "run the command again");
		if (config_file_restore(&f, &p) == 0 &&
		    config_load(d->config.file, &d->fresh, &p) == 0)
			d->config = d->fresh;
		if (config_load(f.trial, &tried, &p) == 0) {
			json_t *changes = config_change_list(&tried, &d->config);

			note_changes(t, changes);
			json_decref(changes);
		}
	}
	config_file_close(&f);
}

void config_trial_resume(struct daemon *d)
{
	struct config_trial *t = &d->trial;

	if (t->failure.id == PROBLEM_NONE)
		return;
	/* A process that this cairnd has started already uses the restored file. */
	if (!d->supervisor.attached)
		t->dataplane = false;
	if (!d->redis.supervisor.attached)
		t->gateway = false;
	revert(d);
}

/* Returns whether the process is down and will not restart by itself. */
static bool stays_down(const struct supervisor *s)
{
	return s->state == SUPERVISOR_STOPPED || s->state == SUPERVISOR_FAILED;
}

bool config_trial_is_down(const struct daemon *d)
{
	const struct supervisor *s = &d->supervisor;
	bool keeps_crashing = s->quick_deaths >= DEATHS_MAX && s->failure.id != PROBLEM_NONE &&
			      !d->redis.node_serves;

	return stays_down(s) || d->small.id != PROBLEM_NONE || keeps_crashing;
}

int config_trial_begin(struct daemon *d, const struct config_file *f, const char *text,
		       const char *previous, const json_t *changes, uint64_t wait_ns,
		       struct problem *p)
{
	struct config_trial *t = &d->trial;
	bool on_trial = json_object_size(changes) > 0 &&
			!(config_change_needs_restart(changes) && config_trial_is_down(d));
	char line[EVENTS_TEXT_BYTES];
	struct api_view view;
	const char *name;
	json_t *change;

	if (config_file_write(f, text, on_trial ? previous : NULL, p) < 0)
		return -EINVAL;
	json_object_foreach((json_t *)changes, name, change)
	{
		snprintf(line, sizeof(line), "%s = %s (was %s)", name,
			 json_string_value(json_object_get(change, "to")),
			 json_string_value(json_object_get(change, "from")));
		report(d, "config_changed", line);
	}
	daemon_look(d, &view);
	*t = (struct config_trial) { .wait_ns = wait_ns, .before = trial_services_record(&view) };
	t->phase = on_trial ? CONFIG_TRIAL_TRYING : CONFIG_TRIAL_IDLE;
	note_changes(t, changes);
	activate(d);
	return 0;
}

static bool is_new(const struct supervisor *s, int old_pid)
{
	return s->state == SUPERVISOR_RUNNING && s->pid != old_pid;
}

static const struct problem *find_crash(const struct supervisor *s)
{
	bool failing = s->state == SUPERVISOR_WAITING && s->quick_deaths >= DEATHS_MAX;

	return failing || s->state == SUPERVISOR_FAILED ? &s->failure : NULL;
}

/* Returns a problem that waiting will not solve, or NULL. */
static const struct problem *find_failure(const struct daemon *d)
{
	const struct config_trial *t = &d->trial;
	const struct redis *r = &d->redis;

	if (t->dataplane && find_crash(&d->supervisor))
		return find_crash(&d->supervisor);
	if (t->dataplane && d->small.id != PROBLEM_NONE)
		return &d->small;
	if (t->metrics && d->metrics.problem.id != PROBLEM_NONE)
		return &d->metrics.problem;
	if (t->control && d->sender.problem.id != PROBLEM_NONE)
		return &d->sender.problem;
	for (uint32_t i = 0; t->hosted && i < HOSTED_MAX; i++)
		if (find_crash(&d->hosted.host[i].supervisor))
			return find_crash(&d->hosted.host[i].supervisor);
	if (!t->gateway)
		return NULL;
	/* The old gateway's report says nothing about the new settings. */
	bool is_new_report = is_new(&r->supervisor, t->old_gateway) && r->pid == r->supervisor.pid;
	bool cannot_listen =
		r->trouble.id == PROBLEM_REDIS_LISTEN || r->trouble.id == PROBLEM_REDIS_CERTIFICATE;

	if (is_new_report && cannot_listen)
		return &r->trouble;
	return find_crash(&r->supervisor);
}

/* A listener that waits for its first user is fine: creating one needs a running gateway. */
static bool gateway_works(const struct daemon *d)
{
	const struct redis *r = &d->redis;

	if (!config_has_redis(&d->config))
		return r->supervisor.pid == 0;
	if (!is_new(&r->supervisor, d->trial.old_gateway) || r->pid != r->supervisor.pid ||
	    !r->has_report)
		return false;
	return !r->node_serves || redis_is_healthy(r) || r->trouble.id == PROBLEM_REDIS_NO_USERS;
}

static bool dataplane_works(const struct daemon *d, const struct api_view *view)
{
	const char *state = api_state(view);
	bool is_not_meant_to_serve =
		strcmp(state, CTL_NODE_LEARNER) == 0 || strcmp(state, CTL_NODE_DRAINED) == 0;

	return is_new(&d->supervisor, d->trial.old_dataplane) &&
	       (api_healthy(view) || is_not_meant_to_serve);
}

/* The hosts restart for these settings, so the next node must wait until they are ready again. */
static bool hosts_work(const struct daemon *d)
{
	const struct config_trial *t = &d->trial;

	if (!d->redis.node_serves) /* the hosts cannot get ready, whatever the settings */
		return true;
	for (uint32_t i = 0; (t->gateway || t->hosted) && i < HOSTED_MAX; i++) {
		const struct host *host = &d->hosted.host[i];

		if (hosted_is_warming(host) ||
		    (t->hosted && host->supervisor.state == SUPERVISOR_WAITING))
			return false;
	}
	return true;
}

static bool is_unproven(const struct port_stats *port)
{
	return port->link == PORT_STALLED || (port->is_on_trial && port_stats_works(port));
}

/* Returns what does not work with the current settings yet, or NULL. */
static const char *find_missing(const struct daemon *d, const struct api_view *view)
{
	const struct config_trial *t = &d->trial;

	if (t->dataplane && !dataplane_works(d, view))
		return "the node";
	bool has_port_counters = view->region && !view->foreign;

	if (t->device && has_port_counters && is_unproven(&view->region->port[0]))
		return "the network device";
	if (!hosts_work(d))
		return "a hosted database";
	if (t->gateway && !gateway_works(d))
		return "the Redis gateway";
	return trial_services_missing(&t->before, view);
}

static bool has_settled(struct daemon *d, const struct api_view *view)
{
	struct config_trial *t = &d->trial;
	bool restarted = t->dataplane || t->phase == CONFIG_TRIAL_REVERTING;
	/* A new process may fail soon after its start, whereas a reload has an immediate result. */
	bool needs_time = restarted || t->gateway || t->hosted;

	if (find_missing(d, view))
		t->working_since_ns = 0;
	else if (t->working_since_ns == 0)
		t->working_since_ns = view->now_ns;
	return t->working_since_ns != 0 &&
	       (view->now_ns - t->working_since_ns >= SETTLE_NS || !needs_time);
}

bool config_trial_is_unconfirmed(const struct config_trial *t)
{
	return t->phase == CONFIG_TRIAL_TRYING && t->needs_confirmation && t->working_since_ns != 0;
}

/* Sets d->trial.failure and returns true if the trial has failed. */
static bool has_failed(struct daemon *d, const struct api_view *view)
{
	struct config_trial *t = &d->trial;
	const struct problem *failure = find_failure(d);
	const char *missing = find_missing(d, view);

	if (failure)
		problem_set(&t->failure, PROBLEM_CONFIG_ROLLED_BACK, "%s", failure->text);
	else if (t->dataplane && d->supervisor.state == SUPERVISOR_STOPPED)
		problem_set(&t->failure, PROBLEM_CONFIG_ROLLED_BACK,
			    "the node was stopped while the new settings were on trial");
	else if (config_trial_is_unconfirmed(t) &&
		 view->now_ns >= max_u64(t->deadline_ns, t->working_since_ns + CONFIRM_NS))
		problem_set(&t->failure, PROBLEM_CONFIG_ROLLED_BACK,
			    "the command did not reach the machine over a new connection after "
			    "the network change");
	else if (view->now_ns >= t->deadline_ns && missing)
		problem_set(&t->failure, PROBLEM_CONFIG_ROLLED_BACK,
			    "%s did not return to service within %.0f s (node state %s)", missing,
			    (double)t->wait_ns / NSEC_PER_SEC, api_state(view));
	return t->failure.id != PROBLEM_NONE;
}

void config_trial_poll(struct daemon *d, const struct api_view *view)
{
	struct config_trial *t = &d->trial;

	switch (t->phase) {
	case CONFIG_TRIAL_IDLE:
		break;
	case CONFIG_TRIAL_TRYING:
		if (has_failed(d, view))
			revert(d);
		else if (has_settled(d, view) && !t->needs_confirmation)
			commit(d);
		break;
	case CONFIG_TRIAL_REVERTING:
		if (has_settled(d, view) || view->now_ns >= t->deadline_ns ||
		    stays_down(&d->supervisor))
			t->phase = CONFIG_TRIAL_IDLE;
		break;
	}
}
