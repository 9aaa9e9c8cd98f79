/* SPDX-License-Identifier: Apache-2.0 */
/* cairn_transport.h, with a transport that steps the servers of client_server.h itself. */
#include "tests/unit/client/client_server.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "dataplane/client/include/cairn_transport.h"

#define SERVERS 2u

static struct rig {
	struct server server[SERVERS];
	struct cairn *c;
	struct cairn_transport transport;
	int fd;
	uint32_t calls, waits, closes, largest;
	uint32_t refusals;    /* sends that will accept nothing */
	uint32_t empty_polls; /* receives that will return nothing */
	struct cairn_packet injected;
	uint8_t data[CAIRN_TRANSPORT_MTU_MAX];
} rig;

static struct cairn_result result;
static const struct cairn_op get = { .kind = CAIRN_GET, .key = { "k", 1 } };

static uint32_t send_packets(void *context, const struct cairn_packet *packets, uint32_t count)
{
	struct rig *r = context;

	r->calls++;
	if (r->refusals > 0) {
		r->refusals--;
		return 0;
	}
	for (const struct cairn_packet *p = packets; p < packets + count; p++) {
		struct sockaddr_in to = { .sin_family = AF_INET,
					  .sin_port = htons(p->port),
					  .sin_addr.s_addr = htonl(p->ip) };

		r->largest = max_u32(r->largest, p->bytes);
		sendto(r->fd, p->payload, p->bytes, 0, (struct sockaddr *)&to, sizeof(to));
	}
	return count;
}

static uint32_t receive_packets(void *context, struct cairn_packet *packets, uint32_t max)
{
	struct sockaddr_in from = { 0 };
	socklen_t size = sizeof(from);
	struct rig *r = context;

	assert_int_equal(max, CAIRN_TRANSPORT_BURST);
	r->calls++;
	if (r->empty_polls > 0) {
		r->empty_polls--;
		return 0;
	}
	if (r->injected.payload) {
		*packets = r->injected;
		r->injected.payload = NULL;
		return 1;
	}
	for (uint32_t i = 0; i < SERVERS; i++)
		server_step(&r->server[i], false);
	ssize_t bytes =
		recvfrom(r->fd, r->data, sizeof(r->data), 0, (struct sockaddr *)&from, &size);

	*packets = (struct cairn_packet) { r->data, (uint32_t)bytes, ntohl(from.sin_addr.s_addr),
					   ntohs(from.sin_port) };
	return bytes > 0;
}

static void count_wait(void *context, uint64_t timeout_ns)
{
	assert_true(timeout_ns > 0);
	((struct rig *)context)->waits++;
}

static void count_close(void *context)
{
	((struct rig *)context)->closes++;
}

static int set_up(void **state)
{
	char endpoints[64];
	struct cairn_options options = { .endpoints = endpoints, .timeout_ns = 60 * NS_PER_S };

	(void)state;
	rig = (struct rig) { .fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0),
			     .transport = { .context = &rig,
					    .send = send_packets,
					    .receive = receive_packets,
					    .close = count_close } };
	for (uint8_t i = 0; i < SERVERS; i++)
		server_open(&rig.server[i], i);
	snprintf(endpoints, sizeof(endpoints), "gw:127.0.0.1:%u,gw:127.0.0.1:%u",
		 rig.server[0].port, rig.server[1].port);
	return cairn_connect(&options, &rig.c);
}

static int tear_down(void **state)
{
	(void)state;
	cairn_close(rig.c);
	for (uint32_t i = 0; i < SERVERS; i++)
		close(rig.server[i].fd);
	return close(rig.fd);
}

static void attach_and_write(void)
{
	struct cairn_op put = { .kind = CAIRN_PUT, .key = get.key, .value = { "v", 1 } };

	assert_int_equal(cairn_set_transport(rig.c, &rig.transport), 0);
	assert_int_equal(cairn_call(rig.c, &put, &result), CAIRN_OK);
}

static uint64_t counter(const char *name)
{
	uint64_t value = 0;

	for (uint32_t i = 0; strcmp(cairn_counter(rig.c, i, &value), name) != 0;)
		i++;
	return value;
}

