/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The steps that change a machine. The staged file exists until the node can start, and node.toml
 * does not exist before then. Only logs that were created in between are ever deleted, and those
 * that step_withdraw has found to be unused, except by step_renew and step_destroy.
 */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/pages.h"
#include "mgmt/common/service_link.h"
#include "mgmt/common/streams.h"
#include "mgmt/credentials/key_file.h"
#include "mgmt/os/file.h"

#define PENDING_CONFIG	"/etc/cairn/node.toml.staged"
#define SETUP		"/usr/lib/cairn/setup"
#define SETUP_DIRECTORY "/run/cairn-provision"
#define SETUP_LOCK	"/run/cairn-setup/lock"

#define RETRY "correct the cause, then run the command again"

static json_t *fail(const char *text)
{
	return step_error(CTL_EXIT_FAILED, ERROR_HOST_SETUP_FAILED, RETRY, text);
}

static json_t *rename_durably(const char *from, const char *to)
{
	int rc = file_rename(from, to);

	return rc < 0 ? fail(pool_text("cannot write %s: %s", to, strerror(-rc))) : NULL;
}

/* Replaces a file atomically and durably. Returns NULL or an error response. */
static json_t *put_file(const char *path, const char *text, mode_t mode)
{
	struct file_options options = { .mode = mode, .temporary = pool_text("%s.new", path) };
	int rc = file_replace(path, text, options);

	return rc < 0 ? fail(pool_text("cannot write %s: %s", path, strerror(-rc))) : NULL;
}

static void remove_file(const char *path)
{
	if (unlink(path) == 0)
		(void)file_sync_parent(path);
}

static json_t *run_with_input(const char *const *argv, int input)
{
	struct process c = { .stdio = (const int[]) { input, PROCESS_CAPTURE, PROCESS_CAPTURE } };

	if (pool_run(&c, argv) == 0)
		return NULL;
	return fail(pool_text("%s failed:\n%s%s%s", argv[0], c.output,
			      c.output[0] && c.errors[0] ? "\n" : "", c.errors));
}

static json_t *run(const char *const *argv)
{
	return run_with_input(argv, PROCESS_CAPTURE);
}

static json_t *fail_changed(const struct step_machine *m)
{
	return step_error(CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE,
			  "list each machine once, and run one command at a time",
			  pool_text("the machine has changed since it was inspected, and is now %s",
				    m->state));
}

static bool names_other_file(const char *path, const char *name)
{
	return path[0] && strcmp(path, step_file_path(true, name)) != 0;
}

/* An operator must not choose the paths that root opens or creates. */
static bool names_paths(const struct config *c)
{
	return c->node_runtime[0] || c->control_socket[0] || c->redis_socket[0] ||
	       c->redis_endpoints[0] || c->redis_tls_key[0] || strchr(c->net_driver_args, '/') ||
	       names_other_file(c->redis_tls_ca, SHARED_CLIENT_CA) ||
	       names_other_file(c->redis_tls_cert, SHARED_CERTIFICATE);
}

json_t *step_stage(struct step_machine *m, const json_t *request)
{
	static struct config next;
	const char *text = ask_text(request, "config", "");
	struct problem p;
	json_t *error;

	if (config_parse_text(text, strlen(text), "node.toml", &next, &p) < 0 ||
	    config_validate(&next, "node.toml", &p) < 0)
		return step_error(CTL_EXIT_USAGE, ERROR_PLAN_INVALID, p.cure, p.text);
	if (json_object_get(request, "by") && names_paths(&next))
		return step_error(CTL_EXIT_DENIED, ERROR_SSH_KEY_RESTRICTED, "omit the setting",
				  "an operator's SSH key cannot set sockets, endpoints or files");
	error = step_read_state(m, next.node_data);
	if (error)
		return error;
	if ((strcmp(m->state, STEP_BLANK) != 0 && strcmp(m->state, STEP_STAGED) != 0) ||
	    strcmp(step_cluster(m), ask_text(request, "previous", "")) != 0)
		return fail_changed(m);
	if (service_link_check(NULL, &next, &p) < 0)
		return step_error(CTL_EXIT_CONFLICT, ERROR_HOST_NETWORK, p.cure, p.text);
	/* An earlier cluster's schedule would send this one's data to that cluster's owners. */
	remove_file(step_file_path(m->appliance, BACKUP_SCHEDULE_FILE));
	remove_file(step_file_path(m->appliance, SHARED_APPLIED));
	error = put_file(m->staged_path, pool_dump(request), 0600);
	return error ? error
		     : pool_keep(json_pack("{s:O*}", "versions_above",
					   json_object_get(request, "versions_above")));
}

