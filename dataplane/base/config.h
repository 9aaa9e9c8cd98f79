/* SPDX-License-Identifier: Apache-2.0 */
/* The configuration of a worker (worker.h). */
#ifndef CAIRN_DATAPLANE_BASE_CONFIG_H
#define CAIRN_DATAPLANE_BASE_CONFIG_H

#include "dataplane/port/bundle.h"
#include "dataplane/telemetry/activity.h"
#include "dataplane/telemetry/control.h"
#include "dataplane/telemetry/gossip.h"
#include "dataplane/telemetry/latency.h"
#include "dataplane/telemetry/stats.h"
#include "dataplane/telemetry/tap.h"
#include "replication/core/flush_marker.h"
#include "storage/spill.h"

/* A log batch and a segment must each hold the records of one step, with space to spare. */
#define WORKER_BATCH_BYTES_MIN	 (128u * 1024u)
#define WORKER_SEGMENT_BYTES_MIN (2u * WORKER_BATCH_BYTES_MIN)

/* The flush marker that a node enforces (flush_guard.h). The worker that stores it writes this. */
struct flush_share {
	_Atomic uint64_t owner;	 /* 0 without a marker, and while the rules change */
	_Atomic uint64_t period; /* incremented after the rules have changed */
	_Atomic uint64_t rules[FLUSH_RULES_MAX]; /* 0 ends the list */
};

/*
 * What a worker shares about its space. A transaction's record and its keys may belong to
 * different workers, so every worker must keep space for the writes of every record.
 */
struct space_share {
	_Atomic uint64_t record_bytes;	 /* transaction records in its store */
	_Atomic uint64_t record_max;	 /* upper bound on the size of each */
	_Atomic uint64_t reserved_bytes; /* for hosted databases, if it stores their catalog */
	_Atomic uint64_t reserved_keys;
	_Atomic uint64_t snapshot_bytes; /* the part of reserved_bytes that may spill */
	struct flush_share flush;	 /* in worker 0's share, for all workers */
	uint8_t gap[THREAD_LINE_BYTES];	 /* the fields below change far more often */
	_Atomic uint64_t incoming_bytes; /* records and large values in flight */
	_Atomic uint64_t headroom;	 /* see commit_space_headroom */
	_Atomic uint64_t yield_end_ns;	 /* see struct shards */
	uint8_t end[THREAD_LINE_BYTES];
};

/* Replica verification. A worker always responds to the passes of other nodes. */
struct verify_config {
	struct verify_slot *slot; /* if NULL, the worker drives no pass and publishes nothing */
	uint64_t interval_ns;	  /* between background passes over a shard; 0 disables them */
	uint64_t step_ns;	  /* pause of a background pass per request and peer */
	uint64_t timeout_ns;	  /* for a response, and for a key to be decided */
};