static void test_retransmission_and_failover(void **state)
{
	(void)state;
	attach_and_write();
	rig.refusals = 1;
	assert_int_equal(cairn_call(rig.c, &get, &result), CAIRN_OK);
	assert_memory_equal(result.value, "v", 1);
	assert_true(counter("send_errors") > 0);
	rig.server[0].mute = true;
	assert_int_equal(cairn_get(rig.c, cairn_text("absent"), &result), CAIRN_NOT_FOUND);
	assert_int_equal(result.server, 1);
	assert_int_equal(cairn_sleep_ns(rig.c), 0);
	assert_true(fcntl(cairn_fd(rig.c), F_GETFD) >= 0);
	cairn_close(rig.c);
	rig.c = NULL;
	assert_int_equal(rig.closes, 1);
}

static void test_invalid_transports(void **state)
{
	struct cairn_transport bad[] = { rig.transport, rig.transport, rig.transport,
					 rig.transport };

	(void)state;
	bad[0].send = NULL;
	bad[1].receive = NULL;
	bad[2].mtu = CAIRN_TRANSPORT_MTU_MIN - 1;
	bad[3].mtu = CAIRN_TRANSPORT_MTU_MAX + 1;
	for (size_t i = 0; i < ARRAY_LEN(bad); i++)
		assert_int_equal(cairn_set_transport(rig.c, &bad[i]), -EINVAL);
	cairn_submit(rig.c, &get);
	assert_int_equal(cairn_set_transport(rig.c, &rig.transport), -EBUSY);
	run(rig.c, rig.server, SERVERS, &result, 1);
	assert_int_equal(cairn_set_transport(rig.c, &rig.transport), -EBUSY);
	assert_int_equal(rig.calls, 0);
}

static void test_mtu(void **state)
{
	static const uint8_t data[CAIRN_VALUE_BYTES_MAX];
	struct cairn_op put = { .kind = CAIRN_PUT, .key = get.key, .value = { data, 100 } };
	static struct cairn_result results[40];

	(void)state;
	rig.transport.mtu = CAIRN_TRANSPORT_MTU_MIN;
	attach_and_write();
	for (size_t i = 0; i < ARRAY_LEN(results); i++)
		assert_int_equal(cairn_submit(rig.c, &put), CAIRN_OK);
	while (cairn_wait(rig.c, UINT64_MAX) == 1)
		cairn_poll(rig.c, results, ARRAY_LEN(results));
	put.key = (struct cairn_bytes) { data, CAIRN_KEY_BYTES_MAX };
	put.value.bytes = sizeof(data);
	assert_int_equal(cairn_call(rig.c, &put, &result), CAIRN_TOO_LARGE);
	assert_in_range(rig.largest, 1000, CAIRN_TRANSPORT_MTU_MIN - 28);
	assert_int_equal(counter("send_errors"), 0);
}

/* Unlike the socket's buffers, those of a transport may end directly after the payload. */
static void test_short_and_foreign_packets(void **state)
{
	(void)state;
	attach_and_write();
	for (uint32_t bytes = 0; bytes < 100; bytes++) {
		uint8_t *memory = malloc(bytes + 1);

		memset(memory, 0xca, bytes + 1);
		rig.injected = (struct cairn_packet) { memory + 1, bytes, INADDR_LOOPBACK,
						       rig.server[0].port };
		assert_int_equal(cairn_poll(rig.c, &result, 1), 0);
		free(memory);
	}
	rig.injected = (struct cairn_packet) { rig.data, 100, INADDR_LOOPBACK + 1, 1 };
	assert_int_equal(cairn_call(rig.c, &get, &result), CAIRN_OK);
	assert_int_equal(counter("drop_foreign_source"), 1);
}

static void test_child_uses_a_socket(void **state)
{
	(void)state;
	attach_and_write();
	for (int reads = 0; reads < 2; reads++) {
		uint32_t calls = rig.calls;
		pid_t child = fork();
		int status;

		if (child == 0) {
			if (reads && cairn_submit(rig.c, &get) == CAIRN_OK)
				run(rig.c, rig.server, SERVERS, &result, 1);
			cairn_close(rig.c);
			_exit(result.status != CAIRN_OK || rig.calls != calls || rig.closes != 0);
		}
		assert_int_equal(waitpid(child, &status, 0), child);
		assert_int_equal(status, 0);
	}
	assert_int_equal(cairn_call(rig.c, &get, &result), CAIRN_OK);
}

