/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/options.h"

#include <errno.h>
#include <getopt.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "tests/sim/plan_switches.h"
#include "tests/sim/sim_shrink.h"

#define SEEDS_MAX      1000000000ull
#define DURATION_MAX_S (365ull * 24 * 3600)

#ifdef CAIRN_MUTANTS
int mutant_active;
#endif

enum { OPTION_PAUSES = 256, OPTION_SCENARIO };

static const char usage_text[] =
	"usage: cairn-sim [--seeds N | --for TIME] [--from S] [OPTION]...\n"
	"       cairn-sim --seed S | --replay FILE [OPTION]...\n"
	"       cairn-sim --failover N [--from S] [--nodes 3|5] [--engine NAME]\n"
	"       cairn-sim --pauses N [--from S] [--scenario TEXT]\n"
	"\n"
	"Simulate a cluster in virtual time, inject faults and check invariants.\n"
	"\n"
	"What to run:\n"
	"  --seeds N           run N seeds (default 100)\n"
	"  --for TIME          run seeds for TIME (such as 90s, 30m or 2h); implies --keep-going\n"
	"  --from S            start at seed S (default 1, or a random seed with --for)\n"
	"  --seed S            run one seed\n"
	"  --replay FILE       run a saved trace\n"
	"  --profile NAME      use another profile than swarm (see below)\n"
	"  --with A,B          turn these switches on in every seed (see below)\n"
	"  --without A,B       turn these switches off in every seed\n"
	"  --only A,B          turn these switches on, and all others off\n"
	"  --nodes N           use 1 to 7 nodes (default: chosen by the seed)\n"
	"  --engine NAME       use hermes or raft (default: chosen by the seed)\n"
	"  --disaster          end each seed with a total outage and lost disks\n"
	"  --failover N        measure failover time, with N seeds for each fault\n"
	"  --pauses N          run N seeds of each scenario with stalled disks or broken links\n"
	"  --scenario TEXT     only those whose name contains TEXT; \"hiccups\" runs only then\n"
	"  --no-durability     skip the DURABILITY check, to see what a loss leads to\n"
	"  --check-replay      record each seed, and require an identical replay\n"
	"  --jobs N            use N processes (default: one for each CPU)\n"
#ifdef CAIRN_MUTANTS
	"  --mutant N          enable deliberate bug N from tests/mutants\n"
#endif
	"\n"
	"Output (the first three need --seed or --replay):\n"
	"  --events            print faults, restarts, elections, views and rejoins\n"
	"  --trace             also print every frame and client operation\n"
	"  --history FILE      write the client history for cairn-check\n"
	"  --digest-only       print only the digest of the run\n"
	"  --plans             print the parameters of each seed instead of running it\n"
	"\n"
	"When a seed fails:\n"
	"  --keep-going        report it without shrinking, and run the other seeds\n"
	"  --no-shrink         do not search for a shorter failing run\n"
	"  --shrink-events N   limit that search to N events (default 40000000)\n"
	"  --output FILE       save the shortest run here (default sim-SEED.trace)\n"
	"\n"
	"Required coverage:\n"
	"  --ops-min N         fail if fewer than N operations were checked\n"
	"  --views-min N       fail if fewer than N views were agreed on\n"
	"  --partitions-min N  fail if fewer than N partitions were injected\n"
	"  --combined-min N    fail if fewer than N writes were combined with another\n"
	"\n"
	"Exit status: 0 success, 1 violation or too little coverage, 2 usage error.\n";

static void usage(FILE *out)
{
	fprintf(out, "%s\nProfiles:\n", usage_text);
	for (int i = 0; i < PROFILE_COUNT; i++)
		fprintf(out, "  %-11s %s\n", plan_profiles[i][0], plan_profiles[i][1]);
	fputs("\nSwitches, and the share of the seeds that have them on:\n", out);
	for (uint32_t i = 0; i < plan_switch_count; i++)
		fprintf(out, "  %-11s %2u%%  %s\n", plan_switches[i].name, plan_switches[i].percent,
			plan_switches[i].help);
}

static enum plan_profile profile_named(const char *name)
{
	for (int i = 0; i < PROFILE_COUNT; i++) {
		if (strcmp(plan_profiles[i][0], name) == 0)
			return (enum plan_profile)i;
	}
	fprintf(stderr, "cairn-sim: --profile %s: unknown profile; --help lists the profiles\n",
		name);
	exit(2);
}

static uint64_t switches_named(const char *option, const char *list)
{
	uint64_t set = 0;
	const char *unknown = plan_switches_parse(list, &set);

	if (!unknown)
		return set;
	fprintf(stderr, "cairn-sim: --%s: unknown switch \"%.*s\"; --help lists the switches\n",
		option, (int)strcspn(unknown, ","), unknown);
	exit(2);
}

static void choose_engine(struct plan_choice *choice, const char *name)
{
	if (strcmp(name, "raft") == 0) {
		choice->with |= plan_switches_named("raft");
	} else if (strcmp(name, "hermes") == 0) {
		choice->without |= plan_switches_named("raft");
	} else {
		fprintf(stderr, "cairn-sim: --engine %s: unknown engine; use hermes or raft\n",
			name);
		exit(2);
	}
}

