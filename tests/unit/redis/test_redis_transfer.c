/* SPDX-License-Identifier: Apache-2.0 */
/* test_redis_transfer.c: with io_uring and without, each socket has its result, and none waits. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/redis/net/batch_io.h"

/* What the other end of socket i does: i % PEERS. */
enum peer { SPEAKS, IS_STUCK, HAS_LEFT, PEERS };

static uint8_t filling[4096];

static void open_pair(int pair[2], uint8_t number)
{
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
	if (number % PEERS == SPEAKS)
		assert_int_equal(write(pair[1], &number, 1), 1);
	while (number % PEERS == IS_STUCK && write(pair[0], filling, sizeof(filling)) > 0)
		continue;
	if (number % PEERS == HAS_LEFT)
		assert_int_equal(shutdown(pair[1], SHUT_RDWR), 0);
}

static void echo(uint8_t count)
{
	static const ssize_t received[PEERS] = { 1, -EAGAIN, 0 };
	static const ssize_t sent[PEERS] = { 2, -EAGAIN, -EPIPE };
	struct transfer transfers[TRANSFERS_MAX];
	uint8_t data[TRANSFERS_MAX][2] = { 0 }, back[3];
	int pairs[TRANSFERS_MAX][2];

	for (uint8_t i = 0; i < count; i++) {
		open_pair(pairs[i], i);
		transfers[i] = (struct transfer) { pairs[i][0], data[i], 2, -1 };
	}
	batch_io_all(TRANSFER_RECEIVE, transfers, count);
	for (uint8_t i = 0; i < count; i++)
		assert_int_equal(transfers[i].result, received[i % PEERS]);
	batch_io_all(TRANSFER_SEND, transfers, count);
	for (uint8_t i = 0; i < count; i++) {
		assert_int_equal(transfers[i].result, sent[i % PEERS]);
		if (i % PEERS == SPEAKS) {
			assert_int_equal(read(pairs[i][1], back, sizeof(back)), 2);
			assert_int_equal(back[0], i);
		}
		close(pairs[i][0]);
		close(pairs[i][1]);
	}
}

static void any_number_of_sockets(void **state)
{
	(void)state;
	for (uint8_t count = 0; count <= TRANSFERS_MAX; count++)
		echo(count);
	(void)batch_io_open(); /* an emulator has no ring */
	for (uint8_t count = 0; count <= TRANSFERS_MAX; count++)
		echo(count);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(any_number_of_sockets) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
