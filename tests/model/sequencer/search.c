/* SPDX-License-Identifier: Apache-2.0 */
/* The depth-first search over schedules, and the checks at the end of each. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/model/runs.h"
#include "tests/model/sequencer/model.h"

#define SETTLE_NS	(100 * MS) /* until Raft's preferred leaders have taken over */
#define STUCK_NS	(500 * MS)
#define EVENTS_PER_WAIT 10000u
#define CHOICES_MAX	8192u

/* A schedule. Its choices are numbered in the order in which it reaches them. */
struct path {
	uint32_t length;
	uint32_t choices[DEVIATIONS_MAX];
	enum deviation deviations[DEVIATIONS_MAX];
};

/* The choices of a schedule that follow its last deviation. */
struct choices {
	uint32_t first, count;
	uint16_t kinds[CHOICES_MAX];
	uint8_t nodes[CHOICES_MAX];
};

/* The process that searches shares it with its parent, which survives a crash. */
struct progress {
	struct path path;
	uint64_t states, schedules, failures;
	uint32_t steps; /* of the trace */
	bool is_cut_short;
};

const struct config *config;
bool search_is_tracing;

static struct search {
	struct progress *progress;
	const struct runs_options *options;
	double end_secs;
	struct choices *choices; /* NULL while no deviation is possible */
	uint32_t reached, taken; /* choices and deviations of the running schedule */
} s;

/* ---- reports --------------------------------------------------------------------------------- */

void search_note(const char *format, ...)
{
	va_list args;

	if (!search_is_tracing)
		return;
	s.progress->steps++;
	printf("%8llu us  ", (unsigned long long)(now_ns / 1000));
	va_start(args, format);
	vprintf(format, args);
	va_end(args);
	printf("\n");
	fflush(stdout);
}

static void print_verdict_head(void)
{
	printf("# %s: %u steps to: ", config->name, s.progress->steps);
}

/* Before the first schedule, there is nothing to repeat. */
_Noreturn void search_violation(const char *format, ...)
{
	va_list args;

	if (search_is_tracing || s.progress->schedules == 0) {
		print_verdict_head();
		va_start(args, format);
		vprintf(format, args);
		va_end(args);
		printf("\n");
		fflush(stdout);
	}
	_exit(1);
}

_Noreturn void must_failed(const char *expression, const char *file, int line)
{
	if (s.progress)
		search_violation("%s:%d: must(%s) failed", file, line, expression);
	fprintf(stderr, "%s:%d: must(%s) failed\n", file, line, expression);
	abort();
}

/* ---- running events -------------------------------------------------------------------------- */

/* Takes the path's deviation if the selected event is its choice. Returns whether it was. */
static bool deviate(void)
{
	const struct path *path = &s.progress->path;
	struct choices *c = s.choices;
	uint8_t node = 0;
	uint16_t kinds = c ? events_deviations(&node) : 0;

	if (kinds == 0)
		return false;
	if (s.taken == path->length) {
		must(c->count < CHOICES_MAX);
		c->kinds[c->count] = kinds;
		c->nodes[c->count++] = node;
		return false;
	}
	if (s.reached++ != path->choices[s.taken])
		return false;
	must(kinds >> path->deviations[s.taken] & 1); /* schedules are deterministic */
	events_deviate(path->deviations[s.taken++]);
	c->first = s.reached;
	return true;
}

/* Runs until no event is ready and the goal is reached. */
static void run_until(bool (*goal)(void), const char *what)
{
	uint64_t end_ns = now_ns + STUCK_NS;

	for (;;) {
		for (uint32_t events = 0; events_select(); events++) {
			if (events == EVENTS_PER_WAIT)
				search_violation("the nodes exchange messages without end");
			if (deviate())
				continue;
			events_run();
			s.progress->states += s.taken == s.progress->path.length;
		}
		if (goal())
			return;
		if (now_ns >= end_ns) {
			history_check();
			search_violation("stuck: %s", what);
		}
		events_wait();
	}
}

