/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The switch "lease" runs the production code of leases, locks, observers and the expirer on some
 * clients. These clients pause, their sessions die or are revoked, and their clocks run slow.
 *
 * L-EARLY: a lease and its keys last for a TTL after a successful renewal was sent, and for a TTL
 * after an outage, in which no expirer completes a probe.
 * L-ATOMIC: the keys of a lease disappear together, and before a revocation returns.
 * L-DETACHED: a key that was overwritten or moved to another lease stays.
 * L-GONE: after the faults end, every request for a lock is served, and then no record remains.
 * K-EXCLUDE: at most one request reports that it holds a lock, even if its client is paused.
 * K-TOKEN: each holder has a higher token than the one before.
 * K-OBSERVE: an observer sees holders in order, each with its own value and token.
 *
 * Node clocks that run arbitrarily fast suspend L-EARLY and K-EXCLUDE.
 */
#ifndef CAIRN_TESTS_SIM_SIM_LEASE_H
#define CAIRN_TESTS_SIM_SIM_LEASE_H

#include "replication/core/expiry/lease_record.h"

#define SIM_LEASE_OPS	 32u /* that a client's core needs for this workload */
#define SIM_LEASE_KEYS	 150u
#define SIM_LEASE_PREFIX '&'

struct lease_board;
struct sim;
struct sim_lease;
struct sim_totals;
struct txn_client;

struct sim_lease *sim_lease_create(void);

/* Call these after the coordinators have been destroyed. */
void sim_lease_stop(struct sim_lease *l);
void sim_lease_destroy(struct sim_lease *l);

/* Starts the workload, if the plan has it, on the coordinators of the clients. */
void sim_lease_start(struct sim *s, struct txn_client *const *txns);

/* Returns the board for a worker's configuration, or NULL. */
struct lease_board *sim_lease_board(const struct sim *s);

bool sim_lease_is_host(const struct sim *s, uint32_t client);

/* Returns the end of the client's pause, or 0. Until then, the client must not run. */
uint64_t sim_lease_pause_ns(const struct sim *s, uint32_t client);

/* Returns whether the frames for this client are lost. */
bool sim_lease_is_deaf(const struct sim *s, uint32_t client);

/* Runs the client's share of the workload. Returns the time of its next operation. */
uint64_t sim_lease_turn(struct sim *s, uint32_t client);

/* Returns NULL if the workload is over, and otherwise what remains. */
const char *sim_lease_remains(struct sim *s);

/* Reports a key that is still attached when all leases have ended. That is wrong data, no stall. */
void sim_lease_check_orphans(struct sim *s);

void sim_lease_count(const struct sim *s, struct sim_totals *totals);

static inline bool sim_lease_is_key(const uint8_t *key, uint32_t key_bytes)
{
	return lease_record_of(key, key_bytes) != LEASE_RECORD_NONE ||
	       (key_bytes != 0 && key[0] == SIM_LEASE_PREFIX);
}

#endif
