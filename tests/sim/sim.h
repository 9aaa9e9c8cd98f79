/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim.h: a whole cluster in one thread and virtual time. Nodes are the production worker, store,
 * log, protocol and frames over two simulated seams (sim_net, sim_disk); clients are the production
 * client core. Everything that happens comes from the seed. The event loop is sim_run (sim.c);
 * nodes, clients, faults and checks are in the sources named below.
 */
#ifndef CAIRN_TESTS_SIM_SIM_H
#define CAIRN_TESTS_SIM_SIM_H

#include <setjmp.h>
#include <stdio.h>

#include "dataplane/client/core/bundler.h"
#include "dataplane/client/core/client_scan.h"
#include "dataplane/worker.h"
#include "perf/check/check.h"
#include "tests/sim/plan.h"
#include "tests/sim/script.h"
#include "tests/sim/sim_authority.h"
#include "tests/sim/sim_availability.h"
#include "tests/sim/sim_ballast.h"
#include "tests/sim/sim_disaster.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_durability.h"
#include "tests/sim/sim_edits.h"
#include "tests/sim/sim_failover.h"
#include "tests/sim/sim_fault.h"
#include "tests/sim/sim_flood.h"
#include "tests/sim/sim_freeze.h"
#include "tests/sim/sim_image.h"
#include "tests/sim/sim_lap.h"
#include "tests/sim/sim_large.h"
#include "tests/sim/sim_lease.h"
#include "tests/sim/sim_logs.h"
#include "tests/sim/sim_loss.h"
#include "tests/sim/sim_move.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/sim_outage.h"
#include "tests/sim/sim_overlap.h"
#include "tests/sim/sim_probe.h"
#include "tests/sim/sim_quota.h"
#include "tests/sim/sim_raft.h"
#include "tests/sim/sim_range.h"
#include "tests/sim/sim_recovery.h"
#include "tests/sim/sim_remedy.h"
#include "tests/sim/sim_restart.h"
#include "tests/sim/sim_rollback.h"
#include "tests/sim/sim_service.h"
#include "tests/sim/sim_space.h"
#include "tests/sim/sim_splice.h"
#include "tests/sim/sim_stores.h"
#include "tests/sim/sim_totals.h"
#include "tests/sim/sim_txn.h"
#include "tests/sim/sim_watch.h"
#include "tests/sim/sim_workers.h"

#define SIM_NODES_MAX	NODES_MAX
#define SIM_KEY_TEXT	KEY_BYTES_MAX
#define SIM_NEVER	UINT64_MAX
#define SIM_NONE	UINT32_MAX
#define SIM_SHOWN_MAX	65536u
#define SIM_CLIENT_PORT 9000u /* UDP port of client 0 */

/* One polling thread of a node. */
struct sim_worker {
	struct worker *worker;
	struct blockdev *disk;
	struct blockdev *spill_disk; /* created on first use */
	struct worker_stats stats;
	void *mem;
	uint64_t mem_bytes;
	uint64_t due_ns, polled_ns;
	uint32_t verified_segment;    /* the open segment at the last sim_retention_check */
	uint32_t sampled;	      /* entries that sim_stores_sample has checked */
	uint32_t polls_with_space;    /* sim_quota.c: consecutive polls below the quota */
	uint64_t short_ns, census_ns; /* sim_space.c: start of a shortage, and its last check */
};

/*
 * A node's own clock: rate_ppm parts per million of the true one, since base_ns (true time). It
 * stands still while base_ns is in the future.
 */
struct sim_clock {
	const uint64_t *true_ns;
	uint64_t base_ns, local_ns;
	uint32_t rate_ppm;
	uint64_t lag_ns; /* reading it in the middle of a round shows this much more */
};

/*
 * The node's other clock, which a time service slews: up to a tenth off, at a rate that changes
 * again and again. Nothing that is promised may be counted in it.
 */
struct sim_slewed {
	struct sim_clock clock;
	struct rng rng;
	uint64_t turn_ns; /* true time: then another rate */
};

