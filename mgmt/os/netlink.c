/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/os/netlink.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#define PART_BYTES 32768 /* the most that the kernel puts into one part of a dump */

/* Returns the socket, or a negative errno. */
static int send_request(int protocol, const struct nlmsghdr *request)
{
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol);

	if (fd < 0)
		return -errno;
	if (send(fd, request, request->nlmsg_len, 0) >= 0)
		return fd;
	int error = errno;

	close(fd);
	return -error;
}

int netlink_call(int protocol, const struct nlmsghdr *request)
{
	int fd = send_request(protocol, request);
	struct {
		struct nlmsghdr header;
		int error;
	} response = { 0 };

	if (fd < 0)
		return fd;
	if (recv(fd, &response, sizeof(response), MSG_DONTWAIT) < 0)
		response.error = -errno;
	close(fd);
	return response.error;
}

int netlink_dump(int protocol, const struct nlmsghdr *request,
		 void (*visit)(const struct nlmsghdr *message, void *context), void *context)
{
	_Alignas(struct nlmsghdr) char part[PART_BYTES];
	int fd = send_request(protocol, request), rc = -EIO;
	ssize_t left;

	if (fd < 0)
		return fd;
	/* The kernel queues each part of a dump before the previous call returns. */
	while ((left = recv(fd, part, sizeof(part), MSG_DONTWAIT)) > 0) {
		for (const struct nlmsghdr *m = (const void *)part; NLMSG_OK(m, left);
		     m = NLMSG_NEXT(m, left)) {
			if (m->nlmsg_type == NLMSG_DONE)
				rc = 0;
			else if (m->nlmsg_type >= NLMSG_MIN_TYPE)
				visit(m, context);
		}
	}
	close(fd);
	return rc;
}

const void *netlink_attribute(const struct nlmsghdr *message, size_t header_bytes,
			      unsigned short type, size_t bytes)
{
	const void *first = (const char *)message + NLMSG_SPACE(header_bytes);
	long left = (long)message->nlmsg_len - (long)NLMSG_SPACE(header_bytes);

	for (const struct rtattr *a = first; RTA_OK(a, left); a = RTA_NEXT(a, left))
		if (a->rta_type == type && RTA_PAYLOAD(a) >= bytes)
			return RTA_DATA(a);
	return NULL;
}
