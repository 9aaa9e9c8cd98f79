/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/udp_socket.h"

#include <errno.h>
#include <linux/sock_diag.h>
#include <unistd.h>

#include "dataplane/port/gso.h"

#define SEND_BYTES 212992 /* the default of net.core.wmem_max; the kernel doubles it */

static int set_option(int fd, int name, int value)
{
	return setsockopt(fd, SOL_SOCKET, name, &value, sizeof(value));
}

/*
 * Lane 0 binds without SO_REUSEADDR, which detects any other user of the port. The other lanes are
 * connected to the port itself, so that no incoming datagram matches them.
 */
static int open_lane(struct udp_socket *s, uint32_t lane, const struct sockaddr_in *address)
{
	const struct sockaddr *at = (const struct sockaddr *)address;
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	int discover = IP_PMTUDISC_WANT; /* fragment only what exceeds the path MTU */

	s->fd[lane] = fd;
	if (fd < 0 || set_option(fd, SO_REUSEADDR, lane != 0) < 0 ||
	    bind(fd, at, sizeof(*address)) < 0 || set_option(fd, SO_REUSEADDR, 1) < 0 ||
	    (lane != 0 && connect(fd, at, sizeof(*address)) < 0))
		return -errno;
	(void)set_option(fd, SO_SNDBUF, SEND_BYTES);
	(void)setsockopt(fd, IPPROTO_IP, IP_MTU_DISCOVER, &discover, sizeof(discover));
	if (lane == 0 && set_option(fd, SO_RCVBUFFORCE, UDP_SOCKET_RECEIVE_BYTES) < 0)
		(void)set_option(fd, SO_RCVBUF, UDP_SOCKET_RECEIVE_BYTES);
	return 0;
}

int udp_socket_open(struct udp_socket *s, uint32_t ip, uint16_t port)
{
	const struct sockaddr_in address = udp_socket_address(ip, port);
	int rc = 0;

	atomic_init(&s->lane, 0);
	for (uint32_t i = 0; i < UDP_SOCKET_LANES; i++)
		s->fd[i] = -1;
	for (uint32_t i = 0; i < UDP_SOCKET_LANES && rc == 0; i++)
		rc = open_lane(s, i, &address);
	/* With the option still set, any user could bind the port too and take its traffic. */
	for (uint32_t i = 0; i < UDP_SOCKET_LANES && rc == 0; i++)
		rc = set_option(s->fd[i], SO_REUSEADDR, 0) < 0 ? -errno : 0;
	if (rc < 0)
		udp_socket_close(s);
	return rc;
}

void udp_socket_close(struct udp_socket *s)
{
	for (uint32_t i = 0; i < UDP_SOCKET_LANES; i++) {
		if (s->fd[i] >= 0)
			close(s->fd[i]);
		s->fd[i] = -1;
	}
}

uint64_t udp_socket_send(struct udp_socket *s, struct mmsghdr *messages, uint32_t count)
{
	uint32_t lane = atomic_load_explicit(&s->lane, memory_order_relaxed);
	uint64_t pending = count == 0 ? 0 : UINT64_MAX >> (64 - count), refused = 0;
	enum gso_mode mode = GSO_CONFIRMED;

	must_dbg(count <= GSO_PACKETS_MAX);
	for (uint32_t full_lanes = 0; full_lanes < UDP_SOCKET_LANES; full_lanes++) {
		refused |= gso_send(s->fd[lane], messages, &pending, &mode);
		if (pending == 0)
			break;
		lane = (lane + 1) % UDP_SOCKET_LANES;
		atomic_store_explicit(&s->lane, lane, memory_order_relaxed);
	}
	return refused | pending;
}

uint32_t udp_socket_drops(const struct udp_socket *s)
{
	uint32_t info[SK_MEMINFO_VARS] = { 0 };
	socklen_t bytes = sizeof(info);

	(void)getsockopt(s->fd[0], SOL_SOCKET, SO_MEMINFO, info, &bytes);
	return info[SK_MEMINFO_DROPS];
}
