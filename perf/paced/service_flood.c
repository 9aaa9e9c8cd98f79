/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A flood makes 1,000 concurrent calls from one client, again and again until it is killed.
 * It prints a line when it starts, and after each 1,000 calls.
 *
 * The neighbour takes and releases a free lock, and runs a transaction on two keys, every 2 ms. It
 * prints the median and the longest time of each.
 */
#include <poll.h>
#include <stdio.h>

#include "dataplane/client/include/cairn_log.h"
#include "dataplane/client/include/cairn_watch.h"
#include "perf/paced/service.h"
#include "replication/core/time_units.h"

#define CALLS	 1000u
#define PAUSE_MS 2

static struct {
	struct cairn *client;
	struct cairn_session *session;
	struct cairn_log *log;
	char keys[CALLS][16];
	struct cairn_txn_result results[CALLS];
} load;

static void open_client(void)
{
	load.client = service_connect(1024);
	load.session = service_open_session();
}

/* ---- floods ---------------------------------------------------------------------------------- */

static void await_results(void)
{
	static struct cairn_result result;

	while (cairn_open(load.client) != 0) {
		if (cairn_poll(load.client, &result, 1) == 0) {
			cairn_wait(load.client, SERVICE_TIMEOUT_NS);
			continue;
		}
		service_check(result.status);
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
		service_check(cairn_submit(load.client, &op));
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

		service_check(cairn_submit_txn(load.client, &request, i, &load.results[i]));
	}
	await_results();
}

static void attach(void)
{
	uint64_t id;

	service_check(cairn_lease_grant(load.client, SERVICE_TIMEOUT_NS, &id));
	for (uint32_t i = 0; i < CALLS; i++) {
		const struct cairn_txn_op op = { CAIRN_TXN_PUT, cairn_text(load.keys[i]),
						 cairn_text("up"), .ttl_ns = CAIRN_ATTACH };
		const struct cairn_txn_request request = { .then_ops = &op, .then_count = 1 };
		const struct cairn_lease_op call = { CAIRN_LEASE_TXN, id, .tag = i,
						     .request = &request,
						     .result = &load.results[i] };

		service_check(cairn_submit_lease(load.client, &call));
	}
	await_results();
	service_check(cairn_lease_revoke(load.client, id));
}

/* Requests for one name need not enter its queue in order, so each is polled. */
static void lock(bool has_one_name)
{
	static struct cairn_lock *locks[CALLS];
	bool is_done[CALLS] = { 0 };

	for (uint32_t i = 0; i < CALLS; i++)
		service_check(cairn_lock_start(load.session,
					       cairn_text(load.keys[has_one_name ? 0 : i]),
					       cairn_text(""), 0, &locks[i]));
	for (uint32_t left = CALLS, before = 0; left != 0;) {
		if (left == before)
			poll(NULL, 0, 1);
		before = left;
		for (uint32_t i = 0; i < CALLS; i++) {
			if (is_done[i] || cairn_lock_poll(locks[i]) == CAIRN_LOCK_WAITING)
				continue;
			service_check(cairn_lock_wait(locks[i], 0));
			cairn_lock_cancel(locks[i]);
			is_done[i] = true;
			left--;
		}
	}
	for (uint32_t i = 0; i < CALLS; i++)
		service_check(cairn_lock_release(locks[i], SERVICE_TIMEOUT_NS));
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

			service_check(cairn_watch(load.client, &o, &watchers[i]));
		}
		for (uint32_t i = 0; i < ARRAY_LEN(watchers); i++)
			service_check(cairn_watch_next(watchers[i], SERVICE_TIMEOUT_NS, &event));
		for (uint32_t i = 0; i < ARRAY_LEN(watchers); i++)
			cairn_watch_close(watchers[i]);
	}
}

static void open_log(void)
{
	const struct cairn_log_options options = { .name = "flood", .create = 1 };
	const struct cairn_log_event *event;

	service_check(cairn_log_open(load.client, &options, &load.log));
	service_check(cairn_log_claim(load.log, 0));
	do
		service_check(cairn_log_read(load.log, SERVICE_TIMEOUT_NS, &event));
	while (event->kind != CAIRN_LOG_EVENT_WRITER);
}

static void append(void)
{
	if (!load.log)
		open_log();
	for (uint32_t i = 0; i < CALLS; i++)
		service_check(cairn_log_append(load.log, cairn_text(load.keys[i]),
					       SERVICE_TIMEOUT_NS, NULL));
	service_check(cairn_log_commit(load.log, SERVICE_TIMEOUT_NS));
}

_Noreturn void flood_run(const char *name)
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
	open_client();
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

	service_check(cairn_lock_acquire(load.session, cairn_text("neighbour"), cairn_text(""),
					 SERVICE_TIMEOUT_NS, &held));
	service_check(cairn_lock_release(held, SERVICE_TIMEOUT_NS));
}

/* With Raft, the hash tag puts its keys into the shard of the flood. */
static void run_transaction(void)
{
	const struct cairn_txn_op ops[] = { { CAIRN_TXN_INCR, cairn_text("{flood}/a"), .delta = 1 },
					    { CAIRN_TXN_INCR, cairn_text("{flood}/b"),
					      .delta = 1 } };

	service_check(cairn_txn(load.client,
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

void flood_run_neighbour(void)
{
	static struct histogram locks, txns;

	open_client();
	histogram_init(&locks);
	histogram_init(&txns);
	take_free_lock(); /* these two open the sessions */
	run_transaction();
	for (schedule_start(service_schedule); schedule_is_running(service_schedule);
	     poll(NULL, 0, PAUSE_MS)) {
		time_call(take_free_lock, &locks);
		time_call(run_transaction, &txns);
	}
	printf("{\"lock\": [%.3f, %.3f], \"transaction\": [%.3f, %.3f]}\n",
	       (double)histogram_percentile(&locks, 50) / NSEC_PER_MSEC,
	       (double)histogram_percentile(&locks, 100) / NSEC_PER_MSEC,
	       (double)histogram_percentile(&txns, 50) / NSEC_PER_MSEC,
	       (double)histogram_percentile(&txns, 100) / NSEC_PER_MSEC);
	cairn_session_close(load.session);
	cairn_close(load.client);
}
