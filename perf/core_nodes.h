/* SPDX-License-Identifier: Apache-2.0 */
/*
 * core_nodes.h: a cluster of three nodes that one thread plays. Each is what cairn-dataplane makes
 * of its defaults: the same worker with the same settings, view service and lease. Only their ports
 * are in memory (memory_port.h), and their logs can be, too.
 */
#ifndef CAIRN_PERF_CORE_NODES_H
#define CAIRN_PERF_CORE_NODES_H

#include "dataplane/port/netdev.h"
#include "mgmt/common/problem.h"
#include "replication/membership/membership.h"

#define CORE_NODES   3u
#define CORE_CLUSTER 0xc04eu
#define CORE_PORT    7400u /* of shard 0, the only one */

struct core_nodes;

struct core_nodes_options {
	enum membership_engine engine;
	uint64_t keys; /* that each node has room for */
	const char
		*dir; /* where the logs are, files without a name; NULL: in memory, kept nowhere */
};

/*
 * core_nodes_start: a new cluster, without data, when all its nodes serve. 0; or -EINVAL and *p:
 * PROBLEM_NO_MEMORY when it takes more than there is. core_nodes_stop: NULL is allowed.
 */
int core_nodes_start(const struct core_nodes_options *options, struct core_nodes **ret_nodes,
		     struct problem *p);
void core_nodes_stop(struct core_nodes *c);

/* core_nodes_reader: a node that answers reads by itself; engine raft: the leader. */
uint8_t core_nodes_reader(const struct core_nodes *c);

struct netdev *core_nodes_port(const struct core_nodes *c, uint8_t node);

/* core_nodes_serve: that node goes round until it has taken every frame that waits. */
void core_nodes_serve(struct core_nodes *c, uint8_t node);

/*
 * core_nodes_answer: all go round until something has come for the clients at that port, and none
 * has anything left to do or to write; they sleep while only disks are at work. False: nothing
 * comes.
 */
bool core_nodes_answer(struct core_nodes *c, const struct netdev *clients);

#endif
