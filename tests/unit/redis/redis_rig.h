/* SPDX-License-Identifier: Apache-2.0 */
/*
 * redis_rig.h: gateways in memory, in virtual time, before a store that does what cairn.h allows
 * it: it takes operations in any order, refuses some, and does some long after it has said UNKNOWN.
 */
#ifndef CAIRN_TESTS_UNIT_REDIS_REDIS_RIG_H
#define CAIRN_TESTS_UNIT_REDIS_REDIS_RIG_H

#include "mgmt/redis/gateway/gateway.h"
#include "tests/sim/rng.h"

#define RIG_GATEWAYS 3u
#define RIG_KEYS_MAX 4096u
#define RIG_SHARDS   2u

#define RIG_DELETED_SLOTS 256u

struct rig_key {
	struct buffer name, value; /* a name without bytes: the place is free */
	uint64_t version, due_ms;
	bool is_stray; /* a failed node has written this version */
};

struct backend {
	struct rig *rig;
	struct backend_watcher *watcher;
	struct buffer watched;
	uint64_t watched_version; /* as last reported; 0 for an absent key */
	uint64_t shared_cache_bytes;
	uint64_t direct_barrier; /* that the latest direct read had to follow */
	/* For tests to set. */
	bool refuses_watch, delays_watch;
	bool is_cut_off;
	bool clock_may_stop;
	bool is_paused; /* the gateway does not run, and its clock stands still */
	uint64_t lag_ns;
	uint64_t ended_barrier;
	uint32_t thread;		   /* takes effect with rig_restart() */
	uint64_t delay_ns, large_delay_ns; /* of all operations, and of large ones unless urgent */
};

struct rig {
	struct rng rng;
	uint64_t now_ns;
	struct gateway gateway[RIG_GATEWAYS];
	struct backend backend[RIG_GATEWAYS];
	struct list operations;
	struct rig_key key[RIG_KEYS_MAX];
	uint32_t key_count;
	uint64_t last_version;
	bool has_flushed;		     /* until then, edits need not look for a marker */
	uint64_t deleted[RIG_DELETED_SLOTS]; /* version of the last delete, by hash of the key */

	/* For tests to set. */
	uint32_t refused_percent, unknown_percent;
	enum cairn_status updates_end; /* not OK: all do so, and are not done */
	uint32_t direct_percent;       /* of the possible direct reads, how many succeed */
	uint64_t update_delay_ns;      /* of single-key updates */
	const char *slow_key;	       /* if not NULL, only this key has that delay */
	bool is_down;
	struct backend_space space;
	bool is_full; /* updates that add data get NO_SPACE (replication/core/space/reserve.h) */
	const char *locked;    /* transactions that use this key get BUSY; may be NULL */
	const char *undecided; /* keys with this prefix cannot be read; may be NULL */
	const char *in_flight; /* reads of this key fail as undecided; may be NULL */
	uint64_t lock_wait_ns; /* of the next transaction, which gets BUSY if it lacks the time */
	bool has_old_node;     /* the cluster version is 0.7.0 */
	bool requires_credentials;
	bool lacks_sequencer;
	bool aborts_txns;	   /* each attempt aborts after decide(), and another follows */
	bool lacks_lists;	   /* bulk transactions that write get OLD_RELEASE */
	bool lacks_reserve;	   /* if full, it admits only transactions with uses_reserve */
	uint32_t record_bytes_max; /* on what a transaction declares, or 0 */

	bool ignores_flush;    /* the node has not noticed the flush marker */
	uint64_t flush_period; /* counts the edits that pass a marker */
	uint32_t life;	       /* of the node that answers scans */

	struct {
		uint32_t reads, large_reads, updates, commits, runs, splices, spliced_bytes;
		uint64_t written_bytes;
	} count;
};

struct rig_client {
	struct rig *rig;
	struct connection *connection; /* NULL: it was closed */
	struct buffer heard;
	size_t taken; /* of that, by the last rig_reply */
};

/* rig_new: settings as they ship, but for smaller limits. rig_free: all clients are closed. */
struct rig *rig_new(uint64_t seed);
void rig_free(struct rig *r);

/* rig_step: a fraction of a millisecond. rig_run: so long. */
void rig_step(struct rig *r);
void rig_run(struct rig *r, uint64_t ms);

/* Replace an idle gateway with a new one that has the same settings. */
void rig_restart(struct rig *r, uint32_t gateway);

/* rig_find: NULL: there is no such key now. */
struct rig_key *rig_find(struct rig *r, struct text name);

void rig_open(struct rig_client *c, struct rig *r, uint32_t gateway, enum connection_origin origin);
void rig_close(struct rig_client *c);

/* rig_send: when it is wanted; false: never. rig_listen: takes what it is sent. */
bool rig_send(struct rig_client *c, struct text bytes);
void rig_listen(struct rig_client *c);

/* Like rig_listen(), but read at most bytes_max. */
void rig_read(struct rig_client *c, size_t bytes_max);

/* rig_reply: the next whole one that it has heard, until the next call; false: there is none. */
bool rig_reply(struct rig_client *c, struct text *ret_reply);

/* rig_await: runs until there is one; no bytes: the connection has ended instead. */
struct text rig_await(struct rig_client *c);

#endif
