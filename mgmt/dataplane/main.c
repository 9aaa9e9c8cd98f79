/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn-dataplane: one node. The main thread brings it up, publishes its state and waits for a
 * signal; the workers' threads poll. Normally started by cairnd; runs just as well alone.
 */
#include <errno.h>
#include <getopt.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#include "dataplane/telemetry/stats.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/common/version.h"
#include "mgmt/dataplane/node.h"
#include "mgmt/dataplane/port_suspension.h"

#define WATCH_BUSY_NS 3000000
#define WATCH_NS      10000000
#define WATCH_CALM_NS 50000000 /* while it serves: an idle node is to cost little */

static struct config node_config;
static sigset_t stop_signals;
static int stop_signal;

/* Protocol code has no callbacks, so it reports a failed checksum as an assertion. */
static void report_damage(void)
{
	struct problem p;

	problem_set(&p, PROBLEM_MEMORY_DAMAGED,
		    "an entry of a Raft log in memory fails its checksum");
	log_problem(LOG_LEVEL_ERROR, "memory_damaged", &p);
	node_leave_error(&node_config, &p);
	log_queue_flush();
	_exit(CTL_EXIT_FAILED);
}

void must_failed(const char *expression, const char *file, int line)
{
	if (strcmp(expression, "memory_is_intact") == 0)
		report_damage();
	log_event(LOG_LEVEL_ERROR, "abort", "expression=\"%s\" file=%s line=%d", expression, file,
		  line);
	abort();
}

/* Takes a pending SIGTERM or SIGINT; they are blocked in every thread, so only this sees them. */
static bool should_stop(void)
{
	struct timespec none = { 0 };

	if (stop_signal == 0) {
		int rc = sigtimedwait(&stop_signals, NULL, &none);
		stop_signal = rc > 0 ? rc : 0;
	}
	return stop_signal != 0;
}

static void usage(FILE *out)
{
	fputs("usage: cairn-dataplane --config FILE\n"
	      "  -c, --config FILE   node configuration\n"
	      "      --version       print the version\n"
	      "  -h, --help          show this help\n"
	      "Exit codes: 0 stopped by a signal, 1 failure, 2 usage or configuration error,\n"
	      "            9 the process must be restarted to rejoin the cluster.\n",
	      out);
}

/* Until a signal, or until the cluster goes on without this incarnation: then true. */
static bool watch(struct node *node)
{
	static const char *const names[] = { CTL_STATE_STARTING,    CTL_STATE_RECOVERING,
					     CTL_STATE_WAITING,	    CTL_STATE_SERVING,
					     CTL_STATE_DISK_FAILED, CTL_STATE_STOPPED };
	struct timespec period = { 0 };
	uint32_t state;

	while (stop_signal == 0) {
		if (node_watch(node, &state) && state < ARRAY_LEN(names))
			log_event(state == DATAPLANE_DISK_FAILED ? LOG_LEVEL_ERROR : LOG_LEVEL_INFO,
				  "state", "state=%s", names[state]);
		if (node_must_restart(node))
			return true;
		period.tv_nsec = state == DATAPLANE_SERVING ? WATCH_CALM_NS : WATCH_NS;
		if (node_is_exchanging_keys(node))
			period.tv_nsec = WATCH_BUSY_NS;
		int rc = sigtimedwait(&stop_signals, NULL, &period);
		stop_signal = rc > 0 ? rc : 0;
	}
	return false;
}

static int run(const struct config *config)
{
	struct problem problem = { 0 };
	struct node *node;

	int rc = node_start(config, should_stop, &node, &problem);
	if (rc == -EINTR)
		return CTL_EXIT_OK;
	if (rc == -ERESTART)
		return CTL_EXIT_RESTART;
	if (rc < 0) {
		log_problem(LOG_LEVEL_ERROR, "start_failed", &problem);
		/* A second start must not overwrite what the running one has to say. */
		if (problem.id != PROBLEM_ALREADY_RUNNING)
			node_leave_error(config, &problem);
		return problem.id < 100 ? CTL_EXIT_USAGE : CTL_EXIT_FAILED;
	}
	node_leave_error(config, NULL);
	node_log_start(node);
	bool restart = watch(node);
	if (restart)
		log_event(LOG_LEVEL_WARNING, "left_out",
			  "action=\"exiting to rejoin as a new incarnation\"");
	else
		log_event(LOG_LEVEL_INFO, "stopping", "signal=%s", sigabbrev_np(stop_signal));
	if (!restart) /* the operator may have repaired a NIC */
		port_suspension_clear(config);
	node_stop(node);
	log_event(LOG_LEVEL_INFO, "stopped", "%s", "");
	return restart ? CTL_EXIT_RESTART : CTL_EXIT_OK;
}

/* Returns the file, or NULL with *ret_exit set. */
static const char *parse_options(int argc, char **argv, int *ret_exit)
{
	static const struct option options[] = {
		{ "config", required_argument, NULL, 'c' },
		{ "version", no_argument, NULL, 'v' },
		{ "help", no_argument, NULL, 'h' },
		{ 0 },
	};
	const char *file = NULL;
	int c;

	*ret_exit = CTL_EXIT_USAGE;
	while ((c = getopt_long(argc, argv, "c:h", options, NULL)) != -1) {
		if (c == 'c') {
			file = optarg;
			continue;
		}
		if (c == 'v')
			printf("cairn-dataplane %s\n", version_text);
		else
			usage(c == 'h' ? stdout : stderr);
		*ret_exit = c == '?' ? CTL_EXIT_USAGE : CTL_EXIT_OK;
		return NULL;
	}
	if (file && optind == argc)
		return file;
	usage(stderr);
	return NULL;
}

int main(int argc, char **argv)
{
	struct problem problem;
	int exit_code;

	const char *file = parse_options(argc, argv, &exit_code);
	if (!file)
		return exit_code;
	log_start("cairn-dataplane");
	if (config_load(file, &node_config, &problem) < 0) {
		log_problem(LOG_LEVEL_ERROR, "bad_config", &problem);
		return CTL_EXIT_USAGE;
	}
	/* cairnd may die and take the reader of our standard error with it: keep serving. */
	signal(SIGPIPE, SIG_IGN);
	signal(SIGHUP, SIG_IGN);
	sigemptyset(&stop_signals);
	sigaddset(&stop_signals, SIGTERM);
	sigaddset(&stop_signals, SIGINT);
	sigprocmask(SIG_BLOCK, &stop_signals, NULL);
	return run(&node_config);
}
