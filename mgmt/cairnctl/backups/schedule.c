/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that run on the administrator's machine and change the schedule. */
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/publish.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/error_id.h"
#include "mgmt/lab/lab_state.h"
#include "mgmt/os/file.h"
#include "mgmt/os/waiter.h"
#include "replication/core/time_units.h"

#define SHARE_CACHE_MS 6000u /* for which a client of a share may not see a new file */

struct nodes {
	struct publish at;
	json_t *loaded; /* a copy of the schedule that this command changes, or NULL */
	const struct node_status *status; /* of the node that choose_node() kept */
	uint64_t wait_ms;
	uint64_t existing, obsolete; /* see backups_review */
	uint64_t rehearsed;	     /* the ID of a lab that was created for a backup, or 0 */
};

/* ---- the nodes ------------------------------------------------------------------------------- */

static int find_nodes(const struct ctl_call *call, struct nodes *n)
{
	char dir[LAB_DIR_BYTES];
	struct lab lab;
	int rc = plan_read_wait(call, &n->wait_ms);

	if (rc || args_option(call, "hosts") || (rc = lab_file_dir(call, dir)) ||
	    (!lab_file_exists(dir) && !args_option(call, "dir")))
		return rc ? rc : publish_find(call, &n->at);
	if ((rc = lab_state_load(dir, &lab)) || (rc = lab_file_sockets(dir, &n->at.sockets)))
		return rc;
	n->at.count = json_array_size(pool_keep(n->at.sockets));
	n->rehearsed = lab.for_backup ? lab.cluster : 0;
	for (size_t i = 0; i < n->at.count; i++)
		n->at.hosts[i] = (struct fleet_host) { pool_text("node%zu", i),
						       .lab_config = pool_text(
							       "%s/node%zu/node.toml", dir, i) };
	return CTL_EXIT_OK;
}

/* A lab keeps a node's configuration in LAB/nodeN/. */
static int find_lab_of(const char *config, struct nodes *n)
{
	char path[PATH_MAX];
	struct lab lab;
	const char *dir = realpath(config, path) ? dirname(dirname(path)) : NULL;

	if (!dir || !lab_file_exists(dir))
		return CTL_EXIT_OK;
	int rc = lab_state_load(dir, &lab);

	n->rehearsed = !rc && lab.for_backup ? lab.cluster : 0;
	return rc;
}

static int find_majority(const struct ctl_call *call, struct nodes *n)
{
	int rc = find_nodes(call, n);

	return rc ? rc : publish_select(&n->at);
}

static bool has_same(const json_t *a, const json_t *b, const char *name)
{
	return json_equal(json_object_get(a, name), json_object_get(b, name));
}

static int check_rehearsal(const struct nodes *n, const json_t *stored, const json_t *schedule)
{
	struct backup_store s = { ask_text(schedule, "destination", ""),
				  .feedback = output_feedback() };

	if (n->rehearsed == 0 || backups_share_destination(stored, schedule))
		return CTL_EXIT_OK;
	int rc = backup_store_list(&s);

	if (!rc && backup_catalog_count(&s.catalog, n->rehearsed) != 0)
		rc = output_fail(CTL_EXIT_CONFLICT, ERROR_SCHEDULE_UNAVAILABLE,
				 "choose an empty destination",
				 "this lab has the ID of the cluster that it was restored from, so "
				 "its backups would replace those in '%s'",
				 s.location);
	backup_store_free(&s);
	return rc;
}

/* A host in a context may have joined another cluster since. `usual` applies without a context. */
static bool is_foreign(const char *cluster, const char *usual)
{
	return strtoull(cluster, NULL, 16) !=
	       strtoull(ask_text(context_in_use(), "cluster", usual), NULL, 16);
}

