/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The switch "auth". All nodes and clients authenticate and keep rotating their secrets, while
 * an adversary alters, truncates, reflects, redirects, strips and replays their frames. Besides the
 * usual invariants, the simulator checks these through linker wrappers:
 *
 *   A-NONCE      no nonce is used twice under one key
 *   A-AUTHENTIC  a frame is accepted only exactly as the channel's other end sealed it
 *   A-ONCE       a frame is accepted at most once
 *   A-SIZE       a response to an unverified address is no larger than its request
 *
 * The functions do nothing if the switch is off.
 */
#ifndef CAIRN_TESTS_SIM_SIM_ADVERSARY_H
#define CAIRN_TESTS_SIM_SIM_ADVERSARY_H

#include "tests/sim/sim.h"

void sim_adversary_reset(struct sim *s);

/* Give a starting worker its keys, and a new client core its credential. */
void sim_adversary_worker(struct sim *s, uint8_t node, struct worker_config *config);
void sim_adversary_client(struct sim *s, uint32_t client);

/* Return this client, or one beside it if this one is not authenticated as a local client. */
uint32_t sim_adversary_local_client(const struct sim *s, uint32_t client);

/* The network's watcher. In every seed, it passes the unsealed frame to sim_watch_frame. */
sim_net_watcher sim_adversary_frame;

void sim_adversary_add_totals(struct sim_totals *totals);

#endif
