/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The state of a direct cable to one peer. Both ends send keepalives, which identify the far end
 * and show whether frames pass in both directions. Carrier alone shows neither, and some NICs take
 * seconds to report its loss. This module performs no I/O.
 */
#ifndef CAIRN_DATAPLANE_PORT_CABLE_H
#define CAIRN_DATAPLANE_PORT_CABLE_H

#include <stdatomic.h>

#include "dataplane/port/frame.h"

#define CABLE_ETHERTYPE 0x88b5u /* IEEE 802 local experimental */

enum cable_health {
	CABLE_DOWN,	/* no carrier, or the far end has never sent a keepalive */
	CABLE_MISWIRED, /* the far end has another address than the configured peer */
	CABLE_SILENT,	/* keepalives are overdue in at least one direction */
	CABLE_UP,
};

struct cable_config {
	uint32_t ip, peer_ip; /* host byte order */
	uint64_t timeout_ns;  /* without a keepalive, until the cable counts as silent */
};

/* Zero it and set `config`. */
struct cable {
	struct cable_config config;

	/* From the latest keepalive. Any worker may receive one. */
	_Atomic uint64_t far_mac;
	_Atomic uint32_t far_ip;
	atomic_bool far_receives, arrived;

	/* Written by cable_tick, which only one thread calls. */
	_Atomic enum cable_health health;
	uint64_t expires_ns, keepalive_ns;
	bool receives;
};

/* Updates `health`. Returns true if the caller should send a keepalive. */
bool cable_tick(struct cable *c, bool carrier, uint64_t now_ns);

/* Builds a keepalive of FRAME_BYTES_MIN bytes. `mac` is the address of the cable's own port. */
void cable_keepalive(const struct cable *c, const uint8_t mac[6], uint8_t *frame);

/* Returns true if the received frame is a keepalive, which the caller then frees. */
bool cable_receive(struct cable *c, const uint8_t *frame, uint32_t bytes);

/* Returns the target address of an outgoing, untagged IPv4 or ARP frame. */
uint32_t cable_target(const uint8_t *frame);

#endif