struct sim_node {
	struct sim *sim;
	bool up;
	bool has_bad_spill; /* reads of its spill files return damaged data */
	uint16_t port;
	struct sim_clock clock;
	struct sim_slewed slewed;
	uint64_t ready_ns;	  /* recovery ends: not polled before */
	uint64_t paused_ns;	  /* not polled before */
	uint64_t stale_ns;	  /* 0, or: the clock was read then, and nothing done since */
	uint64_t outage_ns, tear; /* of the next crash: how long, and what tears */
	uint32_t tried_incarnation;
	bool damaged;	 /* its disk holds something wrong; until it is formatted */
	bool corrupt;	 /* a bit of a log was flipped, and the node has not started since */
	bool suspect;	 /* sim_trust.h */
	bool lost_state; /* it lost a log or its tail, and has not recovered yet */
	bool recovered;	 /* an unsafe recovery wrote its logs, and it has not started since */
	bool blank;	 /* formatted since it was a member last */
	/* Its processes (membership/identity.c), and an older copy of its disks (sim_copy.c). */
	uint32_t life, previous_life, lives;
	bool forgot; /* its superblock says so; told: its process was, and it will */
	bool told;
	uint64_t copy_ns; /* the copy taken is put back then; SIM_NEVER: there is none */
	uint64_t copy_mark;
	uint32_t copy_disk;
	uint32_t copy_lives[NODES_MAX]; /* of each node when it was put back */
	bool copy_reboot;
	bool old, noticed;	/* it was, and the node is not whole yet; it knows */
	uint8_t damaged_starts; /* with the damage, unnoticed */
	uint64_t clock_end_ns;	/* its clock runs right again */
	uint32_t rate_ppm;	/* of its clock when nothing is wrong with it */
	uint64_t restart_ns;	/* when down: comes back then */
	uint64_t disk_error_ns; /* the failed disk is replaced (the process restarts) then */
	uint32_t incarnation;
	/* With the view service. */
	uint64_t cluster; /* what its disk was formatted for: id, number, engine */
	uint8_t number, engine;
	const struct membership_state *first; /* founds with this; NULL: as all did */
	bool joining;			      /* its disk was formatted to join */
	bool witness;			      /* its disk was formatted for a witness */
	bool careless;	/* it replaces a founder's, and was formatted to found */
	bool retired;	/* wants to end, and to begin anew above floor */
	uint32_t floor; /* of its next incarnation */
	uint32_t disks; /* it has had before this one */
	struct view_board *board;
	struct confirm_board confirm;
	struct space_share space[SIM_QUEUES_MAX];
	struct control_region *control;
	struct sim_worker worker[SIM_QUEUES_MAX];
	uint64_t hash[SIM_KEYS_MAX];	 /* of the keys, under this incarnation's seed */
	struct op_ts seen[SIM_KEYS_MAX]; /* newest timestamp seen (H-MONO) */
	uint64_t resets[SHARDS_MAX];	 /* counted by its replicas when last looked at */
	uint32_t member_epoch;		 /* newest view it was seen to be a member of */
	/* Engine raft: by copy, until; the newest version of each key it must have; applied to. */
	uint64_t copied[SHARDS_MAX], copied_index[SHARDS_MAX];
	uint64_t due[SIM_KEYS_MAX], due_index[SHARDS_MAX];
	struct sim_durability durability;
};

struct sim_key {
	uint8_t text[SIM_KEY_TEXT];
	uint32_t bytes;
	uint16_t shard;
	struct op_ts acked;	/* newest version any client was told is committed */
	struct op_ts committed; /* newest version that is, whoever knows */
	struct op_ts deleted;	/* newest delete, committed or not */
	uint32_t open_updates;	/* updates of it that ended UNKNOWN or EVICTED */
};

/* A value a client has seen, if it was not too long to remember. */
#define SIM_VALUE_KEPT 64u

struct sim_value {
	uint32_t bytes;
	uint8_t data[SIM_VALUE_KEPT];
};

struct sim_client {
	struct client_core *core;
	struct client_bundler bundler;
	void *mem;
	uint64_t mem_bytes;
	uint16_t port;
	struct frame_addr addr;
	uint64_t due_ns;
	uint64_t began_ns;		    /* the program that it is now; see sim_renew.c */
	uint64_t slot_ns[SIM_SLOTS_MAX];    /* next operation of the slot; SIM_NEVER: one is open */
	uint32_t slot_final[SIM_SLOTS_MAX]; /* final operation it works on, or SIM_NONE */
	struct op_ts known[SIM_KEYS_MAX];   /* version it heard of last, for CAS; {0,0}: absent */
	struct sim_value value[SIM_KEYS_MAX]; /* likewise, for CASV */
};

