/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Connects workers to the view service when config.service is set. Worker 0 hosts the service.
 * Every worker tracks the service's latest order and its own progress in carrying it out. Version
 * numbers are those of the view board.
 */
#ifndef CAIRN_DATAPLANE_SERVICE_SERVICE_H
#define CAIRN_DATAPLANE_SERVICE_SERVICE_H

#include "dataplane/links/links.h"
#include "dataplane/service/view_board.h"
#include "dataplane/shards/shards.h"
#include "dataplane/telemetry/pulse.h"
#include "replication/membership/stall.h"

struct view_service {
	struct base *base;
	struct tx *tx;
	struct links *links;
	struct log *log;
	struct shards *shards;
	struct membership *membership; /* NULL unless hosted by this worker */
	struct membership_actions actions;
	struct membership_state first;
	struct membership_health health; /* as last reported */
	uint64_t capacity_revision;	 /* of the state from which order.capacity was taken */
	struct view_board_order order;
	uint32_t version;   /* of `order` */
	uint32_t done;	    /* last version carried out completely */
	uint64_t health_ns; /* when this worker's next health report is due */
	uint64_t idle_ns;   /* order.idle_ns when that report was scheduled */
	uint64_t began;	    /* wal_extent at startup */
	uint64_t mark;	    /* and of membership_health.mark */
	uint64_t marked;    /* compaction_other_records that the mark covers */
	struct stall late;  /* stalls of this worker */
	uint64_t round_ns;  /* start of this poll iteration */

	/* Worker 0 only. */
	bool has_positions; /* membership_has_positions */
	bool stopping;	    /* a restart follows once the superblock records the evidence */
	bool waiting;	    /* some worker has not confirmed the newest order yet */
	bool more;	    /* the service has more output but the log lacked space */
	bool failed;	    /* the service was notified of the disk failure */
	bool commanded;	    /* `command` is waiting to be delivered */
	uint64_t durable;   /* last durable sequence delivered */
	uint64_t down_told; /* sequence of the last down notice delivered */
	uint32_t noticed[NODES_MAX]; /* newest incarnation in a notice to the data port (notices.h)
				      */
	uint8_t notices_due;	     /* bitmap of those that have yet to be delivered */
	uint32_t gossip_sent;	     /* last sent version of this node's gossip slot */
	uint32_t page_sent;	     /* likewise, of its gossip page */
	uint64_t pulses_sent[PULSE_ROW_WORDS];
	uint32_t command_number;
	struct membership_command command;
	struct view_board_health heard_of[WORKERS_MAX]; /* by worker, as last read */
	uint8_t silent[WORKERS_MAX]; /* reports sent since each worker last polled */
	_Atomic bool forgot;	     /* with `restart`: the disk has lost acknowledged data */
	/* Restart request for the main thread: 1 << 32 | incarnation to exceed, or 0. */
	_Atomic uint64_t restart;
};

uint64_t view_service_size(const struct worker_config *config);
void view_service_init(struct view_service *s, struct shards *shards, struct links *links,
		       void *mem);

/* Replays a view service record. Returns false if this log should not contain one. */
bool view_service_recover(struct view_service *s, const struct record *record);

/*
 * Call after recovery. `extent` is the wal_extent of the logs that this worker is responsible for.
 */
void view_service_start(struct view_service *s, uint64_t extent);

/* See worker_end. */
void view_service_end(struct view_service *s);

/* Returns whether shards may accept messages from this node and disk (0 if unspecified). */
bool view_service_owns(const struct view_service *s, uint8_t node, uint32_t disk_id);

/* Handle a frame for WIRE_SHARD_VIEW, and gossip, key mail or pulses within such a frame. */
void view_service_receive(struct view_service *s, const struct frame_info *info,
			  const struct wire_header *h);
void view_service_gossip(struct view_service *s, const struct wire_header *h,
			 const struct raft_message *m);

/* Call once per poll iteration. Returns the amount of work done. */
uint32_t view_service_poll(struct view_service *s);
void view_service_housekeep(struct view_service *s);
uint64_t view_service_deadline_ns(const struct view_service *s);

#endif
