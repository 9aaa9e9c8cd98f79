/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn_transport.h: controls how a handle exchanges packets. A handle can poll its socket instead
 * of sleeping, or replace the socket with the application's own packet I/O. cairn_dpdk.h provides a
 * ready-made transport.
 */
#ifndef CAIRN_TRANSPORT_H
#define CAIRN_TRANSPORT_H

#include "cairn.h"

#ifdef __cplusplus
extern "C" {
#endif

#define CAIRN_TRANSPORT_BURST	32u /* the most packets in one callback */
#define CAIRN_TRANSPORT_MTU_MIN 1280u
#define CAIRN_TRANSPORT_MTU_MAX 9000u

/*
 * Makes cairn_wait and the blocking calls poll for up to poll_ns before each sleep, which trades
 * CPU time for latency. The default is 0, and CAIRN_NEVER never sleeps. A signal does not interrupt
 * a call while it polls. A value above 0 also selects the fastest cipher library, which needs more
 * memory, and makes cairn_poll favour latency. Set it if you call cairn_poll in a loop.
 */
void cairn_set_polling(struct cairn *c, uint64_t poll_ns);

/* The payload of a UDP datagram, and the node's address in host byte order. */
struct cairn_packet {
	uint8_t *payload;
	uint32_t bytes;
	uint32_t ip;
	uint16_t port;
};

/*
 * Carries one handle's UDP datagrams, from a fixed IPv4 address and port. It may lose, repeat and
 * reorder them. The library still performs authentication, retransmission, discovery and failover.
 * It invokes the callbacks only during calls on the handle, and they must not use the handle.
 * Zero-initialise the structure. Only `send` and `receive` are required.
 */
struct cairn_transport {
	void *context;
	/*
	 * Sends or copies the packets without blocking, and returns how many it accepted. The rest
	 * count as lost. The payloads are valid only during the call.
	 */
	uint32_t (*send)(void *context, const struct cairn_packet *packets, uint32_t count);
	/*
	 * Stores up to `max` received packets without blocking, and returns their number. The
	 * payloads must remain valid and writable until the next `receive` or `close`.
	 */
	uint32_t (*receive)(void *context, struct cairn_packet *packets, uint32_t max);
	/*
	 * Sleeps until a packet arrives or timeout_ns has passed, and may return earlier. It
	 * follows a `receive` that returned 0. Without it, blocking calls poll continuously.
	 */
	void (*wait)(void *context, uint64_t timeout_ns);
	/* Called once, by cairn_close. */
	void (*close)(void *context);
	/*
	 * The largest IP packet; default 1500. No payload exceeds mtu - 28, so the transport needs
	 * no IP fragmentation. A request that does not fit fails with CAIRN_TOO_LARGE.
	 */
	uint32_t mtu;
	/* How many received packets can be queued; default 256. This paces large values. */
	uint32_t queue_packets;
};

/*
 * Routes all of a new handle's packets through a transport, and copies the structure. Returns 0, or
 * changes nothing and returns one of these:
 *
 *   -EINVAL   `send` or `receive` is missing, or the MTU is out of range
 *   -EBUSY    the handle has a transport, or has already been used
 *
 * cairn_fd remains valid but does not signal the transport's packets. cairn_sleep_ns therefore
 * always returns 0, which makes an event loop poll. Signals do not interrupt cairn_wait.
 *
 * After fork(), the transport belongs to the parent. The child's handle uses a kernel socket, and
 * invokes none of the callbacks.
 */
int cairn_set_transport(struct cairn *c, const struct cairn_transport *transport);

#ifdef __cplusplus
}
#endif

#endif
