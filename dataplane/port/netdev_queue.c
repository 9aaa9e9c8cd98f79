/* SPDX-License-Identifier: Apache-2.0 */
/* netdev_queue.c: what the polling threads do with their queues of a port: netdev.h. */
#include <errno.h>

#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <rte_ring.h>

#include "dataplane/port/netdev_priv.h"

#define LINK_CHECK_NS  10000000u
#define MAC_MASK       0xffffffffffffull /* of `identity`, and of a frame's first bytes */
#define VLAN_ID_MASK   0xfffu
#define VLAN_FRAME_MIN 18u

struct netdev_link netdev_link(const struct netdev *dev)
{
	const struct port *port = dev->port;
	uint64_t identity = atomic_load_explicit(&port->identity, memory_order_relaxed);
	struct netdev_link link = { .mtu = (uint16_t)(identity >> IDENTITY_MTU_SHIFT),
				    .fragment_mtu = port->fragment_mtu,
				    .up = port->queue[0].link_up,
				    .failovers = port->bond.failovers,
				    .offload = port->udp.offload };

	memcpy(link.mac, &identity, sizeof(link.mac));
	return link;
}

const struct netdev_counters *netdev_counters(const struct netdev *dev)
{
	return &dev->counters;
}

/* The counter has a single writer, so it needs no atomic addition. */
static inline void tally(_Atomic uint64_t *counter, uint64_t n)
{
	atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + n,
			      memory_order_relaxed);
}

struct volume {
	uint32_t bytes, jumbo_frames;
};

static inline struct volume volume_of(struct rte_mbuf *const *frames, uint32_t count)
{
	struct volume v = { 0 };

	for (uint32_t i = 0; i < count; i++) {
		v.bytes += frames[i]->pkt_len;
		v.jumbo_frames += frames[i]->pkt_len > NETDEV_FRAME_MAX;
	}
	return v;
}

static inline uint16_t driver_send(struct netdev *dev, struct rte_mbuf **frames, uint16_t count)
{
	const struct queue_pair *pair = &dev->port->pair[dev->index];

	if (port_is_udp(dev->port))
		return netdev_udp_send(dev, frames, count);
	if (dev->port->device.kind != NETDEV_AF_PACKET_IF)
		return rte_eth_tx_burst(pair->device, pair->queue, frames, count);
	errno = 0;
	netdev_nowait = true;
	count = rte_eth_tx_burst(pair->device, pair->queue, frames, count);
	netdev_nowait = false;
	if (errno == ENOBUFS)
		tally(&dev->tx_dropped, packet_socket_discard(&dev->port->packet[dev->index]));
	return count;
}

static inline uint16_t queue_send(struct netdev *dev, struct rte_mbuf **frames, uint16_t count)
{
	bool memif = port_is_memif(dev->port);
	struct volume all = volume_of(frames, count), unsent = { 0 };
	uint16_t sent = 0, before;

	burst_enter(dev);
	before = memif ? netdev_memif_before(&dev->port->memif) : 0;
	if (atomic_load_explicit(&dev->started, memory_order_acquire))
		sent = driver_send(dev, frames, count);
	if (sent > 0 && memif)
		netdev_memif_sent(&dev->port->memif, before);
	burst_leave(dev);
	if (sent < count)
		unsent = volume_of(frames + sent, count - sent);
	tally(&dev->tx_frames, sent);
	tally(&dev->tx_dropped, count - sent);
	tally(&dev->tx_bytes, all.bytes - unsent.bytes);
	tally(&dev->tx_jumbo, all.jumbo_frames - unsent.jumbo_frames);
	if (sent < count)
		rte_pktmbuf_free_bulk(frames + sent, count - sent);
	return sent;
}

static bool inbox_put(struct netdev *from, struct netdev *to, struct rte_mbuf *frame)
{
	if (rte_ring_enqueue(to->inbox, frame) == 0) {
		from->counters.handed_off++;
		return true;
	}
	from->counters.rx_no_buffer++;
	rte_pktmbuf_free(frame);
	return false;
}

