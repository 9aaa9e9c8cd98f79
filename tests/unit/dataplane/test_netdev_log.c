/* SPDX-License-Identifier: Apache-2.0 */
/* The drivers' messages on their way to the node's log. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/port/netdev_log.h"

static char latest[NETDEV_LOG_BYTES];
static unsigned count;

static void sink(const char *line)
{
	snprintf(latest, sizeof(latest), "%s", line);
	count++;
}

static void *poll_thread(void *stream)
{
	fputs("queue \"0\" hangs\n", stream);
	return NULL;
}

static void messages_arrive_at_a_limited_rate(void **state)
{
	FILE *stream = netdev_log_open(sink, false);
	char text[NETDEV_LOG_BYTES];
	pthread_t thread;

	(void)state;
	assert_int_equal(pthread_create(&thread, NULL, poll_thread, stream), 0);
	pthread_join(thread, NULL);
	assert_int_equal(count, 0);
	netdev_log_flush();
	assert_string_equal(latest, "queue '0' hangs");
	fputs("firmware is too old\n", stream);
	fputs("EAL: Requested device 0000:03:00.0 cannot be used\n", stream);
	netdev_log_clear();
	assert_string_equal(netdev_log_probe_failure("0000:03:00.0", text), "firmware is too old");
	for (unsigned i = 0; i < 100 * NETDEV_LOG_BURST; i++)
		fputs("flood\n", stream);
	assert_in_range(count, NETDEV_LOG_BURST, 5 * NETDEV_LOG_BURST);
	fputs("PANIC in activate():\n", stream);
	fputs("no memory\n", stream);
	assert_string_equal(latest, "no memory");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(messages_arrive_at_a_limited_rate),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
