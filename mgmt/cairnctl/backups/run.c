/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Takes a backup, stores it and deletes obsolete ones. A scheduled run learns what is due from the
 * files at the destination alone, so any node can take over from any other.
 */
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/cairnctl/backups/continuity.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/backup_clock.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/os/process.h"

#define LOCK_NAME   ".redis/backups"
#define POSTDATED_S 600u

struct run {
	const struct ctl_call *call;
	const json_t *schedule, *description;
	const char *host;   /* NULL: the local node */
	const char *config; /* of the node whose schedule this is, or NULL */
	uint64_t cluster;
	struct backup_store store;
	struct cairn *client;	    /* NULL unless the backup is continuous */
	struct recording recording; /* as of just before the listing */
};

static uint64_t now_s(void)
{
	return backup_clock_ms() / 1000;
}

static const struct backup_copy *newest(const struct run *r)
{
	return backup_copies_newest(&r->store.copies, r->cluster, now_s() + BACKUP_COPY_SKEW_S);
}

static uint64_t requested_s(const struct run *r)
{
	uint64_t requested = ask_number(r->schedule, "requested_s");

	return requested <= now_s() + BACKUP_COPY_SKEW_S ? requested : 0;
}

/* Such a copy may be old, so a new one must get the next second's name before that time comes. */
static bool is_postdated(const struct run *r, const struct backup_copy *c)
{
	const struct backup_copy *previous =
		backup_copies_newest(&r->store.copies, r->cluster, c->time_s - 1);

	return c->time_s > max_u64(now_s() + POSTDATED_S, requested_s(r)) &&
	       (!previous || previous->time_s + 1 != c->time_s);
}

static bool is_due(const struct run *r)
{
	uint64_t every = max_u64(ask_number(r->schedule, "every_s"), 1), now = now_s();
	uint64_t period_start = now - (now - ask_number(r->schedule, "at_s")) % every;

	return !newest(r) || newest(r)->time_s < max_u64(period_start, requested_s(r)) ||
	       is_postdated(r, newest(r));
}

static bool is_broken(const struct run *r)
{
	return r->recording.history != 0 && !continuity_holds(&r->store, &r->recording);
}

static bool needs_repair(const struct run *r)
{
	return is_broken(r) &&
	       continuity_may_repair(&r->store, ask_number(r->schedule, "every_s"), now_s());
}

/*
 * The full backups that repair a chain must not shorten the restorable period. The latest deltas
 * need their base, however many full backups without a cut have followed (X-RETAIN).
 */
static bool is_obsolete(const struct run *r, size_t index)
{
	const struct backup_copies *l = &r->store.copies;
	const struct backup_copy *c = &l->all[index];
	uint64_t every_s = ask_number(r->schedule, "every_s");
	uint64_t keep = ask_number(r->schedule, "keep");

	if (!backup_copies_is_obsolete(l, c, newest(r), keep))
		return false;
	if (r->client && c->complete &&
	    backup_copies_age_s(l, c, now_s(), every_s) + every_s / 2 < keep * every_s)
		return false;
	return !backup_deltas_retain(&r->store.deltas, l, c, newest(r)->time_s);
}

static bool has_work(const struct run *r)
{
	for (size_t i = 0; i < r->store.copies.count; i++)
		if (is_obsolete(r, i))
			return true;
	return is_due(r) || needs_repair(r);
}

static int fail_step(const json_t *response)
{
	const json_t *error = json_object_get(response, CTL_FIELD_ERROR);

	return output_fail(CTL_EXIT_FAILED, ask_text(error, CTL_FIELD_ID, ""),
			   ask_text(error, CTL_FIELD_CURE, NULL), "%s",
			   ask_text(error, CTL_FIELD_TEXT, ""));
}

int backups_confirm_schedule(const char *config, const json_t *schedule)
{
	static struct step_machine m;
	struct shared_config shared = { 0 };
	char path[PATH_MAX];

	m = (struct step_machine) { .config_path = config, .staged_path = "", .keys_path = "" };
	const json_t *error = step_read_state(&m, STEP_DATA_DEFAULT);

	if (!error && shared_state_exists(&m.config))
		error = step_read_shared(&m.config, &shared);
	if (error)
		return fail_step(error);
	if (shared_config_is_applied(&m.config, &shared, BACKUP_SCHEDULE_FILE) &&
	    json_equal(schedule,
		       pool_keep(json_load_file(backup_schedule_path(config, path), 0, NULL))))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0951", "check cairnctl health",
			   "the cluster has a newer schedule than this node");
}

