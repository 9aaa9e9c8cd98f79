/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Bundles: several datagrams for one worker or client in a single UDP packet. The datagrams may
 * belong to different shards. Each keeps its own header and its checksum or authentication tag, so
 * higher layers never see a bundle, and no message depends on one.
 *
 * A path connects one shard's port with a peer or client. It carries bundles only while a recent
 * probe has confirmed their size in both directions. Paths are per shard, because routers, bonds
 * and NATs may treat each UDP port differently. Nodes and clients share this code, which performs
 * no I/O. docs/design/wire-format.md describes the bytes.
 *
 * Between kernel sockets, a path may also carry trains: packets that cross the kernel as a single
 * message (gso.h). A train has one destination port, so the paths of one worker elect a lead path,
 * which carries the datagrams of them all. The packets of a train must be equally long, so each is
 * terminated: its last datagram has a marked length too, and may be followed by zeros.
 */
#ifndef CAIRN_DATAPLANE_PORT_BUNDLE_H
#define CAIRN_DATAPLANE_PORT_BUNDLE_H

#include "replication/core/wire/wire.h"

#define BUNDLE_BYTES_MAX 8972u /* UDP payload of a 9,000-byte MTU */
#define BUNDLE_BURST	 64u   /* items per call */
#define BUNDLE_MARK	 0x8000u

#define BUNDLE_CONTROL_MAGIC 0x4a43u
#define BUNDLE_CONTROL_BYTES 40u
#define BUNDLE_KIND_AT	     2u /* in control datagrams */
#define BUNDLE_FLAGS_AT	     3u
#define BUNDLE_SHARD_AT	     30u /* in frames and in control datagrams */

/* ---- receiving ------------------------------------------------------------------------------- */

/* Returns the marked length of the first datagram in a packet, or 0 if it has no valid mark. */
static inline uint32_t bundle_marked_bytes(const uint8_t *payload, uint32_t bytes)
{
	if (bytes < WIRE_HEADER_BYTES)
		return 0;
	uint32_t first = load_u16(payload) ^ BUNDLE_MARK;

	if (first < WIRE_HEADER_BYTES || first > FRAME_PAYLOAD_MAX || first > bytes)
		return 0;
	return first;
}

/* No datagram starts with two zero bytes, so the remaining bytes need no check. */
static inline bool bundle_is_padding(const uint8_t *rest, uint32_t bytes)
{
	return bytes == 0 || (rest[0] == 0 && (bytes == 1 || rest[1] == 0));
}

/*
 * Restores the first datagram of a packet in place, and returns its length. *bytes changes from the
 * packet's length to that of the rest, which is 0 if only padding follows. The rest is again a
 * bundle or a single datagram. A malformed rest comes back whole and unchanged, so the caller must
 * validate the length and contents of every datagram.
 */
static inline uint32_t bundle_split(uint8_t *payload, uint32_t *bytes)
{
	uint32_t first = bundle_marked_bytes(payload, *bytes), rest = *bytes - first;
	bool is_last = first != 0 && bundle_is_padding(payload + first, rest);

	if (!is_last && (first == 0 || rest < WIRE_HEADER_BYTES)) {
		first = *bytes;
		*bytes = 0;
		return first;
	}
	store_u16(payload, WIRE_MAGIC);
	*bytes = is_last ? 0 : rest;
	return first;
}

/* Returns whether an outgoing packet is terminated, and so may travel in a train. */
static inline bool bundle_may_pad(const uint8_t *payload, uint32_t bytes)
{
	for (uint32_t first; (first = bundle_marked_bytes(payload, bytes)) != 0; payload += first) {
		bytes -= first;
		if (bytes == 0)
			return true;
	}
	return false;
}

/*
 * Returns whether a bundle may contain this datagram. The view service's heartbeats, path probes
 * and handshakes always travel alone, so that they arrive even if a path stops carrying bundles.
 */
bool bundle_may_contain(const uint8_t *payload, uint32_t bytes);

/* ---- paths ----------------------------------------------------------------------------------- */

struct bundle_timing {
	uint64_t probe_ns; /* between probes of a busy path; a confirmation lasts 2.5 times that */
	/* A path is busy if this many datagrams could have shared a packet within probe_ns. */
	uint16_t wanted_min;
};

#define BUNDLE_TIMING ((struct bundle_timing) { .probe_ns = 40000000, .wanted_min = 4 })

/* One worker or client. */
struct bundle_end {
	uint64_t secret[2]; /* must differ between workers */
	struct bundle_timing timing;
	uint8_t node; /* or WIRE_NODE_CLIENT */
	/* Confirmations last longer, because frequent probes would fill a narrow link. */
	bool is_congested;
};

/* The part of a path that concerns trains. */
struct bundle_trains {
	uint64_t valid_ns;  /* when the confirmation expires */
	uint64_t resume_ns; /* this end declines trains until then, because some were lost */
	uint32_t half;	    /* from the token of a train probe whose second copy is due */
	uint32_t sent;	    /* terminated packets; free running */
	/* The other end's `sent` in its last control datagram, and the packets received since. */
	uint32_t remote_sent, received;
	uint8_t lead;	   /* shard of the path that carries this path's trains */
	uint8_t backoff;   /* binary logarithm of the next suspension, in search intervals */
	bool remote_wants; /* the other end's last control datagram had BUNDLE_OFFLOAD */
};

