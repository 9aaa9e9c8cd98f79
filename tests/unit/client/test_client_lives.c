/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Handles that survive a fork, a suspended process, replaced nodes or a recreated cluster. The
 * servers come from client_server.h.
 */
#include "tests/unit/client/client_server.h"

#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static const struct cairn_op put = { .kind = CAIRN_PUT,
				     .server = CAIRN_ANY_SERVER,
				     .key = { "k", 1 },
				     .value = { "v", 1 },
				     .tag = 7 };

static const struct cairn_op get = { .kind = CAIRN_GET,
				     .server = CAIRN_ANY_SERVER,
				     .key = { "k", 1 } };

static uint16_t port_of(const struct cairn *c)
{
	struct sockaddr_in a = { 0 };
	socklen_t size = sizeof(a);

	getsockname(cairn_fd(c), (struct sockaddr *)&a, &size);
	return a.sin_port;
}

/*
 * Returns 0 if open operations end as UNKNOWN in the child, which then becomes a new client. With
 * `daemon`, the child has closed all descriptors, and a file has reused the socket's.
 */
static int new_process(struct cairn *c, struct server *s, bool daemon)
{
	uint64_t number = s->number;
	uint16_t port = port_of(c);
	int fd = cairn_fd(c);
	struct cairn_result r;
	struct stat st;

	if (daemon && dup2(open("/dev/null", O_RDWR), fd) != fd)
		return 1;
	if (cairn_sleep_ns(c) != 0)
		return 2;
	run(c, s, 1, &r, 1);
	if (r.tag != 7 || r.status != CAIRN_UNKNOWN)
		return 3;
	if (cairn_submit(c, &get) != CAIRN_OK)
		return 4;
	run(c, s, 1, &r, 1);
	if (r.kind != CAIRN_GET || r.status != CAIRN_OK)
		return 5;
	if (s->number == number || port_of(c) == port)
		return 6;
	if (daemon ? fstat(fd, &st) != 0 || !S_ISCHR(st.st_mode) : cairn_fd(c) != fd)
		return 7;
	cairn_close(c);
	return fstat(fd, &st) == 0 ? !daemon * 8 : daemon * 8;
}

/* An application connects and forks, and both processes keep using the handle. */
static void test_fork(void **state)
{
	struct cairn_result r;
	struct server s;
	struct cairn *c;

	(void)state;
	server_open(&s, 0);
	c = connect_to(&s, 1, "gw:", 60 * NS_PER_S);
	for (int daemon = 0; daemon < 2; daemon++) {
		int status;
		pid_t child;

		cairn_submit(c, &put);
		run(c, &s, 1, &r, 1);
		cairn_submit(c, &put);
		assert_int_equal(cairn_poll(c, &r, 1), 0);
		child = fork();
		if (child == 0)
			_exit(new_process(c, &s, daemon != 0));
		assert_int_equal(waitpid(child, &status, 0), child);
		assert_int_equal(status, 0);
		run(c, &s, 1, &r, 1);
		assert_int_equal(r.status, CAIRN_OK);
	}
	cairn_close(c);
	close(s.fd);
}

/* result_of() steps the servers until an operation ends. put_once() does so for an update. */
static struct cairn_result result_of(struct cairn *c, struct server *s, uint32_t count,
				     const struct cairn_op *op)
{
	struct pollfd p = { .fd = cairn_fd(c), .events = POLLIN };
	struct cairn_result r;

	assert_int_equal(cairn_submit(c, op), CAIRN_OK);
	while (cairn_poll(c, &r, 1) == 0) {
		for (uint32_t i = 0; i < count; i++)
			while (server_step(&s[i], false))
				;
		poll(&p, 1, 1);
	}
	return r;
}

static struct cairn_result put_once(struct cairn *c, struct server *s, uint32_t count)
{
	return result_of(c, s, count, &put);
}

/* Runs until the client has queried server 0 for all these nodes again. */
static void learn(struct cairn *c, struct server *s, uint32_t count, uint8_t nodes)
{
	s[0].asked = 0;
	while ((s[0].asked & nodes) != nodes)
		assert_int_equal(put_once(c, s, count).status, CAIRN_OK);
}

