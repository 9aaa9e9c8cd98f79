/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster.h: what one node knows about its cluster: the cluster status, the state of each node
 * (the names of both are in ctl_proto.h), and the reasons. Pure: made from what the view service
 * publishes (dataplane/telemetry/control.h).
 */
#ifndef CAIRN_MGMT_CAIRND_CLUSTER_H
#define CAIRN_MGMT_CAIRND_CLUSTER_H

#include <jansson.h>

#include "dataplane/telemetry/control.h"
#include "mgmt/common/config.h"
#include "mgmt/telemetry/cluster_state.h"

struct cluster_look {
	const struct config *config;
	const struct control_status *service; /* of a running dataplane; NULL: none */
	/* By node, bitmaps: whom it has not heard for a while; NULL: none. */
	const uint8_t *disconnected;
	uint64_t now_ns;
	bool moved;	 /* this node has another address than the cluster knows */
	bool log_failed; /* this node's own disk */
	bool offline;	 /* all network ports of this node have failed */
	bool leaderless; /* engine raft: some shard has had no leader here for a while */
	bool view_is_stuck; /* Hermes: a failed member has stayed in the view beyond a failover */
	bool log_stalled;   /* writes wait for this node's log */
	bool refuses_credentials; /* the lease on this node's key file has lapsed */
};

/* cluster_patience_ns: a node that was not heard for so long counts as silent. */
uint64_t cluster_patience_ns(const struct config *config);

/* Returns the state of the membership, as this node observes it. */
enum cluster_state cluster_status(const struct cluster_look *look);

/*
 * Returns what a client of this node can do now. Unlike cluster_status, this also reflects a full
 * member, a stalled log and a Raft shard without a leader. The API and the metrics report it.
 */
const char *cluster_client_status(const struct cluster_look *look);

/* Returns whether the view service runs and has a committed membership. */
bool cluster_known(const struct cluster_look *look);

/*
 * Returns how many members store each write. With the Raft engine, failed ones do not count, but a
 * drained node keeps replicating and takes the place of one.
 */
uint32_t cluster_copies(const struct cluster_look *look);

/* cluster_node_state: CTL_STATE_* or CTL_NODE_*. */
const char *cluster_node_state(const struct cluster_look *look, uint8_t node);

/* cluster_heard: this node's service heard that one lately; itself: always. */
bool cluster_heard(const struct cluster_look *look, uint8_t node);

/* cluster_other_engine: this node is formatted for another engine than the cluster's. */
bool cluster_other_engine(const struct cluster_look *look);
void cluster_other_engine_text(const struct cluster_look *look, char out[PROBLEM_TEXT_BYTES]);

/* cluster_quorum: a majority of the voters was heard, and leads or gives leases. */
bool cluster_quorum(const struct cluster_look *look);

void cluster_outdated_client_text(uint32_t ip, char *out, size_t bytes);

/* Returns the bitmap of the nodes that keep the cluster version below this node's release. */
uint8_t cluster_version_holders(const struct cluster_look *look);

/* cluster_few_copies: copies_min is less than this usual number, for which there are members; or 0.
 */
uint32_t cluster_few_copies(const struct cluster_look *look);

/* Return true if failures, removals or a forced recovery have left one replica taking writes. */
bool cluster_is_down_to_one(const struct cluster_look *look);

/* cluster_peers: other nodes that are to be there, and how many of them were heard. */
uint32_t cluster_peers(const struct cluster_look *look, uint32_t *ret_heard);

/* The "cluster" and the "members" of a status answer; new references. */
json_t *cluster_json(const struct cluster_look *look);
json_t *cluster_members_json(const struct cluster_look *look);

/*
 * cluster_reasons: tells why the cluster, or this node, is not all right: calls warn for each.
 * `about` is the node whose state the view service observes, or NODES_MAX for other findings.
 */
typedef void cluster_warn(void *context, enum problem_id id, const char *text, uint8_t about);
void cluster_reasons(const struct cluster_look *look, cluster_warn *warn, void *context);
/* cluster_pauses: likewise of nodes that are well, and now and then stand still for too long. */
void cluster_pauses(const struct cluster_look *look, cluster_warn *warn, void *context);

/* cluster_note_text: an event of the view service as a sentence. */
const char *cluster_note_text(const struct membership_state *state, const struct control_event *e,
			      char *out, size_t bytes);
const char *cluster_note_name(uint8_t note);

/* cluster_result_problem: what a command's answer means; PROBLEM_NONE: it is done. */
enum problem_id cluster_result_problem(uint8_t code);
const char *cluster_result_text(uint8_t code);

/* Reports the nodes of cluster_version_holders, if there are any. */
void cluster_version_notice(const struct cluster_look *look, cluster_warn *warn, void *context);

#endif
