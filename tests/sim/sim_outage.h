/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_outage.h: time in which all nodes are down counts for TTLs.
 *
 * D-OUTAGE: after the final restart, the first read of a key finds its TTL shortened by the outage,
 * or finds no key if the TTL has run out. The outage lasts up to two hours, which the simulator
 * shows by advancing the wall clocks of the crashed nodes. One wall clock may be wrong by years
 * before or after it, or all may start in 1970. No TTL may lose more time than has really passed.
 *
 * D-LIN covers the outages of the earlier phases. Only if a node has counted one may a key expire
 * early, and only by as much as the wall clocks of a majority can be wrong.
 */
#ifndef CAIRN_TESTS_SIM_SIM_OUTAGE_H
#define CAIRN_TESTS_SIM_SIM_OUTAGE_H

#include "dataplane/client/core/core.h"
#include "replication/core/view.h"

enum sim_wall_fault {
	WALL_FAULT_NONE,
	WALL_FAULT_AHEAD,  /* one clock */
	WALL_FAULT_BEHIND, /* one clock */
	WALL_FAULT_UNSET,  /* all clocks */
};

struct sim_outage {
	uint64_t counted_ns; /* no node has counted an outage after this time */
	uint32_t counted;    /* the number of processes that have counted one */
	uint8_t timekeepers; /* bitmaps of the newest view: the nodes that report wall clocks, */
	uint8_t electorate;  /* and those of which a majority must agree */

	/* The final restart. */
	enum { OUTAGE_NOT_PLANNED, OUTAGE_PLANNED, OUTAGE_BEGUN } step;
	uint64_t settled_ns, planned_ns, skipped_ms;
	enum sim_wall_fault fault;
	bool is_fault_before; /* the clocks are wrong before the outage instead of after it */
	uint8_t faulty_node;
	bool may_lack_record;
	bool has_lacked_clocks; /* a later view was agreed while most clocks could not report */
	bool was_datable; /* a majority of right clocks was in contact when the nodes crashed */
};

struct sim;

void sim_outage_reset(struct sim *s);
void sim_outage_on_view(struct sim *s, const struct view *v);

/* Call before a node's process ends, and for the running nodes before the histories are checked. */
void sim_outage_observe(struct sim *s, uint8_t node);

/* Returns by how much a TTL that was requested at start_ns may end early. */
uint64_t sim_outage_allowance_ns(const struct sim *s, uint64_t start_ns);

/* Returns true once the nodes have had time to log the end of the clock faults. */
bool sim_outage_has_settled(struct sim *s);

/* Call before the probe writes its keys, before all nodes crash, and after that. */
void sim_outage_plan(struct sim *s);
void sim_outage_note_writes(struct sim *s);
void sim_outage_begin(struct sim *s);

/* Returns what a node's wall clock shows, given the time without the final outage. */
uint64_t sim_outage_wall_ms(const struct sim *s, uint8_t node, uint64_t wall_ms);

/* Returns true if the outage outlasts the TTL of the probe's keys. */
bool sim_outage_expires_probes(const struct sim *s);

/* Checks the first successful read of the probe's key in a shard after the restart. */
void sim_outage_check(struct sim *s, uint16_t shard, const struct client_completion *done);

#endif
