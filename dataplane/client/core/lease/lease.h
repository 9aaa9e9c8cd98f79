/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The client side of leases (docs/design/leases.md). It runs on a client core and its
 * coordinator and, like them, performs no I/O and reads no clock. It does allocate memory.
 * cairn_lease.h states the guarantees, and lease_session.h adds locks.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_LEASE_H
#define CAIRN_DATAPLANE_CLIENT_LEASE_H

#include "dataplane/client/core/txn/txn.h"
#include "dataplane/client/core/watch/watch.h"
#include "dataplane/client/include/cairn_lease.h"

struct lease_client;

struct lease_outcome {
	uint64_t tag;
	enum status status;
	uint64_t id;
	uint8_t node; /* STATUS_OLD_RELEASE: the node to upgrade */
};

typedef void lease_done(void *context, const struct lease_outcome *outcome);

struct lease_client_config {
	struct client_core *core;
	struct txn_client *txns;      /* its `done` must call lease_client_takes first */
	struct watch_client *watches; /* for sessions and the expirer; otherwise it may be NULL */
	uint32_t ops_max;	      /* operations of the core that are reserved for leases */
	uint8_t server;		      /* the first to try */
};

/*
 * lease_client_create returns NULL if memory is exhausted. lease_client_destroy frees everything
 * that was started on the client, without results. Destroy the coordinator before it, and the
 * watch client after it.
 */
struct lease_client *lease_client_create(const struct lease_client_config *config);
void lease_client_destroy(struct lease_client *c);

/* Returns whether a transaction that has ended belongs to a lease client, which then has it. */
bool lease_client_takes(struct txn *t);

/*
 * Processes results and timers, and submits requests. It also polls the coordinator and the watch
 * client. Call it before client_core_output. The core's deadline includes its timers.
 */
void lease_client_poll(struct lease_client *c, uint64_t now_ns);

/* Asserts its invariants and the coordinator's. Tests call it directly after lease_client_poll. */
void lease_check(const struct lease_client *c);

/* Returns whether a request outside a transaction or watch is in flight. */
bool lease_client_has_requests(const struct lease_client *c);

/*
 * Like cairn_submit_lease, but accepts any TTL that is not 0. After STATUS_OK, lease_client_poll
 * calls `done` exactly once.
 */
enum status lease_submit(struct lease_client *c, const struct cairn_lease_op *op, lease_done *done,
			 void *context, uint64_t now_ns);

#endif
