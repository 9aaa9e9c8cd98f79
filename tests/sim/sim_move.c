/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_move.h"

#include "replication/membership/membership_priv.h"
#include "tests/sim/sim.h"

#define STREAM 200u

void sim_move_reset(struct sim *s)
{
	struct sim_move *m = &s->move;

	memset(m, 0, sizeof(*m));
	m->rng = rng_make(s->seed, STREAM);
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		m->ip[n] = sim_node_ip(n);
		for (uint8_t i = 0; i < NODES_MAX; i++)
			m->file[i][n] = sim_node_ip(n);
	}
}

uint8_t sim_move_draw(struct sim *s)
{
	if (s->plan.service.move_ppm == 0 || !rng_chance(&s->move.rng, s->plan.service.move_ppm))
		return SIM_MOVE_NONE;
	return rng_chance(&s->move.rng, 300000) ? SIM_MOVE_ALL : SIM_MOVE_ONE;
}

/*
 * is_settled: all others are where the cluster looks for them: the last move is over. Who runs at
 * an address that no configuration and no log names would have to be started anew.
 */
static bool is_settled(const struct sim *s, uint8_t node)
{
	const struct membership_state *newest = &s->service.newest;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (n != node && newest->node[n].want != WANT_NONE &&
		    (newest->node[n].ip != s->move.ip[n] || s->move.file[n][n] != s->move.ip[n]))
			return false;
	return newest->revision > 1;
}

bool sim_move_is_pending(const struct sim *s)
{
	return s->move.moves != 0 && !is_settled(s, NODES_MAX);
}

/* may_move: alone it must have shown its disk before, or nobody could know it. */
static bool may_move(const struct sim *s, uint8_t node, uint8_t kind)
{
	if (kind == SIM_MOVE_ALL)
		return is_settled(s, NODES_MAX);
	return is_settled(s, node) &&
	       s->service.newest.node[node].disk_id == s->service.node[node].disk_id;
}

void sim_move_order(struct sim *s, uint8_t node, uint8_t kind)
{
	struct sim_move *m = &s->move;

	if (kind == SIM_MOVE_NONE || !s->plan.service.on || m->moves >= 255 ||
	    !may_move(s, node, kind))
		return;
	m->moves++;
	sim_trace(s, "move %u: %s %u", m->moves, kind == SIM_MOVE_ALL ? "all, at" : "node", node);
	if (kind == SIM_MOVE_ONE) {
		m->file[node][node] = sim_node_ip(node) + (m->moves << 8);
		return;
	}
	for (uint8_t n = 0; n < NODES_MAX; n++)
		for (uint8_t i = 0; i < NODES_MAX; i++)
			m->file[i][n] = sim_node_ip(n) + (m->moves << 8);
}

void sim_move_complete(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (!s->node[n].up || s->move.ip[n] == s->move.file[n][s->node[n].number])
			continue;
		sim_node_crash(s, n);
		sim_node_start(s, n);
	}
}

/* Whether a running node's configuration, log or memory has the present address of `peer`. */
static bool knows_address(const struct sim *s, uint8_t node, uint8_t peer)
{
	const struct membership *m = sim_node_service(s, node);
	const uint32_t ip = s->move.ip[peer];

	return m && (s->move.file[node][peer] == ip || m->address[peer].ip == ip ||
		     m->latest.node[peer].ip == ip || m->agreed.node[peer].ip == ip);
}

/* No frame can pass between an isolated node and a registered peer, whatever the protocol does. */
static bool is_isolated(const struct sim *s, uint8_t node)
{
	bool has_peer = false;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (n == node || s->service.newest.node[n].want == WANT_NONE)
			continue;
		if (!sim_node_service(s, n) || knows_address(s, node, n) ||
		    knows_address(s, n, node))
			return false;
		has_peer = true;
	}
	return has_peer;
}

void sim_move_update_peer_blocks(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (!sim_node_service(s, n) || !s->node[n].lost_state || !is_isolated(s, n))
			continue;
		sim_trace(s, "the operator updates the peer blocks of node %u", n);
		for (uint8_t peer = 0; peer < s->plan.nodes; peer++)
			if (peer != n)
				s->move.file[n][peer] = s->move.ip[peer];
		sim_node_crash(s, n);
		sim_node_start(s, n);
	}
}

void sim_move_started(struct sim *s, uint8_t node)
{
	s->move.ip[node] = s->move.file[node][s->node[node].number];
}
