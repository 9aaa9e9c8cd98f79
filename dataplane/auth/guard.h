/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A worker's authentication state (docs/design/authentication.md). Each channel belongs to one
 * shard and therefore to one worker. The worker sends to a peer on an outbound channel that it
 * initiated. It receives on inbound channels, which also carry its replies to clients.
 *
 * The guard works on UDP payloads and performs no I/O.
 */
#ifndef CAIRN_DATAPLANE_AUTH_GUARD_H
#define CAIRN_DATAPLANE_AUTH_GUARD_H

#include <stdatomic.h>

#include "dataplane/auth/guard_stats.h"
#include "dataplane/auth/handshake.h"
#include "dataplane/port/frame.h"

#define GUARD_CHANNELS_MAX 32768u
#define GUARD_PENDING_MAX  2048u
#define GUARD_FETCH_SETS   2048u
#define GUARD_FETCH_WAYS   4u

struct guard_config {
	const struct cipher *cipher;
	const uint8_t *seed; /* CRYPTO_SECRET_BYTES, random for each worker and process */
	struct guard_stats *stats;
	/*
	 * By client index, or NULL. A request under a client's previous secret stores its
	 * principal << 32 | source address there.
	 */
	_Atomic uint64_t *old_uses;
	uint64_t retry_ns; /* between OFFERs to a peer */
	uint32_t sessions; /* per shard */
	uint16_t shard_count, worker_index, worker_count;
	uint8_t node;
};

struct inbound {
	const struct keyring_identity *identity; /* valid for `keys_version` */
	uint32_t keys_version;
	struct frame_addr address;
	uint16_t shard, principal;
	uint16_t generation; /* of this slot; the upper half of the channel ID */
	bool confirmed;	     /* a sealed frame has arrived, which also verifies the address */
	bool used;	     /* since the eviction clock last passed */
	struct channel channel;
	uint64_t grant;
	uint64_t tail_for; /* counter of the frame that `tail` completes */
	uint8_t tail[FRAME_TAG_BYTES];
};

struct outbound {
	struct initiator initiator;
	uint64_t grant;
};

#define GUARD_SILENT_OFFERS                                                  \
	3u /* after this many unanswered OFFERs, a peer may have no key file \
	    */

struct guard {
	struct guard_config config;
	struct channel_cache cache;
	const struct keyring *keys;
	uint32_t keys_version;
	uint8_t flags; /* CHANNEL_ENCRYPTED or 0 */
	bool outdated; /* the cluster may have newer keys, so only local clients get a response */
	uint8_t fenced_peers;  /* bitmap: they have missed a revision, and may act on a revoked key
				*/
	uint8_t keyless_peers; /* bitmap: they send unsealed frames and accept no handshake */
	struct inbound *inbound;
	uint32_t inbound_count, inbound_max, clock_hand;
	struct outbound *outbound[SHARDS_MAX]; /* by shard, then node; NULL for others' shards */
	uint64_t *owners[SHARDS_MAX];	       /* by shard, then session slot */
	struct crypto_generator generator;
	uint64_t hash_key[2];
	uint32_t pending_next, pending[GUARD_PENDING_MAX]; /* IDs of the newest inbound channels */
	uint64_t fetchable[GUARD_FETCH_SETS][GUARD_FETCH_WAYS];
	struct keyring keyring[2];
};

/* `g` is NULL on a node without a key file. */
static inline bool guard_fences(const struct guard *g, uint8_t peer)
{
	return g && (g->fenced_peers >> peer & 1);
}

/* `mem` must be 8-byte aligned. The guard rejects everything until it has keys. */
uint64_t guard_size(const struct guard_config *config);
struct guard *guard_init(void *mem, const struct guard_config *config);

/*
 * To change keys, fill the keyring that guard_next_keys returns and call guard_switch_keys. This
 * closes every channel whose secret was removed or whose client's rules have changed.
 */
struct keyring *guard_next_keys(struct guard *g);
void guard_switch_keys(struct guard *g);

/* Updates the statistics that are not counters. */
void guard_publish(struct guard *g);

static inline void guard_reject(struct guard *g, enum guard_rejection why, uint32_t ip)
{
	g->config.stats->rejected[why]++;
	g->config.stats->rejected_ip[why] = ip;
}

/* ---- receiving ------------------------------------------------------------------------------- */

enum guard_verdict {
	GUARD_DROP,
	GUARD_MALFORMED, /* not a frame of any known kind; the caller counts and drops it */
	GUARD_RESPOND,	 /* the payload now holds a response, which is no longer than the request */
	GUARD_PLAIN,  /* not sealed; the caller must still refuse anonymous clients if required */
	GUARD_OPENED, /* authentic; a request now has its channel ID in place of the checksum */
};

/* Handles a datagram that arrived on a shard's port. May change its payload and shorten it. */
enum guard_verdict guard_receive(struct guard *g, uint32_t shard, struct frame_info *info);

/*
 * Prefetches what guard_receive will read for any datagram. Call the two functions in this order,
 * with other work in between.
 */
void guard_prefetch_channel(const struct guard *g, const struct frame_info *info);
void guard_prefetch_key(const struct guard *g, const struct frame_info *info);

/* Returns the inbound channel, or NULL if it was evicted or revoked. */
struct inbound *guard_inbound(struct guard *g, uint32_t id);

/* ---- sending to peers ------------------------------------------------------------------------ */

/* Writes an OFFER and returns its length. Call when initiator_due is true for the channel. */
uint32_t guard_offer(struct guard *g, uint16_t shard, uint8_t node, uint8_t *frame,
		     uint64_t now_ns);

/* Returns the channel on which to seal frames, or NULL if there is none. */
struct channel *guard_outbound(struct guard *g, uint16_t shard, uint8_t node);

/*
 * Seals a frame without making it longer, by moving its end into `tail_frame`, which must be sent
 * first. Returns the length of that frame, or 0 if it is not needed. A frame that fits the path
 * unsealed can therefore always be sent. Requires bytes >= CHANNEL_FRAME_MIN.
 */
uint32_t guard_seal_split(struct guard *g, struct channel *ch, uint8_t *frame, uint32_t bytes,
			  uint8_t *tail_frame);

/* ---- isolation of named clients -------------------------------------------------------------- */

/*
 * Returns the client ID that the replicas use. It is the same on all nodes, and a named client
 * cannot choose it, so it cannot read or pre-empt the results of another client's requests.
 */
uint64_t guard_client_id(uint16_t principal, uint64_t chosen);

/* A named client may use only sessions that were opened with its credential. */
void guard_set_owner(struct guard *g, const struct inbound *in, uint64_t session);
bool guard_is_owner(const struct guard *g, const struct inbound *in, uint64_t session);

/*
 * Payload IDs of large values are guessable, so a named client may fetch only those that one of its
 * reads has returned. If the record was evicted, the client repeats the read.
 */
void guard_allow_fetch(struct guard *g, const struct inbound *in, struct op_ts payload);
bool guard_may_fetch(const struct guard *g, const struct inbound *in, struct op_ts payload);

#endif
