/* SPDX-License-Identifier: Apache-2.0 */
/* sim_fault.h: schedules and injects faults, which are drawn from the plan or read from a trace. */
#ifndef CAIRN_TESTS_SIM_SIM_FAULT_H
#define CAIRN_TESTS_SIM_SIM_FAULT_H

#include "tests/sim/script.h"

/* Recurring faults. Each has its own timer. */
enum sim_fault {
	FAULT_CRASH,
	FAULT_PARTITION,
	FAULT_SLOW,
	FAULT_CLOG,
	FAULT_REPLAY,
	FAULT_PAUSE,
	FAULT_DISK_ERROR,
	FAULT_LOST_WRITE,
	FAULT_MISDIRECT,
	FAULT_ROT,
	FAULT_CLOCK,
	FAULT_EXCLUDE,
	FAULT_DEMOTE,
	FAULT_COMMAND,
	FAULT_FLAP,
	FAULT_SLOW_NODE,
	FAULT_OLD_COPY,
	FAULT_OVERLAP,
	FAULT_UNSAFE_RECOVERY,
	FAULT_WORKER_CHANGE,
	FAULT_NODE_FREEZE,
	FAULT_CLIENT_FREEZE,
	FAULT_ROLLBACK,
	FAULT_COUNT
};

struct sim;

/* Start the faults of a seed, handle those due at fault_due_ns, and end them all. */
void sim_fault_start(struct sim *s);
void sim_fault_turn(struct sim *s);
void sim_fault_stop(struct sim *s);

/* Record and inject a fault that was just drawn. */
void sim_fault_happen(struct sim *s, struct script_event e);

/* Crash all nodes for e->length_ns. Returns false, and does nothing, if any must be spared. */
bool sim_fault_stop_all(struct sim *s, const struct script_event *e);

/* End all network faults. */
void sim_fault_heal(struct sim *s);

/* Test whether faults must spare the node, because another node's disk is damaged. */
bool sim_fault_precious(struct sim *s, uint8_t node);

/*
 * Inject the crash and the check of plan.final_check if they are still due. Returns true if it did.
 * Even if the check cannot start, the events that are now due must run before the faults end, as
 * they do in a replay.
 */
bool sim_fault_final_check(struct sim *s);

/* In a replay: test whether a SCRIPT_barrier is due, and inject the faults that wait for it. */
bool sim_fault_at_barrier(const struct sim *s);
void sim_fault_pass_barrier(struct sim *s);

#endif
