/* SPDX-License-Identifier: Apache-2.0 */
/* Queries a port's drivers for link state and drops, and publishes them to the polling threads. */
#include "dataplane/port/netdev_priv.h"
#include "dataplane/port/netdev_setup.h"
#include "dataplane/port/packet_socket.h"

void netdev_port_refresh(struct port *port)
{
	uint64_t more = 0;
	bool up = false;

	for (uint16_t i = 0; i < port->pair_count; i++) {
		uint64_t before = port->pair_lost[i], now = before;

		if (port->device.kind == NETDEV_AF_PACKET_IF)
			more += packet_socket_drops(port->queue[i].event);
		if (port->pair[i].queue != 0)
			continue;
		up |= netdev_setup_look(port->pair[i].device, &now);
		more += now >= before ? now - before : now; /* a driver may reset its counter */
		port->pair_lost[i] = now;
	}
	atomic_store_explicit(&port->up, up, memory_order_relaxed);
	atomic_fetch_add_explicit(&port->lost, more, memory_order_relaxed);
}
