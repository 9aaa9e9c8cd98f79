/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/daemon/daemon.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "dataplane/port/netdev_device.h"
#include "dataplane/port/xdp_filter.h"
#include "mgmt/cairnd/api/api_capacity.h"
#include "mgmt/cairnd/cluster/event_file.h"
#include "mgmt/cairnd/daemon/routes.h"
#include "mgmt/cairnd/monitoring/last_backup.h"
#include "mgmt/cairnd/monitoring/region.h"
#include "mgmt/common/config_keys.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/lock.h"
#include "mgmt/common/log.h"
#include "mgmt/common/version.h"
#include "mgmt/os/clock.h"
#include "mgmt/os/file.h"
#include "mgmt/os/process.h"

#define BACKUP_RECORD_S 60u /* between writes of the last backup's time */
#define DAEMON_LOCK	"cairnd.lock"

uint64_t daemon_now_ns(void)
{
	return clock_now_ns();
}

uint64_t daemon_unix_ns(void)
{
	return clock_unix_ns();
}

void daemon_add_event(struct daemon *d, const char *name, const char *text)
{
	events_add(&d->service.events, daemon_unix_ns(), name, (int)d->config.node_id, text);
}

void daemon_look(struct daemon *d, struct api_view *ret_view)
{
	int pid = d->supervisor.pid;
	bool alive = pid != 0 && (region_read(&d->config, pid, &d->region) ||
				  region_read_head(&d->config, pid, &d->region));
	const struct stats_region *region = alive ? &d->region : NULL;
	uint64_t now = daemon_now_ns();

	*ret_view = (struct api_view) {
		.config = &d->config,
		.supervisor = &d->supervisor,
		.redis = &d->redis,
		.hosted = &d->hosted,
		.addresses = &d->addresses,
		.region = region,
		.local = region && region_read_local(&d->config, pid, &d->local) ? &d->local : NULL,
		.service = service_look(&d->service, region, now),
		.verify = region ? verification_look(&d->verification, &d->config, pid) : NULL,
		.now_ns = daemon_now_ns(),
		.disconnected = d->service.disconnected,
		.stray = d->service.stray,
		.former_ip = d->service.former_ip,
		.outdated_client = d->service.outdated_client,
		.sender = &d->sender.problem,
		.keys = down_sender_refresh_keys(&d->sender),
		.small = &d->small,
		.port = &d->port,
		.metrics = &d->metrics.problem,
		.monitor = &d->monitor,
		.applications = &d->applications,
		.growth = d->growth,
		.unix_s = daemon_unix_ns() / 1000000000u,
		.follow = &d->follow,
		.backups = &d->backups,
		.resources = &d->resources,
		.restorable_s = backups_restorable_s(&d->backups),
		.backup_s = d->backups.schedule ? backups_newest_s(&d->backups) : d->backup_s,
		.known_backup_s = d->backup_s,
		.daemon_started_ns = d->started_ns,
		.daemon_pid = (int)getpid(),
		.mismatch_end_ns = d->service.mismatch_end_ns,
		.leaderless = d->service.leaderless,
		.view_is_stuck = d->service.view_is_stuck,
		.quorum_since_ns = d->service.quorum_since_ns,
		.foreign = d->service.foreign,
	};
}

/* A joiner whose store is too small ends, and comes back, again and again: say so all the time. */
static void note_small(struct daemon *d, const struct api_view *view)
{
	struct problem p;

	if (api_too_small(view, &p)) {
		if (d->small.id == PROBLEM_NONE)
			log_problem(LOG_LEVEL_ERROR, "too_small", &p);
		d->small = p;
	} else if (strcmp(api_state(view), CTL_STATE_SERVING) == 0) {
		d->small = (struct problem) { .id = PROBLEM_NONE };
	}
}

static void note_outage(struct daemon *d, const struct api_view *view)
{
	struct outage_observation now = outage_observe(view, daemon_unix_ns());

	if (!view->foreign) /* a dataplane of another release may well be serving */
		outage_update(&d->outage, &now, &d->service.events);
}

