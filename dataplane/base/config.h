/* SPDX-License-Identifier: Apache-2.0 */
/* config.h: what a worker is told when it is made (worker.h). */
#ifndef CAIRN_DATAPLANE_BASE_CONFIG_H
#define CAIRN_DATAPLANE_BASE_CONFIG_H

#include "dataplane/watch/control.h"
#include "dataplane/watch/gossip.h"
#include "dataplane/watch/latency.h"
#include "dataplane/watch/stats.h"
#include "dataplane/watch/tap.h"

/* WORKER_BATCH_BYTES_MIN: a log batch must take the records of one step, with room to go on. */
#define WORKER_BATCH_BYTES_MIN	 (128u * 1024u)
#define WORKER_SEGMENT_BYTES_MIN (2u * WORKER_BATCH_BYTES_MIN) /* of the log, likewise */

struct worker_config {
	uint64_t seed;
	uint64_t retransmit_ns, replay_ns, hello_ns; /* as in replica_config */
	uint64_t housekeeping_ns; /* counters, space, link, ARP: at least this often */
	/* lazy_ns: but so much later if nothing else needs a round; likewise how a worker is. */
	uint64_t lazy_ns;
	struct store_config store;
	struct wal_config wal;			  /* batch_bytes_max >= WORKER_BATCH_BYTES_MIN */
	uint64_t secret[2];			  /* as in replica_config */
	uint32_t ops_max, held_max, sessions_max; /* of each shard; likewise */
	uint32_t clients_max;			  /* likewise */
	uint16_t session_window;		  /* likewise */
	bool join_delta;			  /* likewise */
	uint64_t join_bytes_per_s;		  /* likewise, of each shard */
	uint32_t join_streams, join_places;	  /* likewise */
	uint64_t sweep_ns;			  /* a round through a large store; 0: 4 s */
	/*
	 * clock_ns: the clock that leases are told in, the one now_ns is from, read anew at each
	 * call. Once per burst of frames that carries answers to reads. shown_ns: the clock of
	 * whoever reads stats and control: a time service may slew it, and nothing here is counted
	 * in it. NULL: the same. wall_ms: since 1970; it may be wrong, and jump. NULL: no deadlines
	 * are given.
	 */
	uint64_t (*clock_ns)(void *context);
	uint64_t (*shown_ns)(void *context);
	uint64_t (*wall_ms)(void *context);
	void *clock_context;
	/*
	 * board: what all workers of a node share; NULL: worker 0 is the only one. service: views
	 * come from the view service, which worker 0 hosts; the others follow it through the board;
	 * every program sets it. The simulator and tests that decide on views themselves do not,
	 * and call worker_install_view and worker_set_lease. membership: its times, seed, and in
	 * all workers the disk id, worker_disk_id() of worker 0; node, incarnation and joining are
	 * filled in from the superblock. first: the state that founding nodes begin with; NULL at
	 * one that joins. control: worker 0: how it is seen and told from outside; NULL: not at
	 * all. A worker of a node that was formatted as witness has no shards (engine Hermes).
	 */
	bool service;
	struct membership_config membership;
	const struct membership_state *first; /* copied */
	struct view_board *board;
	struct control_region *control;
	/* What stages of writes take, and requests, is shown there; or both are NULL. */
	struct latency_worker *latency;
	struct latency_ops *latency_ops;
	struct tap_ring *tap;	      /* this worker's; or NULL */
	struct gossip_region *gossip; /* of worker 0, with control; or NULL */
	/*
	 * confirm: with service, the same for all workers of the node: reads rest on a majority's
	 * word, not on clocks (confirm.h); NULL: on leases.
	 */
	struct confirm_board *confirm;
	struct raft_config raft; /* engine raft: as in replica_config */
	uint32_t ip[NODES_MAX];	 /* by node, host byte order; 0: not known (yet) */
	uint32_t netmask;	 /* of our own address */
	uint32_t gateway;	 /* for what lies outside; 0: everybody is reached directly */
	uint16_t port_base;	 /* UDP port of shard 0; shard s is at port_base + s */
	uint16_t worker_index;	 /* owns shards s with s % worker_count == worker_index */
	uint16_t worker_count;
	/*
	 * old_count: 0; or the node's logs are of so many workers, not of worker_count: each worker
	 * reads all of them (worker_next_log), and then writes one of its own (worker_move_log).
	 */
	uint16_t old_count;
	uint32_t space_low_permille; /* less of store or log free: SPACE_LOW; FULL at half of it */
	uint64_t scrub_ns;	     /* as round_ns of wal_scrub */
	/* disk_blocks: it has no io_uring: a write keeps the thread until it has ended. */
	bool disk_blocks;
};

#endif
