/* SPDX-License-Identifier: Apache-2.0 */
/*
 * squeeze.h: a frame with one large message, without the bytes of its heads that the receiver knows
 * anyway: its own cluster, node and disk, lengths that follow from the frame's, bytes that are zero
 * in numbers as large as they ever get. So the largest message fits a path that carries IP packets
 * of 1460 bytes (SQUEEZE_MTU). The checksum is that of the whole frame: what the receiver fills in
 * wrongly, for the frame was for another one, does not pass. docs/design/wire-format.md shows
 * the bytes.
 *
 * Only what does not fit otherwise travels like this.
 */
#ifndef CAIRN_REPLICATION_CORE_SQUEEZE_H
#define CAIRN_REPLICATION_CORE_SQUEEZE_H

#include "replication/core/wire/raft_wire.h"

#define SQUEEZE_MTU 1460u

/* Bytes that an update on its way to a node goes without. */
#define SQUEEZE_PEER_SAVES   15u
#define SQUEEZE_APPEND_SAVES 40u

/* Kinds of frames, in the header where enum wire_kind is. */
enum squeeze_kind {
	SQUEEZE_PEER = 0x41,	  /* an INV or COPY */
	SQUEEZE_HEAD = 0x42,	  /* an INV or COPY without its last SQUEEZE_CUT_BYTES */
	SQUEEZE_TAIL = 0x43,	  /* those bytes */
	SQUEEZE_APPEND = 0x44,	  /* engine raft: an APPEND with a client's update */
	SQUEEZE_FORWARD = 0x45,	  /* engine raft: an update on its way to the leader */
	SQUEEZE_RAFT_HEAD = 0x46, /* like SQUEEZE_HEAD, for an APPEND */
};

/* What the receiver fills in. */
struct squeeze_receiver {
	uint64_t cluster;
	uint32_t disk_id; /* of its disk */
	uint8_t node;
};

/*
 * squeeze_frame: makes the sealed frame, which holds one message, shorter, in place. Returns its
 * new length; 0: it is none of enum squeeze_kind, or has a number too large for it; nothing was
 * touched.
 */
uint32_t squeeze_frame(uint8_t *payload, uint32_t bytes);

/* squeeze_is: looks like a squeezed frame. */
static inline bool squeeze_is(const uint8_t *payload, uint32_t bytes)
{
	return bytes > 3 && payload[3] >= SQUEEZE_PEER && payload[3] <= SQUEEZE_RAFT_HEAD;
}

/*
 * squeeze_expand: the whole frame into out (FRAME_PAYLOAD_MAX bytes); returns its length, 0: not
 * one of these. wire_header_decode has yet to check it.
 */
uint32_t squeeze_expand(const uint8_t *payload, uint32_t bytes, const struct squeeze_receiver *self,
			uint8_t *out);

/*
 * A lock can make an entry too large for the path even with compression, and an APPEND may hold a
 * number that is too large to compress. Such a frame travels in two datagrams, the tail first. Both
 * start with the frame's checksum, which pairs them.
 */
#define SQUEEZE_CUT_BYTES  40u
#define SQUEEZE_TAIL_BYTES (8u + SQUEEZE_CUT_BYTES)

/* The latest tails received. Initially zero. */
struct squeeze_tails {
	uint32_t next;
	uint8_t tail[64][SQUEEZE_TAIL_BYTES];
};

/* Returns whether a frame with one message must and can be split for a path of this payload. */
bool squeeze_needs_split(const uint8_t *payload, uint32_t bytes, uint32_t carries);

/* Turns the sealed frame into the head, and returns the head's length. */
uint32_t squeeze_split(uint8_t *payload, uint32_t bytes, uint8_t tail[SQUEEZE_TAIL_BYTES]);

static inline bool squeeze_is_head(const uint8_t *payload)
{
	return payload[3] == SQUEEZE_HEAD || payload[3] == SQUEEZE_RAFT_HEAD;
}

static inline bool squeeze_is_tail(const uint8_t *payload, uint32_t bytes)
{
	return bytes == SQUEEZE_TAIL_BYTES && payload[3] == SQUEEZE_TAIL;
}

void squeeze_keep_tail(struct squeeze_tails *tails, const uint8_t *payload);

/* Like squeeze_expand, for a head. Returns 0 if its tail is missing. */
uint32_t squeeze_join(const struct squeeze_tails *tails, const uint8_t *payload, uint32_t bytes,
		      uint8_t *out);

#endif