static void watch_applications(struct daemon *d, const struct api_view *view)
{
	struct applications *all = &d->applications;

	applications_follow(all, &d->config, APPLICATIONS_DATAPLANE, d->supervisor.pid, NULL);
	applications_follow(all, &d->config, APPLICATIONS_GATEWAY, d->redis.supervisor.pid, NULL);
	for (uint32_t i = 0; i < HOSTED_MAX; i++) {
		const struct supervisor *s = &d->hosted.host[i].supervisor;

		applications_follow(all, &d->config, APPLICATIONS_HOSTED + i, s->pid, s->database);
	}
	applications_update(all, view->now_ns);
	slow_requests_poll(&d->slow_requests, view, all, daemon_unix_ns(), &d->service.events);
}

/* An operator needs the backup's age most during an outage, when no node can list the backups. */
static void remember_backup(struct daemon *d, const struct api_view *view)
{
	uint64_t newest_s = max_u64(view->backup_s, view->restorable_s);

	if (newest_s <= d->backup_s || newest_s > view->unix_s)
		return;
	if (newest_s / BACKUP_RECORD_S != d->backup_s / BACKUP_RECORD_S)
		(void)last_backup_save(&d->config, newest_s);
	d->backup_s = newest_s;
}

/* A node of another engine waits for an operator: said once. */
static void note_other_engine(struct daemon *d, const struct api_view *view)
{
	struct problem p;

	if (d->other_engine || !api_other_engine(view, &p))
		return;
	d->other_engine = true;
	log_problem(LOG_LEVEL_ERROR, "other_engine", &p);
}

/* For the service manager; the reason stays with it when this process ends. */
static void tell_manager(struct daemon *d, const struct api_view *view)
{
	char reason[PROBLEM_TEXT_BYTES];

	api_reason(view, reason);
	notify_status(&d->notify, api_state(view), reason);
	d->quit |= d->exit_failed && d->supervisor.state == SUPERVISOR_FAILED;
}

/* Removes the XDP filters of the devices that `next` does not have. `next` may be NULL. */
static void detach_filters(const struct config *c, const struct config *next)
{
	const char *old[CONFIG_DEVICES_MAX], *kept[CONFIG_DEVICES_MAX];
	uint32_t kept_count = next ? config_devices(next, kept) : 0;

	for (uint32_t i = config_devices(c, old); i-- > 0;) {
		bool is_unused = strncmp(old[i], "af_xdp:", 7) == 0;

		for (uint32_t k = 0; k < kept_count; k++)
			is_unused &= strcmp(old[i], kept[k]) != 0;
		if (is_unused)
			xdp_filter_detach(old[i] + 7, c->net_address.ip);
	}
}

/*
 * read_settings: the dataplane has just read the file, and goes by it. Where this process and its
 * node are to be found stays as it was until it starts again, too.
 */
static void read_settings(struct daemon *d)
{
	struct config *c = &d->config, *now = &d->fresh;
	struct problem problem;

	if (config_load(c->file, now, &problem) < 0)
		return; /* the dataplane says so */
	now->node_id = c->node_id;
	memcpy(now->node_data, c->node_data, sizeof(now->node_data));
	memcpy(now->node_runtime, c->node_runtime, sizeof(now->node_runtime));
	memcpy(now->control_socket, c->control_socket, sizeof(now->control_socket));
	now->control_socket_mode = c->control_socket_mode;
	now->control_listen = c->control_listen;
	detach_filters(c, now);
	*c = *now;
	redis_reconfigure(&d->redis, config_has_redis(c) && !d->leaving, daemon_now_ns());
}

/* An interface may vanish and return: the dataplane opens it again; here is said why it waits. */
static void note_port(struct daemon *d)
{
	struct netdev_error error = { 0 };
	bool missing =
		netdev_main_find(d->config.net_device, d->config.net_address.ip, &error) == -ENODEV;

	/* One member of a bond is enough. The dataplane reports the other as missing. */
	if (missing && d->config.net_bond_device[0] != 0)
		missing = netdev_device_find(d->config.net_bond_device, &error) == -ENODEV;
	if (missing == (d->port.id != PROBLEM_NONE))
		return;
	d->port = (struct problem) { .id = PROBLEM_NONE };
	if (missing) {
		problem_set(&d->port, PROBLEM_NIC_UNUSABLE, "[net] device \"%s\": %s",
			    d->config.net_device, error.text);
		problem_cure(&d->port,
			     "restore the port or correct [net] %s; the node opens the port "
			     "automatically when it appears",
			     config_is_udp(&d->config) ? "address" : "device");
	}
	daemon_add_event(d, missing ? "port_missing" : "port_back",
			 missing ? d->port.text : d->config.net_device);
	events_log(&d->service.events);
}

