/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/daemon/routes_config.h"

#include <errno.h>
#include <stdlib.h>

#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/cairnd/config/config_change.h"
#include "mgmt/cairnd/node/driver_args.h"
#include "mgmt/common/config_edit.h"
#include "mgmt/common/log.h"
#include "replication/core/time_units.h"

#define SCHEMA	    "cairn.config-change/1"
#define WAIT_MS	    600000
#define WAIT_MS_MAX 86400000

struct change {
	json_t *request;
	json_t *settings; /* part of request */
	const char *allow;
	json_int_t owner, wait_ms;
	int needs_trial, needs_confirmation, confirm;
	bool privileged;

	struct config_file file;
	char *old_text, *text;
	json_t *changes;
};

static json_t *describe_trial(const struct config_trial *t)
{
	json_t *object = json_pack("{s:b, s:b, s:b}", "started", t->wait_ns != 0, "running",
				   t->phase != CONFIG_TRIAL_IDLE, "unconfirmed",
				   config_trial_is_unconfirmed(t));
	json_t *error = t->failure.id != PROBLEM_NONE ? api_error(&t->failure) : NULL;

	if (error)
		json_object_set(object, "error", json_object_get(error, "error"));
	json_decref(error);
	return object;
}

unsigned routes_config_get(struct daemon *d, const struct http_request *request,
			   struct http_body *body)
{
	struct api_view view;
	struct problem p;

	(void)request;
	daemon_look(d, &view);
	body->json = api_config(&view);
	api_set(body->json, "pending",
		config_load(d->config.file, &d->fresh, &p) == 0
			? config_change_list(&d->config, &d->fresh)
			: json_null());
	api_set(body->json, "trial", describe_trial(&d->trial));
	api_set(body->json, "locked", json_boolean(view.now_ns < d->guard.expires_ns));
	return 200;
}

static int read_request(const struct http_request *request, struct change *c, struct problem *p)
{
	const char *text = http_argument(request, "request"), *name;
	json_t *value;

	c->request = text ? json_loads(text, 0, NULL) : NULL;
	c->privileged = http_is_privileged(request) && !http_argument(request, "operator");
	bool valid = json_unpack(c->request, "{s:o, s?s, s?I, s?I, s?b, s?b, s?b !}", "settings",
				 &c->settings, "allow", &c->allow, "owner", &c->owner, "wait_ms",
				 &c->wait_ms, "needs_trial", &c->needs_trial, "needs_confirmation",
				 &c->needs_confirmation, "confirm", &c->confirm) == 0 &&
		     json_is_object(c->settings) && c->wait_ms > 0 && c->wait_ms <= WAIT_MS_MAX &&
		     (!c->allow || !strcmp(c->allow, "reload") || !strcmp(c->allow, "restart"));

	json_object_foreach(c->settings, name, value)
	{
		valid &= json_is_string(value) || json_is_null(value);
	}
	if (valid)
		return 0;
	problem_set(p, PROBLEM_API_ARGUMENT, "the argument 'request' is missing or malformed");
	return problem_cure(p, "use cairnctl config set, or see docs/reference/http-api.md");
}

static int edit(struct change *c, const char *file, struct problem *p)
{
	const char *name;
	json_t *value;

	if (config_file_open(&c->file, file, p) < 0 || config_file_lock(&c->file, p) < 0)
		return -EINVAL;
	c->old_text = config_file_read(c->file.path, p);
	if (!c->old_text)
		return -EINVAL;
	c->text = strdup(c->old_text);
	if (!c->text)
		return problem_set(p, PROBLEM_NO_MEMORY, "out of memory");
	json_object_foreach(c->settings, name, value)
	{
		if (config_edit(&c->text, file, name, json_string_value(value), p) < 0)
			return -EINVAL;
	}
	return 0;
}

/* Checks permissions before anything opens a path from the request. Leaves the result in fresh. */
static int validate(struct daemon *d, struct change *c, struct problem *p)
{
	struct api_view view;

	if (d->leaving)
		return problem_set(p, PROBLEM_API_REFUSED, "cairnd is stopping");
	if (d->trial.phase != CONFIG_TRIAL_IDLE)
		return problem_set(p, PROBLEM_RESTART_LOCKED, "another change is on trial");
	if (c->needs_trial && config_trial_is_down(d)) {
		problem_set(p, PROBLEM_API_REFUSED,
			    "the dataplane is not running, so the change could not be rolled back");
		return problem_cure(p, "start the node, then run the command again");
	}
	if (edit(c, d->config.file, p) < 0 ||
	    config_edit_load(c->text, d->config.file, &d->fresh, p) < 0)
		return -EINVAL;
	c->changes = config_change_list(&d->config, &d->fresh);
	if (config_change_check(c->changes, p) < 0 ||
	    (!c->privileged &&
	     config_change_check_unprivileged(c->changes, c->settings, c->file.path, p) < 0) ||
	    (json_object_get(c->changes, "net.driver_args") &&
	     driver_args_check(&d->fresh, p) < 0) ||
	    config_change_check_listeners(&d->config, &d->fresh, p) < 0 ||
	    service_link_check(&d->config, &d->fresh, p) < 0)
		return -EINVAL;
	daemon_look(d, &view);
	if (config_change_needs_restart(c->changes) &&
	    restart_guard_check_memory(&view, &d->fresh, p) < 0)
		return -EINVAL;
	return restart_guard_check_config(&view, &d->fresh, p);
}

