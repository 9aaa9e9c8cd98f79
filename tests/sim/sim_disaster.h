/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A disaster that follows a successful seed. Nodes stop one after another while clients write.
 * Disks are lost, and machines are reformatted in every way that an operator could choose. Some
 * survivors get an unsafe recovery, which may be interrupted at any write. Then all start in any
 * order, under link and power failures. sim_disaster.c lists the properties.
 *
 * Several clusters may result, so all other checks are disabled. A *machine* is the former node of
 * that ID, whose current disk may belong to another node ID or cluster.
 */
#ifndef CAIRN_TESTS_SIM_SIM_DISASTER_H
#define CAIRN_TESTS_SIM_SIM_DISASTER_H

#include "replication/membership/membership.h"
#include "storage/superblock.h"
#include "tests/sim/rng.h"
#include "tests/sim/sim_failure.h"

struct sim;

/* Totals of the faults and outcomes, for reports and for tests that require a minimum. */
/* clang-format off */
#define SIM_DISASTERS(X)                                                                           \
	X(disasters) X(fell_before) X(stale_disks) X(all_at_once) X(disks_lost) X(good_formatted)  \
	X(to_found) X(to_join) X(other_cluster) X(other_number) X(living_number) X(other_engine)   \
	X(found_apart) X(formatted_twice) X(late_machines) X(old_disks_back) X(restarts)           \
	X(links_cut) X(power_cuts) X(unsafe) X(unsafe_together) X(unsafe_cut) X(unsafe_repeated)   \
	X(unsafe_left_half) X(unsafe_refused) X(starts_refused) X(reads) X(writes)                 \
	X(new_clusters) X(answers_of_new_disks) X(apart) X(majority_served) X(recovered_served)    \
	X(no_majority)
/* clang-format on */

struct sim_disasters {
#define SIM_DISASTER(name) uint64_t name;
	SIM_DISASTERS(SIM_DISASTER)
#undef SIM_DISASTER
};

static inline void sim_disasters_add(struct sim_disasters *to, const struct sim_disasters *from)
{
#define SIM_DISASTER(name) to->name += from->name;
	SIM_DISASTERS(SIM_DISASTER)
#undef SIM_DISASTER
}

/* The cluster from which a response comes. */
enum sim_line {
	SIM_LINE_OLD,	    /* the original cluster */
	SIM_LINE_RECOVERED, /* the result of unsafe recovery */
	SIM_LINE_COUNT,
	SIM_LINE_NEW = SIM_LINE_COUNT, /* disks without the original data */
};

struct sim_machine {
	bool has_old;		       /* it has its original disk */
	bool is_kept;		       /* that disk is removed but intact */
	bool is_off;		       /* kept off because others were recovered */
	bool recovers;		       /* it gets an unsafe recovery */
	bool left_half;		       /* which is currently interrupted */
	uint32_t again;		       /* remaining restarts */
	uint64_t act_ns;	       /* time of the next disk change or recovery attempt */
	struct membership_state first; /* for a bootstrap */
};

struct sim_disaster {
	struct rng rng;
	uint64_t spread_ns;    /* in which machines start */
	uint64_t new_id;       /* cluster ID for a separate new cluster */
	uint64_t recovered_id; /* 0: there was no unsafe recovery */
	bool together;
	bool first_day; /* machines are formatted as initial members */
	uint32_t old_disk[NODES_MAX];
	uint64_t cut_ns;  /* when the links are restored */
	bool has_founded; /* machines with the old id, without the old data */
	uint64_t view_last;
	struct raft_conf conf;
	struct membership_state last; /* the newest agreed one that any node knows */
	struct sim_machine machine[NODES_MAX];
};

/* sim_disaster runs the whole scenario. sim_disaster_line needs a running machine. */
void sim_disaster(struct sim *s);
enum sim_line sim_disaster_line(struct sim *s, uint8_t machine);
/* Reports that the machine has learned of a new state. */
void sim_disaster_state(struct sim *s, uint8_t machine, const struct membership_state *state);
void sim_disaster_fail(struct sim *s, enum sim_failure failure, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* sim_machine.c: disks, starts and stops. _turn runs due events; _owns is the startup check. */
void sim_machines_begin(struct sim_disaster *d); /* sets the disaster for _turn */
void sim_machine_stop(struct sim *s, uint8_t machine);
void sim_machine_start(struct sim *s, uint8_t machine);
void sim_machine_format(struct sim *s, struct sim_disaster *d, uint8_t machine);
void sim_machine_shelve(struct sim *s, struct sim_disaster *d, uint8_t machine);
void sim_machine_recover(struct sim *s, struct sim_disaster *d);
void sim_machines_schedule(struct sim *s, struct sim_disaster *d);
void sim_machines_turn(struct sim *s);
void sim_machines_mend(struct sim *s); /* restarts all machines, and ends the faults */
int sim_machine_owns(struct sim *s, uint8_t machine, uint16_t log, const struct superblock *sb);

/*
 * sim_asker.c: one client per machine reads and writes there. `floor` is the oldest version that a
 * response may have. `kept` is the newest acknowledged version that does not exceed the given one.
 */
void sim_askers_start(struct sim *s);
void sim_asker_reset(struct sim *s, uint8_t machine); /* has started */
void sim_asker_turn(struct sim *s, uint32_t client);
void sim_askers_rest(struct sim *s, bool rest);
void sim_asker_floor(enum sim_line line, uint32_t key, struct op_ts ts);
struct op_ts sim_asker_kept(uint32_t key, struct op_ts held);
void sim_askers_count(struct sim *s); /* from now on: */
bool sim_askers_content(const struct sim *s, enum sim_line line, bool writes);

#endif
