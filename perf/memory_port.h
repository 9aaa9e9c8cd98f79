/* SPDX-License-Identifier: Apache-2.0 */
/*
 * memory_port.h: ports in memory, beside the real ones behind dataplane/port/netdev.h, for programs
 * that play several hosts in one thread. What is sent at one arrives at another, by its MAC
 * address, in order and without a copy; a broadcast at all others. The linker brings every call of
 * netdev.h here first (--wrap, see meson.build); calls for other ports go on to them.
 */
#ifndef CAIRN_PERF_MEMORY_PORT_H
#define CAIRN_PERF_MEMORY_PORT_H

#include "dataplane/port/netdev.h"

#define MEMORY_PORTS_MAX   8u
#define MEMORY_FRAMES_MAX  4096u  /* that wait at one port; more are lost */
#define MEMORY_BUFFERS_MAX 16384u /* of all ports */

/*
 * memory_port_open: a port with that address; one of zeros gets copies only. NULL: no memory, or
 * too many of them.
 */
struct netdev *memory_port_open(const uint8_t mac[6]);

/* memory_ports_close: all of them are gone, with their frames. */
void memory_ports_close(void);

/* memory_port_waiting: frames that have arrived and were not received. */
uint32_t memory_port_waiting(const struct netdev *dev);

/* memory_port_copy: copies of those that `sender` sent arrive at another port, too. */
void memory_port_copy(const struct netdev *dev, const struct netdev *sender, struct netdev *to);

#endif
