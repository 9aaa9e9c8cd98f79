/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that run on the administrator's machine and change the nodes' schedules. */
#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/backup/file/crypt.h"
#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/pool.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/os/clock.h"
#include "mgmt/os/file.h"

#define SECOND_NS    1000000000ull
#define DAY_S	     86400u
#define RATE_DEFAULT (16u << 20)
#define KEEP_DEFAULT 7u

struct nodes {
	json_t *sockets;
	struct fleet_host hosts[NODES_MAX];
	size_t count;
	uint64_t wait_ms;
};

static void set_number(json_t *schedule, const char *name, uint64_t value)
{
	json_object_set_new(schedule, name, json_integer((json_int_t)value));
}

static int fail_unscheduled(void)
{
	return output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0943",
			   "specify a destination, or run cairnctl backups schedule",
			   "no backups are scheduled");
}

/* ---- options --------------------------------------------------------------------------------- */

static int read_times(const struct ctl_call *call, json_t *schedule)
{
	const char *at = args_option(call, "at");
	uint64_t every_ns = DAY_S * SECOND_NS;
	struct tm tm = { .tm_hour = 2 };
	const char *rest = at ? strptime(at, "%H:%M", &tm) : "";
	int rc = args_duration(call, "every", (struct ctl_range) { SECOND_NS, DAY_S * SECOND_NS },
			       &every_ns);

	if (!rc && (!rest || *rest))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0706", NULL,
				   "--at '%s': expected a time in UTC, from 00:00 to 23:59", at);
	set_number(schedule, "every_s", every_ns / SECOND_NS);
	set_number(schedule, "at_s", (uint64_t)tm.tm_hour * 3600 + (uint64_t)tm.tm_min * 60);
	return rc;
}

static int read_options(const struct ctl_call *call, uint64_t keep, json_t *schedule)
{
	uint64_t rate = RATE_DEFAULT;
	int rc = args_number(call, "keep", (struct ctl_range) { 0, 10000 }, &keep);

	if (!rc)
		rc = args_bytes(call, "rate", (struct ctl_range) { 0, 1ull << 40 }, &rate);
	set_number(schedule, "keep", keep);
	set_number(schedule, "rate", rate);
	if (!rc && (!call->argument[0][0] ||
		    json_object_set_new(schedule, "destination", json_string(call->argument[0]))))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0943", "use REMOTE:PATH or a directory",
				   "the destination is empty or not in UTF-8");
	return rc;
}

/* ---- the backup key -------------------------------------------------------------------------- */

static int fail_key(const char *text)
{
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0941",
			   "install the package age, and check that file or pass --recipient",
			   "the backup key %s: %s", backup_crypt_key_path(), text);
}

static int create_key(void)
{
	const char *path = backup_crypt_key_path();
	char directory[PATH_MAX];
	struct child c = { 0 };

	snprintf(directory, sizeof(directory), "%s", path);
	if (child_run(&c, (const char *[]) { "mkdir", "-p", "-m", "700", "--", dirname(directory),
					     NULL }) != 0 ||
	    child_run(&c, (const char *[]) { "age-keygen", NULL }) != 0)
		return fail_key(c.errors);
	int rc = file_replace(path, pool_text("%s\n", c.output),
			      (struct file_options) { .mode = 0600, .exclusive = true });

	if (rc)
		return fail_key(strerror(-rc));
	output_note(
		"created the backup key %s\n  Keep a copy in a safe place. Without it, no "
		"backup can be restored.",
		path);
	return CTL_EXIT_OK;
}

/* Returns the public halves of this machine's backup key, or NULL after setting *ret_error. */
static json_t *own_recipients(const char **ret_error)
{
	json_t *recipients = pool_keep(json_array());
	int fd = backup_crypt_open_key();
	struct child c = { 0 };

	*ret_error = "it is unreadable or not in UTF-8";
	if (fd < 0)
		return NULL;
	int code = child_run(
		&c, (const char *[]) { "age-keygen", "-y", pool_text("/dev/fd/%d", fd), NULL });

	close(fd);
	*ret_error = c.errors;
	for (const char *at = c.output; *at; at += strspn(at, "\n")) {
		json_array_append_new(recipients, json_stringn(at, strcspn(at, "\n")));
		at += strcspn(at, "\n");
	}
	return code == 0 ? recipients : NULL;
}

