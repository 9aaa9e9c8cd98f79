/* SPDX-License-Identifier: Apache-2.0 */
/*
 * In-memory ports, for benchmarks that run several hosts in one thread. Frames are delivered by MAC
 * address, in order and without copying. A broadcast reaches all other ports. The linker redirects
 * dataplane/port/netdev.h here (--wrap in meson.build), and calls for real ports are passed
 * through.
 */
#ifndef CAIRN_PERF_MEMORY_PORT_H
#define CAIRN_PERF_MEMORY_PORT_H

#include "dataplane/port/netdev.h"

#define MEMORY_PORTS_MAX   8u
#define MEMORY_FRAMES_MAX  4096u  /* queued per port; excess frames are dropped */
#define MEMORY_BUFFERS_MAX 16384u /* per network */

/*
 * Opens a port on one of WORKERS_MAX networks, each of which belongs to one thread at a time. With
 * an all-zero address it receives only explicit copies. Returns NULL if out of memory or ports.
 */
struct netdev *memory_port_open(uint16_t network, const uint8_t mac[6]);

/* Closes all ports and frees their frames. */
void memory_ports_close(void);

/* Returns the number of frames queued at the port. */
uint32_t memory_port_waiting(const struct netdev *dev);

/* Copies the frames from `sender` that are queued at `dev` to the port `to`. */
void memory_port_copy(const struct netdev *dev, const struct netdev *sender, struct netdev *to);

#endif
