/* SPDX-License-Identifier: Apache-2.0 */
/* Three whole nodes with two workers each (service_rig.h), and a client that uses the sequencer. */
#ifndef CAIRN_TESTS_UNIT_TXN_SEQUENCER_RIG_H
#define CAIRN_TESTS_UNIT_TXN_SEQUENCER_RIG_H

#include "dataplane/client/core/txn/txn.h"
#include "tests/unit/dataplane/service_rig.h"

#define ALL_NODES 0x07u

struct sequencer_client {
	struct client_core *core;
	struct txn_client *txns;
};

extern struct sequencer_client client;

/* Starts the nodes, waits until they serve, and creates the client. */
void sequencer_rig_begin_with(uint8_t engine, txn_done *done);
#define sequencer_rig_begin(done) sequencer_rig_begin_with(ENGINE_HERMES, done)
void sequencer_rig_end(void);

/* Changes the client's failover_ns. 0 disables failover. */
void sequencer_rig_set_failover(uint64_t failover_ns);

/* Lets the client and then the nodes run for one turn. */
void sequencer_rig_turn(void);

/* Returns a node's entry for the key, or NULL. */
const struct entry *sequencer_rig_entry(uint8_t node, const void *key, uint16_t key_bytes);

/* Returns whether a frame between nodes holds a message of this type for this shard. */
bool sequencer_rig_has_message(const struct netdev_buf *buf, uint16_t shard, enum wire_type type);

/* Lets pending commits finish, and returns the sum of cairn_txn_commits_total. */
uint64_t sequencer_rig_commits(void);

#endif
