/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_stores.h: comparisons of whole stores. They cover every key of every workload, with its
 * version, value, TTL and lock.
 *
 * STORE-EQUAL: a version of a key has the same contents on every node, no node lacks a write that
 * it must have, and the nodes of an idle cluster hold the same keys.
 * STORE-RECOVERY: recovery from a node's disk reproduces the durable part of its store.
 */
#ifndef CAIRN_TESTS_SIM_SIM_STORES_H
#define CAIRN_TESTS_SIM_SIM_STORES_H

#include "dataplane/worker.h"

#define SIM_ENTRY_TEXT_BYTES 128u

struct sim;

/* Return the store that holds a key on a running data node. */
struct store *sim_stores_of(struct sim *s, uint8_t node, const uint8_t *key, uint32_t key_bytes);

/* Return the key's entry, which may be a tombstone, or NULL. */
const struct entry *sim_stores_find(struct store *store, const uint8_t *key, uint32_t key_bytes);

/* Return a hash of the entry's version and contents, or 0 for NULL or a tombstone. */
uint64_t sim_stores_digest(const struct entry *e);

/* Describe an entry, or NULL, for a message. Returns `out`. */
const char *sim_stores_describe(const struct entry *e, char out[SIM_ENTRY_TEXT_BYTES]);

/* Check a few more entries of one running node against the other nodes. Call at any time. */
void sim_stores_sample(struct sim *s, uint8_t node, uint16_t worker);

/*
 * Compare all nodes of an idle cluster. With Hermes, a write that its coordinator abandoned is
 * replayed only when a client reads the key. If the nodes differ in such a key, this sends the read
 * and returns false, and the caller must try again when the cluster is idle.
 */
bool sim_stores_compare(struct sim *s);

/* Compare a worker that has just been recovered from a node's log with the node's own worker. */
void sim_stores_check_recovery(struct sim *s, uint8_t node, uint16_t log, struct worker *recovered);

#endif
