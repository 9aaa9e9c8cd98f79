/* SPDX-License-Identifier: Apache-2.0 */
/* Connects a load's libcairn handles to its target, through kernel sockets or a DPDK port. */
#ifndef CAIRN_PERF_PORT_H
#define CAIRN_PERF_PORT_H

#include "dataplane/client/include/cairn_dpdk.h"
#include "perf/load/target.h"

/* With only `target` set, the handles use kernel sockets. */
struct port {
	const struct target *target;
	struct cairn_dpdk *dpdk;
	bool in_lab; /* the DPDK port is on the lab's switch */
};

/*
 * Start DPDK and open a device, or client port number `client` of the target's lab. Like
 * port_connect, they return 0, or print an error and return a negative errno.
 */
int port_open_device(struct port *p, struct cairn_dpdk_options options);
int port_open_lab(struct port *p, uint32_t client, uint32_t handles, enum idle_policy idle);

/*
 * Creates a handle whose server numbers are those of the target. It never uses the nodes in the
 * bitmap `skipped`, nor shared memory.
 */
int port_connect(const struct port *p, struct cairn_options options, uint32_t skipped,
		 struct cairn **ret);

/* Close all handles first. */
void port_close(struct port *p);

#endif
