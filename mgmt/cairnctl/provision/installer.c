/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/installer.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cairnctl/provision/pool.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/clock.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/kv/kv_signal.h"

#define POLL_MS		500u
#define ANSWER_MS	5000u
#define NODE_PACKAGE	"cairn"
#define REVISION_DIGITS 4u /* at most; a build's suffix is a time stamp, which is longer */
#define RETRY		"correct the cause shown above, then run the command again"

/*
 * Runs on a server as `VERB FILE...`. The file "begun" exists from the first change of a package
 * until the node has restarted. The output goes to a file, so that a lost connection cannot stop
 * dpkg, and the lock makes the next command wait for it.
 */
static const char script[] =
	"[ \"$(id -u)\" = 0 ] || exec sudo -n sh -c 'eval \"$0\"' \"$0\" \"$@\"\n"
	"export PATH=/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive LC_ALL=C\n"
	"dir=/var/cache/cairn-upgrade verb=$1; shift; trap '' HUP; umask 022\n"
	"exec 9> /run/cairn-upgrade.lock && flock 9 || exit\n"
	"main() { systemctl show -P MainPID cairn; }\n"
	"apt() { apt-get install -qy --reinstall --allow-downgrades --no-remove "
	"--no-install-recommends -o DPkg::Lock::Timeout=5 -o Dpkg::Use-Pty=0 "
	"-o Dpkg::Options::=--force-confold \"$@\"; }\n"
	"install() {\n"
	"  pid=$(main)\n"
	"  [ ! -e begun ] || dpkg --force-confold -i \"$@\" || dpkg --configure -a\n"
	"  : > begun && sync . && apt \"$@\" && { [ \"$(main)\" != \"$pid\" ] ||\n"
	"    systemctl restart cairn; } && systemctl is-active cairn\n"
	"}\n"
	"case $verb in\n"
	"inspect) echo; echo \"architecture $(dpkg --print-architecture)\"\n"
	"  [ ! -e $dir/begun ] || echo 'begun yes'\n"
	"  [ \"$(main)\" = 0 ] || [ /proc/$(main)/exe -ef /usr/bin/cairnd ] || echo 'stale yes'\n"
	"  dpkg-query -W -f '${db:Status-Status} ${Package} ${Version}\\n' '*cairn*' |\n"
	"    sed -n '/^not-installed\\|^config-files/d; s/^[^ ]* //p' ;;\n"
	"upload) mkdir -p $dir && cd $dir && cat > \"$1\" && dpkg-deb -c \"$1\" > /dev/null ;;\n"
	"check) cd $dir && { [ -e begun ] || apt --simulate \"$@\" > log 2>&1 ||\n"
	"  { tail -n 12 log >&2; exit 1; }; } ;;\n"
	"await) ! apt-get check -o DPkg::Lock::Timeout=300 2>&1 |\n"
	"  grep 'Unable to acquire' >&2 ;;\n"
	"install) cd $dir || exit\n"
	"  install \"$@\" > log 2>&1 < /dev/null || { tail -n 12 log >&2; exit 1; }\n"
	"  rm -r $dir ;;\n"
	"esac\n";

/* ---- files ----------------------------------------------------------------------------------- */

static json_t *identify_package(const char *path)
{
	static const char format[] =
		"{\"package\": \"${Package}\", \"version\": \"${Version}\", "
		"\"architecture\": \"${Architecture}\"}";
	struct child c = { 0 };

	if (child_run(&c, (const char *[]) { "dpkg-deb", "--showformat", format, "--show", "--",
					     path, NULL }) != 0)
		return NULL;
	return pool_keep(json_loads(c.output, 0, NULL));
}

/* Finds the version as the appliance's own script does. */
static json_t *identify_image(const char *path)
{
	static const char field[] = "VERSION_ID=";
	struct child c = { 0 };
	char version[80];

	if (child_run(&c, (const char *[]) { "env", "LC_ALL=C", "grep", "-a", "-m1", "-oE",
					     "^VERSION_ID=[A-Za-z0-9.+~-]{1,64}", "--", path,
					     NULL }) != 0)
		return NULL;
	snprintf(version, sizeof(version), "%s", c.output + strlen(field));
	for (char *plus; (plus = strchr(version, '+'));)
		*plus = '.';
	return pool_keep(json_pack("{s:s}", "version", version));
}

