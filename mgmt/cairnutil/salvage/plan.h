/* SPDX-License-Identifier: Apache-2.0 */
/*
 * plan.h: decides how the survivors of a lost majority form a new cluster. Does no I/O.
 *
 * With Raft, each shard continues from the survivor with the most up-to-date log, compared by term
 * and then index. With Hermes, every member of the newest view has all data. The other survivors
 * catch up.
 *
 * Each node computes the plan from the same reports. The new cluster ID is derived from the
 * reports, so nodes with different plans cannot communicate.
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_SALVAGE_PLAN_H
#define CAIRN_MGMT_CAIRNUTIL_SALVAGE_PLAN_H

#include "replication/membership/membership.h"
#include "storage/superblock.h"

/* One shard on a stopped node. */
struct report_shard {
	bool seen;
	uint32_t sealed_term;  /* Raft: see raft/seal.c */
	bool copying;	       /* the replica is partial */
	uint32_t term;	       /* Raft: the highest term seen */
	uint32_t log_term;     /* Raft: the term of the last entry */
	uint64_t last;	       /* Raft: the last index; Hermes: the highest version */
	uint64_t version;      /* Raft: the highest version, which a snapshot can put above last */
	struct raft_conf conf; /* Raft: the newest configuration; no voters if unknown */
};

/* The state of a stopped node, as `cairnutil inspect` reports it. */
struct report {
	uint64_t cluster, disk_id, generation; /* of stream 0 */
	uint64_t before; /* cluster ID before the last unsafe recovery, or 0 */
	uint32_t incarnation;
	uint16_t shard_count;
	uint8_t node;
	uint8_t engine; /* enum membership_engine */
	bool witness;
	bool damaged; /* a live part of some log is corrupt */
	bool begun;   /* an unsafe recovery is in progress */
	bool joining; /* formatted to join */
	bool forgot;  /* the disk is stale, and the node has not caught up */
	bool agreed;  /* the log has a membership state; the next three fields are set */
	uint32_t state_term;
	uint64_t state_index;
	struct membership_state state;
	uint64_t view_last; /* highest index in the view service's log */
	uint32_t view_term;
	struct raft_conf conf; /* of the view service; no voters if unknown */
	struct report_shard shard[SHARDS_MAX];
};

struct plan {
	uint64_t cluster;	 /* the new cluster ID */
	uint8_t nodes;		 /* bitmap of the survivors */
	uint8_t voting;		 /* bitmap of the survivors whose disks are not stale */
	struct raft_conf conf;	 /* newest known configuration of the view service */
	bool shard_lacks_quorum; /* Raft: these nodes cannot elect a leader in some shard */
	uint64_t view_last;
	uint32_t view_term;
	struct membership_state state; /* the newest in any report */
	uint8_t newest[SHARDS_MAX];    /* Raft: the node from which the shard continues */
	uint32_t term[SHARDS_MAX];     /* Raft: the highest term in any report */
};

enum plan_verdict {
	PLAN_MADE,
	PLAN_FOREIGN,	     /* report `at` is from another cluster, or repeats a node */
	PLAN_HALF_RECOVERED, /* either report `at` or report 0 is from a recovered node */
	PLAN_WITNESS,	     /* report `at` is from a witness */
	PLAN_DAMAGED,	     /* report `at` is from a node with a damaged log */
	PLAN_IN_PROGRESS,    /* report `at` was made during a recovery */
	PLAN_EMPTY,	     /* report `at` is from a node without cluster data */
	PLAN_SPLIT_BRAIN,    /* report `at` is from a separate bootstrap */
	PLAN_REPLACED,	     /* report `at` is from a disk that was removed */
	PLAN_OUTDATED,	     /* no node is a member of the newest view */
	PLAN_PARTIAL_SHARD,  /* no node has a complete replica of shard `at` */
};

/* plan_new_id: the ID of the cluster that is recovered from this disk. */
uint64_t plan_new_id(uint64_t cluster, uint64_t disk_id);

/* plan_ends_before: whether log a is less up to date than log b. */
bool plan_ends_before(const struct report_shard *a, const struct report_shard *b);

/* plan_make: takes 1 to NODES_MAX reports in any order. The verdict explains *ret_at. */
enum plan_verdict plan_make(const struct report *reports, uint32_t count, struct plan *ret_plan,
			    uint32_t *ret_at);

/* plan_is_majority: whether the nodes have a quorum in every Raft group and need no recovery. */
bool plan_is_majority(const struct plan *plan);

#endif
