/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Switches for the worker settings that no workload or fault needs, but that real nodes use.
 * settings.txt accounts for every field of worker_config.
 */
#ifndef CAIRN_TESTS_SIM_PLAN_SETTINGS_H
#define CAIRN_TESTS_SIM_PLAN_SETTINGS_H

#include "tests/sim/plan.h"
#include "tests/sim/rng.h"

/* Idle workers delay their housekeeping, as on a node without pinned workers. */
void plan_settings_lazy(struct plan *p, struct rng *r);

/* Workers wait between log writes, as with [storage] batch_interval_us. */
void plan_settings_paced(struct plan *p, struct rng *r);

/* Varies the settings that are otherwise constant. */
void plan_settings_vary(struct plan *p, struct rng *r);

#endif
