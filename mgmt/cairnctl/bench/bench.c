/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/bench/bench.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_endpoints.h"
#include "mgmt/os/process.h"
#include "replication/core/base.h"

#define EXIT_NOT_STARTED 127

struct bench_command {
	const char *program;
	char endpoints[KV_ENDPOINTS_BYTES];
	char option[CTL_OPTIONS_MAX][32];
	const char *argv[2 * CTL_OPTIONS_MAX + 8];
};

static bool is_passed_on(const char *option)
{
	static const char *const own[] = { "dir",  "output",  "no-header",
					   "host", "context", "endpoints" };

	for (size_t i = 0; i < ARRAY_LEN(own); i++)
		if (strcmp(option, own[i]) == 0)
			return false;
	return true;
}

static void build_arguments(const struct ctl_call *call, const char *verb, const char *flag,
			    struct bench_command *c)
{
	const char **word = c->argv;

	c->program = step_bench_program();
	*word++ = c->program;
	*word++ = verb;
	*word++ = "--endpoints";
	*word++ = c->endpoints;
	*word++ = call->format == CTL_JSON ? "--output=json" : "--output=table";
	if (flag)
		*word++ = flag;
	for (unsigned i = 0; i < call->option_count; i++) {
		if (!is_passed_on(call->option[i]->name))
			continue;
		snprintf(c->option[i], sizeof(c->option[i]), "--%s", call->option[i]->name);
		*word++ = c->option[i];
		if (call->option[i]->value)
			*word++ = call->value[i];
	}
	*word = NULL;
}

static void choose_for_child(const struct ctl_call *call)
{
	struct chosen *c = chosen_cluster();

	if (kv_endpoints_credential())
		c->credential = kv_endpoints_credential();
	/* cairn-bench runs `cairnctl status`, which must find the same cluster. */
	if (args_option(call, "dir"))
		c->lab = args_option(call, "dir");
	c->host = NULL;
}

/* The credential stays in memory, so that it never reaches this machine's disk. */
static int receive_credential(void)
{
	uint32_t unused;
	const char *text = pool_read(user_open("-", &unused));

	chosen_cluster()->credential = NULL;
	if (text && !text[0])
		return CTL_EXIT_OK;
	int fd = text ? memfd_create("credential", MFD_CLOEXEC) : -1;

	if (fd < 0 || fchmod(fd, 0600) < 0 || dprintf(fd, "%s", text) < 0)
		return output_fail(CTL_EXIT_FAILED, ERROR_BENCH_MISSING, NULL,
				   "cannot read the credential: %s", strerror(errno));
	chosen_cluster()->credential = pool_text("/proc/%d/fd/%d", (int)getpid(), fd);
	return CTL_EXIT_OK;
}

/* If memory runs out, the kernel must kill the benchmark rather than the node. */
static int prepare_child(const void *unused)
{
	int score = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);

	if (score >= 0)
		(void)!write(score, "1000", 4);
	return chosen_export(unused);
}

/* With --host, only the stdio streams reach the user, so the child cannot inherit descriptors. */
static void relay(int out, int error)
{
	struct pollfd fds[] = { { .fd = out, .events = POLLIN },
				{ .fd = error, .events = POLLIN } };
	FILE *streams[] = { stdout, stderr };
	char data[4096];

	while (fds[0].fd >= 0 || fds[1].fd >= 0) {
		if (poll(fds, ARRAY_LEN(fds), -1) < 0)
			continue;
		for (size_t i = 0; i < ARRAY_LEN(fds); i++) {
			if (!fds[i].revents)
				continue;
			ssize_t bytes = read(fds[i].fd, data, sizeof(data));

			if (bytes > 0) {
				fwrite(data, 1, (size_t)bytes, streams[i]);
				fflush(streams[i]);
			} else if (bytes == 0 || errno != EINTR) {
				fds[i].fd = -1;
			}
		}
	}
}

/* Returns the wait status, or a negative errno. */
static int run_child(const struct bench_command *c)
{
	/* The load must stop when the user interrupts cairnctl or the connection breaks. */
	struct process_options options = { .program = c->program,
					   .death_signal = SIGKILL,
					   .prepare = prepare_child };
	int out[2] = { -1, -1 }, error[2] = { -1, -1 }, status;
	pid_t child;

	if (pipe2(out, O_CLOEXEC) < 0 || pipe2(error, O_CLOEXEC) < 0)
		child = -errno;
	else
		child = process_start(c->argv, (int[]) { STDIN_FILENO, out[1], error[1] }, options);
	status = child;
	close(out[1]);
	close(error[1]);
	if (child > 0) {
		relay(out[0], error[0]);
		if (waitpid(child, &status, 0) < 0)
			status = -errno;
	}
	close(out[0]);
	close(error[0]);
	return status;
}

/* Runs `cairn-bench VERB` with the options of the call, and with `flag` unless that is NULL. */
static int start(const struct ctl_call *call, const char *verb, const char *flag)
{
	struct bench_command c = { 0 };
	const char *named = args_option(call, "endpoints");
	const char *endpoints = named ? named : chosen_cluster()->endpoints;

	/* A restricted SSH key cannot pass --endpoints. */
	if (args_option(call, "device") && !named)
		return output_fail(CTL_EXIT_USAGE, ERROR_REPORT_USAGE, NULL,
				   "--device needs --endpoints");
	if (endpoints && *endpoints)
		kv_endpoints_preset(endpoints);
	int rc = kv_endpoints(call, c.endpoints);

	if (!rc && named)
		rc = receive_credential();
	if (rc)
		return rc;
	build_arguments(call, verb, flag, &c);
	choose_for_child(call);
	int status = run_child(&c);

	if (status == -ENOENT || status == -EACCES ||
	    (status >= 0 && process_exit_code(status) == EXIT_NOT_STARTED))
		return output_fail(CTL_EXIT_FAILED, ERROR_BENCH_MISSING,
				   "install the package cairn-lab", "cannot run '%s'", c.program);
	if (status < 0)
		return output_fail(CTL_EXIT_FAILED, ERROR_BENCH_MISSING, NULL,
				   "cannot run cairn-bench: %s", strerror(-status));
	if (WIFSIGNALED(status))
		return output_fail(CTL_EXIT_FAILED, ERROR_BENCH_MISSING,
				   "if memory ran out, reduce --secs, --keys or the rate",
				   "cairn-bench was terminated by signal %d", WTERMSIG(status));
	return WEXITSTATUS(status) != 0 ? WEXITSTATUS(status) : output_flush();
}

int bench_run(const struct ctl_call *call)
{
	return start(call, "run", "--versions");
}

int bench_sweep(const struct ctl_call *call)
{
	return start(call, "sweep", "--no-save");
}

int bench_load(const struct ctl_call *call)
{
	return start(call, "run", NULL);
}
