/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Any UDP payload through the first stage of a worker's receive path. The resulting frames have the
 * standard size and contain no more than the payload, a response is no longer than the payload, no
 * path is confirmed without a token, and no buffer leaks. Each payload arrives twice, like a train
 * probe. Padding does not change what a terminated packet contains.
 */
#include <stdlib.h>

#include "dataplane/rx/unbundle.h"
#include "tests/fuzz/fuzz.h"

#define PORT   7400u
#define SHARDS 4u

static struct netdev_buf arriving;
static uint32_t sent_bytes, buffers;

struct netdev_link netdev_link(const struct netdev *dev)
{
	(void)dev;
	return (struct netdev_link) { .mtu = NETDEV_MTU_MAX, .up = true, .offload = true };
}

bool netdev_alloc(struct netdev *dev, struct netdev_buf *ret_buf)
{
	(void)dev;
	*ret_buf = (struct netdev_buf) { .data = malloc(FRAME_HEADERS_BYTES + BUNDLE_BYTES_MAX) };
	buffers++;
	return true;
}

void netdev_free(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	(void)dev;
	for (uint32_t i = 0; i < count; i++, buffers--)
		free(bufs[i].data);
}

uint32_t netdev_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		sent_bytes += bufs[i].bytes - FRAME_HEADERS_BYTES;
	netdev_free(dev, bufs, count);
	return count;
}

uint32_t netdev_receive(struct netdev *dev, struct netdev_buf *bufs, uint32_t max)
{
	(void)dev;
	if (max == 0)
		return 0;
	bufs[0] = arriving;
	return 1;
}

static void start(struct tx *tx, struct base *base)
{
	base->config = (struct worker_config) { .port_base = PORT,
						.bundle_mtu = NETDEV_JUMBO_MTU_MAX,
						.bundle_timing = BUNDLE_TIMING };
	base->self = (struct frame_addr) { { 2, 1 }, PORT + SHARDS - 1, 0x0a000001 };
	for (uint32_t s = 0; s < SHARDS; s++)
		base->replica[s] = (struct replica *)(void *)base; /* only compared with NULL */
	tx->base = base;
	tx->peer[1] = (struct frame_addr) { { 2, 2 }, base->self.port, 0x0a000002 };
	tx->peer_known[1] = true;
	tx->path[1].carries = FRAME_PAYLOAD_MAX;
	bundler_housekeep(tx);
}

/* Returns the number of payload bytes in the resulting frames. */
static uint32_t receive(const uint8_t *data, size_t bytes)
{
	static struct base base;
	static struct tx tx;
	struct netdev_buf bufs[NETDEV_BURST];
	struct unbundle u = { 0 };
	uint32_t total = 0, frames = 0;

	if (!tx.base)
		start(&tx, &base);
	arriving.data = malloc(max_u64(FRAME_HEADERS_BYTES + bytes, FRAME_BYTES_MIN));
	buffers = 1;
	sent_bytes = 0;
	memcpy(arriving.data + FRAME_HEADERS_BYTES, data, bytes);
	arriving.bytes = frame_udp_finish(arriving.data, (uint32_t)bytes, &tx.peer[1], &base.self);
	do {
		uint32_t count = unbundle_receive(&u, &tx, bufs);

		for (uint32_t i = 0; i < count; i++, frames++) {
			struct frame_info info;

			must(bufs[i].bytes <= NETDEV_FRAME_MAX);
			must(frame_parse(bufs[i].data, bufs[i].bytes, &base.self, &info) ==
			     FRAME_UDP);
			must(info.target.port - PORT < SHARDS);
			total += info.payload_bytes;
		}
		netdev_free(NULL, bufs, count);
	} while (unbundle_is_pending(&u));
	must(total + sent_bytes <= bytes);
	must(buffers == 0);
	for (uint32_t s = 0; s < SHARDS; s++)
		must((tx.bundler.peer[1][s].valid_ns | tx.bundler.peer[1][s].trains.valid_ns) == 0);
	fuzz_accepted += frames > 1 || sent_bytes != 0;
	return total;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	static uint8_t padded[BUNDLE_BYTES_MAX];

	if (bytes > BUNDLE_BYTES_MAX)
		return 0;
	uint32_t total = receive(data, bytes);

	must(receive(data, bytes) == total);
	if (!bundle_may_pad(data, (uint32_t)bytes))
		return 0;
	size_t padding = min_u64(data[bytes - 1], sizeof(padded) - bytes);

	memcpy(padded, data, bytes);
	memset(padded + bytes, 0, padding);
	must(receive(padded, bytes + padding) == total);
	return 0;
}
