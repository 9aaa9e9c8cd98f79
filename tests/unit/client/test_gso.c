/* SPDX-License-Identifier: Apache-2.0 */
/* Segmentation offload must preserve each datagram's size, contents and destination. */
#include <errno.h>
#include <stdlib.h>

#include "dataplane/client/handle/client_priv.h"
#include "tests/unit/client/client_server.h"

static enum gso_mode send_and_compare(int no_checksum)
{
	static const uint16_t sizes[] = { 900, 900, 500, 500, 500, 1472, 1472, 1472, 64, 65 };
	static struct server servers[2];
	static struct batch b;
	char error[CAIRN_ERROR_BYTES], received[DATAGRAM_BYTES];
	int fd = socket(AF_INET, SOCK_DGRAM, 0);
	enum gso_mode mode;

	unsetenv("CAIRN_GSO");
	assert_int_equal(gso_init(&mode, error), 0);
	(void)setsockopt(fd, SOL_SOCKET, SO_NO_CHECK, &no_checksum, sizeof(no_checksum));
	server_open(&servers[0], 0);
	server_open(&servers[1], 1);
	for (uint32_t i = 0; i < BATCH; i++) {
		memset(b.data[i], (int)i, DATAGRAM_BYTES);
		b.part[i] = (struct iovec) { b.data[i], sizes[i % ARRAY_LEN(sizes)] };
		b.address[i] = (struct sockaddr_in) { .sin_family = AF_INET,
						      .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
						      .sin_port = htons(servers[i / 16].port) };
		b.header[i].msg_hdr = (struct msghdr) { .msg_name = &b.address[i],
							.msg_namelen = sizeof(b.address[i]),
							.msg_iov = &b.part[i],
							.msg_iovlen = 1 };
	}
	b.done = 1;
	b.count = BATCH;
	assert_int_equal(gso_send(fd, &b, &mode), BATCH - 1);
	for (uint32_t i = 1; i < BATCH; i++) {
		assert_int_equal(recv(servers[i / 16].fd, received, sizeof(received), 0),
				 b.part[i].iov_len);
		assert_memory_equal(received, b.data[i], b.part[i].iov_len);
	}
	close(servers[0].fd);
	close(servers[1].fd);
	close(fd);
	return mode;
}

static void datagrams_arrive_unchanged(void **state)
{
	(void)state;
	(void)send_and_compare(0);
}

/* The kernel refuses GSO on a socket without checksums. */
static void a_refusal_disables_gso_and_loses_nothing(void **state)
{
	(void)state;
	assert_int_equal(send_and_compare(1), GSO_OFF);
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
		cmocka_unit_test(datagrams_arrive_unchanged),
		cmocka_unit_test(a_refusal_disables_gso_and_loses_nothing),
		cmocka_unit_test(an_invalid_setting_is_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
