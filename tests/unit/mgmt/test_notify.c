/* SPDX-License-Identifier: Apache-2.0 */
/* test_notify.c: what a service manager hears, at a socket with a file and at one without. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/cairnd/supervision/notify.h"

static int manager;

/* listen_at: name: as in NOTIFY_SOCKET. */
static void listen_at(const char *name)
{
	struct sockaddr_un at = { .sun_family = AF_UNIX };
	size_t n = strlen(name);

	memcpy(at.sun_path, name, n);
	if (name[0] == '@')
		at.sun_path[0] = 0;
	manager = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0);
	assert_int_equal(bind(manager, (struct sockaddr *)&at,
			      (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n)),
			 0);
	assert_int_equal(setenv("NOTIFY_SOCKET", name, 1), 0);
}

/* hears: the next datagram, or none with "". */
static void hears(const char *lines)
{
	char got[2 * NOTIFY_TEXT_BYTES];
	ssize_t n = recv(manager, got, sizeof(got) - 1, 0);

	got[n > 0 ? n : 0] = 0;
	assert_string_equal(got, lines);
}

static void told(void **state)
{
	char names[2][80], reason[2 * NOTIFY_TEXT_BYTES];

	(void)state;
	memset(reason, 'x', sizeof(reason));
	reason[sizeof(reason) - 1] = 0;
	snprintf(names[0], sizeof(names[0]), "/tmp/cairn-notify-%d", (int)getpid());
	snprintf(names[1], sizeof(names[1]), "@cairn-notify-%d", (int)getpid());
	for (int i = 0; i < 2; i++) {
		struct notify n = { 0 };

		listen_at(names[i]);
		notify_ready();
		hears("READY=1\n");
		notify_status(&n, "SERVING", "");
		hears("STATUS=SERVING\n");
		notify_status(&n, "SERVING", "");
		hears(""); /* nothing new */
		notify_status(&n, "FAILED", "not formatted");
		hears("STATUS=FAILED: not formatted\n");
		notify_status(&n, "FAILED", reason);
		assert_true(recv(manager, reason, sizeof(reason), 0) < (ssize_t)sizeof(reason));
		notify_reloading(5000000);
		hears("RELOADING=1\nMONOTONIC_USEC=5000\n");
		notify_stopping();
		hears("STOPPING=1\n");
		close(manager);
		notify_ready(); /* nobody listens any more */
	}
	unlink(names[0]);
}

/* Unset, or nothing that can be reached: no harm. */
static void untold(void **state)
{
	static const char *const names[] = { "", "@", "relative", "vsock:2:1", "/none/at/all" };
	char longest[300];

	(void)state;
	memset(longest, '/', sizeof(longest));
	longest[sizeof(longest) - 1] = 0;
	unsetenv("NOTIFY_SOCKET");
	notify_ready();
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		setenv("NOTIFY_SOCKET", names[i], 1);
		notify_ready();
	}
	setenv("NOTIFY_SOCKET", longest, 1);
	notify_ready();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(told),
		cmocka_unit_test(untold),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