/* keep_listening: where [metrics] listen says now. A port may become free, and an address come. */
static void keep_listening(struct daemon *d)
{
	const struct config_endpoint *at = &d->config.metrics_listen;
	bool same = config_endpoint_equal(at, &d->metrics.at);
	bool said = same && d->metrics.problem.id != PROBLEM_NONE;
	char where[CONFIG_ENDPOINT_BYTES];

	if (same && !said)
		return;
	http_stop(d->metrics.http);
	memset(&d->metrics, 0, sizeof(d->metrics));
	d->metrics.at = *at;
	int rc =
		at->port == 0 ? 0 : http_start_tcp(at, routes_handle_stranger, d, &d->metrics.http);
	if (rc == 0)
		return;
	problem_set(&d->metrics.problem, PROBLEM_METRICS_LISTEN,
		    "[metrics] listen: cannot listen on %s: %s", config_endpoint_text(at, where),
		    strerror(-rc));
	if (!said)
		log_problem(LOG_LEVEL_WARNING, "listen", &d->metrics.problem);
}

int daemon_command(struct daemon *d, enum daemon_command command)
{
	struct supervisor *s = &d->supervisor;
	uint64_t now = daemon_now_ns();

	if (command == DAEMON_START && d->deferred != DAEMON_NONE)
		command = DAEMON_RESTART;
	if (command != DAEMON_START)
		hosted_suspend(&d->hosted, now);
	if (command != DAEMON_START && d->redis.node_serves && hosted_is_running(&d->hosted)) {
		d->deferred = command;
		return 0;
	}
	d->deferred = DAEMON_NONE;
	d->hosted.is_suspended = d->leaving;
	if (command != DAEMON_STOP)
		return command == DAEMON_START ? supervise_start(s, now)
					       : supervise_restart(s, now);
	supervise_stop(s, now);
	return 0;
}

/* Once a round: what the service noted, and what became of the process. */
static void watch(struct daemon *d)
{
	const struct supervisor *s = &d->supervisor;
	struct api_view view;
	char text[EVENTS_TEXT_BYTES];

	if (d->deferred != DAEMON_NONE)
		(void)daemon_command(d, d->deferred); /* the status reports any failure */
	note_port(d);
	daemon_look(d, &view);
	note_small(d, &view);
	note_outage(d, &view);
	api_capacity_sample(&view, d->growth);
	remember_backup(d, &view);
	note_other_engine(d, &view);
	keep_listening(d);
	config_trial_poll(d, &view);
	tell_manager(d, &view);
	d->redis.node_serves = strcmp(api_state(&view), CTL_STATE_SERVING) == 0 ||
			       strcmp(api_state(&view), CTL_NODE_VOTING) == 0;
	d->redis.node_starts = view.region && view.region->state == DATAPLANE_STARTING;
	hosted_poll(&d->hosted, &view, &d->service.events);
	resources_poll(&d->resources, &view);
	config_follow_poll(d, view.now_ns);
	backups_poll(&d->backups, &d->config, d->redis.node_serves, d->supervisor.pid,
		     view.region ? view.region->extra[0].stats.clock_correction_ms : 0,
		     view.now_ns);
	monitor_poll(&d->monitor, &view, daemon_unix_ns());
	watch_applications(d, &view);
	addresses_poll(&d->addresses, &view, &d->monitor, &d->service.events);
	verification_add_events(&d->verification, &view, &d->service.events);
	if (s->pid == d->seen_pid)
		return;
	if (s->pid != 0)
		read_settings(d);
	if (s->pid != 0)
		snprintf(text, sizeof(text), "the dataplane of %s is running as process %d",
			 d->config.node_name, s->pid);
	else if (s->returning && s->state == SUPERVISOR_WAITING)
		snprintf(text, sizeof(text),
			 "the dataplane of %s exited because it was excluded from the view",
			 d->config.node_name);
	else
		snprintf(text, sizeof(text), "the dataplane of %s exited: %.100s",
			 d->config.node_name,
			 s->failure.id != PROBLEM_NONE ? s->failure.text : "stop requested");
	daemon_add_event(d, s->pid != 0 ? "dataplane_started" : "dataplane_ended", text);
	d->seen_pid = s->pid;
}

