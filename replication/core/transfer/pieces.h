/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Receiver state for the transfer of a large value: which fragments ("pieces") have arrived, which
 * are in flight and which to request next (docs/design/large-values.md). The caller sends the
 * requests, stores the data and reports timeouts.
 *
 * Fragments normally arrive in the order requested. Once PIECES_OVERTAKEN later ones have arrived,
 * a fragment is presumed lost and is requested again selectively. On a path with a small MTU, a
 * fragment arrives in halves or quarters.
 */
#ifndef CAIRN_REPLICATION_CORE_TRANSFER_PIECES_H
#define CAIRN_REPLICATION_CORE_TRANSFER_PIECES_H

#include "replication/core/types.h"

#define PIECES_MAX	     ((BODY_BYTES_MAX + PIECE_BYTES - 1) / PIECE_BYTES)
#define PIECES_WINDOW	     32u /* fragments in flight at first */
#define PIECES_WINDOW_MAX    448u
#define PIECES_WINDOW_CLIENT 176u /* four trains; see pieces_for_client */
#define PIECES_OVERTAKEN     8u
#define PIECE_PARTS	     4u
#define PIECE_PART_BYTES     (PIECE_BYTES / PIECE_PARTS)

/* A value up to this size is sent with its message, without waiting for a request. */
#define PUSH_PIECES_MAX 7u
#define PUSH_BYTES_MAX	(PUSH_PIECES_MAX * PIECE_BYTES)

_Static_assert(PIECE_PART_BYTES *PIECE_PARTS == PIECE_BYTES, "parts are equal");

struct pieces {
	uint32_t bytes; /* size of the value */
	uint32_t count, missing;
	uint32_t next; /* first fragment not yet requested */
	uint32_t lost_count;
	uint32_t asked_count;
	uint32_t window, window_max;
	uint32_t rack_window;	  /* the largest window if the round trip is short */
	uint32_t queue_us;	  /* see pieces_adapt */
	uint32_t base_us, rtt_us; /* the shortest and the latest round trip; 0 if unknown */
	bool is_probing;	  /* the next request repeats only the last fragment in flight */
	uint64_t lost[(PIECES_MAX + 63) / 64];
	uint8_t parts[PIECES_MAX]; /* per fragment: bitmap of received parts */
	struct piece_asked {
		uint32_t at_us;
		uint16_t piece;
		uint8_t overtaken;  /* later fragments that have arrived */
		bool is_repeated;   /* so its round trip is ambiguous */
	} asked[PIECES_WINDOW_MAX]; /* in request order */
};

/* Starts the transfer of a value of 1..BODY_BYTES_MAX bytes. */
void pieces_begin(struct pieces *p, uint32_t bytes);

/*
 * Call after pieces_begin to let the window follow the round trip, up to window_max fragments and
 * a queueing delay of queue_ns. If that is 0, the window stays fixed.
 */
void pieces_adapt(struct pieces *p, uint64_t queue_ns, uint32_t window_max);

/* Returns the largest window for a round trip. It is small within a rack, for other messages. */
static inline uint32_t pieces_window_for(uint32_t base_ms)
{
	return min_u32(max_u32(base_ms * 2 * PIECES_WINDOW, PIECES_WINDOW), PIECES_WINDOW_MAX);
}

/*
 * Call after pieces_adapt for a client's read. Its window may grow within a rack too, because the
 * fragments queue at no node. `window` is from pieces_next_window, or 0.
 */
void pieces_for_client(struct pieces *p, uint32_t window);

/* Returns the window with which the next transfer on the path may start. */
uint32_t pieces_next_window(const struct pieces *p);

/* Returns the timeout for the next fragment, which is at least least_ns. */
uint64_t pieces_timeout_ns(const struct pieces *p, uint64_t least_ns);

/* Returns the next request, in which bit i stands for fragment *ret_first + i, or 0 if none. */
uint64_t pieces_request(struct pieces *p, uint32_t *ret_first, uint64_t now_ns);

/* Records a received range. Returns false if it is a duplicate or not a valid part. */
bool pieces_take(struct pieces *p, uint32_t offset, uint32_t bytes, uint64_t now_ns);

/* Returns whether the fragment is complete. */
bool pieces_has(const struct pieces *p, uint32_t piece);

/* Marks all fragments in flight as lost, or probes if the round trip may exceed the timeout. */
void pieces_timeout(struct pieces *p);

static inline uint32_t pieces_of(uint32_t bytes)
{
	return (bytes + PIECE_BYTES - 1) / PIECE_BYTES;
}

/* Returns the length of the given fragment of a value of `bytes`. */
static inline uint32_t piece_length(uint32_t bytes, uint32_t piece)
{
	return min_u32(bytes - piece * PIECE_BYTES, PIECE_BYTES);
}

/* Returns the largest part size that fits in `room` bytes, or 0 if none does. */
static inline uint32_t piece_part_bytes(uint32_t room)
{
	for (uint32_t bytes = PIECE_BYTES; bytes >= PIECE_PART_BYTES; bytes /= 2)
		if (bytes <= room)
			return bytes;
	return 0;
}

#endif
