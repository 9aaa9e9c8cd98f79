/* SPDX-License-Identifier: Apache-2.0 */
/*
 * walk.h: goes through the cluster's keys, a page at a time (replication/core/scan.h). Its place is
 * a number of 53 bits, which JavaScript can hold, and any gateway can go on from:
 *
 *     bits 0..31 place in the node's store   32..37 shard   38..40 node + 1; 0: the shard's
 * beginning 41..52 the lowest bits of the node's life, and of how often it has emptied the shard
 *
 * If that node is gone, or in another life, the shard begins anew: keys come twice, none is missed.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_WALK_H
#define CAIRN_MGMT_REDIS_STORE_WALK_H

#include "mgmt/redis/store/queue.h"

struct walk {
	struct queues *queues;
	/* One of the two follows each walk_next. Items lie in the walk, until its next call. */
	void (*page)(struct walk *w, const struct scan_item *items, uint32_t count);
	void (*failed)(struct walk *w, enum outcome outcome);
	struct client_scan scan; /* ended: that was the last page; sum: of counted keys */
	uint16_t shard;		 /* of the page */
	bool anew;		 /* the page is that shard's first, perhaps once more */

	uint64_t resumes; /* the cursor, until its node has been asked; 0 */
	bool lost;	  /* the node does not answer: any will do */
	bool learns;	  /* how many shards there are */
	uint64_t began_ns;
	struct backend_waiter waiter;
	struct alarm pause;
	uint8_t answer[SCAN_BYTES_MAX];
};

/*
 * walk_begin: with queues, page and failed set. cursor 0: from the beginning. counts: only keys
 * that are unsure come as items.
 */
void walk_begin(struct walk *w, struct text prefix, uint64_t cursor, bool counts);
void walk_next(struct walk *w);

/* walk_cursor: behind the last page; 0: it has ended. */
uint64_t walk_cursor(const struct walk *w);

#endif
