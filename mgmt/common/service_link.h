/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds the interface of a service address, and exchanges ARP packets about the address there.
 * A holder's announcements name its cluster and node in the target hardware address, which other
 * hosts ignore. Every other packet from the address is a *claim*.
 */
#ifndef CAIRN_MGMT_COMMON_SERVICE_LINK_H
#define CAIRN_MGMT_COMMON_SERVICE_LINK_H

#include <net/if.h>

#include "mgmt/common/service_address.h"

#define SERVICE_LINK_INTERVAL_MS 500u /* between a holder's announcements */

/*
 * ARP inspection in switches disables a port that sends more than 15 packets per second. A node
 * therefore spaces its packets, and announces each of many addresses less often.
 */
#define SERVICE_LINK_SPACING_MS 120u
#define SERVICE_LINK_SLOWEST_MS (SERVICE_ADDRESSES_MAX * SERVICE_LINK_SPACING_MS)

struct service_link {
	uint32_t ip;
	uint32_t host_ip; /* the host's own address in that subnet */
	int index;	  /* of the interface whose subnet contains ip, or 0 */
	char name[IFNAMSIZ];
	uint8_t mac[6];
	bool has_carrier;
	bool is_assigned; /* the kernel has ip as a service address */
	bool is_reserved; /* ip is the host's own, or the first or last of its subnet */
	bool is_known;	  /* false if the interfaces could not be listed */
};

struct service_link_news {
	int announcer;	   /* another node of this cluster, or -1 */
	char claimant[18]; /* the MAC address of another machine, or "" */
	bool is_requested; /* another machine has sent an ARP packet to the address */
};

struct service_link service_link_find(uint32_t ip);

/* Returns why this process could not hold the address even with a carrier, or NULL. */
const char *service_link_obstacle(const struct service_link *link);

/* Returns a non-blocking socket for the following functions, or -1. */
int service_link_open(const struct service_link *link);

/* A probe (RFC 5227) makes any holder respond, and changes no ARP cache. */
void service_link_probe(const struct service_link *link, int fd);

/* Unlike probes and announcements, an ordinary request crosses switches with ARP suppression. */
void service_link_request(const struct service_link *link, int fd);
void service_link_announce(const struct service_link *link, int fd, const struct config *c);
struct service_link_news service_link_receive(const struct service_link *link, int fd,
					      const struct config *c);

/*
 * Checks that this machine can hold the addresses that `next` adds to `old`, which may be NULL, and
 * that no foreign machine uses them. If `next` moves the node to an address that is not the host's,
 * checks that too, provided that the kernel has an interface on its network. Blocks for up to 1.2
 * s. Returns 0, or -EINVAL and *p.
 */
int service_link_check(const struct config *old, const struct config *next, struct problem *p);

#endif
