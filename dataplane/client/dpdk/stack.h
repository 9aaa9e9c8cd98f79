/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A minimal UDP/IP stack for one handle on one netdev: framing, next hops, ARP, ping and a receive
 * queue. It reads no clock. Only one thread at a time may use a stack.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_DPDK_STACK_H
#define CAIRN_DATAPLANE_CLIENT_DPDK_STACK_H

#include "dataplane/client/dpdk/resolver.h"
#include "dataplane/client/include/cairn_transport.h"
#include "dataplane/port/frame.h"
#include "dataplane/port/netdev.h"

#define STACK_QUEUE_PACKETS 512u
#define STACK_HOPS	    16u
#define STACK_HELD_FRAMES   NETDEV_BURST
#define STACK_HOLD_NS	    100000000u /* how long a frame waits for ARP */

/* A cached result of the resolver. */
struct stack_hop {
	uint64_t mac;
	uint32_t ip;
	bool heard;
};

struct stack {
	/* The caller sets these, except the MAC address, and zeroes the rest. */
	struct netdev *net;
	struct resolver *resolver;
	struct frame_addr self;
	uint32_t netmask, gateway; /* without a gateway, every address is on the link */

	uint64_t now_ns;
	uint32_t resolver_changes;
	uint32_t hop_count, held_count;
	uint32_t lent, head, tail; /* in `queue`: [lent, head) is with the caller; free running */
	struct stack_hop hop[STACK_HOPS];
	struct stack_held {
		struct netdev_buf buf;
		uint64_t until_ns;
		uint32_t hop;
	} held[STACK_HELD_FRAMES];
	struct stack_received {
		struct netdev_buf buf;
		struct cairn_packet packet;
	} queue[STACK_QUEUE_PACKETS];
};

/* Maintains the link and the ARP entries. Call it first, and then about every 10 ms. */
void stack_tick(struct stack *s, uint64_t now_ns);

/* Receives one burst. It responds to ARP and ping, and queues datagrams while there is space. */
void stack_poll(struct stack *s);

/* These implement the callbacks of struct cairn_transport. */
uint32_t stack_send(struct stack *s, const struct cairn_packet *packets, uint32_t count);
uint32_t stack_receive(struct stack *s, struct cairn_packet *packets, uint32_t max);

/* Discards all received datagrams, and the frames that wait for ARP. */
void stack_clear(struct stack *s);

#endif
