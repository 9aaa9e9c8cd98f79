/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/rx/unbundle.h"

#define KIND_MASK 0x7fu /* without the bit that marks a sealed frame */

/* A quick test. A frame that fails it may still be an ordinary one, such as a ping. */
static inline bool is_ordinary(const struct netdev_buf *buf)
{
	return buf->bytes >= FRAME_BYTES_MIN && buf->bytes <= NETDEV_FRAME_MAX &&
	       load_u16(buf->data + FRAME_HEADERS_BYTES) == WIRE_MAGIC;
}

/* Returns false for a datagram that must be dropped. Otherwise, sets its ports in *info. */
static bool readdress(struct base *base, struct frame_info *info)
{
	if (!bundle_may_contain(info->payload, info->payload_bytes)) {
		base->count.drop_wire[WIRE_BAD_MAGIC]++;
		return false;
	}
	uint16_t shard = load_u16(info->payload + BUNDLE_SHARD_AT);

	if (!base->replica[shard]) {
		base->count.drop_shard++;
		return false;
	}
	info->target.port = (uint16_t)(base->config.port_base + shard);
	if ((info->payload[WIRE_KIND_AT] & KIND_MASK) != WIRE_REQUEST)
		info->source.port = info->target.port;
	return true;
}

/* Takes the next datagram of the current bundle. Returns the number of frames: 0 or 1. */
static uint32_t extract(struct unbundle *u, struct base *base, struct netdev_buf *ret_buf)
{
	struct frame_info info = u->rest;

	info.payload_bytes = bundle_split(info.payload, &u->rest.payload_bytes);
	u->rest.payload += info.payload_bytes;
	bool valid = readdress(base, &info);

	if (u->rest.payload_bytes == 0) { /* the last datagram reuses the bundle's buffer */
		*ret_buf = u->input[u->next++];
		if (!valid)
			netdev_free(base->net, ret_buf, 1);
	} else if (valid && !netdev_alloc(base->net, ret_buf)) {
		base->count.drop_no_buffer++;
		valid = false;
	}
	if (!valid)
		return 0;
	memmove(ret_buf->data + FRAME_HEADERS_BYTES, info.payload, info.payload_bytes);
	ret_buf->bytes =
		frame_udp_finish(ret_buf->data, info.payload_bytes, &info.source, &info.target);
	return 1;
}

/* Starts on the next frame. Returns the number of frames that it passes on unchanged: 0 or 1. */
static uint32_t open_frame(struct unbundle *u, struct tx *tx, struct netdev_buf *ret_buf)
{
	struct netdev_buf *buf = &u->input[u->next];
	struct base *base = tx->base;
	struct frame_info info;
	bool parsed = !is_ordinary(buf) &&
		      frame_parse(buf->data, buf->bytes, &base->self, &info) == FRAME_UDP;
	bool is_bundle = parsed && bundle_marked_bytes(info.payload, info.payload_bytes) != 0;

	if (is_bundle && bundler_admits(tx, &info)) {
		u->rest = info;
		return 0;
	}
	u->next++;
	if (is_bundle) {
		base->count.drop_unknown_peer++;
	} else if (parsed && bundle_is_control(info.payload, info.payload_bytes)) {
		bundler_receive(tx, &info);
	} else if (buf->bytes > NETDEV_FRAME_MAX) {
		base->count.drop_wire[WIRE_BAD_LENGTH] += parsed;
	} else {
		*ret_buf = *buf;
		return 1;
	}
	netdev_free(base->net, buf, 1);
	return 0;
}

static __attribute__((noinline)) uint32_t unpack(struct unbundle *u, struct tx *tx,
						 struct netdev_buf *bufs, uint32_t count)
{
	while (unbundle_is_pending(u) && count < NETDEV_BURST)
		count += u->rest.payload_bytes != 0 ? extract(u, tx->base, &bufs[count])
						    : open_frame(u, tx, &bufs[count]);
	return count;
}

uint32_t unbundle_receive(struct unbundle *u, struct tx *tx, struct netdev_buf *bufs)
{
	if (unbundle_is_pending(u)) {
		(void)netdev_receive(tx->base->net, bufs, 0); /* hands off other workers' frames */
		return unpack(u, tx, bufs, 0);
	}
	uint32_t count = netdev_receive(tx->base->net, bufs, NETDEV_BURST);

	for (uint32_t i = 0; i < count; i++) {
		if (is_ordinary(&bufs[i]))
			continue;
		u->next = 0;
		u->count = count - i;
		memcpy(u->input, bufs + i, u->count * sizeof(bufs[0]));
		return unpack(u, tx, bufs, i);
	}
	return count;
}
