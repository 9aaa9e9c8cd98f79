/* SPDX-License-Identifier: Apache-2.0 */
/* Combines the voters of a node's Raft shards into the set that it reports to the view service. */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_VOTER_SUMMARY_H
#define CAIRN_REPLICATION_MEMBERSHIP_VOTER_SUMMARY_H

#include "replication/raft/raft.h"

struct voter_summary {
	uint8_t all, any; /* bitmaps: nodes that vote in every shard, and in at least one */
	uint8_t fewest;	  /* the smallest number of voters in a shard */
};

#define VOTER_SUMMARY_EMPTY ((struct voter_summary) { .all = UINT8_MAX, .fewest = UINT8_MAX })

/* Summarises one shard. `voters` is 0 if they are unknown. */
static inline struct voter_summary voter_summary_of(uint8_t voters)
{
	return (struct voter_summary) { voters, voters, (uint8_t)raft_bits(voters) };
}

static inline void voter_summary_add(struct voter_summary *sum, struct voter_summary other)
{
	sum->all &= other.all;
	sum->any |= other.any;
	sum->fewest = (uint8_t)min_u32(sum->fewest, other.fewest);
}

/*
 * Returns the common voters. If every shard has a tiebreaker but not the same one, two tiebreakers
 * are included. That set tolerates as many failures as a shard, and each of its majorities contains
 * a majority of any shard that chose one of the two.
 */
static inline uint8_t voter_summary_report(struct voter_summary sum)
{
	uint32_t common = raft_bits(sum.all);
	uint8_t others = sum.any & (uint8_t)~sum.all;

	if (common == 0 || common % 2 != 0 || sum.fewest <= common)
		return sum.all;
	while (raft_bits(others) > 2)
		others &= others - 1;
	return sum.all | others;
}

#endif
