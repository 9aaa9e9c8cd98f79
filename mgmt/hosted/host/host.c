/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/host.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/common/config_reads.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/common/version.h"
#include "mgmt/os/process.h"
#include "mgmt/os/waiter.h"
#include "mgmt/redis/net/batch_io.h"
#include "mgmt/redis/server/sandbox.h"
#include "replication/core/time_units.h"

#define TICK_NS	      (50 * NSEC_PER_MSEC)
#define FAST_TICK_NS  (5 * NSEC_PER_MSEC) /* while starting or handing over */
#define CUT_OFF_NS    (2 * NSEC_PER_SEC)
#define RELEASE_NS    (200 * NSEC_PER_MSEC)
#define LAST_WORDS_MS 100u
#define OWN_FILES     128u /* descriptors for uses other than connections */

uint64_t host_unix_ms(void)
{
	return clock_unix_ms();
}

enum hosted_role host_role(const struct host *h)
{
	if (handover_has_started(&h->handover))
		return HOSTED_ROLE_LEAVING;
	if (h->primary.is_attached)
		return HOSTED_ROLE_OWNER;
	if (!h->log)
		return HOSTED_ROLE_STARTING;
	if (cairn_log_status(h->log)->role >= CAIRN_LOG_CLAIMANT)
		return HOSTED_ROLE_CLAIMING;
	return standby_is_ready(h) ? HOSTED_ROLE_STANDBY : HOSTED_ROLE_LOADING;
}

bool host_is_cut_off(const struct host *h)
{
	if (!h->primary.is_attached)
		return h->now_ns - h->cluster.contact_ns >= CUT_OFF_NS;
	return cairn_log_status(h->log)->contact_ns >= CUT_OFF_NS ||
	       h->now_ns - h->cluster.users_ns >= CUT_OFF_NS;
}

/* ---- exiting ---- */

void host_exit(struct host *h, int exit_code, const char *reason)
{
	listeners_close(&h->listeners);
	relay_drop_all(&h->relay);
	log_event(LOG_LEVEL_INFO, "stopped", "database=%s reason=%s", h->name, reason);
	if (h->log) {
		handover_release_log(h, peers_successor(h), RELEASE_NS);
		cairn_log_close(h->log);
		cluster_poll_log(h);
	}
	child_stop(&h->child);
	log_queue_flush();
	_exit(exit_code);
}

_Noreturn static void fail(struct host *h, const struct problem *p)
{
	status_report(h, p);
	host_exit(h, CTL_EXIT_FAILED, "failure");
}

void host_fail(struct host *h, enum problem_id id, const char *format, ...)
{
	char text[PROBLEM_TEXT_BYTES];
	struct problem problem;
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	problem_set(&problem, id, "%s", text);
	if (id == PROBLEM_HOSTED_INCOMPATIBLE)
		problem_cure(&problem,
			     "install the release that wrote the data, or load what is possible "
			     "with: cairnctl hosted snapshot %s --ignore-errors",
			     h->name);
	fail(h, &problem);
}

/* A server exits if a snapshot fails its validation. */
static bool is_validating(const struct host *h)
{
	return h->standby.validates && !h->admin.info.has_loaded;
}

void host_lose_server(struct host *h, enum problem_id id, const char *what)
{
	struct waiter waiter = waiter_start(LAST_WORDS_MS, 1);
	struct problem problem;

	if (is_validating(h))
		id = PROBLEM_HOSTED_INCOMPATIBLE;
	do {
		if (child_has_ended(&h->child, &problem))
			host_fail(h, id, "%s", problem.text);
	} while (waiter_pause(&waiter));
	h->child.output.socket.readable = true;
	child_log(&h->child);
	host_fail(h, id, "%s%s%s", what, h->child.last_line[0] ? ": " : "", h->child.last_line);
}

