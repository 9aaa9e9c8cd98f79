/* SPDX-License-Identifier: Apache-2.0 */
/* cairn-sim: the command line, and one process per core over the seeds. */
#include <errno.h>
#include <getopt.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "tests/sim/sim.h"
#include "tests/sim/sim_shrink.h"

#define JOBS_MAX	    64u
#define DISASTERS_SHOW_ALL  1000u
#define OVERLAPS_SHOW_ALL   1000u
#define UNCHANGED_BY_CHANCE 6u

#ifdef CAIRN_MUTANTS
int mutant_active;
#endif

struct options {
	uint64_t from, count, ops_min, views_min, cuts_min, combined_min, shrink_events;
	uint32_t nodes, jobs;
	enum plan_profile profile;
	int engine; /* enum membership_engine; -1: chosen by the seed */
	bool trace, events, digest_only, one, shrink, keep_going, no_audits, failover, disaster;
	bool check_replay;
	const char *history, *replay, *output;
};

/* One slot per process, in shared memory. */
struct job {
	uint64_t seed; /* the one it works on */
	struct sim_totals totals;
};

/* What the processes share. Some seeds take a hundred times as long as others: none is dealt ahead.
 */
struct board {
	_Atomic uint64_t taken; /* seeds */
	struct job job[JOBS_MAX];
};

