/* SPDX-License-Identifier: Apache-2.0 */
/* nodes.h: the cluster, made of the unit tests' whole nodes and a lock resolver for each. */
#ifndef CAIRN_TESTS_GATEWAY_NODES_H
#define CAIRN_TESTS_GATEWAY_NODES_H

#include "mgmt/redis/server/local_store.h"
#include "tests/gateway/run.h"

void nodes_begin(void);
void nodes_end(void);

/* The nodes own the virtual clock. A step advances it by 50 us. */
void nodes_step(void);
uint64_t nodes_now_ns(void);

/* Both do nothing if the node is already in that state. */
void nodes_crash(uint8_t node);
void nodes_restart(uint8_t node);

/* Pauses or resumes the node's machine, including its gateway. Its clock stands still meanwhile. */
void nodes_pause(uint8_t node, bool is_paused);
bool nodes_is_paused(uint8_t node);

/* Drops the frames from the other nodes, as after a migration that the switch has yet to notice. */
void nodes_deafen(uint8_t node, bool is_deaf);

/* Fill in the readers of the node's stores, which are valid until the next step or crash. */
void nodes_map(uint8_t node, struct local_mapping *ret);

/* These return NULL once all nodes serve, and once no lock remains. All nodes must be running. */
const char *nodes_unready(void);
const char *nodes_leftover(void);

#endif
