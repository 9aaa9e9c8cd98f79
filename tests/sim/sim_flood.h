/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The switch "flood" makes two clients start hundreds of operations at once: increments, reads, and
 * transactions that increment two counters, with and without code. They overflow the clients'
 * windows, the nodes' operation tables and the sequencer's queue.
 *
 * F-ONCE: no two increments of a counter return the same number, and a refused one has no effect.
 * F-FRESH: an operation sees every increment that was acknowledged before it started.
 * F-ATOMIC: the two counters of a transaction are always equal.
 */
#ifndef CAIRN_TESTS_SIM_SIM_FLOOD_H
#define CAIRN_TESTS_SIM_SIM_FLOOD_H

#include "dataplane/client/core/txn/txn.h"

#define SIM_FLOOD_CLIENTS 2u	       /* the first ones */
#define SIM_FLOOD_OPS	  400u	       /* of one burst, at most */
#define SIM_FLOOD_TAG	  (1ull << 38) /* in operations and transactions */
#define SIM_FLOOD_PREFIX  '*'

struct sim;
struct sim_flood;
struct sim_totals;

struct sim_flood *sim_flood_create(void);
void sim_flood_destroy(struct sim_flood *f); /* after the coordinators */

/* Returns the number of further operations that the client's core and its coordinator each need. */
uint32_t sim_flood_ops(const struct sim *s, uint32_t client);

/* Call it after the previous seed's coordinators have been destroyed. */
void sim_flood_reset(struct sim *s);

/* Starts the client's burst if it is due. Returns the time of its next one. */
uint64_t sim_flood_turn(struct sim *s, uint32_t client, struct txn_client *txns);
void sim_flood_done(struct sim *s, const struct client_completion *done);
void sim_flood_txn_done(struct sim *s, struct txn *txn, uint64_t tag);

/* Checks the counters in every store, once the cluster is quiet. */
void sim_flood_quiet(struct sim *s);
void sim_flood_count(const struct sim *s, struct sim_totals *totals);

struct worker;

/* Call after each poll of a worker. */
void sim_flood_note_reserve(struct sim *s, const struct worker *w);

#endif
