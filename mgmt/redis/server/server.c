/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/server/server.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/common/config_reads.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/gateway_table.h"
#include "mgmt/common/lock.h"
#include "mgmt/common/log.h"
#include "mgmt/common/version.h"
#include "mgmt/os/process.h"
#include "mgmt/redis/gateway/gateway.h"
#include "mgmt/redis/net/tls.h"
#include "mgmt/redis/server/listener.h"
#include "mgmt/redis/server/loop.h"
#include "mgmt/redis/server/sandbox.h"
#include "replication/core/time_units.h"

#define ACCEPTS_MAX 32u	 /* per loop iteration, so that existing clients are not starved */
#define OWN_FILES   128u /* descriptors per thread for uses other than connections */
#define MAINTAIN_NS NSEC_PER_SEC
#define RETRY_NS    (100 * NSEC_PER_MSEC) /* retry interval while a listener is not open */
/* Time to delete the subscriber counts before exiting. */
#define WITHDRAW_NS (100 * NSEC_PER_MSEC)

/* Interval for checking whether all threads have drained. */
#define EXIT_POLL_NS (5 * NSEC_PER_MSEC)

/* The epoll tags are the indexes of the listeners and this one. */
#define SIGNALS LISTENERS_MAX

_Static_assert(SIGNALS < LOOP_CALLER_TAGS, "the loop uses the other tags");

struct server {
	struct loops loops;
	const struct config *config;
	struct gateway *gateway; /* the main thread's */
	struct listener listener[LISTENERS_MAX];
	struct tls tls;
	struct redis_report_region *reports;
	struct alarm maintain;
	int signals;
	int trouble; /* CTL_FILE_REDIS_ERROR */
	struct problem reported;
	int exit_code;
	bool was_cut_off;
	uint64_t exit_ns; /* the latest time to exit, or 0 until draining is complete */
};

/* ---- listeners ---- */

/* Log a new problem and publish it for cairnd, which shows it in the node's status. */
static void report_problem(struct server *s, const struct problem *p)
{
	char code[16], line[PROBLEM_TEXT_BYTES + PROBLEM_CURE_BYTES + 32];
	int bytes = snprintf(line, sizeof(line), "%s\t%s\t%s\n", problem_code(p->id, code), p->text,
			     p->cure);

	if (p->id == s->reported.id && strcmp(p->text, s->reported.text) == 0)
		return;
	s->reported = *p;
	if (ftruncate(s->trouble, 0) < 0 || p->id == PROBLEM_NONE)
		return;
	(void)!pwrite(s->trouble, line, (size_t)bytes, 0);
	log_problem(LOG_LEVEL_WARNING, "trouble", p);
}

/* A listener that other machines can reach opens only once some user has a password. */
static bool may_open(struct server *s, struct listener *l)
{
	if (l->origin == CONNECTION_REMOTE && !acl_has_passwords(&s->gateway->acl)) {
		acl_refresh(s->gateway);
		if (s->gateway->acl.asked_ns != 0)
			problem_set(&l->problem, PROBLEM_REDIS_NO_USERS,
				    "[redis]: not listening on %.56s, because other machines can "
				    "reach it and no user has a password",
				    l->where);
		return false;
	}
	return l->kind != LISTENER_TLS || s->tls.context;
}

/* Without a setting, a Sentinel client receives the host that it has used, which needs no check. */
static bool is_unverifiable(const struct server *s)
{
	const struct announce *chosen = &s->gateway->settings.tls_announce;
	const struct config *c = s->config;
	struct gateway_table table;

	if (!s->tls.context)
		return false;
	if (!chosen->is_automatic)
		return !tls_covers(s->tls.context, chosen->host);
	if (c->redis_cluster_tls_port == 0 || !gateway_table_read(c, &table))
		return false;
	return !tls_covers(s->tls.context, table.node[table.own].host);
}

static void maintain(struct alarm *t)
{
	struct server *s = CONTAINER(t, struct server, maintain);
	const struct problem *trouble = &s->tls.problem;
	bool waits = false;

	tls_reload(&s->tls);
	s->loops.loop[0].reporter.is_unverifiable = is_unverifiable(s);
	for (struct listener *l = s->listener; l < s->listener + LISTENERS_MAX; l++) {
		if (!l->is_wanted || l->fd >= 0)
			continue;
		if (may_open(s, l) && listener_open(l, s->config)) {
			loop_watch(s->loops.loop, l->fd, EPOLLIN, (uint64_t)(l - s->listener));
			log_event(LOG_LEVEL_INFO, "listens", "at=%s", l->where);
		}
		waits |= l->fd < 0;
		trouble = trouble->id == PROBLEM_NONE ? &l->problem : trouble;
	}
	report_problem(s, trouble);
	if (waits || s->listener[LISTENER_TLS].is_wanted)
		alarm_set(&s->gateway->alarms, t, waits ? RETRY_NS : MAINTAIN_NS);
}

