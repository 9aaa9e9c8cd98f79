/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lease_load ENDPOINTS lock|locks|renew COUNT WARMUP SECS
 *
 * lock   COUNT threads, each with its own session, acquire and release one lock. Counts the changes
 *        of holder, and measures each wait.
 * locks  COUNT threads share one session, and each acquires and releases its own lock. Counts the
 *        acquisitions, and measures each together with its release.
 * renew  COUNT leases with a TTL of 3 s and one key each. Renews each once a second, evenly spaced,
 *        and reports how many keys are missing at the end.
 *
 * For locks, the warm-up starts after COUNT acquisitions, when the initial burst has been queued.
 */
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "dataplane/client/include/cairn_lease.h"
#include "perf/compare/outcome.h"

#define CONTENDERS_MAX	 1000u
#define LEASES_MAX	 60000u
#define GRANTS_IN_FLIGHT 64u
#define BATCH		 256u
#define VALUE_BYTES	 64
#define NS_PER_S	 1000000000ull
#define TTL_NS		 (3 * NS_PER_S)
#define TIMEOUT_NS	 (30 * NS_PER_S)
#define TICK_NS		 1000000u
#define PREFIX		 "leased/"

struct lease {
	uint64_t id;
	uint64_t sent_ns; /* of the renewal in flight, or 0 */
	struct cairn_txn_result attached;
};

static struct {
	struct cairn_options options;
	char error[CAIRN_ERROR_BYTES];
	uint32_t count;
	uint64_t warmup_ns, run_ns;
	_Atomic uint64_t begin_ns, end_ns; /* UINT64_MAX until start() */
	atomic_uint acquisitions;
	struct histogram latency;
	/* lock: only the holder accesses `latency`, `previous` and `token`. */
	atomic_uint holders;
	const struct cairn_session *previous;
	uint64_t token;
	/* locks */
	struct cairn_session *session;
	pthread_mutex_t latency_mutex;
	/* renew */
	struct cairn *client;
	uint32_t started, ready;
	struct lease leases[LEASES_MAX];
} load = { .begin_ns = UINT64_MAX,
	   .end_ns = UINT64_MAX,
	   .latency_mutex = PTHREAD_MUTEX_INITIALIZER };

static void check(enum cairn_status status)
{
	if (status != CAIRN_OK)
		outcome_fail("a request failed: %s", cairn_status_name(status));
}

static void start(void)
{
	load.begin_ns = outcome_clock_ns() + load.warmup_ns;
	load.end_ns = load.begin_ns + load.run_ns;
}

static void record(uint64_t sent_ns)
{
	uint64_t now_ns = outcome_clock_ns();

	if (now_ns >= load.begin_ns && now_ns < load.end_ns)
		histogram_record(&load.latency, now_ns - sent_ns);
}

static struct cairn_lock *acquire(struct cairn_session *session, const char *name)
{
	struct cairn_lock *lock;

	check(cairn_lock_acquire(session, cairn_text(name), cairn_text(""), TIMEOUT_NS, &lock));
	if (++load.acquisitions == load.count)
		start();
	return lock;
}

static struct cairn_session *open_session(void)
{
	struct cairn_session *session;
	uint64_t id;

	if (cairn_session_open(&load.options, 0, &session) != 0)
		outcome_fail("%s", load.error);
	check(cairn_session_lease(session, TIMEOUT_NS, &id));
	return session;
}

/* ---- lock handovers -------------------------------------------------------------------------- */

static void *contend(void *session)
{
	for (uint64_t sent_ns; (sent_ns = outcome_clock_ns()) < load.end_ns;) {
		struct cairn_lock *lock = acquire(session, "lock");

		if (load.holders++ != 0 || cairn_lock_token(lock) <= load.token)
			outcome_fail("two clients hold the lock, or its token did not increase");
		if (load.previous != session)
			record(sent_ns);
		load.previous = session;
		load.token = cairn_lock_token(lock);
		load.holders--;
		check(cairn_lock_release(lock, TIMEOUT_NS));
	}
	return NULL;
}

/* Closing waits for the expirer, so hundreds of sessions in a row would take seconds. */
static void *close_session(void *session)
{
	cairn_session_close(session);
	return NULL;
}

static void run_handovers(void)
{
	static struct cairn_session *sessions[CONTENDERS_MAX];
	static pthread_t threads[CONTENDERS_MAX];

	for (uint32_t i = 0; i < load.count; i++)
		sessions[i] = open_session();
	for (uint32_t i = 0; i < load.count; i++)
		must(pthread_create(&threads[i], NULL, contend, sessions[i]) == 0);
	for (uint32_t i = 0; i < load.count; i++)
		pthread_join(threads[i], NULL);
	for (uint32_t i = 0; i < load.count; i++)
		must(pthread_create(&threads[i], NULL, close_session, sessions[i]) == 0);
	for (uint32_t i = 0; i < load.count; i++)
		pthread_join(threads[i], NULL);
	outcome_print(&load.latency, load.begin_ns, load.end_ns);
}

/* ---- different locks ------------------------------------------------------------------------- */

