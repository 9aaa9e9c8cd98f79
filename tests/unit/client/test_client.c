/* SPDX-License-Identifier: Apache-2.0 */
/*
 * libcairn against a small server of this process on loopback UDP. The asynchronous calls are
 * tested in one thread, client and server stepped in turn; the blocking ones with a server thread.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <arpa/inet.h>

#include <cmocka.h>
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "dataplane/client/include/cairn.h"
#include "dataplane/client/handle/endpoint.h"
#include "replication/core/crc.h"
#include "replication/core/edit.h"
#include "replication/core/wire/wire.h"
#include "tests/unit/client/client_server.h"

static void check_async(const char *prefix)
{
	struct server s;
	struct cairn_result r[8];
	struct cairn *c;
	struct pollfd p;

	server_open(&s, 0);
	c = connect_to(&s, 1, prefix, 60 * NS_PER_S);
	assert_int_equal(cairn_cluster(c), 0);
	assert_true(cairn_sleep_ns(c) == UINT64_MAX);
	for (uint64_t i = 0; i < 8; i++) {
		struct cairn_op op = { .kind = i < 4 ? CAIRN_PUT : CAIRN_GET, .tag = i };
		char key[8];

		snprintf(key, sizeof(key), "key%u", (unsigned)i % 4);
		op.key = cairn_text(key);
		op.value = cairn_text("some value");
		assert_int_equal(cairn_submit(c, &op), CAIRN_OK);
	}
	assert_int_equal(cairn_open(c), 8);
	assert_true(cairn_sleep_ns(c) == 0);
	assert_int_equal(cairn_poll(c, r, 8), 0); /* sends OPEN */
	assert_true(server_step(&s, false));
	p = (struct pollfd) { .fd = cairn_fd(c), .events = POLLIN };
	assert_int_equal(poll(&p, 1, 0), 1);
	run(c, &s, 1, r, 8);
	for (uint32_t i = 0; i < 8; i++) {
		assert_int_equal(r[i].status, CAIRN_OK);
		assert_int_equal(r[i].version.number, 2);
		assert_int_equal(r[i].version.incarnation, 5);
		if (r[i].tag < 4)
			continue;
		assert_int_equal(r[i].kind, CAIRN_GET);
		assert_int_equal(r[i].value_bytes, 10);
		assert_memory_equal(r[i].value, "some value", 10);
	}
	assert_int_equal(cairn_open(c), 0);
	assert_int_equal(cairn_cluster(c), 77);
	assert_int_equal(cairn_wait(c, UINT64_MAX), 0);
	cairn_close(c);
	close(s.fd);
}

static void test_async(void **state)
{
	(void)state;
	check_async("gw:");
	check_async("");
}

static void test_submit_refuses(void **state)
{
	static char big[CAIRN_LARGE_BYTES_MAX + 1] = "x";
	struct cairn_op op = { .kind = CAIRN_PUT };
	struct server s;
	struct cairn *c;

	(void)state;
	server_open(&s, 0);
	c = connect_to(&s, 1, "gw:", 0);
	assert_int_equal(cairn_submit(c, &op), CAIRN_BAD_REQUEST); /* no key */
	op.key = (struct cairn_bytes) { big, CAIRN_KEY_BYTES_MAX + 1 };
	assert_int_equal(cairn_submit(c, &op), CAIRN_TOO_LARGE);
	op.key.bytes = 1;
	op.value = (struct cairn_bytes) { big, sizeof(big) };
	assert_int_equal(cairn_submit(c, &op), CAIRN_TOO_LARGE);
	op.value.bytes = 0;
	op.server = 1;
	assert_int_equal(cairn_submit(c, &op), CAIRN_BAD_REQUEST);
	op.server = 0;
	op.kind = CAIRN_CAS_VALUE;
	op.value.bytes = op.compare.bytes = CAIRN_COMPARE_BYTES_MAX + 1;
	op.value.data = op.compare.data = big;
	assert_int_equal(cairn_submit(c, &op), CAIRN_TOO_LARGE);
	op.compare.bytes = SIZE_MAX;
	assert_int_equal(cairn_submit(c, &op), CAIRN_TOO_LARGE);
	op.kind = (enum cairn_kind)(CAIRN_TTL + 1);
	assert_int_equal(cairn_submit(c, &op), CAIRN_BAD_REQUEST);
	op.kind = CAIRN_EDIT;
	op.expiry = CAIRN_EXPIRY_IN; /* with the time that a key without a deadline tells */
	assert_int_equal(cairn_submit(c, &op), CAIRN_BAD_REQUEST);
	op.kind = CAIRN_GET;
	for (uint32_t i = 0; i < 16; i++)
		assert_int_equal(cairn_submit(c, &op), CAIRN_OK);
	assert_int_equal(cairn_submit(c, &op), CAIRN_BUSY);
	cairn_close(c);
	close(s.fd);
}

