/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/place.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "mgmt/os/file.h"

#define BOOT_FILE  "/proc/sys/kernel/random/boot_id"
#define SPACE_FILE "/proc/thread-self/ns/net"

void place_name(char out[PLACE_BYTES])
{
	char boot[40] = "", space[32] = "?";
	ssize_t n = readlink(SPACE_FILE, space, sizeof(space) - 1);
	uint64_t lot = 0;

	space[n > 0 ? n : 1] = 0;
	file_read_line(BOOT_FILE, boot, sizeof(boot));
	/* Where the kernel does not say, the name is nobody else's, and the sign alone counts. */
	if (!boot[0] && getrandom(&lot, sizeof(lot), 0) == sizeof(lot))
		snprintf(boot, sizeof(boot), "%016llx", (unsigned long long)lot);
	snprintf(out, PLACE_BYTES, "%s %s", boot, space);
}

/* sign: a name without a file, which lives and dies in the network namespace. */
static int sign(const char *place, uint16_t port, struct sockaddr_un *ret_at, socklen_t *ret_bytes)
{
	int n;

	*ret_at = (struct sockaddr_un) { .sun_family = AF_UNIX };
	n = snprintf(ret_at->sun_path + 1, sizeof(ret_at->sun_path) - 1, "cairn %.*s %u",
		     (int)PLACE_BYTES - 1, place, port);
	*ret_bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)n);
	return socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
}

int place_mark(const char *place, uint16_t port)
{
	struct sockaddr_un at;
	socklen_t bytes;
	int fd = sign(place, port, &at, &bytes), rc;

	if (fd < 0)
		return -errno;
	rc = bind(fd, (const struct sockaddr *)&at, bytes) < 0 ? -errno : 0;
	if (rc < 0)
		close(fd);
	return rc; /* else it stays open until the process ends */
}

bool place_is_here(const char *place, uint16_t port)
{
	char here[PLACE_BYTES];
	struct sockaddr_un at;
	socklen_t bytes;

	place_name(here);
	if (strcmp(place, here) == 0)
		return true;
	int fd = sign(place, port, &at, &bytes);
	bool found = fd >= 0 && connect(fd, (const struct sockaddr *)&at, bytes) == 0;
	if (fd >= 0)
		close(fd);
	return found;
}
