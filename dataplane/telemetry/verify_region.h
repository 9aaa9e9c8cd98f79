/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The results of replica verification (docs/design/verification.md), in a file that the workers
 * and cairnd map. Each worker writes its own slot, and cairnd writes only `requested`.
 */
#ifndef CAIRN_DATAPLANE_TELEMETRY_VERIFY_REGION_H
#define CAIRN_DATAPLANE_TELEMETRY_VERIFY_REGION_H

#include "dataplane/telemetry/seqlock.h"
#include "replication/core/types.h"

#define VERIFY_MAGIC	  0x315246564e524143ull
#define VERIFY_LISTED_MAX 100u /* differing keys that one worker lists */

#define SAMPLE_EXISTS  0x01u /* without it, the key is absent and the other fields are zero */
#define SAMPLE_SETTLED 0x02u /* Hermes: the key is Valid. Raft: the version is applied. */
#define SAMPLE_DAMAGED 0x04u /* a large value's payload is missing or fails its checksum */
#define SAMPLE_UNKNOWN 0x08u /* the node did not read the whole value this time */
#define SAMPLE_FLAGS   0x0fu

/* What one replica holds for a key. */
struct key_sample {
	uint64_t version;
	uint64_t hash; /* of the value, its TTL and its lock, including a large value's payload */
	uint32_t writer;
	uint8_t flags;
};

struct verify_difference {
	struct key_sample sample[NODES_MAX];
	uint16_t shard, key_bytes;
	uint8_t nodes;	  /* bitmap of the nodes that were compared */
	uint8_t suspects; /* bitmap of the minority, or `nodes` if there is no majority */
	uint8_t key[KEY_BYTES_MAX];
};

/* What a worker knows about its shards, from the passes of any node. */
struct verify_status {
	uint64_t verified_ns; /* oldest of the shards' last complete passes, or the start */
	uint64_t differing;   /* keys */
	uint64_t passes;      /* complete passes since the start, summed over shards */
	uint64_t keys;	      /* compared by this worker's own passes since the start */
	uint8_t suspects;     /* bitmap of nodes; the alarm stands while it is not 0 */
};

/* The outcome of a requested run, which is one pass over each of the worker's shards. */
struct verify_run {
	uint64_t differing;
	uint64_t undecided;  /* keys whose comparison timed out */
	uint32_t unfinished; /* shards whose pass could not start or was interrupted */
	uint32_t listed;
	uint8_t omitted; /* bitmap of the node IDs that did not take part in every pass */
	uint8_t unused;	 /* keeps the layout of the file */
	uint8_t suspects;
	struct verify_difference difference[VERIFY_LISTED_MAX];
};

struct verify_slot {
	/* cairnd increments it to request a run, and only while `completed` has the same value. */
	_Alignas(THREAD_LINE_BYTES) _Atomic uint32_t requested;

	_Alignas(THREAD_LINE_BYTES) _Atomic uint32_t status_seq;
	_Atomic uint64_t status[SEQLOCK_WORDS(struct verify_status)];
	_Atomic uint64_t run_keys;  /* compared so far in the latest run */
	_Atomic uint32_t completed; /* while it equals `requested`, `run` may be read */
	struct verify_run run;
};

struct verify_region {
	uint64_t magic;
	int32_t pid; /* of the dataplane */
	uint32_t worker_count;
	struct verify_slot worker[];
};

static inline size_t verify_region_bytes(uint32_t worker_count)
{
	return sizeof(struct verify_region) + worker_count * sizeof(struct verify_slot);
}

#endif