/* ring_all: a bit for each queue that got something. */
static inline void ring_all(struct port *port, uint32_t queues)
{
	for (; queues != 0; queues &= queues - 1)
		netdev_ring(&port->queue[__builtin_ctz(queues)]);
}

static inline bool is_listening(const struct port *port)
{
	return atomic_load_explicit(&port->listening, memory_order_relaxed);
}

/*
 * The queue a frame is for: by its UDP port that of a worker, or of programs of this machine; else
 * whoever received it.
 */
static inline uint16_t owner_of(struct netdev *dev, struct rte_mbuf *frame)
{
	const uint8_t *d = rte_pktmbuf_mtod(frame, const uint8_t *);
	const struct port *port = dev->port;

	if (rte_pktmbuf_data_len(frame) < 42)
		return dev->index;
	if (d[12] != 0x08 || d[13] != 0x00 || d[14] != 0x45 || d[23] != 17)
		return dev->index;
	uint32_t shard = (uint16_t)((d[36] << 8 | d[37]) - port->port_base);

	if (shard < SHARDS_MAX)
		return (uint16_t)(shard % port->queue_count);
	return is_listening(port) ? LOCAL_QUEUE : dev->index;
}

static inline void hand_over(struct netdev *dev, struct rte_mbuf *frame, struct netdev_buf *ret_buf)
{
	uint32_t bytes = rte_pktmbuf_data_len(frame);

	dev->counters.rx_frames++;
	dev->counters.rx_bytes += bytes;
	*ret_buf = (struct netdev_buf) { rte_pktmbuf_mtod(frame, uint8_t *), bytes, frame };
}

static void outbox_drain(struct netdev *dev, struct netdev_counters *counters)
{
	struct rte_mbuf *frames[NETDEV_BURST];
	unsigned n = rte_ring_sc_dequeue_burst(dev->outbox, (void **)frames, NETDEV_BURST, NULL);
	uint16_t sent;

	if (n == 0)
		return;
	if (dev->started) {
		sent = queue_send(dev, frames, (uint16_t)n);
	} else {
		rte_pktmbuf_free_bulk(frames, n);
		sent = 0;
	}
	counters->tx_dropped += n - sent;
}

/* The queue pairs of this worker in turns; there is one, but for AF_XDP. */
static uint16_t queue_pairs_receive(struct netdev *dev, struct rte_mbuf **frames, uint16_t max)
{
	const struct port *port = dev->port;
	uint16_t first = dev->turn, n = 0;

	if (!atomic_load_explicit(&dev->started, memory_order_acquire))
		return 0;
	if (port_is_udp(port))
		return netdev_udp_receive(dev, frames, max);
	if (port_is_memif(port) && netdev_memif_idle(&dev->port->memif, RTE_CACHE_LINE_SIZE))
		return 0;
	do {
		const struct queue_pair *pair = &port->pair[dev->turn];

		n += rte_eth_rx_burst(pair->device, pair->queue, frames + n, max - n);
		dev->turn += port->device_queues;
		if (dev->turn >= port->pair_count)
			dev->turn = dev->index;
	} while (n < max && dev->turn != first);
	return n;
}

/*
 * untag: takes the tag of our VLAN off, where the NIC or the kernel have not done so. A frame of
 * another one, or of none, becomes one of an unknown type, and is counted as such. Tag 0 is none:
 * it only has a priority.
 */
static void untag(const struct port *port, struct rte_mbuf *frame)
{
	uint8_t *d = rte_pktmbuf_mtod(frame, uint8_t *);
	bool tagged = (frame->ol_flags & RTE_MBUF_F_RX_VLAN_STRIPPED) != 0;

	if (port->device.kind == NETDEV_MEMIF_SERVER)
		return; /* a switch's: what goes through it stays as it is */
	if (!tagged && rte_pktmbuf_data_len(frame) > VLAN_FRAME_MIN && d[12] == 0x81 && d[13] == 0)
		tagged = rte_vlan_strip(frame) == 0;
	/* The XDP filter has already checked the VLAN. */
	if (port->wanted.vlan == (tagged ? frame->vlan_tci & VLAN_ID_MASK : 0) ||
	    port->xdp.has_filter)
		return;
	d = rte_pktmbuf_mtod(frame, uint8_t *);
	d[12] = 0x81;
	d[13] = 0;
}

