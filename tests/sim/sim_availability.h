/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_availability.h: the AVAILABILITY invariant. When faults end, a connected majority whose disks
 * provably hold every acknowledged write serves without an operator.
 *
 * A check suspends the faults and the operator, heals the network and keeps some nodes down.
 * Client 0 then writes and reads a canary key in every shard. If the disks show an exemption
 * (sim_quorum.h), the absent nodes start, and the check ends only if one applies even then.
 */
#ifndef CAIRN_TESTS_SIM_SIM_AVAILABILITY_H
#define CAIRN_TESTS_SIM_SIM_AVAILABILITY_H

#include "dataplane/client/core/core.h"

#define SIM_CANARY_TAG	  (1ull << 35)
#define SIM_CANARY_PREFIX '!' /* no other key starts with it */

struct sim_availability {
	bool reads_only; /* fewer than copies_min nodes can store a write */
	bool active;
	bool was_exempt;   /* until the absent nodes were started */
	uint8_t absent;	   /* bitmap of the nodes that stay down */
	bool reading_last; /* a cluster that cannot recover is being read once more */
	uint64_t start_ns;
	uint64_t review_ns; /* when to read the disks next; SIM_NEVER: no review is pending */

	uint64_t canary_ns; /* when to send the next request; SIM_NEVER: none is due */
	bool in_flight;
	uint32_t step; /* 2 * shard for the write, one more for the read */
	uint8_t server;
	enum status status; /* of the last request */
};

struct sim;

void sim_availability_reset(struct sim *s);

/* Return those of the nodes that a check keeps down. They usually leave a quorum. */
uint8_t sim_availability_choose(struct sim *s, uint8_t absent);

/* Start a check. Those nodes of `absent` that are down now stay down until it ends. */
void sim_availability_start(struct sim *s, uint8_t absent);

/*
 * Test whether disk faults have destroyed more than the cluster can recover from. That is accepted
 * only with copies_min 1, s->at_risk or s->late_damage, or if a silent rollback has spread to
 * another disk (sim_loss_has_spread_to). All other faults are survivable.
 */
bool sim_availability_is_lost(struct sim *s);

/*
 * Call when the faults end. If the cluster turns out to be lost, clients try to read every key at
 * every node, and the seed then ends as abandoned.
 */
void sim_availability_faults_end(struct sim *s);

/* Read the disks and look for an exemption. Call at review_ns. */
void sim_availability_review(struct sim *s);

/* Client 0 submits the canary request if it is due, and reports its completion. */
void sim_availability_submit(struct sim *s);
void sim_availability_completed(struct sim *s, const struct client_completion *done);

#endif