static void check_log(struct host *h)
{
	enum cairn_log_stop stop = cairn_log_status(h->log)->stop;
	struct problem problem;

	switch (stop) {
	case CAIRN_LOG_RUNNING:
		return;
	case CAIRN_LOG_FENCED:
		host_exit(h, CTL_EXIT_RESTART, "fenced");
	case CAIRN_LOG_TRIMMED:
		host_exit(h, CTL_EXIT_RESTART, "trimmed");
	case CAIRN_LOG_REPLACED:
		host_exit(h, CTL_EXIT_RESTART, "replaced");
	case CAIRN_LOG_DAMAGED:
		problem_set(&problem, PROBLEM_HOSTED_DAMAGED, "%s", cairn_log_stop_text(stop));
		problem_cure(&problem,
			     "run cairnctl log repair " HOSTED_LOG_PREFIX
			     "%s, which discards the writes after the gap, or restore a backup",
			     h->name);
		fail(h, &problem);
	case CAIRN_LOG_FOREIGN:
		host_fail(h, PROBLEM_HOSTED_DAMAGED, "%s", cairn_log_stop_text(stop));
	case CAIRN_LOG_FORBIDDEN:
	case CAIRN_LOG_NO_MEMORY:
	case CAIRN_LOG_TOO_LARGE:
		host_fail(h, PROBLEM_HOSTED_FAILED, "%s", cairn_log_stop_text(stop));
	}
}

/* ---- signals ---- */

static bool is_outdated(const struct host *h)
{
	static struct config now;
	const struct config *c = h->config;
	struct problem problem;
	struct stat program;

	if ((stat("/proc/self/exe", &program) == 0 && program.st_nlink == 0) ||
	    child_is_outdated(&h->child))
		return true;
	/* Only a new process has the privileges to read that file. */
	if (access(c->file, R_OK) < 0 && errno == EACCES)
		return true;
	return config_load(c->file, &now, &problem) == 0 &&
	       (!config_same_redis(c, &now) || !config_same_reads(c, &now) ||
		strcmp(c->hosted_listen, now.hosted_listen) != 0 ||
		strcmp(c->hosted_addresses, now.hosted_addresses) != 0 ||
		strcmp(c->hosted_server, now.hosted_server) != 0);
}

static void take_signal(struct host *h)
{
	struct signalfd_siginfo info;
	struct problem problem;

	h->signals.readable = false;
	if (read(h->signals.fd, &info, sizeof(info)) != (ssize_t)sizeof(info))
		return;
	if (info.ssi_signo == SIGTERM || info.ssi_signo == SIGINT)
		handover_start(h, HOSTED_ANY_NODE, CTL_EXIT_OK);
	else if (info.ssi_signo == SIGHUP && is_outdated(h))
		handover_start(h, HOSTED_ANY_NODE, CTL_EXIT_RESTART);
	else if (info.ssi_signo == SIGCHLD && child_has_ended(&h->child, &problem))
		host_fail(h, is_validating(h) ? PROBLEM_HOSTED_INCOMPATIBLE : problem.id, "%s",
			  problem.text);
}

static void catch_signals(struct host *h)
{
	signal(SIGCHLD, SIG_DFL);
	socket_watch(&h->signals, h->poll, process_catch_signals(SIGCHLD));
}

/* ---- the loop ---- */

static void tick(struct host *h)
{
	cluster_tick(h);
	admin_tick(h);
	primary_tick(h);
	if (h->log)
		snapshot_observe(h);
	if (!h->primary.is_promoted && !handover_has_started(&h->handover))
		standby_tick(h);
	if (h->primary.is_attached && !handover_has_started(&h->handover)) {
		compare_tick(h);
		snapshot_tick(h);
	}
	/* The server is kept, because this host may still be the writer when the cluster returns.
	 */
	if (h->primary.is_attached && host_is_cut_off(h) && h->relay.mode != RELAY_CLOSING)
		relay_drop_all(&h->relay);
	relay_tick(&h->relay);
	listeners_tick(h);
	peers_tick(h);
	rest_tick(h);
	status_publish(h);
}

