/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/service_link.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/if.h>
#include <netinet/if_ether.h>
#include <netpacket/packet.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "mgmt/common/host_routes.h"
#include "mgmt/os/waiter.h"

#define MARK	    0xcau /* starts the target hardware address of an announcement */
#define PACKETS_MAX 256u  /* per call */
#define PROBE_MS    100u
#define PROBES_MAX  12u /* of one check, for all its addresses */

static uint32_t ip_of(const void *address)
{
	return ntohl(((const struct sockaddr_in *)address)->sin_addr.s_addr);
}

static const struct sockaddr_ll *hardware_of(const struct ifaddrs *a)
{
	return a->ifa_addr && a->ifa_addr->sa_family == AF_PACKET ? (const void *)a->ifa_addr
								  : NULL;
}

/* Returns whether the kernel would rather route to this interface than to the present choice. */
static bool is_better(const struct service_link *link, const char *name)
{
	/* Ranking reads the whole routing table, which may be large, so it needs a real choice. */
	if (!link->name[0] || strcmp(link->name, name) == 0)
		return true;
	uint64_t present = host_routes_rank(link->ip, (int)if_nametoindex(link->name));
	uint64_t rank = host_routes_rank(link->ip, (int)if_nametoindex(name));

	return rank > present || (rank == present && !link->has_carrier);
}

static void consider(struct service_link *link, const struct ifaddrs *a)
{
	uint32_t own = ip_of(a->ifa_addr), hosts = ~ip_of(a->ifa_netmask);
	char name[IFNAMSIZ];

	if (own == link->ip && hosts == 0 && host_routes_is_service(own)) {
		link->is_assigned = true;
		return;
	}
	if ((own | hosts) != (link->ip | hosts))
		return;
	link->is_reserved |= own == link->ip || (link->ip & hosts) == 0 || (~link->ip & hosts) == 0;
	snprintf(name, sizeof(name), "%.*s", (int)strcspn(a->ifa_name, ":"), a->ifa_name);
	if (!is_better(link, name))
		return;
	link->has_carrier = a->ifa_flags & IFF_LOWER_UP;
	link->host_ip = own;
	memcpy(link->name, name, sizeof(name));
}

/* Uses the interface `fallback` if no subnet of the host contains the address. */
static struct service_link find_link(uint32_t ip, const char *fallback)
{
	struct service_link link = { .ip = ip };
	struct ifaddrs *all;

	if (getifaddrs(&all) < 0)
		return link;
	link.is_known = true;
	for (const struct ifaddrs *a = all; a; a = a->ifa_next)
		if (a->ifa_addr && a->ifa_addr->sa_family == AF_INET)
			consider(&link, a);
	if (!link.name[0])
		snprintf(link.name, sizeof(link.name), "%.15s", fallback);
	for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
		const struct sockaddr_ll *hardware = hardware_of(a);

		if (!hardware || hardware->sll_hatype != ARPHRD_ETHER ||
		    strcmp(a->ifa_name, link.name) != 0)
			continue;
		link.index = hardware->sll_ifindex;
		memcpy(link.mac, hardware->sll_addr, ETH_ALEN);
	}
	freeifaddrs(all);
	return link;
}

struct service_link service_link_find(uint32_t ip)
{
	return find_link(ip, "");
}

const char *service_link_obstacle(const struct service_link *link)
{
	const uint32_t needed = 1u << CAP_NET_ADMIN | 1u << CAP_NET_RAW;
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = { 0 };

	if (link->index == 0)
		return "it is outside the subnets of the machine's Ethernet interfaces";
	if (link->is_reserved)
		return "it is the machine's own address, or the first or last of its subnet";
	if (syscall(SYS_capget, &header, sets) < 0 || (sets->effective & needed) != needed)
		return "cairnd lacks CAP_NET_ADMIN or CAP_NET_RAW";
	return NULL;
}

/* ---- ARP ------------------------------------------------------------------------------------- */