/* ---- one schedule ---------------------------------------------------------------------------- */

static bool is_idle(void)
{
	return workload_is_done() && events_is_healthy() && cluster_is_complete();
}

static bool is_ready(void)
{
	return now_ns >= SETTLE_NS && is_idle();
}

static bool is_rested(void)
{
	return now_ns >= SETTLE_NS + 20 * MS && is_idle();
}

static bool replicas_agree(void)
{
	if (!is_idle())
		return false;
	for (uint32_t i = 0; i < KEYS * NODES; i++) {
		enum key key = i / NODES;
		const struct entry *e =
			workload_entry(cluster_worker((uint8_t)(i % NODES), key % WORKERS), key);
		const struct entry *first = workload_entry(cluster_worker(0, key % WORKERS), key);

		if ((e && (entry_is_pending(e) || entry_is_locked(e))) ||
		    workload_number(e) != workload_number(first))
			return false;
	}
	return true;
}

static void run_pinned(const struct operation *operations, const char *what)
{
	workload_run(operations, true);
	run_until(workload_is_done, what);
}

static void read_everywhere(void)
{
	static struct operation reads[KEYS * NODES + 1];

	for (uint32_t i = 0; i < KEYS * NODES; i++)
		reads[i] = (struct operation) { AS_SINGLE,
						{ { CAIRN_TXN_GET, i / NODES, 0 } },
						.node = (uint8_t)(i % NODES),
						.overlaps = true };
	run_pinned(reads, "a node does not serve a read");
}

/* With the Raft engine, only a transaction within one shard uses the sequencer. */
static const struct operation first_writes[] = {
	{ AS_CODE, .thens = { { CAIRN_TXN_PUT, A, 1 } } },
	{ AS_CODE, .thens = { { CAIRN_TXN_PUT, B, 1 } } },
	{ AS_SINGLE, .thens = { { CAIRN_TXN_INCR, B, 1 } }, .node = 1 },
	{ 0 },
};
static const struct operation last_writes[2][2] = {
	{ { AS_CODE, .thens = { { CAIRN_TXN_INCR, A, 1000 }, { CAIRN_TXN_INCR, B, 1000 } } } },
	{ { AS_CODE, .thens = { { CAIRN_TXN_INCR, A, 1000 }, { CAIRN_TXN_INCR, C, 1000 } } } },
};

/* In the snapshot, all sessions are open, A is 1, B is 2, and the other keys are absent. */
static void prepare(void)
{
	events_create();
	history_create();
	workload_create();
	workload_connect();
	cluster_create();
	run_until(is_ready, "the cluster does not start");
	read_everywhere();
	run_pinned(first_writes, "the first transactions do not end");
	run_until(is_rested, "the cluster does not stay complete");
	snapshot_take();
	workload_disconnect();
}

static void run_schedule(struct choices *ret_choices)
{
	snapshot_restore();
	workload_connect();
	ret_choices->first = ret_choices->count = s.reached = s.taken = 0;
	s.progress->schedules++;
	s.choices = ret_choices;
	workload_run(config->operations, false);
	run_until(is_idle, "an operation does not end, or a node does not return");
	must(s.taken == s.progress->path.length);
	s.choices = NULL;
	search_note("the final checks start");
	read_everywhere();
	run_pinned(last_writes[config->is_raft], "a new transaction does not end");
	run_until(replicas_agree, "the replicas differ, or a key stays pending or locked");
	history_check();
	s.progress->failures += events_had_failure();
	workload_disconnect();
}

/* ---- all schedules --------------------------------------------------------------------------- */

/* Returns the bit of the first allowance that fits and is not in the bitmap `used`, or 0. */
static uint32_t allowance_for(enum deviation deviation, uint8_t node, uint32_t used)
{
	for (uint32_t i = 0; i < DEVIATIONS_MAX; i++) {
		const struct allowance *a = &config->allowances[i];

		if (!(used >> i & 1) && (a->kinds >> deviation & 1) &&
		    (a->nodes == 0 || (a->nodes >> node & 1)))
			return 1u << i;
	}
	return 0;
}

