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

#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cairnctl/provision/pool.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/os/clock.h"
#include "mgmt/os/process.h"

#define LOCK_NAME ".redis/backups"

struct run {
	const json_t *schedule, *description;
	const char *host;   /* NULL: the local node */
	const char *config; /* of the node whose schedule this is, or NULL */
	uint64_t cluster;
	struct backup_store store;
};

static uint64_t now_s(void)
{
	return clock_unix_ms() / 1000;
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

static bool is_due(const struct run *r)
{
	uint64_t every = max_u64(ask_number(r->schedule, "every_s"), 1), now = now_s();
	uint64_t period_start = now - (now - ask_number(r->schedule, "at_s")) % every;

	return !newest(r) || newest(r)->time_s < max_u64(period_start, requested_s(r));
}

static bool is_obsolete(const struct run *r, size_t index)
{
	return backup_copies_is_obsolete(&r->store.copies, &r->store.copies.all[index], newest(r),
					 ask_number(r->schedule, "keep"));
}

static bool has_work(const struct run *r)
{
	for (size_t i = 0; i < r->store.copies.count; i++)
		if (is_obsolete(r, i))
			return true;
	return is_due(r);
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
	return backup_store_list(&r->store) ? CTL_EXIT_OK : backup_store_fail(&r->store);
}

/* The name follows all earlier ones, even within one second or if the clocks differ. */
static int take(struct run *r)
{
	uint64_t earliest_s = max_u64(requested_s(r), newest(r) ? newest(r)->time_s + 1 : 0);
	struct backup_copy copy = { .time_s = max_u64(now_s(), earliest_s), .cluster = r->cluster };
	int fd, rc = backups_seal(r->host, r->schedule, r->description, &copy, &fd);

	if (rc)
		return rc;
	rc = backup_store_put(&r->store, &copy, fd) ? CTL_EXIT_OK : backup_store_fail(&r->store);
	close(fd);
	return rc;
}

static int prune(struct run *r)
{
	for (size_t i = 0; i < r->store.copies.count; i++) {
		if (!is_obsolete(r, i))
			continue;
		int rc = confirm(r);

		if (rc)
			return rc;
		if (!backup_store_delete(&r->store, &r->store.copies.all[i]))
			return output_fail(CTL_EXIT_FAILED, "CAIRN-0940",
					   "permit deletion, or use --keep 0",
					   "'%s': cannot delete an old backup: %s",
					   r->store.location, r->store.error);
	}
	return CTL_EXIT_OK;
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
	setenv("CAIRN_SOCKET", c->control_socket, 1);
	setenv("CAIRN_LAB_DIR", realpath(config, path) ? dirname(dirname(path)) : "/", 1);
}

static int describe_local(struct run *r, const char *config)
{
	static struct step_machine m;

	m = (struct step_machine) { .config_path = config, .staged_path = "", .keys_path = "" };
	r->description = step_describe(&m, NULL);
	if (json_object_get(r->description, CTL_FIELD_ERROR))
		return fail_step(r->description);
	select_node(&m.config, config);
	return CTL_EXIT_OK;
}

static int begin(struct run *r, const char *config, struct fleet_host *host)
{
	const char *rclone = ask_text(r->schedule, "rclone", NULL);
	int rc;

	if (config) {
		rc = describe_local(r, config);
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

int backups_run_once(json_t *schedule, const char *config, struct fleet_host *host)
{
	struct run r = { .schedule = schedule };
	int rc = begin(&r, config, host);
	char path[PATH_MAX];

	if (!rc && !json_object_get(schedule, "recipients"))
		rc = backups_use_own_key(schedule, r.cluster,
					 backup_copies_count(&r.store.copies, r.cluster));
	if (!rc)
		rc = take(&r);
	if (!rc && newest(&r)) {
		puts(backup_store_path(&r.store, newest(&r), path));
		rc = prune(&r);
	}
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

	puts(pool_dump(pool_keep(json_pack("{s:I, s:s*, s:b}", "newest_s",
					   (json_int_t)(c ? c->time_s : 0), "newest",
					   c ? backup_copy_name(c, name) : NULL, "busy", busy))));
	fflush(stdout);
}

static int do_work(struct run *r)
{
	int rc;

	if (!lock_cluster()) {
		report(r, true);
		return CTL_EXIT_OK;
	}
	rc = list(r); /* the previous holder may have just finished */
	/* Without a majority's confirmation, only the deletions must wait. */
	if (!rc && is_due(r) && (rc = confirm(r)) != CTL_EXIT_CONFLICT)
		rc = take(r);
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
	struct run r = { .schedule = pool_keep(
				 json_load_file(backup_schedule_path(config, path), 0, &error)) };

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
	backup_store_free(&r.store);
	return rc;
}