static struct sockaddr_ll broadcast_of(const struct service_link *link)
{
	return (struct sockaddr_ll) { .sll_family = AF_PACKET,
				      .sll_protocol = htons(ETH_P_ARP),
				      .sll_ifindex = link->index,
				      .sll_halen = ETH_ALEN,
				      .sll_addr = { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff } };
}

int service_link_open(const struct service_link *link)
{
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_ABS, offsetof(struct ether_arp, arp_spa)),
		BPF_JUMP(BPF_JMP | BPF_JEQ, link->ip, 2, 0),
		BPF_STMT(BPF_LD | BPF_ABS, offsetof(struct ether_arp, arp_tpa)),
		BPF_JUMP(BPF_JMP | BPF_JEQ, link->ip, 0, 1),
		BPF_STMT(BPF_RET, sizeof(struct ether_arp)),
		BPF_STMT(BPF_RET, 0),
	};
	const struct sock_fprog filter = { ARRAY_LEN(code), code };
	const struct sockaddr_ll at = broadcast_of(link);
	int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0 || (setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) == 0 &&
		       bind(fd, (const struct sockaddr *)&at, sizeof(at)) == 0))
		return fd;
	close(fd);
	return -1;
}

static void send_request(const struct service_link *link, int fd, struct ether_arp *arp)
{
	const struct sockaddr_ll to = broadcast_of(link);

	arp->ea_hdr = (struct arphdr) { htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN,
					sizeof(in_addr_t), htons(ARPOP_REQUEST) };
	memcpy(arp->arp_sha, link->mac, ETH_ALEN);
	store_u32(arp->arp_tpa, htonl(link->ip));
	(void)sendto(fd, arp, sizeof(*arp), 0, (const struct sockaddr *)&to, sizeof(to));
}

void service_link_probe(const struct service_link *link, int fd)
{
	send_request(link, fd, &(struct ether_arp) { 0 });
}

void service_link_request(const struct service_link *link, int fd)
{
	struct ether_arp arp = { 0 };

	store_u32(arp.arp_spa, htonl(link->host_ip));
	send_request(link, fd, &arp);
}

static uint32_t cluster_tag(const struct config *c)
{
	return (uint32_t)(c->cluster_id ^ c->cluster_id >> 32);
}

void service_link_announce(const struct service_link *link, int fd, const struct config *c)
{
	struct ether_arp arp = { .arp_tha = { MARK, (uint8_t)c->node_id } };

	store_u32(arp.arp_tha + 2, cluster_tag(c));
	store_u32(arp.arp_spa, htonl(link->ip));
	send_request(link, fd, &arp);
}

/* Linux answers ARP on every interface, so a second NIC on the same network claims the address. */
static bool is_own(const uint8_t *mac)
{
	struct ifaddrs *all;
	bool found = false;

	if (getifaddrs(&all) < 0)
		return false;
	for (const struct ifaddrs *a = all; a; a = a->ifa_next)
		found |= hardware_of(a) && memcmp(hardware_of(a)->sll_addr, mac, ETH_ALEN) == 0;
	freeifaddrs(all);
	return found;
}

struct service_link_news service_link_receive(const struct service_link *link, int fd,
					      const struct config *c)
{
	struct service_link_news news = { .announcer = -1 };
	struct ether_arp arp;

	for (uint32_t i = 0; i < PACKETS_MAX && read(fd, &arp, sizeof(arp)) == sizeof(arp); i++) {
		const uint8_t *mark = arp.arp_tha, *mac = arp.arp_sha;

		if (ntohl(load_u32(arp.arp_spa)) != link->ip)
			news.is_requested = news.is_requested || !is_own(mac);
		else if (mark[0] == MARK && mark[1] < NODES_MAX && mark[1] != c->node_id &&
			 load_u32(mark + 2) == cluster_tag(c))
			news.announcer = mark[1];
		else if (!news.claimant[0] && !is_own(mac))
			snprintf(news.claimant, sizeof(news.claimant),
				 "%02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1], mac[2], mac[3],
				 mac[4], mac[5]);
	}
	return news;
}

