/* SPDX-License-Identifier: Apache-2.0 */
/*
 * plan_switches.h: the features and faults that a seed turns on or off.
 *
 * Each switch has a random stream of its own, which is derived from its name. Adding or forcing one
 * switch therefore leaves the others, and their settings, as they were.
 */
#ifndef CAIRN_TESTS_SIM_PLAN_SWITCHES_H
#define CAIRN_TESTS_SIM_PLAN_SWITCHES_H

#include "tests/sim/plan.h"
#include "tests/sim/rng.h"

#define PLAN_SWITCHES_MAX 64u /* a set of switches is a bitmap of indexes into plan_switches */

enum plan_switch_flag {
	SWITCH_SERVICE = 1 << 0, /* needs the real view service */
	SWITCH_LOAD = 1 << 1,	 /* adds a workload or changes the clients */
	SWITCH_FAULT = 1 << 2,
};

struct plan_switch {
	const char *name; /* one lowercase word */
	uint32_t percent; /* of the seeds */
	uint32_t flags;
	/* Changes a plan to which all earlier switches of the table have been applied. */
	void (*apply)(struct plan *p, struct rng *r);
	size_t evidence; /* offset of a sim_totals counter that is 0 if the switch had no effect */
	const char *help;
};

extern const struct plan_switch plan_switches[];
extern const uint32_t plan_switch_count;

/* Return the set of the switches that have any of these flags. */
uint64_t plan_switches_flagged(uint32_t flags);

/* Parse a comma-separated list of names. Returns NULL, or the position of the first unknown one. */
const char *plan_switches_parse(const char *list, uint64_t *ret_set);

/* Return the set for a list of names that is known to be valid. */
uint64_t plan_switches_named(const char *list);

/* Write the set as a comma-separated list. */
void plan_switches_print(uint64_t set, FILE *out);

/* Draw the switches of a seed. A switch that the choice both requires and forbids is off. */
uint64_t plan_switches_draw(uint64_t seed, const struct plan_choice *choice);

/* Apply p->switches to the plan. */
void plan_switches_apply(struct plan *p, uint64_t seed);

#endif