/* What may go to any server is passed on when one cannot serve. */
static void test_any_server(void **state)
{
	struct cairn_op op = { .kind = CAIRN_GET,
			       .server = CAIRN_ANY_SERVER,
			       .key = cairn_text("k"),
			       .value = cairn_text("v") };
	struct server s[3];
	struct cairn_result r;
	struct cairn *c;

	(void)state;
	for (uint8_t i = 0; i < 3; i++)
		server_open(&s[i], i);
	s[0].not_serving = s[1].not_serving = true;
	c = connect_to(s, 3, "gw:", 60 * NS_PER_S);
	cairn_submit(c, &op);
	run(c, s, 3, &r, 1);
	assert_int_equal(r.status, CAIRN_NOT_FOUND);
	assert_int_equal(r.server, 2);
	assert_int_equal(s[0].requests + s[1].requests + s[2].requests, 3);
	cairn_submit(c, &op); /* begins at the server that answered */
	run(c, s, 3, &r, 1);
	assert_int_equal(s[0].requests + s[1].requests + s[2].requests, 4);
	op.kind = CAIRN_PUT;
	op.server = 1;
	cairn_submit(c, &op);
	run(c, s, 3, &r, 1);
	assert_int_equal(r.status, CAIRN_NOT_SERVING);
	assert_int_equal(r.server, 1);
	s[2].not_serving = true;
	op.server = CAIRN_ANY_SERVER;
	cairn_submit(c, &op); /* nobody serves: asked everywhere, once */
	run(c, s, 3, &r, 1);
	assert_int_equal(r.status, CAIRN_NOT_SERVING);
	assert_int_equal(s[0].requests + s[1].requests + s[2].requests, 8);
	op.kind = CAIRN_GET;
	cairn_submit(c, &op);
	run(c, s, 3, &r, 1);
	assert_int_equal(r.status, CAIRN_NOT_SERVING);
	assert_int_equal(s[0].requests + s[1].requests + s[2].requests, 11);
	s[0].not_serving = false;
	op.kind = CAIRN_PUT;
	cairn_submit(c, &op); /* what was refused everywhere may be tried again */
	run(c, s, 3, &r, 1);
	assert_int_equal(r.status, CAIRN_OK);
	assert_int_equal(r.server, 0);
	cairn_close(c);
	for (uint32_t i = 0; i < 3; i++)
		close(s[i].fd);
}

/* found: whether a client that was told of s[0] alone gets an answer from s[1], in the end. */
static bool found(struct server *s, const char *format, uint16_t own_port)
{
	struct cairn_op op = { .kind = CAIRN_GET,
			       .server = CAIRN_ANY_SERVER,
			       .key = cairn_text("k") };
	char endpoints[64];
	struct cairn_options o = { .endpoints = endpoints,
				   .retransmit_ns = 10 * NS_PER_S,
				   .timeout_ns = 60 * NS_PER_S };
	struct cairn_result r;
	struct cairn *c;

	snprintf(endpoints, sizeof(endpoints), format, s[0].port);
	s[0].tells[5] = own_port;
	s[0].tells[1] = s[1].port;
	s[0].not_serving = false;
	s[1].datagrams = 0;
	assert_int_equal(cairn_connect(&o, &c), 0);
	cairn_submit(c, &op);
	run(c, s, 2, &r, 1);
	assert_int_equal(r.status, CAIRN_NOT_FOUND);
	assert_int_equal(r.server, 0); /* the place in the list */
	assert_int_equal(r.node, 5);
	for (uint32_t i = 0; i < 20; i++) { /* what it asks beside */
		cairn_poll(c, &r, 1);
		while (server_step(&s[0], false))
			;
	}
	s[0].not_serving = true;
	cairn_submit(c, &op);
	run(c, s, 2, &r, 1);
	assert_int_equal(r.server, 0);
	assert_int_equal(r.node, r.status == CAIRN_NOT_FOUND ? 1 : 5);
	op.server = 1; /* no place in the list */
	assert_int_equal(cairn_submit(c, &op), CAIRN_BAD_REQUEST);
	cairn_close(c);
	assert_true((r.status == CAIRN_NOT_FOUND) == (s[1].datagrams > 0));
	return r.status == CAIRN_NOT_FOUND;
}

/* One node leads to the others, unless their addresses are not for us, or not wanted. */
static void test_finds_others(void **state)
{
	struct server s[2];

	(void)state;
	server_open(&s[0], 5);
	server_open(&s[1], 1);
	assert_true(found(s, "127.0.0.1:%u", s[0].port));
	assert_false(found(s, "127.0.0.1:%u,", s[0].port));	/* an empty entry */
	assert_false(found(s, "gw:127.0.0.1:%u", s[0].port));	/* a gateway that says so */
	assert_false(found(s, "127.0.0.1:%u", s[1].port + 1u)); /* one that does not */
	assert_false(found(s, "127.0.0.1:%u", 0));		/* an older node */
	close(s[0].fd);
	close(s[1].fd);
}

