/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A prefetch pipeline for one burst of frames. The store is larger than any CPU cache, and a lookup
 * is a chain of dependent loads. While one group of messages is handled, the following groups are
 * decoded and their index slots, entries and values are prefetched in successive stages.
 *
 * Frames and messages are still handled in arrival order. Read-ahead depends only on a message's
 * bytes, never on the effects of earlier messages. A prefetched entry is only a hint
 * (store_find_likely).
 */
#ifndef CAIRN_DATAPLANE_RX_BURST_H
#define CAIRN_DATAPLANE_RX_BURST_H

#include "dataplane/shards/shards.h"
#include "replication/core/wire/squeeze.h"

/* A CPU sustains about 20 outstanding cache misses. A key's stages take 1, 1 and 2-3 lines. */
#define BURST_GROUP  8u
#define BURST_GROUPS 4u /* the current group and one per pipeline stage */

struct burst_frame {
	enum frame_verdict verdict;
	enum wire_verdict wire; /* FRAME_UDP: result of decoding the header */
	enum wire_verdict bad;	/* first message error; the rest of the frame is dropped */
	struct frame_info info;
	struct wire_header header;
	uint32_t offset, end; /* range of the messages not yet decoded */
};

struct burst_group {
	uint32_t count;
	struct keyed_message message[BURST_GROUP];
};

/* Selects which messages of the current frame are handled. */
enum burst_filter {
	BURST_ALL,
	BURST_LIGHT, /* those that need no log space; the others are deferred */
	BURST_REST,  /* those that were deferred */
};

struct burst {
	const struct base *base;
	const struct store *store;
	enum burst_filter filter;
	bool deferred;			  /* BURST_LIGHT: part of the current frame is deferred */
	bool whole;			  /* the entire frame is deferred */
	bool parsed;			  /* unseal_burst has set each frame's verdict and info */
	uint32_t count;			  /* frames */
	uint32_t current;		  /* index of the current frame */
	uint32_t opened;		  /* frames whose headers have been parsed and checked */
	uint32_t reading;		  /* frames whose messages have all been decoded */
	uint32_t first;			  /* index of the current group */
	struct keyed_message *next, *end; /* its unhandled messages */
	struct burst_group group[BURST_GROUPS];
	struct netdev_buf bufs[NETDEV_BURST];
	struct burst_frame frame[NETDEV_BURST];
	uint8_t expanded[FRAME_PAYLOAD_MAX]; /* the current frame, if it had to be decompressed */
	struct squeeze_tails tails;
};

/*
 * On a node with a key file, unseal_burst stores its result in each frame's UDP header, so that
 * copies in the backlog and the tap keep it. The unused UDP checksum marks an authentic frame.
 */
static inline void burst_mark(const struct frame_info *info, bool authentic)
{
	store_u16(info->payload - 4, __builtin_bswap16((uint16_t)(info->payload_bytes + 8)));
	store_u16(info->payload - 2, authentic);
}

static inline bool burst_is_authentic(const struct frame_info *info)
{
	return load_u16(info->payload - 2) != 0;
}

/* burst_begin starts on `count` frames in bufs. burst_frame returns the current frame. */
void burst_begin(struct burst *b, uint32_t count);
struct burst_frame *burst_frame(struct burst *b);

/* Advances the pipeline until a group is ready or no message remains. */
void burst_fetch(struct burst *b);

/*
 * Returns the current frame's next message, valid until the next call, or NULL. The caller must
 * consume all of a frame's messages before moving to the next frame.
 */
static inline struct keyed_message *burst_next(struct burst *b)
{
	if (b->next == b->end)
		burst_fetch(b);
	if (b->next == b->end || b->next->frame != b->current)
		return NULL;
	return b->next++;
}

#endif
