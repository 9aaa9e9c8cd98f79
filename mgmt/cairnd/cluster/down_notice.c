/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/cluster/down_notice.h"

#include "replication/core/crc.h"

#define DOWN_NOTICE_MAGIC  0x5442454e52494143ull
#define DOWN_NOTICE_FORMAT 1u

/* Little-endian, as on the wire of the dataplane. */
enum {
	AT_MAGIC = 0,	     /* u64 */
	AT_FORMAT = 8,	     /* u16 */
	AT_BYTES = 10,	     /* u16, of the whole */
	AT_NODE = 12,	     /* u32 */
	AT_CLUSTER = 16,     /* u64 */
	AT_DISK_ID = 24,     /* u32 */
	AT_INCARNATION = 28, /* u32 */
	AT_CHECKSUM = 32,    /* u32, CRC-32C of all before it */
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

bool down_notice_decode(const uint8_t *data, size_t bytes, struct down_notice *ret_notice)
{
	if (bytes != DOWN_NOTICE_BYTES || load_u64(data + AT_MAGIC) != DOWN_NOTICE_MAGIC ||
	    load_u16(data + AT_FORMAT) != DOWN_NOTICE_FORMAT ||
	    load_u16(data + AT_BYTES) != DOWN_NOTICE_BYTES ||
	    load_u32(data + AT_CHECKSUM) != crc32c(data, AT_CHECKSUM))
		return false;
	struct down_notice o = {
		.cluster = load_u64(data + AT_CLUSTER),
		.disk_id = load_u32(data + AT_DISK_ID),
		.incarnation = load_u32(data + AT_INCARNATION),
	};
	uint32_t node = load_u32(data + AT_NODE);
	if (node >= NODES_MAX || o.disk_id == 0 || o.incarnation == 0 ||
	    o.incarnation > INCARNATION_MAX)
		return false;
	o.node = (uint8_t)node;
	*ret_notice = o;
	return true;
}

void down_notice_sign(uint8_t data[DOWN_NOTICE_SIGNED_BYTES], const struct keyring *keys)
{
	const struct credential *c = &keys->node.credential;

	for (size_t i = 0; i < KEYRING_SECRETS; i++)
		crypto_derive(c->secret[i % c->secret_count], "cairn down notice", data,
			      DOWN_NOTICE_BYTES, data + DOWN_NOTICE_BYTES + i * CRYPTO_TAG_BYTES,
			      CRYPTO_TAG_BYTES);
}

bool down_notice_is_authentic(const uint8_t *data, size_t bytes, const struct keyring *keys)
{
	uint8_t expected[DOWN_NOTICE_SIGNED_BYTES];

	if (bytes != sizeof(expected))
		return bytes == DOWN_NOTICE_BYTES && !keys->nodes_required;
	down_notice_sign(memcpy(expected, data, DOWN_NOTICE_BYTES), keys);
	for (size_t i = DOWN_NOTICE_BYTES; i < bytes; i += CRYPTO_TAG_BYTES)
		for (size_t j = DOWN_NOTICE_BYTES; j < bytes; j += CRYPTO_TAG_BYTES)
			if (crypto_tags_equal(expected + i, data + j))
				return true;
	return false;
}

bool down_notice_make(const struct config *c, const struct control_status *status,
		      struct down_notice *ret_notice)
{
	/* Nobody promised anything to one that only asked; another process may have its name. */
	if (status->self != LIFE_KNOWN)
		return false;
	if (status->node != c->node_id || status->state.revision == 0 || status->disk_id == 0 ||
	    status->incarnation == 0 || status->state.node[status->node].disk_id != status->disk_id)
		return false;
	*ret_notice = (struct down_notice) {
		.cluster = c->cluster_id,
		.disk_id = status->disk_id,
		.incarnation = status->incarnation,
		.node = status->node,
	};
	return true;
}

/* speaks_for: only a node's own cairnd can have seen its dataplane end. */
static bool speaks_for(const struct config *c, const struct config_endpoint *source, uint8_t node)
{
	for (uint32_t i = 0; i < c->peer_count; i++) {
		const struct config_peer *peer = &c->peer[i];

		if (peer->id == node && peer->control.port != 0)
			return config_endpoint_equal(&peer->control, source);
	}
	return false;
}

enum down_notice_verdict down_notice_judge(const struct config *c,
					   const struct control_status *status,
					   const struct config_endpoint *source,
					   const struct down_notice *o)
{
	if (o->node >= NODES_MAX || o->cluster != c->cluster_id || o->node == c->node_id ||
	    !speaks_for(c, source, o->node))
		return DOWN_NOTICE_FOREIGN;
	const struct membership_node *node = &status->state.node[o->node];
	if (status->state.revision == 0 || node->want == WANT_NONE || node->disk_id != o->disk_id)
		return DOWN_NOTICE_STRANGER;
	/* A life nobody has heard of is not known to have begun: believed, it could not begin. */
	if (o->incarnation != node->incarnation &&
	    o->incarnation != status->peer[o->node].incarnation)
		return DOWN_NOTICE_STALE;
	return DOWN_NOTICE_TAKEN;
}
