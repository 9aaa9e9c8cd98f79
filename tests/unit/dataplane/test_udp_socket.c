/* SPDX-License-Identifier: Apache-2.0 */
/* Datagrams that wait for dead neighbours must not block those for live ones. Needs root. */
#include <poll.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/port/udp_socket.h"

#define OWN_IP 0x0a000001u
#define DEAD   6u

static uint64_t send_to(struct udp_socket *s, uint32_t ip, uint16_t port)
{
	static char payload[1000];
	struct sockaddr_in to = udp_socket_address(ip, port);
	struct iovec part = { payload, sizeof(payload) };
	struct mmsghdr message = { .msg_hdr = { .msg_name = &to,
						.msg_namelen = sizeof(to),
						.msg_iov = &part,
						.msg_iovlen = 1 } };

	return udp_socket_send(s, &message, 1);
}

static void dead_neighbours_do_not_silence_the_port(void **state)
{
	struct udp_socket sender, receiver;
	char byte;

	(void)state;
	/* NOLINTNEXTLINE(cert-env33-c): a constant command */
	assert_int_equal(system("ip link set lo up && ip link add near type veth peer name far && "
				"ip link set near up && ip link set far up && "
				"ip address add 10.0.0.1/24 dev near"),
			 0);
	assert_int_equal(udp_socket_open(&sender, OWN_IP, 7400), 0);
	assert_int_equal(udp_socket_open(&receiver, OWN_IP, 7401), 0);
	for (uint32_t round = 0; round < 500; round++) {
		for (uint32_t i = 1; i <= DEAD; i++)
			(void)send_to(&sender, OWN_IP + i, 7400);
		assert_int_equal(send_to(&sender, OWN_IP, 7401), 0);
		assert_int_equal(
			poll(&(struct pollfd) { .fd = receiver.fd[0], .events = POLLIN }, 1, 20000),
			1);
		assert_int_equal(recv(receiver.fd[0], &byte, 1, 0), 1);
	}
	assert_int_not_equal(sender.lane, 0); /* one socket would not have been enough */
	udp_socket_close(&sender);
	udp_socket_close(&receiver);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(dead_neighbours_do_not_silence_the_port),
	};

	return unshare(CLONE_NEWNET) < 0 ? 77 : cmocka_run_group_tests(tests, NULL, NULL);
}