static uint64_t duration_s(const char *text)
{
	char *unit;
	uint64_t count = strtoull(text, &unit, 10);
	uint64_t scale = *unit == 's' ? 1 : *unit == 'm' ? 60 : *unit == 'h' ? 3600 : 0;

	if (scale != 0 && unit[1] == '\0' && count >= 1 && count <= DURATION_MAX_S / scale)
		return count * scale;
	fprintf(stderr,
		"cairn-sim: --for %s: expected a duration of up to a year, such as 90s, 30m or "
		"2h\n",
		text);
	exit(2);
}

static uint64_t number(const char *name, const char *text, uint64_t low, uint64_t high)
{
	char *end;
	unsigned long long n;

	errno = 0;
	n = strtoull(text, &end, 10);
	if (errno != 0 || end == text || *end != '\0' || *text == '-' || n < low || n > high) {
		fprintf(stderr, "cairn-sim: --%s %s: expected a number from %llu to %llu\n", name,
			text, (unsigned long long)low, (unsigned long long)high);
		exit(2);
	}
	return n;
}

/* What the command line said, beyond struct options. */
struct given {
	bool from, seeds, only;
};

static bool parse_selection(struct options *o, struct given *given, int code, const char *name)
{
	if (code == 's') {
		o->from = number(name, optarg, 0, UINT64_MAX);
		o->one = true;
	} else if (code == 'c') {
		o->count = number(name, optarg, 1, SEEDS_MAX);
		given->seeds = true;
	} else if (code == 'T') {
		o->duration_s = duration_s(optarg);
	} else if (code == 'f') {
		o->from = number(name, optarg, 0, UINT64_MAX / 2);
		given->from = true;
	} else if (code == 'n') {
		o->choice.nodes = (uint32_t)number(name, optarg, 1, NODES_MAX);
	} else if (code == 'g') {
		choose_engine(&o->choice, optarg);
	} else if (code == 'p') {
		o->choice.profile = profile_named(optarg);
	} else if (code == 'w' || code == 'y') {
		o->choice.with |= switches_named(name, optarg);
		given->only |= code == 'y';
	} else if (code == 'W') {
		o->choice.without |= switches_named(name, optarg);
	} else if (code == 'F') {
		o->count = number(name, optarg, 1, 1000000);
		o->failover = true;
	} else if (code == OPTION_PAUSES) {
		o->count = number(name, optarg, 1, 1000000);
		o->pauses = true;
	} else if (code == OPTION_SCENARIO) {
		o->scenario = optarg;
	} else if (code == 'D') {
		o->disaster = true;
	} else if (code == 'r') {
		o->replay = optarg;
		o->one = true;
	} else {
		return false;
	}
	return true;
}

static void parse_other(struct options *o, int code, const char *name)
{
	if (code == 'o') {
		o->ops_min = number(name, optarg, 0, UINT64_MAX);
	} else if (code == 'v') {
		o->views_min = number(name, optarg, 0, UINT64_MAX);
	} else if (code == 'P') {
		o->cuts_min = number(name, optarg, 0, UINT64_MAX);
	} else if (code == 'C') {
		o->combined_min = number(name, optarg, 0, UINT64_MAX);
	} else if (code == 'j') {
		o->jobs = (uint32_t)number(name, optarg, 1, SIM_JOBS_MAX);
	} else if (code == 't') {
		o->trace = true;
	} else if (code == 'e') {
		o->events = true;
	} else if (code == 'k') {
		o->keep_going = true;
	} else if (code == 'R') {
		o->check_replay = true;
	} else if (code == 'A') {
		o->no_audits = true;
	} else if (code == 'd') {
		o->digest_only = true;
	} else if (code == 'L') {
		o->plans = true;
	} else if (code == 'h') {
		o->history = optarg;
	} else if (code == 'S') {
		o->shrink = false;
	} else if (code == 'E') {
		o->shrink_events = number(name, optarg, 1, UINT64_MAX);
	} else if (code == 'O') {
		o->output = optarg;
#ifdef CAIRN_MUTANTS
	} else if (code == 'm') {
		mutant_active = (int)number(name, optarg, 0, 9999);
#endif
	} else {
		usage(code == 'H' ? stdout : stderr);
		exit(code == 'H' ? 0 : 2);
	}
}

