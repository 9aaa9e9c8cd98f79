/* SPDX-License-Identifier: Apache-2.0 */
/* Scans, watches, leases, locks and logs, each with one request at a time. */
#include <stdlib.h>

#include "perf/paced/calls.h"

#define PREFIX cairn_text("k:")
#define KEY    cairn_text("k:00000000")
#define LOCK   cairn_text("lock")

static struct cairn_watcher *watcher;
static uint64_t lease;
static struct cairn_session *session;
static struct cairn_lock *held_lock;
static struct cairn_log *writer;

/* ---- scans and watches ----------------------------------------------------------------------- */

static void read_keys(struct cairn_scan *keys)
{
	const struct cairn_found *found;
	enum cairn_status status;
	uint32_t count = 0;

	for (; (status = cairn_scan_next(keys, &found)) != CAIRN_NOT_FOUND; count++)
		service_check(status);
	calls_expect(count >= calls.items, "the number of keys");
	cairn_scan_close(keys);
}

static void scan(void)
{
	struct cairn_scan *keys;

	must(cairn_scan_open(calls.c, &(struct cairn_scan_options) { .prefix = PREFIX }, &keys) ==
	     0);
	read_keys(keys);
}

static void range(void)
{
	const struct cairn_range_options options = { .prefix = PREFIX };
	struct cairn_scan *keys;

	must(cairn_range_open(calls.c, &options, &keys) == 0);
	read_keys(keys);
}

static void count_keys(void)
{
	struct cairn_sum sum;

	service_check(cairn_count(calls.c, PREFIX, &sum));
	calls_expect(sum.keys == calls.items, "the number of keys");
}

/* Returns the number of events before the next one of this kind. */
static uint32_t await_event(enum cairn_event_kind kind)
{
	const struct cairn_event *event;

	for (uint32_t count = 0;; count++) {
		service_check(cairn_watch_next(watcher, SERVICE_TIMEOUT_NS, &event));
		if (event->kind == CAIRN_EVENT_PUT)
			calls_expect(event->value.bytes == calls.value.bytes, "a value's length");
		if (event->kind == kind)
			return count;
	}
}

static void open_watch(void)
{
	service_check(cairn_watch(calls.c, &(struct cairn_watch_options) { .key = KEY }, &watcher));
	await_event(CAIRN_EVENT_SYNCED);
}

static void close_watch(void)
{
	cairn_watch_close(watcher);
}

static void watch_next(void)
{
	struct cairn_result result;

	service_check(cairn_put(calls.c, KEY, calls.value, &result));
	await_event(CAIRN_EVENT_PUT);
}

static void watch_sync(void)
{
	cairn_watch_sync(watcher);
	await_event(CAIRN_EVENT_SYNCED);
}

static void watch(void)
{
	const struct cairn_watch_options options = { .key = PREFIX, .prefix = 1 };

	service_check(cairn_watch(calls.c, &options, &watcher));
	calls_expect(await_event(CAIRN_EVENT_SYNCED) == calls.items, "the number of events");
	close_watch();
}

/* ---- leases and locks ------------------------------------------------------------------------ */

static void grant(void)
{
	service_check(cairn_lease_grant(calls.c, CALLS_TTL_NS, &lease));
}

static void revoke_lease(void)
{
	service_check(cairn_lease_revoke(calls.c, lease));
}

static void lease_grant(void)
{
	grant();
	revoke_lease();
}

static void lease_renew(void)
{
	service_check(cairn_lease_renew(calls.c, lease));
}

static void lease_inspect(void)
{
	struct cairn_lease_info info;

	service_check(cairn_lease_inspect(calls.c, lease, &info));
	cairn_lease_info_free(&info);
}

static void lease_list(void)
{
	uint64_t *ids;
	size_t count;

	service_check(cairn_lease_list(calls.c, &ids, &count));
	calls_expect(count != 0, "the number of leases");
	free(ids);
}

static void lease_put(void)
{
	struct cairn_result result;

	service_check(cairn_lease_put(calls.c, lease, KEY, calls.value, &result));
}

static void lease_txn(void)
{
	static struct cairn_txn_op ops[CAIRN_TXN_KEYS_MAX];
	const struct cairn_txn_request request = { .then_ops = ops, .then_count = calls.items };
	struct cairn_txn_result result;

	calls_make_puts(0, CAIRN_ATTACH, ops);
	service_check(cairn_lease_txn(calls.c, lease, &request, &result));
	cairn_txn_result_free(&result);
}

static void open_session(void)
{
	session = service_open_session();
}

static void close_session(void)
{
	cairn_session_close(session);
}

static void session_open(void)
{
	open_session();
	close_session();
}

static void acquire(void)
{
	service_check(
		cairn_lock_acquire(session, LOCK, calls.value, SERVICE_TIMEOUT_NS, &held_lock));
}