/* A colleague who changes the schedule must not thereby change who can decrypt the backups. */
static int choose_recipients(const struct ctl_call *call, const json_t *previous, json_t *schedule)
{
	json_t *recipients = pool_keep(json_array()), *own;
	json_t *kept = json_object_get(previous, "recipients");
	const char *error = "";

	for (unsigned i = 0; i < call->option_count; i++)
		if (strcmp(call->option[i]->name, "recipient") == 0)
			json_array_append_new(recipients, json_string(call->value[i]));
	if (args_option(call, "recipient")) {
		json_object_set(schedule, "recipients", recipients);
		return CTL_EXIT_OK;
	}
	int rc = kept || access(backup_crypt_key_path(), F_OK) == 0 ? CTL_EXIT_OK : create_key();

	if (rc)
		return rc;
	own = own_recipients(&error);
	if (kept && !json_equal(kept, own))
		output_note(
			"warning: the backups remain encrypted for %s, which is not this "
			"machine's backup key; --recipient changes that",
			pool_dump(kept));
	json_object_set(schedule, "recipients", kept ? kept : own);
	return kept || own ? CTL_EXIT_OK : fail_key(error);
}

/* ---- rclone's configuration ------------------------------------------------------------------ */

/* Returns true if the text has NAME: at the start of a word. */
static bool names_remote(const char *text, const char *name)
{
	const char *pattern = pool_text("%s:", name);

	for (const char *at = strstr(text, pattern); at; at = strstr(at + 1, pattern))
		if (at == text || strchr(" =\"", at[-1]))
			return true;
	return false;
}

/* Returns the sections of the remote, and of those that it builds on, such as an alias's target. */
static const char *export_remote(json_t *remotes, const char *name)
{
	const char *text = "", *key;
	json_t *value;

	while (name) {
		text = pool_text("%s[%s]\n", text, name);
		json_object_foreach(json_object_get(remotes, name), key, value)
		{
			text = pool_text("%s%s = %s\n", text, key, json_string_value(value));
		}
		json_object_del(remotes, name);
		name = NULL;
		json_object_foreach(remotes, key, value)
		{
			name = names_remote(text, key) ? pool_text("%s", key) : name;
		}
	}
	return text;
}

static int read_rclone(json_t *schedule)
{
	const char *destination = ask_text(schedule, "destination", "");
	const char *name = pool_text("%.*s", (int)strcspn(destination, ":"), destination);
	struct child c = { .show_errors = true };

	json_object_set_new(schedule, "rclone", json_string(""));
	if (destination[0] == '/')
		return CTL_EXIT_OK;
	if (!backup_store_is_remote(destination) || !name[0] || strchr(name, ','))
		return output_fail(
			CTL_EXIT_USAGE, "CAIRN-0943",
			"use REMOTE:PATH with a remote from rclone config, or a directory "
			"that every node mounts",
			"'%s' is neither a named remote nor an absolute path", name);
	int code = child_run(&c, (const char *[]) { "rclone", "config", "dump", NULL });
	json_t *remotes = pool_keep(json_loads(c.output, 0, NULL));

	if (code != 0 || !json_object_get(remotes, name))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0943",
				   "install rclone on this machine, and create the remote with: "
				   "rclone config",
				   "rclone's configuration file has no remote '%s'", name);
	json_object_set_new(schedule, "rclone", json_string(export_remote(remotes, name)));
	return CTL_EXIT_OK;
}

/* ---- the nodes ------------------------------------------------------------------------------- */

