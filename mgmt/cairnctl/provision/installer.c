/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/installer.h"

#include <string.h>

#include "mgmt/cairnctl/provision/release_files.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/waiter.h"

#define POLL_MS		500u
#define ANSWER_MS	5000u
#define INSPECT_MS	120000u /* long, because a machine that misses it counts as a server */
#define NODE_PACKAGE	"cairn"
#define REVISION_DIGITS 4u /* at most; a build's suffix is a time stamp, which is longer */
#define RETRY		"correct the cause shown above, then run the command again"

extern const char installer_sh[]; /* generated from installer.sh */

/* ---- servers --------------------------------------------------------------------------------- */

static int fail_files(const struct installer *i, const char *what)
{
	return output_fail(
		CTL_EXIT_USAGE, ERROR_UPGRADE_UNSUITABLE,
		"name the files of one release, for every kind of machine in the cluster",
		"%s needs exactly one %s; nothing was changed", i->host.name, what);
}

static const char *remote_name(const json_t *file)
{
	return pool_word(
		pool_text("./%s.%s", ask_text(file, "package", ""), ask_text(file, "format", "")));
}

static void start_script(const struct installer *i, const char *verb, const json_t *files,
			 const char *input, struct process *c)
{
	const char *command =
		pool_text("sh -c 'eval \"$1\"' sh %s %s", pool_word(installer_sh), verb);

	for (size_t k = 0; k < json_array_size(files); k++)
		command = pool_text("%s %s", command, remote_name(json_array_get(files, k)));
	*c = (struct process) { .show_errors = true, .options.prepare = chosen_export };
	process_launch(
		c, (const char *[]) { "/bin/sh", "-c",
				      "exec < \"$0\" && eval \"exec ${CAIRN_SSH:-ssh}\" '\"$@\"'",
				      input, "-T", "--", i->host.name, command, NULL });
}

static int run_script(const struct installer *i, const char *verb, const json_t *files,
		      const char *input, struct process *c)
{
	start_script(i, verb, files, input, c);
	return pool_finish(c);
}

/* Returns the rest of the line that starts with the word, or NULL. */
static const char *find_fact(const char *output, const char *word)
{
	const char *line = strstr(output, pool_text("\n%s ", word));

	if (!line)
		return NULL;
	line += strlen(word) + 2;
	return pool_text("%.*s", (int)strcspn(line, "\n"), line);
}

static int query_server(const struct installer *i, const char **ret_facts)
{
	struct process c;

	if (run_script(i, "inspect", NULL, "/dev/null", &c) != 0 ||
	    !find_fact(c.output, "format") || !find_fact(c.output, "architecture"))
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_HOST_UNSUITABLE,
				   "if the machine is rebooting, wait for it; a server needs a "
				   "shell as root, or sudo without a password",
				   "cannot inspect %s; nothing was changed", i->host.name);
	*ret_facts = c.output;
	return CTL_EXIT_OK;
}

static json_t *find_files(const json_t *files, const char *facts, const char *format,
			  const char *package)
{
	return release_files_match(files, package, format, find_fact(facts, "architecture"));
}

/* Adds the one file that has this package to the server's files. */
static int select_file(struct installer *i, const json_t *files, const char *facts,
		       const char *format, const char *package)
{
	json_t *found = find_files(files, facts, format, package);

	if (json_array_size(found) != 1)
		return fail_files(i, pool_text("package %s for %s, as a .%s file", package,
					       find_fact(facts, "architecture"), format));
	json_array_extend(i->files, found);
	if (strcmp(package, NODE_PACKAGE) == 0)
		i->to = ask_text(json_array_get(found, 0), "version", "");
	return CTL_EXIT_OK;
}