static void *cycle(void *name)
{
	for (uint64_t sent_ns; (sent_ns = outcome_clock_ns()) < load.end_ns;) {
		check(cairn_lock_release(acquire(load.session, name), TIMEOUT_NS));
		pthread_mutex_lock(&load.latency_mutex);
		record(sent_ns);
		pthread_mutex_unlock(&load.latency_mutex);
	}
	return NULL;
}

static void run_different_locks(void)
{
	static char names[CONTENDERS_MAX][32];
	static pthread_t threads[CONTENDERS_MAX];

	load.session = open_session();
	for (uint32_t i = 0; i < load.count; i++) {
		snprintf(names[i], sizeof(names[i]), "locks/%08u", i);
		must(pthread_create(&threads[i], NULL, cycle, names[i]) == 0);
	}
	for (uint32_t i = 0; i < load.count; i++)
		pthread_join(threads[i], NULL);
	cairn_session_close(load.session);
	outcome_print(&load.latency, load.begin_ns, load.end_ns);
}

/* ---- renewals -------------------------------------------------------------------------------- */

static void submit(uint32_t index, enum cairn_lease_kind kind,
		   const struct cairn_txn_request *request)
{
	struct lease *lease = &load.leases[index];
	const struct cairn_lease_op op = { .kind = kind,
					   .id = lease->id,
					   .ttl_ns = TTL_NS,
					   .tag = (uint64_t)kind << 32 | index,
					   .request = request,
					   .result = &lease->attached };

	if (kind == CAIRN_LEASE_RENEW)
		lease->sent_ns = outcome_clock_ns();
	check(cairn_submit_lease(load.client, &op));
}

static void attach(uint32_t index)
{
	char key[32], value[VALUE_BYTES];

	snprintf(key, sizeof(key), PREFIX "key:%08u", index);
	memset(value, 'v', sizeof(value));
	const struct cairn_txn_op put = {
		CAIRN_TXN_PUT, cairn_text(key), { value, sizeof(value) }, .ttl_ns = CAIRN_ATTACH
	};

	submit(index, CAIRN_LEASE_TXN,
	       &(struct cairn_txn_request) { .then_ops = &put, .then_count = 1 });
}

static void on_result(const struct cairn_result *result)
{
	struct lease *lease = &load.leases[(uint32_t)result->tag];
	uint64_t kind = result->tag >> 32;

	if (result->status != CAIRN_NOT_FOUND)
		check(result->status);
	if (kind == CAIRN_LEASE_GRANT) {
		lease->id = (uint64_t)result->number;
		attach((uint32_t)result->tag);
	} else if (kind == CAIRN_LEASE_TXN) {
		cairn_txn_result_free(&lease->attached);
		if (++load.ready == load.count)
			start();
	} else {
		if (result->status == CAIRN_OK)
			record(lease->sent_ns);
		lease->sent_ns = 0;
	}
}

static void run_renewals(void)
{
	static struct cairn_result results[BATCH];
	uint64_t first_ns = outcome_clock_ns(), turn = 0;
	struct cairn_sum sum;

	load.options.operations_max = load.count + BATCH;
	if (cairn_connect(&load.options, &load.client) != 0)
		outcome_fail("%s", load.error);
	while (outcome_clock_ns() < load.end_ns) {
		uint64_t due = (outcome_clock_ns() - first_ns) * load.count / NS_PER_S;
		uint32_t count;

		while (load.started < min_u32(load.count, load.ready + GRANTS_IN_FLIGHT))
			submit(load.started++, CAIRN_LEASE_GRANT, NULL);
		for (; turn < due; turn++) {
			uint32_t index = (uint32_t)(turn % load.count);

			if (load.leases[index].id != 0 && load.leases[index].sent_ns == 0)
				submit(index, CAIRN_LEASE_RENEW, NULL);
		}
		count = cairn_poll(load.client, results, BATCH);
		for (uint32_t i = 0; i < count; i++)
			on_result(&results[i]);
		if (count == 0 && cairn_open(load.client) == 0)
			poll(NULL, 0, 1);
		else if (count == 0)
			cairn_wait(load.client, TICK_NS);
	}
	check(cairn_count(load.client, cairn_text(PREFIX), &sum));
	outcome_print_expired(&load.latency, load.begin_ns, load.end_ns, load.count - sum.keys);
}

int main(int argc, char **argv)
{
	const char *workload = argc == 6 ? argv[2] : "";
	bool renews = strcmp(workload, "renew") == 0, contends = strcmp(workload, "lock") == 0;

	if (!renews && !contends && strcmp(workload, "locks") != 0)
		outcome_fail("usage: lease_load ENDPOINTS lock|locks|renew COUNT WARMUP SECS");
	load.options = (struct cairn_options) { .endpoints = argv[1],
						.timeout_ns = TIMEOUT_NS,
						.error = load.error };
	load.count = (uint32_t)outcome_number(argv[3], 2, renews ? LEASES_MAX : CONTENDERS_MAX);
	load.warmup_ns = (uint64_t)(outcome_number(argv[4], 0, 600) * 1e9);
	load.run_ns = (uint64_t)(outcome_number(argv[5], 0.1, 600) * 1e9);
	histogram_init(&load.latency);
	if (renews)
		run_renewals();
	else if (contends)
		run_handovers();
	else
		run_different_locks();
	return 0;
}
