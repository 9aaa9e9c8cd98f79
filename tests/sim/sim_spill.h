/* SPDX-License-Identifier: Apache-2.0 */
/* Each worker's second device, which holds its spill file. */
#ifndef CAIRN_TESTS_SIM_SIM_SPILL_H
#define CAIRN_TESTS_SIM_SIM_SPILL_H

#include "storage/body.h"
#include "tests/sim/sim.h"

/* Returns the device for a starting worker, which has lost its contents, or NULL if it has none. */
struct blockdev *sim_spill_start(const struct sim *s, struct sim_worker *w, uint64_t seed);

/* Call before each poll iteration. A completion does not wake the worker, as in production. */
void sim_spill_advance(struct sim *s, uint8_t node, struct sim_worker *w);

/* Crashes the node if its file was damaged. Otherwise it returns, and an assertion fails. */
void sim_spill_on_failure(const void *any_node, int error);

/* Like body_piece, but it also looks into the device, without affecting the worker. */
const uint8_t *sim_spill_piece(const struct bodies *b, uint32_t body, uint32_t piece);

#endif
