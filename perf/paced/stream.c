/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/paced/stream.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/un.h>

#include "perf/compare/outcome.h"

static int connect_unix(const char *path)
{
	struct sockaddr_un to = { .sun_family = AF_UNIX };
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	snprintf(to.sun_path, sizeof(to.sun_path), "%s", path);
	if (connect(fd, (const struct sockaddr *)&to, sizeof(to)) != 0)
		outcome_fail("%s: %s", path, strerror(errno));
	return fd;
}

static int connect_tcp(const char *where)
{
	const char *colon = strchr(where, ':');
	uint16_t port = (uint16_t)outcome_number(colon ? colon + 1 : where, 1, UINT16_MAX);
	struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons(port) };
	int on = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	char host[64] = "127.0.0.1";

	if (colon)
		snprintf(host, sizeof(host), "%.*s", (int)(colon - where), where);
	if (inet_pton(AF_INET, host, &to.sin_addr) != 1)
		outcome_fail("expected an IPv4 address before the port");
	if (connect(fd, (const struct sockaddr *)&to, sizeof(to)) != 0 ||
	    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) != 0)
		outcome_fail("port %u: %s", port, strerror(errno));
	return fd;
}

int stream_connect(const char *where)
{
	return where[0] == '/' ? connect_unix(where) : connect_tcp(where);
}
