/* SPDX-License-Identifier: Apache-2.0 */
/* cairn_watch.h: watches on keys and prefixes. Include cairn.h, which includes this file. */
#ifndef CAIRN_WATCH_H
#define CAIRN_WATCH_H

#include "cairn.h"

#ifdef __cplusplus
extern "C" {
#endif

#define CAIRN_WATCHES_MAX 256u /* per handle */

struct cairn_watcher;

/* Zero-initialise before setting fields. */
struct cairn_watch_options {
	struct cairn_bytes key; /* copied */
	uint32_t prefix;	/* nonzero to watch all keys that start with `key`, even if empty */
	uint32_t keys_only;	/* nonzero to omit the values */
	uint64_t zeros[4];	/* reserved */
};

enum cairn_event_kind {
	CAIRN_EVENT_PUT = 1,	/* the key has this value and version */
	CAIRN_EVENT_DELETE = 2, /* a key that was delivered has been deleted or has expired */
	/* The events so far cover all writes before cairn_watch or the latest cairn_watch_sync. */
	CAIRN_EVENT_SYNCED = 3,
};

/* Fields may be appended. */
struct cairn_event {
	enum cairn_event_kind kind;
	struct cairn_bytes key;
	struct cairn_bytes value;     /* PUT; followed by a NUL that is not counted */
	struct cairn_version version; /* PUT */
	uint64_t ttl_ns;	      /* PUT: the TTL that remained when it was read, or 0 */
};

/*
 * A watch delivers the current state of a key or prefix, a SYNCED event, and then the latest state
 * of each key that changes. Every state is committed, and the states of one key never go backwards.
 * Intermediate values may be skipped, and different keys are not ordered, even within a
 * transaction. A watch continues by itself after node failures, and after the application has been
 * slow. It keeps the name and version of each existing watched key in memory.
 *
 * cairn_watch starts a watch without waiting for the cluster. It returns CAIRN_OK, BAD_REQUEST for
 * an empty key, TOO_LARGE for a long one, or BUSY if memory or CAIRN_WATCHES_MAX is exhausted.
 * cairn_watch_close ends a watch, which may be NULL. Close all watches before their handle.
 *
 * cairn_watch_next waits up to timeout_ns, which may be 0 or CAIRN_NEVER, and returns CAIRN_OK with
 * the next event. *ret_event is valid until the next call. The watch continues after these results:
 *
 *   NOT_FOUND    there was no event before the timeout or a signal
 *   NOT_SERVING  no node has served the watch for the handle's timeout, so events may be late
 *
 * Any other result is final:
 *
 *   OLD_RELEASE  a node must be upgraded; cairn_watch_node returns which
 *   DENIED       the credential may not read all of the watched keys
 *   TOO_LARGE    a key or value does not fit the path MTU
 *   CONFLICT     the cluster was recovered or created again, so the events so far are invalid
 *   BUSY         memory is exhausted, or the handle has too many watches
 *
 * A key watch needs one poll slot, and a prefix watch needs one per shard. A handle has as many
 * poll slots as operations_max, but at least 128 and at most 1,024.
 *
 * cairn_watch_sync requests another SYNCED event. It replaces a request that is still unanswered.
 */
enum cairn_status cairn_watch(struct cairn *c, const struct cairn_watch_options *options,
			      struct cairn_watcher **ret);
enum cairn_status cairn_watch_next(struct cairn_watcher *watcher, uint64_t timeout_ns,
				   const struct cairn_event **ret_event);
void cairn_watch_sync(struct cairn_watcher *watcher);
uint32_t cairn_watch_node(const struct cairn_watcher *watcher);
void cairn_watch_close(struct cairn_watcher *watcher);

/*
 * Starts an operation that waits for a watch. When the watch has an event or an error, cairn_poll
 * returns one result of kind CAIRN_WATCH with this tag. Then call cairn_watch_next with a timeout
 * of 0 until it returns no event, and submit again. Closing the watch ends the operation with
 * CAIRN_NOT_FOUND. Returns CAIRN_BUSY at operations_max, or if the watch has such an operation.
 */
enum cairn_status cairn_submit_watch(struct cairn_watcher *watcher, uint64_t tag);

#ifdef __cplusplus
}
#endif

#endif
