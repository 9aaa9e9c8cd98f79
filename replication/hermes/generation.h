/* SPDX-License-Identifier: Apache-2.0 */
/*
 * generation.h: detects a disk that has lost a delete whose tombstone no longer exists.
 *
 * Reconciliation (reconcile.h) merges the members' keys. It cannot distinguish a key that one disk
 * failed to create from a key that another disk failed to delete, unless the tombstone survives.
 * Each replica therefore logs a counter, its generation, under three rules:
 *
 * 1. A replica starts generation g + 1 only when the whole write set has logged g durably. Intact
 *    disks therefore differ by at most 1.
 * 2. A tombstone that became Valid in generation g is collected in generation g + 3 or later. Every
 *    replica logged the delete before generation g + 2.
 * 3. A replica that is 2 or more behind a peer has lost durable records. It retires and rejoins.
 *
 * Generations advance only after deletes and view changes.
 */
#ifndef CAIRN_REPLICATION_HERMES_GENERATION_H
#define CAIRN_REPLICATION_HERMES_GENERATION_H

#include "replication/core/replica_common.h"

#define GENERATION_UNKNOWN 0u /* during a join, or in a log that records no generation */
#define GENERATION_FIRST   1u
#define GENERATION_BITS	   40u
#define GENERATION_MAX	   ((1ull << GENERATION_BITS) - 1)

struct generation {
	uint64_t logged, durable;
	uint64_t persist_seq;	  /* of the record that is not durable yet; 0: none */
	uint64_t peer[NODES_MAX]; /* durable generations reported in this epoch */
	uint8_t heard;		  /* bitmap: peers that have sent a HELLO in this epoch */
	bool incomplete;	  /* the log holds an unfinished join */
	uint64_t due_ns;	  /* next call of generation_tick */

	/* A round advances by three generations. It covers tombstones of earlier periods. */
	uint8_t validated;	 /* ENTRY_* of all updates validated in the current period */
	uint32_t wanted_period;	 /* periods before this one have tombstones to cover */
	uint32_t covered_period; /* finished rounds cover the periods before this one */
	uint32_t round_period;	 /* covered_period once the current round ends */
	uint64_t round_end;	 /* the generation that ends it; 0: no round is running */
	uint64_t next_round_ns;
};

void generation_on_view(struct replica *r);
/* generation_on_period: a tombstone period has ended (tombstone.c). */
void generation_on_period(struct replica *r);
/* generation_on_report: from a HELLO of this epoch. May retire this replica. */
void generation_on_report(struct replica *r, uint8_t from, uint64_t generation);
void generation_tick(struct replica *r, struct actions *a);

/* generation_begin_join: logs that this disk is no longer a complete replica. */
void generation_begin_join(struct replica *r, struct actions *a);

/* generation_is_checked: every other member has reported, and none is too far ahead. */
bool generation_is_checked(const struct replica *r);

/* generation_covers: rule 2 allows collecting this Valid tombstone. */
bool generation_covers(const struct replica *r, const struct entry *e);

/*
 * generation_pack: the 56 bits that notes and checkpoints store. generation_unpack restores them
 * during recovery; 0 means that the generation is unknown.
 */
uint64_t generation_pack(const struct replica *r);
void generation_unpack(struct replica *r, uint64_t packed);

#endif
