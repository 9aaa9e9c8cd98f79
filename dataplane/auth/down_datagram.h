/* SPDX-License-Identifier: Apache-2.0 */
/*
 * down_datagram.h: the format and authentication of a down notice. cairnd sends one when its
 * dataplane has exited (mgmt/cairnd/cluster/down_notice.h), to the peers' daemons or dataplanes.
 */
#ifndef CAIRN_DATAPLANE_AUTH_DOWN_DATAGRAM_H
#define CAIRN_DATAPLANE_AUTH_DOWN_DATAGRAM_H

#include "dataplane/auth/keyring.h"

#define DOWN_NOTICE_MAGIC	 0x5442454e52494143ull
#define DOWN_NOTICE_BYTES	 36u
#define DOWN_NOTICE_SIGNED_BYTES (DOWN_NOTICE_BYTES + KEYRING_SECRETS * CRYPTO_TAG_BYTES)

struct down_notice {
	uint64_t cluster;
	uint32_t disk_id; /* never 0 */
	uint32_t incarnation;
	uint8_t node;
};

/* Returns whether a datagram has the length and the magic number of a signed notice. */
static inline bool down_notice_is_signed(const uint8_t *data, size_t bytes)
{
	return bytes == DOWN_NOTICE_SIGNED_BYTES && load_u64(data) == DOWN_NOTICE_MAGIC;
}

void down_notice_encode(uint8_t out[DOWN_NOTICE_BYTES], const struct down_notice *o);

/* Accepts any bytes. Returns false, and leaves *ret_notice unchanged, if they are not a notice. */
bool down_notice_decode(const uint8_t *data, size_t bytes, struct down_notice *ret_notice);

/*
 * down_notice_sign appends a MAC for each of the nodes' secrets to an encoded notice.
 * down_notice_is_authentic returns whether the keys allow a datagram, which then starts with a
 * notice. A replay is harmless, because the incarnation that it names has ended for good.
 */
void down_notice_sign(uint8_t data[DOWN_NOTICE_SIGNED_BYTES], const struct keyring *keys);
bool down_notice_is_authentic(const uint8_t *data, size_t bytes, const struct keyring *keys);

/*
 * The same for a notice to a data port, which may come from any address. Its MACs also cover the
 * instance ID of the process, because a clone of the cluster has the same keys and disk IDs, and
 * may reach the same incarnations.
 */
void down_notice_sign_direct(uint8_t data[DOWN_NOTICE_SIGNED_BYTES], uint32_t instance_id,
			     const struct keyring *keys);
bool down_notice_is_authentic_direct(const uint8_t data[DOWN_NOTICE_SIGNED_BYTES],
				     uint32_t instance_id, const struct keyring *keys);

#endif