/*
 * Refuse TCP connections while the gateway cannot serve them. Clients and load balancers then try
 * the next node, which few of them do after an error reply.
 */
static void update_listeners(struct server *s)
{
	struct gateway *g = s->gateway;
	bool pause = !gateway_is_listening(g);

	if (s->was_cut_off != g->cut_off)
		log_event(g->cut_off && g->acl.asked_ns != 0 ? LOG_LEVEL_WARNING : LOG_LEVEL_INFO,
			  "cluster", "reachable=%s", g->cut_off ? "no" : "yes");
	s->was_cut_off = g->cut_off;
	if (g->drain.stage == DRAIN_ALL) {
		alarm_stop(&s->maintain);
		for (uint32_t i = 0; i < LISTENERS_MAX; i++)
			listener_close(&s->listener[i]);
	}
	for (struct listener *l = s->listener + LISTENER_TCP; l < s->listener + LISTENERS_MAX;
	     l++) {
		if (l->fd < 0 || l->is_paused == pause)
			continue;
		if (!listener_pause(l, pause))
			alarm_set(&g->alarms, &s->maintain, RETRY_NS);
		else if (pause)
			epoll_ctl(s->loops.loop[0].poll, EPOLL_CTL_DEL, l->fd, NULL);
		else
			loop_watch(s->loops.loop, l->fd, EPOLLIN, (uint64_t)(l - s->listener));
	}
}

