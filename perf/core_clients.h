/* SPDX-License-Identifier: Apache-2.0 */
/*
 * core_clients.h: the clients of core_nodes.h: each is a client core, as libcairn and cairn-bench
 * have it, with a number of requests in flight, and all share one port. They make the frames, open
 * the sessions, and check every answer: its status, and each byte of its value. A value says which
 * key it is of, and which write.
 */
#ifndef CAIRN_PERF_CORE_CLIENTS_H
#define CAIRN_PERF_CORE_CLIENTS_H

#include "dataplane/port/netdev.h"

#define CORE_VALUE_BYTES   64u
#define CORE_CLIENTS_MAX   128u /* sessions that a node has room for */
#define CORE_IN_FLIGHT_MAX 256u /* of one client: as many as a session can have open */

enum core_request {
	CORE_FILL, /* writes each key once, in order */
	CORE_GET,  /* keys at random, all at one node */
	CORE_PUT,  /* keys at random; the clients are spread over the nodes */
	CORE_REST, /* nothing new */
};

struct core_clients_options {
	uint32_t clients, in_flight; /* in_flight: of each; updates: 1,024 of all together */
	uint64_t keys;
	uint8_t reader; /* whom they ask for values */
	bool writes;	/* there will be CORE_PUT: they remember what was written last */
};

struct core_clients;

/* core_clients_create: NULL: no memory. */
struct core_clients *core_clients_create(const struct core_clients_options *options);
void core_clients_destroy(struct core_clients *c);

/* core_clients_send: as many new requests as may be in flight leave, joined into frames. */
void core_clients_send(struct core_clients *c, enum core_request request);

/* core_clients_receive: takes and checks what has come. Returns how many requests have ended. */
uint64_t core_clients_receive(struct core_clients *c);

/* core_clients_drop: likewise, but for frames that are no answers. Returns how many there were. */
uint32_t core_clients_drop(struct core_clients *c);

/* core_clients_open: requests without an answer; those of CORE_FILL that are to come, too. */
uint64_t core_clients_open(const struct core_clients *c);

/* core_clients_fault: NULL, or what was wrong with the first answer that was. */
const char *core_clients_fault(const struct core_clients *c);

struct netdev *core_clients_port(const struct core_clients *c);

struct core_clients_sent {
	uint64_t requests, frames, again; /* again: of the requests, for want of an answer */
};
struct core_clients_sent core_clients_sent(const struct core_clients *c);

#endif