/* Keeps only the first serving data node, preferring one that has a schedule. */
static int choose_node(struct nodes *n)
{
	const struct status_set *answers = pool_keep_statuses(ask_statuses(n->at.sockets));
	size_t best = n->at.count;

	for (size_t i = n->at.count; i-- > 0;) {
		const struct node_status *answer = answers->node[i];
		bool has_scheduled = best < n->at.count && answers->node[best]->backups;

		if (node_status_is(answer, CTL_STATE_SERVING) &&
		    !is_foreign(answer->cluster.id, answer->cluster.id) &&
		    (answer->backups || !has_scheduled))
			best = i;
	}
	if (best == n->at.count)
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_BACKUP_NOT_TAKEN,
				   "run cairnctl status", "no data node is serving");
	n->at.sockets = pool_keep(json_pack("[O]", json_array_get(n->at.sockets, best)));
	n->at.hosts[0] = n->at.hosts[best];
	n->status = answers->node[best];
	n->at.count = 1;
	return CTL_EXIT_OK;
}

/* `verb` is a field of step_schedule's request, or NULL to read, which must come first. */
static int step(struct nodes *n, const char *verb, json_t *schedule)
{
	for (size_t i = 0; i < n->at.count; i++)
		n->at.hosts[i].request =
			pool_keep(verb ? json_pack("{s:O}", verb, schedule) : json_object());
	int rc = fleet_step(n->at.hosts, n->at.count, "schedule");

	for (size_t i = 0; i < n->at.count && !rc; i++) {
		const char *cluster = ask_text(n->at.hosts[i].response, "cluster", "");

		if (is_foreign(cluster, ask_text(n->at.hosts[0].response, "cluster", "")))
			return output_fail(CTL_EXIT_CONFLICT, ERROR_CONTEXT_UNREACHABLE,
					   "correct the context or --hosts",
					   "%s belongs to another cluster, %s", n->at.hosts[i].name,
					   cluster);
	}
	return rc;
}

/* Sets *ret_schedule to the schedule that was stored last, or to NULL if there is none. */
static int load_schedule(struct nodes *n, json_t **ret_schedule)
{
	int rc = step(n, NULL, NULL);

	*ret_schedule = NULL;
	for (size_t i = 0; i < n->at.count && !rc; i++) {
		json_t *found = json_object_get(n->at.hosts[i].response, "schedule");

		if (!*ret_schedule ||
		    ask_number(found, "requested_s") > ask_number(*ret_schedule, "requested_s"))
			*ret_schedule = found;
	}
	n->loaded = pool_keep(json_deep_copy(*ret_schedule));
	return rc;
}

/* A JSON null removes the schedule. `what` is as for publish_change. */
static int store_schedule(struct nodes *n, json_t *schedule, const char *what)
{
	return publish_change(
		&n->at, "schedule",
		pool_keep(json_pack("{s:O, s:O?}", "install", schedule, "previous", n->loaded)),
		what);
}

/* Returns the first host that does not see the marker, or NULL. */
static const struct fleet_host *find_unmarked(const struct nodes *n)
{
	for (size_t i = 0; i < n->at.count; i++)
		if (json_is_false(json_object_get(n->at.hosts[i].response, "marked")))
			return &n->at.hosts[i];
	return NULL;
}

/* One node creates a new marker, which all others must then see. */
static int mark_destination(struct nodes *n, json_t *schedule)
{
	const char *destination = ask_text(schedule, "destination", "");
	const struct waiter waiter = waiter_start(SHARE_CACHE_MS, SHARE_CACHE_MS / 4);
	char name[BACKUP_NAME_BYTES];

	json_object_set_new(schedule, "marker",
			    json_string(backup_origin_marker(destination, clock_unix_ns(), name)));
	n->at.hosts[0].request =
		pool_keep(json_pack("{s:O, s:b}", "check", schedule, "mark", true));
	int rc = fleet_step(n->at.hosts, 1, "schedule");

	if (!json_is_true(json_object_get(n->at.hosts[0].response, "marked")))
		json_object_del(schedule, "marker");
	while (!rc && (rc = step(n, "check", schedule)) == CTL_EXIT_OK && find_unmarked(n))
		if (!waiter_pause(&waiter))
			return output_fail(
				CTL_EXIT_CONFLICT, ERROR_SCHEDULE_UNAVAILABLE,
				"mount one share there on every node, or use an rclone remote",
				"'%s' is not shared: %s does not see a file that %s has created "
				"there; nothing was changed",
				destination, fleet_name(find_unmarked(n)), fleet_name(n->at.hosts));
	return rc;
}

