/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/jumbo.h"

/* The first four payload bytes. Byte 3 is zero, which is not a valid frame kind. */
#define TAG_BUNDLE 0x00014a43u
#define TAG_PROBE  0x00024a43u
#define TAG_ACK	   0x00034a43u
#define TAG_BYTES  4u

#define LENGTH_BYTES 2u /* before each datagram in a bundle */
#define PROBE_SIZE   4u /* u32: index of the size */
#define PROBE_TOKEN  8u /* u64 */
#define ACK_BYTES    16u
#define IP_UDP_BYTES 28u

/* A frame of the current burst to which more datagrams may be appended. */
struct open_frame {
	struct netdev_buf *buf;
	struct frame_info info;
	bool bundled;
};

static uint32_t size_bytes(uint32_t size)
{
	return TAG_BYTES + (size + 2) * (LENGTH_BYTES + FRAME_PAYLOAD_MAX);
}

/* Only nodes send from a shard's port to the same port. */
static bool is_between_nodes(const struct jumbo *j, const struct netdev_buf *buf,
			     struct frame_info *ret_info)
{
	return frame_is_udp(buf->data, buf->bytes, ret_info) &&
	       ret_info->source.port == ret_info->target.port &&
	       (uint16_t)(ret_info->target.port - j->port_base) < SHARDS_MAX;
}

/* Returns the path to the peer or, if there is none, the least recently probed path. */
static struct jumbo_path *path_slot(struct jumbo *j, const struct frame_addr *peer)
{
	struct jumbo_path *paths = j->path[(uint16_t)(peer->port - j->port_base)], *oldest = paths;

	for (uint32_t i = 0; i < NODES_MAX; i++) {
		if (paths[i].ip == peer->ip)
			return &paths[i];
		if (paths[i].probed_ns < oldest->probed_ns)
			oldest = &paths[i];
	}
	return oldest;
}

/* Queues a probe or an acknowledgement. Returns its zeroed payload, or NULL. */
static uint8_t *control_add(struct jumbo *j, const struct frame_addr *from,
			    const struct frame_addr *to, uint32_t bytes)
{
	struct netdev_buf *buf = &j->control[j->control_count];

	if (j->control_count == NETDEV_BURST || !netdev_alloc(j->dev, buf))
		return NULL;
	j->control_count++;
	buf->bytes = frame_udp_finish(buf->data, bytes, from, to);
	return memset(buf->data + FRAME_HEADERS_BYTES, 0, bytes);
}

/* Probes `size` and all larger sizes. */
static void probe(struct jumbo *j, const struct frame_info *info, uint32_t size)
{
	for (; size < JUMBO_SIZES && size_bytes(size) + IP_UDP_BYTES <= j->mtu; size++) {
		uint8_t *payload = control_add(j, &info->source, &info->target, size_bytes(size));

		if (!payload)
			return;
		store_u32(payload, TAG_PROBE);
		store_u32(payload + PROBE_SIZE, size);
		store_u64(payload + PROBE_TOKEN, j->now_ns);
	}
}

/* Returns the largest confirmed payload size on the frame's path, or 0. Probes the path if due. */
static uint32_t confirmed_bytes(struct jumbo *j, const struct frame_info *info)
{
	struct jumbo_path *path = path_slot(j, &info->target);
	uint32_t size = JUMBO_SIZES - 1;

	if (path->ip != info->target.ip)
		*path = (struct jumbo_path) { .ip = info->target.ip };
	while (size > 0 && path->valid_ns[size] <= j->now_ns)
		size--;
	if (j->now_ns - path->probed_ns >= JUMBO_PROBE_NS) {
		path->probed_ns = j->now_ns;
		probe(j, info, size);
	}
	return path->valid_ns[size] > j->now_ns ? size_bytes(size) : 0;
}

/* Returns false if the datagram must travel in a frame of its own. */
static bool append(struct jumbo *j, struct open_frame *f, const struct frame_info *next)
{
	uint8_t *payload = f->info.payload;
	uint32_t used = f->info.payload_bytes + (f->bundled ? 0 : TAG_BYTES + LENGTH_BYTES);
	uint32_t total = used + LENGTH_BYTES + next->payload_bytes;

	if (min_u32(f->info.payload_bytes, next->payload_bytes) < JUMBO_DATAGRAM_MIN ||
	    total > confirmed_bytes(j, next))
		return false;
	if (!f->bundled) {
		memmove(payload + TAG_BYTES + LENGTH_BYTES, payload, f->info.payload_bytes);
		store_u32(payload, TAG_BUNDLE);
		store_u16(payload + TAG_BYTES, (uint16_t)f->info.payload_bytes);
		f->bundled = true;
	}
	store_u16(payload + used, (uint16_t)next->payload_bytes);
	memcpy(payload + used + LENGTH_BYTES, next->payload, next->payload_bytes);
	f->info.payload_bytes = total;
	f->buf->bytes = frame_udp_finish(f->buf->data, total, &next->source, &next->target);
	return true;
}