/* unanswered: for longer than the client asks again. */
static void unanswered(struct cairn *c)
{
	struct cairn_result r;

	for (uint32_t i = 0; i < 20; i++) {
		assert_int_equal(cairn_poll(c, &r, 1), 0);
		usleep(2000);
	}
}

/*
 * A node stands still at the first OPEN, and so answers it several times; then again while it is
 * asked for the others. Neither ends the search.
 */
static void test_finds_others_late(void **state)
{
	struct cairn_op op = { .kind = CAIRN_GET, .key = cairn_text("k") };
	char endpoints[64];
	struct cairn_options o = { .endpoints = endpoints,
				   .retransmit_ns = NS_PER_S / 1000,
				   .timeout_ns = 60 * NS_PER_S };
	struct cairn_result r;
	struct server s;
	struct cairn *c;

	(void)state;
	server_open(&s, 5);
	s.tells[5] = s.port;
	snprintf(endpoints, sizeof(endpoints), "127.0.0.1:%u", s.port);
	assert_int_equal(cairn_connect(&o, &c), 0);
	cairn_submit(c, &op);
	unanswered(c);
	run(c, &s, 1, &r, 1);
	unanswered(c);
	for (uint32_t i = 0; i < 20; i++) {
		while (server_step(&s, false))
			;
		cairn_poll(c, &r, 1);
	}
	assert_int_equal(s.asked, (1u << NODES_MAX) - 1);
	cairn_close(c);
	close(s.fd);
}

static void test_near(void **state)
{
	const uint32_t here = 0x0a4d0001, loopback = INADDR_LOOPBACK, link = 0xa9fe0102;

	(void)state;
	assert_true(endpoint_is_near(here, 0x0a4d0002, 7400));
	assert_true(endpoint_is_near(here, 0xc0a80001, 7400)); /* there are routers */
	assert_true(endpoint_is_near(loopback, loopback, 7401));
	assert_false(endpoint_is_near(here, loopback, 7400));
	assert_false(endpoint_is_near(here, link, 7400));
	assert_false(endpoint_is_near(loopback, here, 7400));
	for (uint32_t net = 224; net < 256; net++)
		assert_false(endpoint_is_near(here, net << 24 | 1, 7400));
	assert_false(endpoint_is_near(here, 0, 7400));
	assert_false(endpoint_is_near(here, 0x0a4d0002, 0));
	assert_false(endpoint_is_near(here, 0x0a4d0002, 65535));
}

/* wait_for: the one result that is due, after its deadline at the latest. */
static struct cairn_result wait_for(struct cairn *c)
{
	struct cairn_result r;

	assert_int_equal(cairn_wait(c, UINT64_MAX), 1);
	assert_int_equal(cairn_poll(c, &r, 1), 1);
	return r;
}

/*
 * What a deadline means depends on whether the request was sent before it, which on a machine that
 * stalls is not ours to say: the server tells.
 */
static void test_timeouts(void **state)
{
	struct cairn_op op = { .kind = CAIRN_PUT,
			       .key = cairn_text("k"),
			       .timeout_ns = NS_PER_S / 20 };
	struct server s;
	struct cairn_result r;
	struct cairn *c;

	(void)state;
	server_open(&s, 0);
	c = connect_to(&s, 1, "gw:", 60 * NS_PER_S);
	s.mute = true;
	cairn_submit(c, &op); /* no session: never sent */
	assert_int_equal(wait_for(c).status, CAIRN_NOT_SERVING);
	s.mute = false;
	while (server_step(&s, false))
		;
	op.timeout_ns = 0;
	cairn_submit(c, &op);
	run(c, &s, 1, &r, 1);
	assert_int_equal(r.status, CAIRN_OK);
	s.mute = true;
	op.timeout_ns = NS_PER_S / 20;
	cairn_submit(c, &op);
	r = wait_for(c);
	while (server_step(&s, false))
		;
	assert_int_equal(r.status, s.unanswered ? CAIRN_UNKNOWN : CAIRN_NOT_SERVING);
	op.kind = CAIRN_GET;
	cairn_submit(c, &op);
	assert_int_equal(wait_for(c).status, CAIRN_NOT_SERVING);
	cairn_close(c);
	close(s.fd);
}

static uint64_t counter(const struct cairn *c, const char *wanted)
{
	const char *name;
	uint64_t value;

	for (uint32_t i = 0; (name = cairn_counter(c, i, &value)) != NULL; i++) {
		if (strcmp(name, wanted) == 0)
			return value;
	}
	fail_msg("no counter %s", wanted);
	return 0;
}

