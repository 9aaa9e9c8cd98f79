/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stats.h: what a node tells about itself: a file mapped by the dataplane (writes) and by anyone
 * who may read it (cairnd). Reading never disturbs the writer. Every worker has its own slot, on
 * its own cache lines, one writer: the worker, which copies its counters out at housekeeping.
 * 64-bit values are written whole; a reader may see counters of two neighbouring housekeepings.
 */
#ifndef CAIRN_DATAPLANE_WATCH_STATS_H
#define CAIRN_DATAPLANE_WATCH_STATS_H

#include "dataplane/auth/guard_stats.h"
#include "dataplane/port/frame.h"
#include "dataplane/port/netdev.h"
#include "dataplane/port/port_stats.h"
#include "dataplane/telemetry/loop.h"
#include "replication/core/checkpoint.h"
#include "replication/core/edit.h"
#include "replication/core/expiry/clocks.h"
#include "replication/core/replica_config.h"
#include "replication/core/replica_query.h"
#include "replication/core/space/hosted_space.h"
#include "replication/core/space/reserve.h"
#include "storage/medium.h"
#include "storage/store.h"
#include "storage/wal.h"

#define STATS_MAGIC	  0x54415453524e4143ull
#define STATS_FORMAT	  6u
#define STATS_LAG_UNKNOWN UINT64_MAX

/* dataplane_state: the life of the process, written by its main thread or its worker. */
enum dataplane_state {
	DATAPLANE_STARTING = 0,	  /* opening ports and disks */
	DATAPLANE_RECOVERING = 1, /* reading the log */
	DATAPLANE_WAITING = 2,	  /* recovered; no member yet, no lease, or no leader */
	DATAPLANE_SERVING = 3,
	DATAPLANE_DISK_FAILED = 4, /* makes no promises any more */
	DATAPLANE_STOPPED = 5,
};

/* stats_wait: what a log waits for that takes no new records: longer than a moment. */
enum stats_wait {
	STATS_WAIT_NONE = 0,
	STATS_WAIT_DISK = 1, /* a write does not end */
	STATS_WAIT_ROOM = 2, /* until its oldest part is free */
};

#define STATS_MOMENT_NS 1000000000u

/* What the worker itself counts. Names are the counter names users see. */
#define WORKER_COUNTERS(X)   \
	X(polls)             \
	X(polls_idle)        \
	X(woken_port)        \
	X(woken_disk)        \
	X(woken_bell)        \
	X(woken_deadline)    \
	X(woken_vain)        \
	X(rx_messages)       \
	X(tx_messages)       \
	X(arp_answered)      \
	X(pings_answered)    \
	X(drop_shard)        \
	X(drop_unknown_peer) \
	X(drop_other_disk)   \
	X(drop_no_room)      \
	X(drop_no_mac)       \
	X(drop_no_buffer)    \
	X(reads_voided)      \
	X(drop_too_large)

struct worker_stats {
	/* Monotonic time of the last copy-out. */
	_Alignas(THREAD_LINE_BYTES) uint64_t updated_ns;
	uint32_t state;		       /* enum dataplane_state of this worker */
	int32_t disk_error;	       /* 0, or the negative errno that failed the log */
	uint32_t shards, linked_peers; /* shards owned; peers linked, summed over shards */
	uint64_t store_keys, store_keys_max, store_blob_used, store_blob_bytes;
	uint64_t store_tombstones; /* of the keys, when they were last looked through */
	uint64_t wal_remaining_bytes, wal_device_bytes;	  /* room for more keys and values; size */
	uint64_t recovered_records, recovered_torn_bytes; /* by worker_recover */
	uint32_t ops_open;
	uint32_t keys_expired;	    /* it wraps */
	uint8_t leader[SHARDS_MAX]; /* engine raft: of its shards: node, RAFT_NODE_NONE: unknown */
	uint32_t space;		    /* enum space */
	uint16_t led;		    /* engine raft: of its shards, those that this node leads */
	uint16_t throttled;	    /* of those, the throttled ones */
	uint32_t copying;     /* engine raft: of its shards, those that copy what their log lacks */
	uint16_t log_wait;    /* enum stats_wait */
	uint16_t log_wait_ds; /* then: tenths of a second, so far; UINT16_MAX: or more */
	/* Updates that a node lacks, the most of any shard led here; or STATS_LAG_UNKNOWN. */
	uint64_t lag[NODES_MAX];
	struct replica_counters replica; /* summed over shards */
	struct wal_counters wal;
	struct netdev_counters netdev;
	uint64_t drop_frame[FRAME_VERDICT_COUNT]; /* by enum frame_verdict; answered kinds too */
	uint64_t drop_wire[WIRE_VERDICT_COUNT];
#define STATS_COUNTER(name) uint64_t name;
	WORKER_COUNTERS(STATS_COUNTER)
#undef STATS_COUNTER
};

