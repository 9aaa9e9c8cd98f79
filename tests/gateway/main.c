/* SPDX-License-Identifier: Apache-2.0 */
/* cairn-gateway-sim: the command line and the summary. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/gateway/run.h"

/* A run of this many seeds must have exercised every feature that the summary counts. */
#define COVERAGE_SEEDS	      30u
#define UNDECIDED_PERCENT_MAX 5u

static const char usage[] =
	"usage: cairn-gateway-sim [--seed N | --seeds COUNT [--from N]] [--trace]\n"
	"\n"
	"Runs Redis clients against gateways and nodes in virtual time, and checks the replies.\n"
	"Odd seeds use the Hermes engine, and even seeds the Raft engine.\n"
	"\n"
	"  --seed N       run this seed only\n"
	"  --seeds COUNT  run this many consecutive seeds (default 100)\n"
	"  --from N       the first of those seeds (default 1)\n"
	"  --trace        print every command, reply and fault\n";

static bool is_running;

static uint64_t number_of(const char *option, const char *text)
{
	char *end = NULL;
	uint64_t number = 0;

	errno = 0;
	if (text && text[0] >= '0' && text[0] <= '9')
		number = strtoull(text, &end, 10);
	if (number > 0 && errno == 0 && *end == '\0')
		return number;
	fprintf(stderr, "%s needs a positive integer, not '%s'\n", option, text ? text : "");
	exit(2);
}

static void report_signal(int number)
{
	/* NOLINTNEXTLINE(bugprone-signal-handler): the process is about to die anyway. */
	run_violation("the process received signal %d", number);
}

/* The node rig's cmocka assertions call exit(). */
static void report_exit(void)
{
	if (is_running)
		run_violation("an assertion of the node rig failed");
}

static int summarize(uint64_t seeds)
{
	const struct {
		const char *name;
		uint64_t count;
	} counts[] = {
		{ "ok", totals.ok },
		{ "refused", totals.refused },
		{ "unknown", totals.unknown },
		{ "watched_commits", totals.watched_commits },
		{ "watched_aborts", totals.watched_aborts },
		{ "transactions", totals.transactions },
		{ "direct_reads", totals.direct_reads },
		{ "crashes", totals.crashes },
		{ "histories", totals.histories },
	};
	const char *missing = NULL;

	printf("seeds=%llu", (unsigned long long)seeds);
	for (size_t i = 0; i < ARRAY_LEN(counts); i++) {
		printf(" %s=%llu", counts[i].name, (unsigned long long)counts[i].count);
		missing = counts[i].count == 0 ? counts[i].name : missing;
	}
	printf(" undecided=%llu digest=%016llx\n", (unsigned long long)totals.undecided,
	       (unsigned long long)totals.digest);
	if (seeds < COVERAGE_SEEDS)
		return 0;
	if (missing)
		fprintf(stderr, "the workload is too weak: %s is 0\n", missing);
	else if (totals.undecided * 100 > totals.histories * UNDECIDED_PERCENT_MAX)
		fprintf(stderr, "over %u%% of the histories are undecided\n",
			UNDECIDED_PERCENT_MAX);
	else
		return 0;
	return 1;
}

int main(int argc, char **argv)
{
	uint64_t first = 1, seeds = 100;

	for (int i = 1; i < argc; i++) {
		const char *option = argv[i];

		if (strcmp(option, "--seed") == 0) {
			first = number_of(option, argv[++i]);
			seeds = 1;
		} else if (strcmp(option, "--seeds") == 0) {
			seeds = number_of(option, argv[++i]);
		} else if (strcmp(option, "--from") == 0) {
			first = number_of(option, argv[++i]);
		} else if (strcmp(option, "--trace") == 0) {
			run_is_traced = true;
		} else if (strcmp(option, "--help") == 0) {
			fputs(usage, stdout);
			return 0;
		} else {
			fprintf(stderr, "unknown option '%s'\n%s", option, usage);
			return 2;
		}
	}
#ifndef __SANITIZE_ADDRESS__
	signal(SIGSEGV, report_signal);
#endif
	signal(SIGABRT, report_signal);
	must(atexit(report_exit) == 0);
	is_running = true;
	for (uint64_t i = 0; i < seeds; i++)
		run_seed(first + i);
	is_running = false;
	return summarize(seeds);
}
