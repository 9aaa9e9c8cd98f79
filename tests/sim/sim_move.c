/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_move.h"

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

void sim_move_started(struct sim *s, uint8_t node)
{
	s->move.ip[node] = s->move.file[node][s->node[node].number];
}
