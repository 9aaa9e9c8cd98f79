/* SPDX-License-Identifier: Apache-2.0 */
/* Checks that no poll iteration does more background work than its own load allows. */
#ifndef CAIRN_TESTS_SIM_SIM_LOOP_H
#define CAIRN_TESTS_SIM_SIM_LOOP_H

#include <stdint.h>

struct sim;
struct worker;

/* Calls worker_poll and returns its result. Also imposes the plan's gather_ns on the worker. */
uint32_t sim_loop_poll(struct sim *s, struct worker *w, uint64_t now_ns);

#endif