/* Initially zero. */
struct bundle_path {
	uint64_t valid_ns; /* when the confirmation expires */
	/* Paths with equal groups reach the same worker, which sees the same source address. */
	uint64_t group;
	uint64_t probed_ns, search_ns, wanted_ns;
	uint16_t bytes;	     /* the confirmed size */
	uint16_t remote_max; /* the other end's limit, or 0 if unknown */
	uint16_t candidate;  /* the next size of the search, or 0 */
	uint16_t wanted;     /* datagrams that could have shared a packet since wanted_ns */
	struct bundle_trains trains;
};

struct bundle_route {
	struct bundle_path *path;
	uint64_t remote; /* identifies the other end, regardless of the shard; below 2^48 */
	uint16_t shard;
	uint16_t bytes_max; /* largest payload that this end can send and receive there */
	bool offload;	    /* this end can send and receive trains there */
};

enum bundle_control_kind {
	BUNDLE_PROBE = 4,
	BUNDLE_ANSWER = 5, /* to a probe, and itself a probe of the opposite direction */
	BUNDLE_CONFIRM = 6,
};

enum bundle_control_flag {
	BUNDLE_OFFLOAD = 1, /* the sender wants trains on this path */
	/* A probe or answer travels as a train of two copies. A confirmation acknowledges that. */
	BUNDLE_TRAIN = 2,
};

struct bundle_control {
	uint64_t token, echo; /* the sender's new token, and the one that it has received */
	uint64_t group;
	uint32_t sent;	    /* terminated packets that the sender has sent on this path */
	uint16_t bytes;	    /* the size being probed */
	uint16_t bytes_max; /* the sender's limit */
	uint16_t shard;
	uint8_t kind, flags;
	uint8_t from; /* node or WIRE_NODE_CLIENT */
};

static inline bool bundle_is_control(const uint8_t *payload, uint32_t bytes)
{
	return bytes >= 2 && load_u16(payload) == BUNDLE_CONTROL_MAGIC;
}

/* Returns whether the transport must send this datagram twice, as one train, or not at all. */
static inline bool bundle_is_train_probe(const uint8_t *payload, uint32_t bytes)
{
	return bytes >= BUNDLE_CONTROL_BYTES && bundle_is_control(payload, bytes) &&
	       payload[BUNDLE_KIND_AT] != BUNDLE_CONFIRM &&
	       (payload[BUNDLE_FLAGS_AT] & BUNDLE_TRAIN);
}

/* Returns the length, which is at most c->bytes. */
uint32_t bundle_control_encode(const struct bundle_control *c, uint8_t *payload);

/* Returns false, and leaves *ret_control unchanged, if the datagram is malformed. */
bool bundle_control_decode(const uint8_t *payload, uint32_t bytes,
			   struct bundle_control *ret_control);

/*
 * Handles a decoded control datagram. Returns true if *ret_response must be sent, which is never
 * longer than that datagram. Nothing is confirmed unless the datagram echoes a token that this end
 * has recently sent on the same route.
 */
bool bundle_control_receive(const struct bundle_end *end, const struct bundle_route *route,
			    const struct bundle_control *c, uint64_t now_ns,
			    struct bundle_control *ret_response);

/*
 * Call this after bundle_control_receive if the route has `offload`. `paths` holds all paths to the
 * same remote end, by shard, or NULL. Those that reach the same worker as paths[shard] get the same
 * lead. The choice is stable, so that datagrams stay in order, and differs between senders, so that
 * they use all of the receiver's sockets.
 */
void bundle_elect(const struct bundle_end *end, struct bundle_path *const paths[SHARDS_MAX],
		  uint16_t shard, uint64_t now_ns);

/* ---- sending --------------------------------------------------------------------------------- */

struct bundle_item {
	struct bundle_route route; /* its path is NULL if the datagram must travel alone */
	uint8_t *payload;	   /* has space for route.bytes_max bytes */
	uint32_t bytes;
	bool terminated;	  /* set by bundle_pack */
	struct bundle_path *lead; /* the path of shard route.path->trains.lead, or NULL */
};

#define BUNDLE_PROBES_MAX 3u

/* Reports traffic that bundles or trains would help. Returns the number of probes to send. */
uint32_t bundle_want(const struct bundle_end *end, const struct bundle_route *route,
		     uint64_t now_ns, struct bundle_control ret_probes[BUNDLE_PROBES_MAX]);

/*
 * Call this before bundle_pack for each item whose receiver is known to understand probes. Returns
 * the number of probes to send on that item's route.
 */
uint32_t bundle_probe(const struct bundle_end *end, const struct bundle_item *items, uint32_t count,
		      uint32_t index, uint64_t now_ns,
		      struct bundle_control ret_probes[BUNDLE_PROBES_MAX]);

/*
 * Appends items to others in place, and sets their `bytes` to 0. If the caller sends the remaining
 * items in order, the datagrams of each path leave in their original order and from a single port.
 * An item that moves to its lead path gets that path's route.shard, and must use its ports.
 */
void bundle_pack(struct bundle_item *items, uint32_t count, uint64_t now_ns);

#endif
