/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Freezes the virtual machines of nodes and clients, as a hypervisor does for a pause, a snapshot
 * or a migration. A frozen machine does not run, and its frames are queued or lost. Afterwards all
 * its clocks continue from where they stopped, until a time service corrects the wall clock.
 */
#ifndef CAIRN_TESTS_SIM_SIM_FREEZE_H
#define CAIRN_TESTS_SIM_SIM_FREEZE_H

#include "tests/sim/script.h"

/* The senders whose frames a frozen machine loses. All other frames wait in its receive ring. */
enum sim_freeze_loss {
	FREEZE_LOSES_NODES = 1 << 0,
	FREEZE_LOSES_CLIENTS = 1 << 1,
};

/* One for each node and client. All times are the simulator's. */
struct sim_freeze {
	uint64_t end_ns;       /* of the latest freeze */
	uint64_t lost_ns;      /* the sum of all freezes, including the rest of the current one */
	uint64_t wall_lost_ns; /* the part of it that the wall clock lacks until wall_fix_ns */
	uint64_t wall_fix_ns;
	uint32_t loses; /* enum sim_freeze_loss */
};

struct sim;

/* Draw a freeze. Returns the time at which to try again, or SIM_NEVER. */
uint64_t sim_freeze_draw_node(struct sim *s, uint8_t node);
uint64_t sim_freeze_draw_client(struct sim *s);

/* Inject a SCRIPT_freeze. */
void sim_freeze_inject(struct sim *s, const struct script_event *e);

/* End the machine's freeze now, if it has one. Machines are numbered like network ports. */
void sim_freeze_thaw(struct sim *s, uint32_t machine);

bool sim_freeze_is_frozen(const struct sim *s, uint32_t machine);
bool sim_freeze_has_frozen_client(const struct sim *s);
bool sim_freeze_loses(const struct sim *s, const struct sim_delivery *delivery);

/* Return the true time, less what the machine's wall clock has lost. */
uint64_t sim_freeze_wall_ns(const struct sim *s, uint32_t machine);

/* Return a data node that resumes within a heartbeat interval, or SIM_NONE. */
uint32_t sim_freeze_resuming_node(const struct sim *s);

/* Read a client's monotonic clock, and convert one of its deadlines to the simulator's time. */
uint64_t sim_client_clock(const struct sim *s, uint32_t client);
uint64_t sim_client_true_ns(const struct sim *s, uint32_t client, uint64_t deadline_ns);

#endif