static void test_polling_precedes_waiting(void **state)
{
	(void)state;
	rig.transport.wait = count_wait;
	rig.empty_polls = 100;
	attach_and_write();
	assert_true(rig.waits > 0);
	rig.waits = 0;
	rig.empty_polls = 100;
	cairn_set_polling(rig.c, CAIRN_NEVER);
	assert_int_equal(cairn_call(rig.c, &get, &result), CAIRN_OK);
	assert_int_equal(rig.waits, 0);
}

static void poll_for_result(void)
{
	while (cairn_poll(rig.c, &result, 1) == 0)
		continue;
}

/* cairn_poll skips its upkeep while nothing arrives, but must still notice a timer. */
static void test_polling_alone_retransmits(void **state)
{
	(void)state;
	attach_and_write();
	rig.refusals = 1;
	assert_int_equal(cairn_submit(rig.c, &get), CAIRN_OK);
	poll_for_result();
	assert_int_equal(result.status, CAIRN_OK);
	assert_memory_equal(result.value, "v", 1);
	assert_true(counter("retransmits") > 0);
}

static void test_poll_sends_a_new_request(void **state)
{
	(void)state;
	attach_and_write();
	for (uint32_t i = 0; i < 100; i++) {
		uint64_t sent = counter("requests_sent");

		rig.empty_polls = 10;
		assert_int_equal(cairn_submit(rig.c, &get), CAIRN_OK);
		assert_int_equal(cairn_poll(rig.c, &result, 1), 0);
		assert_int_equal(counter("requests_sent"), sent + 1);
		poll_for_result();
		assert_int_equal(result.status, CAIRN_OK);
	}
}

/* The last result is returned before the upkeep, so an event loop must call again at once. */
static void test_postponed_upkeep_prevents_sleep(void **state)
{
	(void)state;
	cairn_set_polling(rig.c, 1000);
	assert_int_equal(cairn_submit(rig.c, &get), CAIRN_OK);
	while (cairn_poll(rig.c, &result, 1) == 0)
		server_step(rig.server, false);
	assert_int_equal(result.status, CAIRN_NOT_FOUND);
	assert_int_equal(cairn_sleep_ns(rig.c), 0);
	while (cairn_sleep_ns(rig.c) == 0)
		assert_int_equal(cairn_poll(rig.c, &result, 1), 0);
}

static void ignore_signal(int number)
{
	(void)number;
}

/* A signal interrupts only a sleep, so it reveals whether the handle has slept. */
static void test_polling_a_socket(void **state)
{
	struct itimerval timer = { .it_interval.tv_usec = 1000, .it_value.tv_usec = 1000 };

	(void)state;
	sigaction(SIGALRM, &(struct sigaction) { .sa_handler = ignore_signal }, NULL);
	setitimer(ITIMER_REAL, &timer, NULL);
	cairn_submit(rig.c, &get);
	cairn_set_polling(rig.c, 1000);
	assert_int_equal(cairn_wait(rig.c, UINT64_MAX), -EINTR);
	cairn_set_polling(rig.c, CAIRN_NEVER);
	assert_int_equal(cairn_wait(rig.c, NS_PER_S / 100), 0);
	setitimer(ITIMER_REAL, &(struct itimerval) { 0 }, NULL);
	while (cairn_wait(rig.c, 1000) == 0)
		server_step(rig.server, false);
	assert_int_equal(cairn_poll(rig.c, &result, 1), 1);
	assert_int_equal(result.status, CAIRN_NOT_FOUND);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_retransmission_and_failover),
		TEST(test_invalid_transports),
		TEST(test_mtu),
		TEST(test_short_and_foreign_packets),
		TEST(test_child_uses_a_socket),
		TEST(test_polling_precedes_waiting),
		TEST(test_polling_alone_retransmits),
		TEST(test_poll_sends_a_new_request),
		TEST(test_postponed_upkeep_prevents_sleep),
		TEST(test_polling_a_socket),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
