/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The switch "txn" runs txn_load.h on the production coordinator. Coordinators die at random
 * points. Workers report abandoned locks to the production resolver, which runs on a client, often
 * so early that it races with a live coordinator.
 *
 * T-RESOLVED: after the faults end, no lock or record remains. T-EQUAL: all replicas then agree.
 */
#ifndef CAIRN_TESTS_SIM_SIM_TXN_H
#define CAIRN_TESTS_SIM_SIM_TXN_H

#include "tests/sim/sim_feed.h"

#define SIM_TXN_OPS 16u /* that a client's core needs for this workload */

struct sim;
struct sim_totals;
struct sim_txn;

struct sim_txn *sim_txn_create(void);
void sim_txn_destroy(struct sim_txn *t);

/* Call the first before the clients are replaced, and the second afterwards. */
void sim_txn_stop(struct sim_txn *t);
void sim_txn_reset(struct sim *s);

/* Runs the client's share of the workload. Returns the time of its next operation. */
uint64_t sim_txn_turn(struct sim *s, uint32_t client);
void sim_txn_done(struct sim *s, const struct client_completion *done);

/* The report_lock function of a worker. The context is its struct sim_node. */
void sim_txn_report(void *context, const struct abandoned_lock *lock);

/* Returns whether no lock remains and all watches are current. The next two calls follow. */
bool sim_txn_resolved(struct sim *s);
void sim_txn_quiet(struct sim *s);
void sim_txn_verify(struct sim *s);
void sim_txn_count(const struct sim *s, struct sim_totals *totals);

/* Test whether any store contains a lock or a transaction record. */
bool sim_txn_has_lock(struct sim *s);

#endif
