/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_watch.h: what a worker does for those who watch it. Nothing that it decides rests on any
 * of it.
 */
#ifndef CAIRN_DATAPLANE_WORKER_WATCH_H
#define CAIRN_DATAPLANE_WORKER_WATCH_H

#include "dataplane/netdev.h"
#include "dataplane/tap.h"
#include "replication/core/step.h"

struct worker;

/* worker_publish.c: counters and state, for whoever reads them outside. */
void worker_publish(struct worker *w);

/* worker_tap: what is wanted in this round, and how far the log was when that was told last. */
struct worker_tap {
	uint32_t want; /* enum tap_want */
	uint64_t submitted, durable;
};

/* worker_tap.c: frames that came or leave, while anything is wanted. */
void worker_tap_frames(struct worker *w, enum tap_kind kind, const struct netdev_buf *bufs,
		       uint32_t frames);

/* While TAP_ALL is: worker_tap_logged: an action that logs. worker_tap_log: how far the disk is. */
void worker_tap_logged(struct worker *w, uint16_t shard, const struct action *a);
void worker_tap_log(struct worker *w);

/* worker_gossip.c, worker 0: at housekeeping; a message of GOSSIP_TYPE, its source checked. */
void worker_gossip_send(struct worker *w);
void worker_gossip_receive(struct worker *w, const struct wire_header *h,
			   const struct raft_message *m);

#endif
