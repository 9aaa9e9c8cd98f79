/* SPDX-License-Identifier: Apache-2.0 */
/* The state of sim_lease.h. sim_lease_keys.c runs the tenants, and sim_lease_locks.c the rest. */
#ifndef CAIRN_TESTS_SIM_SIM_LEASE_PRIV_H
#define CAIRN_TESTS_SIM_SIM_LEASE_PRIV_H

#include "dataplane/base/lease_board.h"
#include "dataplane/client/core/lease/lease_expirer.h"
#include "dataplane/client/core/lease/lease_queue.h"
#include "tests/sim/sim.h"

#define LEASE_HOSTS_MAX	 4u /* clients 1 and up; client 0 runs the availability checks */
#define LEASE_TENANTS	 4u
#define LEASE_CONTENDERS 5u
#define LEASE_NAMES	 2u
#define LEASE_TOKENS	 256u

/* A client that takes part. */
struct lease_host {
	struct lease_client *client;
	struct watch_client *watches;
	struct lease_expirer *expirer; /* or NULL */
	bool is_wanted;
	uint64_t pause_end_ns;
};

/* Holds one lease after another, with keys, and renews them at the last moment. */
struct lease_tenant {
	struct lease_task task;
	struct sim *sim;
	uint64_t id, ttl_ns, sent_ns;
	uint64_t until_ns; /* the lease is promised until then */
	uint8_t name[3][4];
	uint32_t renewals;
	bool is_attached, is_detached, is_revoked, is_over;
	struct cairn_txn_result result;
};

/* Acquires and releases locks, in one session after another. */
struct lease_contender {
	struct lease_session *session;
	struct lease_lock *lock;
	uint64_t request; /* the lock's value */
	uint32_t name;
	bool has_held;
	uint64_t due_ns; /* of its next request, or the end of the current one */
};

struct lease_token {
	uint64_t request, token;
};

struct lease_name {
	struct lease_observer *observer;
	uint64_t token, observed;
	/* The tokens of recent requests, as a holder or the observer has reported them. */
	struct lease_token known[LEASE_TOKENS];
};

struct sim_lease {
	struct sim *sim; /* NULL if the workload is off */
	struct rng rng;
	struct lease_board board;
	uint64_t tick_ns, fault_ns, deaf_end_ns;
	uint32_t host_count, name_count;
	uint64_t requests, holders;
	struct lease_host host[LEASE_HOSTS_MAX];
	struct lease_tenant *tenant[LEASE_TENANTS];
	struct lease_contender contender[LEASE_CONTENDERS];
	/* Those of dead sessions, which may believe that they hold a lock for a while. */
	struct lease_contender dead[LEASE_CONTENDERS];
	struct lease_name name[LEASE_NAMES];
};

/* Returns a TTL in whole milliseconds. */
uint64_t sim_lease_draw_ttl(struct sim_lease *l);

static inline bool sim_lease_is_ending(const struct sim *s)
{
	return s->phase != PHASE_FAULTS;
}

struct lease_tenant *sim_lease_tenant(struct sim *s, struct lease_client *c, uint32_t index);

/* Runs a host's contenders and observers. Returns the time of their next action. */
uint64_t sim_lease_contend(struct sim_lease *l, uint32_t host);

/* Makes a contender's session stop renewing, or revokes its lease from another host. */
void sim_lease_kill(struct sim_lease *l, uint32_t contender);
void sim_lease_revoke(struct sim_lease *l, uint32_t contender);

#endif
