/* SPDX-License-Identifier: Apache-2.0 */
/*
 * view_board.h: how worker 0, which hosts the view service, and the other workers of a node keep
 * each other informed: it posts the view, the node's lease and the peers' addresses, they post how
 * they are and what they have taken over. No locks; one writer per part: worker 0 of the order,
 * worker i of slot i. In the simulator one thread plays all workers.
 *
 * What worker 0 tells others about the node (its epoch; that it gave a lease up) is the least that
 * any worker has taken over, never what worker 0 has ordered.
 */
#ifndef CAIRN_DATAPLANE_SERVICE_VIEW_BOARD_H
#define CAIRN_DATAPLANE_SERVICE_VIEW_BOARD_H

#include "dataplane/links/board.h"
#include "dataplane/telemetry/seqlock.h"
#include "replication/core/space/capacity.h"
#include "replication/core/transfer/congestion.h"
#include "replication/core/types.h"
#include "replication/core/view.h"
#include "replication/membership/voter_summary.h"

/* What all workers of the node are to do. A lease counts in the view of its epoch only. */
struct view_board_order {
	struct view view;      /* epoch 0: none yet */
	uint64_t lease_end_ns; /* 0: none */
	uint32_t lease_epoch;
	uint32_t ip[NODES_MAX];	     /* of peers; 0: unknown */
	uint32_t disk_id[NODES_MAX]; /* membership_owners; and the rivals */
	uint8_t rivals;
	bool is_indispensable; /* of that lease; see struct replica */
	bool known;   /* this process is the node: its workers may speak, and listen */
	bool whole;   /* and its disk lacks nothing any more that it had promised */
	bool stale_disk; /* membership_health.stale_disk of the whole node */
	bool trusted; /* the disk was suspect, and no longer is (membership/trust.h) */
	bool current; /* the view is none from before this node began */
	uint32_t peer_down[NODES_MAX]; /* incarnations up to this one have ended; 0: none known */
	struct capacity capacity[NODES_MAX]; /* capacities_in_force */
	uint64_t pause_ns;	       /* membership_pause_ns */
	uint64_t idle_ns;	       /* membership_idle_ns */
	uint8_t stalled_disks, anchors;	       /* as in replica_limits */
	struct congestion_path paths[NODES_MAX]; /* membership_paths */
};

/* How one worker is. */
struct view_board_health {
	uint32_t epoch;	  /* worker_epoch */
	uint32_t version; /* of the newest order it has carried out, all of it */
	bool joined, retired, failed, unverified;
	uint8_t heard, stuck, raft_nodes; /* as in membership_health */
	struct voter_summary voters;
	uint64_t disk_ns;
	uint32_t disk_wait_us; /* as in membership_health */
	uint64_t rounds;      /* grows while it goes round */
	uint64_t began, mark; /* wal_extent: when this life began; now */
	uint32_t entries, committed; /* as in membership_health */
	bool diverged;
	bool lacks_vote;      /* as in membership_health */
	bool stale_disk;      /* likewise */
	bool told;	      /* false: nothing was ever written here */
	uint8_t space;	      /* enum space */
	uint8_t late;	      /* as in membership_health */
	uint64_t keys, reads;
	struct capacity capacity;
};

struct view_board_slot {
	_Alignas(THREAD_LINE_BYTES) _Atomic uint32_t seq;
	_Atomic uint64_t word[SEQLOCK_WORDS(struct view_board_health)];
};

struct view_board {
	_Alignas(THREAD_LINE_BYTES) _Atomic uint32_t seq;
	_Atomic uint64_t order[SEQLOCK_WORDS(struct view_board_order)];
	struct view_board_slot slot[WORKERS_MAX];
	struct links_board links;
	struct sequence_board *_Atomic sequence; /* set by the first poll of worker 0 */
};

void view_board_init(struct view_board *b);

/* Worker 0. view_board_post returns the version of the order. */
uint32_t view_board_post(struct view_board *b, const struct view_board_order *order);
/* false: being written just now; the last one read is still true enough. */
bool view_board_health(const struct view_board *b, uint16_t worker,
		       struct view_board_health *ret_health);

/* The others. view_board_version: of the newest order; 0: none. One load. */
static inline uint32_t view_board_version(const struct view_board *b)
{
	return seqlock_version(&b->seq);
}
bool view_board_read(const struct view_board *b, struct view_board_order *ret_order,
		     uint32_t *ret_version);
void view_board_tell(struct view_board *b, uint16_t worker, const struct view_board_health *health);

#endif
