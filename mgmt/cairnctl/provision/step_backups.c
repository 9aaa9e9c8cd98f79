/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of `cairnctl backups`. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/backup/destination/policy.h"
#include "mgmt/backup/destination/remotes.h"
#include "mgmt/backup/schedule/run.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/backup_clock.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/file.h"
#include "replication/core/time_units.h"

static json_t *require_node(struct step_machine *m)
{
	json_t *error = step_read_state(m, STEP_DATA_DEFAULT);

	if (error || strcmp(m->state, STEP_CONFIGURED) == 0)
		return error;
	return step_error(CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE, "specify only the cluster's nodes",
			  pool_text("%s does not belong to a formatted node", m->config_path));
}

json_t *step_describe(struct step_machine *m, const json_t *request)
{
	json_t *error = require_node(m);

	if (error)
		return error;
	json_t *description = step_inspect(m, request), *files = step_collect_files(m);
	json_t *schedule = pool_keep(backup_origin_schedule(m->config_path));

	json_object_del(files, SHARED_APPLIED);
	json_object_del(files, BACKUP_SCHEDULE_FILE);
	json_object_set(description, "files", files);
	json_object_del(schedule, "rclone");
	json_object_set(description, "schedule", schedule);
	json_object_update(description, step_keys(m, NULL)); /* or its error */
	return description;
}

static json_t *check_age(const json_t *recipients)
{
	struct process c = { 0 };

	if (pool_run(&c, (const char *[]) { "age", "--version", NULL }) != 0)
		return step_error(CTL_EXIT_FAILED, ERROR_BACKUP_ENCRYPTION,
				  "install the package age there", c.errors);
	for (size_t i = 0; i < json_array_size(recipients); i++) {
		const char *key = json_string_value(json_array_get(recipients, i));

		if (pool_run(&c, (const char *[]) { "age", "--armor", "-r", key, NULL }) != 0)
			return step_error(CTL_EXIT_FAILED, ERROR_BACKUP_ENCRYPTION,
					  "check --recipient", c.errors);
	}
	return NULL;
}

/* Adds its findings to `response`. With `marks`, it first creates the schedule's marker. */
static json_t *check_schedule(const struct step_machine *m, const json_t *schedule, bool marks,
			      json_t *response)
{
	struct feedback o = { 0 };
	struct backup_store s = backup_origin_store(schedule, true, &o);
	const struct backup_policy policy = { m->config.cluster_id, backup_clock_ms(),
					      ask_number(schedule, "every_s"),
					      .keep = ask_number(schedule, "keep"),
					      .period_s = backup_run_period_s(schedule) };
	json_t *error = check_age(json_object_get(schedule, "recipients"));
	json_int_t obsolete = 0;

	if (error)
		return error;
	int rc = marks ? backup_store_mark(&s) : CTL_EXIT_OK;

	rc = rc ? rc : backup_store_list(&s);
	(void)backup_policy_mark_obsolete(&s.catalog, &policy);
	for (size_t i = 0; i < s.catalog.count; i++)
		obsolete += s.catalog.files[i].is_obsolete && s.catalog.files[i].is_complete;
	json_object_update_new(
		response, json_pack("{s:I, s:I, s:b}", "existing",
				    (json_int_t)backup_catalog_count(&s.catalog, policy.cluster),
				    "obsolete", obsolete, "marked", !rc));
	if (rc && !s.lacks_marker)
		error = step_error(CTL_EXIT_FAILED, o.failure.id, o.failure.fix, o.failure.text);
	backup_store_free(&s);
	return error;
}

json_t *step_check_remote(const struct step_machine *m, const json_t *schedule)
{
	char reason[PROBLEM_TEXT_BYTES];

	if (!m->appliance || !json_is_object(schedule) ||
	    backup_remote_is_confined(ask_text(schedule, "destination", ""),
				      ask_text(schedule, "rclone", ""), reason, sizeof(reason)))
		return NULL;
	return step_error(CTL_EXIT_DENIED, ERROR_SCHEDULE_UNAVAILABLE,
			  "schedule the backups to another remote", reason);
}

