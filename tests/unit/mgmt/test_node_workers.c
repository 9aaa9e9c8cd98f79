/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_node_workers.c: nodes of 2, 4 and 16 workers, started as cairn-dataplane starts them. No
 * worker takes a cache line from another one, again and again: the addresses tell. Each needs a
 * shard, and has a secret of its own.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "dataplane/port/netdev_priv.h"
#include "mgmt/dataplane/node_priv.h"
#include "tests/unit/mgmt/one_node.h"

#define LOG_BYTES   (8u << 20)
#define PATIENCE_NS 20000000000ull
#define EVERYBODY   -1 /* reads it in each round */
#define PARTS_MAX   (16u * WORKERS_MAX)

/* Memory that one worker writes in each round, or that everybody reads. */
struct piece {
	const char *name;
	uintptr_t first, last; /* bytes */
	int worker;
};

static uint16_t workers;
static struct one_node one;
static struct piece pieces[PARTS_MAX];
static uint32_t piece_count;

/* ---- a node ---------------------------------------------------------------------------------- */

static bool never(void)
{
	return false;
}

static void await_rounds(const struct node *node)
{
	uint64_t start_ns = idle_clock_ns();

	for (uint16_t i = 0; i < workers; i++) {
		const uint64_t *polls = &node->region->worker[i].polls;

		while (__atomic_load_n(polls, __ATOMIC_RELAXED) == 0) {
			assert_true(idle_clock_ns() < start_ns + PATIENCE_NS);
			usleep(1000);
		}
	}
}

/* ---- its memory ------------------------------------------------------------------------------ */

static void add(const char *name, int worker, const void *from, const void *to)
{
	assert_true(piece_count < PARTS_MAX);
	pieces[piece_count++] = (struct piece) { name, (uintptr_t)from, (uintptr_t)to - 1, worker };
}

/* What somebody adds before or behind it must not get into its lines. */
static void add_own(const char *name, uint16_t worker, const void *from, const void *to)
{
	if ((uintptr_t)from % THREAD_LINE_BYTES != 0)
		fail_msg("%s of worker %u does not begin a line", name, worker);
	add(name, worker, from, to);
}

static void add_worker(const struct node *node, uint16_t i)
{
	const struct node_worker *w = &node->worker[i];
	const struct sleeper *s = &w->poller.sleeper;
	const struct view_board *board = node->board;

	add_own("memory", i, w->mem, (const uint8_t *)w->mem + w->mem_bytes);
	add_own("disk", i, w->disk, (const uint8_t *)w->disk + 1);
	add_own("port", i, &w->net->section, w->net + 1);
	add_own("sleeper", i, &s->idle, s + 1);
	add_own("statistics", i, &node->region->worker[i], &node->region->worker[i + 1]);
	add_own("latencies", i, &node->latency->worker[i], &node->latency->worker[i + 1]);
	add_own("health", i, &board->slot[i], &board->slot[i + 1]);
	add_own("news of links", i, &board->links.heard[i], &board->links.heard[i + 1]);
	add_own("question", i, &node->confirm.wish[i], &node->confirm.wish[i + 1]);
	add("way into the port", EVERYBODY, w->net, &w->net->outbox + 1);
	add("bell", EVERYBODY, &s->asleep, &s->bell + 1);
	add("poller", EVERYBODY, &w->poller, &w->poller.next + 1);
}

static void add_shared(const struct node *node)
{
	const struct view_board *board = node->board;

	add("order", EVERYBODY, board, board->slot);
	add("links", EVERYBODY, &board->links, board->links.refused);
	add("answers", EVERYBODY, &node->confirm, &node->confirm.confirmed + 1);
	add("stop", EVERYBODY, &node->stop, &node->stop + 1);
}

static void check(const struct piece *a, const struct piece *b)
{
	if (a->worker == b->worker || a->last / THREAD_LINE_BYTES < b->first / THREAD_LINE_BYTES ||
	    b->last / THREAD_LINE_BYTES < a->first / THREAD_LINE_BYTES)
		return;
	fail_msg("%s of worker %d and %s of worker %d are in one line", a->name, a->worker, b->name,
		 b->worker);
}

/* Whoever knows a worker's secret can compute the numbers of its sessions. */
static void check_secrets(const struct node *node)
{
	uint64_t words[4 * WORKERS_MAX];
	uint32_t count = 0;

	for (uint16_t i = 0; i < 2 * workers; i++) { /* each twice, as in its next life */
		struct worker_config config;

		node_worker_config(&node->worker[i / 2], &config);
		words[count++] = config.secret[0];
		words[count++] = config.secret[1];
	}
	for (uint32_t i = 0; i < count; i++) {
		assert_int_not_equal(words[i], 0);
		for (uint32_t k = 0; k < i; k++)
			assert_int_not_equal(words[i], words[k]);
	}
}

static void workers_share_no_line_and_no_secret(void **state)
{
	struct problem problem = { 0 };
	struct node *node;

	(void)state;
	assert_int_equal(one_node_make(&one, "/tmp", workers, workers, LOG_BYTES), 0);
	if (node_start(&one.config, never, &node, &problem) < 0)
		fail_msg("%s", problem.text);
	await_rounds(node);
	add_shared(node);
	for (uint16_t i = 0; i < workers; i++)
		add_worker(node, i);
	for (uint32_t i = 0; i < piece_count; i++)
		for (uint32_t k = 0; k < i; k++)
			check(&pieces[k], &pieces[i]);
	check_secrets(node);
	node_stop(node);
}

/* ---- what there cannot be -------------------------------------------------------------------- */

static void each_needs_a_shard(void **state)
{
	struct problem problem = { 0 };
	char text[96], cure[64];
	struct node *node;

	(void)state;
	assert_int_equal(one_node_make(&one, "/tmp", 1, workers - 1, LOG_BYTES), 0);
	one.config.cpu_workers = workers;
	snprintf(text, sizeof(text),
		 "%u workers are configured, but this node was formatted for %u shards", workers,
		 workers - 1);
	snprintf(cure, sizeof(cure), "set [cpu] workers to %u at most", workers - 1);
	assert_int_equal(node_start(&one.config, never, &node, &problem), -EINVAL);
	assert_int_equal(problem.id, PROBLEM_CONFIG_CONFLICT);
	assert_string_equal(problem.text, text);
	assert_string_equal(problem.cure, cure);
}

static int clean(void **state)
{
	(void)state;
	one_node_remove(&one);
	return 0;
}

/* DPDK starts once in a process. */
int main(void)
{
	static const uint16_t counts[] = { 2, 4, 16 };
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(each_needs_a_shard, clean),
		cmocka_unit_test_teardown(workers_share_no_line_and_no_secret, clean),
	};
	int failed = 0, status = 0;

	for (uint32_t i = 0; i < ARRAY_LEN(counts); i++) {
		pid_t child = fork();

		if (child == 0) {
			workers = counts[i];
			return cmocka_run_group_tests(tests, NULL, NULL);
		}
		failed |= child < 0 || waitpid(child, &status, 0) != child || status != 0;
	}
	return failed;
}
