/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/netdev_xdp.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <xdp/libxdp.h>
#include <xdp/xsk.h>

#include "dataplane/port/idle.h"
#include "dataplane/port/netdev_ethtool.h"
#include "dataplane/port/netdev_plan.h"
#include "dataplane/port/netdev_priv.h"

#define UNPUBLISHED_MAX 256u /* buffers that the kernel may have discarded since its last frame */

/* ---- setup ----------------------------------------------------------------------------------- */

static struct port *opening; /* the port whose sockets the driver is creating */
static struct xdp_ring new_fill_ring;

static struct xdp_ring ring_of(const uint32_t *producer, const uint32_t *consumer)
{
	return (struct xdp_ring) { (const _Atomic uint32_t *)producer,
				   (const _Atomic uint32_t *)consumer };
}

/* The linker redirects the driver's calls to these two functions (--wrap). */
__typeof__(xsk_umem__create) __real_xsk_umem__create, __wrap_xsk_umem__create;
__typeof__(xsk_socket__create) __real_xsk_socket__create, __wrap_xsk_socket__create;

/* The driver calls this just before it creates the socket that uses the ring. */
int __wrap_xsk_umem__create(struct xsk_umem **umem, void *area, __u64 bytes,
			    struct xsk_ring_prod *fill, struct xsk_ring_cons *completion,
			    const struct xsk_umem_config *config)
{
	int r = __real_xsk_umem__create(umem, area, bytes, fill, completion, config);

	if (r == 0)
		new_fill_ring = ring_of(fill->producer, fill->consumer);
	return r;
}

/*
 * libxdp would attach a program that takes every frame. The driver inhibits that itself if
 * driver_args supplies a program.
 */
int __wrap_xsk_socket__create(struct xsk_socket **xsk, const char *interface, uint32_t queue,
			      struct xsk_umem *umem, struct xsk_ring_cons *rx,
			      struct xsk_ring_prod *tx, const struct xsk_socket_config *config)
{
	struct xsk_socket_config adjusted = *config;

	must(queue < QUEUE_PAIRS_MAX);
	adjusted.libxdp_flags |= XSK_LIBXDP_FLAGS__INHIBIT_PROG_LOAD;
	if (opening->xdp.must_copy)
		adjusted.bind_flags |= XDP_COPY;
	int r = __real_xsk_socket__create(xsk, interface, queue, umem, rx, tx, &adjusted);

	if (r < 0)
		return r;
	opening->xdp.has_filter = adjusted.libxdp_flags != config->libxdp_flags;
	opening->xdp.socket[queue] =
		(struct xdp_socket) { .fd = xsk_socket__fd(*xsk),
				      .fill = new_fill_ring,
				      .receive = ring_of(rx->producer, rx->consumer) };
	(void)fcntl(xsk_socket__fd(*xsk), F_SETFD, FD_CLOEXEC);
	return 0;
}

/* Attaches a filter that feeds the sockets which exist so far. */
static int attach(struct port *port, struct netdev_error *error)
{
	const char *interface = port->device.name;
	const struct xdp_filter filter = {
		.ip = port->wanted.ip,
		.vlan = port->wanted.vlan,
		.takes_untagged = port->wanted.vlan == 0 || netdev_ethtool_strips_tags(interface),
		.sockets = bpf_map_create(BPF_MAP_TYPE_XSKMAP, "cairn_sockets", sizeof(uint32_t),
					  sizeof(int), QUEUE_PAIRS_MAX, NULL),
	};
	int r = filter.sockets;

	for (uint32_t queue = 0; r >= 0 && queue < port->pair_count; queue++)
		r = bpf_map_update_elem(filter.sockets, &queue, &port->xdp.socket[queue].fd,
					BPF_ANY);
	r = r < 0 ? netdev_fail(error, -EIO, "cannot create the XDP socket map for %s: %s",
				interface, strerror(-r))
		  : xdp_filter_attach(&filter, interface, port->xdp.refusal, error);
	if (filter.sockets >= 0)
		close(filter.sockets);
	return r;
}

/*
 * A driver may accept a zero-copy socket although it refuses the program, and then sends nothing.
 * A filter without sockets therefore finds the mode first. A program that is already attached may
 * belong to a running process, so it is replaced only after every queue has been bound.
 */
