/* SPDX-License-Identifier: Apache-2.0 */
/* The three levels of faults in docs/start/guarantees.md. A seed's level only rises. */
#ifndef CAIRN_TESTS_SIM_SIM_LEVEL_H
#define CAIRN_TESTS_SIM_SIM_LEVEL_H

enum sim_level {
	LEVEL_A, /* a majority has intact disks: safe, and serves without an operator */
	LEVEL_B, /* more damage, or a rollback that lossy_disks covers: safe, but may wait */
	LEVEL_C, /* any other silent rollback: writes may be lost, but serving replicas agree */
	LEVEL_COUNT
};

static inline void sim_level_raise(enum sim_level *level, enum sim_level least)
{
	if (*level < least)
		*level = least;
}

static inline char sim_level_name(enum sim_level level)
{
	return (char)('A' + level);
}

#endif