/* Selects the files that replace an installed package. */
static int inspect_server(struct installer *i, const json_t *files)
{
	const char *facts = "";
	bool differs = false;
	json_t *file;
	size_t k;
	int rc = query_server(i, &facts);

	if (rc)
		return rc;
	const char *format = find_fact(facts, "format");

	i->from = find_fact(facts, NODE_PACKAGE);
	if (!i->from)
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_UPGRADE_UNSUITABLE, "upgrade its binaries by hand",
			"%s does not have the package " NODE_PACKAGE "; nothing was changed",
			i->host.name);
	if (find_fact(facts, "timer"))
		return output_fail(CTL_EXIT_CONFLICT, ERROR_UPGRADE_UNSUITABLE,
				   "replace the timer with cairnctl backups schedule, then run "
				   "there: systemctl disable --now cairn-backup.timer",
				   "%s takes backups with cairn-backup.timer, which this release "
				   "does not have; nothing was changed",
				   i->host.name);
	const json_t *suitable = find_files(files, facts, format, NULL);

	json_array_foreach(suitable, k, file)
	{
		const char *package = ask_text(file, "package", "");
		const char *installed = find_fact(facts, package);

		rc = installed ? select_file(i, files, facts, format, package) : CTL_EXIT_OK;
		if (rc)
			return rc;
		differs |= installed && strcmp(installed, ask_text(file, "version", "")) != 0;
	}
	if (!i->to)
		return select_file(i, files, facts, format, NODE_PACKAGE);
	if (find_fact(facts, "begun"))
		i->state = INSTALLER_UNFINISHED;
	else if (!differs && !find_fact(facts, "stale"))
		i->state = INSTALLER_CURRENT;
	return CTL_EXIT_OK;
}

static int fail_step(const struct installer *i, const char *what)
{
	return output_fail(CTL_EXIT_FAILED, ERROR_UPGRADE_STOPPED, RETRY,
			   "stopped at %s, because %s; no further node was changed", i->host.name,
			   what);
}

static int upload(const struct installer *i)
{
	struct process c;
	json_t *file;
	size_t k;

	output_note("%s: uploading the packages", i->host.name);
	json_array_foreach(i->files, k, file)
	{
		if (run_script(i, "upload", pool_keep(json_pack("[O]", file)),
			       ask_text(file, "path", ""), &c) != 0)
			return fail_step(i, "the upload failed");
	}
	return CTL_EXIT_OK;
}

int installer_prepare(const struct installer *i)
{
	struct process c;

	if (i->appliance)
		return CTL_EXIT_OK;
	int rc = upload(i);

	if (!rc && run_script(i, "check", i->files, "/dev/null", &c) != 0)
		return fail_step(i, "it cannot install the packages");
	return rc;
}

/* Returns false if the user has interrupted the command. */
static bool pause_once(struct installer_wait wait)
{
	struct waiter waiter = waiter_start(WAITER_FOREVER, POLL_MS);

	if (wait.tick)
		wait.tick(wait.context);
	waiter.interruptible = true;
	return waiter_pause(&waiter);
}

static bool succeeds(struct process *c, struct installer_wait wait)
{
	while (process_is_running(c))
		if (!pause_once(wait))
			return false;
	return pool_finish(c) == 0;
}

static int await_package_lock(const struct installer *i, struct installer_wait wait)
{
	struct process c;

	start_script(i, "await", NULL, "/dev/null", &c);
	if (succeeds(&c, wait))
		return CTL_EXIT_OK;
	return fail_step(i, kv_signal_caught() ? "the command was interrupted"
					       : "its package manager is busy or unreachable");
}

/* ---- servers without Cairn ------------------------------------------------------------------- */

