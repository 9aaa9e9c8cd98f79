/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Routes frames over direct cables. Workers see one port with one MAC address. The destination
 * address is translated at both ends of a cable, so a frame can take either path without a new ARP
 * exchange, and no NIC has to be promiscuous.
 */
#include "dataplane/port/netdev_priv.h"

void netdev_dpdk_attach(struct netdev *dev, struct netdev *cable, const struct cable_config *config)
{
	struct port *port = dev->port;

	must(port->direct_count < ARRAY_LEN(port->direct));
	must(cable->port->queue_count == port->queue_count);
	must(cable->port->wanted.local == port->wanted.local);
	cable->port->cable.config = *config;
	port->direct[port->direct_count++] = cable->port;
}

struct netdev *netdev_dpdk_cable(const struct netdev *dev, uint32_t index)
{
	return index < dev->port->direct_count ? &dev->port->direct[index]->queue[dev->index]
					       : NULL;
}

static void readdress(uint8_t *frame, uint64_t mac)
{
	if ((frame[0] & 1) == 0) /* unicast */
		memcpy(frame, &mac, 6);
}

bool netdev_mesh_accept(const struct port *port, struct port *direct, uint8_t *frame,
			uint32_t bytes)
{
	if (cable_receive(&direct->cable, frame, bytes))
		return false;
	readdress(frame, atomic_load_explicit(&port->identity, memory_order_relaxed));
	return true;
}

static bool duplicate(struct netdev *dev, const struct netdev_buf *buf, struct netdev_buf *ret_copy)
{
	if (!netdev_alloc(dev, ret_copy))
		return false;
	memcpy(ret_copy->data, buf->data, buf->bytes);
	ret_copy->bytes = buf->bytes;
	return true;
}

/*
 * Sends the frames for one cable's peer and removes them from `bufs`. Returns the number sent.
 *
 * A silent cable is either broken or leads to a peer that is merely late. The main port may have no
 * path to that peer, so each frame takes both paths. The protocols tolerate duplicates.
 */
static uint32_t divert(struct netdev *dev, struct port *direct, struct netdev_buf *bufs,
		       uint32_t *count)
{
	const struct cable *cable = &direct->cable;
	enum cable_health health = cable->health;
	struct netdev_buf taken[NETDEV_BURST];
	uint32_t left = 0, n = 0;

	if (health != CABLE_UP && health != CABLE_SILENT)
		return 0;
	for (uint32_t i = 0; i < *count; i++) {
		bool matches = cable_target(bufs[i].data) == cable->config.peer_ip;

		if (matches && health == CABLE_UP) {
			taken[n++] = bufs[i];
			continue;
		}
		if (matches && duplicate(dev, &bufs[i], &taken[n]))
			n++;
		bufs[left++] = bufs[i];
	}
	*count = left;
	for (uint32_t i = 0; i < n; i++)
		readdress(taken[i].data, cable->far_mac);
	if (n > 0)
		n = netdev_queue_send(&direct->queue[dev->index], taken, n, &dev->counters);
	return health == CABLE_UP ? n : 0;
}

uint32_t netdev_mesh_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	uint32_t sent = 0;

	for (uint32_t i = 0; i < dev->port->direct_count; i++)
		sent += divert(dev, dev->port->direct[i], bufs, &count);
	return count == 0 ? sent : sent + netdev_queue_send(dev, bufs, count, &dev->counters);
}

void netdev_mesh_maintain(struct netdev *dev, uint64_t now_ns)
{
	for (uint32_t i = 0; i < dev->port->direct_count; i++) {
		struct netdev *via = netdev_dpdk_cable(dev, i);
		struct cable *cable = &via->port->cable;
		bool carrier = netdev_queue_maintain(via, now_ns, &dev->counters);
		struct netdev_link link = netdev_link(via);
		struct netdev_buf buf;

		if (dev->index != 0 || !cable_tick(cable, carrier, now_ns) ||
		    !netdev_alloc(dev, &buf))
			continue;
		cable_keepalive(cable, link.mac, buf.data);
		buf.bytes = FRAME_BYTES_MIN;
		(void)netdev_queue_send(via, &buf, 1, &dev->counters);
	}
}