static int find_nodes(const struct ctl_call *call, struct nodes *n)
{
	int rc = plan_read_wait(call, &n->wait_ms);

	if (!rc)
		rc = fleet_of_option(call, n->hosts, &n->count);
	if (!rc)
		rc = hosts_sockets(args_option(call, "hosts"), &n->sockets);
	pool_keep(n->sockets);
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
	uint32_t answered;
	const json_t *answers = pool_keep(ask_all(n->sockets, CTL_PATH_STATUS, &answered));
	size_t best = n->count;

	for (size_t i = n->count; i-- > 0;) {
		const json_t *answer = json_array_get(answers, i);

		if (strcmp(ask_text(answer, CTL_FIELD_STATE, ""), CTL_STATE_SERVING) == 0 &&
		    !is_foreign(context_cluster_of(answer), context_cluster_of(answer)) &&
		    (json_object_get(answer, BACKUP_SCHEDULE_FIELD) ||
		     !json_object_get(json_array_get(answers, best), BACKUP_SCHEDULE_FIELD)))
			best = i;
	}
	if (best == n->count)
		return output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0942", "run cairnctl status",
				   "no data node is serving");
	n->sockets = pool_keep(json_pack("[O]", json_array_get(n->sockets, best)));
	n->hosts[0] = n->hosts[best];
	n->count = 1;
	return CTL_EXIT_OK;
}

/* `verb` is a field of step_schedule's request, or NULL to read, which must come first. */
static int step(struct nodes *n, const char *verb, json_t *schedule)
{
	for (size_t i = 0; i < n->count; i++)
		n->hosts[i].request =
			pool_keep(verb ? json_pack("{s:O}", verb, schedule) : json_object());
	int rc = fleet_step(n->hosts, n->count, "schedule");

	for (size_t i = 0; i < n->count && !rc; i++) {
		const char *cluster = ask_text(n->hosts[i].response, "cluster", "");

		if (is_foreign(cluster, ask_text(n->hosts[0].response, "cluster", "")))
			return output_fail(
				CTL_EXIT_CONFLICT, "CAIRN-0932", "correct the context or --hosts",
				"%s belongs to another cluster, %s", n->hosts[i].name, cluster);
	}
	return rc;
}

static json_t *current_schedule(const struct nodes *n)
{
	for (size_t i = 0; i < n->count; i++)
		if (json_object_get(n->hosts[i].response, "schedule"))
			return json_object_get(n->hosts[i].response, "schedule");
	return NULL;
}

/* Installs the schedule with a request for an immediate backup, and waits for that. */
static int install(struct nodes *n, json_t *schedule)
{
	uint64_t requested_s = 0, previous_s = ask_number(current_schedule(n), "requested_s");
	int rc;

	for (size_t i = 0; i < n->count; i++)
		requested_s = max_u64(requested_s, ask_number(n->hosts[i].response, "now_s") + 1);
	/* The backup of the previous request lacks the writes since then, even within a second. */
	if (previous_s >= requested_s && previous_s + 1 < requested_s + BACKUP_COPY_SKEW_S)
		requested_s = previous_s + 1;
	set_number(schedule, "requested_s", requested_s);
	rc = step(n, "install", schedule);
	return rc ? rc : backups_await(n->sockets, requested_s, n->wait_ms);
}

/* ---- one node, without SSH ------------------------------------------------------------------- */

static bool has_same(const json_t *a, const json_t *b, const char *name)
{
	return json_equal(json_object_get(a, name), json_object_get(b, name));
}

/*
 * A container does this at every start, so the destination need not be reachable, and only a new
 * destination or key makes a backup due. The node will read its own rclone configuration.
 */