/* Each machine could have its own directory of that name, unlike a bucket. */
static bool needs_marker(const json_t *schedule)
{
	const char *rclone = ask_text(schedule, "rclone", "");

	return ask_text(schedule, "destination", "")[0] == '/' ||
	       strstr(rclone, "\ntype = local\n") || strstr(rclone, "\nremote = /");
}

/* Has the nodes try the schedule, and count the cluster's backups at its destination. */
static int check_schedule(struct nodes *n, json_t *schedule, bool is_named)
{
	if (!needs_marker(schedule))
		json_object_del(schedule, "marker");
	int rc = step(n, "check", schedule);

	if (!rc && needs_marker(schedule) && is_named &&
	    (find_unmarked(n) || !backup_origin_store(schedule, true, NULL).marker))
		rc = mark_destination(n, schedule);
	for (size_t i = 0; i < n->at.count && !rc; i++)
		n->existing = max_u64(n->existing, ask_number(n->at.hosts[i].response, "existing"));
	n->obsolete = ask_number(n->at.hosts[0].response, "obsolete");
	return rc;
}

/* Installs the schedule with a request for an immediate backup, and waits for that. */
static int install(struct nodes *n, json_t *schedule, const char *what)
{
	uint64_t requested_s = 0, previous_s = ask_number(schedule, "requested_s");
	int rc;

	for (size_t i = 0; i < n->at.count; i++)
		requested_s =
			max_u64(requested_s, ask_number(n->at.hosts[i].response, "now_s") + 1);
	/* The times of requests order the schedules, so two quick requests must not share one. */
	if (previous_s >= requested_s && previous_s < requested_s + 2)
		requested_s = previous_s + 1;
	backups_set_number(schedule, "requested_s", requested_s);
	rc = store_schedule(n, schedule, what);
	return rc ? rc : backups_await(n->at.sockets, requested_s, n->wait_ms);
}

/* ---- one node, without SSH ------------------------------------------------------------------- */

/*
 * A container does this at every start, so the destination need not be reachable, and only a new
 * destination or key makes a backup due. The node will read its own rclone configuration.
 * The container's configuration lists all recipients, so they replace the stored ones.
 */
static int schedule_locally(const struct ctl_call *call, const char *config, json_t *schedule)
{
	const json_t *previous = pool_keep(backup_origin_schedule(config));
	int rc = backups_read_options(call, previous, schedule);
	const char *destination = ask_text(schedule, "destination", "");
	char path[PATH_MAX];

	if (!rc)
		rc = backups_edit_recipients(call,
					     args_option(call, "recipient") &&
						     !args_option(call, "remove-recipient"),
					     schedule);
	if (rc)
		return rc;
	if (destination[0] != '/' && !backup_store_is_remote(destination))
		return output_fail(CTL_EXIT_USAGE, ERROR_SCHEDULE_UNAVAILABLE,
				   "use REMOTE:PATH or a directory",
				   "'%s' is neither a remote nor an absolute path", destination);
	if (!json_object_get(schedule, "recipients"))
		return output_fail(CTL_EXIT_USAGE, ERROR_SCHEDULE_UNAVAILABLE,
				   "run age-keygen on another machine, and pass its public key",
				   "--config needs --recipient");
	if (call->argument_count == 0 && json_object_get(previous, "rclone"))
		return output_fail(CTL_EXIT_USAGE, ERROR_SCHEDULE_UNAVAILABLE,
				   "use a context or --hosts instead",
				   "--config would change the cluster's schedule on only one node");
	if (json_object_del(schedule, "rclone") == 0)
		output_note("warning: the other nodes keep the cluster's schedule");
	(void)backups_warn_of_retention(previous, schedule);
	backup_schedule_path(config, path);
	backups_set_number(schedule, "requested_s",
			   has_same(previous, schedule, "destination") &&
					   has_same(previous, schedule, "recipients")
				   ? ask_number(previous, "requested_s")
				   : clock_unix_ms() / MSEC_PER_SEC);
	struct file_options options = { .mode = 0600, .temporary = pool_text("%s.new", path) };

	rc = access(config, F_OK) < 0 ? -errno : 0;
	if (rc == 0)
		rc = file_replace(path, pool_dump(schedule), options);
	return rc == 0 ? CTL_EXIT_OK
		       : output_fail(CTL_EXIT_FAILED, ERROR_HOST_SETUP_FAILED, "check --config",
				     "cannot store the schedule next to '%s': %s", config,
				     strerror(-rc));
}

