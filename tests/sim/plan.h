/* SPDX-License-Identifier: Apache-2.0 */
/*
 * plan.h: what one seed means. Swarm testing: every seed draws which faults exist at all, how
 * strong they are, how big the cluster and its tables are and what the clients do, so that many
 * runs lack a fault altogether and some have nothing but one.
 */
#ifndef CAIRN_TESTS_SIM_PLAN_H
#define CAIRN_TESTS_SIM_PLAN_H

#include <stdio.h>

#include "dataplane/worker.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_net.h"

#define SIM_CLUSTER	 0xca12ca12ca12ca12ull
#define SIM_SPILL_SLOTS	 8192u
#define SIM_DEVICE_BYTES (64ull << 20)
#define SIM_CLIENTS_MAX	 16u
#define SIM_KEYS_MAX	 16u
#define SIM_SLOTS_MAX	 8u /* operations one client has open at once */
#define SIM_OPS_MAX	 16384u
#define SIM_FINAL_OPS	 4000u /* of these are for the final phases */
#define SIM_KINDS	 6u    /* of operations: get, put, del, cas, incr, casv */

/* A fault that comes again and again: mean time between two, mean length. 0: never. */
struct plan_fault {
	uint64_t every_ns;
	uint64_t length_ns;
};

/* The scripted view authority (sim_authority.c), if service is off. Times are means, or exact. */
struct plan_views {
	uint64_t lease_ns;   /* of the node's clock, exactly */
	uint64_t renew_ns;   /* exactly */
	uint64_t margin_ns;  /* what the authority waits beyond a lease and its drift, exactly */
	uint64_t notice_ns;  /* until a crash is noticed */
	uint64_t install_ns; /* from a view's making to its installation, by node */
	uint64_t late_ns;    /* the same, when it is a late one */
	uint64_t return_ns;  /* from a restart to being a shadow; from joined to being a member */
	uint32_t late_ppm, skip_ppm;
	struct plan_fault exclude, demote;
};

/*
 * The production view service, if on: views and leases come from the nodes themselves. Nodes
 * 0..founders-1 begin; the rest is formatted to join and added by commands. Times: membership.h.
 */
struct plan_service {
	bool on;
	uint8_t engine; /* enum membership_engine */
	uint8_t founders;
	uint8_t witness; /* node + 1 of one that holds no data; 0: none */
	uint8_t copies_min;
	bool confirmed;	       /* reads rest on a majority's word, not on clocks */
	uint8_t virtual_nodes; /* bitmap of the virtual machines; `confirmed` implies all */
	uint64_t heartbeat_ns, election_ns, lease_ns, detect_ns, recover_ns, holddown_ns, slow_ns;
	uint64_t slow_floor_ns, stall_ns, idle_ns;
	uint64_t spawn_ns; /* a process that must restart is back after this */
	uint32_t slow_factor;
	uint32_t entries_max;	  /* engine raft: of a shard's log, in memory */
	uint32_t careless_ppm;	  /* new disks of founders that are formatted as on the first day */
	uint32_t move_ppm;	  /* crashes after which the node, or all, have other addresses */
	uint32_t down_notice_ppm; /* crashes that a supervisor sees, and tells the others of */
	uint32_t role_ppm;	  /* faults that look for a victim by what it is in the cluster */
	struct plan_fault command, flap, slow_node, old_copy, rollback;
};

/* Overlapping faults (sim_overlap.h). */
struct plan_overlap {
	struct plan_fault burst; /* length_ns is the mean outage of a crashed node */
	uint32_t drain_ppm, lost_tail_ppm, corruption_ppm, disk_loss_ppm; /* chances per fault */
};

/* Until they restart, the founders report the floor as their release. */
enum plan_upgrade {
	UPGRADE_NONE,
	UPGRADE_FROM_FLOOR,
	UPGRADE_WITHOUT_QUOTA, /* they report no capacity either, so the data can outgrow a node */
};

