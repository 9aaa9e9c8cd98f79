/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The XDP program that divides an interface between an af_xdp: port and the host. It redirects IPv4
 * and ARP frames for the port's address, and the keepalives of direct cables, to the socket of
 * their queue. The kernel gets all other frames, and every frame of a queue that has no socket.
 *
 * An attached filter outlives its process, because many NICs drop their link when XDP is switched
 * on or off. The next process replaces it in one step.
 */
#ifndef CAIRN_DATAPLANE_PORT_XDP_FILTER_H
#define CAIRN_DATAPLANE_PORT_XDP_FILTER_H

#include "dataplane/port/netdev_device.h"

#define XDP_FILTER_REFUSAL_BYTES 96u

struct xdp_filter {
	uint32_t ip;	     /* host byte order; 0 takes every frame */
	uint16_t vlan;	     /* 0: none */
	bool takes_untagged; /* there is no VLAN, or the NIC removes tags before XDP runs */
	int sockets;	     /* an XSKMAP, indexed by queue */
};

/* Returns the descriptor of a new program, or a negative errno. */
int xdp_filter_load(const struct xdp_filter *f);

/*
 * Attaches the filter in the driver if possible, and otherwise in the network stack, with the
 * driver's reason in `refusal`. Returns 0, or a negative errno with *error set. That is -EBUSY if
 * the interface has another XDP program.
 */
int xdp_filter_attach(const struct xdp_filter *f, const char *interface,
		      char refusal[XDP_FILTER_REFUSAL_BYTES], struct netdev_error *error);

/* Removes the filter for this address if the interface has it. Any other program stays. */
void xdp_filter_detach(const char *interface, uint32_t ip);

/* Returns PORT_XDP_NATIVE or PORT_XDP_GENERIC if the interface has any program, else PORT_XDP_NONE.
 */
enum port_xdp xdp_filter_mode(const char *interface);

#endif