uint32_t jumbo_pack(struct jumbo *j, struct netdev_buf *bufs, uint32_t count)
{
	struct open_frame open[NETDEV_BURST]; /* the latest frame of each path */
	uint32_t open_count = 0, kept = 0;

	for (uint32_t i = 0; i < count; i++) {
		struct frame_info info;
		uint32_t at = 0;

		if (!is_between_nodes(j, &bufs[i], &info)) {
			bufs[kept++] = bufs[i];
			continue;
		}
		while (at < open_count &&
		       memcmp(&open[at].info.target, &info.target, sizeof(info.target)) != 0)
			at++;
		if (at < open_count && append(j, &open[at], &info)) {
			netdev_free(j->dev, &bufs[i], 1);
			continue;
		}
		open_count += at == open_count;
		bufs[kept] = bufs[i];
		open[at] = (struct open_frame) { &bufs[kept++], info, false };
	}
	return kept;
}

static void on_probe(struct jumbo *j, const struct frame_info *info)
{
	uint32_t size = load_u32(info->payload + PROBE_SIZE);
	uint8_t *ack;

	if (size >= JUMBO_SIZES || info->payload_bytes != size_bytes(size))
		return;
	ack = control_add(j, &info->target, &info->source, ACK_BYTES);
	if (!ack)
		return;
	memcpy(ack, info->payload, ACK_BYTES);
	store_u32(ack, TAG_ACK);
}

static void on_ack(struct jumbo *j, const struct frame_info *info)
{
	struct jumbo_path *path = path_slot(j, &info->source);
	uint32_t size = load_u32(info->payload + PROBE_SIZE);

	if (path->ip == info->source.ip && size < JUMBO_SIZES &&
	    size_bytes(size) + IP_UDP_BYTES <= j->mtu &&
	    load_u64(info->payload + PROBE_TOKEN) == path->probed_ns)
		path->valid_ns[size] = path->probed_ns + JUMBO_VALID_NS;
}

/* Copies the bundle's next datagram into a frame. Returns false at the end, or on any failure. */
static bool extract(struct jumbo *j, const struct frame_info *info, struct netdev_buf *ret_buf)
{
	uint32_t start = TAG_BYTES + j->offset + LENGTH_BYTES, bytes;

	if (start > info->payload_bytes)
		return false;
	bytes = load_u16(info->payload + start - LENGTH_BYTES);
	if (bytes < JUMBO_DATAGRAM_MIN || bytes > FRAME_PAYLOAD_MAX ||
	    start + bytes > info->payload_bytes || !netdev_alloc(j->dev, ret_buf))
		return false;
	memcpy(ret_buf->data + FRAME_HEADERS_BYTES, info->payload + start, bytes);
	ret_buf->bytes = frame_udp_finish(ret_buf->data, bytes, &info->source, &info->target);
	j->offset += LENGTH_BYTES + bytes;
	return true;
}

/* Returns one of the tags, or 0 for any other frame. */
static uint32_t tag_of(const struct jumbo *j, const struct netdev_buf *buf,
		       struct frame_info *ret_info)
{
	if (buf->bytes < FRAME_HEADERS_BYTES + ACK_BYTES)
		return 0;
	uint32_t tag = load_u32(buf->data + FRAME_HEADERS_BYTES);

	if ((tag != TAG_BUNDLE && tag != TAG_PROBE && tag != TAG_ACK) ||
	    !is_between_nodes(j, buf, ret_info))
		return 0;
	return ret_info->target.ip == j->ip && ret_info->payload_bytes >= ACK_BYTES ? tag : 0;
}

uint32_t jumbo_unpack(struct jumbo *j, struct netdev_buf *bufs, uint32_t max)
{
	uint32_t count = 0;

	while (j->next < j->input_count && count < max) {
		struct netdev_buf *buf = &j->input[j->next];
		struct frame_info info;
		uint32_t tag = tag_of(j, buf, &info);

		if (tag == TAG_BUNDLE && extract(j, &info, &bufs[count])) {
			count++;
			continue;
		}
		if (tag == TAG_PROBE)
			on_probe(j, &info);
		if (tag == TAG_ACK)
			on_ack(j, &info);
		if (tag == 0 && buf->bytes <= NETDEV_FRAME_MAX)
			bufs[count++] = *buf;
		else
			netdev_free(j->dev, buf, 1);
		j->next++;
		j->offset = 0;
	}
	if (j->next == j->input_count)
		j->next = j->input_count = 0;
	return count;
}