static void release(void)
{
	service_check(cairn_lock_release(held_lock, SERVICE_TIMEOUT_NS));
}

static void lock_acquire(void)
{
	acquire();
	release();
}

static void lead(void)
{
	open_session();
	acquire();
}

static void resign(void)
{
	release();
	close_session();
}

static void leader_get(void)
{
	struct cairn_leader leader;

	service_check(cairn_leader_get(session, LOCK, SERVICE_TIMEOUT_NS, &leader));
	calls_expect(leader.token == cairn_lock_token(held_lock), "the leader");
}

static void observe(void)
{
	struct cairn_observer *observer;
	struct cairn_leader leader;

	service_check(cairn_observe(session, LOCK, &observer));
	service_check(cairn_observer_next(observer, SERVICE_TIMEOUT_NS, &leader));
	calls_expect(leader.token == cairn_lock_token(held_lock), "the leader");
	cairn_observer_close(observer);
}

/* ---- replicated logs ------------------------------------------------------------------------- */

static struct cairn_log *open_log(enum cairn_log_from from)
{
	const struct cairn_log_options options = { .name = "bench", .from = from, .create = 1 };
	struct cairn_log *log;

	service_check(cairn_log_open(calls.c, &options, &log));
	return log;
}

/* Returns the bytes of the records before the next event of this kind. */
static size_t read_until(struct cairn_log *log, enum cairn_log_event_kind kind)
{
	const struct cairn_log_event *event;

	for (size_t bytes = 0;;) {
		service_check(cairn_log_read(log, SERVICE_TIMEOUT_NS, &event));
		if (event->kind == kind)
			return bytes;
		bytes += event->kind == CAIRN_LOG_EVENT_RECORD ? event->data.bytes : 0;
	}
}

static void claim(void)
{
	writer = open_log(CAIRN_LOG_FROM_SNAPSHOT);
	service_check(cairn_log_claim(writer, 0));
	read_until(writer, CAIRN_LOG_EVENT_WRITER);
}

static void delete_log(void)
{
	service_check(cairn_log_release(writer, NULL, SERVICE_TIMEOUT_NS));
	cairn_log_close(writer);
	struct cairn_log *log = open_log(CAIRN_LOG_FROM_NOWHERE);

	service_check(cairn_log_delete(log, SERVICE_TIMEOUT_NS));
	cairn_log_close(log);
}

static void log_claim(void)
{
	claim();
	delete_log();
}

static void log_append(void)
{
	service_check(cairn_log_append(writer, calls.value, SERVICE_TIMEOUT_NS, NULL));
	service_check(cairn_log_commit(writer, SERVICE_TIMEOUT_NS));
}

static void claim_and_append(void)
{
	claim();
	log_append();
}

static void log_read(void)
{
	struct cairn_log *log = open_log(CAIRN_LOG_FROM_SNAPSHOT);

	calls_expect(read_until(log, CAIRN_LOG_EVENT_SYNCED) == calls.value.bytes,
		     "the log's length");
	cairn_log_close(log);
}

static void log_snapshot(void)
{
	uint64_t position;

	service_check(cairn_log_append(writer, KEY, SERVICE_TIMEOUT_NS, &position));
	service_check(cairn_log_snapshot_begin(writer, position, 0));
	service_check(cairn_log_snapshot_write(writer, calls.value, SERVICE_TIMEOUT_NS, NULL));
	service_check(cairn_log_snapshot_publish(writer, SERVICE_TIMEOUT_NS));
}

const struct calls_load calls_blocking[] = {
	{ "scan", .run = scan },
	{ "range", .run = range },
	{ "count", .run = count_keys },
	{ "watch", .run = watch },
	{ "watch_next", .run = watch_next, open_watch, close_watch },
	{ "watch_sync", .run = watch_sync, open_watch, close_watch },
	{ "lease_grant", .run = lease_grant },
	{ "lease_renew", .run = lease_renew, grant, revoke_lease },
	{ "lease_inspect", .run = lease_inspect, grant, revoke_lease },
	{ "lease_list", .run = lease_list, grant, revoke_lease },
	{ "lease_put", .run = lease_put, grant, revoke_lease },
	{ "lease_txn", .run = lease_txn, grant, revoke_lease },
	{ "session_open", .run = session_open },
	{ "lock_acquire", .run = lock_acquire, open_session, close_session },
	{ "leader_get", .run = leader_get, lead, resign },
	{ "observe", .run = observe, lead, resign },
	{ "log_claim", .run = log_claim },
	{ "log_append", .run = log_append, claim, delete_log },
	{ "log_read", .run = log_read, claim_and_append, delete_log },
	{ "log_snapshot", .run = log_snapshot, claim, delete_log },
	{ 0 },
};
