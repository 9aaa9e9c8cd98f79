/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/daemon/config_follow.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/cairnd/daemon/routes_config.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/os/file.h"
#include "mgmt/shared/shared_settings.h"

#define POLL_NS	    200000000ull
#define OUTDATED_NS 30000000000ull

static void report(struct daemon *d, const char *event, const char *text)
{
	daemon_add_event(d, event, text);
	events_log(&d->service.events);
}

/* ---- files ----------------------------------------------------------------------------------- */

/* Offers the node's schedule from before the cluster shared one. Returns true until that is done.
 */
static bool offer_schedule(struct daemon *d)
{
	const struct shared_config *s = &d->follow.shared;
	const struct config *c = &d->config;
	const json_t *current = shared_config_get(s, BACKUP_SCHEDULE_FILE, "value");
	char path[PATH_MAX];

	if (current && (!shared_config_get(s, BACKUP_SCHEDULE_FILE, "adopted") ||
			shared_config_is_applied(c, s, BACKUP_SCHEDULE_FILE)))
		return false;
	json_t *own = json_load_file(backup_schedule_path(c->file, path), 0, NULL);
	/* A schedule without that field was made for this node alone, as in a container. */
	json_t *merged =
		json_object_get(own, "rclone") ? shared_config_merge_schedules(current, own) : NULL;
	bool offers = merged && !json_equal(merged, current);

	if (offers) {
		json_t *entry = shared_config_entry(merged);
		json_t *entries = json_pack("{s:o}", BACKUP_SCHEDULE_FILE, entry);

		json_object_set_new(entry, "adopted", json_true());
		(void)shared_config_propose(c, s, entries);
		json_decref(entries);
	}
	json_object_del(merged, "requested_s");
	json_object_del(own, "requested_s");
	if (merged && !offers && !json_equal(merged, own) && !d->follow.has_merged) {
		d->follow.has_merged = true;
		report(d, "schedule_merged",
		       "the nodes' schedules differed; check cairnctl backups status");
	}
	json_decref(merged);
	json_decref(own);
	return offers;
}

static int write_value(struct daemon *d, const char *name, const json_t *value)
{
	char path[PATH_MAX], temporary[PATH_MAX + 8];
	char *dumped = json_dumps(value, JSON_COMPACT);
	const char *text = dumped ? dumped : json_string_value(value);
	int rc = -EINVAL;

	snprintf(temporary, sizeof(temporary), "%s.new",
		 shared_config_path(&d->config, name, path));
	if (json_is_null(value))
		rc = unlink(path) == 0 || errno == ENOENT ? file_sync_parent(path) : -errno;
	else if (text)
		rc = file_replace(path, text,
				  (struct file_options) { .mode = 0600, .temporary = temporary });
	free(dumped);
	return rc == 0 ? 0
		       : problem_set(&d->follow.problem, PROBLEM_SHARED_OUTDATED,
				     "cannot write the cluster's configuration to %.300s: %s", path,
				     strerror(-rc));
}

static bool apply_file(struct daemon *d, const char *name)
{
	const struct shared_config *s = &d->follow.shared;
	char path[PATH_MAX];

	if (shared_config_is_applied(&d->config, s, name))
		return true;
	if (write_value(d, name, shared_config_get(s, name, "value")) < 0)
		return false;
	json_t *applied = json_pack("{s:O}", name, shared_config_get(s, name, "id"));

	json_object_update_missing_new(
		applied,
		json_load_file(shared_config_path(&d->config, SHARED_APPLIED, path), 0, NULL));
	int rc = write_value(d, SHARED_APPLIED, applied);

	json_decref(applied);
	if (rc == 0)
		report(d, "shared_applied", name);
	return rc == 0;
}

/* ---- settings -------------------------------------------------------------------------------- */

