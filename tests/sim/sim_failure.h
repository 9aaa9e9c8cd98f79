/* SPDX-License-Identifier: Apache-2.0 */
/* The kinds of violation, which the simulator counts separately. Each of them fails the run. */
#ifndef CAIRN_TESTS_SIM_SIM_FAILURE_H
#define CAIRN_TESTS_SIM_SIM_FAILURE_H

enum sim_failure {
	FAILURE_WRONG_ANSWER, /* also lost data, or a broken safety invariant */
	FAILURE_STALL,	      /* the cluster refuses work or does not finish it */
	FAILURE_FALSE_ALARM,  /* a node reports damage that does not exist */
	FAILURE_INTERNAL,     /* a failed assertion, a crash, a leak or an exceeded bound */
	FAILURE_COUNT
};

static inline const char *sim_failure_name(enum sim_failure failure)
{
	static const char *const names[FAILURE_COUNT] = { "wrong answer", "stall", "false alarm",
							  "internal error" };

	return names[failure];
}

#endif
