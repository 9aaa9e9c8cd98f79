/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_durability.h: the DURABILITY invariant. Once an acknowledged write is on a node's disk, that
 * write or a successor stays recoverable from the disk through every action of the node itself.
 * A node that is short of space may discard it only while at least two other disks, and at least
 * copies_min, hold it.
 *
 * An audit reads the disk (sim_image.h) and compares it with what earlier audits found, and with
 * the node's memory (STORE-RECOVERY, sim_stores.h). All
 * functions do nothing in a seed whose plan has no audit_batches.
 */
#ifndef CAIRN_TESTS_SIM_SIM_DURABILITY_H
#define CAIRN_TESTS_SIM_SIM_DURABILITY_H

#include "tests/sim/sim_acked.h"
#include "tests/sim/sim_raft.h"

struct sim_durability {
	uint64_t audit_ns, audit_batches; /* the time and the node's log length at the last audit */
	uint64_t fault_ns;		  /* when a fault last destroyed data on the disk */
	uint64_t floor[SIM_GROUPS_MAX];	  /* by shard: the highest that the node ever had */
	uint64_t rejoin_ns;		  /* when `rejoining` last changed */
	bool rejoining;
	bool low_space;	       /* at some time since the last audit, or during this rejoin */
	bool pruned_for_space; /* the same, until the log has no stranded write (sim_image.h) */
	struct op_ts required[SIM_ACKED_KEYS];
	struct op_ts before_fault[SIM_ACKED_KEYS]; /* what was required until fault_ns */
	struct op_ts stored[SIM_ACKED_KEYS];	   /* what the last audit found */
};

void sim_durability_reset(struct sim *s);

/* Call after each poll iteration of a node. Audits its disk when an audit is due. */
void sim_durability_poll(struct sim *s, uint8_t node);
void sim_durability_audit(struct sim *s, uint8_t node);

/* A fault or the operator destroyed data on the disk. The next audit sets a new baseline. */
void sim_durability_excuse(struct sim *s, uint8_t node);

#endif
