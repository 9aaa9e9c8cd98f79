/* SPDX-License-Identifier: Apache-2.0 */
/* options.h: the command line of cairn-sim. */
#ifndef CAIRN_TESTS_SIM_OPTIONS_H
#define CAIRN_TESTS_SIM_OPTIONS_H

#include "tests/sim/plan.h"

#define SIM_JOBS_MAX 64u

struct options {
	uint64_t from, count;
	uint64_t duration_s; /* if not 0, no seed starts after this time, and count is no minimum */
	uint64_t ops_min, views_min, cuts_min, combined_min, shrink_events;
	uint32_t jobs;
	struct plan_choice choice;
	bool trace, events, digest_only, one, shrink, keep_going, no_audits, failover, disaster;
	bool pauses;
	const char *scenario;
	bool check_replay, plans;
	const char *history, *replay, *output;
};

/* Exits with status 2 after a usage error, and with 0 after --help. */
void options_parse(int argc, char **argv, struct options *o);

/* Print the command that repeats one seed of this run. */
void options_print_replay(const struct options *o, uint64_t seed, FILE *out);

#endif