/* tag: room for it is in front of every frame. */
static void tag(const struct port *port, struct rte_mbuf **frame)
{
	(*frame)->vlan_tci = port->wanted.vlan;
	must(rte_vlan_insert(frame) == 0);
}

/* keep: no room for it in this burst: it is the first in the next one. */
static void keep(struct netdev *dev, struct rte_mbuf *frame)
{
	if (rte_ring_enqueue(dev->inbox, frame) == 0)
		return;
	dev->counters.rx_no_buffer++;
	rte_pktmbuf_free(frame);
}

static void hand_off(struct netdev *dev, struct netdev *via, uint16_t owner, struct rte_mbuf *frame)
{
	if (via->port->steered && owner != LOCAL_QUEUE && via->port->queue[owner].sender != via)
		tally(&via->rx_misdirected, 1);
	inbox_put(dev, &dev->port->queue[owner], frame);
}

/*
 * Receives from `via`, which is `dev` or one of its cables, and returns up to `room` frames. Frames
 * for other workers are handed off regardless of `room`, so a slow worker cannot block them.
 */
static uint32_t queue_receive(struct netdev *dev, struct netdev *via, struct netdev_buf *bufs,
			      uint32_t room)
{
	/* The sockets of a udp: port deliver each frame to its own worker. */
	bool shared =
		(dev->port->queue_count > 1 || is_listening(dev->port)) && !port_is_udp(dev->port);
	struct rte_mbuf *frames[NETDEV_BURST];
	uint32_t count = 0, others = 0;

	if (room == 0 && !shared)
		return 0;
	burst_enter(via);
	uint16_t n = queue_pairs_receive(via, frames, (uint16_t)(shared ? NETDEV_BURST : room));

	burst_leave(via);
	if (n == 0)
		return 0;
	dev->busy = true;
	tally(&via->rx_frames, n);
	tally(&via->rx_bytes, volume_of(frames, n).bytes);
	for (uint16_t i = 0; i < n; i++) {
		if (frames[i]->nb_segs != 1) { /* larger than any frame of ours */
			rte_pktmbuf_free(frames[i]);
			dev->counters.rx_no_buffer++;
			continue;
		}
		untag(via->port, frames[i]);
		if (via != dev && !netdev_mesh_accept(dev->port, via->port,
						      rte_pktmbuf_mtod(frames[i], uint8_t *),
						      frames[i]->data_len)) {
			rte_pktmbuf_free(frames[i]);
			continue;
		}
		if (shared) {
			uint16_t owner = owner_of(dev, frames[i]);

			if (owner != dev->index) {
				hand_off(dev, via, owner, frames[i]);
				others |= 1u << owner;
				continue;
			}
		}
		if (count < room)
			hand_over(dev, frames[i], &bufs[count++]);
		else
			keep(dev, frames[i]);
	}
	ring_all(dev->port, others);
	return count;
}

/* Polls the main port and each cable. The first one rotates, so that none starves the others. */
static uint32_t mesh_receive(struct netdev *dev, struct netdev_buf *bufs, uint32_t max)
{
	const struct port *port = dev->port;
	uint32_t count = 0, at = dev->mesh_turn;

	for (uint32_t i = 0; i <= port->direct_count; i++) {
		struct netdev *via = at == 0 ? dev : &port->direct[at - 1]->queue[dev->index];

		if (via != dev && via->outbox && !rte_ring_empty(via->outbox))
			outbox_drain(via, &dev->counters);
		if (via->has_queue && via->started)
			count += queue_receive(dev, via, bufs + count, max - count);
		dev->mesh_turn = (uint16_t)at;
		at = at == port->direct_count ? 0 : at + 1;
	}
	return count;
}

