/* SPDX-License-Identifier: Apache-2.0 */
/*
 * daemon.h: cairnd at work: what it knows of its node, and the loop that watches the dataplane,
 * signals, the other nodes and the API's socket.
 */
#ifndef CAIRN_MGMT_CAIRND_DAEMON_DAEMON_H
#define CAIRN_MGMT_CAIRND_DAEMON_DAEMON_H

#include "mgmt/cairnd/api/api.h"
#include "mgmt/cairnd/api/capture.h"
#include "mgmt/cairnd/cluster/down_sender.h"
#include "mgmt/cairnd/cluster/service.h"
#include "mgmt/cairnd/config/restart_guard.h"
#include "mgmt/cairnd/daemon/config_follow.h"
#include "mgmt/cairnd/daemon/config_trial.h"
#include "mgmt/cairnd/http/http.h"
#include "mgmt/cairnd/monitoring/log_sync.h"
#include "mgmt/cairnd/node/addresses.h"
#include "mgmt/cairnd/node/hosted.h"
#include "mgmt/cairnd/node/monitor.h"
#include "mgmt/cairnd/node/outage.h"
#include "mgmt/cairnd/node/resources.h"
#include "mgmt/cairnd/node/slow_requests.h"
#include "mgmt/cairnd/node/verification.h"
#include "mgmt/cairnd/supervision/backups.h"
#include "mgmt/cairnd/supervision/notify.h"
#include "mgmt/cairnd/supervision/redis.h"

enum daemon_command { DAEMON_NONE, DAEMON_START, DAEMON_STOP, DAEMON_RESTART };

struct daemon {
	struct config config;
	struct config fresh; /* scratch space for loading the file */
	struct supervisor supervisor;
	struct redis redis;
	struct hosted hosted;
	struct addresses addresses;
	struct backups backups;
	struct resources resources;
	enum daemon_command deferred; /* waits until the hosted databases are handed over */
	struct stats_region region;
	struct local_region local;
	struct latency_region latency; /* read when it is asked for */
	struct service service;
	struct down_sender sender;
	struct outage outage;
	struct growth growth[RESOURCE_COUNT];
	struct problem small; /* api_too_small, until it serves */
	struct problem port;  /* the interface or NIC is not there now; id NONE: it is */
	bool other_engine;    /* than the cluster's: it was logged */
	struct http *http;
	struct {
		struct http *http;	   /* NULL: none is wanted, or it could not listen */
		struct config_endpoint at; /* where that was tried last */
		struct problem problem;	   /* why not; id NONE */
	} metrics;
	struct {
		struct http_body body; /* text NULL: there was none */
		uint64_t until_ns;
	} scraped[2]; /* what the port answered last: in the older format, and as OpenMetrics */
	struct monitor monitor;
	struct applications applications;
	struct slow_requests slow_requests;
	struct capture capture;
	struct verification verification;
	struct log_sync log_sync; /* of who changes what */
	int seen_pid;		  /* of the dataplane, for events */
	uint64_t started_ns;
	uint64_t backup_s; /* Unix time of the last backup, or 0 */
	struct restart_guard guard;
	struct config_trial trial;
	struct config_follow follow;
	struct notify notify;
	bool exit_failed; /* asked for: exit when the dataplane is given up */
	bool leaving;	  /* exit when the dataplane has stopped */
	bool quit;	  /* exit now */
};

/*
 * daemon_run: with d->config checked and all else zero but exit_failed. program: cairn-dataplane;
 * "": the one beside cairnd. Returns the exit code.
 */
int daemon_run(struct daemon *d, const char *program);

/* daemon_look: what is known right now, for the API's answers. */
void daemon_look(struct daemon *d, struct api_view *ret_view);

/*
 * Starts, stops or restarts the dataplane. A serving dataplane stops only after its node's hosted
 * databases have been handed over. Returns 0, or -EINVAL and supervisor.failure.
 */
int daemon_command(struct daemon *d, enum daemon_command command);

/* Reads the [[peer]] blocks, [control] listen, [metrics], [redis] and [hosted] again. */
void daemon_reload(struct daemon *d);

/* daemon_add_event: an event about this node, now. */
void daemon_add_event(struct daemon *d, const char *name, const char *text);

/* daemon_now_ns: CLOCK_MONOTONIC. daemon_unix_ns: the wall clock. */
uint64_t daemon_now_ns(void);
uint64_t daemon_unix_ns(void);

#endif