/* Replaces node 1 with a machine that has this ID, and then removes node 0. */
static void replace(uint8_t number)
{
	struct server s[3];
	char endpoints[64];
	struct cairn_options o = { .endpoints = endpoints, .timeout_ns = 60 * NS_PER_S };
	struct cairn_result r;
	struct cairn_op first = put;
	uint8_t wanted = (uint8_t)(1u << 1 | 1u << number);
	struct cairn *c;

	for (uint8_t i = 0; i < 3; i++)
		server_open(&s[i], i < 2 ? i : number);
	snprintf(endpoints, sizeof(endpoints), "127.0.0.1:%u,127.0.0.1:%u", s[0].port, s[1].port);
	for (uint8_t i = 0; i < 2; i++)
		s[0].tells[i] = s[1].tells[i] = s[i].port;
	assert_int_equal(cairn_connect(&o, &c), 0);
	first.server = 1;
	cairn_submit(c, &first);
	run(c, s, 2, &r, 1);
	assert_int_equal(put_once(c, s, 2).node, 0);
	s[1].mute = true;
	s[0].tells[1] = 0;
	s[0].tells[number] = s[2].port;
	learn(c, s, 3, wanted);
	s[0].mute = true;
	r = put_once(c, s, 3);
	assert_int_equal(r.status, CAIRN_OK);
	assert_int_equal(r.node, number);
	assert_true(s[2].requests > 0);
	s[2].mute = true; /* and the first one is back */
	s[1].mute = false;
	assert_int_equal(result_of(c, s, 3, &get).node, 1);
	cairn_close(c);
	for (uint32_t i = 0; i < 3; i++)
		close(s[i].fd);
}

static void test_replaced(void **state)
{
	(void)state;
	replace(2);
	replace(1);
}

/* A new node takes over a known address. Responses from there count as the new node's. */
static void test_renumbered(void **state)
{
	struct server s[2];
	char endpoints[32];
	struct cairn_options o = { .endpoints = endpoints, .timeout_ns = 60 * NS_PER_S };
	struct cairn *c;

	(void)state;
	server_open(&s[0], 0);
	server_open(&s[1], 1);
	snprintf(endpoints, sizeof(endpoints), "127.0.0.1:%u", s[0].port);
	s[0].tells[0] = s[0].port;
	s[0].tells[1] = s[1].port;
	assert_int_equal(cairn_connect(&o, &c), 0);
	learn(c, s, 2, 1u << 1);
	s[1].node = 2;
	s[0].tells[1] = 0;
	s[0].tells[2] = s[1].port;
	learn(c, s, 2, 1u << 1 | 1u << 2);
	assert_int_equal(put_once(c, s, 2).node, 0);
	s[0].mute = true;
	assert_int_equal(result_of(c, s, 2, &get).node, 2);
	cairn_close(c);
	close(s[0].fd);
	close(s[1].fd);
}

/* Waits until the server's socket is readable. Returns false if the child exits first. */
static bool wait_until(const struct server *s, pid_t child)
{
	struct pollfd p = { .fd = s->fd, .events = POLLIN };

	while (poll(&p, 1, 10) == 0)
		if (waitpid(child, NULL, WNOHANG) != 0)
			return false;
	return true;
}

/*
 * Suspends a client with an update in flight, for longer than its timeout. With `answered`, the
 * only response is already in its socket. Otherwise, the client retransmits. Returns the update's
 * status, or -1 if it ended before the client could be suspended.
 */
