/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides the cluster status, the word that an operator reads first. The functions are pure.
 *
 * Each cairnd condenses its observations into one state, which it publishes as "cluster.state".
 * cluster_state_decide() then combines the reports of one or more nodes, of any release.
 */
#ifndef CAIRN_MGMT_TELEMETRY_CLUSTER_STATE_H
#define CAIRN_MGMT_TELEMETRY_CLUSTER_STATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "replication/core/types.h"

/* docs/reference/status.md explains each state. */
enum cluster_state {
	CLUSTER_UNKNOWN,
	CLUSTER_NO_QUORUM,
	CLUSTER_RECOVERING,
	CLUSTER_READ_ONLY,
	CLUSTER_DEGRADED,
	CLUSTER_HEALTHY,
	CLUSTER_WARNINGS,
	CLUSTER_INCONSISTENT,
	CLUSTER_UNREACHABLE,
	CLUSTER_NOT_IN_SERVICE, /* has no name, because the node's own state is shown instead */
};

const char *cluster_state_name(enum cluster_state state);

/* Returns whether a state that a node reports for its cluster allows reads and writes. */
bool cluster_state_is_available(enum cluster_state state);

/* What one node observes. */
struct cluster_facts {
	bool knows_cluster;
	bool has_quorum;
	bool is_restarting; /* the whole cluster restarts, or waits for a restore */
	bool awaits_nodes;  /* Hermes cannot form a view until more nodes return */
	bool lacks_copies;  /* too few members store a write, or writes wait for a failed member */
	bool lacks_nodes;   /* a node or a link is down */
	bool has_leaderless_shard;
	bool cannot_store;	  /* a member is full, or writes wait for this node's log */
	bool refuses_credentials; /* this node rejects clients that the other members accept */
	bool has_several_members;
};

/* Returns the state of the membership, regardless of whether this node can serve its clients. */
enum cluster_state cluster_state_of_membership(const struct cluster_facts *facts);

/* Returns what a client of this node can do now. */
enum cluster_state cluster_state_for_clients(const struct cluster_facts *facts);

/* The node states that affect the cluster status. */
enum node_state {
	NODE_SILENT, /* cairnd did not respond */
	NODE_SERVING,
	NODE_VOTING,
	NODE_JOINING,
	NODE_RECOVERING,
	NODE_STARTING,
	NODE_WAITING,
	NODE_STALLED,
	NODE_STOPPING,
	NODE_STOPPED,
	NODE_FAILED,
	NODE_DISK_FAILED,
	NODE_REMOVED,
	NODE_FOREIGN, /* the cluster does not accept its disk, its engine or its history */
	NODE_IDLE,    /* any other state in which the node does not serve */
};

enum member_role { MEMBER_ROLE_OTHER, MEMBER_ROLE_DATA, MEMBER_ROLE_WITNESS };

/* A node of the cluster, as another node sees it. */
struct member_report {
	uint8_t node;
	enum member_role role;
	enum node_state state;
	bool is_full;
};

/* The response of one queried node. */
struct node_report {
	uint8_t node; /* NODES_MAX if unknown */
	enum node_state state;
	enum cluster_state cluster; /* from cluster_state_for_clients() on that node */
	bool is_of_other_cluster;   /* than the best-informed node */
	bool has_quorum;
	bool is_full;
	bool is_log_stalled; /* and writes wait for it */
	bool has_warnings;
	bool replicas_differ;
	bool keys_differ;
	bool lacks_service;  /* no node serves one of its hosted databases or service addresses */
	uint8_t shard_count; /* 0 unless the engine is Raft */
	uint64_t led_shards; /* bitmap of the shards whose leader the node knows */
	uint8_t member_count;
	struct member_report member[NODES_MAX];
};

/*
 * Returns the cluster status. `best` is the best-informed of the reports, or NULL if no node knows
 * its cluster. For CLUSTER_NOT_IN_SERVICE, `ret_shown` receives the report whose state to show.
 */
enum cluster_state cluster_state_decide(const struct node_report *reports, size_t count,
					const struct node_report *best,
					const struct node_report **ret_shown);

#endif