static void usage(FILE *out)
{
	fputs("usage: cairn-sim [--seeds N] [--from S] [OPTION]...\n"
	      "       cairn-sim --seed S | --replay FILE [OPTION]...\n"
	      "       cairn-sim --failover N [--from S] [--nodes 3|5] [--profile service|raft]\n"
	      "\n"
	      "Simulate a cluster in virtual time, inject faults and check invariants.\n"
	      "\n"
	      "What to run:\n"
	      "  --seeds N           run N seeds (default 100)\n"
	      "  --from S            start at seed S (default 1)\n"
	      "  --seed S            run one seed\n"
	      "  --replay FILE       run a saved trace\n"
	      "  --profile NAME      choose the workload and the faults (see below)\n"
	      "  --nodes N           use 1 to 7 nodes (default: chosen by the seed)\n"
	      "  --engine NAME       use hermes or raft; only with --profile overlap\n"
	      "  --disaster          end each seed with a total outage and lost disks\n"
	      "  --failover N        measure failover time, with N seeds for each fault\n"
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
	      "Exit status: 0 success, 1 violation or too little coverage, 2 usage error.\n"
	      "\n"
	      "Profiles:\n",
	      out);
	for (int i = 0; i < PROFILE_COUNT; i++)
		fprintf(out, "  %-21s %s\n", plan_profiles[i][0], plan_profiles[i][1]);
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

static const char *const engine_names[] = { [ENGINE_HERMES] = "hermes", [ENGINE_RAFT] = "raft" };

static int engine_named(const char *name)
{
	for (size_t i = 0; i < ARRAY_LEN(engine_names); i++) {
		if (strcmp(engine_names[i], name) == 0)
			return (int)i;
	}
	fprintf(stderr, "cairn-sim: --engine %s: unknown engine; use hermes or raft\n", name);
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

static void parse_one(struct options *o, int code, const char *name)
{
	if (code == 's') {
		o->from = number(name, optarg, 0, UINT64_MAX);
		o->one = true;
	} else if (code == 'c') {
		o->count = number(name, optarg, 1, 1000000000);
	} else if (code == 'f') {
		o->from = number(name, optarg, 0, UINT64_MAX / 2);
	} else if (code == 'o') {
		o->ops_min = number(name, optarg, 0, UINT64_MAX);
	} else if (code == 'v') {
		o->views_min = number(name, optarg, 0, UINT64_MAX);
	} else if (code == 'P') {
		o->cuts_min = number(name, optarg, 0, UINT64_MAX);
	} else if (code == 'C') {
		o->combined_min = number(name, optarg, 0, UINT64_MAX);
	} else if (code == 'n') {
		o->nodes = (uint32_t)number(name, optarg, 1, NODES_MAX);
	} else if (code == 'j') {
		o->jobs = (uint32_t)number(name, optarg, 1, JOBS_MAX);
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
	} else if (code == 'g') {
		o->engine = engine_named(optarg);
	} else if (code == 'd') {
		o->digest_only = true;
	} else if (code == 'h') {
		o->history = optarg;
	} else if (code == 'p') {
		o->profile = profile_named(optarg);
	} else if (code == 'S') {
		o->shrink = false;
	} else if (code == 'E') {
		o->shrink_events = number(name, optarg, 1, UINT64_MAX);
	} else if (code == 'O') {
		o->output = optarg;
	} else if (code == 'F') {
		o->count = number(name, optarg, 1, 1000000);
		o->failover = true;
	} else if (code == 'D') {
		o->disaster = true;
	} else if (code == 'r') {
		o->replay = optarg;
		o->one = true;
#ifdef CAIRN_MUTANTS
	} else if (code == 'm') {
		mutant_active = (int)number(name, optarg, 0, 9999);
#endif
	} else {
		usage(code == 'H' ? stdout : stderr);
		exit(code == 'H' ? 0 : 2);
	}
}

static void parse(int argc, char **argv, struct options *o)
{
	static const struct option longs[] = {
		{ "seed", required_argument, NULL, 's' },
		{ "seeds", required_argument, NULL, 'c' },
		{ "from", required_argument, NULL, 'f' },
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
		{ "history", required_argument, NULL, 'h' },
		{ "profile", required_argument, NULL, 'p' },
		{ "no-shrink", no_argument, NULL, 'S' },
		{ "shrink-events", required_argument, NULL, 'E' },
		{ "output", required_argument, NULL, 'O' },
		{ "replay", required_argument, NULL, 'r' },
		{ "failover", required_argument, NULL, 'F' },
		{ "disaster", no_argument, NULL, 'D' },
#ifdef CAIRN_MUTANTS
		{ "mutant", required_argument, NULL, 'm' },
#endif
		{ "help", no_argument, NULL, 'H' },
		{ NULL, 0, NULL, 0 },
	};
	long cores = sysconf(_SC_NPROCESSORS_ONLN);
	int code, which = 0;

	*o = (struct options) { .from = 1,
				.count = 100,
				.engine = -1,
				.shrink = true,
				.shrink_events = SIM_SHRINK_EVENTS };
	o->jobs = cores < 1 ? 1 : cores > JOBS_MAX ? JOBS_MAX : (uint32_t)cores;
	while ((code = getopt_long(argc, argv, "", longs, &which)) != -1)
		parse_one(o, code, longs[which].name);
	if (optind != argc || (!o->one && (o->trace || o->events || o->history))) {
		usage(stderr);
		exit(2);
	}
	if (o->engine >= 0 && o->profile != PROFILE_OVERLAP) {
		fputs("cairn-sim: --engine requires --profile overlap\n", stderr);
		exit(2);
	}
	if (o->disaster && o->profile == PROFILE_ADVERSARY) {
		fputs("cairn-sim: --disaster cannot be used with --profile adversary\n", stderr);
		exit(2);
	}
	if (o->one)
		o->count = o->jobs = 1;
	if (o->jobs > o->count)
		o->jobs = (uint32_t)o->count;
}

static void explain(const struct sim *s, const struct options *o)
{
	fflush(stdout);
	fprintf(stderr, "seed %llu: VIOLATION after %llu events: %s\n", (unsigned long long)s->seed,
		(unsigned long long)s->events, s->violation);
	fprintf(stderr, "seed %llu: replay: cairn-sim --seed %llu", (unsigned long long)s->seed,
		(unsigned long long)s->seed);
	if (o->nodes != 0)
		fprintf(stderr, " --nodes %u", o->nodes);
	if (o->profile != PROFILE_DEFAULT)
		fprintf(stderr, " --profile %s", plan_profiles[o->profile][0]);
	if (o->profile == PROFILE_OVERLAP)
		fprintf(stderr, " --engine %s", engine_names[s->plan.service.engine]);
	if (o->no_audits)
		fputs(" --no-durability", stderr);
	if (o->check_replay)
		fputs(" --check-replay", stderr);
	if (o->disaster)
		fputs(" --disaster", stderr);
#ifdef CAIRN_MUTANTS
	fprintf(stderr, " --mutant %d", mutant_active);
#endif
	fputs(" --events\n", stderr);
}

/* shrink: the shortest trace that shows the same violation, into a file. */
static void shrink(struct sim *s, const struct options *o, uint64_t seed)
{
	char path[64], note[sizeof(s->violation) + 32];
	struct sim_shrunk shrunk;
	struct script script;
	int rc;

	script_init(&script);
	s->trace = s->history = NULL;
	fprintf(stderr, "seed %llu: looking for a shorter run, at most %llu events\n",
		(unsigned long long)seed, (unsigned long long)o->shrink_events);
	if (sim_shrink(s, seed, o->nodes, o->shrink_events, &script, &shrunk)) {
		snprintf(path, sizeof(path), "sim-%llu.trace", (unsigned long long)seed);
		snprintf(note, sizeof(note), "seed %llu: %s", (unsigned long long)seed,
			 shrunk.violation);
		rc = script_write(&script, o->output ? o->output : path, note);
		fprintf(stderr,
			"seed %llu: %u of %u decisions reproduce it (%u runs, %llu events): %s\n",
			(unsigned long long)seed, script.count, shrunk.before, shrunk.runs,
			(unsigned long long)shrunk.events, shrunk.violation);
		fprintf(stderr, "seed %llu: cairn-sim --replay %s --trace%s%s\n",
			(unsigned long long)seed, o->output ? o->output : path, rc == 0 ? "" : ": ",
			rc == 0 ? "" : strerror(-rc));
	} else {
		fprintf(stderr, "seed %llu: the recorded run does not reproduce the failure\n",
			(unsigned long long)seed);
	}
	script_free(&script);
}

/* replay: one run from a file. */
static void replay(const struct options *o, struct sim *s, struct job *job)
{
	struct script script;
	uint32_t line;
	int rc;

	script_init(&script);
	rc = script_read(&script, o->replay, &line);
	if (rc != 0) {
		fprintf(stderr, "cairn-sim: %s: line %u: %s\n", o->replay, line, strerror(-rc));
		exit(2);
	}
	s->follow = &script;
	if (!sim_run(s, 0, 0, &job->totals))
		fprintf(stderr, "%s: VIOLATION after %llu events: %s\n", o->replay,
			(unsigned long long)s->events, s->violation);
	s->follow = NULL;
	script_free(&script);
}

/* work: the next seed that nobody has, until all are done or one is violated. */
static void work(const struct options *o, struct board *board, uint32_t index)
{
	struct job *job = &board->job[index];
	struct sim *s = sim_create();

	if (!s) {
		fputs("cairn-sim: out of memory\n", stderr);
		exit(1);
	}
	s->trace = o->trace || o->events ? stdout : NULL;
	s->trace_all = o->trace;
	s->engine = o->engine;
	s->no_audits = o->no_audits;
	s->profile = o->profile;
	s->ends_badly = o->disaster;
	if (o->history) {
		s->history = fopen(o->history, "w");
		if (!s->history) {
			fprintf(stderr, "cairn-sim: %s: %s\n", o->history, strerror(errno));
			exit(2);
		}
	}
	if (o->replay)
		replay(o, s, job);
	while (!o->replay) {
		uint64_t i = atomic_fetch_add(&board->taken, 1);

		if (i >= o->count)
			break;
		job->seed = o->from + i;
		if (o->check_replay ? sim_run_and_replay(s, job->seed, o->nodes, &job->totals)
				    : sim_run(s, job->seed, o->nodes, &job->totals))
			continue;
		explain(s, o);
		if (o->keep_going)
			continue;
		if (o->shrink && !s->trace)
			shrink(s, o, job->seed);
		break;
	}
	if (s->history)
		fclose(s->history);
	sim_destroy(s);
}

static void fork_jobs(const struct options *o, struct board *board)
{
	struct job *jobs = board->job;
	pid_t pid[JOBS_MAX];

	fflush(NULL);
	for (uint32_t i = 0; i < o->jobs; i++) {
		pid[i] = fork();
		if (pid[i] < 0) {
			fprintf(stderr, "cairn-sim: fork: %s\n", strerror(errno));
			exit(1);
		}
		if (pid[i] == 0) {
			work(o, board, i);
			exit(0);
		}
	}
	for (uint32_t i = 0; i < o->jobs; i++) {
		int status;

		if (waitpid(pid[i], &status, 0) == pid[i] && status == 0)
			continue;
		fprintf(stderr, "seed %llu: VIOLATION: the process died, wait status %d\n",
			(unsigned long long)jobs[i].seed, status);
		jobs[i].totals.violations++;
	}
}

static struct sim_totals sum(const struct options *o, const struct job *jobs)
{
	struct sim_totals t = { 0 };

	for (uint32_t i = 0; i < o->jobs; i++) {
		const struct sim_totals *j = &jobs[i].totals;

		t.seeds += j->seeds;
		t.events += j->events;
		t.ops += j->ops;
		t.unknown += j->unknown;
		t.large += j->large;
		t.full += j->full;
		t.combined += j->combined;
		t.undecided += j->undecided;
		t.violations += j->violations;
		t.digest += j->digest;
		t.virtual_ns += j->virtual_ns;
		t.views += j->views;
		t.leases += j->leases;
		t.promotions += j->promotions;
		t.agreed += j->agreed;
		t.elections += j->elections;
		t.unchanged += j->unchanged;
		t.scans += j->scans;
		t.scanned += j->scanned;
		t.edits += j->edits;
		t.watch_events += j->watch_events;
		t.watch_snapshots += j->watch_snapshots;
		t.txn_commits += j->txn_commits;
		t.txn_snapshots += j->txn_snapshots;
		t.txn_resolved += j->txn_resolved;
#define SIM_FAULT(name) t.name += j->name;
		SIM_FAULTS(SIM_FAULT)
#undef SIM_FAULT
		sim_disasters_add(&t.disasters, &j->disasters);
		sim_overlaps_add(&t.overlaps, &j->overlaps);
	}
	return t;
}

static uint64_t wall_ns(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

static void report(const struct options *o, const struct sim_totals *t, uint64_t spent_ns)
{
	const char *gap = "";
	uint64_t faults = 0;

	if (o->digest_only) {
		printf("%016llx\n", (unsigned long long)t->digest);
		return;
	}
	printf("sim: seeds %llu, events %llu, operations checked %llu (%llu unknown), faults",
	       (unsigned long long)t->seeds, (unsigned long long)t->events,
	       (unsigned long long)t->ops, (unsigned long long)t->unknown);
#define SIM_FAULT(name) faults += t->name;
	SIM_FAULTS(SIM_FAULT)
#undef SIM_FAULT
	printf(" %llu (", (unsigned long long)faults);
#define SIM_FAULT(name) printf("%s" #name " %llu", gap, (unsigned long long)t->name), gap = " ";
	SIM_FAULTS(SIM_FAULT)
#undef SIM_FAULT
	putchar(')');
	printf(", views %llu agreed %llu, elections %llu, leases %llu, joined %llu",
	       (unsigned long long)t->views, (unsigned long long)t->agreed,
	       (unsigned long long)t->elections, (unsigned long long)t->leases,
	       (unsigned long long)t->promotions);
	printf(", unchanged %llu", (unsigned long long)t->unchanged);
	printf(", scans %llu (%llu keys)", (unsigned long long)t->scans,
	       (unsigned long long)t->scanned);
	printf(", large values %llu, refused for lack of space %llu", (unsigned long long)t->large,
	       (unsigned long long)t->full);
	if (o->profile == PROFILE_WATCH)
		printf(", watch events %llu, snapshots %llu", (unsigned long long)t->watch_events,
		       (unsigned long long)t->watch_snapshots);
	if (o->profile == PROFILE_TXN)
		printf(", transactions %llu, snapshots %llu, locks resolved %llu",
		       (unsigned long long)t->txn_commits, (unsigned long long)t->txn_snapshots,
		       (unsigned long long)t->txn_resolved);
	if (t->edits != 0)
		printf(", on keys with a TTL %llu", (unsigned long long)t->edits);
	printf(", combined %llu", (unsigned long long)t->combined);
	printf(", undecided %llu", (unsigned long long)t->undecided);
	printf(", violations %llu, %llu events/s, digest %016llx\n",
	       (unsigned long long)t->violations,
	       (unsigned long long)(t->events * 1000 / (spent_ns / 1000000 + 1)),
	       (unsigned long long)t->digest);
	if (o->profile == PROFILE_OVERLAP)
		sim_overlaps_print_faults(&t->overlaps, stdout);
	if (t->overlaps.disks_read != 0)
		sim_overlaps_print_checks(&t->overlaps, stdout);
	if (!o->disaster)
		return;
	printf("disaster:");
#define SIM_DISASTER(name) printf(" " #name " %llu", (unsigned long long)t->disasters.name);
	SIM_DISASTERS(SIM_DISASTER)
#undef SIM_DISASTER
	putchar('\n');
}

/*
 * changed: membership changes in the seeds of profile default, but for about one in a hundred, in
 * which what was to bring it about came to nothing; one node alone has none. Among a few fresh
 * seeds chance may put several of those, which must not decide the verdict.
 */
static bool changed(const struct options *o, const struct sim_totals *t)
{
	if (o->profile != PROFILE_DEFAULT || o->replay || o->nodes == 1 || o->disaster ||
	    t->unchanged <= t->seeds / 50 + UNCHANGED_BY_CHANCE)
		return true;
	fprintf(stderr, "cairn-sim: in %llu seeds the membership never changed\n",
		(unsigned long long)t->unchanged);
	return false;
}

/* all_drawn: in so many disasters everything happens that can: what never does is not tested. */
static bool all_drawn(const struct options *o, const struct sim_totals *t)
{
	bool all = true;

	if (o->profile == PROFILE_OVERLAP && o->nodes == 0 && o->engine < 0 &&
	    t->seeds >= OVERLAPS_SHOW_ALL)
		return sim_overlaps_complete(&t->overlaps);
	if (!o->disaster || t->seeds < DISASTERS_SHOW_ALL)
		return true;
#define SIM_DISASTER(name)                                                \
	if (t->disasters.name == 0) {                                     \
		fputs("cairn-sim: no seed covered: " #name "\n", stderr); \
		all = false;                                              \
	}
	SIM_DISASTERS(SIM_DISASTER)
#undef SIM_DISASTER
	return all;
}

/* A run that did less than it was asked to has shown nothing. */
static bool enough(const struct options *o, const struct sim_totals *t)
{
	if (t->seeds >= o->count && t->ops >= o->ops_min && t->agreed >= o->views_min &&
	    t->partitions >= o->cuts_min && t->combined >= o->combined_min)
		return true;
	fprintf(stderr,
		"cairn-sim: %llu of %llu seeds, %llu of at least %llu operations checked, "
		"%llu of %llu views agreed on, %llu of %llu partitions, %llu of %llu combined\n",
		(unsigned long long)t->seeds, (unsigned long long)o->count,
		(unsigned long long)t->ops, (unsigned long long)o->ops_min,
		(unsigned long long)t->agreed, (unsigned long long)o->views_min,
		(unsigned long long)t->partitions, (unsigned long long)o->cuts_min,
		(unsigned long long)t->combined, (unsigned long long)o->combined_min);
	return false;
}

/* failover: figures; of one engine when the profile says so. */
static int failover(const struct options *o)
{
	int engine = o->profile == PROFILE_SERVICE ? ENGINE_HERMES
		     : o->profile == PROFILE_RAFT  ? ENGINE_RAFT
						   : -1;

	return sim_failover_run(o->from, (uint32_t)o->count, o->nodes, engine, o->jobs) ? 0 : 1;
}

int main(int argc, char **argv)
{
	struct options o;
	struct sim_totals totals;
	struct board *board;
	uint64_t start_ns = wall_ns();

	parse(argc, argv, &o);
	if (o.failover)
		return failover(&o);
	board = mmap(NULL, sizeof(*board), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1,
		     0);
	if (board == MAP_FAILED) {
		fprintf(stderr, "cairn-sim: mmap: %s\n", strerror(errno));
		return 1;
	}
	if (o.jobs == 1)
		work(&o, board, 0);
	else
		fork_jobs(&o, board);
	totals = sum(&o, board->job);
	report(&o, &totals, wall_ns() - start_ns);
	return totals.violations == 0 && enough(&o, &totals) && changed(&o, &totals) &&
			       all_drawn(&o, &totals)
		       ? 0
		       : 1;
}
