/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/rigs/memory_port.h"

#include <stdlib.h>

#include "replication/core/types.h"

/* As in DPDK, an odd number of cache lines spreads frames over the cache sets. */
#define BUFFER_BYTES 2368u
#define HEADROOM     256u
#define MAC_MASK     0xffffffffffffull

_Static_assert(HEADROOM + NETDEV_FRAME_MAX <= BUFFER_BYTES, "a frame fits its buffer");

struct netdev {
	struct network *net;
	struct netdev_link link;
	uint64_t mac;
	uint32_t head, tail; /* reset to 0 when empty, to keep the working set small */
	struct netdev_counters counters;
	struct netdev_buf queue[MEMORY_FRAMES_MAX];
};

static struct network {
	_Alignas(THREAD_LINE_BYTES) struct netdev port[MEMORY_PORTS_MAX];
	uint32_t port_count;
	uint8_t *memory;
	uint32_t free_count;
	uint8_t *free[MEMORY_BUFFERS_MAX]; /* a stack, so that reused buffers are cache-hot */
} networks[WORKERS_MAX];

/* The real functions and their wrappers. */
__typeof__(netdev_link) __real_netdev_link, __wrap_netdev_link;
__typeof__(netdev_receive) __real_netdev_receive, __wrap_netdev_receive;
__typeof__(netdev_alloc) __real_netdev_alloc, __wrap_netdev_alloc;
__typeof__(netdev_send) __real_netdev_send, __wrap_netdev_send;
__typeof__(netdev_free) __real_netdev_free, __wrap_netdev_free;
__typeof__(netdev_maintain) __real_netdev_maintain, __wrap_netdev_maintain;
__typeof__(netdev_counters) __real_netdev_counters, __wrap_netdev_counters;

static inline bool is_ours(const struct netdev *dev)
{
	return (uintptr_t)dev - (uintptr_t)networks < sizeof(networks);
}

struct netdev *memory_port_open(uint16_t network, const uint8_t mac[6])
{
	struct network *net = &networks[network];
	struct netdev *dev = &net->port[net->port_count];

	if (!net->memory) {
		net->memory = aligned_alloc(64, (size_t)MEMORY_BUFFERS_MAX * BUFFER_BYTES);
		if (!net->memory)
			return NULL;
		while (net->free_count < MEMORY_BUFFERS_MAX) {
			uint64_t at = (uint64_t)net->free_count * BUFFER_BYTES + HEADROOM;

			net->free[net->free_count++] = net->memory + at;
		}
	}
	if (net->port_count == MEMORY_PORTS_MAX)
		return NULL;
	net->port_count++;
	*dev = (struct netdev) { .net = net, .link = { .mtu = NETDEV_MTU_MAX, .up = true } };
	memcpy(dev->link.mac, mac, sizeof(dev->link.mac));
	memcpy(&dev->mac, mac, sizeof(dev->link.mac));
	return dev;
}

void memory_ports_close(void)
{
	for (struct network *net = networks; net < networks + WORKERS_MAX; net++) {
		free(net->memory);
		net->memory = NULL;
		net->port_count = net->free_count = 0;
	}
}

uint32_t memory_port_waiting(const struct netdev *dev)
{
	return dev->tail - dev->head;
}

static inline void put_back(struct network *net, uint8_t *data)
{
	net->free[net->free_count++] = data;
}

static inline void arrive(struct netdev *dev, const struct netdev_buf *buf)
{
	if (memory_port_waiting(dev) == MEMORY_FRAMES_MAX) {
		dev->counters.rx_no_buffer++;
		put_back(dev->net, buf->data);
		return;
	}
	dev->queue[dev->tail++ % MEMORY_FRAMES_MAX] = *buf;
}

static void arrive_copy(struct netdev *dev, const struct netdev_buf *buf)
{
	struct netdev_buf copy;

	if (!netdev_alloc(dev, &copy))
		return;
	copy.bytes = buf->bytes;
	memcpy(copy.data, buf->data, buf->bytes);
	arrive(dev, &copy);
}

void memory_port_copy(const struct netdev *dev, const struct netdev *sender, struct netdev *to)
{
	for (uint32_t i = dev->head; i != dev->tail; i++) {
		const struct netdev_buf *buf = &dev->queue[i % MEMORY_FRAMES_MAX];

		if (memcmp(buf->data + 6, sender->link.mac, sizeof(sender->link.mac)) == 0)
			arrive_copy(to, buf);
	}
}

/* Delivers a frame by destination MAC address, or drops it if no port matches. */
static inline void deliver(const struct netdev *from, const struct netdev_buf *buf)
{
	uint64_t target = load_u64(buf->data) & MAC_MASK;
	struct network *net = from->net;

	for (uint32_t i = 0; i < net->port_count; i++) {
		if (net->port[i].mac == target) {
			arrive(&net->port[i], buf);
			return;
		}
	}
	for (uint32_t i = 0; i < net->port_count && target == MAC_MASK; i++)
		if (&net->port[i] != from && net->port[i].mac != 0)
			arrive_copy(&net->port[i], buf);
	put_back(net, buf->data);
}

/* ---- netdev.h -------------------------------------------------------------------------------- */

struct netdev_link __wrap_netdev_link(const struct netdev *dev)
{
	return is_ours(dev) ? dev->link : __real_netdev_link(dev);
}

uint32_t __wrap_netdev_receive(struct netdev *dev, struct netdev_buf *bufs, uint32_t max)
{
	uint32_t count = 0;

	if (!is_ours(dev))
		return __real_netdev_receive(dev, bufs, max);
	for (; count < max && dev->head != dev->tail; count++) {
		bufs[count] = dev->queue[dev->head++ % MEMORY_FRAMES_MAX];
		dev->counters.rx_bytes += bufs[count].bytes;
	}
	if (dev->head == dev->tail)
		dev->head = dev->tail = 0;
	dev->counters.rx_frames += count;
	return count;
}

bool __wrap_netdev_alloc(struct netdev *dev, struct netdev_buf *ret_buf)
{
	if (!is_ours(dev))
		return __real_netdev_alloc(dev, ret_buf);
	if (dev->net->free_count == 0) {
		dev->counters.alloc_failed++;
		return false;
	}
	*ret_buf = (struct netdev_buf) { .data = dev->net->free[--dev->net->free_count] };
	return true;
}

uint32_t __wrap_netdev_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	if (!is_ours(dev))
		return __real_netdev_send(dev, bufs, count);
	for (uint32_t i = 0; i < count; i++) {
		dev->counters.tx_bytes += bufs[i].bytes;
		deliver(dev, &bufs[i]);
	}
	dev->counters.tx_frames += count;
	return count;
}

void __wrap_netdev_free(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	if (!is_ours(dev)) {
		__real_netdev_free(dev, bufs, count);
		return;
	}
	for (uint32_t i = 0; i < count; i++)
		put_back(dev->net, bufs[i].data);
}

bool __wrap_netdev_maintain(struct netdev *dev, uint64_t now_ns)
{
	return is_ours(dev) || __real_netdev_maintain(dev, now_ns);
}

const struct netdev_counters *__wrap_netdev_counters(const struct netdev *dev)
{
	return is_ours(dev) ? &dev->counters : __real_netdev_counters(dev);
}