uint32_t netdev_receive(struct netdev *dev, struct netdev_buf *bufs, uint32_t max)
{
	uint32_t count = 0;

	must_dbg(max <= NETDEV_BURST);
	dev->busy = false;
	if (dev->shm) /* local clients must leave part of the burst to the peers */
		count = shm_queue_receive(dev->shm, dev, bufs, max / 2);
	if (dev->outbox && !rte_ring_empty(dev->outbox))
		outbox_drain(dev, &dev->counters);
	if (dev->inbox && !rte_ring_empty(dev->inbox)) {
		struct rte_mbuf *frames[NETDEV_BURST];
		unsigned n =
			rte_ring_sc_dequeue_burst(dev->inbox, (void **)frames, max - count, NULL);

		for (unsigned i = 0; i < n; i++)
			hand_over(dev, frames[i], &bufs[count++]);
	}
	if (dev->port->direct_count > 0)
		count += mesh_receive(dev, bufs + count, max - count);
	else if (dev->has_queue && dev->started)
		count += queue_receive(dev, dev, bufs + count, max - count);
	return count;
}

static uint32_t wire_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	if (dev->port->direct_count > 0)
		return netdev_mesh_send(dev, bufs, count);
	return netdev_queue_send(dev, bufs, count, &dev->counters);
}

bool netdev_dpdk_settled(const struct netdev *dev)
{
	return !dev->busy && (!dev->inbox || rte_ring_empty(dev->inbox)) &&
	       (!dev->outbox || rte_ring_empty(dev->outbox)) &&
	       (!port_is_udp(dev->port) || !netdev_udp_is_pending(dev));
}

bool netdev_alloc(struct netdev *dev, struct netdev_buf *ret_buf)
{
	struct rte_mbuf *frame = rte_pktmbuf_alloc(dev->pool);

	if (!frame) {
		dev->counters.alloc_failed++;
		return false;
	}
	*ret_buf = (struct netdev_buf) { rte_pktmbuf_mtod(frame, uint8_t *), 0, frame };
	return true;
}

static inline struct rte_mbuf *frame_of(const struct netdev_buf *buf)
{
	struct rte_mbuf *frame = buf->handle;

	frame->data_len = (uint16_t)buf->bytes;
	frame->pkt_len = buf->bytes;
	return frame;
}

/*
 * keep_home: what is for this port's own address never gets to the wire: a program of this machine
 * and a worker speak with each other. Returns how many others are left in bufs.
 */
__attribute__((noinline)) static uint32_t keep_home(struct netdev *dev, struct netdev_buf *bufs,
						    uint32_t count)
{
	struct port *port = dev->port;
	uint64_t home = atomic_load_explicit(&port->identity, memory_order_relaxed) & MAC_MASK;
	uint32_t left = 0, others = 0;

	for (uint32_t i = 0; i < count; i++) {
		struct rte_mbuf *frame;
		uint16_t to = LOCAL_QUEUE;

		if ((load_u64(bufs[i].data) & MAC_MASK) != home) {
			bufs[left++] = bufs[i];
			continue;
		}
		frame = frame_of(&bufs[i]);
		if (dev->index == LOCAL_QUEUE)
			to = owner_of(dev, frame);
		others |= 1u << to;
		if (inbox_put(dev, &port->queue[to], frame)) {
			dev->counters.tx_frames++;
			dev->counters.tx_bytes += bufs[i].bytes;
		}
	}
	ring_all(port, others);
	return left;
}

uint32_t netdev_queue_send(struct netdev *dev, const struct netdev_buf *bufs, uint32_t count,
			   struct netdev_counters *counters)
{
	struct rte_mbuf *frames[NETDEV_BURST];
	uint32_t bytes = 0, sent = 0;

