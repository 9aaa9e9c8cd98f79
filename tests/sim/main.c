/* SPDX-License-Identifier: Apache-2.0 */
/* cairn-sim: distributes the seeds over one process per core, and reports their failures. */
#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "tests/sim/report.h"
#include "tests/sim/sim_pauses.h"
#include "tests/sim/sim_shrink.h"

#define SEED_CPU_MAX_S 1800 /* a seed that takes longer is in an endless loop */

/* One for each process. */
struct job {
	uint64_t seed; /* in progress */
	bool in_seed;
	bool has_seeds; /* its last request for a seed succeeded */
	struct report report;
};

/* In shared memory. Seeds differ greatly in cost, so each process takes one at a time. */
struct board {
	_Atomic uint64_t taken; /* seeds */
	_Atomic bool stop;
	uint64_t end_ms; /* with --for */
	struct job job[SIM_JOBS_MAX];
};

static uint64_t now_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static uint64_t cpu_ms(int who)
{
	struct rusage u;

	must(getrusage(who, &u) == 0);
	return (uint64_t)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) * 1000 +
	       (uint64_t)(u.ru_utime.tv_usec + u.ru_stime.tv_usec) / 1000;
}

static void print_replay(const struct options *o, uint64_t seed)
{
	fprintf(stderr, "seed %llu: replay: ", (unsigned long long)seed);
	options_print_replay(o, seed, stderr);
}

static void explain(const struct sim *s, const struct options *o)
{
	fflush(stdout);
	fprintf(stderr, "seed %llu: VIOLATION after %llu events at level %c (%s): %s\n",
		(unsigned long long)s->seed, (unsigned long long)s->events,
		sim_level_name(s->level), sim_failure_name(s->failure), s->violation);
	fprintf(stderr, "seed %llu: switches: ", (unsigned long long)s->seed);
	plan_switches_print(s->plan.switches, stderr);
	fputc('\n', stderr);
	print_replay(o, s->seed);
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
	if (sim_shrink(s, seed, o->shrink_events, &script, &shrunk)) {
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
	if (!sim_run(s, 0, &job->report.totals))
		fprintf(stderr, "%s: VIOLATION after %llu events at level %c (%s): %s\n", o->replay,
			(unsigned long long)s->events, sim_level_name(s->level),
			sim_failure_name(s->failure), s->violation);
	s->follow = NULL;
	script_free(&script);
}

static bool run_seed(const struct options *o, struct sim *s, struct job *job)
{
	struct itimerval limit = { .it_value.tv_sec = SEED_CPU_MAX_S }, no_limit = { 0 };
	struct sim_totals totals = { 0 };
	bool passed;

	job->in_seed = true;
	setitimer(ITIMER_VIRTUAL, &limit, NULL);
	passed = o->check_replay ? sim_run_and_replay(s, job->seed, &totals)
				 : sim_run(s, job->seed, &totals);
	setitimer(ITIMER_VIRTUAL, &no_limit, NULL);
	report_add_seed(&job->report, s->plan.switches, &totals);
	job->in_seed = false;
	return passed;
}

static bool take_seed(const struct options *o, struct board *board, struct job *job)
{
	uint64_t index = atomic_fetch_add(&board->taken, 1);

	job->has_seeds = index < o->count && !board->stop &&
			 (o->duration_s == 0 || index == 0 || now_ms() < board->end_ms);
	if (job->has_seeds)
		job->seed = o->from + index;
	return job->has_seeds;
}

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
	s->no_audits = o->no_audits;
	s->choice = o->choice;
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
	while (!o->replay && take_seed(o, board, job)) {
		if (run_seed(o, s, job))
			continue;
		explain(s, o);
		if (o->keep_going)
			continue;
		if (!atomic_exchange(&board->stop, true) && o->shrink && !s->trace)
			shrink(s, o, job->seed);
	}
	if (s->history)
		fclose(s->history);
	sim_destroy(s);
}