static void copy_section(struct config *to, const struct config *from, const char *section)
{
	for (uint32_t i = 0; i < config_keys_count; i++) {
		const struct config_key *key = &config_keys[i];

		if (strcmp(key->section, section) != 0)
			continue;
		memcpy((char *)to + key->offset, (const char *)from + key->offset, key->bytes);
		to->origin[i] = from->origin[i];
	}
}

void daemon_reload(struct daemon *d)
{
	struct problem problem;

	if (config_load(d->config.file, &d->fresh, &problem) < 0) {
		log_problem(LOG_LEVEL_WARNING, "peers", &problem);
		return;
	}
	memcpy(d->config.peer, d->fresh.peer, sizeof(d->config.peer));
	d->config.peer_count = d->fresh.peer_count;
	copy_section(&d->config, &d->fresh, "metrics");
	copy_section(&d->config, &d->fresh, "redis");
	copy_section(&d->config, &d->fresh, "hosted");
	if (!config_endpoint_equal(&d->config.control_listen, &d->fresh.control_listen)) {
		d->config.control_listen = d->fresh.control_listen;
		if (d->sender.fd >= 0)
			close(d->sender.fd);
		down_sender_open(&d->sender, &d->config);
	}
	redis_reconfigure(&d->redis, config_has_redis(&d->config) && !d->leaving, daemon_now_ns());
	hosted_reconfigure(&d->hosted, daemon_now_ns());
	log_event(LOG_LEVEL_INFO, "peers", "count=%u", d->config.peer_count);
}

static void take_signal(struct daemon *d, int signals)
{
	struct signalfd_siginfo info;

	if (read(signals, &info, sizeof(info)) != (ssize_t)sizeof(info))
		return;
	log_event(LOG_LEVEL_INFO, "signal", "signal=%s", sigabbrev_np((int)info.ssi_signo));
	if (info.ssi_signo == SIGHUP) {
		notify_reloading(daemon_now_ns());
		daemon_reload(d);
		notify_ready();
		return;
	}
	notify_stopping();
	if (info.ssi_signo == SIGQUIT) {
		d->quit = true;
		return;
	}
	d->leaving = true;
	d->deferred = DAEMON_NONE;
	hosted_suspend(&d->hosted, daemon_now_ns());
	redis_reconfigure(&d->redis, false, daemon_now_ns());
}

static int wait_ms(const struct daemon *d)
{
	uint64_t http_ms = min_u32(http_timeout_ms(d->http), http_timeout_ms(d->metrics.http));
	uint64_t now = daemon_now_ns();
	uint64_t deadline = min_u64(d->supervisor.deadline_ns, down_sender_deadline_ns(&d->sender));

	deadline = min_u64(deadline, min_u64(d->monitor.due_ns, d->redis.supervisor.deadline_ns));
	deadline = min_u64(deadline, min_u64(hosted_deadline_ns(&d->hosted), d->addresses.due_ns));
	if (d->capture.due_ns != 0)
		deadline = min_u64(deadline, d->capture.due_ns);
	return (int)min_u64(http_ms, deadline > now ? (deadline - now) / 1000000u + 1 : 0);
}

/* Its last words first: they say which incarnation it is that has ended. */
static void dataplane_ended(struct daemon *d)
{
	struct api_view view;

	daemon_look(d, &view);
	note_small(d, &view);
	if (!supervise_ended(&d->supervisor, daemon_now_ns()))
		return;
	if (d->service.region)
		liveness_revoke(&d->service.region->liveness);
	down_sender_tell(&d->sender, &d->service, daemon_now_ns());
}