static void test_foreign_datagrams(void **state)
{
	static uint8_t junk[4000];
	struct sockaddr_in to = { 0 };
	socklen_t size = sizeof(to);
	struct server s, stranger;
	struct cairn_result r;
	struct cairn *c;

	(void)state;
	server_open(&s, 0);
	server_open(&stranger, 0);
	c = connect_to(&s, 1, "gw:", 60 * NS_PER_S);
	assert_int_equal(getsockname(cairn_fd(c), (struct sockaddr *)&to, &size), 0);
	to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	sendto(stranger.fd, junk, 100, 0, (struct sockaddr *)&to, size);
	sendto(s.fd, junk, sizeof(junk), 0, (struct sockaddr *)&to, size);
	sendto(s.fd, junk, 1472, 0, (struct sockaddr *)&to, size);
	sendto(s.fd, junk, 0, 0, (struct sockaddr *)&to, size);
	assert_int_equal(cairn_poll(c, &r, 1), 0);
	assert_int_equal(counter(c, "drop_foreign_source"), 1);
	assert_int_equal(counter(c, "drop_oversized"), 1);
	assert_int_equal(counter(c, "bad_magic"), 1);
	assert_int_equal(counter(c, "short"), 1);
	assert_int_equal(counter(c, "datagrams_received"), 2);
	cairn_close(c);
	close(s.fd);
	close(stranger.fd);
}

static void submit_some(struct cairn *c, const struct cairn_op *op, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		assert_int_equal(cairn_submit(c, op), CAIRN_OK);
}

/* Each flush goes to one server. test_client_route.c checks the turns. */
static void test_spread(void **state)
{
	struct cairn_op op = { .kind = CAIRN_GET, .server = CAIRN_SPREAD, .key = cairn_text("k") };
	struct server s[3];
	struct cairn_result r[16];
	struct cairn *c;

	(void)state;
	for (uint8_t i = 0; i < 3; i++)
		server_open(&s[i], i);
	c = connect_to(s, 3, "gw:", 60 * NS_PER_S);
	for (uint32_t i = 0; i < 3 * 256; i++) {
		submit_some(c, &op, 3);
		run(c, s, 3, r, 3);
		assert_true(r[0].server == r[1].server && r[1].server == r[2].server);
	}
	assert_true(s[0].requests > 0 && s[1].requests > 0 && s[2].requests > 0);
	s[0].not_serving = true;
	for (s[0].requests = 0; s[0].requests == 0;) {
		submit_some(c, &op, 1);
		run(c, s, 3, r, 1);
	}
	assert_int_not_equal(r[0].server, 0);
	cairn_close(c);
	for (uint32_t i = 0; i < 3; i++)
		close(s[i].fd);
}

/* What came in time counts, however late the program looks; and it looks into the socket once. */
static void test_late_program(void **state)
{
	struct cairn_op op = { .kind = CAIRN_DEL, .key = cairn_text("k") };
	struct server s;
	struct cairn_result r;
	struct cairn *c;
	uint64_t received;

	(void)state;
	server_open(&s, 0);
	c = connect_to(&s, 1, "gw:", 60 * NS_PER_S);
	submit_some(c, &op, 1);
	run(c, &s, 1, &r, 1);
	op.timeout_ns = NS_PER_S / 20;
	do /* until the machine does not stall before they are sent */
		submit_some(c, &op, 3 - cairn_open(c));
	while (cairn_poll(c, &r, 1) > 0);
	while (server_step(&s, false))
		;
	poll(NULL, 0, 60);
	assert_int_equal(cairn_wait(c, UINT64_MAX), 1);
	assert_true(cairn_sleep_ns(c) == 0);
	received = counter(c, "datagrams_received");
	sendto(s.fd, "?", 1, 0, (struct sockaddr *)&s.client, sizeof(s.client));
	for (uint32_t i = 0; i < 3; i++) {
		assert_int_equal(cairn_poll(c, &r, 1), 1);
		assert_int_equal(r.status, CAIRN_NOT_FOUND);
	}
	assert_int_equal(cairn_poll(c, &r, 1), 0);
	assert_int_equal(counter(c, "datagrams_received"), received);
	assert_int_equal(cairn_poll(c, &r, 1), 0);
	assert_int_equal(counter(c, "datagrams_received"), received + 1);
	cairn_close(c);
	close(s.fd);
}

