/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The messages of verification, and the interfaces between verify.c (scheduling and results),
 * pass.c (the driver) and serve.c (responses). All messages have the type WIRE_VERIFY, and their
 * `prior` field holds an enum verify_kind. A response echoes the ID of its request. A replica that
 * cannot be compared at present does not respond.
 */
#ifndef CAIRN_DATAPLANE_VERIFY_VERIFY_PRIV_H
#define CAIRN_DATAPLANE_VERIFY_VERIFY_PRIV_H

#include "dataplane/verify/verify.h"
#include "replication/replica_inspect.h"

/* The names are those of struct wire_verify. */
enum verify_kind {
	/* stamp, suspects (a bitmap); id: differing keys */
	KIND_RESULT = 1,
	/* pass, cursor; value: u16 payload bytes that the paths carry */
	KIND_LIST = 2,
	/* Response to LIST. cursor: the next one, or STORE_END; value: keys */
	KIND_KEYS = 3,
	/* pass, or 0; follow_id: under which to follow the first key; value: keys */
	KIND_SAMPLE = 4,
	/*
	 * Response to SAMPLE. applied (an index); value: u64 highest pass number, u64 index from
	 * which the first key is followed, its pick, and a sample for each key.
	 */
	KIND_SAMPLES = 5,
};

#define SAMPLE_BYTES	   21u /* u64 version, u64 hash, u32 writer, u8 flags */
#define SAMPLES_HEAD_BYTES (16u + SAMPLE_BYTES)
#define HASHED_BYTES_MAX   65536u /* for one message; the last value may exceed it */
#define PASS_NUMBER_MAX	   (1ull << 56)

_Static_assert(SAMPLES_HEAD_BYTES + VERIFY_BATCH_MAX * SAMPLE_BYTES <= VALUE_BYTES_MAX, "it fits");

static inline uint8_t verify_bit(uint8_t node)
{
	return (uint8_t)(1u << node);
}

/* ---- serve.c --------------------------------------------------------------------------------- */

/* Returns the number of keys in an encoded list, or -1 if it is malformed or too long. */
int serve_count_keys(const uint8_t *data, uint32_t bytes);

/* Returns the entry of the encoded key at `item`, or NULL. */
struct entry *serve_find(struct verify *v, const uint8_t *item);

/* Returns false for a sample that no replica would send. */
bool serve_decode_sample(const uint8_t *in, struct key_sample *ret_sample);

struct serve_response {
	struct wire_message message;
	uint64_t hashed; /* bytes */
	uint8_t value[VALUE_BYTES_MAX];
};

/* Handles a LIST or SAMPLE of `node`, which may be this node. Returns false without a response. */
bool serve_request(struct verify *v, uint16_t shard, uint8_t node, const struct wire_message *m,
		   struct serve_response *ret);

/* ---- pass.c ---------------------------------------------------------------------------------- */

/* Returns the nodes that can currently take part in a pass. */
uint8_t pass_candidates(const struct verify *v, uint16_t shard);

/* Replaces the current pass, if there is one. */
void pass_start(struct verify *v, uint16_t shard, bool requested);
void pass_stop(struct verify *v);

/* Keeps the participants that receive no requests for a while from starting their own pass. */
void pass_send_heartbeat(struct verify *v);

void pass_on_response(struct verify *v, const struct wire_header *h, const struct wire_message *m);

/* ---- verify.c -------------------------------------------------------------------------------- */

enum pass_end {
	PASS_FINISHED,
	PASS_REFUSED,	  /* too few replicas can take part */
	PASS_INTERRUPTED, /* a replica has restarted, left or stopped responding */
};

/* Called by the driver for a differing key, which is encoded at `item`, and at the end. */
void verify_on_difference(struct verify *v, const uint8_t *item, const struct judge_key *key);
void verify_on_end(struct verify *v, enum pass_end end);

#endif