/* What the history line of an operation needs beyond struct check_op. */
struct sim_op {
	uint8_t client, slot, server;
	bool any;	     /* another server will do */
	uint64_t timeout_ns; /* 0: the plan's */
	int64_t delta;
	uint32_t value_bytes;	   /* PUT, CAS, CASV: written; GET: read */
	uint32_t crc;		   /* of a large value written */
	struct op_ts floor;	   /* acknowledged before it began (H-READ-VALID) */
	struct sim_value expected; /* CASV */
};

/*
 * sim_renew.c: with a completion; lives of the members when a request is first sent; when a node
 * says EVICTED, whose life then was `life`.
 */
#define SIM_RENEWALS_KEPT 64u
void sim_renew_client(struct sim *s, uint32_t client);
void sim_renew_note(struct sim *s, uint32_t lives[NODES_MAX]);
void sim_renew_evicted(struct sim *s, uint8_t node, uint32_t client, uint32_t key,
		       uint64_t first_ns, uint32_t life);

/*
 * When the client first tried to send the request that is now on the wire. An authenticated client
 * drops its frames while it has no channel, which neither side can distinguish from packet loss.
 */
uint64_t sim_first_attempt_ns(const struct sim *s, uint32_t client, uint16_t shard, uint64_t id);

/* sim_return.c: now and then, in seeds whose plan has a return_ns. */
void sim_return_look(struct sim *s);

/* What client 0 lists (sim_scan.c). Bitmaps are of keys. */
#define SIM_SCAN_TAG (1ull << 32) /* no operation of the load has it */

struct sim_scan {
	struct client_scan walk;
	struct sim_range range; /* replaces the walk while it is running */
	bool running;
	uint8_t server;	 /* that answered last */
	uint64_t due_ns; /* next question, or scan; SIM_NEVER: one is open, or there are no more */
	uint64_t begun_ns;
	uint32_t count, questions;
	uint32_t there;	 /* when it began */
	uint32_t maybe;	 /* likewise: a delete was seen that nobody had agreed on */
	uint32_t listed; /* so far */
	uint32_t unsure; /* to be asked for */
	uint64_t sure;	 /* of all scans: keys that could not be missing */
};

enum sim_phase {
	PHASE_FAULTS = 0, /* faults and load */
	PHASE_DRAIN,	  /* everything healed: open operations end */
	PHASE_READ,	  /* every key at every node */
	PHASE_WRITE,	  /* every key once */
	PHASE_READ_AGAIN,
	PHASE_QUIET, /* nothing open at any node */
	PHASE_DONE,
};

struct sim {
	/* Options. */
	FILE *trace, *history;
	bool trace_all; /* the trace includes frames and client operations */
	bool no_audits;
	struct plan_choice choice;
	struct script *record;	       /* what is drawn goes in here, or NULL */
	struct script *follow;	       /* nothing is drawn, this is done instead, or NULL */
	struct sim_failover *failover; /* the one fault of this run, or NULL */
	bool ends_badly;	       /* with a disaster */

	uint64_t seed;
	struct plan plan;
	struct rng fault_rng, load_rng, disk_rng;
	uint64_t now_ns;
	uint64_t events, digest;
	struct sim_net *net;
	struct sim_node node[SIM_NODES_MAX];
	struct sim_client client[SIM_CLIENTS_MAX];
	struct sim_key key[SIM_KEYS_MAX];
	uint8_t *scratch; /* BLOCK_BYTES, aligned */
	uint8_t *large;	  /* SIM_LARGE_MAX for each slot of each client */

	enum sim_phase phase;
	uint64_t phase_end_ns;			      /* not over by then: stuck */
	uint32_t final_count, final_next, final_done; /* operations of this phase */

