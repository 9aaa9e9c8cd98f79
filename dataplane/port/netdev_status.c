/* SPDX-License-Identifier: Apache-2.0 */
/* Queries a port's drivers for link state and drops, and publishes them to the polling threads. */
#include <stdio.h>

#include "dataplane/port/netdev_priv.h"
#include "dataplane/port/netdev_setup.h"
#include "dataplane/port/packet_socket.h"

void netdev_port_refresh(struct port *port)
{
	uint64_t more = 0;
	bool up = false;

	if (port_is_udp(port)) {
		netdev_udp_refresh(port);
		return;
	}
	for (uint16_t i = 0; i < port->pair_count && port->bond.count == 0; i++) {
		uint64_t before = port->pair_lost[i], now = before;

		if (port->device.kind == NETDEV_AF_PACKET_IF)
			more += packet_socket_drops(port->queue[i].event);
		if (port->pair[i].queue != 0)
			continue;
		up |= netdev_setup_look(port->pair[i].device, &now);
		more += now >= before ? now - before : now; /* a driver may reset its counter */
		port->pair_lost[i] = now;
	}
	if (port->device.kind == NETDEV_AF_XDP_IF)
		more += netdev_xdp_refresh(port);
	if (port->bond.count > 0)
		up = netdev_bond_refresh(&port->bond, &more);
	atomic_store_explicit(&port->up, up, memory_order_relaxed);
	atomic_fetch_add_explicit(&port->lost, more, memory_order_relaxed);
}

bool netdev_port_stalled(const struct port *port)
{
	for (uint16_t q = 0; q < port->device_queues; q++)
		if (atomic_load_explicit(&port->queue[q].stalled, memory_order_relaxed))
			return true;
	return netdev_bond_is_stuck(&port->bond);
}

static enum port_link link_of(const struct port *port)
{
	enum cable_health health = port->cable.health;

	if (!port->queue[0].link_up)
		return PORT_DOWN;
	if (netdev_port_stalled(port) || port->xdp.is_faulty)
		return PORT_STALLED;
	if (!port_is_cable(port) || health == CABLE_UP)
		return PORT_UP;
	return health == CABLE_MISWIRED ? PORT_MISWIRED : PORT_SILENT;
}

/* A NIC may accept flow rules without applying them. RSS misdirects at least half of the frames. */
static bool ignores_rules(const struct port *port)
{
	uint64_t received = 0, misdirected = 0;

	for (uint16_t q = 0; q < port->device_queues; q++) {
		received += port->queue[q].rx_frames;
		misdirected += port->queue[q].rx_misdirected;
	}
	return misdirected > NETDEV_BURST + received / 8;
}

static const char *fallback_of(const struct port *port)
{
	if (port->xdp.refusal[0])
		return port->xdp.refusal;
	return ignores_rules(port) ? "the NIC has accepted the flow rules, but does not apply them"
				   : port->fallback.text;
}

static enum port_steering steering_of(const struct port *port)
{
	if (port->queue_count == 1)
		return PORT_STEERING_NONE;
	if (port->device_queues == 1)
		return PORT_STEERING_SOFTWARE;
	return port->steered && !ignores_rules(port) ? PORT_STEERING_FLOW : PORT_STEERING_RSS;
}

static void describe(const struct port *port, struct port_stats *s)
{
	*s = (struct port_stats) { .role = port_is_cable(port) ? PORT_CABLE : PORT_MAIN,
				   .link = (uint8_t)link_of(port),
				   .steering = (uint8_t)steering_of(port),
				   .xdp = (uint8_t)port->xdp.mode,
				   .peer_ip = port->cable.config.peer_ip,
				   .mtu = port->wire_mtu,
				   .queues = port->device_queues,
				   .zero_copy_failed = port->wanted.avoids_zero_copy,
				   .rx_fill_empty = port->xdp.fill_empty,
				   .rx_dropped = port->lost };
	snprintf(s->device, sizeof(s->device), "%.63s", port->bond.count > 0 ? "bond" : port->text);
	snprintf(s->driver, sizeof(s->driver), "%s", port->driver);
	snprintf(s->fallback, sizeof(s->fallback), "%.95s", fallback_of(port));
	for (uint16_t q = 0; q < port->device_queues; q++) {
		const struct netdev *dev = &port->queue[q];

		s->rx_frames += dev->rx_frames;
		s->rx_bytes += dev->rx_bytes;
		s->tx_frames += dev->tx_frames;
		s->tx_bytes += dev->tx_bytes;
		s->tx_dropped += dev->tx_dropped;
		s->tx_jumbo += dev->tx_jumbo;
		s->is_on_trial |= dev->untried_buffers > 0;
	}
}

uint32_t netdev_dpdk_report(const struct netdev *dev, struct port_stats ret_stats[PORT_STATS_MAX])
{
	const struct port *port = dev->port;
	uint32_t count = 1;

	describe(port, &ret_stats[0]);
	for (uint16_t i = 0; i < port->bond.count; i++) {
		struct port_stats *s = &ret_stats[count++];

		*s = port->bond.stats[i];
		s->mtu = ret_stats[0].mtu;
		s->queues = ret_stats[0].queues;
		s->steering = ret_stats[0].steering;
	}
	for (uint32_t i = 0; i < port->direct_count; i++)
		describe(port->direct[i], &ret_stats[count++]);
	return count;
}
