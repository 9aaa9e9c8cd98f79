/* SPDX-License-Identifier: Apache-2.0 */
/* lease_api ENDPOINTS PART: checks cairn_lease.h against a cluster. See lease_library.py. */
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "dataplane/client/include/cairn_lease.h"
#include "replication/core/expiry/lease_record.h"

#define SECOND	   1000000000ull
#define LONG_NS	   (600 * SECOND)
#define WAIT_NS	   (60 * SECOND)
#define CONTENDERS 16u
#define HANDOVERS  40u /* per contender */

#define EXPECT(call, status) expect_status(call, status, __LINE__)

static struct cairn_options options = { .timeout_ns = WAIT_NS };
static struct cairn_result result;
static struct cairn *c;

static void expect_status(enum cairn_status got, enum cairn_status wanted, int line)
{
	if (got == wanted)
		return;
	fprintf(stderr, "lease_api.c:%d: %s instead of %s\n", line, cairn_status_name(got),
		cairn_status_name(wanted));
	exit(EXIT_FAILURE);
}

static uint64_t grant(uint64_t ttl_ns)
{
	uint64_t id;

	EXPECT(cairn_lease_grant(c, ttl_ns, &id), CAIRN_OK);
	return id;
}

static enum cairn_status attach(uint64_t id, const char *key)
{
	return cairn_lease_put(c, id, cairn_text(key), cairn_text("1"), &result);
}

static enum cairn_status get(const char *key)
{
	return cairn_get(c, cairn_text(key), &result);
}

static uint64_t count(const char *prefix)
{
	struct cairn_sum sum;

	EXPECT(cairn_count(c, cairn_text(prefix), &sum), CAIRN_OK);
	return sum.keys;
}

static void await_count(const char *prefix, uint64_t keys)
{
	for (uint32_t i = 0; count(prefix) != keys; i++) {
		must(i < 3000);
		(void)poll(NULL, 0, 20);
	}
}

static size_t attached(uint64_t id)
{
	struct cairn_lease_info info;
	size_t keys;

	EXPECT(cairn_lease_inspect(c, id, &info), CAIRN_OK);
	must(info.id == id && info.remaining_ns <= info.ttl_ns);
	keys = info.key_count;
	cairn_lease_info_free(&info);
	return keys;
}

/* ---- leases ---------------------------------------------------------------------------------- */

static void detaching(void)
{
	static const char *const names[] = { "a/kept",	"a/counted", "a/extended",
					     "a/plain", "a/moved",   "a/timed" };
	const struct cairn_op extend = { .key = cairn_text("a/extended"),
					 .expiry = CAIRN_EXPIRY_LATER,
					 .time_ns = SECOND };
	uint64_t id = grant(LONG_NS), other = grant(LONG_NS), *ids;
	struct cairn_version version;
	size_t id_count;

	for (size_t i = ARRAY_LEN(names); i-- > 0;)
		EXPECT(attach(id, names[i]), CAIRN_OK);
	version = result.version;
	EXPECT(cairn_lease_renew(c, id), CAIRN_OK);
	EXPECT(get("a/kept"), CAIRN_OK);
	must(result.number == 0 && cairn_version_compare(result.version, version) == 0);
	must(attached(id) == ARRAY_LEN(names) && count("") == ARRAY_LEN(names));
	EXPECT(cairn_lease_list(c, &ids, &id_count), CAIRN_OK);
	must(id_count == 2 && ids[0] == min_u64(id, other) && ids[1] == max_u64(id, other));
	free(ids);
	EXPECT(cairn_incr(c, cairn_text("a/counted"), 1, &result), CAIRN_OK);
	EXPECT(cairn_edit(c, &extend, &result), CAIRN_OK);
	EXPECT(cairn_put(c, cairn_text("a/plain"), cairn_text("1"), &result), CAIRN_OK);
	EXPECT(cairn_expire(c, cairn_text("a/timed"), LONG_NS, &result), CAIRN_OK);
	EXPECT(attach(other, "a/moved"), CAIRN_OK);
	must(attached(id) == 3);
	EXPECT(cairn_lease_revoke(c, id), CAIRN_OK);
	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		EXPECT(get(names[i]), i < 3 ? CAIRN_NOT_FOUND : CAIRN_OK);
	EXPECT(cairn_lease_renew(c, id), CAIRN_NOT_FOUND);
	EXPECT(cairn_lease_revoke(c, id), CAIRN_NOT_FOUND);
	EXPECT(attach(id, "a/late"), CAIRN_NOT_FOUND);
	EXPECT(cairn_lease_renew(c, other ^ 2), CAIRN_NOT_FOUND);
	EXPECT(cairn_lease_revoke(c, other), CAIRN_OK);
	must(count("a/") == 2);
}