static int schedule_locally(const struct ctl_call *call, const char *config, json_t *schedule)
{
	const char *destination = call->argument[0];
	char path[PATH_MAX];
	const json_t *previous =
		pool_keep(json_load_file(backup_schedule_path(config, path), 0, NULL));

	if (destination[0] != '/' && !backup_store_is_remote(destination))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0943", "use REMOTE:PATH or a directory",
				   "'%s' is neither a remote nor an absolute path", destination);
	if (!args_option(call, "recipient"))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0943",
				   "run age-keygen on another machine, and pass its public key",
				   "--config needs --recipient");
	must(choose_recipients(call, NULL, schedule) == CTL_EXIT_OK);
	set_number(schedule, "requested_s",
		   has_same(previous, schedule, "destination") &&
				   has_same(previous, schedule, "recipients")
			   ? ask_number(previous, "requested_s")
			   : clock_unix_ms() / 1000);
	struct file_options options = { .mode = 0600, .temporary = pool_text("%s.new", path) };
	int rc = access(config, F_OK) < 0 ? -errno : 0;

	if (rc == 0)
		rc = file_replace(path, pool_dump(schedule), options);
	return rc == 0 ? CTL_EXIT_OK
		       : output_fail(CTL_EXIT_FAILED, "CAIRN-0925", "check --config",
				     "cannot store the schedule next to '%s': %s", config,
				     strerror(-rc));
}

static int take_locally(const char *config)
{
	char path[PATH_MAX];
	const json_t *schedule =
		pool_keep(json_load_file(backup_schedule_path(config, path), 0, NULL));

	return schedule ? backups_run_once(schedule, config, NULL) : fail_unscheduled();
}

/* ---- commands -------------------------------------------------------------------------------- */

int backups_schedule(const struct ctl_call *call)
{
	json_t *schedule = pool_keep(json_object());
	struct nodes n = { 0 };
	int rc = read_options(call, KEEP_DEFAULT, schedule);

	if (!rc)
		rc = read_times(call, schedule);
	if (!rc && args_option(call, "config"))
		return schedule_locally(call, args_option(call, "config"), schedule);
	if (!rc)
		rc = read_rclone(schedule);
	if (!rc)
		rc = find_nodes(call, &n);
	if (!rc)
		rc = step(&n, NULL, NULL);
	if (!rc)
		rc = choose_recipients(call, current_schedule(&n), schedule);
	if (!rc)
		rc = step(&n, "check", schedule);
	return rc ? rc : install(&n, schedule);
}

int backups_stop(const struct ctl_call *call)
{
	struct nodes n = { 0 };
	int rc = find_nodes(call, &n);

	if (!rc)
		rc = step(&n, NULL, NULL);
	if (!rc)
		rc = step(&n, "install", json_null());
	if (!rc)
		output_note("the schedule was removed; the existing backups remain");
	return rc;
}

static int take_scheduled(const struct ctl_call *call)
{
	static const char *const own[] = { "keep", "rate", "recipient" };
	struct nodes n = { 0 };
	int rc;

	for (size_t i = 0; i < ARRAY_LEN(own); i++)
		if (args_option(call, own[i]))
			return output_fail(CTL_EXIT_USAGE, "CAIRN-0943", "omit it, or add one",
					   "--%s needs a destination", own[i]);
	if (args_option(call, "config"))
		return take_locally(args_option(call, "config"));
	rc = find_nodes(call, &n);
	if (!rc)
		rc = choose_node(&n);
	if (!rc)
		rc = step(&n, NULL, NULL);
	if (!rc && !current_schedule(&n))
		return fail_unscheduled();
	return rc ? rc : install(&n, current_schedule(&n));
}

int backups_take(const struct ctl_call *call)
{
	const char *config = args_option(call, "config");
	json_t *schedule = pool_keep(json_object());
	struct nodes n = { 0 };

	if (call->argument_count == 0)
		return take_scheduled(call);
	int rc = read_options(call, 0, schedule);

	if (!rc && !config)
		rc = find_nodes(call, &n);
	if (!rc && !config)
		rc = choose_node(&n);
	if (!rc)
		rc = choose_recipients(call, NULL, schedule);
	return rc ? rc : backups_run_once(schedule, config, n.hosts);
}
