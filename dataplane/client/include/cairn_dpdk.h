/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn_dpdk.h: lets libcairn handles bypass the kernel. Link with `pkg-config --libs cairn-dpdk`.
 *
 * The library contains a private copy of DPDK, with the same drivers as a node. An application that
 * runs DPDK itself should implement cairn_transport.h on its own queues instead. That header also
 * describes how a transport affects event loops, signals and fork().
 */
#ifndef CAIRN_DPDK_H
#define CAIRN_DPDK_H

#include "cairn_transport.h"

#ifdef __cplusplus
extern "C" {
#endif

#define CAIRN_DPDK_HANDLES_MAX 16u
#define CAIRN_DPDK_ERROR_BYTES 256u

struct cairn_dpdk; /* a network port */

/* What a blocking call does while no packet arrives. */
enum cairn_dpdk_idle {
	CAIRN_DPDK_SPIN = 0,	 /* polls continuously; each thread needs its own core */
	CAIRN_DPDK_ADAPTIVE = 1, /* yields the CPU, and then sleeps briefly between polls */
	CAIRN_DPDK_WAIT = 2, /* sleeps; like ADAPTIVE with several handles or without interrupts */
};

/* Zero-initialise the options. Only `device` and `address` are required. */
struct cairn_dpdk_options {
	const char *device;  /* as in a node's configuration, such as "pci:0000:3b:00.1" */
	const char *address; /* an unused address with its prefix length, such as "10.0.0.50/24" */
	const char *gateway; /* the router to nodes in other subnets */
	uint32_t handles;    /* how many handles can be attached at a time; default 1 */
	uint32_t udp_port;   /* the first of one source port per handle; default 7500 */
	uint32_t mtu;	     /* default 1500; a smaller MTU of the device takes precedence */
	uint32_t vlan;	     /* the VLAN ID, or 0 for untagged frames */
	enum cairn_dpdk_idle idle;
	char *error; /* NULL, or CAIRN_DPDK_ERROR_BYTES bytes for an error message */
};

/*
 * Starts DPDK, opens the device and waits up to 10 s for its link. Background threads, which
 * inherit the caller's CPU affinity, monitor the link and respond to ARP and ping while the handles
 * are idle. Returns 0, or fills options->error and returns a negative errno, such as:
 *
 *   -EINVAL    an option is invalid
 *   -ENODEV    the device does not exist, or is not bound to a user-space driver
 *   -EACCES    the user may not open the NIC's file in /dev/vfio
 *   -ENETDOWN  the link stayed down
 *   -EALREADY  an earlier call has started DPDK, which is possible only once per process
 *
 * After -EINVAL, -ENODEV and -EACCES, the call can be repeated. For an NVIDIA or Hyper-V NIC, it
 * sets environment variables until it returns, so no other thread may use the environment then.
 */
int cairn_dpdk_open(const struct cairn_dpdk_options *options, struct cairn_dpdk **ret);

/*
 * Makes a new handle use the port until cairn_close. Any thread may call this, and an idle handle
 * does not block the others. Returns 0, -ENOSPC if options->handles are attached, -EPERM in a
 * forked child, or an error of cairn_set_transport.
 */
int cairn_dpdk_attach(struct cairn_dpdk *port, struct cairn *c);

/*
 * Returns 0 if the port works, or -ENETDOWN while its link is down. -ENODEV means that the device
 * was removed, was reset or has stalled, and only a new process can open it again. In both cases
 * operations time out as they do in a network partition.
 */
int cairn_dpdk_status(const struct cairn_dpdk *port);

/*
 * Stops the port, which may be NULL. Returns 0, or -EBUSY if a handle is still attached. DPDK keeps
 * its memory until the process exits. In a forked child, the call does nothing.
 */
int cairn_dpdk_close(struct cairn_dpdk *port);

#ifdef __cplusplus
}
#endif

#endif