/* Selects no files if the server has Cairn. An installation must never start or restart a node. */
static int inspect_fresh(struct installer *i, const json_t *files)
{
	const char *facts = "";
	int rc = query_server(i, &facts);
	bool present = find_fact(facts, "present"), configured = find_fact(facts, "configured");

	i->files = pool_keep(json_array());
	if (rc || (present && (configured || !find_fact(facts, "begun"))))
		return rc;
	if (configured)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE,
				   "install Cairn by hand to start that node again, or delete its "
				   "files in /etc/cairn and its data",
				   "%s has the node.toml of an earlier node; nothing was changed",
				   i->host.name);
	const char *format = find_fact(facts, "format");

	if (json_array_size(find_files(files, facts, format, NODE_PACKAGE)) == 0 &&
	    json_array_size(find_files(files, facts, RELEASE_ARCHIVE, NODE_PACKAGE)) != 0)
		format = RELEASE_ARCHIVE;
	rc = select_file(i, files, facts, format, NODE_PACKAGE);
	if (!rc && strcmp(format, RELEASE_DEB) == 0)
		rc = select_file(i, files, facts, format, "cairn-tools");
	/* `bench report` runs cairn-bench on each node. */
	if (!rc && json_array_size(find_files(files, facts, format, "cairn-lab")) != 0)
		rc = select_file(i, files, facts, format, "cairn-lab");
	return rc;
}

static int install_fresh(const struct installer *servers, size_t count)
{
	struct process children[NODES_MAX];
	int rc = CTL_EXIT_OK;

	for (size_t k = 0; k < count && !rc; k++)
		rc = upload(&servers[k]);
	if (rc)
		return rc;
	for (size_t k = 0; k < count; k++) {
		output_note("%s: installing %s", servers[k].host.name,
			    ask_text(json_array_get(servers[k].files, 0), "path", ""));
		start_script(&servers[k], "first", servers[k].files, "/dev/null", &children[k]);
	}
	for (size_t k = 0; k < count; k++)
		if (pool_finish(&children[k]) != 0)
			rc = fail_step(&servers[k], "the installation failed");
	return rc;
}

int installer_supply(const struct ctl_call *call, const struct fleet_host *hosts, size_t count)
{
	const char *path = args_option(call, "install");
	struct installer servers[NODES_MAX];
	size_t fresh = 0;
	json_t *files;

	must(count <= NODES_MAX);
	if (!path)
		return CTL_EXIT_OK;
	int rc = release_files_read(&path, 1, &files);

	for (size_t k = 0; k < count && !rc; k++) {
		servers[fresh] = (struct installer) { .host = hosts[k] };
		rc = inspect_fresh(&servers[fresh], files);
		fresh += json_array_size(servers[fresh].files) != 0;
	}
	if (rc || fresh == 0)
		return rc;
	if (!args_option(call, "dry-run"))
		return install_fresh(servers, fresh);
	for (size_t k = 0; k < fresh; k++)
		output_note("%s: would install %s", servers[k].host.name,
			    ask_text(json_array_get(servers[k].files, 0), "path", ""));
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_UNSUITABLE,
			   "omit --dry-run, or install Cairn on the servers first",
			   "there is no plan until %s has Cairn; nothing was changed",
			   servers[0].host.name);
}

/* ---- appliances ------------------------------------------------------------------------------ */

/* Returns NULL for a server, and for a machine that does not respond. */
static const json_t *query_systems(const struct installer *i, uint64_t timeout_ms)
{
	const char *const words[] = { "system", "status", "-o", "json", NULL };
	struct process p = { .timeout_ms = timeout_ms };

	(void)hosts_run(i->host.name, words, &p);
	return json_object_get(pool_json(&p), "systems");
}

/* An image with other kernel arguments has a revision after its version. */
static bool is_release(const json_t *system, const char *version)
{
	const char *release = ask_text(system, "release", "");
	size_t bytes = strlen(version);

	if (strncmp(release, version, bytes) != 0)
		return false;
	const char *rest = release + bytes;

	if (*rest != '.')
		return !*rest;
	size_t digits = strspn(rest + 1, "0123456789");

	return digits <= REVISION_DIGITS && !rest[1 + digits];
}

/* Returns the running system, or the other one. */
static const json_t *find_system(const json_t *systems, bool runs)
{
	for (size_t k = 0; k < json_array_size(systems); k++)
		if (json_is_true(json_object_get(json_array_get(systems, k), "runs")) == runs)
			return json_array_get(systems, k);
	return NULL;
}

