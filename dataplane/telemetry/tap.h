/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Captures what a worker receives, sends and logs, for `cairnctl top` and `cairnctl trace`. While
 * cairnd has enabled the tap, the worker writes to a ring in a shared file (base/tapping.c). The
 * reader does all decoding.
 *
 * The worker never waits. When the ring is full, it drops all records until the ring is empty
 * again, so gaps are few and each is marked. This also ends the capture if the reader dies.
 */
#ifndef CAIRN_DATAPLANE_WATCH_TAP_H
#define CAIRN_DATAPLANE_WATCH_TAP_H

#include <stdatomic.h>

#include "replication/core/types.h"

#define TAP_MAGIC      0x315041544e524143ull
#define TAP_RING_BYTES (4u << 20) /* a power of two */
#define TAP_DATA_MAX   FRAME_PAYLOAD_MAX

enum tap_want {
	TAP_NOTHING,
	TAP_CLIENTS, /* client requests and replies */
	TAP_ALL,     /* also replication frames and log events */
};

enum tap_kind {
	TAP_RX,	       /* data: unvalidated UDP payload; ip, port: source */
	TAP_TX,	       /* data: UDP payload; ip, port: destination */
	TAP_LOGGED,    /* value: an update's log sequence; data: struct tap_update, then the key */
	TAP_SUBMITTED, /* value: last sequence submitted to the disk */
	TAP_DURABLE,   /* value: last durable sequence */
	TAP_GAP,       /* records were dropped before this one */
	TAP_NAME,      /* data: the name of client.user; precedes that user's requests in a burst */
};

#define TAP_ANONYMOUS 0u
#define TAP_LOCAL     0xffffu /* the node's local credential */

/* The owner of a frame's session, or zeros. */
struct tap_client {
	uint16_t user; /* one of the above, or the principal of a named client */
	uint8_t role;  /* enum wire_role */
};

struct tap_record {
	uint64_t at_ns; /* CLOCK_MONOTONIC */
	union {
		uint64_t value;
		struct tap_client client; /* TAP_RX, TAP_TX and TAP_NAME */
	};
	uint32_t ip;
	uint16_t port;
	uint16_t bytes : 12; /* length of the data that follows */
	uint16_t kind : 4;
};

struct tap_update {
	struct request_id request_id;
	uint64_t index; /* Raft log index; 0 with the Hermes engine */
	uint64_t shard;
};

/* Positions are free-running byte counts. A record near the end overhangs instead of wrapping. */
struct tap_ring {
	/* Written by the worker. `taken` and `missed` count captured and dropped client frames. */
	_Alignas(THREAD_LINE_BYTES) _Atomic uint64_t head;
	_Atomic uint64_t taken, missed;
	_Atomic bool full; /* records are being dropped */
	/* Written by the reader, which allocates the pages of `data` before enabling the tap. */
	_Alignas(THREAD_LINE_BYTES) _Atomic uint64_t tail;
	_Alignas(THREAD_LINE_BYTES) _Atomic uint32_t want; /* enum tap_want */
	_Alignas(THREAD_LINE_BYTES)
		uint8_t data[TAP_RING_BYTES + sizeof(struct tap_record) + TAP_DATA_MAX];
};

struct tap_region {
	uint64_t magic;
	int32_t pid; /* of the dataplane */
	uint32_t worker_count;
	struct tap_ring ring[];
};

static inline size_t tap_region_bytes(uint32_t worker_count)
{
	return sizeof(struct tap_region) + worker_count * sizeof(struct tap_ring);
}

/* Appends a record with r->bytes of data. Returns false if it was dropped. */
bool tap_put(struct tap_ring *ring, const struct tap_record *r, const void *data);

/*
 * tap_first returns the oldest record, followed by its data, or NULL. The record stays valid until
 * tap_drop. tap_clear drops all records.
 */
const struct tap_record *tap_first(const struct tap_ring *ring);
void tap_drop(struct tap_ring *ring, const struct tap_record *first);
void tap_clear(struct tap_ring *ring);

#endif
