/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The positions of recent SCANs that follow the ordered index. Such a position is a key, which does
 * not fit in a Redis cursor, so the cursor names a bookmark. All functions are thread-safe.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_BOOKMARKS_H
#define CAIRN_MGMT_REDIS_STORE_BOOKMARKS_H

#include <pthread.h>

#include "dataplane/client/core/client_scan.h"

#define BOOKMARKS_MAX 1024u

struct bookmark {
	uint64_t id; /* the client's cursor, whose low bits select the slot */
	uint64_t prefix_hash;
	uint64_t keys_left; /* see struct walk */
	struct op_ts cursor;
	struct scan_resume resume;
};

/* Zero it, and initialize the lock. */
struct bookmarks {
	pthread_mutex_t lock;
	uint32_t next;
	struct bookmark *slots; /* allocated on first use */
};

void bookmarks_free(struct bookmarks *all);

/*
 * Stores a bookmark, and returns its ID with the slot in the low bits. It replaces the bookmark
 * `previous` if that exists, so that a fast scan does not evict slow ones.
 */
uint64_t bookmarks_save(struct bookmarks *all, const struct bookmark *b, uint64_t previous);

/* Returns false if the bookmark has been replaced, or is another process's. */
bool bookmarks_find(struct bookmarks *all, uint64_t id, struct bookmark *ret);

#endif