struct plan {
	uint64_t switches; /* that produced this plan; a trace does not keep them */
	uint8_t nodes;
	uint16_t shards, workers;
	uint64_t gather_ns;   /* the interval between rounds of updates, if pacing is forced */
	uint64_t poll_gap_ns; /* a worker's round takes this long: frames gather meanwhile */

	struct sim_net_faults net;
	struct plan_fault crash, partition, pause, disk_error, slow, clog, replay;
	struct plan_fault lost_write, misdirect, rot;
	struct plan_fault clock;
	struct plan_fault node_freeze, client_freeze; /* sim_freeze.h */
	uint32_t crash_all_ppm;	  /* of crashes: every node at once; as many hit two */
	uint32_t crash_busy_ppm;  /* of crashes: right when a write is in flight */
	uint32_t crash_step_ppm;  /* of crashes: between two frames or writes of one round */
	uint32_t crash_again_ppm; /* of crashes: the next one comes while the node starts */
	uint32_t stale_ppm;	  /* of pauses: the clock was read before, and is used after */
	uint64_t change_ns; /* if nobody has come or gone by then, somebody does; 0: never mind */
	uint32_t drift_ppm; /* clocks run at most this much faster or slower than time */
	bool wild_clocks;   /* but they do not keep to it, nor to anything */
	struct sim_disk_options disk;
	struct plan_views views;
	struct plan_service service;
	struct plan_overlap overlap;
	struct plan_fault unsafe_recovery, worker_change; /* sim_recovery.h, sim_workers.h */
	bool fatal_damage;   /* disk faults are injected even if the cluster cannot survive them */
	uint32_t power_ppm;  /* share of the crashes that stop the machine (sim_trust.h) */
	uint8_t upgrade;     /* enum plan_upgrade */
	bool lossy_disks;    /* [cluster] lossy_disks = 1 */
	bool keeps_damaged;  /* a node restarts on a disk that has lied, as it does in production */
	uint32_t attack_ppm; /* per frame; if not 0, the cluster authenticates (sim_adversary.h) */
	uint32_t
		audit_batches; /* log writes between two audits of a rejoining node; 0: no audits */
	bool calm_founding;    /* the faults start after the first view */
	bool final_check;      /* the faults end with a crash and an availability check */

	struct {
		uint8_t doubled; /* bitmap of the nodes with twice the capacity */
		uint8_t single;	 /* bitmap of the nodes that run all shards on one worker */
	} sizes;

	uint64_t log_bytes; /* of each worker's ring, in segments */
	uint32_t segment_bytes;
	struct worker_config worker; /* timers and sizes; addresses are filled by the node */