_Static_assert(offsetof(struct worker_stats, lag) - offsetof(struct worker_stats, copying) == 8,
	       "log_wait is where a gap was: releases with and without it read each other");

/* Further counters. cairnd reports each as worker.NAME. */
/* clang-format off */
#define EXTRA_COUNTERS(X) \
	X(txn_commits) X(txn_aborts) X(txn_locks_resolved) \
	X(watchers) X(watch_polls) X(watch_gaps) \
	X(scan_requests)
/* clang-format on */

#define STATS_EXTRA_BYTES 2048u

/* A worker's space for hosted databases (dataplane/space/hosted_space.c). */
struct hosted_stats {
	uint64_t used_bytes, used_keys;
	/* The most that all databases together could reserve, given the other writers' data. */
	int64_t spare_bytes, spare_keys, spare_log_bytes;
	/* The value of HOSTED_CATALOG_KEY, if this worker stores it. The CRC reveals a torn copy.
	 */
	uint32_t catalog_bytes, catalog_crc;
	uint8_t catalog[HOSTED_MAX * HOSTED_RECORD_BYTES];
};

/* The size of a worker's spill file, and its parts of the hosted reservations and used_bytes. */
struct spill_stats {
	uint64_t file_bytes, reserved_bytes, used_bytes;
};

/* Further statistics, at the end of the file. Released fields must keep their offsets. */
struct worker_extra {
#define STATS_COUNTER(name) uint64_t name;
	EXTRA_COUNTERS(STATS_COUNTER)
#undef STATS_COUNTER
	struct guard_stats auth;
	uint64_t watch_refusals, watch_refused_ns; /* their count, and the time of the last one */
	uint64_t frames_saved; /* datagrams that were sent in another datagram's bundle */
	uint64_t leases, leases_expired, leases_revoked; /* worker 0; see struct lease_board */
	struct hosted_stats hosted;
	uint64_t offload_frames;      /* sent on paths that carry trains (bundle.h) */
	uint64_t offload_suspensions; /* times that this worker found trains to be lost */
	/* Shards in a state transfer, and the sum of their distances from WIRE_POSITION_END. */
	uint32_t catch_up_shards, catch_up_left;
	struct quota_stats quota;
	/* The store_charge of each of the worker's shards, in units of capacity_unit. */
	uint32_t shard_charge[SHARDS_MAX][RESOURCE_COUNT];
	struct loop_maxima loop;
	int64_t clock_correction_ms; /* replica_agreed_ms less the wall clock; 0 only if unknown */
	uint64_t keys_lapsed_ns;     /* since when guard.outdated has been set (monotonic), or 0 */
	struct spill_stats spill;
	uint64_t undecided_keys; /* see dataplane/shards/census.h */
	uint64_t splices;	 /* large values that were built from their predecessor */
};

_Static_assert(sizeof(struct worker_extra) <= STATS_EXTRA_BYTES, "slots have a fixed size");

struct stats_region {
	uint64_t magic;
	uint32_t format;
	uint32_t bytes; /* STATS_BASE_BYTES: both sides must agree */
	uint64_t cluster;
	uint64_t started_ns; /* monotonic */
	uint64_t recovered_records, recovered_torn_bytes;
	uint64_t recovery_ns;
	int32_t pid;
	uint32_t state; /* enum dataplane_state */
	uint32_t incarnation;
	uint16_t shard_count, worker_count;
	uint8_t node, node_count;
	uint8_t memory_huge; /* 1: buffers and workers' memory are on huge pages */
	uint8_t idle_spin;   /* 1: workers spin; 0: adaptive; 2: they wait */
	uint8_t disk_uring;  /* 1: io_uring writes every log; 0: pwritev2 at least one */
	uint8_t disk_direct; /* 1: direct I/O on every log; 0: through the page cache */
	uint8_t disk_note;   /* enum medium_note, of the log that has one */
	char disk_type[MEDIUM_TEXT_BYTES];   /* what the logs lie on */
	char disk_option[MEDIUM_TEXT_BYTES]; /* with MEDIUM_UNSAFE: of its mount */
	struct worker_stats worker[WORKERS_MAX];
	union {
		struct worker_extra stats;
		uint8_t reserved[STATS_EXTRA_BYTES];
	} extra[WORKERS_MAX];
	struct port_stats port[PORT_STATS_MAX]; /* written by the main thread */
	uint64_t main_ns; /* when that thread last made progress (monotonic) */
};

#define STATS_BASE_BYTES offsetof(struct stats_region, extra)

#define STATS_HEAD offsetof(struct stats_region, disk_note) /* all releases begin with it */

/* stats_is_foreign: written by another release: only the head can be read. */
static inline bool stats_is_foreign(const struct stats_region *r)
{
	return r->format != STATS_FORMAT || r->bytes != STATS_BASE_BYTES;
}

#endif
