/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl provision`: reads one request, obtains root privileges and dispatches the step. */
#include "mgmt/cairnctl/provision/step.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/process.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/credentials/key_file.h"
#include "replication/core/base.h"

#define APPLIANCE_SETUP	 "/usr/lib/cairn/setup"
#define APPLIANCE_SOCKET "/run/cairn-provision.sock"
#define LOCK_PATH	 "/run/cairn-provision.lock"

json_t *step_error(enum ctl_exit code, const char *id, const char *cure, const char *text)
{
	char *plain = output_allocate(strlen(text) + 1);
	json_t *error;
	size_t i;

	/* The text may quote a file or a program, and JSON must be valid UTF-8. */
	for (i = 0; text[i]; i++)
		plain[i] = (char)((unsigned char)text[i] < 0x80 ? text[i] : '?');
	error = json_pack("{s:{s:i, s:s, s:s%, s:s?}}", CTL_FIELD_ERROR, "exit", code, CTL_FIELD_ID,
			  id, CTL_FIELD_TEXT, plain, i, CTL_FIELD_CURE, cure);
	free(plain);
	return pool_keep(error);
}

const char *step_program(const char *name)
{
	char path[512];

	return process_sibling(name, path) == 0 ? pool_text("%s", path) : name;
}

static json_t *run_as_root(const json_t *request, bool appliance)
{
	static const struct {
		const char *name;
		json_t *(*run)(struct step_machine *m, const json_t *request);
	} steps[] = {
		{ "inspect", step_inspect },	 { "probe", step_probe },
		{ "stage", step_stage },	 { "apply", step_apply },
		{ "keys", step_keys },		 { "withdraw", step_withdraw },
		{ "reach", step_reach },	 { "files", step_files },
		{ "destroy", step_destroy },	 { "describe", step_describe },
		{ "schedule", step_schedule },	 { "share", step_share },
		{ "take", step_take },		 { "release", step_release },
		{ "configure", step_configure }, { "qualify", step_qualify },
		{ "renew", step_renew },	 { STEP_LOAD, step_apply },
	};
	static struct step_machine m;
	const char *name = ask_text(request, "step", "");
	/* Children inherit the lock, so a new step also waits for those of an interrupted one. */
	int lock = open(LOCK_PATH, O_RDWR | O_CREAT, 0600);

	/* Even cairnctl status may run "share", which changes nothing on this machine. */
	if (lock < 0 ||
	    (strcmp(name, "share") != 0 && TEMP_FAILURE_RETRY(flock(lock, LOCK_EX)) < 0))
		return step_error(CTL_EXIT_FAILED, ERROR_HOST_SETUP_FAILED, "make /run writable",
				  pool_text("cannot lock " LOCK_PATH ": %s", strerror(errno)));
	m.appliance = appliance;
	m.config_path = appliance ? "/data/config/node.toml" : CTL_CONFIG_PACKAGED;
	m.staged_path = appliance ? "/data/config/staged" : "/etc/cairn/staged";
	m.keys_path = appliance ? "/data/keys/cluster.keys" : KEY_FILE_DEFAULT;
	for (size_t i = 0; i < ARRAY_LEN(steps); i++)
		if (strcmp(steps[i].name, name) == 0)
			return steps[i].run(&m, request);
	return step_error(CTL_EXIT_USAGE, ERROR_HOST_UNSUITABLE,
			  "install the same release of Cairn on both machines",
			  pool_text("'%s' is not a provisioning step", name));
}

static json_t *parse_response(const char *text, const char *cure, const char *failure)
{
	json_t *response = text ? pool_keep(json_loads(text, 0, NULL)) : NULL;

	return json_is_object(response)
		       ? response
		       : step_error(CTL_EXIT_DENIED, ERROR_HOST_UNSUITABLE, cure, failure);
}

/* The appliance runs this command as root for the members of the group cairn. */
static json_t *run_by_service(const json_t *request)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX, .sun_path = APPLIANCE_SOCKET };
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	const char *text = NULL;

	if (fd >= 0 && connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0 &&
	    json_dumpfd(request, fd, JSON_COMPACT) == 0 && shutdown(fd, SHUT_WR) == 0)
		text = pool_read(fd);
	const char *reason = text ? "the response is incomplete" : strerror(errno);

	if (fd >= 0)
		close(fd);
	return parse_response(text, "check the appliance console, then try again",
			      pool_text(APPLIANCE_SOCKET ": %s", reason));
}

static json_t *run_by_sudo(const json_t *request)
{
	const bool has_backup = strcmp(ask_text(request, "step", ""), STEP_LOAD) == 0;
	const int stdio[] = { has_backup ? STDIN_FILENO : PROCESS_CAPTURE, PROCESS_CAPTURE,
			      PROCESS_CAPTURE };
	struct process sudo = { .input = pool_dump(request), .stdio = stdio };

	pool_run(&sudo, (const char *[]) { "sudo", "-n", step_program("cairnctl"), "provision",
					   has_backup ? STEP_LOAD : NULL, NULL });
	return parse_response(sudo.output,
			      "log in as root, or as a user who can run sudo without a password",
			      pool_text("this user is not root: %s", sudo.errors));
}

static json_t *run(const struct ctl_call *call, json_t *request)
{
	bool appliance = access(APPLIANCE_SETUP, X_OK) == 0;
	const char *connection = getenv("SSH_CONNECTION");
	char server[64];

	if (call->argument_count > 0)
		json_object_set_new(request, "step", json_string(call->argument[0]));
	if (call->by)
		json_object_set_new(request, "by", json_string(call->by));
	if (connection && sscanf(connection, "%*s %*s %63s", server) == 1)
		json_object_set_new(request, "reached_at", json_string(server));
	if (call->by && !appliance)
		return step_error(CTL_EXIT_DENIED, ERROR_SSH_KEY_RESTRICTED,
				  "log in as root, with an SSH key that has no forced command",
				  "a restricted SSH key can provision only an appliance");
	if (geteuid() == 0)
		return run_as_root(request, appliance);
	return appliance ? run_by_service(request) : run_by_sudo(request);
}

/* A backup stays on standard input, and so does its request until this command runs as root. */
static json_t *read_request(const struct ctl_call *call, int fd)
{
	if (call->argument_count > 0 && strcmp(call->argument[0], STEP_LOAD) == 0)
		return geteuid() == 0 ? json_loadfd(fd, JSON_DISABLE_EOF_CHECK, NULL)
				      : json_object();
	const char *text = pool_read(fd);

	return text ? json_loads(text, 0, NULL) : NULL;
}

int provision_step(const struct ctl_call *call)
{
	uint32_t unused;
	json_t *request;
	int fd;

	/* The audit record shows only the arguments. */
	if (call->by && call->argument_count == 0)
		return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
				   "run: cairnctl provision STEP",
				   "a restricted SSH key must name the step as an argument");
	fd = user_open("-", &unused);
	request =
		fd < 0 || user_is_terminal(STDIN_FILENO) ? NULL : pool_keep(read_request(call, fd));
	if (!json_is_object(request))
		return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
				   "use cairnctl cluster create, node add or node replace",
				   "standard input is not a provisioning request");
	printf("%s\n", pool_dump(run(call, request)));
	return output_flush();
}
