/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds out where spare NICs lead, with ARP probes (RFC 5227). A probe has no sender address, so it
 * changes no ARP cache. Machines that probe at the same time see each other's broadcasts, and a
 * host that already uses an address replies.
 */
#include <arpa/inet.h>
#include <linux/filter.h>
#include <net/if.h>
#include <netinet/ether.h>
#include <netpacket/packet.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "mgmt/cairnctl/nic/nic.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/os/waiter.h"
#include "replication/core/base.h"

#define LINK_MS	    20000u /* for link negotiation, on any of the machines */
#define FORWARD_MS  35000u /* spanning tree then blocks a port for 30 s */
#define LINGER_MS   1000u  /* lets the other machines see this one too */
#define INTERVAL_MS 200u
#define FRAMES_MAX  1024u /* read per port and interval */

struct port {
	int fd;
	struct ifreq interface; /* with its original flags */
	struct sockaddr_ll broadcast;
	uint16_t tag[2]; /* the VLAN ID or 0, and the inner protocol */
	struct ether_arp probe;
	json_t *heard, *answered; /* objects used as sets */
};

static const char *mac_text(const uint8_t *mac)
{
	return pool_text("%02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1], mac[2], mac[3], mac[4],
			 mac[5]);
}

/* Only a socket for all protocols sees the tag, and a NIC drops unknown VLANs unless promiscuous.
 */
static bool listen_on(const struct port *p, uint16_t vlan)
{
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_PROTOCOL)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETH_P_ARP, 0, 6),
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS,
			 (uint32_t)(SKF_AD_OFF + SKF_AD_VLAN_TAG_PRESENT)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, 2, 0),
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_VLAN_TAG)),
		BPF_STMT(BPF_ALU | BPF_AND | BPF_K, 0xfff),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, vlan, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, ETH_FRAME_LEN),
		BPF_STMT(BPF_RET | BPF_K, 0),
	};
	struct sock_fprog filter = { ARRAY_LEN(code), code };
	struct packet_mreq all = { .mr_ifindex = p->broadcast.sll_ifindex,
				   .mr_type = PACKET_MR_PROMISC };
	struct sockaddr_ll address = p->broadcast;

	address.sll_protocol = htons(ETH_P_ALL);
	if (vlan != 0)
		(void)setsockopt(p->fd, SOL_PACKET, PACKET_ADD_MEMBERSHIP, &all, sizeof(all));
	return setsockopt(p->fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) == 0 &&
	       bind(p->fd, (struct sockaddr *)&address, sizeof(address)) == 0;
}

/* A port that cannot be opened has fd -1 and sees nothing. */
static void open_port(struct port *p, const char *name, uint16_t vlan)
{
	struct ifreq request = { 0 };

	*p = (struct port) {
		.broadcast = { .sll_family = AF_PACKET,
			       .sll_protocol = htons(vlan != 0 ? ETH_P_8021Q : ETH_P_ARP),
			       .sll_ifindex = (int)if_nametoindex(name),
			       .sll_halen = ETH_ALEN },
		.tag = { htons(vlan), htons(ETH_P_ARP) },
		.probe.ea_hdr = { htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN, sizeof(in_addr_t),
				  htons(ARPOP_REQUEST) },
		.heard = json_object(),
		.answered = json_object(),
	};
	memset(p->broadcast.sll_addr, 0xff, ETH_ALEN);
	snprintf(request.ifr_name, sizeof(request.ifr_name), "%s", name);
	p->interface = request;
	p->fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (p->fd < 0)
		return;
	if (ioctl(p->fd, SIOCGIFHWADDR, &request) == 0 &&
	    ioctl(p->fd, SIOCGIFFLAGS, &p->interface) == 0 && listen_on(p, vlan)) {
		memcpy(p->probe.arp_sha, request.ifr_hwaddr.sa_data, ETH_ALEN);
		request = p->interface;
		request.ifr_flags |= IFF_UP;
		if (ioctl(p->fd, SIOCSIFFLAGS, &request) == 0)
			return;
	}
	close(p->fd);
	p->fd = -1;
}

static bool has_link(const struct port *p)
{
	struct ifreq now = p->interface;

	return p->fd >= 0 && ioctl(p->fd, SIOCGIFFLAGS, &now) == 0 && (now.ifr_flags & IFF_RUNNING);
}

