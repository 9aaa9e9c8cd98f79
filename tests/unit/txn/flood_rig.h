/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Three whole nodes (service_rig.h) with production timers and disks that flush in about 0.5 ms,
 * and clients that make many calls of one kind, in a row or concurrently. Time is virtual.
 */
#ifndef CAIRN_TESTS_UNIT_TXN_FLOOD_RIG_H
#define CAIRN_TESTS_UNIT_TXN_FLOOD_RIG_H

#include "dataplane/client/core/lease/lease_session.h"
#include "dataplane/client/core/log/clog.h"
#include "tests/unit/dataplane/service_rig.h"

#define FLOOD_CALLS_MAX	  1000u
#define FLOOD_CLIENTS_MAX 448u
#define FLOOD_FLUSH_NS	  500000u

enum flood_kind {
	FLOOD_PUT,
	FLOOD_INCREMENT,   /* of one key */
	FLOOD_TXN,	   /* increments a common key, and writes one of its own */
	FLOOD_GUARDED_TXN, /* likewise, but the client evaluates it */
	FLOOD_ATTACH,	   /* to one lease */
	FLOOD_ONE_LOCK,	   /* acquires and releases it; all clients use the same name */
	FLOOD_MANY_LOCKS,
	FLOOD_WATCH, /* opens a watch, and closes it when it is synchronised */
	FLOOD_APPEND,
	FLOOD_KINDS
};

extern const char *const flood_names[FLOOD_KINDS];

struct flood_call {
	bool is_open;
	uint64_t began_ns, position;
	struct cairn_txn_result result;
	struct lease_lock *lock;
	struct watch *watch;
};

/* It has the parts of a libcairn handle with a session. */
struct flood_client {
	struct client_core *core;
	struct txn_client *txns;
	struct watch_client *watches;
	struct lease_client *leases;
	struct lease_session *session;
	struct clog_client *logs;
	struct clog *log;
	uint32_t index;
	bool has_input;
	uint32_t value_bytes; /* of FLOOD_PUT */

	/* The current run. Each one uses new keys. */
	enum flood_kind kind;
	uint32_t run, count, window;
	uint32_t started, ended, oldest; /* `oldest` is the first call that may be open */
	uint64_t began_ns, took_ns;	 /* of the whole run */
	uint64_t slowest_ns;		 /* of one call */
	struct flood_call *calls;
};

/* Lists a cmocka test once for each engine, which flood_engine returns. */
/* clang-format off */
#define FLOOD_TESTS(test)                                      \
	{ #test "_with_hermes", test, .initial_state = NULL }, \
	{ #test "_with_raft", test, .initial_state = (void *)&rig }
/* clang-format on */

static inline uint8_t flood_engine(void *const *state)
{
	return *state ? ENGINE_RAFT : ENGINE_HERMES;
}

/* `adjust`, unless NULL, may change each node before it starts. */
void flood_begin_with(uint8_t engine, uint64_t flush_ns, void (*adjust)(uint8_t node));
#define flood_begin(engine, flush_ns) flood_begin_with(engine, flush_ns, NULL)
void flood_set_flush(uint64_t flush_ns);
void flood_end(void);

/* Returns a new client whose session has its lease. `ops` is like operations_max. */
struct flood_client *flood_add_client(uint32_t ops);

/* Starts a run of `count` calls, with up to `window` in flight. A failed call fails the test. */
void flood_start(struct flood_client *c, enum flood_kind kind, uint32_t count, uint32_t window);

static inline bool flood_is_done(const struct flood_client *c)
{
	return c->ended == c->count;
}

/* Lets all clients and then the nodes run for one turn. */
void flood_turn(void);

/* Runs until the client is done, and returns how long its run has taken. */
uint64_t flood_finish(struct flood_client *c);

/* Runs until the clients have removed what their locks have left behind. */
void flood_settle(void);

/* Runs one single-key operation, which must succeed. */
void flood_call(struct flood_client *c, const struct client_op *op);

#endif