/* ---- packages -------------------------------------------------------------------------------- */

static json_t *reserve_pages(const struct config *c)
{
	(void)mkdir("/etc/sysctl.d", 0755);
	int rc = pages_install(c, "");

	return rc < 0 ? fail(pool_text("cannot write " PAGES_FILE ": %s", strerror(-rc))) : NULL;
}

static json_t *bind_nics(const struct config *c)
{
	const char *devices[CONFIG_DEVICES_MAX], *failure = NULL;

	for (uint32_t i = 0, count = config_devices(c, devices); i < count && !failure; i++)
		failure = config_is_nic(devices[i]) ? step_bind_nic(devices[i]) : NULL;
	return failure ? step_error(CTL_EXIT_FAILED, ERROR_HOST_SETUP_FAILED,
				    "correct the cause, or use --device udp:", failure)
		       : NULL;
}

void step_release_device(const struct step_machine *m, const char *device)
{
	if (m->appliance)
		(void)run((const char *[]) { STEP_APPLIANCE_PORT, "give", device, NULL });
	else
		step_release_nic(device);
}

static void release_devices(const struct step_machine *m)
{
	const char *devices[CONFIG_DEVICES_MAX];

	for (uint32_t i = config_devices(&m->config, devices); i-- > 0;)
		step_release_device(m, devices[i]);
}

/* step_read_state has verified that any logs are those of the staged plan. */
static void remove_unused_logs(const struct config *c)
{
	char path[STREAMS_PATH_BYTES];

	for (uint32_t i = 0; i < WORKERS_MAX; i++) {
		streams_path(c->node_data, i, path);
		remove_file(path);
		remove_file(pool_text("%s.tmp", path));
	}
}

/* Returns the option of cairnutil format that the staged plan needs, or NULL. */
static const char *format_option(const struct step_machine *m)
{
	uint64_t above = ask_number(m->staged, "versions_above");

	if (json_is_true(json_object_get(m->staged, "join")))
		return "--join";
	return above != 0 ? pool_text("--versions-above=%" PRIu64, above) : NULL;
}

static json_t *format_logs(const struct step_machine *m)
{
	uint64_t as_of_ms = ask_number(m->staged, "load_as_of_ms");
	const char *load = as_of_ms != 0 ? pool_text("--load-as-of=%" PRIu64, as_of_ms) : NULL;

	return run_with_input((const char *[]) { step_program("cairnutil"), "format", "--config",
						 PENDING_CONFIG, format_option(m), load, NULL },
			      STDIN_FILENO);
}

static json_t *prepare_package(const struct step_machine *m, bool format)
{
	const char *keys = ask_text(m->staged, "keys", NULL);
	json_t *error = keys ? put_file(m->keys_path, keys, 0600) : NULL;

	remove_unused_logs(&m->config);
	if (!error)
		error = put_file(PENDING_CONFIG, ask_text(m->staged, "config", ""), 0644);
	/* Without a data directory, the check would ignore this machine's hardware. */
	if (!error)
		error = run((const char *[]) { "mkdir", "-p", "-m", "750", "--",
					       m->config.node_data, NULL });
	if (!error)
		error = bind_nics(&m->config);
	if (!error)
		error = run((const char *[]) { step_program("cairnd"), "--config", PENDING_CONFIG,
					       "--check", NULL });
	if (!error && format)
		error = format_logs(m);
	if (!error && format)
		error = reserve_pages(&m->config);
	return error;
}

/* Returns the machine to STEP_STAGED, so that the next command can choose another plan. */
static void undo_package(const struct step_machine *m)
{
	remove_unused_logs(&m->config);
	release_devices(m);
	remove_file(STEP_OLD_NIC_UNIT);
	remove_file(PENDING_CONFIG);
	pages_uninstall("");
	remove_file(m->keys_path);
}

static json_t *rehearse_package(const struct step_machine *m)
{
	json_t *error = prepare_package(m, false);

	undo_package(m);
	return error;
}

