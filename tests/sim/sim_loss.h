/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What must hold if the cluster resumes without something that a disk has silently lost. With
 * lossy_disks = 1 that never happens. Otherwise the usual invariants end at that moment, and the
 * seed checks EVIDENCE instead: a node that can prove the loss raises the alarm, serves nothing and
 * keeps the writes. Until then, NO-ALARM requires a peer that has lost flushed writes.
 */
#ifndef CAIRN_TESTS_SIM_SIM_LOSS_H
#define CAIRN_TESTS_SIM_SIM_LOSS_H

#include "tests/sim/sim_acked.h"
#include "tests/sim/sim_raft.h"

/* What a serving member had in its memory at one time. */
struct sim_loss_memory {
	uint64_t mark[NODES_MAX];
	uint32_t incarnation[NODES_MAX];
	uint64_t committed; /* sum over the Raft shards */
	uint32_t disk;	    /* sim_node.disks */
	uint8_t holders;
};

struct sim_loss_node {
	/* `pending` becomes `settled` once the node has had the time to make it durable. */
	struct sim_loss_memory pending, settled;
	uint64_t pending_ns, pending_seq;
	uint32_t pending_beat, pending_incarnation;
	/* By the node that rolled back: this node's settled mark, and its own incarnation, then. */
	uint64_t proof[NODES_MAX];
	uint32_t proof_incarnation[NODES_MAX];
	uint64_t length;      /* of its logs, at its first start after its own rollback */
	uint32_t rolled_back; /* its incarnation at its own rollback */
	uint8_t suspects;     /* bitmap of the peers whose rollback its records could show */
};

struct sim_loss {
	uint8_t silent;	  /* bitmap of the nodes that have silently rolled back in this seed */
	bool is_possible; /* a majority may be unaware of an outstanding rollback */
	bool is_exposed;  /* Hermes has served from rolled-back disks alone */
	bool has_begun;
	bool is_guarded; /* the logs show where the second copy is, so no timer may give it up */
	uint32_t exposed_epoch;
	uint8_t exposed; /* bitmap of the members of that view */
	uint8_t copiers; /* bitmap of the nodes that copied from them in a read-only view */
	/* After a rollback with all nodes down: the first poll since, and the elections until then.
	 */
	bool is_cold;
	uint64_t cold_ns, cold_elections[SIM_GROUPS_MAX];
	uint32_t group;	 /* the Raft group that showed the loss; SIM_NONE: none did */
	uint8_t resumed; /* bitmap of the nodes from which the cluster resumed; 0: unknown */
	struct sim_loss_node node[NODES_MAX];
	struct op_ts lost[SIM_ACKED_KEYS]; /* what only the holder holds; version 0: nothing */
};

/* Call when a disk silently loses flushed writes. is_noticed: every majority still has them. */
void sim_loss_rollback(struct sim *s, uint8_t node, bool is_noticed);

/* Call after each poll iteration. */
void sim_loss_poll(struct sim *s, uint8_t node);

/*
 * Call when `node` contradicts a committed entry or a vote of the group. Returns true, and ends the
 * usual invariants, if an outstanding rollback explains that.
 */
bool sim_loss_explains(struct sim *s, uint8_t node, uint32_t group);

/* The same for a violation that concerns data, which only an exposed rollback explains. */
bool sim_loss_explains_any(struct sim *s, const char *violation);

/*
 * Test whether the node's disk is marked as stale, and it has copied its data from members that had
 * all rolled back. No fault has touched such a disk, but it lacks what they lack, and a returning
 * standby can show that. The caller must have read the disk.
 */
bool sim_loss_has_spread_to(const struct sim *s, uint8_t node);

/* Test whether a running node stays out because it has evidence. */
bool sim_loss_has_alarm(const struct sim *s);

/* Test whether the alarm is final, or has lasted although all nodes run. */
bool sim_loss_alarm_remains(const struct sim *s, uint8_t node);

/* Return the time that a cluster needs to resume, including its wait for missing nodes. */
uint64_t sim_loss_settle_ns(const struct sim *s);
void sim_loss_end_faults(struct sim *s);

/* Check EVIDENCE once the loss has begun. sim_remedy.h runs the rest of the seed. */
void sim_loss_check(struct sim *s);

#endif