/* A program may keep its operations going, and collect their results later. */
static void test_no_room(void **state)
{
	struct cairn_op op = { .kind = CAIRN_GET, .key = cairn_text("k") };
	struct cairn_result r[3];
	struct server s;
	struct cairn *c;

	(void)state;
	server_open(&s, 0);
	c = connect_to(&s, 1, "gw:", 60 * NS_PER_S);
	submit_some(c, &op, 3);
	for (uint32_t round = 0; round < 10; round++) {
		assert_int_equal(cairn_poll(c, NULL, 0), 0);
		while (server_step(&s, false))
			;
	}
	assert_int_equal(cairn_open(c), 3);
	assert_int_equal(cairn_poll(c, r, 3), 3);
	cairn_close(c);
	close(s.fd);
}

static void *server_thread(void *argument)
{
	while (server_step(argument, true))
		;
	return NULL;
}

static void server_stop(const struct server *s, pthread_t thread)
{
	struct sockaddr_in to = { 0 };
	socklen_t size = sizeof(to);

	assert_int_equal(getsockname(s->fd, (struct sockaddr *)&to, &size), 0);
	sendto(s->fd, "quit", 4, 0, (struct sockaddr *)&to, size);
	pthread_join(thread, NULL);
}

static void test_persist(void **state)
{
	struct cairn_result r;
	struct server s;
	pthread_t thread;
	struct cairn *c;

	(void)state;
	server_open(&s, 0);
	c = connect_to(&s, 1, "gw:", 60 * NS_PER_S);
	assert_int_equal(pthread_create(&thread, NULL, server_thread, &s), 0);
	assert_int_equal(cairn_persist(c, cairn_text("a"), &r), CAIRN_OK);
	assert_int_equal(cairn_persist(c, cairn_text("b"), &r), CAIRN_OK);
	server_stop(&s, thread);
	/* The test server stores each EDIT verbatim. Both must clear only the TTL. */
	for (uint32_t i = 0; i < 2; i++) {
		uint8_t expected[EDIT_HEAD_BYTES];

		edit_encode(expected, &(struct edit) { .change = EDIT_NONE, .timing = EDIT_CLEAR });
		assert_int_equal(s.records[i].value_bytes, sizeof(expected));
		assert_memory_equal(s.records[i].value, expected, sizeof(expected));
	}
	cairn_close(c);
	close(s.fd);
}

static void test_long_comparison(void **state)
{
	static const uint8_t zeros[CAIRN_VALUE_BYTES_MAX], ones[CAIRN_COMPARE_BYTES_MAX] = { 1 };
	const struct cairn_bytes key = cairn_text("k"), first = { ones, sizeof(ones) };
	const struct cairn_bytes second = { zeros, sizeof(ones) }, third = { zeros, sizeof(zeros) };
	struct cairn_version written;
	struct cairn_result r;
	struct server s;
	pthread_t thread;
	struct cairn *c;

	(void)state;
	server_open(&s, 0);
	c = connect_to(&s, 1, "gw:", 60 * NS_PER_S);
	assert_int_equal(pthread_create(&thread, NULL, server_thread, &s), 0);
	assert_int_equal(cairn_cas_value(c, key, first, second, &r), CAIRN_CONFLICT);
	assert_int_equal(cairn_put(c, key, first, &r), CAIRN_OK);
	assert_int_equal(cairn_cas_value(c, key, first, second, &r), CAIRN_OK);
	written = r.version;
	assert_int_equal(cairn_cas_value(c, key, first, third, &r), CAIRN_CONFLICT);
	assert_int_equal(cairn_version_compare(r.version, written), 0);
	assert_int_equal(cairn_cas_value(c, key, second, third, &r), CAIRN_OK);
	assert_int_equal(r.kind, CAIRN_CAS_VALUE);
	assert_int_equal(cairn_get(c, key, &r), CAIRN_OK);
	assert_int_equal(r.value_bytes, third.bytes);
	server_stop(&s, thread);
	cairn_close(c);
	close(s.fd);
}