static int confirm(const struct run *r)
{
	return r->config ? backups_confirm_schedule(r->config, r->schedule) : CTL_EXIT_OK;
}

static int list(struct run *r)
{
	bool has_deltas = r->client || json_object_get(r->schedule, "has_deltas");

	if (r->client)
		(void)continuity_read(r->client, &r->recording, NULL);
	if (backup_store_list(&r->store) &&
	    (!has_deltas || backup_store_list_deltas(&r->store, r->cluster)))
		return CTL_EXIT_OK;
	return backup_store_fail(&r->store);
}

/* The name follows all earlier ones, even within one second or if the clocks differ. */
static int take(struct run *r, uint64_t history)
{
	uint64_t earliest_s = max_u64(requested_s(r), newest(r) ? newest(r)->time_s + 1 : 0);
	struct backup_copy copy = { .time_s = max_u64(now_s(), earliest_s), .cluster = r->cluster };
	struct backup_delta anchor = { .history = history, .copy_s = copy.time_s };
	int fd, rc = backups_seal(r->host, r->schedule, r->description, &copy, &anchor, &fd);

	if (rc)
		return rc;
	rc = backup_store_put(&r->store, &copy, fd) ? CTL_EXIT_OK : backup_store_fail(&r->store);
	close(fd);
	return rc || anchor.to == 0 ? rc : continuity_anchor(&r->store, &anchor);
}

static int fail_delete(const struct run *r)
{
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0940", "permit deletion, or use --keep 0",
			   "'%s': cannot delete an old backup: %s", r->store.location,
			   r->store.error);
}

/* Deltas remain from any time at which the backup was continuous. */
static int prune_deltas(struct run *r)
{
	struct backup_store *s = &r->store;

	if (!backup_store_list_deltas(s, r->cluster) ||
	    (s->deltas.count != 0 && !backup_store_list(s)))
		return backup_store_fail(s);
	const struct backup_delta **obsolete =
		output_allocate((s->deltas.count + 1) * sizeof(struct backup_delta *));
	size_t count =
		backup_deltas_obsolete(&s->deltas, &s->copies, ask_number(r->schedule, "keep"),
				       now_s() + BACKUP_COPY_SKEW_S, obsolete);
	int rc = backup_store_delete_deltas(s, obsolete, count) ? CTL_EXIT_OK : fail_delete(r);

	free(obsolete);
	return rc;
}

static int prune(struct run *r)
{
	bool has_deleted = false;

	for (size_t i = 0; i < r->store.copies.count; i++) {
		if (!is_obsolete(r, i))
			continue;
		int rc = confirm(r);

		if (rc)
			return rc;
		if (!backup_store_delete(&r->store, &r->store.copies.all[i]))
			return fail_delete(r);
		has_deleted = true;
	}
	return has_deleted ? prune_deltas(r) : CTL_EXIT_OK;
}

/*
 * Directs the commands that this process starts to the node. A lab takes precedence over a socket,
 * so they must find no lab but the node's own, which is two levels above its configuration.
 */
static void select_node(const struct config *c, const char *config)
{
	char path[PATH_MAX] = "/";
	static const char *const unset[] = { "CAIRN_ENDPOINTS", "CAIRN_KEY", "CAIRN_HOST",
					     "CAIRN_CONTEXT" };

	for (size_t i = 0; i < ARRAY_LEN(unset); i++)
		unsetenv(unset[i]);
	backup_clock_follow(c->control_socket);
	setenv("CAIRN_SOCKET", c->control_socket, 1);
	setenv("CAIRN_LAB_DIR", realpath(config, path) ? dirname(dirname(path)) : "/", 1);
}

int backups_describe_node(const char *config, const json_t **ret_description,
			  const struct config **ret_node)
{
	static struct step_machine m;

	m = (struct step_machine) { .config_path = config, .staged_path = "", .keys_path = "" };
	const json_t *description = step_describe(&m, NULL);

	if (json_object_get(description, CTL_FIELD_ERROR))
		return fail_step(description);
	*ret_description = description;
	*ret_node = &m.config;
	select_node(&m.config, config);
	return CTL_EXIT_OK;
}

