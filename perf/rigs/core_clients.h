/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Clients for the in-process cluster of core_nodes.h. Each runs the same client core as libcairn
 * with several requests in flight, and all share one port. They check the status and every value
 * byte of each response. Each value encodes its key and the write that produced it.
 */
#ifndef CAIRN_PERF_CORE_CLIENTS_H
#define CAIRN_PERF_CORE_CLIENTS_H

#include "dataplane/port/netdev.h"

#define CORE_VALUE_BYTES   64u
#define CORE_CLIENTS_MAX   128u /* a node's session limit */
#define CORE_IN_FLIGHT_MAX 256u /* per client; the session window */

enum core_request {
	CORE_FILL, /* write each key once, in order */
	CORE_GET,  /* read random keys from one node */
	CORE_PUT,  /* write random keys, spreading the clients over the nodes */
	CORE_REST, /* start no new requests */
};

struct core_clients_options {
	uint32_t clients, in_flight; /* per client, but at most 1,024 updates in total */
	uint64_t keys;
	uint8_t reader; /* the node that serves reads */
	bool writes;	/* CORE_PUT will be used, so track each key's last write */
	const struct credential *credential; /* NULL for anonymous clients */
	uint16_t workers;		     /* as in core_nodes_options */
	uint16_t worker;		     /* whose network and keys the clients use */
};

struct core_clients;

/* Returns NULL if out of memory. */
struct core_clients *core_clients_create(const struct core_clients_options *options);
void core_clients_destroy(struct core_clients *c);

/* Starts requests up to the in-flight limit and sends them, batched into frames. */
void core_clients_send(struct core_clients *c, enum core_request request);

/* Receives and checks responses. Returns the number of completed requests. */
uint64_t core_clients_receive(struct core_clients *c);

/* Discards received frames and returns their number. */
uint32_t core_clients_drop(struct core_clients *c);

/* Returns the unfinished requests, including CORE_FILL writes not yet started. */
uint64_t core_clients_open(const struct core_clients *c);

/* Describes the first incorrect response, or returns NULL. */
const char *core_clients_fault(const struct core_clients *c);

struct netdev *core_clients_port(const struct core_clients *c);

struct core_clients_sent {
	uint64_t requests, frames, again; /* `again` counts retransmissions */
};
struct core_clients_sent core_clients_sent(const struct core_clients *c);

#endif