	uint64_t talked_ns; /* a node last told another more than HELLO */
	uint64_t fault_due_ns, view_due_ns;
	uint64_t fill_end_ns; /* no faults before that, or before all is written (sim_ballast.h) */
	uint64_t change_ns;   /* when to see to it that somebody comes or goes */
	uint64_t fault_ns[FAULT_COUNT]; /* next ones */
	struct script_event flap;	/* cut again and again; so many times yet */
	uint32_t flaps;
	uint64_t injected[SCRIPT_KIND_COUNT];
	uint64_t copies, planted;
	struct sim_freeze freeze[SIM_NODES_MAX + SIM_CLIENTS_MAX]; /* by port */
	uint64_t frozen_nodes, frozen_clients;
	bool clock_has_raced; /* a clock has run too fast, which shortens every timer and TTL */
	struct sim_rollback rollback;
	uint64_t crashes, step_crashes, torn_writes, refused_starts, careless;
	struct sim_authority authority;
	struct sim_service service;
	struct sim_move move;
	struct sim_scan scan;
	struct sim_rafts *rafts;
	struct sim_acked *acked;
	struct sim_images *images;
	struct sim_availability availability;
	struct sim_probe probe;
	struct sim_outage outage;
	struct sim_restart restart;
	struct sim_lap lap;
	struct sim_quota quota;
	uint16_t old_workers; /* while the nodes start with a new worker count; otherwise 0 */
	struct blockdev *spare_disk[SIM_QUEUES_MAX];
	uint64_t disturbed_ns; /* end of the last fault of a link, a disk, a clock or a process */
	bool at_risk;	       /* disk faults may have destroyed more than the cluster survives */
	bool late_damage;      /* old bad blocks have done so; this excuses only a lost quorum */
	enum sim_level level;
	struct sim_remedy remedy;
	struct sim_burst burst;
	struct sim_loss loss;
	struct sim_overlaps overlaps;
	jmp_buf step;  /* where a node lands that crashes in the middle of a round */
	bool stepping; /* stepping_node is in the middle of a round */
	uint8_t stepping_node;

	uint32_t op_count, ops_open, ops_unknown, ops_large, ops_merged;
	uint64_t renewed_ns[SIM_RENEWALS_KEPT];
	uint32_t renewals;
	struct sim_txn *txn;
	struct sim_lease *lease;
	struct sim_flood *flood;
	struct sim_logs *logs;
	struct sim_edits *edits;
	uint32_t edits_ops;
	struct sim_ballast *ballast;
	uint64_t spill_transfers, spill_failures;
	struct sim_splices *splices;
	uint64_t splices_applied;
	uint32_t ballast_ops, ballast_refused;	    /* for want of room */
	uint64_t undecided, combined, wide_batches; /* as in sim_totals */
	struct check_op op[SIM_OPS_MAX];
	/* Engine raft: every version that a store showed, as a read of it that ended then. */
	uint32_t shown_count;
	struct check_op shown[SIM_SHOWN_MAX];
	struct sim_op op_more[SIM_OPS_MAX];
	struct sim_watch *watch;
	uint64_t verify_turn, verify_at; /* events */

	bool returned;	  /* the node that was away is back (sim_return.c) */
	bool abandoned;	  /* every copy was destroyed: ends early */
	bool is_disaster; /* nothing else is judged any more */
	struct sim_disasters disasters;
	bool violated;
	enum sim_failure failure;
	char violation[1536];
	jmp_buf escape; /* where a failed must() of the production code lands */
};

/* sim_create: allocates; NULL when out of memory. sim_destroy frees all of it. */
struct sim *sim_create(void);
void sim_destroy(struct sim *s);

/* Run one seed, or s->follow if it is set, and add to *totals. Returns false after a violation. */
bool sim_run(struct sim *s, uint64_t seed, struct sim_totals *totals);

