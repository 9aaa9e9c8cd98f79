/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A bounded search over the production code of the sequencer. Transactions and single-key
 * operations contend for four keys on two workers. Before each turn of a window, the process forks
 * once for each fault, and the child runs on with that fault until the cluster has recovered. Every
 * history must be strictly serializable.
 *
 * SEARCH_TURNS sets the length of the window, SEARCH_DEPTH the number of faults in a history, and
 * SEARCH_SEED the workload.
 */
#include <sys/wait.h>
#include <unistd.h>

#include "replication/core/entry.h"
#include "tests/sim/txn_load.h"
#include "tests/unit/dataplane/sequencer_rig.h"

#define BRIEF_NS  (3 * MS)  /* too short for a view change */
#define LONG_NS	  (55 * MS) /* the node is excluded, and rejoins */
#define BUSY_NS	  (1 * MS)  /* after a fault begins or ends, the slots do not pause */
#define PAUSE_NS  (8 * MS)
#define DEPTH_MAX 3u

enum fault_kind { CRASH, FREEZE_WORKER_0, FREEZE_WORKER_1, DEAFEN };

struct fault {
	enum fault_kind kind;
	uint8_t nodes; /* bitmap */
	uint64_t ns;
};

/* Node 0 is the sequencer, and node 1 its successor. A deaf node hears no frames from node 0. */
static const struct fault faults[] = {
	{ CRASH, 1, BRIEF_NS },		  { CRASH, 1, LONG_NS },
	{ CRASH, 2, BRIEF_NS },		  { CRASH, 3, BRIEF_NS },
	{ CRASH, ALL_NODES, BRIEF_NS },	  { FREEZE_WORKER_0, 1, LONG_NS },
	{ FREEZE_WORKER_1, 1, BRIEF_NS }, { FREEZE_WORKER_0, 2, BRIEF_NS },
	{ FREEZE_WORKER_1, 2, BRIEF_NS }, { DEAFEN, 2, BRIEF_NS },
	{ DEAFEN, 4, LONG_NS },
};

static struct search {
	uint32_t turns, depth, count;
	const struct fault *path[DEPTH_MAX];
	uint64_t ends_ns[DEPTH_MAX]; /* 0 once the fault has ended */
	uint64_t busy_ns;
	uint64_t due_ns[TXN_LOAD_SLOTS]; /* UINT64_MAX while the slot's operation runs */
	bool stops;
} search;

static struct txn_load load;

static uint32_t setting(const char *name, uint32_t otherwise)
{
	const char *text = getenv(name);

	return text ? (uint32_t)strtoul(text, NULL, 10) : otherwise;
}

/* ---- faults ---------------------------------------------------------------------------------- */

static void apply(const struct fault *f, bool active)
{
	for (uint8_t n = 0; n < rig.count; n++) {
		struct node *node = &rig.node[n];

		if (!(f->nodes >> n & 1))
			continue;
		if (f->kind == DEAFEN)
			node->cut = active;
		else if (f->kind != CRASH)
			node->frozen[f->kind == FREEZE_WORKER_1] = active;
		else if (active && node->worker[0])
			stop(n);
		else if (!active && !node->worker[0])
			start(n, 0);
	}
	search.busy_ns = rig.now_ns + BUSY_NS;
}

/* Returns whether some fault is still active. */
static bool end_faults(void)
{
	bool active = false;

	for (uint32_t i = 0; i < search.count; i++) {
		if (search.ends_ns[i] != 0 && rig.now_ns >= search.ends_ns[i]) {
			apply(search.path[i], false);
			search.ends_ns[i] = 0;
		}
		active |= search.ends_ns[i] != 0;
	}
	return active;
}

/* ---- the workload ---------------------------------------------------------------------------- */

static void end_slot(uint64_t slot)
{
	search.due_ns[slot] = rig.now_ns + (rig.now_ns < search.busy_ns ? 0 : PAUSE_NS);
}