/* A setting that was set on this node after the change was queued keeps its value. */
static void drop_superseded(const struct daemon *d, const json_t *change, json_t *settings)
{
	json_t *requests = NULL, *time_ms;
	struct config_file f;
	struct problem p;
	const char *name;

	if (config_file_open(&f, d->config.file, &p) == 0)
		requests = config_file_requests(&f);
	config_file_close(&f);
	json_object_foreach(requests, name, time_ms)
	{
		if (json_integer_value(time_ms) >
		    json_integer_value(json_object_get(change, "time_ms")))
			json_object_del(settings, name);
	}
	json_decref(requests);
}

static json_t *settings_of(const struct daemon *d, const json_t *change)
{
	char directory[PATH_MAX], plain[CONFIG_ENDPOINT_BYTES], secure[CONFIG_ENDPOINT_BYTES];
	const json_t *tls = json_object_get(change, "tls");
	const struct config *c = &d->config;
	json_t *settings;

	if (tls)
		settings =
			shared_settings_for_tls(tls, shared_config_path(c, "", directory),
						config_endpoint_text(&c->redis_listen, plain),
						config_endpoint_text(&c->redis_tls_listen, secure));
	else
		settings = json_copy(json_object_get(change, "settings"));
	drop_superseded(d, change, settings);
	return settings;
}

static void start_change(struct daemon *d, json_t *change)
{
	json_t *settings = settings_of(d, change);
	struct problem p;
	int rc = routes_config_reload(d, settings,
				      json_is_false(json_object_get(change, "operator")), &p);

	json_decref(settings);
	if (rc < 0 && p.id == PROBLEM_RESTART_LOCKED)
		return;
	if (rc < 0)
		report(d, "config_rejected", p.text);
	json_decref(d->follow.tried);
	d->follow.tried = json_incref(change);
}

/* A change leaves the list when its trial has ended, so a crash only repeats it. */
static void apply_settings(struct daemon *d)
{
	const struct shared_config *s = &d->follow.shared;
	uint32_t node = (uint32_t)d->config.node_id;
	json_t *missed = shared_config_of_node(s, "settings", node);

	if (json_array_size(missed) == 0 || d->trial.phase != CONFIG_TRIAL_IDLE || d->leaving)
		return;
	if (!json_equal(json_array_get(missed, 0), d->follow.tried)) {
		start_change(d, json_array_get(missed, 0));
		return;
	}
	json_t *rest = json_copy(missed), *entries = json_object();

	json_array_remove(rest, 0);
	shared_config_put_node(s, "settings", node, rest, entries);
	(void)shared_config_propose(&d->config, s, entries);
	json_decref(entries);
	json_decref(rest);
}

/* ---- polling --------------------------------------------------------------------------------- */

static bool apply_files(struct daemon *d)
{
	struct config_follow *f = &d->follow;

	if (f->digest == f->shared.status.digest)
		return true;
	if (!apply_file(d, SHARED_CERTIFICATE) || !apply_file(d, SHARED_CLIENT_CA) ||
	    offer_schedule(d) || !apply_file(d, BACKUP_SCHEDULE_FILE))
		return false;
	f->digest = f->shared.status.digest;
	f->revision = json_integer_value(json_object_get(f->shared.entries, "revision"));
	return true;
}

void config_follow_poll(struct daemon *d, uint64_t now_ns)
{
	struct config_follow *f = &d->follow;

	if (now_ns < f->polled_ns + POLL_NS)
		return;
	f->is_active = shared_state_exists(&d->config);
	if (!f->is_active || !d->redis.node_serves || f->polled_ns == 0)
		f->excused_ns = now_ns;
	f->polled_ns = now_ns;
	f->problem.id = PROBLEM_NONE;
	if (f->is_active &&
	    shared_config_read(&d->config, now_ns - min_u64(now_ns, PAXOS_LEASE_NS), &f->shared)) {
		f->excused_ns = now_ns;
		if (apply_files(d))
			apply_settings(d);
	} else if (now_ns - f->excused_ns >= OUTDATED_NS) {
		problem_set(&f->problem, PROBLEM_SHARED_OUTDATED,
			    "this node cannot confirm or store the cluster's backup schedule and "
			    "certificate");
	}
}