static void test_blocking(void **state)
{
	struct cairn_version none = { 0 }, first;
	struct cairn_op op = { .kind = CAIRN_PUT, .key = cairn_text("async"), .tag = 7 };
	struct cairn_result r;
	struct server s;
	pthread_t thread;
	struct cairn *c;

	(void)state;
	server_open(&s, 0);
	c = connect_to(&s, 1, "gw:", 60 * NS_PER_S);
	assert_int_equal(pthread_create(&thread, NULL, server_thread, &s), 0);
	assert_int_equal(cairn_get(c, cairn_text("k"), &r), CAIRN_NOT_FOUND);
	assert_int_equal(r.version.number, 0);
	assert_int_equal(cairn_cas(c, cairn_text("k"), none, cairn_text("1"), &r), CAIRN_OK);
	first = r.version;
	assert_int_equal(cairn_cas(c, cairn_text("k"), none, cairn_text("2"), &r), CAIRN_CONFLICT);
	assert_int_equal(cairn_version_compare(r.version, first), 0);
	assert_int_equal(cairn_put_if_absent(c, cairn_text("k"), cairn_text("2"), &r),
			 CAIRN_CONFLICT);
	assert_int_equal(cairn_put_if_absent(c, cairn_text("k2"), cairn_text("2"), &r), CAIRN_OK);
	assert_int_equal(cairn_cas_value(c, cairn_text("k2"), cairn_text("1"), cairn_text("x"), &r),
			 CAIRN_CONFLICT);
	assert_int_equal(
		cairn_cas_value(c, cairn_text("k2"), cairn_text("2"), cairn_text("345"), &r),
		CAIRN_OK);
	assert_int_equal(cairn_get(c, cairn_text("k2"), &r), CAIRN_OK);
	assert_int_equal(r.value_bytes, 3);
	assert_memory_equal(r.value, "345", 3);
	assert_int_equal(cairn_submit(c, &op), CAIRN_OK);
	assert_int_equal(cairn_put(c, cairn_text("k"), cairn_text("41"), &r), CAIRN_OK);
	assert_int_equal(r.durability, CAIRN_DURABILITY_ALL);
	assert_true(cairn_version_compare(r.version, first) > 0);
	assert_int_equal(cairn_incr(c, cairn_text("k"), 1, &r), CAIRN_OK);
	assert_int_equal(r.number, 42);
	assert_int_equal(cairn_get(c, cairn_text("k"), &r), CAIRN_OK);
	assert_int_equal(r.value_bytes, 2);
	assert_memory_equal(r.value, "42", 2);
	assert_int_equal(cairn_del(c, cairn_text("k"), &r), CAIRN_OK);
	assert_int_equal(cairn_del(c, cairn_text("k"), &r), CAIRN_NOT_FOUND);
	assert_int_equal(cairn_get(c, cairn_text(""), &r), CAIRN_BAD_REQUEST);
	assert_int_equal(r.status, CAIRN_BAD_REQUEST);
	assert_int_equal(cairn_open(c), 1); /* the asynchronous one was kept */
	assert_int_equal(cairn_wait(c, UINT64_MAX), 1);
	assert_int_equal(cairn_poll(c, &r, 1), 1);
	assert_int_equal(r.tag, 7);
	assert_int_equal(r.status, CAIRN_OK);
	server_stop(&s, thread);
	cairn_close(c);
	close(s.fd);
}

static void test_options(void **state)
{
	static const struct {
		const char *endpoints;
		int status;
		const char *says;
	} bad[] = {
		{ "", -EINVAL, "empty" },
		{ ",,", -EINVAL, "empty" },
		{ " ,\n", -EINVAL, "empty" },
		{ "127.0.0.1:7000 127.0.0.1:7001", -EINVAL, "space" },
		{ "localhost", -EINVAL, "host:port" },
		{ ":7000", -EINVAL, "host:port" },
		{ "127.0.0.1:", -EINVAL, "1..65472" },
		{ "127.0.0.1:0", -EINVAL, "1..65472" },
		{ "127.0.0.1:65473", -EINVAL, "1..65472" },
		{ "127.0.0.1:7x", -EINVAL, "127.0.0.1:7x" },
		{ "gw:127.0.0.1:65536", -EINVAL, "1..65535" },
		{ "gw:7000", -EINVAL, "host:port" },
		{ "0.0.0.0:7000", -EINVAL, "0.0.0.0" },
		{ "127.0.0.1:7000,127.0.0.1:7000", -EINVAL, "twice" },
		{ "10.0.0.1:1,10.0.0.2:1,10.0.0.3:1,10.0.0.4:1,10.0.0.5:1,10.0.0.6:1,10.0.0.7:1,"
		  "10.0.0.8:1",
		  -EINVAL, "more than 7" },
	};
	char error[CAIRN_ERROR_BYTES];
	struct cairn_options o = { .error = error };
	struct cairn *c = NULL;

	(void)state;
	assert_int_equal(cairn_connect(&o, &c), -EINVAL);
	assert_non_null(strstr(error, "missing"));
	for (uint32_t i = 0; i < ARRAY_LEN(bad); i++) {
		o.endpoints = bad[i].endpoints;
		assert_int_equal(cairn_connect(&o, &c), bad[i].status);
		if (!strstr(error, bad[i].says))
			fail_msg("'%s' gives '%s'", bad[i].endpoints, error);
		assert_null(c);
	}
	o.endpoints = " ,\t127.0.0.1:7000 ,\r\n";
	assert_int_equal(cairn_connect(&o, &c), -EINVAL);
	assert_non_null(strstr(error, "preferred_server 0"));
	o.preferred_server = 1;
	o.operations_max = CAIRN_OPERATIONS_MAX + 1;
	assert_int_equal(cairn_connect(&o, &c), -EINVAL);
	assert_non_null(strstr(error, "operations_max"));
	o.operations_max = 1;
	assert_int_equal(cairn_connect(&o, &c), 0);
	cairn_close(c);
	cairn_close(NULL);
}

