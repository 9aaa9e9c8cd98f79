/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_quorum.h: the limits of what a protocol can survive, derived from the disks' contents. Every
 * exemption from the fault model and from the AVAILABILITY invariant is decided here. The caller
 * must have read all disks (sim_image_read_all). Sets of nodes are bitmaps.
 */
#ifndef CAIRN_TESTS_SIM_SIM_QUORUM_H
#define CAIRN_TESTS_SIM_SIM_QUORUM_H

#include "tests/sim/sim_image.h"

/* Why a set of nodes need not serve. */
enum sim_exemption {
	EXEMPT_NONE,
	EXEMPT_NO_QUORUM,	/* it is no majority, or one avoids its intact disks */
	EXEMPT_NO_SHARD_QUORUM, /* the same, for the voters of a Raft shard */
	EXEMPT_DATA_MISSING,	/* an acknowledged write is on none of its intact disks */
	EXEMPT_UNPROVABLE,	/* the absent nodes could have acknowledged writes without it */
	EXEMPT_FEW_COPIES,	/* fewer than copies_min of its nodes may store a write */
};

const char *sim_exemption_text(enum sim_exemption exemption);

/* Return the first exemption that applies when only `nodes` are running. */
enum sim_exemption sim_quorum_exemption(const struct sim *s, uint8_t nodes);

/* Test whether `nodes` could still elect a leader if the view service's learners became voters. */
bool sim_quorum_survives_promotion(const struct sim *s, uint8_t nodes);

/* Test whether `nodes` include an intact member of every Hermes view that may yet be committed. */
bool sim_quorum_survives_next_view(const struct sim *s, uint8_t nodes);

/* Raise the seed's level if the other intact disks are no majority. Reads the disks itself. */
void sim_quorum_note_damage(struct sim *s, uint8_t node);

/* Return the data nodes whose disks have lost nothing. */
uint8_t sim_quorum_intact_data_nodes(const struct sim *s);

/* Test whether the disks of `nodes`, which must be intact, hold every committed write and view. */
bool sim_quorum_is_complete(const struct sim *s, uint8_t nodes);

/*
 * Test whether the cluster can survive that a disk silently went back from `before` to its present
 * contents. That requires every majority to include a disk that still has what was lost.
 */
bool sim_quorum_survives_rollback(const struct sim *s, uint8_t node,
				  const struct sim_image *before);

/* Count the keys whose newest acknowledged write is on no disk of `nodes`. */
uint32_t sim_quorum_missing_keys(const struct sim *s, uint8_t nodes);

/*
 * Test whether a disk holds a pending Hermes view in which this node alone acknowledges writes. If
 * that view commits, the other disks no longer count as replicas.
 */
bool sim_quorum_may_be_sole_member(const struct sim *s, uint8_t node);

#endif
