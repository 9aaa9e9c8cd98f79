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

struct search {
	uint32_t ip;
	void (*visit)(const struct inet_diag_msg *found, void *context);
	void *context;
};

/* A listener on "::" has IPv4-mapped connections. */
static void visit_if_local(const struct nlmsghdr *message, void *context)
{
	const struct inet_diag_msg *found = NLMSG_DATA(message);
	const struct search *s = context;
	const uint32_t plain[4] = { htonl(s->ip) }, mapped[4] = { 0, 0, htonl(0xffff), plain[0] };

	if (memcmp(found->id.idiag_src, found->idiag_family == AF_INET ? plain : mapped,
		   sizeof(plain)) == 0)
		s->visit(found, s->context);
}

static void visit_connections(struct search search)
{
	static const uint8_t families[] = { AF_INET, AF_INET6 };

	for (size_t i = 0; i < ARRAY_LEN(families); i++) {
		const struct socket_request request = {
			{ sizeof(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP, 0, 0 },
			{ .sdiag_family = families[i],
			  .sdiag_protocol = IPPROTO_TCP,
			  .idiag_states = 1u << TCP_ESTABLISHED },
		};

		(void)netlink_dump(NETLINK_SOCK_DIAG, &request.header, visit_if_local, &search);
	}
}

static void add_client(const struct inet_diag_msg *found, void *clients)
{
	const struct inet_diag_sockid *id = &found->id;
	uint32_t ip = id->idiag_dst[found->idiag_family == AF_INET ? 0 : 3];

	address_clients_add(clients, address_connection(ntohl(ip), ntohs(id->idiag_dport),
							ntohs(id->idiag_sport)));
}

void address_kernel_list(const struct service_link *link, struct address_clients *clients)
{
	clients->count = clients->next = 0;
	visit_connections((struct search) { link->ip, add_client, clients });
	address_clients_sort(clients);
}

/* Without CONFIG_INET_DIAG_DESTROY, the clients notice the move as they would a power failure. */
static void reset(const struct inet_diag_msg *found, void *context)
{
	const struct socket_request request = {
		{ sizeof(request), SOCK_DESTROY, NLM_F_REQUEST | NLM_F_ACK, 0, 0 },
		{ .sdiag_family = found->idiag_family,
		  .sdiag_protocol = IPPROTO_TCP,
		  .id = found->id },
	};

	(void)context;
	(void)netlink_call(NETLINK_SOCK_DIAG, &request.header);
}

void address_kernel_remove(const struct service_link *link)
{
	visit_connections((struct search) { link->ip, reset, NULL });
	(void)change(link, RTM_DELADDR, 0);
}
