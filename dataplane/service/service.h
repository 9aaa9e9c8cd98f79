/* SPDX-License-Identifier: Apache-2.0 */
/*
 * service.h: with config.service: at worker 0 the view service; at every worker what it has ordered
 * last, and how far this worker has followed. Versions are those of the board.
 */
#ifndef CAIRN_DATAPLANE_SERVICE_SERVICE_H
#define CAIRN_DATAPLANE_SERVICE_SERVICE_H

#include "dataplane/links/links.h"
#include "dataplane/service/view_board.h"
#include "dataplane/shards/shards.h"
#include "replication/membership/stall.h"

struct view_service {
	struct base *base;
	struct tx *tx;
	struct links *links;
	struct log *log;
	struct shards *shards;
	struct membership *membership; /* NULL: not hosted here */
	struct membership_actions actions;
	struct membership_state first;
	struct membership_health health; /* as last reported */
	struct view_board_order order;
	uint32_t version;   /* of order */
	uint32_t done;	    /* version carried out, all of it */
	uint64_t health_ns; /* when to report, or to tell the board, how this worker is */
	uint64_t began;	    /* wal_extent then */
	struct stall late;  /* this worker's rounds */
	uint64_t round_ns;  /* when this round began */
	uint64_t busy_ns;   /* with disk_blocks: since it was looked at, its rounds took so long */

	/* Of the host. */
	bool waiting;	      /* some worker has not confirmed the newest order yet */
	bool more;	      /* it has more to say than the log had room for */
	bool failed;	      /* it knows that the disk failed */
	bool commanded;	      /* command has not been given to it yet */
	uint64_t durable;     /* as it was told */
	uint64_t down_told;   /* sequence of the last down notice it was told */
	uint32_t gossip_sent; /* version of this node's slot */
	uint32_t command_number;
	struct membership_command command;
	struct view_board_health heard_of[WORKERS_MAX]; /* by worker, as last read */
	uint8_t silent[WORKERS_MAX]; /* reports of ours since it last went round */
	_Atomic bool forgot;	     /* then: its disk lacks what it had promised */
	_Atomic uint64_t restart;    /* 1 << 32 | above; 0: no. The main thread looks at it */
};

uint64_t view_service_size(const struct worker_config *config);
void view_service_init(struct view_service *s, struct shards *shards, struct links *links,
		       void *mem);

/*
 * view_service_recover: one of its records; false: none belongs in this log. _start: all were read;
 * extent: wal_extent of the logs that this worker answers for. _end: as worker_end.
 */
bool view_service_recover(struct view_service *s, const struct record *record);
void view_service_start(struct view_service *s, uint64_t extent);
void view_service_end(struct view_service *s);

/* view_service_owns: shards may listen to who speaks as this node, with this disk (0: unsaid). */
bool view_service_owns(const struct view_service *s, uint8_t node, uint32_t disk_id);

/* view_service_receive: a frame for WIRE_SHARD_VIEW. _gossip: a message of GOSSIP_TYPE in it. */
void view_service_receive(struct view_service *s, const struct frame_info *info,
			  const struct wire_header *h);
void view_service_gossip(struct view_service *s, const struct wire_header *h,
			 const struct raft_message *m);

/* view_service_turn: its part of a round; returns how much it did. */
uint32_t view_service_turn(struct view_service *s);
void view_service_housekeep(struct view_service *s);
uint64_t view_service_deadline_ns(const struct view_service *s);

#endif
