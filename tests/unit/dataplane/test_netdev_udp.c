/* SPDX-License-Identifier: Apache-2.0 */
/* The udp: device against an ordinary socket on the loopback interface. */
#include <errno.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "dataplane/port/frame.h"
#include "dataplane/port/netdev_device.h"
#include "dataplane/port/udp_socket.h"

#define SHARDS	   3u /* worker 0 has two sockets and worker 1 has one */
#define TIMEOUT_MS 20000
#define FOREIGN_IP 0xc0000201u /* 192.0.2.1, reserved for documentation */

static struct netdev *worker[2];
static struct netdev_dpdk_port port = { .device = "udp:", .queue_count = 2, .shard_count = SHARDS };
static struct frame_addr node, peer;
static int peer_fd;
static uint32_t send_calls, receive_calls;

int __real_sendmmsg(int fd, struct mmsghdr *m, unsigned count, int flags);
int __wrap_sendmmsg(int fd, struct mmsghdr *m, unsigned count, int flags);
int __real_recvmmsg(int fd, struct mmsghdr *m, unsigned count, int flags, struct timespec *t);
int __wrap_recvmmsg(int fd, struct mmsghdr *m, unsigned count, int flags, struct timespec *t);

int __wrap_sendmmsg(int fd, struct mmsghdr *m, unsigned count, int flags)
{
	send_calls++;
	return __real_sendmmsg(fd, m, count, flags);
}

int __wrap_recvmmsg(int fd, struct mmsghdr *m, unsigned count, int flags, struct timespec *t)
{
	receive_calls++;
	return __real_recvmmsg(fd, m, count, flags, t);
}

static int open_socket(uint32_t ip, uint16_t *ret_port)
{
	struct sockaddr_in address = udp_socket_address(ip, 0);
	socklen_t bytes = sizeof(address);
	int fd = socket(AF_INET, SOCK_DGRAM, 0);

	assert_int_equal(bind(fd, (struct sockaddr *)&address, bytes), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &bytes), 0);
	*ret_port = ntohs(address.sin_port);
	return fd;
}

static int start(void **state)
{
	struct netdev_dpdk_options options = { .devices = &port.device,
					       .device_count = 1,
					       .queue_count = 2,
					       .memory = NETDEV_MEMORY_NORMAL };
	struct netdev_error error = { .code = -EADDRINUSE };
	int rc;

	(void)state;
	port.ip = node.ip = 0x7f400000u | (uint32_t)getpid();
	peer.ip = INADDR_LOOPBACK;
	peer_fd = open_socket(peer.ip, &peer.port);
	rc = netdev_dpdk_start(&options, &error);
	for (port.port_base = 2000; rc == 0 && netdev_dpdk_open(&port, worker, &error) < 0;
	     port.port_base += SHARDS_MAX)
		rc = error.code == -EADDRINUSE ? 0 : error.code;
	if (rc < 0)
		fail_msg("%s", error.text);
	memcpy(node.mac, netdev_link(worker[0]).mac, sizeof(node.mac));
	return 0;
}

static void send_from(int fd, uint16_t shard, uint8_t fill, size_t bytes)
{
	struct sockaddr_in to = udp_socket_address(node.ip, (uint16_t)(port.port_base + shard));
	uint8_t payload[2000];

	memset(payload, fill, bytes);
	assert_int_equal(sendto(fd, payload, bytes, 0, (struct sockaddr *)&to, sizeof(to)), bytes);
}

static void await_readable(int fd)
{
	assert_int_equal(poll(&(struct pollfd) { .fd = fd, .events = POLLIN }, 1, TIMEOUT_MS), 1);
}

/* Sleeps as a worker would, and checks the next frame. */
static void expect_frame(uint16_t shard, uint8_t fill, uint32_t bytes)
{
	struct netdev *dev = worker[shard % 2];
	struct frame_info info;
	struct netdev_buf buf;

	while (netdev_receive(dev, &buf, 1) == 0)
		await_readable(netdev_dpdk_arm(dev));
	assert_int_equal(frame_parse(buf.data, buf.bytes, &node, &info), FRAME_UDP);
	assert_int_equal(info.source.ip, peer.ip);
	assert_int_equal(info.source.port, peer.port);
	assert_int_equal(info.target.port, port.port_base + shard);
	assert_int_equal(info.payload_bytes, bytes);
	assert_int_equal(info.payload[bytes - 1], fill);
	netdev_free(dev, &buf, 1);
}

static struct netdev_buf frame_to(const struct frame_addr *to, uint16_t shard, uint8_t fill)
{
	struct frame_addr source = node;
	struct netdev_buf buf;

	source.port = (uint16_t)(port.port_base + shard);
	assert_true(netdev_alloc(worker[0], &buf));
	buf.data[FRAME_HEADERS_BYTES] = fill;
	buf.bytes = frame_udp_finish(buf.data, 1, &source, to);
	return buf;
}

static void expect_datagram(uint16_t shard, uint8_t fill)
{
	struct sockaddr_in from = { 0 };
	socklen_t bytes = sizeof(from);
	uint8_t payload[64];

	await_readable(peer_fd);
	assert_int_equal(
		recvfrom(peer_fd, payload, sizeof(payload), 0, (struct sockaddr *)&from, &bytes),
		1);
	assert_int_equal(ntohl(from.sin_addr.s_addr), node.ip);
	assert_int_equal(ntohs(from.sin_port), port.port_base + shard);
	assert_int_equal(payload[0], fill);
}

