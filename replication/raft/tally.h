/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The responses to one round of pre-votes or votes, and the pure function that decides the round.
 * All sets are bitmaps of node IDs. docs/design/raft.md gives the reason for each rule.
 */
#ifndef CAIRN_REPLICATION_RAFT_TALLY_H
#define CAIRN_REPLICATION_RAFT_TALLY_H

#include "replication/raft/raft.h"

/* A candidate starts each round without responses. Its own vote is implied. */
struct raft_tally {
	uint8_t granted;   /* votes without RAFT_BLANK */
	uint8_t blank;	   /* votes with RAFT_BLANK */
	uint8_t suspect;   /* supporters whose disks may have lost writes (suspect.c) */
	uint8_t stale;	   /* suspects, the candidate included, known to have lost writes */
	uint8_t cold;	   /* supporters that have known no leader since they started */
	uint8_t pair;	   /* supporters whose only fellow voter, by their logs, is the candidate */
	uint8_t abstained; /* witnesses that can neither vote nor relay (suspect.c) */
};

/* In ascending order of support. The last two cases before RAFT_WON differ only for pre-votes. */
enum raft_verdict {
	RAFT_NO_QUORUM,
	RAFT_UNCOVERED,	    /* a quorum, but a missing voter may hold what a suspect disk lost */
	RAFT_WON_ALL_COLD,  /* a voter is missing: wait for it, then skip terms (cold_start.c) */
	RAFT_WON_SOME_COLD, /* a voter is missing: skip terms */
	RAFT_WON,
};

/*
 * Decides the round for the candidate whose bit is `self`. The candidate need not be a voter.
 * `flags` describes it with RAFT_SUSPECT, RAFT_COLD and, if its disk is stale, RAFT_OLD_COPY.
 */
enum raft_verdict raft_tally_decide(const struct raft_tally *t, const struct raft_conf *conf,
				    uint8_t self, uint8_t flags);

/* Whether every majority of the old and of the new voters includes one of the nodes. */
bool raft_tally_blocks(const struct raft_conf *conf, uint8_t nodes);

#endif