/* No polling thread of it is left. The process ends later, and is started again then. */
static void workers_ended(struct daemon *d)
{
	struct api_view view;

	daemon_look(d, &view);
	if (service_ended(&d->service))
		down_sender_tell(&d->sender, &d->service, daemon_now_ns());
}

/* Judged by what the view service says now, not when this daemon last looked. */
static void hear(struct daemon *d)
{
	struct api_view view;

	daemon_look(d, &view);
	down_sender_receive(&d->sender, &d->service);
}

/* The gateway and the hosts exit first, because their commands in flight need the dataplane. */
static bool has_left(struct daemon *d)
{
	if (!d->leaving || d->redis.supervisor.pid != 0 || hosted_is_running(&d->hosted))
		return false;
	supervise_stop(&d->supervisor, daemon_now_ns());
	return d->supervisor.pid == 0;
}

static void receive_deletions(struct daemon *d, int fd)
{
	struct deletion_event e;

	for (uint32_t i = 0; i < EVENTS_ANSWER_MAX && deletion_event_receive(fd, &e); i++)
		events_add_deletion(&d->service.events, (int)d->config.node_id, &e);
}

#define OWN_FDS 8u /* followed by one for each host */

static void loop(struct daemon *d, int signals, int deletions)
{
	while (!d->quit && !has_left(d)) {
		struct pollfd fds[OWN_FDS + HOSTED_MAX] = {
			{ .fd = signals, .events = POLLIN },
			{ .fd = http_fd(d->http), .events = POLLIN },
			{ .fd = d->supervisor.pidfd, .events = POLLIN },
			{ .fd = d->sender.fd, .events = POLLIN },
			{ .fd = d->service.watch.fd, .events = POLLIN },
			{ .fd = http_fd(d->metrics.http), .events = POLLIN },
			{ .fd = d->redis.supervisor.pidfd, .events = POLLIN },
			{ .fd = deletions, .events = POLLIN },
		};

		for (uint32_t i = 0; i < HOSTED_MAX; i++)
			fds[OWN_FDS + i] =
				(struct pollfd) { d->hosted.host[i].supervisor.pidfd, POLLIN, 0 };
		int ready = poll(fds, ARRAY_LEN(fds), wait_ms(d));

		if (ready < 0 && errno != EINTR) {
			log_event(LOG_LEVEL_ERROR, "poll", "errno=%d", errno);
			return;
		}
		if (fds[4].revents)
			workers_ended(d);
		if (fds[2].revents)
			dataplane_ended(d);
		if (fds[6].revents)
			supervise_ended(&d->redis.supervisor, daemon_now_ns());
		for (uint32_t i = 0; i < HOSTED_MAX; i++)
			if (fds[OWN_FDS + i].revents)
				supervise_ended(&d->hosted.host[i].supervisor, daemon_now_ns());
		if (fds[0].revents)
			take_signal(d, signals);
		if (fds[3].revents)
			hear(d);
		if (fds[7].revents)
			receive_deletions(d, deletions);
		supervise_tick(&d->supervisor, daemon_now_ns());
		redis_poll(&d->redis, daemon_now_ns());
		down_sender_tick(&d->sender, daemon_now_ns());
		/* A scrape looks by itself, and cannot keep the monitor from its second. */
		bool scraped = ready == 1 && fds[5].revents &&
			       daemon_now_ns() < min_u64(d->monitor.due_ns, d->addresses.due_ns);
		if (!scraped)
			watch(d);
		capture_poll(&d->capture, d->supervisor.pid, daemon_now_ns());
		if (!scraped)
			http_run(d->http);
		http_run(d->metrics.http);
	}
}

static int make_runtime(const struct config *c, struct problem *p)
{
	int rc = file_make_directories(c->node_runtime);

	if (rc == 0)
		return 0;
	return problem_set(p, PROBLEM_RUNTIME_UNUSABLE, "%s: cannot create directory: %s",
			   c->node_runtime, strerror(-rc));
}

