/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A client's side of bundles (bundle.h). It sits between a client core and its transport, and
 * performs no I/O. It probes nodes only while it is busy. A
 * transport that does not use it never receives a bundle. The same probes detect a path that
 * silently drops full-sized datagrams (datagram_max_on_timeout).
 */
#ifndef CAIRN_DATAPLANE_CLIENT_CORE_BUNDLER_H
#define CAIRN_DATAPLANE_CLIENT_CORE_BUNDLER_H

#include "dataplane/client/core/core.h"
#include "dataplane/port/bundle.h"

#define CLIENT_BUNDLER_QUEUE 64u /* control datagrams; any more count as lost */

struct client_bundler {
	struct bundle_timing timing;
	/*
	 * By server: the largest payload that the transport can send and receive. The owner may
	 * change it from its initial value, FRAME_PAYLOAD_MAX, to at most BUNDLE_BYTES_MAX.
	 */
	uint16_t bytes_max[CLIENT_SERVERS_MAX];
	/* The owner sets a bit for each server with which the transport can exchange trains. */
	uint16_t offload;
	uint64_t received_ns; /* when the last packet from such a server arrived */
	uint32_t head, tail;  /* free running */
	struct {
		struct bundle_control control;
		uint8_t server;
	} queue[CLIENT_BUNDLER_QUEUE];
	struct bundle_path path[CLIENT_SERVERS_MAX][SHARDS_MAX];
};

struct client_datagram {
	uint8_t *payload; /* has space for the largest of bytes_max, and for FRAME_PAYLOAD_MAX */
	uint32_t bytes;
	uint16_t shard; /* selects the port */
	uint8_t server;
};

void client_bundler_init(struct client_bundler *b, struct bundle_timing timing);

/* Fills in the next control datagram at d->payload. Returns false if there is none. */
bool client_bundler_control(struct client_bundler *b, struct client_datagram *d);

static inline bool client_bundler_has_control(const struct client_bundler *b)
{
	return b->head != b->tail;
}

/*
 * Bundles up to BUNDLE_BURST datagrams in place. Those that it appends to others get 0 bytes. The
 * caller sends the rest in order, to the port of their `shard`, which may have changed.
 */
void client_bundler_pack(struct client_bundler *b, struct client_core *core,
			 struct client_datagram *d, uint32_t count, uint64_t now_ns);

/* Fills `d` with the bundler's and the core's output, and packs it. Returns the number filled. */
uint32_t client_bundler_output(struct client_bundler *b, struct client_core *core,
			       struct client_datagram *d, uint32_t max, uint64_t now_ns);

/* A transport with `offload` calls this first for each packet, with the shard of its source port.
 */
void client_bundler_count(struct client_bundler *b, const struct client_core *core,
			  const struct client_datagram *d, uint64_t now_ns);

/* Handles a control datagram. Returns false for any other packet, which needs bundle_split. */
bool client_bundler_receive(struct client_bundler *b, struct client_core *core, uint8_t server,
			    const uint8_t *payload, uint32_t bytes, uint64_t now_ns);

/* Like client_core_input, but for any packet, which it may modify. */
void client_bundler_input(struct client_bundler *b, struct client_core *core, uint8_t server,
			  uint8_t *payload, uint32_t bytes, uint64_t now_ns);

#endif
