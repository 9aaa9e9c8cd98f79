/* SPDX-License-Identifier: Apache-2.0 */
/* test_host_relay.c: the relay of cairn-host, when a client hangs up while its input waits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/hosted/host/relay.h"
#include "replication/core/time_units.h"

#define COMMAND "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n"

static struct activity_slot slot;
static struct child child;
static struct hold hold;
static struct relay relay;
static int client, server; /* their ends of the relay's connections */
static uint64_t now_ns;

/* Returns the relay's end of a new connection. */
static int connect_to(int *ret_peer)
{
	int ends[2];

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
	*ret_peer = ends[0];
	return ends[1];
}

int child_connect(const struct child *c)
{
	(void)c;
	return connect_to(&server);
}

static void step_after(uint64_t ns)
{
	now_ns += ns;
	socket_poll(child.poll, 0, &relay.ready);
	relay_tick(&relay);
	relay_step(&relay, now_ns);
}

static void send_command(void)
{
	assert_int_equal(write(client, COMMAND, strlen(COMMAND)), strlen(COMMAND));
	step_after(NSEC_PER_MSEC);
}

static void half_close(void)
{
	assert_int_equal(shutdown(client, SHUT_WR), 0);
	step_after(NSEC_PER_MSEC);
}

/* Completes a read of the users, and returns whether the server then receives the command. */
static bool is_forwarded(void)
{
	char received[sizeof(COMMAND)];

	admission_start_read(&relay.admission, now_ns);
	admission_end_read(&relay.admission);
	assert_true(admission_install(&relay.admission));
	step_after(NSEC_PER_MSEC);
	return server >= 0 && read(server, received, sizeof(received)) == (ssize_t)strlen(COMMAND);
}

static int set_up(void **state)
{
	(void)state;
	child.poll = epoll_create1(0);
	server = -1;
	now_ns = NSEC_PER_SEC;
	relay_init(&relay, &child, &hold, 1);
	relay.activity.slot = &slot;
	relay.admission.clock_may_stop = true;
	relay_accept(&relay, connect_to(&client), NULL);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	relay_drop_all(&relay);
	buffer_release(NULL, relay.buffers, (size_t)TRANSFERS_MAX * STREAM_READ_BYTES);
	if (server >= 0)
		close(server);
	close(client);
	close(child.poll);
	return 0;
}

static void a_client_that_gives_up_loses_its_command(void **state)
{
	(void)state;
	send_command();
	step_after(NSEC_PER_SEC);
	half_close();
	assert_false(is_forwarded());
}

static void a_half_closed_client_outlasts_a_slow_read(void **state)
{
	(void)state;
	send_command();
	half_close();
	step_after(NSEC_PER_SEC);
	assert_true(is_forwarded());
}

/* A client that has filled the socket can send its end only when the relay reads again. */
static void a_client_may_half_close_when_a_pause_ends(void **state)
{
	(void)state;
	relay_set_mode(&relay, RELAY_PAUSED);
	send_command();
	step_after(NSEC_PER_SEC);
	relay_set_mode(&relay, RELAY_SERVING);
	step_after(NSEC_PER_MSEC);
	half_close();
	assert_true(is_forwarded());
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_client_that_gives_up_loses_its_command),
		TEST(a_half_closed_client_outlasts_a_slow_read),
		TEST(a_client_may_half_close_when_a_pause_ends),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