int installer_read_files(const struct ctl_call *call, json_t **ret_files)
{
	*ret_files = pool_keep(json_array());
	for (unsigned i = 0; i < call->argument_count; i++) {
		const char *path = call->argument[i], *suffix = strrchr(path, '.');
		const char *reason = access(path, R_OK) < 0 ? strerror(errno) : NULL;
		json_t *file = suffix && strcmp(suffix, ".efi") == 0 ? identify_image(path)
								     : identify_package(path);

		if (!file)
			return output_fail(CTL_EXIT_USAGE, "CAIRN-0936",
					   "name the release's .deb files, or its .efi file",
					   "'%s': %s; nothing was changed", path,
					   reason ? reason
						  : "not a Debian package or a system image");
		json_object_set_new(file, "path", json_string_nocheck(path));
		json_array_append(*ret_files, file);
	}
	return CTL_EXIT_OK;
}

static int fail_files(const struct installer *i, const char *what)
{
	return output_fail(
		CTL_EXIT_USAGE, "CAIRN-0936",
		"name the files of one release, for every kind of machine in the cluster",
		"%s needs exactly one %s; nothing was changed", i->host.name, what);
}

/* ---- servers --------------------------------------------------------------------------------- */

static const char *quoted(const char *text)
{
	const char *result = "";

	for (size_t bytes; text[bytes = strcspn(text, "'")]; text += bytes + 1)
		result = pool_text("%s%.*s'\\''", result, (int)bytes, text);
	return pool_text("'%s%s'", result, text);
}

static const char *remote_name(const json_t *file)
{
	return quoted(pool_text("./%s.deb", ask_text(file, "package", "")));
}

static void start_script(const struct installer *i, const char *verb, const json_t *files,
			 const char *input, struct child *c)
{
	const char *command = pool_text("sh -c 'eval \"$0\"' %s %s", quoted(script), verb);

	for (size_t k = 0; k < json_array_size(files); k++)
		command = pool_text("%s %s", command, remote_name(json_array_get(files, k)));
	*c = (struct child) { .show_errors = true };
	child_start(c,
		    (const char *[]) { "/bin/sh", "-c",
				       "exec < \"$0\" && eval \"exec ${CAIRN_SSH:-ssh}\" '\"$@\"'",
				       input, "-T", "--", i->host.name, command, NULL });
}

static int run_script(const struct installer *i, const char *verb, const json_t *files,
		      const char *input, struct child *c)
{
	start_script(i, verb, files, input, c);
	return child_wait(c);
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

/* Selects the files that replace an installed package. */
static int inspect_server(struct installer *i, const json_t *files)
{
	json_t *seen = pool_keep(json_object()), *file;
	bool differs = false;
	struct child c;
	size_t k;

	if (run_script(i, "inspect", NULL, "/dev/null", &c) != 0 ||
	    !find_fact(c.output, "architecture"))
		return output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0921",
				   "a server needs a shell as root, or sudo without a password",
				   "cannot inspect %s; nothing was changed", i->host.name);
	const char *architecture = find_fact(c.output, "architecture");

	json_array_foreach(files, k, file)
	{
		const char *package = ask_text(file, "package", "");
		const char *installed = find_fact(c.output, package);

		if (!installed || strcmp(ask_text(file, "architecture", ""), architecture) != 0)
			continue;
		if (json_object_get(seen, package))
			return fail_files(i, pool_text("package %s for %s", package, architecture));
		json_object_set(seen, package, file);
		json_array_append(i->files, file);
		differs |= strcmp(installed, ask_text(file, "version", "")) != 0;
	}
	i->from = find_fact(c.output, NODE_PACKAGE);
	i->to = ask_text(json_object_get(seen, NODE_PACKAGE), "version", NULL);
	if (!i->from)
		return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0936", "upgrade its binaries by hand",
				   "%s does not have the package " NODE_PACKAGE
				   "; nothing was changed",
				   i->host.name);
	if (!i->to)
		return fail_files(i, pool_text("package " NODE_PACKAGE " for %s", architecture));
	if (find_fact(c.output, "begun"))
		i->state = INSTALLER_UNFINISHED;
	else if (!differs && !find_fact(c.output, "stale"))
		i->state = INSTALLER_CURRENT;
	return CTL_EXIT_OK;
}

static int fail_step(const struct installer *i, const char *what)
{
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0937", RETRY,
			   "stopped at %s, because %s; no further node was changed", i->host.name,
			   what);
}

int installer_prepare(const struct installer *i)
{
	struct child c;
	json_t *file;
	size_t k;

	if (i->appliance)
		return CTL_EXIT_OK;
	output_note("%s: uploading the packages", i->host.name);
	json_array_foreach(i->files, k, file)
	{
		if (run_script(i, "upload", pool_keep(json_pack("[O]", file)),
			       ask_text(file, "path", ""), &c) != 0)
			return fail_step(i, "the upload failed");
	}
	if (run_script(i, "check", i->files, "/dev/null", &c) != 0)
		return fail_step(i, "apt cannot install the packages");
	return CTL_EXIT_OK;
}

