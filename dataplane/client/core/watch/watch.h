/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The client side of watches (docs/design/backups.md). It runs on a client core and, like it,
 * performs no I/O and reads no clock. It does allocate memory. cairn_watch.h states the guarantees.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_WATCH_H
#define CAIRN_DATAPLANE_CLIENT_WATCH_H

#include "dataplane/client/core/core.h"
#include "dataplane/client/include/cairn.h"
#include "replication/core/wire/changes.h"

struct watch_client;
struct watch;

struct watch_config {
	const uint8_t *key;
	uint16_t key_bytes;
	/*
	 * CHANGES_KEY, 0 for a prefix, or CHANGES_LOCKS for a lock watch. A lock watch collects the
	 * keys that transactions lock for writing. Only during watch_drain does it read them and
	 * deliver their states, changed or not.
	 */
	uint8_t kind;
	bool keys_only;
	uint8_t server; /* the first to try */
	/* Called when watch_is_ready becomes true, unless it is NULL. It must not call the watch.
	 */
	void (*ready)(void *context);
	void *context;
	/* Makes a lock watch a cut watch (watch_cut.h), which has a gap beyond this many names. */
	uint32_t cut_names_max;
	bool (*cut_ignores)(struct cairn_bytes key);
};

struct watch_event {
	struct cairn_event event;
	/* The remaining fields describe a SYNCED event. */
	bool quiet;    /* no key was unread, or was reported by a node, since the request */
	uint32_t gaps; /* grows whenever the watch may have missed changes and has rescanned */
};

/*
 * The core must have 2 * slots operations to spare, half for polls and half for reads. Returns NULL
 * if memory is exhausted. After watch_client_destroy, the core must not be used again.
 */
struct watch_client *watch_client_create(struct client_core *core, uint32_t slots);
void watch_client_destroy(struct watch_client *c);

/* Processes completed requests and submits new ones. Call it before client_core_output. */
void watch_client_poll(struct watch_client *c, uint64_t now_ns);

/* Returns NULL if memory or CAIRN_WATCHES_MAX is exhausted. */
struct watch *watch_open(struct watch_client *c, const struct watch_config *config);
void watch_close(struct watch *w);

/* Like cairn_watch_next without waiting. watch_is_ready is false if it would return NOT_FOUND. */
enum status watch_next(struct watch *w, const struct watch_event **ret_event);
bool watch_is_ready(const struct watch *w);

/* Returns whether no node has served one of its shards for at least this long. */
bool watch_is_failing(const struct watch *w, uint64_t ns);

/* Returns the node that caused STATUS_OLD_RELEASE. */
uint8_t watch_node(const struct watch *w);

/* Makes a lock watch read a key as if it had been locked. Call it after a SYNCED event. */
void watch_add(struct watch *w, struct cairn_bytes key);

/* Returns whether the watch will read this key. */
bool watch_is_stale(const struct watch *w, struct cairn_bytes key);

/* Returns the number that the next SYNCED event would have in `gaps`. */
uint32_t watch_gaps(const struct watch *w);

/* Both request a SYNCED event. With `pause`, nodes hold back new transactions until then. */
void watch_sync(struct watch *w);
void watch_drain(struct watch *w, bool pause);

/* Changes `pause` for the polls that follow. */
void watch_pause(struct watch *w, bool pause);

#endif