static void expiry(void)
{
	uint64_t id;

	EXPECT(cairn_lease_grant(c, SECOND - 1, &id), CAIRN_BAD_REQUEST);
	EXPECT(cairn_lease_grant(c, CAIRN_LEASE_TTL_MAX_NS + 1, &id), CAIRN_BAD_REQUEST);
	while (attach(grant(SECOND), "e/key") == CAIRN_NOT_FOUND) /* on a slow machine */
		continue;
	await_count("e/", 0);
}

static void most_keys(void)
{
	static char names[CAIRN_LEASE_KEYS_MAX][CAIRN_KEY_BYTES_MAX + 1];
	static struct cairn_txn_op ops[CAIRN_LEASE_KEYS_MAX];
	const struct cairn_txn_request request = { .then_ops = ops, .then_count = ARRAY_LEN(ops) };
	struct cairn_txn_result outcome;
	uint64_t id = grant(LONG_NS);

	for (uint32_t i = 0; i < ARRAY_LEN(ops); i++) {
		snprintf(names[i], sizeof(names[i]), "m/%0510u", i);
		ops[i] = (struct cairn_txn_op) { CAIRN_TXN_PUT, cairn_text(names[i]),
						 cairn_text("1"), .ttl_ns = CAIRN_ATTACH };
	}
	EXPECT(cairn_txn(c, &request, &outcome), CAIRN_BAD_REQUEST);
	EXPECT(cairn_lease_txn(c, id, &request, &outcome), CAIRN_OK);
	cairn_txn_result_free(&outcome);
	EXPECT(attach(id, "m/extra"), CAIRN_TOO_LARGE);
	EXPECT(cairn_del(c, cairn_text(names[7]), &result), CAIRN_OK);
	EXPECT(attach(id, "m/extra"), CAIRN_OK);
	must(attached(id) == CAIRN_LEASE_KEYS_MAX && count("m/") == CAIRN_LEASE_KEYS_MAX);
	EXPECT(cairn_lease_revoke(c, id), CAIRN_OK);
	must(count("m/") == 0);
}

/* ---- locks ----------------------------------------------------------------------------------- */

static struct cairn_session *open_session(uint64_t ttl_ns)
{
	struct cairn_session *s;

	must(cairn_session_open(&options, ttl_ns, &s) == 0);
	return s;
}

static bool is_readable(int fd, int timeout_ms)
{
	return poll(&(struct pollfd) { .fd = fd, .events = POLLIN }, 1, timeout_ms) == 1;
}

static struct cairn_lock *queue_up(struct cairn_session *s, const char *value)
{
	struct cairn_lock *l;
	enum cairn_status status;

	EXPECT(cairn_lock_start(s, cairn_text("l/name"), cairn_text(value), 0, &l), CAIRN_OK);
	while ((status = cairn_lock_wait(l, SECOND / 100)) == CAIRN_NOT_SERVING)
		continue;
	must(status == CAIRN_OK || status == CAIRN_BUSY);
	return l;
}