static int begin(struct run *r, const char *config, struct fleet_host *host)
{
	const struct config *node = NULL;
	const char *rclone = ask_text(r->schedule, "rclone", NULL);
	int rc;

	if (config) {
		rc = backups_describe_node(config, &r->description, &node);
		if (!rc && ask_number(r->schedule, "continuous_s") != 0)
			rc = continuity_connect(r->call, node, &r->client);
	} else {
		host->request = pool_keep(json_object());
		rc = fleet_step(host, 1, "describe");
		r->description = host->response;
		r->host = host->name;
	}
	if (rc)
		return rc;
	r->cluster = strtoull(ask_text(r->description, "cluster", ""), NULL, 16);
	r->store.location = ask_text(r->schedule, "destination", "");
	if (rclone && !backup_store_configure(&r->store, rclone))
		return backup_store_fail(&r->store);
	return list(r);
}

int backups_run_once(const struct ctl_call *call, json_t *schedule, const char *config,
		     struct fleet_host *host)
{
	struct run r = { call, .schedule = schedule };
	int rc = begin(&r, config, host);
	char path[PATH_MAX];

	if (!rc && !json_object_get(schedule, "recipients"))
		rc = backups_use_own_key(schedule, r.cluster,
					 backup_copies_count(&r.store.copies, r.cluster));
	if (!rc)
		rc = take(&r, r.client ? continuity_await(r.client) : 0);
	if (!rc && newest(&r)) {
		puts(backup_store_path(&r.store, newest(&r), path));
		rc = prune(&r);
	}
	cairn_close(r.client);
	backup_store_free(&r.store);
	return rc ? rc : output_flush();
}

/*
 * Returns false if another node holds the lock. Otherwise this process holds it until it exits, or
 * proceeds without it, as in a full cluster. The lock only prevents needless duplicates.
 */
static bool lock_cluster(void)
{
	const char *argv[] = { step_program("cairnctl"), "lock", LOCK_NAME, "--wait", "0s", NULL };
	int ends[2];
	char token;

	must(pipe2(ends, O_CLOEXEC) == 0);
	pid_t pid = process_start(argv, (const int[]) { PROCESS_NULL, ends[1], PROCESS_NULL },
				  (struct process_options) { .death_signal = SIGTERM });

	close(ends[1]);
	return pid < 0 || read(ends[0], &token, 1) == 1 || process_wait(pid) != CTL_EXIT_CONFLICT;
}

static void report(const struct run *r, bool busy)
{
	const struct backup_copy *c = newest(r);
	char name[BACKUP_COPY_NAME_BYTES];
	bool holds = continuity_holds(&r->store, &r->recording);
	json_t *line = json_pack("{s:I, s:s*, s:b}", "newest_s", (json_int_t)(c ? c->time_s : 0),
				 "newest", c ? backup_copy_name(c, name) : NULL, "busy",
				 busy || (r->client && !holds));
	uint64_t ms = 0;

	if (r->client) {
		backup_deltas_base(&r->store.deltas, &r->store.copies,
				   (now_s() + BACKUP_COPY_SKEW_S) * 1000, &ms);
		backups_set_number(line, "restorable_ms", ms);
		backups_set_number(line, "history", holds ? r->recording.history : 0);
	}
	puts(pool_dump(pool_keep(line)));
	fflush(stdout);
}

static int do_work(struct run *r)
{
	int rc;

	if (!lock_cluster()) {
		report(r, true);
		return CTL_EXIT_OK;
	}
	uint64_t history = r->client ? continuity_await(r->client) : 0;

	rc = list(r); /* the previous holder may have just finished */
	/* Without a majority's confirmation, only the deletions must wait. */
	if (!rc && (is_due(r) || (history != 0 && needs_repair(r))) &&
	    (rc = confirm(r)) != CTL_EXIT_CONFLICT)
		rc = take(r, history);
	if (rc)
		return rc;
	report(r, false);
	return prune(r);
}

int backups_run(const struct ctl_call *call)
{
	const char *config = args_option(call, "config");
	char path[PATH_MAX];
	json_error_t error;

	config = config ? config : CTL_CONFIG_PACKAGED;
	if (args_option(call, "record"))
		return backups_record(call, config);
	struct run r = { call, .schedule = pool_keep(json_load_file(
				       backup_schedule_path(config, path), 0, &error)) };

	if (!r.schedule)
		return output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0943",
				   "run cairnctl backups schedule", "cannot read the schedule: %s",
				   error.text);
	r.config = config;
	r.store.is_scheduled = true;
	int rc = begin(&r, config, NULL);

	if (!rc)
		report(&r, false);
	if (!rc && has_work(&r))
		rc = do_work(&r);
	cairn_close(r.client);
	backup_store_free(&r.store);
	return rc;
}
