/* SPDX-License-Identifier: Apache-2.0 */
/*
 * neighbour.h: the Ethernet address of one neighbour: a peer on this segment, or the gateway.
 * Sans-I/O: the caller tells what it hears, and sends the questions (ARP); arp.c does.
 *
 * ARP proves nothing, so a word of it alone moves no neighbour that is there: who claims a known
 * one's address is believed when the present holder does not answer any more, or when frames of
 * that very peer, which only a node of the cluster can make, come from the claimed address.
 */
#ifndef CAIRN_DATAPLANE_LINKS_NEIGHBOUR_H
#define CAIRN_DATAPLANE_LINKS_NEIGHBOUR_H

#include "replication/core/types.h"

/* MACs as numbers; 0: none. */
struct neighbour {
	uint64_t beat_ns;    /* of a HELLO; all times are multiples of it */
	uint64_t mac;	     /* where frames go */
	uint64_t rival;	     /* ARP names this one, too */
	uint64_t source;     /* its frames come from there */
	uint64_t heard_ns;   /* a frame of the peer itself, or of one behind the gateway */
	uint64_t doubt_ns;   /* no doubt because of a frame before */
	uint64_t confirm_ns; /* when to ask the present holder */
	uint64_t ask_ns;     /* when to ask everybody */
	uint64_t ask_wait_ns;
	uint8_t tries; /* unanswered questions to the present holder */
};

enum neighbour_request {
	NEIGHBOUR_NO_REQUEST,
	NEIGHBOUR_BROADCAST, /* a broadcast */
	NEIGHBOUR_UNICAST,   /* to its present address */
};

static inline uint64_t neighbour_number(const uint8_t mac[6])
{
	return (uint64_t)load_u16(mac + 4) << 32 | load_u32(mac);
}

/* neighbour_init: nothing is known; also when it has another IP address from here on. */
void neighbour_init(struct neighbour *n, uint64_t beat_ns);

/* neighbour_claim: ARP, request or answer, says that it is at this address. */
void neighbour_claim(struct neighbour *n, uint64_t mac, uint64_t now_ns);

/* neighbour_frame: a frame of the peer, whole and for this cluster, came from this address. */
void neighbour_frame(struct neighbour *n, uint64_t mac, uint64_t now_ns);

/* neighbour_heard: the same, from behind it: frames of others come through a gateway. */
void neighbour_heard(struct neighbour *n, uint64_t now_ns);

/* neighbour_request_now: who was not there may be now: ask at once, and often again. */
void neighbour_request_now(struct neighbour *n, uint64_t now_ns);

/* neighbour_tick: what to ask now. Every few ms. */
enum neighbour_request neighbour_tick(struct neighbour *n, uint64_t now_ns);

#endif