static int stop_call(bool answered)
{
	struct server s;
	int status;
	pid_t child;

	server_open(&s, 0);
	child = fork();
	if (child == 0) {
		char endpoints[32];
		struct cairn_options o = { .endpoints = endpoints, .timeout_ns = 2 * NS_PER_S };
		struct cairn_result r;
		struct cairn *c;

		snprintf(endpoints, sizeof(endpoints), "gw:127.0.0.1:%u", s.port);
		_exit(cairn_connect(&o, &c) == 0 ? (int)cairn_call(c, &put, &r) : 99);
	}
	while (s.number == 0) {
		if (!wait_until(&s, child))
			return -1;
		server_step(&s, false);
	}
	s.mute = !answered;
	do { /* a slow client may first retransmit its OPEN */
		kill(child, SIGCONT);
		if (!wait_until(&s, child))
			return -1;
		kill(child, SIGSTOP);
		assert_int_equal(waitpid(child, &status, WUNTRACED), child);
		if (!WIFSTOPPED(status))
			return -1;
		while (server_step(&s, false))
			;
	} while (s.requests + s.unanswered == 0);
	s.mute = answered;
	poll(NULL, 0, 2500);
	kill(child, SIGCONT);
	while (waitpid(child, &status, WNOHANG) == 0) {
		poll(NULL, 0, 1);
		server_step(&s, false);
	}
	close(s.fd);
	return WEXITSTATUS(status);
}

static void test_stopped(void **state)
{
	(void)state;
	for (int i = 0; i < 4; i++) {
		int status;

		do
			status = stop_call(i % 2 == 0);
		while (status < 0);
		assert_int_equal(status, CAIRN_OK);
	}
}

/*
 * Another cluster has the address. The client writes nothing there, because the data may be
 * unrelated or still being restored. If that cluster has recovered the old one's data, clients
 * continue unless they require the old cluster ID.
 */
static void test_other_cluster(void **state)
{
	char endpoints[32];
	struct cairn_options o = { .endpoints = endpoints, .timeout_ns = NS_PER_S / 10 };
	struct cairn *c, *pinned;
	uint32_t requests;
	struct server s;

	(void)state;
	server_open(&s, 0);
	snprintf(endpoints, sizeof(endpoints), "gw:127.0.0.1:%u", s.port);
	assert_int_equal(cairn_connect(&o, &c), 0);
	o.cluster = s.cluster;
	assert_int_equal(cairn_connect(&o, &pinned), 0);
	while (put_once(c, &s, 1).status != CAIRN_OK || put_once(pinned, &s, 1).status != CAIRN_OK)
		;
	requests = s.requests;
	s.cluster++;
	while (put_once(c, &s, 1).status != CAIRN_NOT_SERVING) /* the first one was sent */
		;
	for (uint32_t i = 0; i < 20; i++)
		assert_int_equal(put_once(c, &s, 1).status, CAIRN_NOT_SERVING);
	assert_int_equal(cairn_cluster(c), s.cluster - 1);
	assert_int_equal(cairn_other_cluster(c), s.cluster);
	assert_int_equal(s.requests, requests);
	s.before = s.cluster - 1;
	while (put_once(c, &s, 1).status != CAIRN_OK)
		assert_int_not_equal(put_once(pinned, &s, 1).status, CAIRN_OK);
	assert_int_equal(cairn_cluster(c), s.cluster);
	assert_int_equal(cairn_other_cluster(c), 0);
	assert_int_not_equal(put_once(pinned, &s, 1).status, CAIRN_OK);
	cairn_close(c);
	cairn_close(pinned);
	close(s.fd);
}

/*
 * All nodes are reformatted with the same cluster ID, so their incarnations are lower. One is now a
 * witness, whose responses must not keep clients from finding a node that serves.
 */
static void reformat_cluster(uint64_t cluster)
{
	char endpoints[64];
	struct cairn_options o = { .endpoints = endpoints,
				   .cluster = cluster,
				   .timeout_ns = NS_PER_S / 2 };
	uint64_t number;
	struct server s[2];
	struct cairn *c;

	server_open(&s[0], 0);
	server_open(&s[1], 1);
	snprintf(endpoints, sizeof(endpoints), "gw:127.0.0.1:%u,gw:127.0.0.1:%u", s[0].port,
		 s[1].port);
	assert_int_equal(cairn_connect(&o, &c), 0);
	while (put_once(c, s, 2).status != CAIRN_OK)
		;
	number = s[0].number;
	s[0].incarnation = s[1].incarnation = 1;
	s[1].closed = true;
	for (uint32_t i = 0; put_once(c, s, 2).status != CAIRN_OK; i++)
		assert_true(i < 1000);
	assert_int_not_equal(s[0].number, number);
	cairn_close(c);
	close(s[0].fd);
	close(s[1].fd);
}