static json_t *apply_package(const struct step_machine *m)
{
	const char *user = getenv("SUDO_USER");
	json_t *error = NULL;

	if (strcmp(m->state, STEP_CONFIGURED) != 0) {
		error = prepare_package(m, true);
		if (error)
			undo_package(m);
		else
			error = rename_durably(PENDING_CONFIG, m->config_path);
	}
	if (error)
		return error;
	remove_file(m->staged_path);
	/* The user needs the control socket from now on. */
	if (user && *user)
		error = run((const char *[]) { "usermod", "-a", "-G", "cairn", "--", user, NULL });
	/* "enable" also reloads the unit. */
	if (!error)
		error = run((const char *[]) { "systemctl", "enable", "--now", "cairn", NULL });
	return error;
}

/* ---- appliances ------------------------------------------------------------------------------ */

static void remove_appliance_keys(const struct step_machine *m)
{
	remove_file("/data/config/cluster.keys");
	remove_file(m->keys_path);
}

/* Passes the staged plan to the setup script, which `argv` runs on SETUP_DIRECTORY. */
static json_t *run_setup(const struct step_machine *m, const char *const *argv)
{
	json_t *error;

	remove_unused_logs(&m->config);
	(void)mkdir(SETUP_DIRECTORY, 0700);
	unlink(SETUP_DIRECTORY "/join");
	unlink(SETUP_DIRECTORY "/versions-above");
	error = put_file(SETUP_DIRECTORY "/node.toml", ask_text(m->staged, "config", ""), 0644);
	if (!error)
		error = put_file(SETUP_DIRECTORY "/cluster.keys", ask_text(m->staged, "keys", ""),
				 0600);
	if (!error && json_is_true(json_object_get(m->staged, "join")))
		error = put_file(SETUP_DIRECTORY "/join", "", 0644);
	if (!error && json_object_get(m->staged, "versions_above"))
		error = put_file(SETUP_DIRECTORY "/versions-above",
				 ask_text(m->staged, "versions_above", ""), 0644);
	if (!error)
		error = run(argv);
	unlink(SETUP_DIRECTORY "/cluster.keys");
	if (access(m->config_path, F_OK) < 0)
		remove_appliance_keys(m);
	return error;
}

static json_t *rehearse_appliance(const struct step_machine *m)
{
	return run_setup(m, (const char *[]) { SETUP, "check", SETUP_DIRECTORY, NULL });
}

/* The setup script removes the staged file once it has formatted the logs. */
static json_t *apply_appliance(const struct step_machine *m, const char *by)
{
	if (strcmp(m->state, STEP_CONFIGURED) != 0)
		return run_setup(m, (const char *[]) { SETUP, SETUP_DIRECTORY,
						       pool_text("cairnctl (%s)", by), NULL });
	if (m->staged || access(CTL_CONFIG_PACKAGED, F_OK) < 0)
		return run((const char *[]) { SETUP, "once", NULL });
	return run((const char *[]) { "systemctl", "--no-block", "start", "cairn", NULL });
}

static json_t *read_planned_state(struct step_machine *m, const json_t *request)
{
	json_t *error = step_read_state(m, STEP_DATA_DEFAULT);

	if (error)
		return error;
	if (strcmp(m->state, STEP_OCCUPIED) == 0 || strcmp(m->state, STEP_NO_LOGS) == 0 ||
	    !step_cluster(m)[0] || strcmp(step_cluster(m), ask_text(request, "cluster", "")) != 0)
		return fail_changed(m);
	return NULL;
}

json_t *step_apply(struct step_machine *m, const json_t *request)
{
	json_t *error = read_planned_state(m, request);

	if (error)
		return error;
	if (json_is_true(json_object_get(request, "rehearse"))) {
		if (strcmp(m->state, STEP_CONFIGURED) != 0)
			error = m->appliance ? rehearse_appliance(m) : rehearse_package(m);
		return error ? error : pool_keep(json_object());
	}
	error = m->appliance ? apply_appliance(m, ask_text(request, "by", "root"))
			     : apply_package(m);
	return error ? error
		     : pool_keep(json_pack("{s:b}", "new_group", getenv("SUDO_USER") != NULL));
}

/* ---- withdrawing a node that never joined ---------------------------------------------------- */

