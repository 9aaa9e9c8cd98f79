/* SPDX-License-Identifier: Apache-2.0 */
/* The counters of a simulator run. */
#ifndef CAIRN_TESTS_SIM_SIM_TOTALS_H
#define CAIRN_TESTS_SIM_SIM_TOTALS_H

#include "tests/sim/sim_disaster.h"
#include "tests/sim/sim_failure.h"
#include "tests/sim/sim_level.h"
#include "tests/sim/sim_overlap.h"

/* What the seeds did to the cluster, summed: faults of frames, of links, of nodes, of disks. */
/* clang-format off */
#define SIM_FAULTS(X)                                                                              \
	X(lost) X(duplicated) X(spiked) X(corrupted) X(truncated) X(misdelivered) X(replayed)      \
	X(cut) X(clogged) X(partitions) X(slow_links) X(clogs) X(pauses) X(clocks) X(crashes)      \
	X(step_crashes) X(torn_writes) X(disk_errors) X(lost_writes) X(misdirected) X(rotted)      \
	X(refused_starts) X(careless) X(exclusions) X(demotions) X(recoveries) X(evictions)        \
	X(commands) X(slow_nodes) X(replacements) X(new_witnesses) X(down_notices) X(goodbyes)     \
	X(moves) X(abandoned) X(old_copies) X(attacks) X(key_changes) X(queued) X(tail_dropped)    \
	X(disk_stalls) X(frozen_nodes) X(frozen_clients)
/* clang-format on */

/* Every member, also of the nested structures, is a 64-bit counter. */
struct sim_totals {
	uint64_t seeds, events, ops, unknown, violations, digest;
	uint64_t level_seeds[LEVEL_COUNT], level_violations[LEVEL_COUNT];
	uint64_t failures[FAILURE_COUNT];
	uint64_t views, leases, promotions, agreed, elections;
	uint64_t scans, scanned; /* scanned: keys in them that could not be missing */
	uint64_t edits;		 /* operations on keys with deadlines */
	uint64_t large;		 /* large values written and read */
	uint64_t splices;	 /* large values that a node built from their predecessor */
	uint64_t merged;	 /* reads that were answered as part of a merge */
	uint64_t full;		 /* updates refused for want of room, in seeds with ballast */
	uint64_t undecided;	 /* keys with too many updates of unknown outcome to be judged */
	uint64_t combined;	 /* requests that committed as part of another request's update */
	uint64_t unchanged;	 /* seeds in which nobody came or went, and nobody asked for it */
	uint64_t txn_commits, txn_snapshots, txn_resolved, sequenced, watch_events, watch_snapshots;
	uint64_t cuts, spill_transfers, spill_failures;
	uint64_t log_records, log_takeovers, log_snapshots;
	uint64_t lock_holders, leases_expired, flood_ops, wide_batches;
	uint64_t ballast_ops, witnesses, late_nodes, bundles, trains, virtual_ns;
	uint64_t planted; /* differences that replica verification has found */
#define SIM_FAULT(name) uint64_t name;
	SIM_FAULTS(SIM_FAULT)
#undef SIM_FAULT
	struct sim_disasters disasters;
	struct sim_overlaps overlaps;
};

#endif