static bool has_state(const json_t *system, const char *state)
{
	return strcmp(ask_text(system, "state", ""), state) == 0;
}

static int inspect_appliance(struct installer *i, const json_t *files, const json_t *systems)
{
	const json_t *running = find_system(systems, true);
	json_t *file;
	size_t k;

	json_array_foreach(files, k, file)
	{
		if (!json_object_get(file, "package"))
			json_array_append(i->files, file);
	}
	if (json_array_size(i->files) != 1)
		return fail_files(i, ".efi file");
	i->appliance = true;
	i->from = ask_text(running, "release", "?");
	i->to = ask_text(json_array_get(i->files, 0), "version", "");
	if (is_release(running, i->to) && has_state(running, "TRIAL"))
		return output_fail(CTL_EXIT_CONFLICT, ERROR_UPGRADE_STOPPED,
				   "run the command again in a few minutes",
				   "%s is still trying the new image; nothing was changed",
				   i->host.name);
	if (is_release(running, i->to))
		i->state = INSTALLER_CURRENT;
	return CTL_EXIT_OK;
}

static int await_trial(const struct installer *i, struct installer_wait wait)
{
	for (uint64_t end_ms = clock_now_ms() + wait.timeout_ms; clock_now_ms() < end_ms;) {
		const json_t *systems = query_systems(i, ANSWER_MS);
		const json_t *running = find_system(systems, true);

		if (is_release(running, i->to) && has_state(running, "GOOD"))
			return CTL_EXIT_OK;
		if (has_state(find_system(systems, false), "FAILED"))
			return fail_step(i, "the new image failed, and the appliance rolled back");
		if (!pause_once(wait))
			return fail_step(i, "the command was interrupted");
	}
	return fail_step(i, "the new image did not pass its trial in time");
}

static int stage_image(const struct installer *i, struct installer_wait wait)
{
	const char *path = ask_text(json_array_get(i->files, 0), "path", "");
	struct process c = { .show_errors = true };

	output_note("%s: uploading the image", i->host.name);
	hosts_start(i->host.name, (const char *[]) { "system", "update", "--", path, NULL }, &c);
	return succeeds(&c, wait) ? CTL_EXIT_OK : fail_step(i, "the image was not installed");
}

/* The caller has checked the cluster's health. The appliance would object to a drained node. */
static int boot_image(const struct installer *i, struct installer_wait wait)
{
	const char *const words[] = { "system", "restart", "--force", "--yes", NULL };
	struct process c = { .show_errors = true };
	int code = hosts_run(i->host.name, words, &c);

	/* The reboot may close the connection before the response arrives. */
	if (code != CTL_EXIT_OK && code != CTL_EXIT_UNKNOWN)
		return fail_step(i, "the appliance did not reboot");
	ssh_disconnect();
	return await_trial(i, wait);
}

/* ---- both ------------------------------------------------------------------------------------ */

int installer_inspect(struct installer *i, const json_t *files)
{
	const json_t *systems = query_systems(i, INSPECT_MS);

	i->files = pool_keep(json_array());
	return systems ? inspect_appliance(i, files, systems) : inspect_server(i, files);
}

bool installer_is_downgrade(const struct installer *i)
{
	return i->state != INSTALLER_CURRENT && strverscmp(i->to, i->from) < 0;
}

int installer_stage(const struct installer *i, struct installer_wait wait)
{
	return i->appliance ? stage_image(i, wait) : await_package_lock(i, wait);
}

int installer_install(const struct installer *i, struct installer_wait wait)
{
	struct process c;

	output_note("%s: installing %s", i->host.name, i->to);
	if (i->appliance)
		return boot_image(i, wait);
	start_script(i, "install", i->files, "/dev/null", &c);
	if (succeeds(&c, wait))
		return CTL_EXIT_OK;
	return fail_step(i, kv_signal_caught() ? "the command was interrupted"
					       : "the installation or the node's start failed");
}