static json_t *install_schedule(const char *path, const json_t *schedule)
{
	struct file_options options = { .mode = 0600, .temporary = pool_text("%s.new", path) };
	int rc;

	if (json_is_object(schedule))
		rc = file_replace(path, pool_dump(schedule), options);
	else
		rc = unlink(path) == 0 ? file_sync_parent(path) : errno == ENOENT ? 0 : -errno;
	return rc == 0 ? NULL
		       : step_error(CTL_EXIT_FAILED, ERROR_HOST_SETUP_FAILED,
				    "correct the cause, then run the command again",
				    pool_text("cannot change %s: %s", path, strerror(-rc)));
}

/* A request for a backup conflicts with no other change. */
static bool have_same_options(const json_t *current, const json_t *previous)
{
	json_t *copy = pool_keep(json_deep_copy(previous));

	json_object_set(copy, "requested_s", json_object_get(current, "requested_s"));
	return json_equal(copy, current);
}

static json_t *fail_superseded(void)
{
	return step_error(
		CTL_EXIT_CONFLICT, ERROR_SHARED_CHANGED, "run the command again",
		"another command has changed the schedule meanwhile; nothing was changed");
}

/* Returns the response's fields "schedule" or "revision", or an error. */
static json_t *access_schedule(const struct step_machine *m, json_t *install,
			       const json_t *previous)
{
	/* A schedule from --config, which lacks that field, belongs to its node alone. */
	bool is_shared = shared_state_exists(&m->config) &&
			 (!json_is_object(install) || json_object_get(install, "rclone"));
	struct shared_config shared = { 0 };
	json_t *error = is_shared ? step_read_shared(&m->config, &shared) : NULL;
	json_t *current = shared_config_get(&shared, BACKUP_SCHEDULE_FILE, "value");
	char path[PATH_MAX];

	backup_schedule_path(m->config_path, path);
	if (!error && install && !is_shared)
		error = install_schedule(path, install);
	if (error)
		return error;
	if (install && previous && json_is_object(current) && !have_same_options(current, previous))
		return fail_superseded();
	if (previous && !json_equal(current, previous) &&
	    ask_number(current, "requested_s") > ask_number(install, "requested_s"))
		json_object_set(install, "requested_s", json_object_get(current, "requested_s"));
	if (!json_is_object(current) &&
	    shared_config_is_applied(&m->config, &shared, BACKUP_SCHEDULE_FILE))
		current = pool_keep(json_load_file(path, 0, NULL));
	if (!install || !is_shared)
		return pool_keep(
			json_pack("{s:O*}", "schedule", json_is_object(current) ? current : NULL));
	if (json_is_object(install) && json_object_get(previous, "rclone") &&
	    !json_is_object(current))
		return fail_superseded();
	return step_publish(
		&m->config, &shared,
		pool_keep(json_pack("{s:o}", BACKUP_SCHEDULE_FILE, shared_config_entry(install))));
}

json_t *step_schedule(struct step_machine *m, const json_t *request)
{
	json_t *error = require_node(m), *findings = pool_keep(json_pack("{s:i}", "existing", 0));

	backup_clock_follow(m->config.control_socket);
	if (!error)
		error = step_check_remote(m, json_object_get(request, "install"));
	if (!error && json_object_get(request, "check"))
		error = check_schedule(m, json_object_get(request, "check"),
				       json_is_true(json_object_get(request, "mark")), findings);
	if (error)
		return error;
	json_t *response;
	unsigned attempts = 0;

	do
		response = access_schedule(m, json_object_get(request, "install"),
					   json_object_get(request, "previous"));
	while (ask_number(json_object_get(response, CTL_FIELD_ERROR), "exit") ==
		       CTL_EXIT_CONFLICT &&
	       ++attempts < NODES_MAX);
	json_object_update(response, findings);
	json_object_update_new(response,
			       json_pack("{s:s, s:I}", "cluster", step_cluster(m), "now_s",
					 (json_int_t)(backup_clock_ms() / MSEC_PER_SEC)));
	return response;
}
