/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the sockets of DPDK's af_xdp driver to Cairn's filter (xdp_filter.h). */
#include <errno.h>
#include <fcntl.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <xdp/libxdp.h>
#include <xdp/xsk.h>

#include "dataplane/port/netdev_priv.h"
#include "dataplane/port/xdp_filter.h"

static struct port *opening; /* the port whose sockets the driver is creating */

void netdev_xdp_prepare(struct port *port)
{
	const char *args = netdev_process.driver_args;

	opening = port;
	for (uint32_t i = 0; i < QUEUE_PAIRS_MAX; i++)
		port->xdp.socket[i] = -1;
	if (args && strstr(args, "xdp_prog="))
		xdp_filter_detach(port->device.name, port->wanted.ip);
}

__typeof__(xsk_socket__create) __real_xsk_socket__create, __wrap_xsk_socket__create;

/*
 * The linker redirects the driver's call here (--wrap). libxdp would otherwise attach a program
 * that takes every frame. The driver inhibits that itself if driver_args supplies a program.
 */
int __wrap_xsk_socket__create(struct xsk_socket **xsk, const char *interface, uint32_t queue,
			      struct xsk_umem *umem, struct xsk_ring_cons *rx,
			      struct xsk_ring_prod *tx, const struct xsk_socket_config *config)
{
	struct xsk_socket_config inhibited = *config;

	must(queue < QUEUE_PAIRS_MAX);
	inhibited.libxdp_flags |= XSK_LIBXDP_FLAGS__INHIBIT_PROG_LOAD;
	int r = __real_xsk_socket__create(xsk, interface, queue, umem, rx, tx, &inhibited);

	if (r < 0)
		return r;
	opening->xdp.has_filter = inhibited.libxdp_flags != config->libxdp_flags;
	opening->xdp.socket[queue] = xsk_socket__fd(*xsk);
	(void)fcntl(xsk_socket__fd(*xsk), F_SETFD, FD_CLOEXEC);
	return 0;
}

static bool strips_tags(int at, const char *interface)
{
	struct ethtool_value flags = { .cmd = ETHTOOL_GFLAGS };
	struct ifreq request = { .ifr_data = (char *)&flags };

	snprintf(request.ifr_name, sizeof(request.ifr_name), "%.15s", interface);
	return ioctl(at, SIOCETHTOOL, &request) == 0 && (flags.data & ETH_FLAG_RXVLAN);
}

/* The port has bound every queue, so no other process is using a program that this replaces. */
static int attach(struct port *port, int at, struct netdev_error *error)
{
	const char *interface = port->device.name;
	const struct xdp_filter filter = {
		.ip = port->wanted.ip,
		.vlan = port->wanted.vlan,
		.takes_untagged = port->wanted.vlan == 0 || strips_tags(at, interface),
		.sockets = bpf_map_create(BPF_MAP_TYPE_XSKMAP, "cairn_sockets", sizeof(uint32_t),
					  sizeof(int), QUEUE_PAIRS_MAX, NULL),
	};
	int r = filter.sockets;

	for (uint32_t queue = 0; r >= 0 && queue < port->pair_count; queue++)
		r = bpf_map_update_elem(filter.sockets, &queue, &port->xdp.socket[queue], BPF_ANY);
	r = r < 0 ? netdev_fail(error, -EIO, "cannot create the XDP socket map for %s: %s",
				interface, strerror(-r))
		  : xdp_filter_attach(&filter, interface, port->xdp.refusal, error);
	if (filter.sockets >= 0)
		close(filter.sockets);
	return r;
}

int netdev_xdp_start(struct port *port, int at, struct netdev_error *error)
{
	struct xdp_options options = { 0 };
	socklen_t bytes = sizeof(options);
	int r = port->xdp.has_filter ? attach(port, at, error) : 0;

	(void)getsockopt(port->xdp.socket[0], SOL_XDP, XDP_OPTIONS, &options, &bytes);
	if (!xdp_filter_is_native(port->device.name))
		port->xdp.mode = PORT_XDP_GENERIC;
	else if (options.flags & XDP_OPTIONS_ZEROCOPY)
		port->xdp.mode = PORT_XDP_ZERO_COPY;
	else
		port->xdp.mode = PORT_XDP_NATIVE;
	return r;
}
