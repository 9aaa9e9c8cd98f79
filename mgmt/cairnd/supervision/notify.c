/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/supervision/notify.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static void tell(const char *lines)
{
	struct sockaddr_un to = { .sun_family = AF_UNIX };
	const char *path = getenv("NOTIFY_SOCKET");
	size_t n = path ? strlen(path) : 0;

	if (n < 2 || n >= sizeof(to.sun_path) || (path[0] != '/' && path[0] != '@'))
		return;
	memcpy(to.sun_path, path, n);
	if (path[0] == '@')
		to.sun_path[0] = 0;
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return;
	/* The end of the address counts where there is no file. */
	(void)sendto(fd, lines, strlen(lines), MSG_NOSIGNAL | MSG_DONTWAIT,
		     (const struct sockaddr *)&to,
		     (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n));
	close(fd);
}

void notify_ready(void)
{
	tell("READY=1\n");
}

void notify_stopping(void)
{
	tell("STOPPING=1\n");
}

void notify_reloading(uint64_t now_ns)
{
	char lines[80];

	snprintf(lines, sizeof(lines), "RELOADING=1\nMONOTONIC_USEC=%llu\n",
		 (unsigned long long)(now_ns / 1000u));
	tell(lines);
}

void notify_status(struct notify *n, const char *state, const char *reason)
{
	char lines[NOTIFY_TEXT_BYTES + 16], status[NOTIFY_TEXT_BYTES];

	snprintf(status, sizeof(status), "%s%s%s", state, reason[0] ? ": " : "", reason);
	if (strcmp(status, n->status) == 0)
		return;
	memcpy(n->status, status, sizeof(status));
	snprintf(lines, sizeof(lines), "STATUS=%s\n", status);
	tell(lines);
}
