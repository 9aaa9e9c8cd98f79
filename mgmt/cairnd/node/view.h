/* SPDX-License-Identifier: Apache-2.0 */
/* A snapshot of what cairnd knows about its node, and the state that follows from it. */
#ifndef CAIRN_MGMT_CAIRND_NODE_VIEW_H
#define CAIRN_MGMT_CAIRND_NODE_VIEW_H

#include "dataplane/local/local.h"
#include "mgmt/cairnd/cluster/cluster.h"
#include "mgmt/cairnd/monitoring/growth.h"
#include "mgmt/cairnd/monitoring/totals.h"
#include "mgmt/cairnd/supervision/redis.h"
#include "mgmt/common/ctl_proto.h"

struct addresses;
struct applications;
struct backups;
struct config_follow;
struct hosted;
struct monitor;
struct resources;
struct verify_status;

/* All pointers but the first two may be NULL, and a problem may have the ID PROBLEM_NONE. */
struct api_view {
	const struct config *config;
	const struct supervisor *supervisor;
	const struct redis *redis;
	const struct hosted *hosted;
	const struct addresses *addresses;
	const struct config_follow *follow;
	const struct backups *backups;
	const struct resources *resources;
	const struct stats_region *region;    /* a copy of the running dataplane's */
	const struct control_status *service; /* likewise, of its view service */
	const struct local_region *local;     /* likewise, of its local clients */
	const struct verify_status *verify;   /* likewise, of replica verification */
	const uint8_t *disconnected;	      /* as in struct cluster_look */
	const uint32_t *stray;	       /* by node: a wrong address that claims its ID, or 0 */
	const struct problem *sender;  /* why other nodes get no down notices */
	const struct problem *keys;    /* why the key file is unusable */
	const struct problem *small;   /* api_too_small of an earlier dataplane process */
	const struct problem *port;    /* the port is missing */
	const struct problem *metrics; /* why the metrics port is closed */
	const struct monitor *monitor;
	const struct applications *applications;
	const struct growth *growth;	      /* indexed by enum resource */
	uint32_t former_ip;		      /* this node's address according to its log, or 0 */
	struct control_event outdated_client; /* the last such note, or zeros */
	uint64_t now_ns;		      /* CLOCK_MONOTONIC, as in the region */
	uint64_t unix_s;
	uint64_t backup_s;	 /* Unix time of the last backup, or 0 */
	uint64_t restorable_s;	 /* likewise for the last state of a continuous backup */
	uint64_t known_backup_s; /* the newest of both that this node has ever known, or 0 */
	uint64_t daemon_started_ns;
	uint64_t quorum_since_ns; /* as in struct service */
	uint64_t mismatch_end_ns; /* as in struct service */
	int daemon_pid;
	bool leaderless;    /* as in struct cluster_look */
	bool view_is_stuck; /* likewise */
	bool foreign;	    /* the view service runs another release, so its state is unknown */
};

/* Returns CTL_STATE_* or CTL_NODE_*. */
const char *api_state(const struct api_view *view);

/* Returns the configured name or, without one, the name that the cluster has for this disk. */
const char *api_name(const struct api_view *view);

struct cluster_look api_look(const struct api_view *view);

/* Returns whether the workers have stopped polling. */
bool api_stalled(const struct api_view *view, const struct totals *t);

/* Returns for how long the dataplane's main thread has been blocked, or 0 if it is not. */
uint64_t api_main_blocked_ns(const struct api_view *view);

/* Returns whether a worker has dropped named clients for some time, despite a quorum. */
bool api_refuses_credentials(const struct api_view *view);

/* Returns whether a Raft member is catching up by state transfer, for which reads wait. */
bool api_is_copying(const struct api_view *view);

/* Returns the committed entry for this node and its disk, or NULL. */
const struct membership_node *api_agreed_self(const struct control_status *s);

/* Returns the node's registered address if it differs from the configured one, and otherwise 0. */
uint32_t api_former_ip(const struct api_view *view);

#endif
