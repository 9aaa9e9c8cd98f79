/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_survivor.h: what `cairnutil inspect` and `cairnutil recover --unsafe` do to the logs of a
 * simulated node, by the code that they use, up to a power cut at any write. Knows disks only.
 */
#ifndef CAIRN_TESTS_SIM_SIM_SURVIVOR_H
#define CAIRN_TESTS_SIM_SIM_SURVIVOR_H

#include "replication/membership/membership.h"
#include "storage/superblock.h"
#include "tests/sim/sim_disk.h"

/* The logs of a node, stream 0 first. */
struct sim_logs {
	struct blockdev *disk[WORKERS_MAX];
	uint16_t count;
};

/* The write at which the power goes: the n-th one to a log; n 0: none. */
struct sim_cut {
	uint16_t log;
	uint32_t n;
};

enum sim_recovery {
	SIM_RECOVERY_DONE,    /* finished, now or before */
	SIM_RECOVERY_CUT,     /* by the power, or its writes failed */
	SIM_RECOVERY_REFUSED, /* the tool refuses: nothing was changed */
};

/*
 * sim_survivors_plan: reports on these nodes, and what follows from them; for sim_survivor_recover.
 * false: the tool refuses.
 */
bool sim_survivors_plan(const struct sim_logs *logs, uint32_t count);

/*
 * sim_survivor_recover: one attempt; together: by the plan made last, or alone. Whatever it says,
 * no disk has anything in flight. cluster: what the configuration says; then the new id, unless
 * refused.
 */
enum sim_recovery sim_survivor_recover(const struct sim_logs *logs, bool together,
				       const struct sim_cut *cut, uint64_t *cluster);

/* Test whether sim_survivor_recover() would start a new recovery of these logs. */
bool sim_survivor_accepts(const struct sim_logs *logs, bool together);

struct sim_salvage {
	const struct sim_logs *sources;
	uint32_t source_count;
	const struct membership_state *initial; /* the membership at bootstrap */
	uint64_t log_bytes;			/* the configured size of a log */
	const struct worker_config *tables;
	bool accepts_loss;			/* keys may be missing or outdated */
	const struct sim_disk_options *options; /* of the new disks */
};

/*
 * Run `cairnutil recover --unsafe --salvage` and replace the logs of `own` with the result. Returns
 * false, and changes nothing, if the tool refuses or reports that a key may be missing or outdated.
 * Keys whose Raft entries it has executed again are accepted, so the checks cover those results.
 */
bool sim_survivor_salvage(const struct sim_logs *own, const struct sim_salvage *job,
			  uint64_t *ret_cluster);

struct sim_log_end {
	uint64_t index;
	uint32_t term;
	struct raft_conf conf;
};

/*
 * Read the logs as unsafe recovery would after a power failure now, without disturbing the node.
 * `ends` receives the view service's group and then the shards. Returns false if the tool refuses.
 */
bool sim_survivor_log_ends(const struct sim_logs *logs, struct sim_log_end *ends, uint32_t count);

/* Return the membership state that the last recovery or salvage wrote. */
const struct membership_state *sim_survivor_state(void);

/* sim_survivor_owns: as the node's start looks at each log. false: it does not start with it. */
bool sim_survivor_owns(const struct superblock *sb, uint16_t log);

#endif