	for (uint32_t i = 0; i < count; i++) {
		frames[i] = frame_of(&bufs[i]);
		bytes += bufs[i].bytes;
		if (dev->port->wanted.vlan != 0)
			tag(dev->port, &frames[i]);
	}
	if (dev->has_queue && dev->started) {
		sent = queue_send(dev, frames, (uint16_t)count);
	} else if (!dev->has_queue) {
		sent = rte_ring_enqueue_burst(dev->sender->outbox, (void **)frames, count, NULL);
		rte_pktmbuf_free_bulk(frames + sent, count - sent);
		netdev_ring(dev->sender);
	} else {
		rte_pktmbuf_free_bulk(frames, count);
	}
	for (uint32_t i = sent; i < count; i++)
		bytes -= bufs[i].bytes;
	counters->tx_frames += sent;
	counters->tx_bytes += bytes;
	counters->tx_dropped += count - sent;
	return sent;
}

uint32_t netdev_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	uint32_t left = count;

	must_dbg(count <= NETDEV_BURST);
	if (dev->shm)
		left = shm_queue_send(dev->shm, dev, bufs, left);
	if (is_listening(dev->port))
		left = keep_home(dev, bufs, left);
	return left == 0 ? count : count - left + wire_send(dev, bufs, left);
}

void netdev_dpdk_add_shm(struct netdev *dev, struct shm_queue *q)
{
	dev->shm = q;
}

struct netdev *netdev_dpdk_local(struct netdev *dev)
{
	return &dev->port->queue[LOCAL_QUEUE];
}

void netdev_dpdk_listen(struct netdev *local, bool on)
{
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t count;

	atomic_store(&local->port->listening, on);
	/* Frames that nobody takes must not keep buffers from the workers. */
	while (!on && (count = netdev_receive(local, bufs, NETDEV_BURST)) > 0)
		netdev_free(local, bufs, count);
}

void netdev_free(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	(void)dev;
	for (uint32_t i = 0; i < count; i++)
		rte_pktmbuf_free(bufs[i].handle);
}

/* What others have found out about the port goes into the counters, which are its owner's. */
static void count(struct netdev *dev, struct netdev_counters *counters)
{
	uint64_t lost = atomic_load_explicit(&dev->port->lost, memory_order_relaxed);
	uint32_t opened = atomic_load(&dev->port->opened);

	counters->rx_no_buffer += lost - dev->lost;
	dev->lost = lost;
	if (dev->started && opened != dev->opened) {
		dev->counters.link_restarts++;
		dev->opened = opened;
	}
}

/* The link may be taken away at any time, but within a burst. */
static void memif_look(struct netdev *dev)
{
	burst_enter(dev);
	if (atomic_load_explicit(&dev->started, memory_order_acquire))
		netdev_port_refresh(dev->port);
	burst_leave(dev);
}

bool netdev_queue_maintain(struct netdev *dev, uint64_t now_ns, struct netdev_counters *counters)
{
	struct port *port = dev->port;
	struct netdev *first = &port->queue[0];

	if (!dev->has_queue)
		return first->link_up;
	if (now_ns < dev->link_check_ns)
		return dev->link_up;
	dev->link_check_ns = now_ns + LINK_CHECK_NS;
	if (port_is_memif(port))
		memif_look(dev);
	dev->link_up = dev->started && port->up && port->carrier;
	if (dev == first)
		count(dev, counters);
	if (port->device.kind == NETDEV_MEMIF)
		netdev_reconnect(dev, now_ns);
	return dev->link_up;
}

bool netdev_maintain(struct netdev *dev, uint64_t now_ns)
{
	struct rte_mbuf *none = NULL;

	/* The bonding driver sends its LACP frames only from within a transmit burst. */
	if (dev->port->bond.lacp && dev->index == 0)
		(void)queue_send(dev, &none, 0);
	netdev_mesh_maintain(dev, now_ns);
	netdev_watchdog_run(dev, now_ns);
	return netdev_queue_maintain(dev, now_ns, &dev->counters);
}
