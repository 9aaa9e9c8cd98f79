/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The ARP table of a client's port. All queues share it, because a reply may arrive on any of them.
 * It performs no I/O and has no timers: an address is requested and refreshed only while a queue
 * keeps looking it up. Every function takes the mutex, so the queues cache the results.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_DPDK_RESOLVER_H
#define CAIRN_DATAPLANE_CLIENT_DPDK_RESOLVER_H

#include <pthread.h>
#include <stdatomic.h>

#include "dataplane/links/neighbour.h"

#define RESOLVER_ENTRIES 128u /* a further address evicts the least recently used one */

struct resolver_entry {
	uint32_t ip;
	uint64_t used_ns;
	struct neighbour neighbour;
};

struct resolver {
	_Atomic uint32_t changes; /* incremented when ARP changes an entry */
	pthread_mutex_t mutex;
	struct resolver_entry entry[RESOLVER_ENTRIES];
};

void resolver_init(struct resolver *r);

/* Returns the MAC address, or 0 if it is unknown. The caller must send *ret_request. */
uint64_t resolver_lookup(struct resolver *r, uint32_t ip, uint64_t now_ns,
			 enum neighbour_request *ret_request);

/* Record the sender of an ARP frame, or the next hop of a datagram, if it has been looked up. */
void resolver_claim(struct resolver *r, uint32_t ip, uint64_t mac, uint64_t now_ns);
void resolver_heard(struct resolver *r, uint32_t ip, uint64_t now_ns);

#endif
