/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/auth/down_datagram.h"

#include "replication/core/crc.h"
#include "replication/core/types.h"

#define DOWN_NOTICE_FORMAT 1u

/* Offsets of the fields, which are little-endian. */
enum {
	AT_MAGIC = 0,	     /* u64 */
	AT_FORMAT = 8,	     /* u16 */
	AT_BYTES = 10,	     /* u16: the length without the MACs */
	AT_NODE = 12,	     /* u32 */
	AT_CLUSTER = 16,     /* u64 */
	AT_DISK_ID = 24,     /* u32 */
	AT_INCARNATION = 28, /* u32 */
	AT_CHECKSUM = 32,    /* u32, CRC-32C of the preceding bytes */
};

_Static_assert(AT_CHECKSUM + 4 == DOWN_NOTICE_BYTES, "the checksum ends the message");

void down_notice_encode(uint8_t out[DOWN_NOTICE_BYTES], const struct down_notice *o)
{
	store_u64(out + AT_MAGIC, DOWN_NOTICE_MAGIC);
	store_u16(out + AT_FORMAT, DOWN_NOTICE_FORMAT);
	store_u16(out + AT_BYTES, DOWN_NOTICE_BYTES);
	store_u32(out + AT_NODE, o->node);
	store_u64(out + AT_CLUSTER, o->cluster);
	store_u32(out + AT_DISK_ID, o->disk_id);
	store_u32(out + AT_INCARNATION, o->incarnation);
	store_u32(out + AT_CHECKSUM, crc32c(out, AT_CHECKSUM));
}

static bool has_known_header(const uint8_t data[DOWN_NOTICE_BYTES])
{
	return load_u64(data + AT_MAGIC) == DOWN_NOTICE_MAGIC &&
	       load_u16(data + AT_FORMAT) == DOWN_NOTICE_FORMAT &&
	       load_u16(data + AT_BYTES) == DOWN_NOTICE_BYTES;
}

static bool has_valid_checksum(const uint8_t data[DOWN_NOTICE_BYTES])
{
	return load_u32(data + AT_CHECKSUM) == crc32c(data, AT_CHECKSUM);
}

bool down_notice_decode(const uint8_t *data, size_t bytes, struct down_notice *ret_notice)
{
	if (bytes != DOWN_NOTICE_BYTES || !has_known_header(data) || !has_valid_checksum(data))
		return false;
	struct down_notice o = {
		.cluster = load_u64(data + AT_CLUSTER),
		.disk_id = load_u32(data + AT_DISK_ID),
		.incarnation = load_u32(data + AT_INCARNATION),
	};
	const uint32_t node = load_u32(data + AT_NODE);
	const bool names_disk = node < NODES_MAX && o.disk_id != 0;
	const bool names_incarnation = o.incarnation != 0 && o.incarnation <= INCARNATION_MAX;

	if (!names_disk || !names_incarnation)
		return false;
	o.node = (uint8_t)node;
	*ret_notice = o;
	return true;
}

/* Fills in the MACs of `data`, one for each secret, over the first `bytes` of `message`. */
static void add_macs(uint8_t data[DOWN_NOTICE_SIGNED_BYTES], const uint8_t *message, size_t bytes,
		     const struct keyring *keys)
{
	const struct credential *c = &keys->node.credential;

	for (size_t i = 0; i < KEYRING_SECRETS; i++)
		crypto_derive(c->secret[i % c->secret_count], "cairn down notice", message, bytes,
			      data + DOWN_NOTICE_BYTES + i * CRYPTO_TAG_BYTES, CRYPTO_TAG_BYTES);
}

static bool share_mac(const uint8_t a[DOWN_NOTICE_SIGNED_BYTES],
		      const uint8_t b[DOWN_NOTICE_SIGNED_BYTES])
{
	for (size_t i = DOWN_NOTICE_BYTES; i < DOWN_NOTICE_SIGNED_BYTES; i += CRYPTO_TAG_BYTES)
		for (size_t j = DOWN_NOTICE_BYTES; j < DOWN_NOTICE_SIGNED_BYTES;
		     j += CRYPTO_TAG_BYTES)
			if (crypto_tags_equal(a + i, b + j))
				return true;
	return false;
}

void down_notice_sign(uint8_t data[DOWN_NOTICE_SIGNED_BYTES], const struct keyring *keys)
{
	add_macs(data, data, DOWN_NOTICE_BYTES, keys);
}

bool down_notice_is_authentic(const uint8_t *data, size_t bytes, const struct keyring *keys)
{
	uint8_t expected[DOWN_NOTICE_SIGNED_BYTES];

	if (bytes != sizeof(expected))
		return bytes == DOWN_NOTICE_BYTES && !keys->nodes_required;
	down_notice_sign(memcpy(expected, data, DOWN_NOTICE_BYTES), keys);
	return share_mac(expected, data);
}

void down_notice_sign_direct(uint8_t data[DOWN_NOTICE_SIGNED_BYTES], uint32_t instance_id,
			     const struct keyring *keys)
{
	uint8_t message[DOWN_NOTICE_BYTES + sizeof(instance_id)];

	memcpy(message, data, DOWN_NOTICE_BYTES);
	store_u32(message + DOWN_NOTICE_BYTES, instance_id);
	add_macs(data, message, sizeof(message), keys);
}

bool down_notice_is_authentic_direct(const uint8_t data[DOWN_NOTICE_SIGNED_BYTES],
				     uint32_t instance_id, const struct keyring *keys)
{
	uint8_t expected[DOWN_NOTICE_SIGNED_BYTES];

	down_notice_sign_direct(memcpy(expected, data, DOWN_NOTICE_BYTES), instance_id, keys);
	return share_mac(expected, data);
}
