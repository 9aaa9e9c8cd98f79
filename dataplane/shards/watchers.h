/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Serves CHANGES requests from the change feed, and holds those for which there is no change yet.
 * Responses contain only names, which the client then reads, so they need no lease.
 */
#ifndef CAIRN_DATAPLANE_SHARDS_WATCHERS_H
#define CAIRN_DATAPLANE_SHARDS_WATCHERS_H

#include "dataplane/shards/feed.h"
#include "dataplane/shards/write_pause.h"
#include "replication/core/step.h"

/* A request that is being held. */
struct watcher {
	TAILQ_ENTRY(watcher) link; /* in topic.waiting, feed.ready or watchers.free */
	TAILQ_ENTRY(watcher) held;
	LIST_ENTRY(watcher) by_id;
	struct topic *topic;
	uint64_t session, request, cursor, due_ns;
	struct client_addr from;
	uint32_t keys_version; /* of the key file that has admitted it */
	uint8_t hold_ms;
};

struct watchers {
	struct write_pause writes;
	struct watcher_list held; /* oldest first */
	struct watcher_list free;
	struct watcher *unused, *end;		    /* untouched memory, which refills `free` */
	LIST_HEAD(watcher_bucket, watcher) * by_id; /* as many as the feed's capacity */
	struct feed feed;
	/* New transactions are refused until pause_end_ns, for at most a part of each cycle. */
	uint64_t pause_end_ns, cycle_end_ns;
};

struct frame_info;
struct shards;

/* The tables grow with the store's capacity, up to a limit. */
uint64_t watchers_size(const struct store_config *store);
void watchers_init(struct shards *s, void *mem);

/*
 * Handles CHANGES and PAUSE, refuses an EDIT that would start a transaction during a pause, and
 * notes state transfers (COPY and COPIED). Returns false if the replica should get the message.
 */
bool watchers_receive(struct shards *s, const struct frame_info *info, const struct wire_header *h,
		      const struct wire_message *m);

/* Responds to a bounded number of the held requests that are due, and returns that number. */
uint32_t watchers_poll(struct shards *s);
uint64_t watchers_deadline_ns(const struct watchers *w);

/* For worker 0: returns until when a backup has paused transactions at any worker. */
uint64_t watchers_pause_end_ns(struct shards *s);

#endif