static const char *action_of(const struct change *c)
{
	if (config_change_needs_restart(c->changes))
		return "restart";
	if (json_object_size(c->changes) > 0)
		return "reload";
	return strcmp(c->text, c->old_text) != 0 ? "write" : "none";
}

/* The file may have edits that are not in effect yet, and that a rollback must not keep. */
static int find_previous(const struct daemon *d, struct change *c, struct problem *p)
{
	struct config old;

	if (config_edit_load(c->old_text, d->config.file, &old, p) < 0) {
		free(c->old_text);
		c->old_text = strdup(c->text);
		old = d->fresh;
	}
	if (!c->old_text)
		return problem_set(p, PROBLEM_NO_MEMORY, "out of memory");
	if (config_change_undo(&c->old_text, &old, &d->config, p) < 0)
		return -EINVAL;
	return config_edit_load(c->old_text, d->config.file, &old, p);
}

static int apply(struct daemon *d, struct change *c, struct problem *p)
{
	if (config_change_needs_restart(c->changes) && strcmp(c->allow, "restart") != 0) {
		problem_set(p, PROBLEM_API_REFUSED, "the change needs a restart of the dataplane");
		return problem_cure(p, "run the command again");
	}
	if (restart_guard_check_lock(&d->guard, (uint64_t)c->owner, daemon_now_ns(), p) < 0 ||
	    find_previous(d, c, p) < 0 ||
	    config_trial_begin(d, &c->file, c->text, c->old_text, c->changes,
			       (uint64_t)c->wait_ms * NSEC_PER_MSEC, p) < 0)
		return -EINVAL;
	d->trial.needs_confirmation = c->needs_confirmation;
	return 0;
}

/* A confirmation that arrives before the new settings are in effect proves nothing. */
static const char *confirm(struct config_trial *t, struct change *c)
{
	if (config_trial_is_unconfirmed(t))
		t->needs_confirmation = false;
	c->changes = json_object();
	c->allow = NULL;
	return "none";
}

static void release(struct change *c)
{
	config_file_close(&c->file);
	json_decref(c->request);
	json_decref(c->changes);
	free(c->old_text);
	free(c->text);
}

int routes_config_reload(struct daemon *d, json_t *settings, bool privileged, struct problem *p)
{
	struct change c = { .settings = settings,
			    .allow = "reload",
			    .wait_ms = WAIT_MS,
			    .privileged = privileged,
			    .file = { .directory = -1, .lock = -1 } };
	int rc = validate(d, &c, p);

	if (rc == 0 && strcmp(action_of(&c), "none") != 0)
		rc = apply(d, &c, p);
	release(&c);
	return rc;
}

unsigned routes_config_post(struct daemon *d, const struct http_request *request,
			    struct http_body *body)
{
	struct change c = { .wait_ms = WAIT_MS, .file = { .directory = -1, .lock = -1 } };
	bool down = config_trial_is_down(d);
	const char *action = NULL;
	json_t *drivers = NULL;
	unsigned status = 200;
	struct problem p;

	if (read_request(request, &c, &p) < 0)
		status = 400;
	else if (c.confirm)
		action = confirm(&d->trial, &c);
	else if (validate(d, &c, &p) < 0)
		status = p.id == PROBLEM_CONFIG_PRIVILEGED ? 403 : 409;
	else
		action = action_of(&c);
	if (action && json_object_get(c.changes, "net.driver_args"))
		drivers = driver_args_usage(&d->fresh);
	if (action && c.allow && strcmp(action, "none") != 0)
		status = apply(d, &c, &p) < 0 ? 409 : 202;
	if (status < 400 && c.allow && config_file_note_request(&c.file, c.settings, &p) < 0)
		log_problem(LOG_LEVEL_WARNING, "config_note_failed", &p);
	body->json = status < 400 ? api_answer(SCHEMA) : api_error(&p);
	if (status < 400) {
		api_set(body->json, "action", json_string(action));
		api_set(body->json, "changes", json_incref(c.changes));
		api_set(body->json, "down", json_boolean(down));
		api_set(body->json, "network", json_boolean(config_change_is_network(c.changes)));
		json_object_set(body->json, "drivers", drivers);
	}
	json_decref(drivers);
	release(&c);
	return status;
}