/* Takes one backup with this machine's rclone, and prints its path. */
static int take_once(const struct backup_run_options *run, json_t *schedule)
{
	struct backup_store s = backup_origin_store(schedule, false, output_feedback());
	char path[PATH_MAX] = "", prefix[PATH_MAX];
	struct backup_file file;
	int rc = CTL_EXIT_OK;

	if (!json_object_get(schedule, "recipients") && (rc = backup_store_list(&s)) == CTL_EXIT_OK)
		rc = backups_use_own_key(schedule, run->origin->cluster,
					 backup_catalog_count(&s.catalog, run->origin->cluster));
	backup_store_free(&s);
	if (!rc)
		rc = backup_run_take(run, path, output_feedback());
	if (path[0])
		puts(path);
	if (!rc && backup_file_parse(path + strlen(backup_store_path(&s, "", prefix)), 0, &file) &&
	    backup_file_is_no_snapshot(&file))
		rc = backups_fail_no_snapshot(path);
	return rc ? rc : output_flush();
}

static int take_locally(const char *config)
{
	json_t *schedule = pool_keep(backup_origin_schedule(config));
	struct backup_origin origin;
	const struct backup_run_options run = { &origin, schedule, backup_run_period_s(schedule),
						ask_number(schedule, "continuous_s") != 0,
						.show_progress = backups_show_progress };
	int rc = schedule ? backups_confirm_schedule(config, schedule, output_feedback())
			  : backups_fail_unscheduled();

	if (rc == CTL_EXIT_FAILED) {
		output_note("taking the backup without deleting older ones");
		backups_set_number(schedule, "keep", 0);
		rc = CTL_EXIT_OK;
	}
	if (!rc)
		rc = backups_open_node(config, &origin);
	return rc ? rc : take_once(&run, schedule);
}

/* ---- commands -------------------------------------------------------------------------------- */

int backups_schedule(const struct ctl_call *call)
{
	json_t *schedule = pool_keep(json_object()), *previous = NULL;
	struct nodes n = { 0 };

	if (args_option(call, "config"))
		return schedule_locally(call, args_option(call, "config"), schedule);
	int rc = find_majority(call, &n);

	if (!rc)
		rc = load_schedule(&n, &previous);
	if (!rc)
		rc = backups_read_options(call, previous, schedule);
	if (!rc && call->argument_count > 0)
		rc = backups_read_rclone(schedule);
	if (!rc)
		rc = backups_edit_recipients(call, false, schedule);
	if (!rc)
		rc = check_rehearsal(&n, previous, schedule);
	if (!rc)
		rc = check_schedule(&n, schedule, call->argument_count > 0);
	if (!rc && json_object_get(schedule, "recipients"))
		backups_warn_of_key(json_object_get(schedule, "recipients"));
	else if (!rc)
		rc = backups_use_own_key(
			schedule,
			strtoull(ask_text(n.at.hosts[0].response, "cluster", ""), NULL, 16),
			n.existing);
	if (!rc)
		rc = backups_review(call, n.at.sockets, previous, schedule, n.existing, n.obsolete);
	return rc ? rc : install(&n, schedule, "the schedule");
}

int backups_stop(const struct ctl_call *call)
{
	struct nodes n = { 0 };
	json_t *previous = NULL;
	int rc = find_majority(call, &n);

	if (!rc)
		rc = load_schedule(&n, &previous);
	if (!rc)
		backup_promise_settle(n.at.sockets);
	if (!rc)
		rc = store_schedule(&n, json_null(),
				    previous ? "the removal of the schedule" : NULL);
	if (!rc)
		output_note(previous ? "the existing backups remain" : "no backups were scheduled");
	return rc;
}