static const struct option longs[] = {
	{ "seed", required_argument, NULL, 's' },
	{ "seeds", required_argument, NULL, 'c' },
	{ "from", required_argument, NULL, 'f' },
	{ "for", required_argument, NULL, 'T' },
	{ "with", required_argument, NULL, 'w' },
	{ "without", required_argument, NULL, 'W' },
	{ "only", required_argument, NULL, 'y' },
	{ "nodes", required_argument, NULL, 'n' },
	{ "ops-min", required_argument, NULL, 'o' },
	{ "views-min", required_argument, NULL, 'v' },
	{ "partitions-min", required_argument, NULL, 'P' },
	{ "combined-min", required_argument, NULL, 'C' },
	{ "jobs", required_argument, NULL, 'j' },
	{ "trace", no_argument, NULL, 't' },
	{ "events", no_argument, NULL, 'e' },
	{ "keep-going", no_argument, NULL, 'k' },
	{ "no-durability", no_argument, NULL, 'A' },
	{ "check-replay", no_argument, NULL, 'R' },
	{ "engine", required_argument, NULL, 'g' },
	{ "digest-only", no_argument, NULL, 'd' },
	{ "plans", no_argument, NULL, 'L' },
	{ "history", required_argument, NULL, 'h' },
	{ "profile", required_argument, NULL, 'p' },
	{ "no-shrink", no_argument, NULL, 'S' },
	{ "shrink-events", required_argument, NULL, 'E' },
	{ "output", required_argument, NULL, 'O' },
	{ "replay", required_argument, NULL, 'r' },
	{ "failover", required_argument, NULL, 'F' },
	{ "pauses", required_argument, NULL, OPTION_PAUSES },
	{ "scenario", required_argument, NULL, OPTION_SCENARIO },
	{ "disaster", no_argument, NULL, 'D' },
#ifdef CAIRN_MUTANTS
	{ "mutant", required_argument, NULL, 'm' },
#endif
	{ "help", no_argument, NULL, 'H' },
	{ NULL, 0, NULL, 0 },
};

static void refuse_switches(uint64_t set, const char *why)
{
	if (set == 0)
		return;
	fputs("cairn-sim: ", stderr);
	plan_switches_print(set, stderr);
	fprintf(stderr, ": %s\n", why);
	exit(2);
}

static void check_choice(const struct options *o)
{
	const struct plan_choice *c = &o->choice;

	refuse_switches(c->with & c->without, "a switch cannot be both on and off");
	refuse_switches(c->with & ~plan_profile_switches(c->profile),
			"not available in this profile; use --profile swarm");
	if (o->disaster && c->profile != PROFILE_SWARM) {
		fputs("cairn-sim: --disaster cannot be used with --profile\n", stderr);
		exit(2);
	}
	if (o->disaster)
		refuse_switches(c->with & ~plan_disaster_switches(),
				"not available with --disaster");
}

static void limit_by_time(struct options *o, const struct given *given)
{
	uint32_t random;

	if (o->one || o->failover || o->pauses || given->seeds) {
		fputs("cairn-sim: --for cannot be used with --seeds, --seed, --replay, "
		      "--pauses or --failover\n",
		      stderr);
		exit(2);
	}
	o->count = SEEDS_MAX;
	o->keep_going = true;
	if (given->from)
		return;
	must(getrandom(&random, sizeof(random), 0) == sizeof(random));
	o->from = random * 1000ull;
}

void options_parse(int argc, char **argv, struct options *o)
{
	long cores = sysconf(_SC_NPROCESSORS_ONLN);
	struct given given = { 0 };
	int code, which = 0;

	*o = (struct options) {
		.from = 1, .count = 100, .shrink = true, .shrink_events = SIM_SHRINK_EVENTS
	};
	o->jobs = cores < 1 ? 1 : cores > SIM_JOBS_MAX ? SIM_JOBS_MAX : (uint32_t)cores;
	while ((code = getopt_long(argc, argv, "", longs, &which)) != -1)
		if (!parse_selection(o, &given, code, longs[which].name))
			parse_other(o, code, longs[which].name);
	if (optind != argc || (!o->one && !o->pauses && (o->trace || o->events || o->history))) {
		usage(stderr);
		exit(2);
	}
	check_choice(o);
	if (given.only)
		o->choice.without = ~o->choice.with;
	if (o->duration_s != 0)
		limit_by_time(o, &given);
	if (o->one)
		o->count = o->jobs = 1;
	if (o->jobs > o->count)
		o->jobs = (uint32_t)o->count;
}

static void print_switches(const char *option, uint64_t set, FILE *out)
{
	if (set == 0)
		return;
	fprintf(out, " --%s ", option);
	plan_switches_print(set, out);
}

void options_print_replay(const struct options *o, uint64_t seed, FILE *out)
{
	const struct plan_choice *c = &o->choice;

	fprintf(out, "cairn-sim --seed %llu", (unsigned long long)seed);
	if (c->nodes != 0)
		fprintf(out, " --nodes %u", c->nodes);
	if (c->profile != PROFILE_SWARM)
		fprintf(out, " --profile %s", plan_profiles[c->profile][0]);
	if (c->with != 0 && c->without == ~c->with) {
		print_switches("only", c->with, out);
	} else {
		print_switches("with", c->with, out);
		print_switches("without", c->without, out);
	}
	if (o->no_audits)
		fputs(" --no-durability", out);
	if (o->check_replay)
		fputs(" --check-replay", out);
	if (o->disaster)
		fputs(" --disaster", out);
#ifdef CAIRN_MUTANTS
	fprintf(out, " --mutant %d", mutant_active);
#endif
	fputs(" --events\n", out);
}