/* `log` is an element of "streams" in the output of cairnutil inspect. */
static bool is_unused(const struct step_machine *m, const json_t *log)
{
	const json_t *records = json_object_get(log, "records");

	return json_is_false(json_object_get(log, "damaged")) &&
	       json_is_false(json_object_get(log, "old_copy")) &&
	       json_is_true(json_object_get(log, "joining")) &&
	       strcmp(ask_text(log, "cluster", ""), step_cluster(m)) == 0 &&
	       ask_number(log, "node") == m->config.node_id && json_is_integer(records) &&
	       json_integer_value(records) == 0;
}

/* A node logs every vote, entry and value before it acknowledges it. The node must be stopped. */
static json_t *check_unused(const struct step_machine *m)
{
	struct process c = { 0 };
	int code = pool_run(&c, (const char *[]) { step_program("cairnutil"), "inspect", "--data",
						   m->config.node_data, "-o", "json", NULL });
	const json_t *logs = json_object_get(pool_json(&c), "streams");
	bool unused = code == 0 && json_array_size(logs) > 0;

	for (size_t i = 0; i < json_array_size(logs); i++)
		unused = unused && is_unused(m, json_array_get(logs, i));
	if (unused)
		return NULL;
	return step_error(CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE,
			  m->appliance ? STEP_CURE_APPLIANCE : STEP_CURE_SERVER,
			  pool_text("the logs in %s may hold data of the cluster; "
				    "nothing was changed%s%s",
				    m->config.node_data, c.errors[0] ? "\n" : "", c.errors));
}

/* Goes from STEP_CONFIGURED to STEP_BEGUN. Renaming node.toml is the atomic transition. */
static json_t *unconfigure(const struct step_machine *m)
{
	bool active = !run((const char *[]) { "systemctl", "is-active", "cairn", NULL });
	json_t *plan =
		pool_keep(json_pack("{s:s, s:s*, s:b}", "config", pool_read_file(m->config_path),
				    "keys", pool_read_file(m->keys_path), "join", true));
	json_t *error = plan ? run((const char *[]) { "systemctl", "stop", "cairn", NULL })
			     : fail(pool_text("cannot read %s", m->config_path));

	if (!error)
		error = check_unused(m);
	if (!error)
		error = put_file(m->staged_path, pool_dump(plan), 0600);
	if (!error) {
		remove_file(pool_text("%s/" KEY_FILE_STATE, m->config.node_data));
		error = rename_durably(m->config_path, pool_text("%s.withdrawn", m->config_path));
	}
	if (error && active)
		(void)run((const char *[]) { "systemctl", "start", "cairn", NULL });
	return error;
}

/* Returns the machine's NIC and memory, and deletes the logs and the key file. */
static void release_machine(const struct step_machine *m)
{
	if (!m->appliance) {
		undo_package(m);
		return;
	}
	unlink(CTL_CONFIG_PACKAGED); /* a link to the stored configuration */
	release_devices(m);
	remove_unused_logs(&m->config);
	remove_appliance_keys(m);
}

json_t *step_withdraw(struct step_machine *m, const json_t *request)
{
	json_t *error = read_planned_state(m, request);

	if (error)
		return error;
	bool configured = strcmp(m->state, STEP_CONFIGURED) == 0;

	if (m->config.node_id != ask_number(request, "node") ||
	    (!configured && !json_is_true(json_object_get(m->staged, "join"))))
		return fail_changed(m);
	error = configured ? unconfigure(m) : NULL;
	if (error)
		return error;
	release_machine(m);
	return pool_keep(json_object());
}

/* ---- deleting a node's data ------------------------------------------------------------------ */

/* The data directory may be shared, so only the files that a node creates are deleted. */
#define DATA_FILES                                                                    \
	"{stream-[0-9]*.{wal*,spill},streams-*.next,lost-writes*,last-backup,events," \
	"sole-data-node," KEY_FILE_STATE "{,.spare}," SHARED_STATE_FILE               \
	"{,.new}," CTL_FILE_TRUSTED "," CTL_FILE_REJOIN "," CTL_FILE_LOCK "}"