static void step(struct host *h)
{
	cluster_step(h);
	if (h->log && h->handover.stage != HANDOVER_RELEASE)
		check_log(h);
	if (h->signals.readable)
		take_signal(h);
	child_log(&h->child);
	admin_step(h);
	if (!h->primary.is_promoted && !handover_has_started(&h->handover))
		standby_step(h);
	listeners_step(h);
	handover_step(h);
	compare_step(h); /* requests barriers, which primary_step() sends */
	primary_step(h);
	snapshot_step(h);
	peers_step(h);
}

static uint64_t timeout_ns(const struct host *h)
{
	if (!list_is_empty(&h->relay.ready) || h->standby.has_more || h->snapshot.has_more ||
	    compare_has_work(h) || (h->primary.is_attached && h->primary.stream.socket.readable))
		return 0;
	if (handover_has_started(&h->handover) && !h->handover.is_released)
		return NSEC_PER_MSEC;
	return cluster_timeout_ns(h);
}

_Noreturn static void loop(struct host *h)
{
	for (uint64_t tick_ns = 0;;) {
		if (h->now_ns >= tick_ns) {
			bool is_fast =
				!admin_is_ready(&h->admin) || handover_has_started(&h->handover);

			tick_ns = h->now_ns +
				  (is_fast && !host_is_cut_off(h) ? FAST_TICK_NS : TICK_NS);
			tick(h);
		}
		step(h);
		socket_poll(h->poll, min_u64(timeout_ns(h), tick_ns - h->now_ns), &h->relay.ready);
		h->now_ns = clock_read_ns(CLOCK_MONOTONIC);
	}
}

/* ---- starting ---- */

static int start(struct host *h, uint64_t connections_max, struct problem *p)
{
	char directory[CONFIG_PATH_BYTES + 64];

	if (status_open(h, p) < 0)
		return -EINVAL;
	int port = standby_listen(h);

	if (port < 0)
		return problem_set(p, PROBLEM_HOSTED_FAILED, "cannot listen on 127.0.0.1: %s",
				   strerror(-port));
	snprintf(directory, sizeof(directory), "%s/" HOSTED_FILE_DIRECTORY, h->config->node_runtime,
		 h->name);
	struct child_options options = { h->config, directory, (uint16_t)port, connections_max,
					 h->poll };

	if (child_start(&h->child, &options, p) < 0 || cluster_start(h, p) < 0)
		return -EINVAL;
	bool is_confined = sandbox_drop_privileges(), has_ring = batch_io_open();

	log_event(LOG_LEVEL_INFO, "started",
		  "database=%s version=%s program=\"%s\" server_pid=%d landlock=%s io_uring=%s",
		  h->name, version_text, h->child.program, h->child.pid, is_confined ? "yes" : "no",
		  has_ring ? "yes" : "no");
	return 0;
}

void host_run(const struct config *config, const char *name)
{
	static struct host host;
	struct host *h = &host;
	uint64_t files = max_u64(sandbox_resources(config), OWN_FILES + 2) - OWN_FILES;
	uint64_t connections_max = min_u64(config->redis_connections_max, files / 2);
	struct problem problem;

	h->config = config;
	h->name = name;
	h->now_ns = clock_read_ns(CLOCK_MONOTONIC);
	h->poll = epoll_create1(EPOLL_CLOEXEC);
	h->status.error_file = -1;
	h->admin.link.socket.fd = h->standby.feed.socket.fd = h->snapshot.link.socket.fd = -1;
	h->primary.stream.socket.fd = h->primary.barrier.socket.fd =
		h->primary.compare.link.socket.fd = -1;
	must(getrandom(&h->instance, sizeof(h->instance), 0) == sizeof(h->instance));
	h->instance |= 1;
	catch_signals(h);
	relay_init(&h->relay, &h->child, &h->primary.hold, connections_max);
	listeners_init(&h->listeners, config);
	peers_init(h);
	rest_init(h);
	if (start(h, connections_max, &problem) < 0)
		fail(h, &problem);
	loop(h);
}
