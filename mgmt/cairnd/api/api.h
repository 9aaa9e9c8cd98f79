/* SPDX-License-Identifier: Apache-2.0 */
/*
 * api.h: the answers of the daemon as JSON (fields: ctl_proto.h). Pure: everything they are made of
 * is in struct api_view, so tests make them from invented nodes.
 */
#ifndef CAIRN_MGMT_CAIRND_API_H
#define CAIRN_MGMT_CAIRND_API_H

#include <jansson.h>
#include <stdio.h>

#include "dataplane/local/local.h"
#include "dataplane/telemetry/control.h"
#include "dataplane/telemetry/latency.h"
#include "dataplane/telemetry/stats.h"
#include "mgmt/cairnd/monitoring/core_wait.h"
#include "mgmt/cairnd/monitoring/growth.h"
#include "mgmt/cairnd/supervision/redis.h"
#include "mgmt/common/config.h"

struct backups;
struct config_follow;
struct events;
struct hosted;
struct monitor;
struct verify_status;

struct api_view {
	const struct config *config;
	const struct supervisor *supervisor;
	const struct redis *redis;	      /* NULL: none */
	const struct hosted *hosted;	      /* NULL: none */
	const struct config_follow *follow;   /* NULL: none */
	const struct backups *backups;	      /* NULL: none */
	const struct stats_region *region;    /* a copy of the running dataplane's; NULL: none */
	const struct control_status *service; /* likewise, of its view service */
	const struct local_region *local;     /* likewise, of programs of this machine */
	const struct verify_status *verify;   /* likewise, of replica verification */
	const uint8_t *disconnected;	      /* as in struct cluster_look */
	const uint32_t *stray; /* by node: who says to be it speaks from there; 0; NULL: none */
	const struct problem *sender;  /* why other nodes get no down notices; NULL, id NONE */
	const struct problem *keys;    /* why the key file is unusable; NULL, id NONE */
	const struct problem *small;   /* api_too_small of a life before; NULL, id NONE */
	const struct problem *port;    /* it is not there now; NULL, id NONE */
	const struct problem *metrics; /* why nobody can scrape; NULL, id NONE */
	const struct monitor *monitor; /* NULL: nothing is measured */
	const struct growth *growth;   /* of what counts in the log; NULL: not known */
	uint32_t former_ip;	       /* of this node, as far as its log knows; 0: none */
	uint64_t now_ns;	       /* CLOCK_MONOTONIC, as in the region */
	uint64_t unix_s;
	uint64_t backup_s;     /* Unix time of the last backup, or 0 */
	uint64_t restorable_s; /* likewise for the last state of a continuous backup */
	uint64_t daemon_started_ns;
	uint64_t mismatch_end_ns; /* as in struct service */
	int daemon_pid;
	bool leaderless; /* as in struct cluster_look */
	bool foreign;	 /* the view service is of another release: nothing is known of it */
};

/* api_state: the state of the node, CTL_STATE_* or CTL_NODE_*. */
const char *api_state(const struct api_view *view);

/*
 * api_too_small: true and *p: a worker has failed without an error of its disk: what the members
 * hold does not fit. The process ends soon after, so the daemon keeps it for the next life.
 */
bool api_too_small(const struct api_view *view, struct problem *p);

/* api_other_engine: true and *p: this node is formatted for another engine than the cluster's. */
bool api_other_engine(const struct api_view *view, struct problem *p);

/* api_foreign: the dataplane of that process is of another release than this cairnd. */
void api_foreign(int pid, struct problem *p);

/* api_reason: why it does not serve yet, or not any more: one line; "" where the state says all. */
void api_reason(const struct api_view *view, char text[PROBLEM_TEXT_BYTES]);

/* Each returns a new object, never NULL (out of memory aborts). */
json_t *api_status(const struct api_view *view);
json_t *api_health(const struct api_view *view);
json_t *api_counters(const struct api_view *view);
json_t *api_config(const struct api_view *view);
json_t *api_action(const struct api_view *view, const char *action);
json_t *api_error(const struct problem *p);
json_t *api_command(uint32_t number, bool done, uint64_t index);

/* api_latency: both NULL if nothing is known of them. */
json_t *api_latency(const struct api_view *view, const struct latency_region *latency,
		    const struct core_wait *wait);

/* api_overview: samples after that number. discreet: for strangers (display_redacted). */
json_t *api_overview(const struct api_view *view, const struct events *events, uint64_t after,
		     bool redacted);

/*
 * api_metrics: as OpenMetrics has them, or in the older text of Prometheus. latency: NULL: not
 * known.
 */
void api_metrics(const struct api_view *view, const struct latency_region *latency, bool open,
		 FILE *out);

/* api_problem: {"id", "text", "cure"}. */
json_t *api_problem(const struct problem *p);

#endif