static void expect_leader(struct cairn_observer *o, const char *value, uint64_t token)
{
	struct cairn_leader leader;

	must(is_readable(cairn_observer_fd(o), 60000));
	EXPECT(cairn_observer_next(o, 0, &leader), CAIRN_OK);
	must(leader.token == token && strcmp((const char *)leader.value, value) == 0);
	EXPECT(cairn_observer_next(o, 0, &leader), CAIRN_BUSY);
}

static void election(void)
{
	struct cairn_session *a = open_session(LONG_NS), *b = open_session(LONG_NS);
	struct cairn_lock *first, *cancelled, *last, *tried;
	struct cairn_observer *o;
	uint64_t token;

	EXPECT(cairn_observe(b, cairn_text("l/name"), &o), CAIRN_OK);
	expect_leader(o, "", 0);
	first = queue_up(a, "first");
	cancelled = queue_up(b, "cancelled");
	last = queue_up(a, "last");
	token = cairn_lock_token(first);
	must(cairn_lock_held(first) && cairn_lock_remaining_ns(first) > 0);
	expect_leader(o, "first", token);
	EXPECT(cairn_lock_acquire(b, cairn_text("l/name"), cairn_text(""), 0, &tried),
	       CAIRN_CONFLICT);
	EXPECT(cairn_lock_release(cancelled, WAIT_NS), CAIRN_OK);
	must(!is_readable(cairn_lock_fd(last), 200));
	EXPECT(cairn_lock_release(first, WAIT_NS), CAIRN_OK);
	must(is_readable(cairn_lock_fd(last), 60000) && cairn_lock_poll(last) == CAIRN_LOCK_HELD);
	must(cairn_lock_token(last) > token && !is_readable(cairn_lock_fd(last), 0));
	token = cairn_lock_token(last);
	expect_leader(o, "last", token);
	EXPECT(cairn_lock_release(last, WAIT_NS), CAIRN_OK);
	expect_leader(o, "", 0);
	await_count(HIDDEN_LEASES "q", 0);
	first = queue_up(b, "after a pause");
	must(cairn_lock_token(first) > token);
	EXPECT(cairn_lock_release(first, 0), CAIRN_UNKNOWN);
	cairn_observer_close(o);
	cairn_session_close(a);
	cairn_session_close(b);
}

static void revocation(void)
{
	struct cairn_session *a = open_session(5 * SECOND), *b = open_session(LONG_NS);
	struct cairn_lock *holder = queue_up(a, ""), *waiter = queue_up(b, "");
	uint64_t id;

	EXPECT(cairn_session_lease(a, WAIT_NS, &id), CAIRN_OK);
	EXPECT(cairn_submit_lease(c, &(struct cairn_lease_op) { CAIRN_LEASE_REVOKE, id, .tag = 7 }),
	       CAIRN_OK);
	while (cairn_poll(c, &result, 1) == 0) {
		must(!cairn_lock_held(waiter) || !cairn_lock_held(holder));
		(void)cairn_wait(c, SECOND / 100);
	}
	must(result.kind == CAIRN_LEASE && result.tag == 7 && result.status == CAIRN_OK);
	EXPECT(cairn_lock_wait(waiter, WAIT_NS), CAIRN_OK);
	EXPECT(cairn_lock_wait(holder, 0), CAIRN_NOT_FOUND);
	must(is_readable(cairn_session_fd(a), 60000));
	EXPECT(cairn_session_lease(a, 0, &id), CAIRN_NOT_FOUND);
	EXPECT(cairn_lock_release(holder, WAIT_NS), CAIRN_OK);
	EXPECT(cairn_lock_release(waiter, WAIT_NS), CAIRN_OK);
	cairn_session_close(a);
	cairn_session_close(b);
}