/* Enough rounds to use every buffer of the pool, so that a leak would exhaust it. */
static void each_shard_reaches_its_worker_and_replies_from_its_port(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 2 * NETDEV_BUFFERS_DEFAULT; i++) {
		uint16_t shard = (uint16_t)(i % SHARDS);
		uint32_t bytes = 1 + i % FRAME_PAYLOAD_MAX;
		struct netdev_buf buf = frame_to(&peer, shard, (uint8_t)i);

		send_from(peer_fd, shard, (uint8_t)i, bytes);
		expect_frame(shard, (uint8_t)i, bytes);
		assert_int_equal(netdev_send(worker[shard % 2], &buf, 1), 1);
		expect_datagram(shard, (uint8_t)i);
	}
}

static void a_burst_takes_one_call_per_socket(void **state)
{
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t count = 0;

	(void)state;
	for (uint8_t i = 0; i < NETDEV_BURST; i++)
		bufs[i] = frame_to(&peer, i % 2 * 2, i);
	send_calls = 0;
	assert_int_equal(netdev_send(worker[0], bufs, NETDEV_BURST), NETDEV_BURST);
	assert_int_equal(send_calls, 2);
	for (uint8_t i = 0; i < NETDEV_BURST; i++)
		expect_datagram(i / 32 * 2, (uint8_t)(i % 32 * 2 + i / 32));
	for (uint8_t i = 0; i < NETDEV_BURST; i++)
		send_from(peer_fd, 1, i, 100);
	for (receive_calls = 0; count < NETDEV_BURST;) {
		await_readable(netdev_dpdk_arm(worker[1]));
		count += netdev_receive(worker[1], bufs + count, NETDEV_BURST - count);
	}
	assert_true(receive_calls < NETDEV_BURST / 4);
	netdev_free(worker[1], bufs, count);
}

static void a_refused_datagram_does_not_affect_the_others(void **state)
{
	struct frame_addr portless = { .ip = peer.ip };
	struct netdev_buf bufs[] = { frame_to(&portless, 0, 1), frame_to(&peer, 0, 2),
				     frame_to(&peer, SHARDS, 3), frame_to(&peer, 0, 4) };
	uint64_t dropped = netdev_counters(worker[0])->tx_dropped;

	(void)state;
	assert_int_equal(netdev_send(worker[0], bufs, ARRAY_LEN(bufs)), 2);
	assert_int_equal(netdev_counters(worker[0])->tx_dropped, dropped + 2);
	expect_datagram(0, 2);
	expect_datagram(0, 4);
}

static void oversized_and_impersonating_datagrams_are_dropped(void **state)
{
	uint16_t unused;
	int impostor = open_socket(0x7f800001u, &unused);

	(void)state;
	send_from(impostor, 1, 1, 100);
	send_from(peer_fd, 1, 2, FRAME_PAYLOAD_MAX + 1);
	send_from(peer_fd, 1, 3, 100);
	expect_frame(1, 3, 100);
	close(impostor);
}

static void arp_requests_are_answered_but_announcements_are_not(void **state)
{
	const uint32_t asked[] = { node.ip, FOREIGN_IP };
	struct netdev_buf bufs[2];
	struct frame_info info;

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(bufs); i++) {
		assert_true(netdev_alloc(worker[0], &bufs[i]));
		bufs[i].bytes = frame_arp_request(bufs[i].data, &node, asked[i]);
	}
	netdev_send(worker[0], bufs, 2);
	assert_false(netdev_dpdk_settled(worker[0]));
	assert_int_equal(netdev_receive(worker[0], bufs, 2), 1);
	assert_int_equal(frame_parse(bufs[0].data, bufs[0].bytes, &node, &info), FRAME_ARP_REPLY);
	assert_int_equal(info.source.ip, FOREIGN_IP);
	netdev_free(worker[0], bufs, 1);
}

static void no_other_socket_can_bind_the_ports(void **state)
{
	struct sockaddr_in address = udp_socket_address(node.ip, port.port_base);
	int fd = socket(AF_INET, SOCK_DGRAM, 0), on = 1;
	struct netdev_error error;
	struct netdev *second[2];

	(void)state;
	assert_int_equal(netdev_dpdk_open(&port, second, &error), -EADDRINUSE);
	assert_non_null(strstr(error.text, "cannot open UDP port 127."));
	assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
	assert_int_equal(bind(fd, (struct sockaddr *)&address, sizeof(address)), -1);
	close(fd);
}

static void a_spinning_worker_does_not_wait_for_a_second_message(void **state)
{
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t count;

	(void)state;
	netdev_dpdk_spin(worker[1]);
	assert_int_equal(netdev_receive(worker[1], bufs, NETDEV_BURST), 0);
	for (uint8_t i = 0; i < 3; i++)
		send_from(peer_fd, 1, i, 10);
	await_readable(netdev_dpdk_arm(worker[1]));
	receive_calls = 0;
	assert_int_equal(netdev_receive(worker[1], bufs, NETDEV_BURST), 1);
	assert_int_equal(receive_calls, 1);
	for (count = 1; count < 3;) {
		await_readable(netdev_dpdk_arm(worker[1]));
		count += netdev_receive(worker[1], bufs + count, NETDEV_BURST - count);
	}
	for (uint8_t i = 0; i < count; i++)
		assert_int_equal(bufs[i].data[FRAME_HEADERS_BYTES], i);
	netdev_free(worker[1], bufs, count);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_shard_reaches_its_worker_and_replies_from_its_port),
		cmocka_unit_test(a_burst_takes_one_call_per_socket),
		cmocka_unit_test(a_refused_datagram_does_not_affect_the_others),
		cmocka_unit_test(oversized_and_impersonating_datagrams_are_dropped),
		cmocka_unit_test(arp_requests_are_answered_but_announcements_are_not),
		cmocka_unit_test(no_other_socket_can_bind_the_ports),
		cmocka_unit_test(a_spinning_worker_does_not_wait_for_a_second_message),
	};

	return cmocka_run_group_tests(tests, start, NULL);
}
