/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_move.h: nodes that come back under other addresses, with the production view service: one,
 * whose own configuration alone says so, or all of them, after a move that every configuration
 * tells of. Address of node n: 10.77.x.(n + 1), x growing with every move.
 */
#ifndef CAIRN_TESTS_SIM_SIM_MOVE_H
#define CAIRN_TESTS_SIM_SIM_MOVE_H

#include "replication/core/types.h"
#include "tests/sim/rng.h"

struct sim;

enum sim_move_kind { SIM_MOVE_NONE = 0, SIM_MOVE_ONE, SIM_MOVE_ALL };

struct sim_move {
	uint32_t ip[NODES_MAX];		     /* of the processes that run, or ran last */
	uint32_t file[NODES_MAX][NODES_MAX]; /* the first one's configuration, of the second */
	uint32_t moves;
	uint64_t calm_ns; /* nobody moves from then on */
	struct rng rng;
};

void sim_move_reset(struct sim *s);

/* sim_move_draw: enum sim_move_kind: whether the crash of a node is the beginning of a move. */
uint8_t sim_move_draw(struct sim *s);

/* sim_move_order: the configurations are changed; who starts from now on follows them. */
void sim_move_order(struct sim *s, uint8_t node, uint8_t kind);

/* sim_move_started: the node has read its configuration. */
void sim_move_started(struct sim *s, uint8_t node);

/* Test whether the cluster has yet to learn some node's new address. */
bool sim_move_is_pending(const struct sim *s);

/* Restart each node that still runs at its former address. */
void sim_move_complete(struct sim *s);

/*
 * A node that loses its log also loses its peers' new addresses. If it has moved too, no node can
 * find it. Give each such node the addresses in its configuration, and restart it.
 */
void sim_move_update_peer_blocks(struct sim *s);

#endif
