/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A three-node cluster that runs in one thread. Each node uses the worker, view service, leases and
 * default settings of cairn-dataplane. The ports are in memory (memory_port.h), as the logs can be.
 */
#ifndef CAIRN_PERF_CORE_NODES_H
#define CAIRN_PERF_CORE_NODES_H

#include "dataplane/port/netdev.h"
#include "mgmt/common/problem.h"
#include "replication/membership/membership.h"

#define CORE_NODES   3u
#define CORE_CLUSTER 0xc04eu
#define CORE_PORT    7400u /* of shard 0 */

struct core_nodes;

struct core_nodes_options {
	enum membership_engine engine;
	uint64_t keys;	 /* capacity of each node */
	const char *dir; /* directory for unlinked log files, or NULL to discard log writes */
	const struct key_board *key_board; /* NULL for no authentication */

	/*
	 * If not 0, the cluster is one node with that many workers and shards, and `dir` must be
	 * NULL. Worker N has its port on network N. Use only core_nodes_drain to poll them.
	 */
	uint16_t workers;

	bool confirms_reads; /* instead of serving them under a lease */
};

/*
 * core_nodes_start creates an empty cluster and waits until all nodes serve. It returns 0, or
 * -EINVAL and sets *p, to PROBLEM_NO_MEMORY if memory is short. core_nodes_stop accepts NULL.
 */
int core_nodes_start(const struct core_nodes_options *options, struct core_nodes **ret_nodes,
		     struct problem *p);
void core_nodes_stop(struct core_nodes *c);

/* Returns a node that serves reads locally. With the Raft engine this is the leader. */
uint8_t core_nodes_reader(const struct core_nodes *c);

struct netdev *core_nodes_port(const struct core_nodes *c, uint8_t node);

/* Polls one node until it has consumed all of its pending frames. */
void core_nodes_serve(struct core_nodes *c, uint8_t node);

/*
 * Polls all nodes until the clients' port has a frame and all nodes and logs are idle. Sleeps while
 * only the disks are busy. Returns false on timeout.
 */
bool core_nodes_answer(struct core_nodes *c, const struct netdev *clients);

/* Polls a worker until it is idle, and returns whether it did work. Each may have its own thread.
 */
bool core_nodes_drain(struct core_nodes *c, uint16_t worker);

#endif