static void *contend(void *shared)
{
	static _Atomic uint64_t inside, highest;
	struct cairn_session *s = shared ? shared : open_session(LONG_NS);
	struct cairn_lock *l;

	for (uint32_t i = 0; i < HANDOVERS; i++) {
		EXPECT(cairn_lock_acquire(s, cairn_text("l/busy"), cairn_text(""), WAIT_NS, &l),
		       CAIRN_OK);
		must(inside++ == 0 && cairn_lock_token(l) > highest);
		highest = cairn_lock_token(l);
		inside--;
		EXPECT(cairn_lock_release(l, WAIT_NS), CAIRN_OK);
	}
	if (!shared)
		cairn_session_close(s);
	return NULL;
}

static void contention(void)
{
	struct cairn_session *shared = open_session(LONG_NS);
	pthread_t threads[CONTENDERS];

	for (uint32_t i = 0; i < CONTENDERS; i++)
		must(pthread_create(&threads[i], NULL, contend, i % 4 == 0 ? shared : NULL) == 0);
	for (uint32_t i = 0; i < CONTENDERS; i++)
		pthread_join(threads[i], NULL);
	cairn_session_close(shared);
}

static void basics(void)
{
	detaching();
	expiry();
	most_keys();
	election();
	revocation();
	contention();
	await_count(HIDDEN_LEASES, 1); /* the expirer's record */
}

/* ---- a full cluster -------------------------------------------------------------------------- */

static void fill(uint32_t value_bytes)
{
	static const char value[CAIRN_VALUE_BYTES_MAX];
	static uint32_t number;
	bool is_full = false;
	char key[32];

	while (!is_full || cairn_open(c) != 0) {
		struct cairn_op put = { CAIRN_PUT, .value = { value, value_bytes } };

		put.key = (struct cairn_bytes) { key, (size_t)snprintf(key, sizeof(key), "f/%u",
								       number++) };
		if (!is_full && cairn_submit(c, &put) == CAIRN_OK)
			continue;
		(void)cairn_wait(c, SECOND);
		while (cairn_poll(c, &result, 1) == 1)
			is_full |= result.status == CAIRN_NO_SPACE;
	}
}

static void full(void)
{
	uint64_t small = grant(LONG_NS), large = grant(LONG_NS), id;
	char key[128];

	EXPECT(attach(small, "s/key"), CAIRN_OK);
	for (uint32_t i = 0; i < 40; i++) {
		snprintf(key, sizeof(key), "s/%0100u", i);
		EXPECT(attach(large, key), CAIRN_OK);
	}
	do
		fill(8);
	while (cairn_lease_grant(c, LONG_NS, &id) == CAIRN_OK);
	EXPECT(cairn_lease_renew(c, small), CAIRN_OK);
	EXPECT(cairn_lease_revoke(c, small), CAIRN_OK);
	fill(8);
	EXPECT(cairn_lease_revoke(c, large), CAIRN_OK);
	must(count("s/") == 0);
}

/* ---- permissions ----------------------------------------------------------------------------- */

/* The client writes a list that has the victim's ID and key under a slot of its own. */
static void forge_list(uint64_t own, uint64_t victim)
{
	uint8_t key[LEASE_KEY_BYTES], list[] = "........ttl.....\1\0\11\0other/key";

	store_u64(list, victim);
	store_u64(list + 8, 1000);
	lease_record_key(key, LEASE_RECORD_LIST, own);
	EXPECT(cairn_put(c, (struct cairn_bytes) { key, sizeof(key) },
			 (struct cairn_bytes) { list, sizeof(list) - 1 }, &result),
	       CAIRN_OK);
	for (uint32_t i = 0;
	     cairn_get(c, (struct cairn_bytes) { key, sizeof(key) }, &result) != CAIRN_NOT_FOUND;
	     i++) {
		must(i < 3000);
		(void)poll(NULL, 0, 20);
	}
}

