/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock   COUNT threads, each with its own session, acquire and release one lock. Counts the changes
 *        of holder, and measures each wait.
 * locks  COUNT threads share one session, and each acquires and releases its own lock. Counts the
 *        acquisitions, and measures each together with its release.
 * renew  COUNT leases with a TTL of 3 s and one key each. Renews each once a second, evenly spaced,
 *        and fails if a key is missing at the end.
 *
 * For locks, the warm-up starts after COUNT acquisitions, when the initial burst has been queued.
 */
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "perf/paced/service.h"
#include "replication/core/time_units.h"

#define GRANTS_IN_FLIGHT 64u
#define TTL_NS		 (3 * NSEC_PER_SEC)
#define TICK_NS		 NSEC_PER_MSEC
#define PREFIX		 "leased/"

struct lease {
	uint64_t id;
	uint64_t sent_ns; /* of the renewal in flight, or 0 */
	struct cairn_txn_result attached;
};

static struct {
	uint32_t count;
	atomic_uint acquisitions;
	/* lock: only the holder accesses `previous` and `token`. */
	atomic_uint holders;
	const struct cairn_session *previous;
	uint64_t token;
	/* locks */
	struct cairn_session *session;
	/* renew */
	struct cairn *client;
	uint32_t started, ready;
	struct lease leases[LEASE_COUNT_MAX];
} load;

static struct cairn_lock *acquire(struct cairn_session *session, const char *name)
{
	struct cairn_lock *lock;

	service_check(cairn_lock_acquire(session, cairn_text(name), cairn_text(""),
					 SERVICE_TIMEOUT_NS, &lock));
	if (++load.acquisitions == load.count)
		schedule_start(service_schedule);
	return lock;
}

/* ---- lock handovers -------------------------------------------------------------------------- */

static void *contend(void *session)
{
	while (schedule_is_running(service_schedule)) {
		uint64_t sent_ns = outcome_clock_ns();
		struct cairn_lock *lock = acquire(session, "lock");

		if (load.holders++ != 0 || cairn_lock_token(lock) <= load.token)
			outcome_fail("two clients hold the lock, or its token did not increase");
		if (load.previous != session)
			schedule_record(service_schedule, sent_ns);
		load.previous = session;
		load.token = cairn_lock_token(lock);
		load.holders--;
		service_check(cairn_lock_release(lock, SERVICE_TIMEOUT_NS));
	}
	return NULL;
}

/* Closing waits for the expirer, so hundreds of sessions in a row would take seconds. */
static void *close_session(void *session)
{
	cairn_session_close(session);
	return NULL;
}

void lease_run_handovers(uint32_t count)
{
	static struct cairn_session *sessions[LEASE_CONTENDERS_MAX];
	static pthread_t threads[LEASE_CONTENDERS_MAX];

	load.count = count;
	for (uint32_t i = 0; i < count; i++)
		sessions[i] = service_open_session();
	for (uint32_t i = 0; i < count; i++)
		must(pthread_create(&threads[i], NULL, contend, sessions[i]) == 0);
	for (uint32_t i = 0; i < count; i++)
		pthread_join(threads[i], NULL);
	for (uint32_t i = 0; i < count; i++)
		must(pthread_create(&threads[i], NULL, close_session, sessions[i]) == 0);
	for (uint32_t i = 0; i < count; i++)
		pthread_join(threads[i], NULL);
}

/* ---- different locks ------------------------------------------------------------------------- */

static void *cycle(void *name)
{
	while (schedule_is_running(service_schedule)) {
		uint64_t sent_ns = outcome_clock_ns();

		service_check(cairn_lock_release(acquire(load.session, name), SERVICE_TIMEOUT_NS));
		schedule_record(service_schedule, sent_ns);
	}
	return NULL;
}

void lease_run_locks(uint32_t count)
{
	static char names[LEASE_CONTENDERS_MAX][32];
	static pthread_t threads[LEASE_CONTENDERS_MAX];

	load.count = count;
	load.session = service_open_session();
	for (uint32_t i = 0; i < count; i++) {
		snprintf(names[i], sizeof(names[i]), "locks/%08u", i);
		must(pthread_create(&threads[i], NULL, cycle, names[i]) == 0);
	}
	for (uint32_t i = 0; i < count; i++)
		pthread_join(threads[i], NULL);
	cairn_session_close(load.session);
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
	service_check(cairn_submit_lease(load.client, &op));
}

static void attach(uint32_t index)
{
	char key[32], value[SERVICE_VALUE_BYTES];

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
		service_check(result->status);
	if (kind == CAIRN_LEASE_GRANT) {
		lease->id = (uint64_t)result->number;
		attach((uint32_t)result->tag);
	} else if (kind == CAIRN_LEASE_TXN) {
		cairn_txn_result_free(&lease->attached);
		if (++load.ready == load.count)
			schedule_start(service_schedule);
	} else {
		if (result->status == CAIRN_OK)
			schedule_record(service_schedule, lease->sent_ns);
		lease->sent_ns = 0;
	}
}

void lease_run_renewals(uint32_t leases)
{
	static struct cairn_result results[SERVICE_BATCH];
	uint64_t first_ns = outcome_clock_ns(), turn = 0;
	struct cairn_sum sum;

	load.count = leases;
	load.client = service_connect(leases + SERVICE_BATCH);
	while (schedule_is_running(service_schedule)) {
		uint64_t due = (outcome_clock_ns() - first_ns) * load.count / NSEC_PER_SEC;
		uint32_t count;

		while (load.started < min_u32(load.count, load.ready + GRANTS_IN_FLIGHT))
			submit(load.started++, CAIRN_LEASE_GRANT, NULL);
		for (; turn < due; turn++) {
			uint32_t index = (uint32_t)(turn % load.count);

			if (load.leases[index].id != 0 && load.leases[index].sent_ns == 0)
				submit(index, CAIRN_LEASE_RENEW, NULL);
		}
		count = cairn_poll(load.client, results, SERVICE_BATCH);
		for (uint32_t i = 0; i < count; i++)
			on_result(&results[i]);
		if (count == 0 && cairn_open(load.client) == 0)
			poll(NULL, 0, 1);
		else if (count == 0)
			cairn_wait(load.client, TICK_NS);
	}
	service_check(cairn_count(load.client, cairn_text(PREFIX), &sum));
	if (sum.keys != load.count)
		outcome_fail("%u leases expired although they were being renewed",
			     load.count - (uint32_t)sum.keys);
}