static void test_text(void **state)
{
	static const char *const bad[] = {
		"",	  "1",	    "1.2",  "1.2.",    "1.2.3.",       "1.2.3 ",
		" 1.2.3", "-1.2.3", "1..3", "1.256.3", "1.2.16777216", "18446744073709551616.0.0",
		"a.b.c"
	};
	struct cairn_version v = { 1, 2, 3 };
	char text[CAIRN_VERSION_BYTES];

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(bad); i++)
		assert_int_equal(cairn_version_parse(bad[i], &v), -EINVAL);
	assert_string_equal(cairn_version_print(v, text), "1.2.3");
	assert_int_equal(cairn_version_parse("18446744073709551615.255.16777215", &v), 0);
	assert_string_equal(cairn_version_print(v, text), "18446744073709551615.255.16777215");
	assert_string_equal(cairn_status_name(CAIRN_UNKNOWN), "UNKNOWN");
	assert_string_equal(cairn_status_name(CAIRN_EVICTED), "EVICTED");
	assert_string_equal(cairn_status_name((enum cairn_status)99), "INVALID");
}

/* ---- scans ---- */

static void add_record(struct server *s, uint32_t i, const char *key, bool exists, bool deleting)
{
	s->records[i] = (struct record) {
		.key_bytes = (uint32_t)strlen(key),
		.value_bytes = 1,
		.value = { (uint8_t)('0' + i) },
		.exists = exists,
		.deleting = deleting,
		.version = 2,
	};
	memcpy(s->records[i].key, key, strlen(key));
}

/* found_all: goes on to the end; returns the keys that came, by the digits they end in. */
static uint32_t found_all(struct cairn_scan *scan, bool values)
{
	const struct cairn_found *f;
	enum cairn_status status;
	uint32_t all = 0;

	while ((status = cairn_scan_next(scan, &f)) == CAIRN_OK) {
		const char *key = f->key.data;

		all |= 1u << (key[f->key.bytes - 1] - '0');
		assert_int_equal(f->value_bytes, 1);
		assert_int_equal(f->version.number, 2);
		assert_int_equal(f->value.bytes, values);
		assert_int_equal(f->checksum, values ? crc32c(key + f->key.bytes - 1, 1) : 0);
		if (values)
			assert_memory_equal(f->value.data, key + f->key.bytes - 1, 1);
	}
	assert_int_equal(status, CAIRN_NOT_FOUND);
	assert_int_equal(cairn_scan_next(scan, &f), CAIRN_NOT_FOUND);
	return all;
}

/* Keys that somebody is about to delete are read: 6 is still there, 7 is not. */
static void scan_keys(struct server *s)
{
	server_open(s, 0);
	for (uint32_t i = 0; i < 6; i++) {
		char key[] = "a0";

		key[1] = (char)('0' + i);
		add_record(s, i, key, true, false);
	}
	add_record(s, 6, "a6", true, true);
	add_record(s, 7, "a7", false, true);
	add_record(s, 8, "b8", true, false);
}

static void server_end(const struct server *s, pthread_t thread)
{
	server_stop(s, thread);
	close(s->fd);
}

static void test_scan(void **state)
{
	struct cairn_scan_options o = { .prefix = cairn_text("a") },
				  all = { .values = 1, .checksums = 1 };
	struct cairn_op get = { .kind = CAIRN_GET, .key = cairn_text("a1") };
	char place[CAIRN_PLACE_BYTES];
	const struct cairn_found *f;
	struct cairn_result r[16];
	struct cairn_scan *scan;
	struct cairn_sum sum;
	struct server s;
	pthread_t thread;
	struct cairn *c;

	(void)state;
	scan_keys(&s);
	c = connect_to(&s, 1, "gw:", NS_PER_S / 20);
	assert_int_equal(cairn_scan_open(c, &o, &scan), 0);
	assert_int_equal(cairn_scan_next(scan, &f), CAIRN_NOT_SERVING); /* nobody answers yet */
	cairn_close(c);
	cairn_scan_close(scan);
	c = connect_to(&s, 1, "gw:", 60 * NS_PER_S);
	assert_int_equal(pthread_create(&thread, NULL, server_thread, &s), 0);
	assert_int_equal(cairn_scan_open(c, &o, &scan), 0);
	assert_string_equal(cairn_scan_place(scan, place), "0/0.0.0");
	for (uint32_t i = 0; i < 3; i++)
		assert_int_equal(cairn_scan_next(scan, &f), CAIRN_OK);
	cairn_scan_place(scan, place);
	assert_int_equal(found_all(scan, false), 0x78);
	cairn_scan_close(scan);
	o.place = place;
	assert_int_equal(cairn_scan_open(c, &o, &scan), 0);
	for (uint32_t i = 0; i < 16; i++) /* others may use the handle meanwhile */
		assert_int_equal(cairn_submit(c, &get), CAIRN_OK);
	assert_int_equal(cairn_scan_next(scan, &f), CAIRN_BUSY);
	while (cairn_open(c) > 0) {
		cairn_wait(c, UINT64_MAX);
		cairn_poll(c, r, 16);
	}
	assert_int_equal(found_all(scan, false), 0x78);
	assert_string_equal(cairn_scan_place(scan, place), "1/0.0.0");
	cairn_scan_close(scan);
	assert_int_equal(cairn_scan_open(c, &o, &scan), 0); /* from its end */
	assert_int_equal(found_all(scan, false), 0);
	cairn_scan_close(scan);
	assert_int_equal(cairn_scan_open(c, &all, &scan), 0);
	assert_int_equal(found_all(scan, true), 0x17f);
	cairn_scan_close(scan);
	assert_int_equal(cairn_count(c, cairn_text("a"), &sum), CAIRN_OK);
	assert_true(sum.keys == 7 && sum.key_bytes == 14 && sum.value_bytes == 7);
	server_end(&s, thread);
	cairn_close(c);
}

