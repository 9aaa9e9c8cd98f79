/* SPDX-License-Identifier: Apache-2.0 */
/*
 * plan.h: several nodes are left of a cluster that has lost its majority, and go on together. None
 * of them need be the newest in all: with engine raft each shard goes on from the node whose log is
 * the longest there, by term and then index, as Raft itself compares; the others copy it. With
 * engine hermes each member of the newest view has all; whoever was none copies.
 *
 * Each node comes to the plan by itself, from the same reports. The new cluster's id follows from
 * them, so nodes with different plans speak to each other no more than strangers do. Pure.
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_PLAN_H
#define CAIRN_MGMT_CAIRNUTIL_PLAN_H

#include "replication/membership/membership.h"
#include "storage/superblock.h"

/* What a stopped node has of one shard. */
struct report_shard {
	bool seen;
	bool copying;	       /* a copy of another's is not whole */
	uint32_t term;	       /* raft: newest there ever was */
	uint32_t log_term;     /* raft: of the last entry */
	uint64_t last;	       /* raft: index of the last entry; hermes: newest version */
	struct raft_conf conf; /* Raft: the newest configuration; no voters if unknown */
};

/* What a stopped node has (cairnutil inspect). */
struct report {
	uint64_t cluster, disk_id, generation; /* of its first log */
	uint64_t before; /* the id of its cluster before it was recovered by force; 0: never */
	uint32_t incarnation;
	uint16_t shard_count;
	uint8_t node;
	uint8_t engine; /* enum membership_engine */
	bool witness;
	bool damaged; /* a log, or a part of one that counts, cannot be read */
	bool begun;   /* unsafe recovery has changed it */
	bool joining; /* its log began empty, to be filled by others */
	bool forgot;  /* older copy, begun anew after damage, or cut short: not made up for */
	bool agreed;  /* the newest state of the view service that it has, by term and index: */
	uint32_t state_term;
	uint64_t state_index;
	struct membership_state state;
	uint64_t view_last; /* of the view service's log, as of shards */
	uint32_t view_term;
	struct raft_conf conf; /* the newest one in that log; no voters: not known */
	struct report_shard shard[SHARDS_MAX];
};

struct plan {
	uint64_t cluster;	 /* the new id */
	uint8_t nodes;		 /* bitmap: who goes on */
	uint8_t voting;		 /* bitmap: those of them whose votes count at once */
	struct raft_conf conf;	 /* who votes, as far as these nodes know */
	bool shard_lacks_quorum; /* Raft: these nodes cannot elect a leader in some shard */
	uint64_t view_last;
	uint32_t view_term;
	struct membership_state state; /* the newest there is */
	uint8_t newest[SHARDS_MAX];    /* raft: the node that the shard goes on from */
	uint32_t term[SHARDS_MAX];     /* raft: newest term that any of them has seen */
};

enum plan_verdict {
	PLAN_MADE,
	PLAN_STRANGER, /* report `at` is of another cluster than the first one, or of a node twice
			*/
	PLAN_BEHIND,   /* of report `at` and the first one only one was recovered by force */
	PLAN_WITNESS,  /* report `at` is that of a witness */
	PLAN_DAMAGED,  /* report `at` is of damaged logs */
	PLAN_LATE,     /* report `at` was made when recovery had begun */
	PLAN_EMPTY,    /* report `at` is of a node that has nothing of the cluster */
	PLAN_RIVAL,    /* report `at` is of another founding than one before it */
	PLAN_REPLACED, /* report `at` is of a disk that an operator has removed */
	PLAN_OUTDATED, /* none of them was a member of the newest view */
	PLAN_PARTLY,   /* none of them has shard `at` whole */
};

/* plan_new_id: of a cluster that begins anew from this disk. */
uint64_t plan_new_id(uint64_t cluster, uint64_t disk_id);

/* plan_ends_before: whether the log of a ends before that of b, as Raft compares them. */
bool plan_ends_before(const struct report_shard *a, const struct report_shard *b);

/* plan_make: from 1..NODES_MAX reports, in any order. ret_at: see the verdict. */
enum plan_verdict plan_make(const struct report *reports, uint32_t count, struct plan *ret_plan,
			    uint32_t *ret_at);

/* plan_is_majority: these nodes elect a leader by themselves: they need no recovery. */
bool plan_is_majority(const struct plan *plan);

#endif
