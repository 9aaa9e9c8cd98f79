/* SPDX-License-Identifier: Apache-2.0 */
/*
 * flood_load ENDPOINTS put|increment|transaction|attach|one-lock|many-locks|watch|append
 * flood_load ENDPOINTS neighbour SECS
 *
 * The first form makes 1,000 concurrent calls from one client, again and again until it is killed.
 * It prints a line when it starts, and after each 1,000 calls.
 *
 * The second takes and releases a free lock, and runs a transaction on two keys, every 2 ms. It
 * prints the median and the longest time of each.
 */
#include <poll.h>
#include <stdio.h>

#include "dataplane/client/include/cairn_lease.h"
#include "dataplane/client/include/cairn_log.h"
#include "dataplane/client/include/cairn_watch.h"
#include "perf/compare/outcome.h"

#define CALLS	   1000u
#define NS_PER_S   1000000000ull
#define TIMEOUT_NS (30 * NS_PER_S)
#define PAUSE_MS   2

static struct {
	struct cairn *client;
	struct cairn_session *session;
	struct cairn_log *log;
	char keys[CALLS][16];
	struct cairn_txn_result results[CALLS];
} load;

static void check(enum cairn_status status)
{
	if (status != CAIRN_OK)
		outcome_fail("a request failed: %s", cairn_status_name(status));
}

/* ---- floods ---------------------------------------------------------------------------------- */

static void await_results(void)
{
	static struct cairn_result result;

	while (cairn_open(load.client) != 0) {
		if (cairn_poll(load.client, &result, 1) == 0) {
			cairn_wait(load.client, TIMEOUT_NS);
			continue;
		}
		check(result.status);
		cairn_txn_result_free(&load.results[result.tag]);
	}
}

static void update(enum cairn_kind kind)
{
	for (uint32_t i = 0; i < CALLS; i++) {
		struct cairn_op op = { .kind = kind,
				       .server = CAIRN_ANY_SERVER,
				       .key = cairn_text("flood/sum"),
				       .delta = 1 };

		if (kind == CAIRN_PUT)
			op.key = op.value = cairn_text(load.keys[i]);
		check(cairn_submit(load.client, &op));
	}
	await_results();
}

static void put(void)
{
	update(CAIRN_PUT);
}

static void increment(void)
{
	update(CAIRN_INCR);
}

static void transact(void)
{
	for (uint32_t i = 0; i < CALLS; i++) {
		const struct cairn_txn_op ops[] = {
			{ CAIRN_TXN_INCR, cairn_text("{flood}/sum"), .delta = 1 },
			{ CAIRN_TXN_PUT, cairn_text(load.keys[i]), .value = cairn_text("up") },
		};
		const struct cairn_txn_request request = { .then_ops = ops, .then_count = 2 };

		check(cairn_submit_txn(load.client, &request, i, &load.results[i]));
	}
	await_results();
}

static void attach(void)
{
	uint64_t id;

	check(cairn_lease_grant(load.client, TIMEOUT_NS, &id));
	for (uint32_t i = 0; i < CALLS; i++) {
		const struct cairn_txn_op op = { CAIRN_TXN_PUT, cairn_text(load.keys[i]),
						 cairn_text("up"), .ttl_ns = CAIRN_ATTACH };
		const struct cairn_txn_request request = { .then_ops = &op, .then_count = 1 };
		const struct cairn_lease_op call = { CAIRN_LEASE_TXN, id, .tag = i,
						     .request = &request,
						     .result = &load.results[i] };

		check(cairn_submit_lease(load.client, &call));
	}
	await_results();
	check(cairn_lease_revoke(load.client, id));
}

/* Requests for one name need not enter its queue in order, so each is polled. */
static void lock(bool has_one_name)
{
	static struct cairn_lock *locks[CALLS];
	bool is_done[CALLS] = { 0 };

	for (uint32_t i = 0; i < CALLS; i++)
		check(cairn_lock_start(load.session, cairn_text(load.keys[has_one_name ? 0 : i]),
				       cairn_text(""), 0, &locks[i]));
	for (uint32_t left = CALLS, before = 0; left != 0;) {
		if (left == before)
			poll(NULL, 0, 1);
		before = left;
		for (uint32_t i = 0; i < CALLS; i++) {
			if (is_done[i] || cairn_lock_poll(locks[i]) == CAIRN_LOCK_WAITING)
				continue;
			check(cairn_lock_wait(locks[i], 0));
			cairn_lock_cancel(locks[i]);
			is_done[i] = true;
			left--;
		}
	}
	for (uint32_t i = 0; i < CALLS; i++)
		check(cairn_lock_release(locks[i], TIMEOUT_NS));
}

static void lock_one(void)
{
	lock(true);
}

static void lock_many(void)
{
	lock(false);
}

