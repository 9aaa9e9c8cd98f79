/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/lab/switch_bypass.h"

#include <sys/epoll.h>

#include "dataplane/shm/handshake.h"

#define ACCEPT_NS 20000000u

void switch_bypass_open(struct switch_bypass *b, const char *memif_socket,
			const struct gateway_udp *gateway, uint32_t node_count)
{
	b->node_count = node_count;
	b->events = epoll_create1(EPOLL_CLOEXEC);
	for (uint32_t i = 0; i < node_count; i++) {
		struct epoll_event event = { .events = EPOLLIN, .data.ptr = &b->node[i] };

		b->node[i] = (struct switch_bypass_node) { .listener = shm_listen(memif_socket, i),
							   .connection = -1,
							   .port = gateway_udp_port(gateway, i) };
		(void)epoll_ctl(b->events, EPOLL_CTL_ADD, b->node[i].listener, &event);
	}
}

/* A restarted node replaces its previous connection. */
static void accept_nodes(struct switch_bypass *b)
{
	struct epoll_event events[NODES_MAX];
	int count = epoll_wait(b->events, events, NODES_MAX, 0);

	for (int i = 0; i < count; i++) {
		struct switch_bypass_node *node = events[i].data.ptr;

		if (node->connection >= 0)
			close(node->connection);
		node->connection =
			accept4(node->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
		node->reported = 0;
	}
}

static bool has_faults(struct switch_plane *sw, uint32_t node)
{
	const struct switch_fault *fault = switch_faults(sw);
	uint32_t gateway = switch_port_count(sw) - 1;

	return fault->drawing || (fault->blocked[gateway] >> node & 1) ||
	       (fault->blocked[node] >> gateway & 1);
}

void switch_bypass_poll(struct switch_bypass *b, struct switch_plane *sw, uint64_t now_ns)
{
	if (b->node_count > 0 && now_ns >= b->accept_ns) {
		b->accept_ns = now_ns + ACCEPT_NS;
		accept_nodes(b);
	}
	for (uint32_t i = 0; i < b->node_count; i++) {
		struct switch_bypass_node *node = &b->node[i];
		uint16_t port = has_faults(sw, i) ? 0 : node->port;

		if (node->connection < 0 || port == node->reported)
			continue;
		node->reported = port;
		if (send(node->connection, &port, sizeof(port), MSG_NOSIGNAL) < 0) {
			close(node->connection);
			node->connection = -1;
		}
	}
}