/* Runs the current path, and every extension of it up to this length. */
/* NOLINTNEXTLINE(misc-no-recursion): the depth is at most DEVIATIONS_MAX */
static void explore(uint32_t length_max, uint32_t used)
{
	struct progress *p = s.progress;
	uint32_t length = p->path.length;
	struct choices c;

	run_schedule(&c);
	for (uint32_t i = 0; length < length_max && i < c.count * DEVIATION_COUNT; i++) {
		uint32_t choice = i / DEVIATION_COUNT;
		enum deviation deviation = i % DEVIATION_COUNT;
		uint32_t allowance = allowance_for(deviation, c.nodes[choice], used);

		if (allowance == 0 || !(c.kinds[choice] >> deviation & 1))
			continue;
		p->is_cut_short = p->states >= s.options->states_max || runs_secs() >= s.end_secs;
		if (p->is_cut_short)
			return;
		p->path.length = length + 1;
		p->path.choices[length] = c.first + choice;
		p->path.deviations[length] = deviation;
		explore(length_max, used | allowance);
	}
}

/* The bound grows one deviation at a time, so a violation is reported with as few as possible. */
static void deepen(uint32_t depth_max)
{
	prepare();
	for (uint32_t depth = 0; depth <= depth_max && !s.progress->is_cut_short; depth++) {
		*s.progress = (struct progress) { 0 };
		explore(depth, 0);
	}
}

static void trace(uint32_t depth)
{
	prepare();
	search_is_tracing = true;
	explore(depth, 0);
}

/* Returns the wait status of a process that calls the function. */
static int run_child(void (*function)(uint32_t), uint32_t depth)
{
	pid_t child = fork();
	int status = 0;

	if (child == 0) {
		function(depth);
		_exit(0);
	}
	if (child < 0 || waitpid(child, &status, 0) != child) {
		perror("cairn-sequencer-model: cannot run a child process");
		exit(2);
	}
	return status;
}

static struct runs_result search(uint32_t index, const struct runs_options *options)
{
	struct progress *shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE,
				       MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	double begin_secs = runs_secs();
	uint32_t depth = 0;
	struct progress p;
	bool is_violated;

	must(shared != MAP_FAILED);
	config = &configs[index];
	s = (struct search) { shared, options, .end_secs = begin_secs + (double)options->secs_max };
	while (depth < options->depth_max && config->allowances[depth].kinds != 0)
		depth++;
	is_violated = run_child(deepen, depth) != 0;
	p = *shared;
	if (is_violated && p.schedules != 0 && WIFSIGNALED(run_child(trace, 0))) {
		print_verdict_head();
		printf("the process crashes\n");
	}
	s.progress = NULL;
	must(munmap(shared, sizeof(*shared)) == 0);
	printf("model %s: %llu states, depth %u, %s, %u violations (%llu schedules, %llu with a "
	       "failure; %.1f s)\n",
	       config->name, (unsigned long long)p.states, depth,
	       runs_outcome(!p.is_cut_short && !is_violated, false), is_violated,
	       (unsigned long long)p.schedules, (unsigned long long)p.failures,
	       runs_secs() - begin_secs);
	return (struct runs_result) { p.states, depth, is_violated, p.is_cut_short };
}

int main(int argc, char **argv)
{
	static struct runs_situation situations[RUNS_MAX];
	const struct runs_program program = { .name = "cairn-sequencer-model",
					      .situations = situations,
					      .count = config_count,
					      .depth_max = DEVIATIONS_MAX,
					      .search = search };

	for (uint32_t i = 0; i < config_count && i < RUNS_MAX; i++)
		situations[i] = (struct runs_situation) { configs[i].name, configs[i].what,
							  !configs[i].is_long };
	return runs_main(argc, argv, &program);
}
