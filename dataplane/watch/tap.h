/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tap.h: a capture of what a worker receives, sends and logs, for `cairnctl top` and `trace`: a
 * ring in a file, which the worker writes (base/tapping.c) while cairnd wants it. All decoding is
 * the reader's work. The worker never waits: when the ring is full it leaves out everything until
 * it is empty again, so what is there has few gaps, and each is marked. A reader that dies thus
 * ends it.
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
	TAP_CLIENTS, /* their frames, and the answers */
	TAP_ALL,     /* frames of shards, too, and the log */
};

enum tap_kind {
	TAP_CAME,      /* data: a UDP payload, not checked; ip, port: from where */
	TAP_LEFT,      /* likewise; to where */
	TAP_LOGGED,    /* value: sequence of an update's record; data: struct tap_update, its key */
	TAP_SUBMITTED, /* value: the write of all records up to it has begun */
	TAP_DURABLE,   /* value: they are on the disk */
	TAP_GAP,       /* something was left out before this */
};

struct tap_record {
	uint64_t at_ns; /* CLOCK_MONOTONIC */
	uint64_t value;
	uint32_t ip;
	uint16_t port;
	uint16_t bytes : 12; /* of the data behind it */
	uint16_t kind : 4;
};

struct tap_update {
	struct request_id request_id;
	uint64_t index; /* engine raft: of its entry; 0 */
	uint64_t shard;
};

/* Positions are bytes, and run free. A record that begins near the end goes on beyond it. */
struct tap_ring {
	/* The worker's. Of the frames that clients sent, so many are in the ring; so many not. */
	_Alignas(THREAD_LINE_BYTES) _Atomic uint64_t head;
	_Atomic uint64_t taken, missed;
	_Atomic bool full; /* it leaves out everything */
	/* The reader's. It gives `data` its memory before it wants anything. */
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

/* tap_put: the worker adds a record, with r->bytes of data. false: it is left out. */
bool tap_put(struct tap_ring *ring, const struct tap_record *r, const void *data);

/*
 * tap_first: the oldest record, whose data follow it; NULL: there is none. It stays the reader's
 * until tap_drop. tap_clear: drops all.
 */
const struct tap_record *tap_first(const struct tap_ring *ring);
void tap_drop(struct tap_ring *ring, const struct tap_record *first);
void tap_clear(struct tap_ring *ring);

#endif