/* Ends the run. Only its first violation is kept. */
void sim_fail(struct sim *s, enum sim_failure failure, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

#define sim_violation(s, ...) sim_fail(s, FAILURE_WRONG_ANSWER, __VA_ARGS__)

/* sim_event: counts something that happened and folds it into the digest. */
static inline void sim_event(struct sim *s, uint64_t what)
{
	s->events++;
	s->digest = rng_mix(s->digest ^ (s->now_ns * 0x9e3779b97f4a7c15ull)) + what;
}

/* sim_is_aside: a key beside those of the load: what happens to it is judged in the end. */
static inline bool sim_is_aside(const struct sim *s, const uint8_t *key, uint32_t key_bytes)
{
	return sim_ballast_is(s, key, key_bytes) || sim_edits_is(s, key, key_bytes) ||
	       lock_is_record(key, key_bytes) || sim_logs_is(key, key_bytes) ||
	       sim_lease_is_key(key, key_bytes) || hidden_match(key, key_bytes, HIDDEN_CUTS) ||
	       (key_bytes != 0 && (key[0] == SIM_CANARY_PREFIX || key[0] == TXN_LOAD_PREFIX ||
				   key[0] == SIM_FLOOD_PREFIX));
}

static inline uint8_t sim_bit(uint8_t node)
{
	return (uint8_t)(1u << node);
}

static inline bool sim_overlap_is_on(const struct sim *s)
{
	return s->plan.overlap.burst.every_ns != 0;
}

/* sim_node.c */
/* Returns the release that the node reports (plan.upgrade). */
uint8_t sim_node_release(const struct sim *s, uint8_t node);
struct worker_config sim_node_config(const struct sim *s, uint8_t node, uint16_t worker);
/* Initialise w->worker from w->disk. Returns the result of worker_recover(). */
int sim_worker_recover(const struct sim *s, struct sim_worker *w, struct worker_config *config,
		       const struct superblock *sb, struct netdev *net);
void sim_node_format(struct sim *s, uint8_t node);
void sim_node_start(struct sim *s, uint8_t node);
void sim_node_crash(struct sim *s, uint8_t node);
void sim_node_pause(struct sim *s, uint8_t node, uint64_t until_ns, bool stale);
void sim_node_calm(struct sim *s, uint8_t node); /* no pause, no armed crash any more */
/* sim_node_arm: crash at the n-th frame sent (seam 0, 1) or write (before: 2, after: 3). */
void sim_node_arm(struct sim *s, uint8_t node, uint32_t n, uint8_t seam);
void sim_node_arrival(struct sim *s, const struct sim_delivery *delivery);
void sim_node_poll(struct sim *s, uint8_t node, uint16_t worker);
void sim_node_wake(struct sim *s, uint8_t node);     /* something outside has changed */
void sim_node_replace(struct sim *s, uint8_t node);  /* stops; a new disk, formatted to join */
void sim_node_reformat(struct sim *s, uint8_t node); /* is down; a new disk, as its fields say */
uint32_t sim_node_ip(uint8_t node);		     /* before it moves: sim_move.h */
const struct membership *sim_node_service(const struct sim *s, uint8_t node); /* NULL: down */
struct replica *sim_node_replica(struct sim *s, uint8_t node, uint16_t shard);
uint32_t sim_node_ops(struct sim *s, uint8_t node);
uint64_t sim_node_applied(struct sim *s, uint8_t node, uint16_t shard);	 /* engine raft */
struct entry *sim_node_entry(struct sim *s, uint8_t node, uint32_t key); /* NULL: has none */

/*
 * A node's own clock, in which its worker lives and its leases are told. Its rate: 1,000,000 is
 * true, 0 frozen; it stays over restarts.
 */
uint64_t sim_node_clock(struct sim *s, uint8_t node);
bool sim_node_has_wall_clock(const struct sim *s); /* TTLs need one */
void sim_node_clock_rate(struct sim *s, uint8_t node, uint32_t rate_ppm);
void sim_node_stop_clocks(struct sim *s, uint8_t node, uint64_t until_ns);
bool sim_node_runs(const struct sim *s, uint8_t node); /* up, started and not paused */

/* A virtual machine confirms its reads. Only its clocks can stop. */
static inline bool sim_node_is_virtual(const struct sim *s, uint8_t node)
{
	return s->plan.service.confirmed || (s->plan.service.virtual_nodes & sim_bit(node));
}

/*
 * What the view service would call: at all workers of the node. false: it is down or paused, or not
 * all could take it: call again later. lease_ns: the node's clock.
 */
bool sim_node_install(struct sim *s, uint8_t node, const struct view *view);
bool sim_node_lease(struct sim *s, uint8_t node, uint32_t epoch, uint64_t lease_ns);

/* sim_node_trusts: the replica goes by what the entry holds; a joiner may not know yet. */
bool sim_node_trusts(const struct replica *r, const struct entry *e);
uint32_t sim_node_epoch(const struct sim *s, uint8_t node); /* oldest installed; 0: none, or down */
bool sim_node_joined(const struct sim *s, uint8_t node);
bool sim_node_holds(const struct sim *s, uint8_t node);	  /* is up, and no witness */
bool sim_node_is_rejoining(struct sim *s, uint8_t node);  /* a state transfer to it is running */
bool sim_node_is_full(const struct sim *s, uint8_t node); /* up, and short of space */

/* Return the time within which a cluster without faults must have recovered. */
uint64_t sim_recovery_bound_ns(const struct sim *s);

/* Returns the time at which every node will have replayed its log, which is at least now. */
uint64_t sim_all_ready_ns(const struct sim *s);

/* sim_pass: time passes in a disaster (sim_disaster.h). */
void sim_pass(struct sim *s, uint64_t until_ns);

/* sim_load.c */
void sim_load_start(struct sim *s);
void sim_load_arrival(struct sim *s, const struct sim_delivery *delivery);
void sim_load_turn(struct sim *s, uint32_t client);
void sim_load_final(struct sim *s, uint32_t count); /* starts handing out final operations */

/* Records the slot timers that outlast the faults. They submit nothing, but wake their clients. */
void sim_load_record_timers(struct sim *s);
void sim_load_history(struct sim *s);
void sim_load_send(struct sim *s, struct sim_client *c); /* what its core has to say */

/* sim_scan.c: done: of an operation with its tag. */
void sim_scan_reset(struct sim *s);
void sim_scan_turn(struct sim *s);
void sim_scan_done(struct sim *s, const struct client_completion *done);

/*
 * sim_copy.c: any: a node is not whole yet.
 * put_back: when due; may: the others can spare it.
 */
bool sim_copy_any(const struct sim *s);
bool sim_copy_is_outdated(const struct sim *s, uint8_t node); /* and all peers can tell */
void sim_copy_take(struct sim *s, const struct script_event *e);
void sim_copy_put_back(struct sim *s, uint8_t node, bool may);
void sim_copy_look(struct sim *s, uint8_t node); /* after each of its rounds */

/*
 * sim_view.c: where views come from. Those agreed on, the newest, all nodes that should be are
 * members and know it.
 */
const struct view *sim_view_of(const struct sim *s, uint32_t epoch);
const struct view *sim_view_latest(const struct sim *s);
bool sim_view_whole(const struct sim *s);
bool sim_view_member(const struct sim *s, uint8_t node); /* up, and in the newest one */
bool sim_view_holds(const struct sim *s, uint8_t node);	 /* is to hold data: no witness */
bool sim_view_changed(const struct sim *s); /* somebody came or went, or an operator asked */

/* sim_is_raft: the engine is raft: a majority holds what is committed, and nobody needs a lease. */
static inline bool sim_is_raft(const struct sim *s)
{
	return s->plan.service.engine == ENGINE_RAFT;
}

static inline uint16_t sim_workers(const struct sim *s, uint32_t node)
{
	return s->plan.sizes.single >> node & 1 ? 1 : s->plan.workers;
}

void sim_view_start(struct sim *s);
void sim_view_stop(struct sim *s); /* faults are over */
void sim_view_turn(struct sim *s);
void sim_view_order(struct sim *s, const struct script_event *e); /* exclude, demote */
void sim_view_crashed(struct sim *s, uint8_t node);
void sim_view_started(struct sim *s, uint8_t node);

/* sim_verify.c */
void sim_verify_start(struct sim *s);
void sim_verify_step(struct sim *s); /* invariants that hold at any moment */
void sim_verify_recovered(struct sim *s, uint8_t node);
void sim_verify_log(struct sim *s, uint8_t node, uint16_t worker); /* after a round */
void sim_verify_room_to_start(struct sim *s, uint8_t node);	   /* its logs were read */
void sim_verify_view(struct sim *s, uint8_t node);	 /* it has just got one, or a lease */
void sim_verify_raft_nodes(struct sim *s, uint8_t node); /* engine raft: after a round */
void sim_verify_resets(struct sim *s, uint8_t node);	 /* shards that began anew are noticed */
void sim_verify_quiet(struct sim *s);			 /* all nodes equal, to the byte */
void sim_verify_history(struct sim *s);

/* sim_trace.c: one line per event, only when s->trace. */
void sim_trace(struct sim *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
#define sim_trace_detail(s, ...) ((s)->trace_all ? sim_trace(s, __VA_ARGS__) : (void)0)
void sim_trace_nodes(struct sim *s); /* the state of every running replica */
void sim_trace_frame(struct sim *s, const struct sim_delivery *delivery);

#endif