static int take_scheduled(const struct ctl_call *call)
{
	static const char *const own[] = { "keep", "rate", "recipient" };
	json_t *schedule = NULL;
	struct nodes n = { 0 };
	int rc;

	for (size_t i = 0; i < ARRAY_LEN(own); i++)
		if (args_option(call, own[i]))
			return output_fail(CTL_EXIT_USAGE, ERROR_SCHEDULE_UNAVAILABLE,
					   "omit it, or add one", "--%s needs a destination",
					   own[i]);
	if (args_option(call, "config"))
		return take_locally(args_option(call, "config"));
	rc = find_nodes(call, &n);
	if (!rc)
		rc = choose_node(&n);
	if (!rc)
		rc = load_schedule(&n, &schedule);
	if (!rc && !schedule)
		return backups_fail_unscheduled();
	/* Any node may take the backup of a shared schedule. */
	if (!rc && node_status_or_empty(n.status)->shared.exists &&
	    json_object_get(schedule, "rclone")) {
		rc = find_majority(call, &n);
		rc = rc ? rc : step(&n, NULL, NULL);
	}
	return rc ? rc : install(&n, schedule, NULL);
}

/* This machine may reach the schedule's destination under another name. */
static bool is_scheduled_place(const json_t *stored, const json_t *schedule)
{
	struct backup_store s = { ask_text(schedule, "destination", ""), &(struct feedback) { 0 },
				  .marker = ask_text(stored, "marker", NULL) };
	bool is_same = backups_share_destination(stored, schedule);

	if (is_same || !stored || ask_number(schedule, "keep") == 0)
		return is_same;
	(void)backup_store_list(&s);
	is_same = s.has_marker;
	for (size_t i = 0; i < s.catalog.count; i++)
		is_same |= strcmp(s.catalog.files[i].name, ask_text(stored, "newest", "")) == 0;
	backup_store_free(&s);
	return is_same;
}

/* A backup at the schedule's destination must serve its recipients, and keep its promise. */
static void follow_schedule(const json_t *stored, json_t *schedule, struct backup_run_options *run)
{
	uint64_t keep = ask_number(schedule, "keep"), retained = ask_number(stored, "keep");

	json_object_set(schedule, "recipients", json_object_get(stored, "recipients"));
	json_object_set(schedule, "every_s", json_object_get(stored, "every_s"));
	run->period_s = backup_run_period_s(stored);
	if (keep == 0 || (retained != 0 && keep >= retained))
		return;
	output_note("warning: the schedule's --keep %" PRIu64 " applies there instead", retained);
	backups_set_number(schedule, "keep", retained);
}

int backups_take(const struct ctl_call *call)
{
	const char *config = args_option(call, "config");
	json_t *schedule = pool_keep(json_object());
	struct backup_origin origin;
	struct backup_run_options run = { &origin, schedule,
					  .show_progress = backups_show_progress };
	struct nodes n = { 0 };

	if (call->argument_count == 0)
		return take_scheduled(call);
	int rc = backups_read_options(call, pool_keep(json_pack("{s:i}", "keep", 0)), schedule);

	if (!rc)
		rc = config ? find_lab_of(config, &n) : find_nodes(call, &n);
	if (!rc && !config)
		rc = choose_node(&n);
	const json_t *stored = config ? pool_keep(backup_origin_schedule(config))
				      : node_status_or_empty(n.status)->backups;

	config = config ? config : n.at.hosts[0].lab_config;
	run.is_continuous = ask_number(stored, "continuous_s") != 0;
	if (!rc)
		rc = check_rehearsal(&n, stored, schedule);
	if (!rc && is_scheduled_place(stored, schedule))
		follow_schedule(stored, schedule, &run);
	if (!rc)
		rc = backups_edit_recipients(call, false, schedule);
	if (!rc && json_object_get(schedule, "recipients"))
		backups_warn_of_key(json_object_get(schedule, "recipients"));
	if (!rc)
		rc = config ? backups_open_node(config, &origin)
			    : backups_open_host(n.at.hosts, &run);
	return rc ? rc : take_once(&run, schedule);
}
