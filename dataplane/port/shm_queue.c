/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/shm_queue.h"

#include <sys/epoll.h>

#include "dataplane/port/frame.h"
#include "dataplane/shm/handshake.h"
#include "replication/core/wire/squeeze.h"

#define ETH_TYPE_AT  12u
#define IP_TARGET_AT 30u
#define TYPE_IPV4    0x0800u
#define SHARD_AT     30u /* in the wire header */
#define KIND_MASK    0x7fu

_Static_assert(FRAME_HEADERS_BYTES + SHM_PAYLOAD_MAX <= NETDEV_FRAME_MAX, "a datagram fits");

static uint32_t lowest(uint64_t clients)
{
	return (uint32_t)__builtin_ctzll(clients);
}

/* Adopts new clients and releases removed ones. */
static void refresh(struct shm_queue *q)
{
	uint64_t version = atomic_load_explicit(&q->table->version, memory_order_acquire);

	if (version == atomic_load_explicit(&q->version, memory_order_relaxed))
		return;
	uint64_t open = atomic_load(&q->table->open), added = open & ~q->known;

	q->known = open;
	q->active = (q->active & open) | added;
	for (; added != 0; added &= added - 1) {
		uint32_t i = lowest(added);
		struct shm_pair *pair = &q->table->client[i].pairs[q->worker];

		q->requests[i] = (struct shm_cursor) { .ring = &pair->requests };
		q->replies[i] = (struct shm_cursor) { .ring = &pair->replies };
	}
	atomic_store(&q->version, version);
}

/* Returns the clients that have requests. */
static uint64_t poll_rings(struct shm_queue *q)
{
	uint64_t ready = 0;

	for (uint64_t left = q->active; left != 0; left &= left - 1)
		ready |= (uint64_t)shm_ring_poll(&q->requests[lowest(left)]) << lowest(left);
	return ready;
}

static bool is_between_nodes(const uint8_t *payload)
{
	uint8_t kind = payload[WIRE_KIND_AT] & KIND_MASK;

	return kind == WIRE_PEER || kind == WIRE_RAFT || kind == WIRE_PATH ||
	       (kind >= SQUEEZE_PEER && kind <= SQUEEZE_RAFT_HEAD);
}

/* Builds a frame from the client's next datagram. Returns false if the ring is corrupt. */
static bool take(struct shm_queue *q, struct netdev *dev, uint32_t index, struct netdev_buf *buf)
{
	const struct shm_client *client = &q->table->client[index];
	struct frame_addr source = { .mac = { 2 }, .ip = client->ip, .port = client->port };
	struct frame_addr target = { .ip = q->table->ip };
	struct netdev_link link = netdev_link(dev);
	uint8_t *payload = buf->data + FRAME_HEADERS_BYTES;
	int32_t bytes = shm_ring_take(&q->requests[index], payload);

	if (bytes < (int32_t)WIRE_HEADER_BYTES || is_between_nodes(payload))
		return false;
	memcpy(target.mac, link.mac, sizeof(target.mac));
	target.port = (uint16_t)(q->table->port_base + load_u16(payload + SHARD_AT) % SHARDS_MAX);
	buf->bytes = frame_udp_finish(buf->data, (uint32_t)bytes, &source, &target);
	return true;
}

/* Both the client and the server thread see the connection end. */
static void disconnect(struct shm_queue *q, uint32_t index)
{
	q->active &= ~(1ull << index);
	(void)shutdown(q->table->client[index].socket, SHUT_RDWR);
}

uint32_t shm_queue_receive(struct shm_queue *q, struct netdev *dev, struct netdev_buf *bufs,
			   uint32_t max)
{
	uint32_t count = 0;

	refresh(q);
	for (uint64_t ready = poll_rings(q); ready != 0 && count < max; ready &= q->active) {
		uint64_t later = ready >> q->turn << q->turn;
		uint32_t i = lowest(later != 0 ? later : ready);

		if (!netdev_alloc(dev, &bufs[count]))
			break;
		if (take(q, dev, i, &bufs[count])) {
			count++;
		} else {
			netdev_free(dev, &bufs[count], 1);
			disconnect(q, i);
		}
		if (q->requests[i].position == q->requests[i].peer)
			ready &= ~(1ull << i);
		q->turn = (i + 1) % SHM_CLIENTS_MAX;
	}
	return count;
}

/* Returns the bit of the client that received the frame's payload, or 0. */
static uint64_t deliver(struct shm_queue *q, uint32_t ip, const struct netdev_buf *buf)
{
	uint32_t i = ip % SHM_CLIENTS_MAX;
	struct frame_info info;

	if ((q->active >> i & 1) == 0 || q->table->client[i].ip != ip ||
	    !frame_is_udp(buf->data, buf->bytes, &info))
		return 0;
	return (uint64_t)shm_ring_put(&q->replies[i], info.payload, info.payload_bytes) << i;
}

uint32_t shm_queue_send(struct shm_queue *q, struct netdev *dev, struct netdev_buf *bufs,
			uint32_t count)
{
	uint64_t written = 0;
	uint32_t left = 0;

	for (uint32_t i = 0; i < count; i++) {
		uint32_t ip = ntohl(load_u32(bufs[i].data + IP_TARGET_AT));

		if ((ip & SHM_NETMASK) != SHM_NETWORK ||
		    ntohs(load_u16(bufs[i].data + ETH_TYPE_AT)) != TYPE_IPV4) {
			bufs[left++] = bufs[i];
			continue;
		}
		written |= deliver(q, ip, &bufs[i]);
		netdev_free(dev, &bufs[i], 1);
	}
	for (; written != 0; written &= written - 1)
		if (shm_ring_publish(&q->replies[lowest(written)]))
			shm_wake_client(q->udp, q->table->client[lowest(written)].port);
	return left;
}

void shm_queue_arm(struct shm_queue *q, bool on)
{
	refresh(q); /* shm_queue_drain may have consumed the first wakeup from a new client */
	for (uint64_t left = q->active; left != 0; left &= left - 1)
		shm_ring_arm(&q->requests[lowest(left)], on);
}

/* The eventfds are edge-triggered and never read, because a client could make a read block. */
void shm_queue_drain(struct shm_queue *q)
{
	struct epoll_event events[SHM_CLIENTS_MAX + 1];

	(void)epoll_wait(q->events, events, ARRAY_LEN(events), 0);
}

bool shm_queue_settled(struct shm_queue *q)
{
	return poll_rings(q) == 0;
}