int netdev_xdp_prepare(struct port *port, struct netdev_error *error)
{
	const char *args = netdev_process.driver_args, *interface = port->device.name;
	bool has_own_program = args && strstr(args, "xdp_prog=");

	opening = port;
	port->xdp.must_copy = port->wanted.avoids_zero_copy;
	for (uint32_t i = 0; i < QUEUE_PAIRS_MAX; i++)
		port->xdp.socket[i].fd = -1;
	/* The driver may accept the filter by now, and removing a generic one keeps the link up. */
	if (has_own_program || xdp_filter_mode(interface) == PORT_XDP_GENERIC)
		xdp_filter_detach(interface, port->wanted.ip);
	if (has_own_program)
		return 0;
	if (xdp_filter_mode(interface) == PORT_XDP_NONE) {
		if (attach(port, error) < 0)
			return error->code;
		port->xdp.has_attached = true;
	}
	port->xdp.must_copy |= xdp_filter_mode(interface) == PORT_XDP_GENERIC;
	return 0;
}

int netdev_xdp_start(struct port *port, struct netdev_error *error)
{
	struct xdp_options options = { 0 };
	socklen_t bytes = sizeof(options);
	int r = port->xdp.has_filter ? attach(port, error) : 0;

	(void)getsockopt(port->xdp.socket[0].fd, SOL_XDP, XDP_OPTIONS, &options, &bytes);
	if (xdp_filter_mode(port->device.name) != PORT_XDP_NATIVE)
		port->xdp.mode = PORT_XDP_GENERIC;
	else if (options.flags & XDP_OPTIONS_ZEROCOPY)
		port->xdp.mode = PORT_XDP_ZERO_COPY;
	else
		port->xdp.mode = PORT_XDP_NATIVE;
	return r;
}

/* ---- monitoring ------------------------------------------------------------------------------ */

static uint64_t missed_frames(const char *interface)
{
	char path[80], text[24] = "";

	snprintf(path, sizeof(path), "/sys/class/net/%.15s/statistics/rx_missed_errors", interface);
	FILE *f = fopen(path, "re");

	if (f) {
		(void)!fgets(text, sizeof(text), f);
		fclose(f);
	}
	return strtoull(text, NULL, 10);
}

static uint32_t length_of(struct xdp_ring ring)
{
	uint32_t consumed = *ring.consumer;

	return *ring.producer - consumed;
}

/* The kernel publishes its position in the fill ring only when it delivers a frame. */
static bool are_rings_empty(const struct xdp_socket *s)
{
	return s->fill.producer && length_of(s->fill) <= UNPUBLISHED_MAX &&
	       length_of(s->receive) == 0;
}

static bool is_starved(const struct port *port, struct xdp_socket *s)
{
	struct xdp_starvation_sample sample = {
		.are_rings_empty = are_rings_empty(s),
		.socket_received = *s->receive.producer,
	};

	/* These queries take a lock in the kernel, so a socket with buffers avoids them. */
	if (sample.are_rings_empty && port->xdp.mode == PORT_XDP_ZERO_COPY) {
		/* A driver also keeps a few buffers outside its ring. */
		sample.nic_can_hold_all = netdev_ethtool_ring_size(port->device.name) >
					  NETDEV_XDP_FILL_FRAMES * 3 / 4;
		sample.nic_missed = missed_frames(port->device.name);
	}
	for (uint16_t q = 0; q < port->device_queues; q++)
		sample.port_received += port->queue[q].rx_frames;
	return xdp_starvation_update(&s->starvation, &sample);
}

uint64_t netdev_xdp_refresh(struct port *port)
{
	struct xdp_port *xdp = &port->xdp;
	uint64_t now_ns = idle_clock_ns(), drops = 0, fill_empty = 0;
	bool is_sample_due = now_ns - xdp->sampled_ns >= XDP_STARVATION_INTERVAL_NS;

	if (is_sample_due)
		xdp->sampled_ns = now_ns;
	for (struct xdp_socket *s = xdp->socket; s < xdp->socket + port->pair_count; s++) {
		struct xdp_statistics stats = { 0 };
		socklen_t bytes = sizeof(stats);

		if (getsockopt(s->fd, SOL_XDP, XDP_STATISTICS, &stats, &bytes) < 0)
			continue;
		drops += stats.rx_ring_full - s->overflows;
		s->overflows = stats.rx_ring_full;
		fill_empty += stats.rx_fill_ring_empty_descs;
		xdp->is_faulty |= xdp->mode == PORT_XDP_ZERO_COPY && stats.tx_invalid_descs != 0;
		xdp->is_faulty |= is_sample_due && is_starved(port, s);
	}
	xdp->fill_empty = fill_empty;
	return drops;
}
