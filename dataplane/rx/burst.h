/* SPDX-License-Identifier: Apache-2.0 */
/*
 * burst.h: the frames of one burst, read ahead of their turn. A store is larger than any
 * cache, and each step on the way to a value needs what the one before has read. So while messages
 * are handled, those behind them are decoded, and what their keys lead to is fetched: the index
 * first, then the entry, then the value, for a few messages at a time.
 *
 * Frames and messages are handled in the order in which they came. What is read ahead rests on
 * their bytes alone, and never on what those before them have done; where a key's entry seems to be
 * is a hint (store_find_likely).
 */
#ifndef CAIRN_DATAPLANE_RX_BURST_H
#define CAIRN_DATAPLANE_RX_BURST_H

#include "dataplane/shards/shards.h"

/* A processor has some 20 lines on their way at once; a key takes one, one, and two or three. */
#define BURST_GROUP  8u
#define BURST_GROUPS 4u /* the one that is handled, and one for each step behind it */

struct burst_frame {
	enum frame_verdict verdict;
	enum wire_verdict wire; /* FRAME_UDP: of its header */
	enum wire_verdict bad;	/* of its first bad message, which condemns the rest */
	struct frame_info info;
	struct wire_header header;
	uint32_t offset, end; /* of the messages that are still to be decoded */
};

struct burst_group {
	uint32_t count;
	struct keyed_message message[BURST_GROUP];
};

/* Which messages of the frame at hand are handled. */
enum burst_sift {
	BURST_ALL,
	BURST_LIGHT, /* those that need no room in the log; the others are left for later */
	BURST_REST,  /* those that were left */
};

struct burst {
	const struct base *base;
	const struct store *store;
	enum burst_sift sift;
	bool left;	  /* BURST_LIGHT: something of the frame at hand is */
	bool whole;	  /* all of it is */
	uint32_t count;	  /* frames */
	uint32_t turn;	  /* the one that is handled now */
	uint32_t opened;  /* those before this one are parsed, and their headers checked */
	uint32_t reading; /* all messages of those before this one are decoded */
	uint32_t first;	  /* group that is handled now */
	struct keyed_message *next, *end; /* in it */
	struct burst_group group[BURST_GROUPS];
	struct netdev_buf bufs[NETDEV_BURST];
	struct burst_frame frame[NETDEV_BURST];
	uint8_t room[FRAME_PAYLOAD_MAX]; /* of a frame that came squeezed; only at its turn */
};

/* burst_begin: bufs has so many frames. burst_frame: the one whose turn it is. */
void burst_begin(struct burst *b, uint32_t count);
struct burst_frame *burst_frame(struct burst *b);

/* burst_fetch: each group goes on by a step, until there is one to handle, or no message left. */
void burst_fetch(struct burst *b);

/*
 * burst_next: the next message of the frame whose turn it is, until the next call; NULL: it has no
 * more. All must be taken before the next frame's turn.
 */
static inline struct keyed_message *burst_next(struct burst *b)
{
	if (b->next == b->end)
		burst_fetch(b);
	if (b->next == b->end || b->next->frame != b->turn)
		return NULL;
	return b->next++;
}

#endif
