/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The last stage of the transmit path on a node with a key file.
 *
 * Inside the worker, an authenticated client's MAC address is replaced by a handle for its channel.
 * A reply therefore uses the channel of its request, whichever client has that IP address by then.
 * A handle looks like a multicast address, which frame_parse rejects as a source.
 */
#ifndef CAIRN_DATAPLANE_TX_SEAL_H
#define CAIRN_DATAPLANE_TX_SEAL_H

#include "dataplane/tx/tx.h"

static inline void seal_make_handle(uint8_t mac[6], uint32_t channel)
{
	store_u16(mac, 1);
	store_u32(mac + 2, channel);
}

static inline bool seal_is_handle(const uint8_t mac[6])
{
	return mac[0] & 1;
}

/* seal_size returns the guard's memory, which is 0 without keys. Call seal_init after tx_init. */
uint64_t seal_size(const struct worker_config *config, const struct superblock *sb);
void seal_init(struct tx *tx, void *mem);

/* Returns the credential of the client that a reply goes to, or NULL if it has none. */
const struct credential *seal_credential(struct tx *tx, const struct action *reply);

/* The remaining functions require base.guard. This one adopts new keys and starts handshakes. */
void seal_housekeep(struct tx *tx);

/* Adopts new keys, and sets guard.outdated. Call before opening a burst of frames. */
void seal_refresh(struct tx *tx);

/* Gives each frame in tx->out its tag or checksum, and sends it. */
void seal_send(struct tx *tx);

/* Lets a named client fetch the large value, if any, that this reply with metadata refers to. */
void seal_allow_fetch(struct tx *tx, const struct action *reply);

/* Records the owner of the session that tx->opening requested, and restores its client ID. */
void seal_opened(struct tx *tx, struct wire_message *opened);

#endif