/* Returns false if the user has interrupted the command. */
static bool pause_once(struct installer_wait wait)
{
	if (wait.tick)
		wait.tick(wait.context);
	clock_sleep_ms(POLL_MS);
	return !kv_signal_caught();
}

static bool succeeds(struct child *c, struct installer_wait wait)
{
	while (child_is_running(c))
		if (!pause_once(wait))
			return false;
	return child_wait(c) == 0;
}

int installer_await_lock(const struct installer *i, struct installer_wait wait)
{
	struct child c;

	if (i->appliance)
		return CTL_EXIT_OK;
	start_script(i, "await", NULL, "/dev/null", &c);
	if (succeeds(&c, wait))
		return CTL_EXIT_OK;
	return fail_step(i, kv_signal_caught() ? "the command was interrupted"
					       : "its package manager is busy or unreachable");
}

/* ---- appliances ------------------------------------------------------------------------------ */

/* Returns NULL for a server, and for a machine that does not respond. */
static const json_t *query_systems(const struct installer *i)
{
	const char *const words[] = { "system", "status", "-o", "json", NULL };
	char error[PROCESS_ERROR_BYTES];
	json_t *status;
	FILE *out;

	if (hosts_run(i->host.name, words, ANSWER_MS, &out, error) < 0)
		return NULL;
	status = pool_keep(json_loadf(out, 0, NULL));
	fclose(out);
	return json_object_get(status, "systems");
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
		return output_fail(
			CTL_EXIT_CONFLICT, "CAIRN-0937", "run the command again in a few minutes",
			"%s is still trying the new image; nothing was changed", i->host.name);
	if (is_release(running, i->to))
		i->state = INSTALLER_CURRENT;
	return CTL_EXIT_OK;
}

static int await_trial(const struct installer *i, struct installer_wait wait)
{
	for (uint64_t end_ms = clock_now_ms() + wait.timeout_ms; clock_now_ms() < end_ms;) {
		const json_t *systems = query_systems(i), *running = find_system(systems, true);

		if (is_release(running, i->to) && has_state(running, "GOOD"))
			return CTL_EXIT_OK;
		if (has_state(find_system(systems, false), "FAILED"))
			return fail_step(i, "the new image failed, and the appliance rolled back");
		if (!pause_once(wait))
			return fail_step(i, "the command was interrupted");
	}
	return fail_step(i, "the new image did not pass its trial in time");
}

static int install_image(const struct installer *i, struct installer_wait wait)
{
	const char *path = ask_text(json_array_get(i->files, 0), "path", "");
	struct child c = { .show_errors = true };

	fleet_start(&i->host, (const char *[]) { "system", "update", "--", path, NULL }, &c);
	if (!succeeds(&c, wait))
		return fail_step(i, "the image was not installed");
	int code = fleet_run(&i->host,
			     (const char *[]) { "system", "restart", wait.force ? "--force" : NULL,
						"--yes", NULL },
			     &c);

	/* The reboot may close the connection before the response arrives. */
	if (code != CTL_EXIT_OK && code != CTL_EXIT_UNKNOWN)
		return fail_step(i, "the appliance did not reboot");
	ssh_disconnect();
	return await_trial(i, wait);
}

/* ---- both ------------------------------------------------------------------------------------ */

int installer_inspect(struct installer *i, const json_t *files)
{
	const json_t *systems = query_systems(i);

	i->files = pool_keep(json_array());
	return systems ? inspect_appliance(i, files, systems) : inspect_server(i, files);
}

bool installer_is_downgrade(const struct installer *i)
{
	struct child c = { 0 };

	return i->state != INSTALLER_CURRENT &&
	       child_run(&c, (const char *[]) { "dpkg", "--compare-versions", i->to, "lt", i->from,
						NULL }) == 0;
}

int installer_install(const struct installer *i, struct installer_wait wait)
{
	struct child c;

	output_note("%s: installing %s", i->host.name, i->to);
	if (i->appliance)
		return install_image(i, wait);
	start_script(i, "install", i->files, "/dev/null", &c);
	if (succeeds(&c, wait))
		return CTL_EXIT_OK;
	return fail_step(i, kv_signal_caught() ? "the command was interrupted"
					       : "the installation or the node's start failed");
}