static void accept_some(struct server *s, const struct listener *l)
{
	group_lock(s->gateway);
	for (uint32_t i = 0; i < ACCEPTS_MAX && l->fd >= 0; i++) {
		int fd = accept4(l->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

		if (fd < 0)
			break;
		/* Operators get a few extra connections, to diagnose why the limit was reached. */
		struct gateway *g = group_admit(s->gateway, l->kind == LISTENER_OPERATOR ? 4 : 0);

		if (g)
			clients_accept(&CONTAINER(g, struct loop, gateway)->clients, fd,
				       l->kind == LISTENER_TLS ? s->tls.context : NULL, l);
		else
			stream_refuse(fd);
	}
	group_unlock(s->gateway);
}

/* ---- signals ---- */

static void stop(struct server *s, int exit_code)
{
	s->exit_code = exit_code;
	drain_gateway(s->gateway);
}

/* Return true if the gateway must restart because its settings or its binary have changed. */
static bool is_outdated(const struct server *s)
{
	static struct config now;
	struct problem problem;
	struct stat program;

	if (stat("/proc/self/exe", &program) == 0 && program.st_nlink == 0)
		return true;
	/* Only a new process has the privileges to read that file or to remove a stale socket. */
	if ((access(s->config->file, R_OK) < 0 && errno == EACCES) ||
	    (s->listener[LISTENER_UNIX].is_wanted && s->listener[LISTENER_UNIX].fd < 0))
		return true;
	return config_load(s->config->file, &now, &problem) == 0 &&
	       (!config_same_redis(s->config, &now) || !config_same_reads(s->config, &now));
}

static void take_signal(struct server *s)
{
	struct signalfd_siginfo info;

	if (read(s->signals, &info, sizeof(info)) != (ssize_t)sizeof(info))
		return;
	if (info.ssi_signo != SIGHUP)
		stop(s, CTL_EXIT_OK);
	else if (s->gateway->drain.stage == DRAIN_NONE && is_outdated(s))
		stop(s, CTL_EXIT_RESTART);
	else if (s->gateway->drain.stage == DRAIN_NONE)
		maintain(&s->maintain);
}

/* ---- main thread ---- */

/* If this returns true, the other threads stay paused. */
static bool may_exit(struct server *s)
{
	struct gateway *g = s->gateway;
	bool drained = true, withdrawn = true;

	if (!drain_is_complete(g))
		return false;
	group_lock(g);
	GROUP_FOREACH (m, g) {
		drained &= drain_is_complete(m);
		withdrawn &= m->pubsub.census.write.pending == 0;
	}
	if (drained && s->exit_ns == 0)
		s->exit_ns = g->alarms.now_ns + WITHDRAW_NS;
	if (drained && (withdrawn || g->alarms.now_ns >= s->exit_ns))
		return true;
	group_unlock(g);
	return false;
}

static void serve(struct server *s)
{
	while (!may_exit(s)) {
		bool is_stopping = s->gateway->drain.stage != DRAIN_NONE;
		uint32_t ready =
			loop_iterate(s->loops.loop, is_stopping ? EXIT_POLL_NS : UINT64_MAX);

		for (uint32_t i = 0; i < LISTENERS_MAX; i++)
			if (ready >> i & 1)
				accept_some(s, &s->listener[i]);
		if (ready >> SIGNALS & 1)
			take_signal(s);
		update_listeners(s);
	}
}

/* ---- startup ---- */

static void set_announced(struct settings *s, const struct config *c)
{
	_Static_assert(sizeof(s->service_names) == sizeof(c->redis_service_names), "same limit");
	memcpy(s->service_names, c->redis_service_names, sizeof(s->service_names));
	s->announce = announce_choose(c, c->redis_listen, false);
	s->tls_announce = announce_choose(c, c->redis_tls_listen, true);
}

static struct settings settings_of(const struct config *c, uint64_t files_max)
{
	uint64_t own_files = OWN_FILES * c->redis_threads;
	struct settings s = {
		.timeout_ms = c->redis_timeout_ms,
		.script_ms = c->redis_script_ms,
		.connections_max = min_u64(c->redis_connections_max,
					   max_u64(files_max, own_files + 1) - own_files),
		.commands_max = c->redis_commands_max,
		.query_bytes = c->redis_query_bytes,
		.output_bytes = c->redis_output_bytes,
		.memory_bytes = c->redis_memory_bytes,
		.cluster_masters = (uint8_t)c->redis_cluster_masters,
		.port = c->redis_listen.port,
		.slow_us = LOGS_SLOW_US,
		.slow_entries = LOGS_ENTRIES,
		.refused_entries = LOGS_ENTRIES,
	};

	set_announced(&s, c);
	if (s.port != 0)
		config_endpoint_host(&c->redis_listen, s.bind);
	if (s.connections_max < c->redis_connections_max)
		log_event(LOG_LEVEL_WARNING, "few_files",
			  "connections_max=%u cure=\"raise LimitNOFILE\"",
			  (unsigned)s.connections_max);
	return s;
}

static int open_files(struct server *s, struct problem *p)
{
	char path[CONFIG_PATH_BYTES + 32];
	int lock, pid = 0;

	config_runtime_path(s->config, CTL_FILE_REDIS_LOCK, path);
	int rc = lock_take(path, &lock, &pid); /* held until the process ends */

	if (rc == -EBUSY)
		return problem_set(p, PROBLEM_ALREADY_RUNNING,
				   "cairn-redis is already running for this node, as process %d",
				   pid);
	if (rc == 0) {
		config_runtime_path(s->config, CTL_FILE_REDIS_ERROR, path);
		s->trouble = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
		rc = s->trouble < 0 ? -errno : 0;
	}
	return rc == 0 ? report_open(s->config, (uint32_t)s->config->redis_threads, &s->reports, p)
		       : problem_set(p, PROBLEM_RUNTIME_UNUSABLE, "%s: %s", path, strerror(-rc));
}

static int start(struct server *s, struct problem *p)
{
	struct settings settings = settings_of(s->config, sandbox_resources(s->config));
	struct loop *first = s->loops.loop;

	if (open_files(s, p) < 0 || loop_open_all(&s->loops, s->config, &settings, p) < 0)
		return -EINVAL;
	s->gateway = &first->gateway;
	loop_watch(first, s->signals, EPOLLIN, SIGNALS);
	listener_init_all(s->listener, s->config);
	first->reporter = (struct reporter) { .listeners = s->listener, .tls = &s->tls };
	alarm_init(&s->maintain, maintain);
	maintain(&s->maintain);
	bool is_confined = sandbox_drop_privileges(), has_ring = batch_io_open();

	if (loop_start_all(&s->loops, s->reports, p) < 0)
		return -EINVAL;
	log_event(LOG_LEVEL_INFO, "started", "version=%s landlock=%s io_uring=%s threads=%u",
		  version_text, is_confined ? "yes" : "no", has_ring ? "yes" : "no",
		  s->loops.group.count);
	return 0;
}

int server_run(const struct config *config)
{
	static struct server s;
	struct problem problem;

	s.config = s.tls.config = config;
	s.trouble = -1;
	s.signals = process_catch_signals(0);
	if (start(&s, &problem) < 0) {
		log_problem(LOG_LEVEL_ERROR, "start_failed", &problem);
		report_problem(&s, &problem);
		return CTL_EXIT_FAILED;
	}
	serve(&s);
	log_event(LOG_LEVEL_INFO, "stopped", "again=%s",
		  s.exit_code == CTL_EXIT_RESTART ? "yes" : "no");
	return s.exit_code;
}
