/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/host_routes.h"

#include <arpa/inet.h>

#include "mgmt/os/netlink.h"
#include "replication/core/base.h"

struct search {
	uint32_t ip;
	int interface_index;
	uint64_t result;
};

static void visit_address(const struct nlmsghdr *m, void *context)
{
	struct search *s = context;
	const struct ifaddrmsg *address = NLMSG_DATA(m);
	const uint32_t *ip = netlink_attribute(m, sizeof(*address), IFA_LOCAL, sizeof(*ip));
	const struct ifa_cacheinfo *lifetime =
		netlink_attribute(m, sizeof(*address), IFA_CACHEINFO, sizeof(*lifetime));
	bool is_brief = lifetime && lifetime->ifa_valid <= HOST_ROUTES_SERVICE_LIFETIME_S;
	bool is_wanted = ip && ntohl(*ip) == s->ip;

	if (is_wanted && address->ifa_prefixlen == 32 && is_brief)
		s->result = true;
}

bool host_routes_is_service(uint32_t ip)
{
	const struct {
		struct nlmsghdr header;
		struct ifaddrmsg body;
	} request = { { sizeof(request), RTM_GETADDR, NLM_F_REQUEST | NLM_F_DUMP, 0, 0 },
		      { .ifa_family = AF_INET } };
	struct search s = { .ip = ip };

	(void)netlink_dump(NETLINK_ROUTE, &request.header, visit_address, &s);
	return s.result != 0;
}

/* Returns 0 if the route lacks the attribute. */
static uint32_t route_number(const struct nlmsghdr *m, unsigned short type)
{
	const uint32_t *number = netlink_attribute(m, sizeof(struct rtmsg), type, sizeof(*number));

	return number ? *number : 0;
}

static void visit_route(const struct nlmsghdr *m, void *context)
{
	struct search *s = context;
	const struct rtmsg *route = NLMSG_DATA(m);
	uint64_t differing = ntohl(route_number(m, RTA_DST)) ^ s->ip;
	bool is_direct = route->rtm_table == RT_TABLE_MAIN && route->rtm_scope == RT_SCOPE_LINK;
	bool matches = differing >> (32 - route->rtm_dst_len) == 0;

	if (is_direct && matches && route_number(m, RTA_OIF) == (uint32_t)s->interface_index)
		s->result = max_u64(s->result, (uint64_t)route->rtm_dst_len << 32 |
						       ~route_number(m, RTA_PRIORITY));
}

uint64_t host_routes_rank(uint32_t ip, int interface_index)
{
	const struct {
		struct nlmsghdr header;
		struct rtmsg body;
	} request = { { sizeof(request), RTM_GETROUTE, NLM_F_REQUEST | NLM_F_DUMP, 0, 0 },
		      { .rtm_family = AF_INET } };
	struct search s = { .ip = ip, .interface_index = interface_index };

	(void)netlink_dump(NETLINK_ROUTE, &request.header, visit_route, &s);
	return s.result;
}