static json_t *close_port(struct port *p)
{
	bool link = has_link(p);

	if (p->fd >= 0) {
		(void)ioctl(p->fd, SIOCSIFFLAGS, &p->interface);
		close(p->fd);
	}
	return json_pack("{s:s, s:b, s:o, s:o}", "mac", mac_text(p->probe.arp_sha), "link", link,
			 "heard", p->heard, "answered", p->answered);
}

static void send_probes(struct port *p, const json_t *targets)
{
	struct iovec parts[] = { { p->tag, p->tag[0] != 0 ? sizeof(p->tag) : 0 },
				 { &p->probe, sizeof(p->probe) } };
	struct msghdr message = { .msg_name = &p->broadcast,
				  .msg_namelen = sizeof(p->broadcast),
				  .msg_iov = parts,
				  .msg_iovlen = ARRAY_LEN(parts) };

	for (size_t i = 0; i < json_array_size(targets); i++) {
		const char *target = json_string_value(json_array_get(targets, i));

		if (target && inet_pton(AF_INET, target, p->probe.arp_tpa) == 1)
			(void)sendmsg(p->fd, &message, 0);
	}
}

/* Returns the target that has this address, or NULL. */
static const char *find_target(const json_t *targets, const uint8_t *ip)
{
	char text[INET_ADDRSTRLEN];

	inet_ntop(AF_INET, ip, text, sizeof(text));
	for (size_t i = 0; i < json_array_size(targets); i++) {
		const char *target = json_string_value(json_array_get(targets, i));

		if (target && strcmp(target, text) == 0)
			return target;
	}
	return NULL;
}

static bool is_own(const struct port *ports, size_t count, const uint8_t *mac)
{
	for (size_t i = 0; i < count; i++)
		if (memcmp(ports[i].probe.arp_sha, mac, ETH_ALEN) == 0)
			return true;
	return false;
}

static void receive(struct port *p, const struct port *ports, size_t count, const json_t *targets)
{
	struct ether_arp arp;

	for (uint32_t i = 0; i < FRAMES_MAX && read(p->fd, &arp, sizeof(arp)) == sizeof(arp); i++) {
		const char *in_use = find_target(targets, arp.arp_spa);

		if (is_own(ports, count, arp.arp_sha))
			continue;
		if (in_use)
			json_object_set_new(p->answered, in_use, json_true());
		else if (load_u32(arp.arp_spa) == 0 && find_target(targets, arp.arp_tpa))
			json_object_set_new(p->heard, mac_text(arp.arp_sha), json_true());
	}
}

json_t *step_probe(struct step_machine *m, const json_t *request)
{
	static struct port ports[NIC_PORTS_MAX];
	const json_t *interfaces = json_object_get(request, "interfaces");
	const json_t *targets = json_object_get(request, "targets");
	size_t count = min_u64(json_array_size(interfaces), NIC_PORTS_MAX);
	uint64_t link_ms = clock_now_ms() + LINK_MS;
	struct waiter waiter = waiter_until(link_ms + FORWARD_MS, INTERVAL_MS);
	uint64_t expected = ask_number(request, "expected");
	json_t *results = json_array();

	(void)m;
	for (size_t i = 0; i < count; i++) {
		const char *name = json_string_value(json_array_get(interfaces, i));

		open_port(&ports[i], name ? name : "", (uint16_t)ask_number(request, "vlan"));
	}
	for (bool link = false; link || clock_now_ms() < link_ms;) {
		for (struct port *p = ports; p < ports + count; p++) {
			link |= has_link(p);
			send_probes(p, targets);
			receive(p, ports, count, targets);
			uint64_t seen = json_object_size(p->heard) + json_object_size(p->answered);

			/* A single host expects no other, and waits only for its link. */
			if (expected > 0 ? seen >= expected : has_link(p))
				waiter.end_ms = min_u64(waiter.end_ms, clock_now_ms() + LINGER_MS);
		}
		if (!waiter_pause(&waiter))
			break;
	}
	for (size_t i = 0; i < count; i++)
		json_array_append_new(results, close_port(&ports[i]));
	return pool_keep(json_pack("{s:o}", "ports", results));
}