/* Adds the block devices among the files to `devices`. */
static json_t *remove_matches(const char *directory, const char *pattern, json_t *devices)
{
	json_t *error = NULL;
	struct stat st;
	glob_t found;

	if (chdir(directory) < 0 || glob(pattern, GLOB_BRACE, NULL, &found) != 0)
		return NULL;
	for (size_t i = 0; i < found.gl_pathc && !error; i++) {
		char target[PATH_MAX];

		if (stat(found.gl_pathv[i], &st) == 0 && S_ISBLK(st.st_mode) &&
		    realpath(found.gl_pathv[i], target))
			json_array_append_new(devices, json_string(target));
		error = run((const char *[]) { "rm", "-rf", "--one-file-system", "--",
					       found.gl_pathv[i], NULL });
	}
	globfree(&found);
	(void)file_sync_directory(directory);
	return error;
}

static bool is_running(const struct config *c)
{
	int lock = open(pool_text("%s/" CTL_FILE_LOCK, c->node_data), O_RDONLY | O_CLOEXEC);
	bool held = lock >= 0 && flock(lock, LOCK_SH | LOCK_NB) < 0;

	if (lock >= 0)
		close(lock);
	return held;
}

/*
 * An appliance's setup script takes a NIC as soon as it reappears, provided that node.toml names
 * it. This blocks the script until this process exits.
 */
static json_t *suspend_setup(void)
{
	int lock = open(SETUP_LOCK, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);

	if (lock >= 0 && flock(lock, LOCK_EX) == 0)
		return NULL;
	return fail(pool_text("cannot lock " SETUP_LOCK ": %s", strerror(errno)));
}

static json_t *stop_node(const struct step_machine *m)
{
	json_t *error = m->appliance ? suspend_setup() : NULL;

	if (!error)
		error = run((const char *[]) { "systemctl", "stop", "cairn", NULL });
	if (!error && is_running(&m->config))
		error = fail("the dataplane is still running, outside cairn.service");
	return error;
}

json_t *step_renew(struct step_machine *m, const json_t *request)
{
	json_t *error = step_read_state(m, STEP_DATA_DEFAULT), *unused = pool_keep(json_array());
	const char *keys = ask_text(request, "keys", NULL), *own_keys = m->config.cluster_keys;
	json_t *plan =
		pool_keep(json_pack("{s:s, s:s*, s:b}", "config", pool_read_file(m->config_path),
				    "keys", keys, "join", true));

	if (error)
		return error;
	if (!plan || strcmp(m->state, ask_text(request, "state", "")) != 0 ||
	    strcmp(step_cluster(m), ask_text(request, "cluster", "")) != 0 ||
	    m->config.node_id != ask_number(request, "node"))
		return fail_changed(m);
	error = stop_node(m);
	if (!error)
		error = remove_matches(m->config.node_data, DATA_FILES, unused);
	if (!error)
		error = remove_matches(CTL_RUNTIME_DEFAULT, m->config.node_name, unused);
	/* The node may have missed a rotation. An appliance's operator may have chosen the path. */
	if (!error && keys && own_keys[0] && !m->appliance)
		error = put_file(own_keys, keys, 0600);
	if (!error)
		error = put_file(m->staged_path, pool_dump(plan), 0600);
	if (!error)
		error = rename_durably(m->config_path, pool_text("%s.withdrawn", m->config_path));
	if (!error && m->appliance)
		release_machine(m);
	return error ? error : pool_keep(json_object());
}

json_t *step_destroy(struct step_machine *m, const json_t *request)
{
	json_t *error = step_read_state(m, STEP_DATA_DEFAULT), *devices = pool_keep(json_array());

	if (error || !step_cluster(m)[0])
		return error ? error : pool_keep(json_object());
	if (strcmp(step_cluster(m), ask_text(request, "cluster", "")) != 0 ||
	    strcmp(m->state, STEP_OCCUPIED) == 0)
		return fail_changed(m);
	error = stop_node(m);
	if (!error)
		error = remove_matches(m->config.node_data, DATA_FILES, devices);
	if (!error)
		error = remove_matches(CTL_RUNTIME_DEFAULT, m->config.node_name, devices);
	if (error)
		return error;
	release_machine(m);
	step_remove_files(m);
	if (!m->appliance) /* where an operator may have chosen the path */
		remove_file(m->config.cluster_keys);
	error = remove_matches(step_file_path(m->appliance, ""), "{node.toml.*,staged}", devices);
	if (!error)
		error = remove_matches(step_file_path(m->appliance, ""), "node.toml", devices);
	return error ? error : pool_keep(json_pack("{s:O}", "devices", devices));
}
