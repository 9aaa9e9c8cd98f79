/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Wakes the idle clients of a service address's former holder. The new holder sends each one a TCP
 * segment outside its window. The client responds with an ACK, and the kernel, which does not know
 * the connection, resets it. A connection that the kernel does know is unaffected.
 */
#ifndef CAIRN_MGMT_CAIRND_NODE_ADDRESS_WAKE_H
#define CAIRN_MGMT_CAIRND_NODE_ADDRESS_WAKE_H

#include "mgmt/cairnd/node/address_clients.h"

/* Zero-initialise before use. */
struct address_wake {
	struct address_clients clients;
	uint32_t pass; /* through `clients` */
	uint64_t due_ns;
};

/* Takes the connections out of *clients. */
void address_wake_start(struct address_wake *w, struct address_clients *clients);
void address_wake_stop(struct address_wake *w);

/* Sends the segments that are due. The kernel must have the address. */
void address_wake_poll(struct address_wake *w, uint32_t ip, uint64_t now_ns);

#endif