/* A handle has at most CAIRN_WATCHES_MAX watches, so the calls come in four parts. */
static void watch(void)
{
	struct cairn_watcher *watchers[CALLS / 4];
	const struct cairn_event *event;

	for (uint32_t first = 0; first < CALLS; first += ARRAY_LEN(watchers)) {
		for (uint32_t i = 0; i < ARRAY_LEN(watchers); i++) {
			struct cairn_watch_options o = { .key = cairn_text(load.keys[first + i]) };

			check(cairn_watch(load.client, &o, &watchers[i]));
		}
		for (uint32_t i = 0; i < ARRAY_LEN(watchers); i++)
			check(cairn_watch_next(watchers[i], TIMEOUT_NS, &event));
		for (uint32_t i = 0; i < ARRAY_LEN(watchers); i++)
			cairn_watch_close(watchers[i]);
	}
}

static void open_log(void)
{
	const struct cairn_log_options options = { .name = "flood", .create = 1 };
	const struct cairn_log_event *event;

	check(cairn_log_open(load.client, &options, &load.log));
	check(cairn_log_claim(load.log, 0));
	do
		check(cairn_log_read(load.log, TIMEOUT_NS, &event));
	while (event->kind != CAIRN_LOG_EVENT_WRITER);
}

static void append(void)
{
	if (!load.log)
		open_log();
	for (uint32_t i = 0; i < CALLS; i++)
		check(cairn_log_append(load.log, cairn_text(load.keys[i]), TIMEOUT_NS, NULL));
	check(cairn_log_commit(load.log, TIMEOUT_NS));
}

static _Noreturn void run_flood(const char *name)
{
	static const struct {
		const char *name;
		void (*run)(void);
	} floods[] = {
		{ "put", put },	      { "increment", increment }, { "transaction", transact },
		{ "attach", attach }, { "one-lock", lock_one },	  { "many-locks", lock_many },
		{ "watch", watch },   { "append", append }
	};
	uint32_t kind = 0;

	while (strcmp(floods[kind].name, name) != 0)
		if (++kind == ARRAY_LEN(floods))
			outcome_fail("'%s' is not a flood; use one such as put or attach", name);
	for (uint32_t i = 0; i < CALLS; i++)
		snprintf(load.keys[i], sizeof(load.keys[i]), "{flood}/%u", i);
	for (uint64_t calls = 0;; calls += CALLS) {
		printf("%llu\n", (unsigned long long)calls);
		fflush(stdout);
		floods[kind].run();
	}
}

/* ---- the neighbour --------------------------------------------------------------------------- */

static void take_free_lock(void)
{
	struct cairn_lock *held;

	check(cairn_lock_acquire(load.session, cairn_text("neighbour"), cairn_text(""), TIMEOUT_NS,
				 &held));
	check(cairn_lock_release(held, TIMEOUT_NS));
}

/* With Raft, the hash tag puts its keys into the shard of the flood. */
static void run_transaction(void)
{
	const struct cairn_txn_op ops[] = { { CAIRN_TXN_INCR, cairn_text("{flood}/a"), .delta = 1 },
					    { CAIRN_TXN_INCR, cairn_text("{flood}/b"),
					      .delta = 1 } };

	check(cairn_txn(load.client,
			&(struct cairn_txn_request) { .then_ops = ops, .then_count = 2 },
			load.results));
	cairn_txn_result_free(load.results);
}

static void time_call(void (*call)(void), struct histogram *latency)
{
	uint64_t sent_ns = outcome_clock_ns();

	call();
	histogram_record(latency, outcome_clock_ns() - sent_ns);
}

static void run_neighbour(double secs)
{
	static struct histogram locks, txns;

	histogram_init(&locks);
	histogram_init(&txns);
	take_free_lock(); /* these two open the sessions */
	run_transaction();
	for (uint64_t end_ns = outcome_clock_ns() + (uint64_t)(secs * 1e9);
	     outcome_clock_ns() < end_ns; poll(NULL, 0, PAUSE_MS)) {
		time_call(take_free_lock, &locks);
		time_call(run_transaction, &txns);
	}
	printf("{\"lock\": [%.3f, %.3f], \"transaction\": [%.3f, %.3f]}\n",
	       (double)histogram_percentile(&locks, 50) / 1e6,
	       (double)histogram_percentile(&locks, 100) / 1e6,
	       (double)histogram_percentile(&txns, 50) / 1e6,
	       (double)histogram_percentile(&txns, 100) / 1e6);
}

int main(int argc, char **argv)
{
	static char error[CAIRN_ERROR_BYTES];
	struct cairn_options options = { .timeout_ns = TIMEOUT_NS,
					 .operations_max = 1024,
					 .error = error };
	uint64_t id;

	if (argc < 3 || argc != 3 + (strcmp(argv[2], "neighbour") == 0))
		outcome_fail(
			"usage: flood_load ENDPOINTS FLOOD, or flood_load ENDPOINTS neighbour "
			"SECS");
	options.endpoints = argv[1];
	if (cairn_connect(&options, &load.client) != 0 ||
	    cairn_session_open(&options, 0, &load.session) != 0)
		outcome_fail("%s", error);
	check(cairn_session_lease(load.session, TIMEOUT_NS, &id));
	if (argc == 3)
		run_flood(argv[2]);
	run_neighbour(outcome_number(argv[3], 0.1, 600));
	cairn_session_close(load.session);
	cairn_close(load.client);
	return 0;
}
