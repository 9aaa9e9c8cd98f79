/* SPDX-License-Identifier: Apache-2.0 */
/*
 * gateway.h: the core of cairn-redis, which performs no I/O. Client bytes arrive through
 * connection.h, the cluster is reached through store/backend.h, and the caller supplies the time,
 * so tests can run it in memory. One thread owns it; group.h combines several.
 *
 * In each loop iteration the caller sets the time, delivers input and backend results, calls
 * gateway_run(), services the connections in `notified`, and calls gateway_evict().
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_GATEWAY_H
#define CAIRN_MGMT_REDIS_GATEWAY_GATEWAY_H

#include <stdatomic.h>

#include "mgmt/common/deletion_event.h"
#include "mgmt/redis/gateway/acl/acl.h"
#include "mgmt/redis/gateway/admin/logs.h"
#include "mgmt/redis/gateway/admin/sentinel.h"
#include "mgmt/redis/gateway/admin/settings.h"
#include "mgmt/redis/gateway/connection/connection.h"
#include "mgmt/redis/gateway/connection/contact.h"
#include "mgmt/redis/gateway/connection/drain.h"
#include "mgmt/redis/gateway/execution/flush_gate.h"
#include "mgmt/redis/gateway/execution/library.h"
#include "mgmt/redis/gateway/execution/throttle.h"
#include "mgmt/redis/gateway/group.h"
#include "mgmt/redis/script/cache.h"
#include "mgmt/redis/script/interpreter.h"
#include "mgmt/redis/store/bookmarks.h"
#include "mgmt/redis/store/executor.h"

struct gateway_table;

struct gateway_calls {
	uint64_t done, failed, refused, lasted_ns;
};

struct gateway {
	struct settings settings;
	struct alarms alarms;
	struct budget budget;
	struct queues queues;
	struct executor executor;
	struct acl acl;
	struct pubsub pubsub;
	struct roster roster;
	struct owners owners;
	struct claims claims;
	struct contact contact;
	struct drain drain;
	struct interpreter *interpreter; /* NULL until the first script */
	struct cache scripts;		 /* see gateway_scripts() */
	struct bookmarks bookmarks;	 /* the group uses those of its first member */
	struct library library;
	struct throttle throttle;
	struct meter meter;
	struct logs logs;
	struct flush_gate flush_gate;
	struct list flushes; /* waiting FLUSHDB and FLUSHALL commands (flush.h) */
	bool is_flushing;
	/* Optional. The caller sets it, and must not block in it. */
	void (*report_deletion)(struct gateway *g, struct deletion_event *e);
	bool (*read_table)(struct gateway *g, struct gateway_table *ret_table); /* likewise */
	struct queues flush_queues; /* a flush must not queue behind the edits that wait for it */
	struct list convoys;	    /* their leaders (convoy.h) */
	struct account memory;	    /* the parent of all connections' accounts */

	struct list connections, ready, notified, unauthenticated;
	struct list at_barrier;	   /* connections whose next command is a direct read (direct.h) */
	uint64_t ended_barrier;	   /* when they were last woken */
	struct list later;	   /* ready connections that have used up this iteration's budget */
	size_t in_flight_bytes;	   /* the sum over all connections */
	bool cut_off;		   /* no node serves this gateway's requests */
	uint32_t connection_count; /* connections with an open socket */
	uint64_t started_ns;
	uint64_t random, random_cursor;
	struct {
		uint64_t connections, rejected, evicted, protocol_errors, wrong_passwords;
		uint64_t bytes_in, bytes_out;
		uint64_t hits, misses; /* keys that read-only commands found and did not find */
		uint64_t direct[BACKEND_DIRECT_RESULTS]; /* commands that tried a direct read */
		struct gateway_calls command[COMMANDS_MAX];
	} count;
	struct group *group, alone;    /* `alone` is its group until it joins another */
	_Atomic size_t reported_bytes; /* memory.bytes, for other threads */
};

/* Set the settings and the time, and zero the rest, first. The seed must be secret. */
void gateway_init(struct gateway *g, struct backend *backend, uint64_t seed);

/* gateway_free() requires an idle gateway: no connections and nothing in flight. */
bool gateway_is_idle(const struct gateway *g);
void gateway_free(struct gateway *g);

/* gateway_run() does all pending work. gateway_due_ns() returns when more is due, or UINT64_MAX. */
void gateway_run(struct gateway *g);
uint64_t gateway_due_ns(const struct gateway *g);

/*
 * While memory is over the limit, kill the largest connection, preferring those whose clients have
 * stopped reading. Call this after sending output.
 */
void gateway_evict(struct gateway *g);

/*
 * Return false if new clients should be refused so that they try another node: the gateway is about
 * to exit, or has lost its cluster. A gateway that has never reached it replies -LOADING instead.
 */
bool gateway_is_listening(const struct gateway *g);

/* Return the memory used by the local node's keys and values and by connections. */
uint64_t gateway_used_bytes(struct gateway *g);

/* Return the script cache that the gateway shares with its group. */
struct cache *gateway_scripts(const struct gateway *g);

uint64_t gateway_random(struct gateway *g);

#endif