static void on_txn(void *context, struct txn *t, uint64_t slot)
{
	(void)context;
	(void)t;
	txn_load_end_txn(&load, (uint32_t)slot);
	end_slot(slot);
}

/* Returns whether some operation is still running. */
static bool step(void)
{
	struct client_completion done;
	bool running = false;

	for (uint8_t i = 0; i < TXN_LOAD_SLOTS; i++) {
		const struct txn_load_route route = { client.core, client.txns,
						      (uint8_t)((i + i / 3) % 3), 0 };

		if (!search.stops && search.due_ns[i] <= rig.now_ns &&
		    txn_load_start(&load, i, &route))
			search.due_ns[i] = UINT64_MAX;
		running |= search.due_ns[i] == UINT64_MAX;
	}
	sequencer_rig_turn();
	while (client_core_complete(client.core, &done)) {
		txn_load_end_single(&load, &done);
		end_slot(done.tag - TXN_LOAD_TAG);
	}
	return running;
}

/* Every node's settled copy of every key counts as a final read. */
static bool is_serializable(void)
{
	uint8_t name[KEY_BYTES_MAX];

	for (uint32_t i = 0; i < (load.current + 1) * CHECK_TXN_KEYS * rig.count; i++) {
		const struct entry *e = sequencer_rig_entry(
			(uint8_t)(i % rig.count), name, txn_load_name(&load, i / rig.count, name));

		if (e && entry_is_pending(e))
			return false;
		if (!e || (e->state == HERMES_VALID && !entry_is_locked(e)))
			txn_load_final(&load, i / rig.count, e);
	}
	return txn_load_check(&load);
}

static bool finish(void)
{
	uint64_t limit_ns = rig.now_ns + 3000 * MS;

	while ((end_faults() || !settled(ALL_NODES)) && rig.now_ns < limit_ns)
		(void)step();
	search.stops = true;
	while (step())
		;
	turn(5 * MS);
	(void)await(ALL_NODES);
	return rig.now_ns < limit_ns && is_serializable();
}

/* ---- the search ------------------------------------------------------------------------------ */

/* Returns true in the child. The parent waits for it, and ends if it fails. */
static bool branch(const struct fault *f, uint32_t at)
{
	pid_t child = fork();
	int status = 0;

	if (child == 0) {
		setenv("CMOCKA_TEST_ABORT", "1", 1);
		search.path[search.count] = f;
		search.ends_ns[search.count++] = rig.now_ns + f->ns;
		apply(f, true);
		return true;
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	if (status != 0)
		fail_msg("with fault %d before turn %u", (int)(f - faults), at);
	return false;
}

/* A child explores the window after its own fault, until the path has its full depth. */
static void explore(void)
{
	for (uint32_t at = 0; at < search.turns && search.count < search.depth; at++) {
		bool is_child = false;

		for (uint32_t i = 0; i < ARRAY_LEN(faults) && !is_child; i++)
			is_child = branch(&faults[i], at);
		at = is_child ? UINT32_MAX : at;
		(void)end_faults();
		(void)step();
	}
}

static void every_fault_at_every_turn(void **state)
{
	const struct txn_load_options options = { .code = true };
	bool passed;

	(void)state;
	sequencer_rig_begin(on_txn);
	txn_load_init(&load, &options, setting("SEARCH_SEED", 1), &rig.now_ns);
	search = (struct search) { .turns = setting("SEARCH_TURNS", 6),
				   .depth = min_u32(setting("SEARCH_DEPTH", 1), DEPTH_MAX),
				   .busy_ns = UINT64_MAX };
	while (load.verdicts < 2)
		(void)step();
	explore();
	passed = finish();
	if (!passed)
		print_error("%s\n", load.violation[0] ? load.violation : "the cluster is stuck");
	if (search.count != 0)
		_exit(!passed);
	assert_true(passed);
	sequencer_rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(every_fault_at_every_turn) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