	uint32_t clients, keys, counters, slots; /* the first `counters` keys hold numbers */
	uint32_t ops;
	uint32_t weight[SIM_KINDS], weight_sum;
	uint32_t read_keys; /* so many of the last keys are only read */
	uint32_t hot_ppm;   /* operations on key 0, beyond its share */
	uint32_t value_bytes_max;
	uint32_t large_ppm; /* updates that write a value too large for a message */
	uint32_t large_bytes_max;
	bool splices;	    /* see sim_splice.h */
	uint32_t key_bytes; /* keys are made so long; 0: as short as may be */
	/* Keys that fill the logs (sim_ballast.h); the first `busy` are written `again` so often.
	 */
	uint32_t ballast, ballast_busy, ballast_again;
	uint32_t ballast_slots, ballast_burst; /* of each client; writes one after the other */
	uint32_t ballast_large_ppm, ballast_large_max;
	/* If not 0, key 0 is the hosted catalog, and one in this many keys is a snapshot chunk. */
	uint32_t chunk_stride, chunk_bytes_max;
	uint32_t hosted_bytes, hosted_budget; /* in that catalog */
	uint32_t spill_slowness;	      /* multiplies the latency of the spill files */
	bool spill_damage;		      /* half of the crashes damage a spill file instead */
	bool ballast_turns;	   /* half of them make way for the other half, again and again */
	uint64_t ballast_every_ns; /* from one burst to the next, when all have been written */
	uint64_t think_ns, timeout_ns, retransmit_ns;
	uint64_t volley_ns; /* clients start operations only at multiples of this time; 0: any time
			     */
	struct plan_fault surge; /* if set, clients start operations only during these periods */
	uint64_t failover_ns;	 /* a silent server is left after this; 0: never */
	uint32_t any_ppm;	 /* operations that another server may do */
	bool routes;		 /* clients spread those, and follow Raft leaders */
	bool merges;		 /* clients merge reads */
	uint32_t renew_ppm;	 /* completions after which an idle client gives way to a new one */
	uint32_t hasty_ppm;	 /* operations whose client gives up after about hasty_ns */
	uint64_t hasty_ns;
	uint32_t edits_ms; /* deadlines lie so far ahead, on average (sim_edits.h); 0: there are
			      none */
	uint64_t edits_think_ns;
	uint64_t
		txn_think_ns; /* between the operations of a slot of sim_txn.h; 0: there are none */
	uint32_t flood_ops;   /* in one burst of sim_flood.h */
	bool flood_batches;   /* more bursts, all of transactions for the sequencer */
	bool logs;	      /* sim_logs.h */
	uint64_t lease_tick_ns; /* of the expirers of sim_lease.h; 0: there are no leases */
	bool watches;		/* sim_feed.h */
	bool cuts;		/* sim_cuts.h; only without `watches` */
	bool sequenced;		/* most coordinators use the sequencer */
	bool no_transactions;	/* sim_txn.h runs only its single-key operations */
	uint64_t scan_ns;	/* between two scans of client 0; 0: it does none */
	uint64_t return_ns; /* one crash, after which the node must be back within this; 0: any */
	uint64_t safety_ns; /* the faulty phase ends here at the latest */
};

/* plan_profiles describes each of these. */
enum plan_profile {
	PROFILE_SWARM = 0,
	PROFILE_SCRIPTED,
	PROFILE_COMPACTION,
	PROFILE_BUSY,
	PROFILE_PRODUCTION,
	PROFILE_COUNT
};

extern const char *const plan_profiles[PROFILE_COUNT][2]; /* name, description */

/* What the user has decided. The seed decides the rest. */
struct plan_choice {
	enum plan_profile profile;
	uint32_t nodes;		/* 0: drawn */
	uint64_t with, without; /* sets of switches (plan_switches.h) that are forced on and off */
};

/* Return the set of the switches that a profile, or a disaster, can have on. */
uint64_t plan_profile_switches(enum plan_profile profile);
uint64_t plan_disaster_switches(void);

/* Draw the plan of a seed. */
void plan_draw(struct plan *plan, uint64_t seed, const struct plan_choice *choice);

/* Draw a plan that is about its end (sim_disaster.h). */
void plan_disaster(struct plan *plan, uint64_t seed, struct plan_choice choice);

/* The profiles behind plan_draw(). The last two modify a plan of the first. */
void plan_swarm(struct plan *plan, uint64_t seed, const struct plan_choice *choice);
void plan_compaction(struct plan *plan, uint64_t seed, struct plan_choice choice);
void plan_busy(struct plan *plan, uint64_t seed, struct plan_choice choice);

/* Set think_ns so that the operations last for most of safety_ns. */
void plan_spread_load(struct plan *plan);

/*
 * plan_log_holds: bytes of records that a log holds at most. From 85 % of that on all updates but
 * deletes get NO_SPACE, says the manual.
 */
uint64_t plan_log_holds(const struct plan *plan);

/*
 * plan_write: one line "plan NAME VALUE" for each field that is not zero. plan_set: sets one;
 * false: no such name, or too large. plan_valid: within the limits of the simulator's tables.
 */
void plan_write(const struct plan *plan, FILE *f);
bool plan_set(struct plan *plan, const char *name, uint64_t value);
bool plan_valid(const struct plan *plan);

#endif
