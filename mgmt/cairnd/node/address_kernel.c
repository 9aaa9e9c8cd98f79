/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/address_kernel.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <unistd.h>

#define LIFETIME_S 2u

/* Sends a request that has NLM_F_ACK. Returns 0 or a negative errno. */
static int call(int protocol, const void *request, size_t bytes)
{
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol);
	struct {
		struct nlmsghdr header;
		int error;
	} response = { 0 };

	if (fd < 0)
		return -errno;
	if (send(fd, request, bytes, 0) < 0 ||
	    recv(fd, &response, sizeof(response), MSG_DONTWAIT) < 0)
		response.error = -errno;
	close(fd);
	return response.error;
}

/* With a prefix of 32 bits, the kernel does not choose the address for its own connections. */
static int change(const struct service_link *link, uint16_t type, uint16_t flags)
{
	const struct {
		struct nlmsghdr header;
		struct ifaddrmsg body;
		struct rtattr ip_header;
		uint32_t ip;
		struct rtattr lifetime_header;
		struct ifa_cacheinfo lifetime;
		struct rtattr label_header;
		char label[IFNAMSIZ];
	} request = {
		{ sizeof(request), type, NLM_F_REQUEST | NLM_F_ACK | flags, 0, 0 },
		{ .ifa_family = AF_INET, .ifa_prefixlen = 32, .ifa_index = (uint32_t)link->index },
		{ RTA_LENGTH(sizeof(request.ip)), IFA_LOCAL },
		htonl(link->ip),
		{ RTA_LENGTH(sizeof(request.lifetime)), IFA_CACHEINFO },
		{ .ifa_prefered = LIFETIME_S, .ifa_valid = LIFETIME_S },
		{ RTA_LENGTH(sizeof(SERVICE_ADDRESS_LABEL)), IFA_LABEL },
		SERVICE_ADDRESS_LABEL,
	};

	return call(NETLINK_ROUTE, &request, sizeof(request));
}

int address_kernel_renew(const struct service_link *link)
{
	return change(link, RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE);
}

struct socket_request {
	struct nlmsghdr header;
	struct inet_diag_req_v2 body;
};

/* A listener on "::" has IPv4-mapped connections. */
static void reset_if_local(const struct inet_diag_msg *found, uint32_t ip)
{
	const uint32_t plain[4] = { htonl(ip) }, mapped[4] = { 0, 0, htonl(0xffff), htonl(ip) };
	const struct socket_request request = {
		{ sizeof(request), SOCK_DESTROY, NLM_F_REQUEST | NLM_F_ACK, 0, 0 },
		{ .sdiag_family = found->idiag_family,
		  .sdiag_protocol = IPPROTO_TCP,
		  .id = found->id },
	};

	if (memcmp(found->id.idiag_src, found->idiag_family == AF_INET ? plain : mapped,
		   sizeof(plain)) == 0)
		(void)call(NETLINK_SOCK_DIAG, &request, sizeof(request));
}

/* Without CONFIG_INET_DIAG_DESTROY, the clients notice the move as they would a power failure. */
static void reset_connections(uint8_t family, uint32_t ip)
{
	static _Alignas(struct nlmsghdr) char buffer[32768];
	const struct socket_request request = {
		{ sizeof(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP, 0, 0 },
		{ .sdiag_family = family,
		  .sdiag_protocol = IPPROTO_TCP,
		  .idiag_states = 1u << TCP_ESTABLISHED },
	};
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
	ssize_t left;

	if (fd < 0)
		return;
	(void)send(fd, &request, sizeof(request), 0);
	/* The kernel queues each part of a dump before the previous call returns. */
	while ((left = recv(fd, buffer, sizeof(buffer), MSG_DONTWAIT)) > 0)
		for (const struct nlmsghdr *m = (const void *)buffer; NLMSG_OK(m, left);
		     m = NLMSG_NEXT(m, left))
			if (m->nlmsg_type == SOCK_DIAG_BY_FAMILY)
				reset_if_local(NLMSG_DATA(m), ip);
	close(fd);
}

void address_kernel_remove(const struct service_link *link)
{
	reset_connections(AF_INET, link->ip);
	reset_connections(AF_INET6, link->ip);
	(void)change(link, RTM_DELADDR, 0);
}
