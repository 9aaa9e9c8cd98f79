/* SPDX-License-Identifier: Apache-2.0 */
/* Segmentation offload must preserve each datagram's size, contents, destination and order. */
#include <errno.h>
#include <poll.h>
#include <stdlib.h>

#include "dataplane/client/handle/client_priv.h"
#include "tests/unit/client/client_server.h"

#define COUNT GSO_PACKETS_MAX

static struct gso_reader reader;
static struct server servers[2];
static struct sockaddr_in address[2];
static struct mmsghdr packets[COUNT];
static struct iovec parts[COUNT];
static uint8_t data[COUNT][BUNDLE_BYTES_MAX];
static uint32_t messages; /* that the receivers have read */
static int fd;

/* The kernel refuses trains on a socket without checksums. Only server 0 receives them whole. */
static void start(int refuse)
{
	fd = socket(AF_INET, SOCK_DGRAM, 0);
	(void)setsockopt(fd, SOL_SOCKET, SO_NO_CHECK, &refuse, sizeof(refuse));
	for (uint32_t i = 0; i < ARRAY_LEN(servers); i++) {
		server_open(&servers[i], (uint8_t)i);
		address[i] = (struct sockaddr_in) { .sin_family = AF_INET,
						    .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
						    .sin_port = htons(servers[i].port) };
	}
	gso_receive_trains(servers[0].fd);
	messages = 0;
}

static int stop(void **state)
{
	(void)state;
	assert_false(gso_is_pending(&reader));
	close(servers[0].fd);
	close(servers[1].fd);
	close(fd);
	return 0;
}

static void make(uint32_t i, uint32_t server, uint32_t bytes, bool terminated)
{
	memset(data[i], (int)i + 1, bytes);
	if (terminated)
		store_u16(data[i], (uint16_t)(BUNDLE_MARK | bytes));
	parts[i] = (struct iovec) { data[i], bytes };
	packets[i].msg_hdr = (struct msghdr) { .msg_name = &address[server],
					       .msg_namelen = sizeof(address[server]),
					       .msg_iov = &parts[i],
					       .msg_iovlen = 1 };
}

static enum gso_mode send_all(uint64_t pending, enum gso_mode mode)
{
	assert_int_equal(gso_send(fd, packets, &pending, &mode), 0);
	assert_int_equal(pending, 0);
	return mode;
}

/* Checks that the server's next packet is number `i`, with padding only if it is terminated. */
static void expect(uint32_t server, uint32_t i)
{
	struct pollfd readable = { .fd = servers[server].fd, .events = POLLIN };
	struct gso_packet p;

	if (!gso_is_pending(&reader)) {
		assert_int_equal(poll(&readable, 1, 20000), 1);
		assert_int_equal(gso_read(&reader, readable.fd, 1, 0, (uint16_t)server), 1);
		messages++;
	}
	assert_true(gso_next(&reader, &p));
	assert_int_equal(p.tag, server);
	assert_true(p.bytes >= parts[i].iov_len);
	assert_memory_equal(p.payload, data[i], parts[i].iov_len);
	if (!bundle_may_pad(data[i], (uint32_t)parts[i].iov_len))
		assert_int_equal(p.bytes, parts[i].iov_len);
	for (size_t at = parts[i].iov_len; at < p.bytes; at++)
		assert_int_equal(p.payload[at], 0);
}

/* Packets alternate between the servers. Returns the number of messages that server 0 read. */
static uint32_t exchange(bool terminated, enum gso_mode mode, enum gso_mode mode_after)
{
	static const uint16_t sizes[] = { 900, 900, 500, 500, 1472, 1472, 1471, 64 };

	for (uint32_t i = 0; i < COUNT; i++)
		make(i, i % 2, sizes[i / 2 % ARRAY_LEN(sizes)], terminated);
	assert_int_equal(send_all(UINT64_MAX, mode), mode_after);
	for (uint32_t i = 1; i < COUNT; i += 2)
		expect(1, i);
	messages = 0;
	for (uint32_t i = 0; i < COUNT; i += 2)
		expect(0, i);
	return messages;
}

static void terminated_packets_share_one_message(void **state)
{
	(void)state;
	start(0);
	assert_int_equal(exchange(true, GSO_CONFIRMED, GSO_CONFIRMED), 1);
	assert_int_equal(exchange(true, GSO_OFF, GSO_OFF), COUNT / 2);
}

static void other_packets_need_equal_sizes_and_permission(void **state)
{
	(void)state;
	start(0);
	assert_int_equal(exchange(false, GSO_CONFIRMED, GSO_CONFIRMED), COUNT / 2);
	assert_int_equal(exchange(false, GSO_LOOPBACK, GSO_LOOPBACK), COUNT / 4);
}

static void a_long_train_is_divided(void **state)
{
	(void)state;
	start(0);
	for (uint32_t i = 0; i < COUNT; i++)
		make(i, 0, i == 50 ? 1472 : 1100, true);
	send_all(UINT64_MAX, GSO_CONFIRMED);
	for (uint32_t i = 0; i < COUNT; i++)
		expect(0, i);
	assert_int_equal(messages, 2);
}

static void a_refused_train_loses_nothing(void **state)
{
	(void)state;
	start(1);
	assert_int_equal(exchange(true, GSO_LOOPBACK, GSO_LOOPBACK), COUNT / 2);
	assert_int_equal(exchange(false, GSO_LOOPBACK, GSO_CONFIRMED), COUNT / 2);
}

static void send_probe_and_packet(void)
{
	struct bundle_control probe = { .kind = BUNDLE_PROBE, .flags = BUNDLE_TRAIN, .bytes = 548 };

	make(0, 0, probe.bytes, false);
	make(1, 0, 100, true);
	bundle_control_encode(&probe, data[0]);
	send_all(3, GSO_CONFIRMED);
}

static void a_train_probe_arrives_twice(void **state)
{
	(void)state;
	start(0);
	send_probe_and_packet();
	expect(0, 0);
	expect(0, 0);
	expect(0, 1);
	assert_int_equal(messages, 2);
}

/* Sent separately, it would confirm a path that carries no trains. */
static void a_refused_train_probe_is_dropped(void **state)
{
	(void)state;
	start(1);
	send_probe_and_packet();
	expect(0, 1);
}

static void an_invalid_setting_is_reported(void **state)
{
	char error[CAIRN_ERROR_BYTES];
	enum gso_mode mode;

	(void)state;
	setenv("CAIRN_GSO", "yes", 1);
	assert_int_equal(gso_init(&mode, error), -EINVAL);
	assert_string_equal(error, "CAIRN_GSO 'yes': expected auto, on or off");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(terminated_packets_share_one_message, stop),
		cmocka_unit_test_teardown(other_packets_need_equal_sizes_and_permission, stop),
		cmocka_unit_test_teardown(a_long_train_is_divided, stop),
		cmocka_unit_test_teardown(a_refused_train_loses_nothing, stop),
		cmocka_unit_test_teardown(a_train_probe_arrives_twice, stop),
		cmocka_unit_test_teardown(a_refused_train_probe_is_dropped, stop),
		cmocka_unit_test(an_invalid_setting_is_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