static int take_lock(const struct config *c, struct problem *p)
{
	char path[CONFIG_PATH_BYTES + 32];
	int fd, pid = 0;

	config_runtime_path(c, DAEMON_LOCK, path);
	int rc = lock_take(path, &fd, &pid);
	if (rc == 0)
		return 0; /* held until the process ends */
	if (rc != -EBUSY)
		return problem_set(p, rc == -ENOSPC ? PROBLEM_DISK_FULL : PROBLEM_RUNTIME_UNUSABLE,
				   "%s: cannot lock: %s", path, strerror(-rc));
	problem_set(p, PROBLEM_ALREADY_RUNNING,
		    "cairnd is already running for this node as process %d", pid);
	return problem_cure(p, "stop process %d first, or use its socket %s", pid,
			    c->control_socket);
}

/* link_log: `cairnctl support` needs the log most when nobody can be asked where it is. */
static void link_log(const struct config *c)
{
	char link[sizeof(c->control_socket) + sizeof(CTL_LOG_LINK)], file[PATH_MAX] = "";
	struct stat st;

	snprintf(link, sizeof(link), "%s" CTL_LOG_LINK, c->control_socket);
	if (lstat(link, &st) == 0 && S_ISLNK(st.st_mode))
		unlink(link);
	if (fstat(STDERR_FILENO, &st) == 0 && S_ISREG(st.st_mode) &&
	    readlink("/proc/self/fd/2", file, sizeof(file) - 1) > 0 && symlink(file, link) < 0)
		log_event(LOG_LEVEL_INFO, "log_link", "errno=%d", errno);
}

int daemon_run(struct daemon *d, const char *program)
{
	bool failed;
	const struct config *c = &d->config;
	struct problem problem;
	int signals = process_catch_signals(SIGQUIT);

	d->started_ns = daemon_now_ns();
	int rc = make_runtime(c, &problem);
	if (rc == 0)
		rc = take_lock(c, &problem);
	if (rc == 0)
		rc = http_start(c->control_socket, (unsigned)c->control_socket_mode, routes_handle,
				d, &d->http, &problem);
	if (rc < 0) {
		log_problem(LOG_LEVEL_ERROR, "start_failed", &problem);
		return CTL_EXIT_FAILED;
	}
	log_event(LOG_LEVEL_INFO, "started", "node=%s version=%s socket=%s", c->node_name,
		  version_text, c->control_socket);
	int deletions = deletion_event_listen(c->control_socket, (unsigned)c->control_socket_mode);

	if (deletions < 0)
		log_event(LOG_LEVEL_WARNING, "deletions_not_recorded", "errno=%d", -deletions);
	log_sync_init(&d->log_sync, LOG_SYNC_JOURNAL);
	link_log(c);
	config_trial_recover(d);
	d->capture.config = c;
	d->capture.applications = &d->applications;
	d->backup_s = last_backup_load(c);
	service_init(&d->service, c);
	outage_init(&d->outage, &d->service.events, event_file_open(&d->service.events, c));
	down_sender_open(&d->sender, c);
	supervise_init(&d->supervisor, c, program);
	/* A failure to start it is in the status, with the cure: stay and tell. */
	(void)supervise_start(&d->supervisor, d->started_ns);
	redis_init(&d->redis, c, d->started_ns);
	redis_reconfigure(&d->redis, config_has_redis(c), d->started_ns);
	hosted_init(&d->hosted, c, d->started_ns);
	hosted_reconfigure(&d->hosted, d->started_ns);
	config_trial_resume(d);
	notify_ready();
	loop(d, signals, deletions);
	failed = d->exit_failed && d->supervisor.state == SUPERVISOR_FAILED;
	if (failed) {
		redis_reconfigure(&d->redis, false, daemon_now_ns());
		hosted_suspend(&d->hosted, daemon_now_ns());
	}
	if (d->supervisor.pid == 0) {
		addresses_close(&d->addresses);
		detach_filters(c, NULL);
	}
	log_event(LOG_LEVEL_INFO, "stopped", "dataplane_pid=%d", d->supervisor.pid);
	service_leave(&d->service);
	event_file_close(&d->service.events);
	capture_close(&d->capture);
	deletion_event_close(c->control_socket, deletions);
	http_stop(d->metrics.http);
	http_stop(d->http);
	return failed ? CTL_EXIT_FAILED : CTL_EXIT_OK;
}
