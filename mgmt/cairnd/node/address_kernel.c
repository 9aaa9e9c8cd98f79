/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/address_kernel.h"

#include <arpa/inet.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>

#include "mgmt/common/host_routes.h"
#include "mgmt/os/netlink.h"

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
	} request = {
		{ sizeof(request), type, NLM_F_REQUEST | NLM_F_ACK | flags, 0, 0 },
		{ .ifa_family = AF_INET, .ifa_prefixlen = 32, .ifa_index = (uint32_t)link->index },
		{ RTA_LENGTH(sizeof(request.ip)), IFA_LOCAL },
		htonl(link->ip),
		{ RTA_LENGTH(sizeof(request.lifetime)), IFA_CACHEINFO },
		{ .ifa_prefered = HOST_ROUTES_SERVICE_LIFETIME_S,
		  .ifa_valid = HOST_ROUTES_SERVICE_LIFETIME_S },
	};

	return netlink_call(NETLINK_ROUTE, &request.header);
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
static void reset_if_local(const struct nlmsghdr *message, void *context)
{
	const struct inet_diag_msg *found = NLMSG_DATA(message);
	uint32_t ip = htonl(*(const uint32_t *)context);
	const uint32_t plain[4] = { ip }, mapped[4] = { 0, 0, htonl(0xffff), ip };
	const struct socket_request request = {
		{ sizeof(request), SOCK_DESTROY, NLM_F_REQUEST | NLM_F_ACK, 0, 0 },
		{ .sdiag_family = found->idiag_family,
		  .sdiag_protocol = IPPROTO_TCP,
		  .id = found->id },
	};

	if (memcmp(found->id.idiag_src, found->idiag_family == AF_INET ? plain : mapped,
		   sizeof(plain)) == 0)
		(void)netlink_call(NETLINK_SOCK_DIAG, &request.header);
}

/* Without CONFIG_INET_DIAG_DESTROY, the clients notice the move as they would a power failure. */
static void reset_connections(uint8_t family, uint32_t ip)
{
	const struct socket_request request = {
		{ sizeof(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP, 0, 0 },
		{ .sdiag_family = family,
		  .sdiag_protocol = IPPROTO_TCP,
		  .idiag_states = 1u << TCP_ESTABLISHED },
	};

	(void)netlink_dump(NETLINK_SOCK_DIAG, &request.header, reset_if_local, &ip);
}

void address_kernel_remove(const struct service_link *link)
{
	reset_connections(AF_INET, link->ip);
	reset_connections(AF_INET6, link->ip);
	(void)change(link, RTM_DELADDR, 0);
}