/* The cluster is recovered from what is left of it while a scan goes on. */
static void test_scan_recovered(void **state)
{
	const struct cairn_scan_options all = { 0 };
	char endpoints[32];
	struct cairn_options o = { .endpoints = endpoints, .timeout_ns = NS_PER_S / 10 };
	const struct cairn_found *f;
	struct cairn_result r;
	struct cairn_scan *scan;
	struct server s;
	pthread_t thread;
	struct cairn *c;

	(void)state;
	scan_keys(&s);
	snprintf(endpoints, sizeof(endpoints), "gw:127.0.0.1:%u", s.port);
	assert_int_equal(cairn_connect(&o, &c), 0);
	assert_int_equal(cairn_scan_open(c, &all, &scan), 0);
	assert_int_equal(pthread_create(&thread, NULL, server_thread, &s), 0);
	while (cairn_scan_next(scan, &f) != CAIRN_OK)
		;
	server_stop(&s, thread);
	s.before = s.cluster++;
	assert_int_equal(pthread_create(&thread, NULL, server_thread, &s), 0);
	while (cairn_get(c, cairn_text("a1"), &r) != CAIRN_OK)
		;
	assert_int_equal(cairn_cluster(c), s.cluster);
	assert_int_equal(cairn_scan_next(scan, &f), CAIRN_CONFLICT);
	cairn_scan_close(scan);
	server_end(&s, thread);
	cairn_close(c);
}

static void test_scan_refuses(void **state)
{
	static const char *const wrong[] = { "",	 "0",	     "0/",    "/1.2.3",
					     "-1/0.0.0", "65/0.0.0", "0/1.2", "0/1.2.3 " };
	struct cairn_scan_options o = { .prefix = { "", CAIRN_KEY_BYTES_MAX + 1 } };
	struct cairn_scan *scan;
	struct cairn_sum sum;
	struct server s;
	pthread_t thread;
	struct cairn *c;

	(void)state;
	server_open(&s, 0);
	s.old = true;
	c = connect_to(&s, 1, "gw:", 60 * NS_PER_S);
	assert_int_equal(cairn_scan_open(c, &o, &scan), -EINVAL);
	assert_int_equal(cairn_count(c, o.prefix, &sum), CAIRN_TOO_LARGE);
	o.prefix.bytes = 0;
	for (uint32_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
		o.place = wrong[i];
		assert_int_equal(cairn_scan_open(c, &o, &scan), -EINVAL);
	}
	assert_int_equal(pthread_create(&thread, NULL, server_thread, &s), 0);
	assert_int_equal(cairn_count(c, cairn_text("a"), &sum), CAIRN_OLD_RELEASE);
	server_end(&s, thread);
	cairn_close(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_async),
		cmocka_unit_test(test_submit_refuses),
		cmocka_unit_test(test_any_server),
		cmocka_unit_test(test_spread),
		cmocka_unit_test(test_late_program),
		cmocka_unit_test(test_no_room),
		cmocka_unit_test(test_finds_others),
		cmocka_unit_test(test_finds_others_late),
		cmocka_unit_test(test_near),
		cmocka_unit_test(test_timeouts),
		cmocka_unit_test(test_foreign_datagrams),
		cmocka_unit_test(test_blocking),
		cmocka_unit_test(test_long_comparison),
		cmocka_unit_test(test_persist),
		cmocka_unit_test(test_options),
		cmocka_unit_test(test_text),
		cmocka_unit_test(test_scan),
		cmocka_unit_test(test_scan_refuses),
		cmocka_unit_test(test_scan_recovered),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
