/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps two DPDK drivers from blocking a polling thread. The linker redirects their calls here
 * (--wrap in meson.build). Callers that have not set netdev_nowait are unaffected.
 */
#include <errno.h>
#include <fcntl.h>

#include "dataplane/port/netdev_priv.h"

_Thread_local bool netdev_nowait;

int __real_poll(struct pollfd *fds, nfds_t count, int timeout_ms);
int __wrap_poll(struct pollfd *fds, nfds_t count, int timeout_ms);
int __real_connect(int fd, const struct sockaddr *address, socklen_t bytes);
int __wrap_connect(int fd, const struct sockaddr *address, socklen_t bytes);

/* af_packet waits forever for a slot in its transmit ring. After a timeout, it ends the burst. */
int __wrap_poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
	return __real_poll(fds, count, netdev_nowait ? 0 : timeout_ms);
}

/* A memif client waits forever once the listen backlog of a frozen server is full. */
int __wrap_connect(int fd, const struct sockaddr *address, socklen_t bytes)
{
	if (!netdev_nowait)
		return __real_connect(fd, address, bytes);
	int flags = fcntl(fd, F_GETFL);

	(void)fcntl(fd, F_SETFL, flags | O_NONBLOCK);
	int r = __real_connect(fd, address, bytes), error = errno;

	(void)fcntl(fd, F_SETFL, flags);
	errno = error;
	return r;
}