static pid_t start_job(const struct options *o, struct board *board, uint32_t index)
{
	pid_t parent = getpid(), pid;

	board->job[index].has_seeds = false;
	fflush(NULL);
	pid = fork();
	if (pid < 0) {
		fprintf(stderr, "cairn-sim: fork: %s\n", strerror(errno));
		exit(1);
	}
	if (pid != 0)
		return pid;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != parent) /* it died before the signal was armed */
		_exit(1);
	work(o, board, index);
	exit(0);
}

/* Count the death of a process as a violation of the last seed that it took. */
static void report_death(const struct options *o, struct job *job, int status)
{
	bool loops = WIFSIGNALED(status) && WTERMSIG(status) == SIGVTALRM;

	fprintf(stderr, "seed %llu: VIOLATION: the process died: %s\n",
		(unsigned long long)job->seed,
		WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "it exited with an error");
	print_replay(o, job->seed);
	job->report.totals.seeds += job->in_seed;
	job->report.totals.violations++;
	job->report.totals.failures[loops ? FAILURE_STALL : FAILURE_INTERNAL]++;
	job->in_seed = false;
}

/* With --keep-going, a new process replaces one that a seed has killed. */
static void run_jobs(const struct options *o, struct board *board)
{
	pid_t pids[SIM_JOBS_MAX], pid;
	int status;

	for (uint32_t i = 0; i < o->jobs; i++)
		pids[i] = start_job(o, board, i);
	while ((pid = wait(&status)) > 0) {
		for (uint32_t i = 0; i < o->jobs && status != 0; i++) {
			if (pids[i] != pid)
				continue;
			report_death(o, &board->job[i], status);
			if (o->keep_going && board->job[i].has_seeds)
				pids[i] = start_job(o, board, i);
			else
				board->stop = true;
		}
	}
}

static int measure_failover(const struct options *o)
{
	uint64_t raft = plan_switches_named("raft");
	int engine = o->choice.with & raft	? ENGINE_RAFT
		     : o->choice.without & raft ? ENGINE_HERMES
						: -1;

	return sim_failover_run(o->from, (uint32_t)o->count, o->choice.nodes, engine, o->jobs) ? 0
											       : 1;
}

static int measure_pauses(const struct options *o)
{
	struct sim *s = sim_create();
	bool passed;

	must(s != NULL);
	s->trace = o->trace || o->events ? stdout : NULL;
	s->trace_all = o->trace;
	passed = sim_pauses_run(s, o->from, (uint32_t)o->count, o->scenario);
	sim_destroy(s);
	return passed ? 0 : 1;
}

static int print_plans(const struct options *o)
{
	struct plan plan;

	for (uint64_t i = 0; i < o->count; i++) {
		if (o->disaster)
			plan_disaster(&plan, o->from + i, o->choice);
		else
			plan_draw(&plan, o->from + i, &o->choice);
		plan_write(&plan, stdout);
		putchar('\n');
	}
	return 0;
}

int main(int argc, char **argv)
{
	struct options o;
	struct report *report;
	struct board *board;

	setvbuf(stderr, NULL, _IOLBF, 0); /* keeps the lines of several processes apart */
	options_parse(argc, argv, &o);
	if (o.plans)
		return print_plans(&o);
	if (o.failover)
		return measure_failover(&o);
	if (o.pauses)
		return measure_pauses(&o);
	board = mmap(NULL, sizeof(*board), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1,
		     0);
	if (board == MAP_FAILED) {
		fprintf(stderr, "cairn-sim: mmap: %s\n", strerror(errno));
		return 1;
	}
	board->end_ms = now_ms() + o.duration_s * 1000;
	if (o.duration_s != 0 && !o.digest_only)
		printf("sim: the first seed is %llu\n", (unsigned long long)o.from);
	if (o.one) /* a debugger then sees the run */
		work(&o, board, 0);
	else
		run_jobs(&o, board);
	report = &board->job[0].report;
	for (uint32_t i = 1; i < o.jobs; i++)
		report_add(report, &board->job[i].report);
	report_print(report, &o, cpu_ms(RUSAGE_SELF) + cpu_ms(RUSAGE_CHILDREN));
	return report->totals.violations == 0 && report_is_complete(report, &o) ? 0 : 1;
}
