/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/deletion_event.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "mgmt/os/clock.h"

#define ELLIPSIS     "..."
#define ESCAPE_BYTES 4u

void deletion_event_add_bytes(struct deletion_event *e, const void *data, size_t bytes)
{
	const size_t limit = sizeof(e->text) - sizeof(ELLIPSIS);
	size_t n = strlen(e->text);

	for (size_t i = 0; i < bytes && n <= limit; i++) {
		uint8_t c = ((const uint8_t *)data)[i];
		bool is_plain = c >= ' ' && c <= '~' && c != '\\' && c != '"';

		if (n + (is_plain ? 1 : ESCAPE_BYTES) > limit) {
			memset(e->text + n, '.', sizeof(e->text) - 1 - n);
			return;
		}
		n += (size_t)snprintf(e->text + n, sizeof(e->text) - n, is_plain ? "%c" : "\\x%02x",
				      c);
	}
}

void deletion_event_add(struct deletion_event *e, const char *text)
{
	deletion_event_add_bytes(e, text, strlen(text));
}

static bool address_of(const char *control_socket, struct sockaddr_un *ret_address)
{
	*ret_address = (struct sockaddr_un) { .sun_family = AF_UNIX };
	return (size_t)snprintf(ret_address->sun_path, sizeof(ret_address->sun_path), "%s.ev",
				control_socket) < sizeof(ret_address->sun_path);
}

bool deletion_event_send(const char *control_socket, struct deletion_event *e)
{
	struct sockaddr_un address;

	if (!address_of(control_socket, &address))
		return false;
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0)
		return false;
	e->unix_ns = clock_unix_ns();
	bool sent = sendto(fd, e, sizeof(*e), MSG_NOSIGNAL, (const struct sockaddr *)&address,
			   sizeof(address)) > 0;

	close(fd);
	return sent;
}

int deletion_event_listen(const char *control_socket, unsigned mode)
{
	struct sockaddr_un address;
	struct stat old;

	if (!address_of(control_socket, &address))
		return -ENAMETOOLONG;
	if (lstat(address.sun_path, &old) == 0 && S_ISSOCK(old.st_mode))
		unlink(address.sun_path);
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0)
		return -errno;
	mode_t mask = umask(0777);
	bool is_bound = bind(fd, (const struct sockaddr *)&address, sizeof(address)) == 0 &&
			chmod(address.sun_path, mode) == 0;
	int error = errno;

	umask(mask);
	if (is_bound)
		return fd;
	close(fd);
	return -error;
}

void deletion_event_close(const char *control_socket, int fd)
{
	struct sockaddr_un address;

	if (fd < 0)
		return;
	if (address_of(control_socket, &address))
		unlink(address.sun_path);
	close(fd);
}

bool deletion_event_receive(int fd, struct deletion_event *ret_event)
{
	return recv(fd, ret_event, sizeof(*ret_event), 0) == (ssize_t)sizeof(*ret_event) &&
	       ret_event->text[sizeof(ret_event->text) - 1] == '\0';
}
