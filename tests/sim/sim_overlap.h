/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_overlap.h: overlapping faults. They come in bursts. Within a burst, each fault after the
 * first usually waits until some node is catching up, and an availability check may follow the
 * last one. sim_overlap.c draws the faults and sim_damage.c applies those that destroy data.
 */
#ifndef CAIRN_TESTS_SIM_SIM_OVERLAP_H
#define CAIRN_TESTS_SIM_SIM_OVERLAP_H

#include <stdio.h>

#include "replication/core/base.h"

enum sim_overlap_fault {
	OVERLAP_CRASH,
	OVERLAP_DISK_LOSS,
	OVERLAP_CORRUPTION,
	OVERLAP_LOST_TAIL,
	OVERLAP_FAULT_COUNT
};

/* The circumstances of a fault. Several can apply at the same time. */
enum sim_overlap_state {
	WHILE_ANY,
	WHILE_REJOINING, /* these five describe some other node */
	WHILE_DRAINED,
	WHILE_FULL,
	WHILE_DOWN,
	WHILE_DAMAGED,
	WHILE_ALL_DOWN,
	WHILE_FIVE_NODES,
	WHILE_WITNESS,
	WHILE_RAFT,
	WHILE_COUNT
};

/* clang-format off */
#define SIM_OVERLAPS(X)                                                                            \
	X(disks_read) X(discards_for_space) X(logs_set_aside) X(damaged_disks) X(damaged_starts)   \
	X(fatal_losses) X(withheld_losses) X(unnoticed_tails) X(needless_alarms) X(served)         \
	X(served_with_nodes_down) X(exempt_no_quorum) X(exempt_no_shard_quorum)                    \
	X(exempt_data_missing) X(exempt_unprovable) X(exempt_few_copies) X(unsafe_recoveries)      \
	X(salvages) X(worker_changes) X(laps) X(replays_by_read) X(final_restarts)                 \
	X(suspect_starts) X(resumes) X(exempt_awaiting_nodes)                                      \
	X(losses_alarmed) X(losses_restored) X(losses_kept) X(losses_alarmed_early)                \
	X(losses_unprovable) X(losses_inferred) X(exempt_evidence)                                 \
	X(polls_awaiting_shadow) X(upgrades) X(served_after_exemption) X(founding_overrides)       \
	X(remedy_served) X(remedy_rejoins) X(remedy_recoveries) X(remedy_backups)
/* clang-format on */

/* Counters of one seed, or their sums. */
struct sim_overlaps {
	uint64_t faults[OVERLAP_FAULT_COUNT][WHILE_COUNT];
#define SIM_OVERLAP(name) uint64_t name;
	SIM_OVERLAPS(SIM_OVERLAP)
#undef SIM_OVERLAP
};

/* The burst in progress. */
struct sim_burst {
	uint32_t faults_left;
	bool has_blackout;	  /* the next fault is a power failure with late nodes */
	uint8_t victim;		  /* of the blackout */
	uint64_t restarts_end_ns; /* it restarts repeatedly until then */
	uint64_t blackout_end_ns; /* the faults last until the first blackout is over */
	uint64_t wait_end_ns;	  /* the next fault waits for a rejoin until then */
};

struct script_event;
struct sim;

/* Draw the next fault. Returns when to be called again, or SIM_NEVER at the end of a burst. */
uint64_t sim_overlap_draw(struct sim *s);

/* Count a fault that hits the node now. */
void sim_overlap_count(struct sim *s, enum sim_overlap_fault fault, uint8_t node);

void sim_overlaps_add(struct sim_overlaps *sum, const struct sim_overlaps *more);
void sim_overlaps_print_faults(const struct sim_overlaps *counts, FILE *out);
void sim_overlaps_print_checks(const struct sim_overlaps *counts, FILE *out);

/* Test whether every fault occurred in every circumstance. Reports the gaps on stderr. */
bool sim_overlaps_complete(const struct sim_overlaps *counts);

/* Apply a disk_loss, bit_flip or lost_tail event, unless it must be withheld. */
void sim_damage_inject(struct sim *s, const struct script_event *e);

/* Test whether some disk has damage that its node has not met yet. */
bool sim_damage_is_latent(const struct sim *s);

/* Test whether plan.lossy_disks forbids a fault, because another node has silently lost writes. */
bool sim_damage_is_silent(struct sim *s, uint8_t node);

/*
 * Call before a node starts after a lost write, a misdirected write or bit rot. Clears `damaged` if
 * the node can start on that disk as it would in production. Otherwise it gets a new disk.
 */
void sim_damage_classify(struct sim *s, uint8_t node);

/* Test whether the node has lost state and has not yet restored it in this shard. */
bool sim_damage_is_pending(struct sim *s, uint8_t node, uint16_t shard);

/* Test whether the node runs, and lacks nothing that it has promised to the view service. */
bool sim_damage_has_views(const struct sim *s, uint8_t node);

/* Call after each poll iteration. Clears lost_state once the node participates fully again. */
void sim_damage_poll(struct sim *s, uint8_t node);

/* Replace a log of a stopped node with an empty one, and mark the disk as stale. */
void sim_damage_set_aside(struct sim *s, uint8_t node, uint16_t log);

/*
 * Do what a starting dataplane does if recovery reports a corrupt log (`rc` is -EBADMSG) or an
 * unreadable tail (`rc` is 0). Returns -ERESTART if the node must start again, and otherwise `rc`.
 */
int sim_damage_on_recovery(struct sim *s, uint8_t node, uint16_t log, int rc);

/*
 * Call when earlier damage costs a node its log. Another disk may have been lost meanwhile, so the
 * two together can leave no quorum. The operator's remedy must then restore the service.
 */
void sim_damage_takes_effect(struct sim *s, uint8_t node);

#endif