struct worker_config {
	uint64_t seed;
	uint64_t retransmit_ns, replay_ns, hello_ns; /* as in replica_config */
	uint64_t queue_ns; /* target of congestion control (congestion.h); 0 keeps windows fixed */
	uint64_t housekeeping_ns; /* interval for updating counters, space, link state and ARP */
	/* How long an otherwise idle worker may delay housekeeping and health reports. */
	uint64_t lazy_ns;
	struct store_config store;
	/*
	 * If other processes read the store (storage/store_reader.h): its own memory, of store_size
	 * bytes, and their clock. That clock runs at most an eighth slower than clock_ns.
	 */
	void *store_memory;
	uint64_t (*reader_ns)(void *context);
	/* If set, housekeeping calls it so that memory can be populated ahead of the store. */
	void (*on_growth)(void *context, const struct store *store);
	void *growth_context;
	struct wal_config wal;			  /* batch_bytes_max >= WORKER_BATCH_BYTES_MIN */
	uint64_t secret[2];			  /* as in replica_config */
	uint32_t ops_max, held_max, sessions_max; /* as in replica_config, per shard */
	uint32_t clients_max;			  /* as in replica_config */
	uint16_t session_window;		  /* as in replica_config */
	bool join_delta;			  /* as in replica_config */
	uint64_t join_bytes_per_s;		  /* as in replica_config, per shard */
	uint64_t join_floor_bytes_per_s;	  /* likewise; ignored if there is a limit */
	uint32_t join_streams, join_places;	  /* as in replica_config */
	uint64_t sweep_ns;			  /* time to sweep a large store; 0 means 4 s */
	uint32_t slice_keys;			  /* see background.h; 0 means the default */
	uint32_t scan_keys;			  /* scanned per poll iteration; 0 means 512 */
	/*
	 * clock_ns reads the lease clock, which is also the source of now_ns. It must not cache.
	 * The worker calls it once per burst of frames that carries read responses.
	 *
	 * shown_ns reads the clock used by readers of the stats and control regions. A time service
	 * may slew it, so the worker measures nothing with it. If NULL, now_ns is used.
	 *
	 * wall_ms returns Unix time, which may be wrong or jump. If NULL, TTLs cannot be set.
	 *
	 * cpu_ns, unless it is NULL, replaces clock_ns for timing the loop (telemetry/loop.h).
	 */
	uint64_t (*clock_ns)(void *context);
	uint64_t (*shown_ns)(void *context);
	uint64_t (*wall_ms)(void *context);
	uint64_t (*cpu_ns)(void *context);
	void *clock_context;
	/*
	 * With `service`, views come from the view service. Worker 0 hosts it and the other workers
	 * follow through `board`, which may be NULL if there is only one worker. All binaries set
	 * `service`. Simulations and tests that choose their own views call worker_install_view and
	 * worker_set_lease instead.
	 *
	 * `membership` holds the service's timers and seed and, in every worker, worker_disk_id()
	 * of worker 0. Its node, incarnation and joining fields come from the superblock. `first`
	 * is the bootstrap state, or NULL on a joining node. `control` is worker 0's status and
	 * command region, or NULL.
	 *
	 * With the Hermes engine, the workers of a witness have no shards.
	 */
	bool service;
	struct membership_config membership;
	const struct membership_state *first; /* copied */
	struct view_board *board;
	struct control_region *control;
	/* Latency histograms per write stage and per operation. Set both or neither. */
	struct latency_worker *latency;
	struct latency_ops *latency_ops;
	/* Counters by user, initially zero; or NULL. */
	struct activity_slot *activity;
	struct worker_extra *extra; /* where to publish these statistics, or NULL */
	_Atomic uint64_t *extent; /* receives wal_extent before a write is acknowledged, or NULL */
	struct tap_ring *tap;	  /* this worker's ring, or NULL */
	struct gossip_region *gossip; /* worker 0 only, requires `control`; or NULL */
	struct pulse_region *pulses;  /* likewise */
	/*
	 * If set, a majority confirms each read (confirm.h). If NULL, reads rely on leases.
	 * Requires `service` and is shared by all workers of the node.
	 */
	struct confirm_board *confirm;
	/*
	 * The resolver (dataplane/client/core/txn/txn.h). report_lock, which may be NULL, must not
	 * block, and may drop the report. Worker 0 publishes *locks_resolved unless the pointer is
	 * NULL.
	 */
	void (*report_lock)(void *context, const struct abandoned_lock *lock);
	void *resolver_context;
	struct space_share *space; /* by worker, initially zero; may be NULL with one worker */
	uint64_t lock_timeout_ns;  /* at level 0; 0 means LOCK_TIMEOUT_NS */
	const _Atomic uint64_t *locks_resolved;
	struct lease_board *leases; /* may be NULL */
	struct raft_config raft;    /* Raft engine: as in replica_config */
	uint32_t ip[NODES_MAX];	    /* by node, in host byte order; 0 if unknown */
	uint32_t netmask;	    /* of this node's address */
	uint32_t gateway;	    /* router for other subnets; 0 if all hosts are on-link */
	uint16_t port_base;	    /* UDP port of shard 0; shard s is at port_base + s */
	uint16_t worker_index;	    /* owns shards s with s % worker_count == worker_index */
	uint16_t worker_count;
	/* The largest IP packet that the port's buffers hold. With 0, the worker sends no bundles.
	 */
	uint16_t bundle_mtu;
	struct bundle_timing bundle_timing;
	/*
	 * The previous number of workers if it has changed, otherwise 0. Each worker then reads all
	 * old logs (worker_next_log) and writes a new one (worker_move_log).
	 */
	uint16_t old_count;
	/* SPACE_LOW applies below this much free store or log, and SPACE_FULL below half of it. */
	uint32_t space_low_permille;
	struct verify_config verify;
	uint64_t scrub_ns; /* the round_ns argument of wal_scrub */
	/* Ends the process because stored data at `address` is damaged. If NULL, must() fails. */
	void (*on_memory_damage)(const void *context, const void *address);
	/* The same for a spill file that has failed with this negative errno. */
	void (*on_spill_failure)(const void *context, int error);
	const void *damage_context;
	struct spill_config spill;
	/* The key file's contents, or NULL. The seed must be random for each worker and process. */
	const struct key_board *keys;
	uint8_t key_seed[32];
};

#endif