static void test_reformatted(void **state)
{
	(void)state;
	reformat_cluster(0);
	reformat_cluster(77); /* it requires that ID */
}

/*
 * An update is in flight when the cluster is lost. The new cluster has the same ID and incarnation.
 * Its backup may include the update but not the session, so the update must not be repeated.
 */
static void test_no_retry_after_restore(void **state)
{
	struct cairn_result r;
	struct server s;
	struct cairn *c;
	char endpoints[32];
	struct cairn_options o = { .endpoints = endpoints, .timeout_ns = 60 * NS_PER_S };

	(void)state;
	server_open(&s, 0);
	s.origin = 1;
	snprintf(endpoints, sizeof(endpoints), "gw:127.0.0.1:%u", s.port);
	assert_int_equal(cairn_connect(&o, &c), 0);
	assert_int_equal(put_once(c, &s, 1).status, CAIRN_OK);
	s.mute = true;
	assert_int_equal(cairn_submit(c, &put), CAIRN_OK);
	while (s.unanswered == 0) {
		assert_int_equal(cairn_poll(c, &r, 1), 0);
		server_step(&s, false);
	}
	s.mute = false;
	s.origin = 2;
	s.requests = 0;
	while (cairn_poll(c, &r, 1) == 0)
		server_step(&s, false);
	assert_int_equal(r.status, CAIRN_UNKNOWN);
	assert_int_equal(s.requests, 0);
	assert_int_equal(put_once(c, &s, 1).status, CAIRN_OK);
	cairn_close(c);
	close(s.fd);
}

/* The server name's address. This test replaces the resolver. */
static _Atomic uint32_t address = INADDR_LOOPBACK;

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
		struct addrinfo **ret)
{
	static _Thread_local struct sockaddr_in in;
	static _Thread_local struct addrinfo found;

	assert_null(service);
	assert_non_null(hints);
	if (strcmp(name, "node") != 0)
		return EAI_NONAME;
	in = (struct sockaddr_in) { .sin_family = AF_INET, .sin_addr.s_addr = htonl(address) };
	found = (struct addrinfo) { .ai_addr = (struct sockaddr *)&in, .ai_addrlen = sizeof(in) };
	*ret = &found;
	return 0;
}

void freeaddrinfo(struct addrinfo *found)
{
	(void)found;
}

/*
 * All nodes return at new addresses, as containers do, and DNS reflects that. Another cluster may
 * have the old address by then.
 */
static void test_names(void **state)
{
	struct sockaddr_in new_address = { .sin_family = AF_INET,
					   .sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1) };
	char endpoints[32];
	struct cairn_options o = { .endpoints = endpoints, .timeout_ns = NS_PER_S / 10 };
	struct server s[2];
	struct cairn *c;

	(void)state;
	for (uint8_t i = 0; i < 2; i++)
		server_open(&s[i], i);
	close(s[1].fd);
	s[1].fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	new_address.sin_port = htons(s[0].port);
	assert_int_equal(bind(s[1].fd, (struct sockaddr *)&new_address, sizeof(new_address)), 0);
	snprintf(endpoints, sizeof(endpoints), "gw:node:%u", s[0].port);
	assert_int_equal(cairn_connect(&o, &c), 0);
	while (put_once(c, s, 2).status != CAIRN_OK)
		;
	s[0].cluster++;
	address = INADDR_LOOPBACK + 1;
	while (put_once(c, s, 2).status != CAIRN_OK)
		;
	assert_int_equal(cairn_cluster(c), s[1].cluster);
	assert_true(s[1].requests > 0);
	cairn_close(c);
	close(s[0].fd);
	close(s[1].fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_fork),	      cmocka_unit_test(test_replaced),
		cmocka_unit_test(test_renumbered),    cmocka_unit_test(test_stopped),
		cmocka_unit_test(test_other_cluster), cmocka_unit_test(test_reformatted),
		cmocka_unit_test(test_names),	      cmocka_unit_test(test_no_retry_after_restore),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
