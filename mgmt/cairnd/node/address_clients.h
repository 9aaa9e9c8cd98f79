/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The TCP connections of a service address. The holder lists them and gossips the list in pages, so
 * that its successor can wake the clients (docs/design/service-addresses.md). Does no I/O.
 */
#ifndef CAIRN_MGMT_CAIRND_NODE_ADDRESS_CLIENTS_H
#define CAIRN_MGMT_CAIRND_NODE_ADDRESS_CLIENTS_H

#include "dataplane/telemetry/gossip.h"

#define ADDRESS_CLIENTS_MAX 65536u
#define ADDRESS_PAGE_MAX    (GOSSIP_PAGE_BYTES / sizeof(uint64_t) - 3)

/* Identifies a connection. No connection is 0 or UINT64_MAX. */
static inline uint64_t address_connection(uint32_t client_ip, uint16_t client_port, uint16_t port)
{
	return (uint64_t)client_ip << 32 | (uint32_t)client_port << 16 | port;
}

/*
 * All connections from `first` to `last`, in ascending order. A page replaces that range at its
 * receiver, so a lost page affects no other. This structure is the wire format, little-endian.
 */
struct address_page {
	uint32_t ip; /* the service address */
	uint32_t count;
	uint64_t first, last;
	uint64_t connection[ADDRESS_PAGE_MAX];
};

_Static_assert(sizeof(struct address_page) == GOSSIP_PAGE_BYTES, "it fills its slot");

/* Zero-initialise before use. */
struct address_clients {
	uint64_t *connection; /* in ascending order */
	uint32_t count, capacity;
	uint32_t next; /* the first connection of the next page; 0 after the last page */
};

void address_clients_free(struct address_clients *c);

/* Drops the connection if the list is full. Call address_clients_sort after the last one. */
void address_clients_add(struct address_clients *c, uint64_t connection);
void address_clients_sort(struct address_clients *c);

struct address_page address_clients_next_page(struct address_clients *c, uint32_t ip);

/* Ignores an invalid page, and one that would overfill the list. */
void address_clients_apply(struct address_clients *c, const struct address_page *page);

#endif