/* CAIRN_KEY may use all keys, and SHOP_KEY those under shop/. */
static void permissions(void)
{
	uint64_t victim = grant(LONG_NS), own, *ids;
	struct cairn *owner = c;
	struct cairn_lease_info info;
	struct cairn_session *s;
	struct cairn_lock *l;
	size_t id_count;

	EXPECT(attach(victim, "other/key"), CAIRN_OK);
	must(getenv("SHOP_KEY") && setenv("CAIRN_KEY", getenv("SHOP_KEY"), 1) == 0);
	must(cairn_connect(&options, &c) == 0);
	own = grant(LONG_NS);
	EXPECT(attach(own, "shop/key"), CAIRN_OK);
	EXPECT(attach(own, "other/key"), CAIRN_DENIED);
	EXPECT(attach(victim, "shop/key"), CAIRN_DENIED);
	EXPECT(cairn_lease_renew(c, victim), CAIRN_DENIED);
	EXPECT(cairn_lease_revoke(c, victim), CAIRN_DENIED);
	EXPECT(cairn_lease_inspect(c, victim, &info), CAIRN_DENIED);
	EXPECT(cairn_lease_list(c, &ids, &id_count), CAIRN_OK);
	must(id_count == 1 && ids[0] == own && attached(own) == 1);
	free(ids);
	EXPECT(cairn_lease_revoke(c, own), CAIRN_OK);
	EXPECT(get("shop/key"), CAIRN_NOT_FOUND);
	forge_list(own, victim);
	s = open_session(LONG_NS);
	EXPECT(cairn_lock_acquire(s, cairn_text("other/l"), cairn_text(""), WAIT_NS, &l),
	       CAIRN_DENIED);
	EXPECT(cairn_lock_acquire(s, cairn_text("shop/l"), cairn_text(""), WAIT_NS, &l), CAIRN_OK);
	EXPECT(cairn_lock_release(l, WAIT_NS), CAIRN_OK);
	cairn_session_close(s);
	own = grant(LONG_NS);
	cairn_close(c);
	c = owner;
	EXPECT(get("other/key"), CAIRN_OK);
	EXPECT(cairn_lease_revoke(c, own), CAIRN_DENIED);
}

/* ---- backups --------------------------------------------------------------------------------- */

static void print_token(void)
{
	struct cairn_session *s = open_session(LONG_NS);
	struct cairn_lock *l = queue_up(s, "");

	must(cairn_lock_held(l));
	printf("%llu\n", (unsigned long long)cairn_lock_token(l)); /* and exit as the holder */
}

static void before_backup(void)
{
	uint64_t id = grant(LONG_NS);

	EXPECT(attach(id, "b/attached"), CAIRN_OK);
	EXPECT(attach(id, "b/plain"), CAIRN_OK);
	EXPECT(cairn_put(c, cairn_text("b/plain"), cairn_text("1"), &result), CAIRN_OK);
	print_token();
}

static void after_restore(void)
{
	size_t id_count, keys = 0;
	uint64_t *ids;

	EXPECT(cairn_lease_list(c, &ids, &id_count), CAIRN_OK);
	must(id_count == 2 && count("") == 2);
	for (size_t i = 0; i < id_count; i++) {
		keys += attached(ids[i]);
		EXPECT(cairn_lease_renew(c, ids[i]), CAIRN_OK);
		EXPECT(cairn_lease_revoke(c, ids[i]), CAIRN_OK);
	}
	free(ids);
	must(keys == 1 && count("") == 1 && get("b/plain") == CAIRN_OK);
	print_token();
}

int main(int argc, char **argv)
{
	static const struct {
		const char *name;
		void (*run)(void);
	} parts[] = { { "basics", basics },
		      { "full", full },
		      { "permissions", permissions },
		      { "before_backup", before_backup },
		      { "after_restore", after_restore } };
	size_t i = 0;

	must(argc == 3);
	options.endpoints = argv[1];
	must(cairn_connect(&options, &c) == 0);
	while (strcmp(parts[i].name, argv[2]) != 0)
		must(++i < ARRAY_LEN(parts));
	parts[i].run();
	cairn_close(c);
	return EXIT_SUCCESS;
}