/* ---- validation ------------------------------------------------------------------------------ */

struct probe {
	struct service_link link;
	int fd;
	bool is_for_node; /* rather than for a service */
	bool is_ours;
	struct service_link_news claim;
};

/* A node that already has the setting responds too, so a claim waits for its announcement. */
static void probe_all(struct probe *all, int count, const struct config *c)
{
	struct waiter waiter = waiter_start(SERVICE_LINK_SLOWEST_MS + PROBE_MS, PROBE_MS);
	uint32_t probes = 0;
	bool is_open;

	do {
		is_open = count > 0 && clock_now_ms() - waiter.started_ms < 2ull * PROBE_MS;
		for (struct probe *p = all; p < all + count; p++) {
			struct service_link_news news = service_link_receive(&p->link, p->fd, c);

			p->is_ours |= news.announcer >= 0 && !p->is_for_node;
			if (news.claimant[0])
				p->claim = news;
			is_open |= p->claim.claimant[0] && !p->is_ours && !p->is_for_node;
			if (probes++ < PROBES_MAX)
				service_link_probe(&p->link, p->fd);
		}
	} while (is_open && waiter_pause(&waiter));
}

static bool is_shared(const struct config *c)
{
	return strncmp(c->net_device, "af_", 3) == 0;
}

/* The kernel owns the address of a udp: node, and a lab's switch is not on the host's networks. */
static bool gets_new_address(const struct config *old, const struct config *next)
{
	bool has_own_stack = config_is_nic(next->net_device) || is_shared(next);

	return old && has_own_stack && old->net_address.ip != next->net_address.ip;
}

static struct probe node_probe(const struct config *c)
{
	const char *port = is_shared(c) && c->net_vlan == 0 ? strchr(c->net_device, ':') + 1 : "";
	struct service_link link = find_link(c->net_address.ip, port);

	return (struct probe) { .link = link,
				.fd = link.index != 0 ? service_link_open(&link) : -1,
				.is_for_node = true };
}

static int fail_in_use(const struct probe *probe, struct problem *p)
{
	char ip[16];

	config_ip_text(probe->link.ip, ip);
	if (!probe->is_for_node)
		return problem_set(p, PROBLEM_ADDRESS_FOREIGN,
				   "the machine %s already uses the service address %s",
				   probe->claim.claimant, ip);
	problem_set(p, PROBLEM_ADDRESS_FOREIGN, "the machine %s already uses the address %s",
		    probe->claim.claimant, ip);
	return problem_cure(p, "choose an unused address for the node");
}

int service_link_check(const struct config *old, const struct config *next, struct problem *p)
{
	struct service_address list[SERVICE_ADDRESSES_MAX];
	struct probe probes[SERVICE_ADDRESSES_MAX + 1];
	int count = 0, rc = 0;
	char ip[16];

	for (int i = next->node_witness ? 0 : service_address_list(next, list); i-- > 0;) {
		if (old && service_address_of(old, list[i].database) == list[i].ip)
			continue;
		struct service_link link = service_link_find(list[i].ip);
		const char *obstacle = service_link_obstacle(&link);

		if (obstacle)
			rc = problem_set(p, PROBLEM_ADDRESS_UNUSABLE,
					 "cannot use the service address %s, because %s",
					 config_ip_text(link.ip, ip), obstacle);
		else
			probes[count++] =
				(struct probe) { .link = link, .fd = service_link_open(&link) };
	}
	if (gets_new_address(old, next))
		probes[count++] = node_probe(next);
	probe_all(probes, count, next);
	for (const struct probe *probe = probes; probe < probes + count; probe++) {
		if (probe->claim.claimant[0] && !probe->is_ours)
			rc = fail_in_use(probe, p);
		if (probe->fd >= 0)
			close(probe->fd);
	}
	return rc;
}
