/* SPDX-License-Identifier: Apache-2.0 */
/*
 * netdev_dpdk.h: how a program gets its netdevs on DPDK. Once per process: netdev_dpdk_start();
 * then one netdev_dpdk_open() per port, which gives one netdev per worker. Everything after that
 * goes through netdev.h.
 *
 * Devices are named by a string:
 *   udp:                    the host's own address and UDP stack (netdev_udp.h)
 *   memif:SOCKET:ID         shared-memory link, client end; SOCKET is an abstract socket name
 *   memif-server:SOCKET:ID  the listening end
 *   af_packet:IFNAME        a kernel interface through a packet socket (needs CAP_NET_RAW)
 *   af_xdp:IFNAME           a kernel interface through AF_XDP (needs root)
 *   pci:DDDD:BB:DD.F        a NIC bound to vfio-pci or uio_pci_generic; NVIDIA's: to its own driver
 *   pci:DDDD:BB:DD.F@2      the second port of a ConnectX-3, which has one address for both
 *   vmbus:UUID              a NIC of Hyper-V, bound to uio_hv_generic
 *
 * A port whose device has fewer queues than there are workers, or cannot steer by UDP port, is
 * shared in software: the owner of a device queue passes a frame for UDP port port_base + s to
 * worker s % queue_count over a ring, and sends for the workers that have no device queue of their
 * own.
 *
 * A port may have one netdev more (`local`), for programs of this machine, which have no other way
 * through a port that the kernel has not got: netdev_dpdk_local.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_DPDK_H
#define CAIRN_DATAPLANE_PORT_NETDEV_DPDK_H

#include "dataplane/port/netdev.h"
#include "dataplane/port/port_stats.h"
#include "replication/core/types.h"

#define NETDEV_PORTS_MAX       32u
#define NETDEV_BUFFERS_DEFAULT 8192u
#define NETDEV_BUFFERS_MIN     1024u
#define NETDEV_BUFFERS_MAX     (1u << 20)
#define NETDEV_DEVICE_BYTES    64u /* of a device string, with its final zero */

/* What failed, for the program to print: names the value and says the cure. */
struct netdev_error {
	int code; /* negative errno, as returned */
	char text[240];
};

enum netdev_memory {
	NETDEV_MEMORY_AUTO = 0, /* huge pages when enough are free, else normal pages */
	NETDEV_MEMORY_HUGE,	/* -ENOMEM when there are not enough */
	NETDEV_MEMORY_NORMAL,
};

struct netdev_dpdk_options {
	const char *const
		*devices;      /* all ports the process will open; NICs must be known at start */
	uint32_t device_count; /* <= NETDEV_PORTS_MAX */
	uint16_t queue_count;  /* of each port, as in netdev_dpdk_port; 0: 1 */
	uint32_t buffers;      /* frame buffers of the process; 0: as many as these ports need */
	enum netdev_memory memory;
	uint16_t mtu; /* of all ports; above NETDEV_MTU_MAX, every buffer holds a jumbo frame */
	const int *memory_node;	       /* of each queue's thread (numa_placement.h); NULL: any */
	const char *driver_args;       /* "DRIVER:NAME=VALUE,... DRIVER:...", or NULL; not copied */
	void (*log)(const char *line); /* receives the drivers' messages, unless it is NULL */
	bool verbose;		       /* include their debug messages */
};

enum netdev_bond { NETDEV_BOND_NONE, NETDEV_BOND_ACTIVE_BACKUP, NETDEV_BOND_LACP };

struct netdev_dpdk_port {
	const char *device;
	enum netdev_bond bond;	 /* for pci: devices */
	const char *bond_device; /* the bond's second member, or NULL; not copied */
	uint16_t steered_shards; /* shards to steer with flow rules, if the NIC can; 0 disables them
				  */
	uint32_t ip;		 /* af_packet and af_xdp ignore other addresses, unless this is 0 */
	uint8_t mac[6];		 /* memif only; all zero: a random one */
	uint16_t queue_count;	 /* one per worker, 1..WORKERS_MAX */
	uint16_t port_base;	 /* UDP port of shard 0, for sharing in software */
	uint16_t shard_count;	 /* udp: binds this many ports of `ip`, from port_base */
	uint16_t descriptors;	 /* of each queue; 0: 1024 */
	uint16_t vlan;		 /* frames leave and come with this tag; 0: without one */
	bool local;		 /* with a netdev for programs of this machine */
	bool wakes;		 /* who polls it will sleep (sleeper.h): a NIC has to interrupt */
	bool keeps_filter;	 /* af_xdp: netdev_dpdk_stop leaves the filter attached */
	bool avoids_zero_copy;	 /* af_xdp */
	bool is_on_trial;	 /* a NIC or af_xdp port first sends each buffer of the pool once */
};

/*
 * netdev_dpdk_start: starts DPDK and makes the buffers. Once per process; takes 0.1 s. The calling
 * thread may poll; its CPU affinity is unchanged. 0, or with *ret_error filled: -EALREADY,
 * -EINVAL an option out of range or a device string that is none, -ENOMEM, -ENODEV a NIC that is
 * not there or not bound to a user-space driver, -EIO DPDK refused for another reason (its words
 * are in the text).
 */
int netdev_dpdk_start(const struct netdev_dpdk_options *options, struct netdev_error *ret_error);

/* Call after the start. Returns -EIO with *ret_error set for a NIC that its driver has rejected. */
int netdev_dpdk_check(const char *device, struct netdev_error *ret_error);

/*
 * Sets huge pages aside for what the drivers allocate later, on each NIC's NUMA node. Call it once
 * the ports are open. Returns 0, or -ENOMEM with *ret_error set.
 */
int netdev_dpdk_keep_margin(uint16_t queue_count, struct netdev_error *ret_error);

/*
 * netdev_dpdk_open: opens a port; ret_queues gets queue_count netdevs, one for each worker's
 * thread. A memif client need not find its server yet: netdev_maintain connects it. 0, or with
 * *ret_error filled: -EINVAL, -ENODEV no such interface or NIC, -EPERM no right to it, -EBUSY the
 * memif server name is taken, -ENOMEM, -ENOSPC more than NETDEV_PORTS_MAX, -EIO anything else DPDK
 * says.
 */
int netdev_dpdk_open(const struct netdev_dpdk_port *port, struct netdev **ret_queues,
		     struct netdev_error *ret_error);

/*
 * netdev_dpdk_local: the netdev for programs of this machine, of a port opened with `local`; for
 * one thread of its own. While it listens it gets the frames for UDP ports that are no shard's, and
 * what workers send to the port's own MAC address. What is sent there goes to the worker that has
 * the shard, everything else to the wire. netdev_dpdk_listen: its owner's; at first it does not.
 */
struct netdev *netdev_dpdk_local(struct netdev *dev);
void netdev_dpdk_listen(struct netdev *local, bool on);

/*
 * Makes the port of `cable` a direct link to one peer. The netdevs of `dev`'s port then also
 * receive from it, and send that peer's frames over it while it works. Open both ports with the
 * same queue_count and `local`, and attach before polling starts.
 */
struct cable_config;
void netdev_dpdk_attach(struct netdev *dev, struct netdev *cable,
			const struct cable_config *config);

/* Returns this thread's netdev on an attached cable, to sleep on, or NULL after the last one. */
struct netdev *netdev_dpdk_cable(const struct netdev *dev, uint32_t index);

/*
 * netdev_dpdk_thread_start: call in each further polling thread before its first netdev call; gives
 * it its own buffer cache. 0 or -ENOMEM: works all the same, slower. The starter of DPDK has one
 * already.
 */
int netdev_dpdk_thread_start(void);

/*
 * How the thread of a netdev sleeps until there are frames; dataplane/port/sleeper.h does all of
 * it. netdev_dpdk_bell: whom to ring when another thread leaves frames for it, or when a link comes
 * or goes. netdev_dpdk_arm: returns a descriptor that is readable from now on when a frame comes;
 * what came before netdev_receive still has to find. NETDEV_BY_BELL: only the bell will tell;
 * NETDEV_SLEEPLESS: nothing will. netdev_dpdk_disarm: ends that. netdev_dpdk_settled: nothing is
 * left that came before; asked after a netdev_receive without frames. netdev_dpdk_wakes: false: the
 * port cannot wake anybody.
 */
#define NETDEV_BY_BELL	 (-1)
#define NETDEV_SLEEPLESS (-2)

struct sleeper;

void netdev_dpdk_bell(struct netdev *dev, struct sleeper *sleeper);
int netdev_dpdk_arm(struct netdev *dev);
void netdev_dpdk_disarm(struct netdev *dev);
bool netdev_dpdk_settled(const struct netdev *dev);
bool netdev_dpdk_wakes(const struct netdev *dev);

/* Tells the queue that its thread never sleeps, so that frames cannot pile up between polls. */
void netdev_dpdk_spin(struct netdev *dev);

/* Call when the descriptor from netdev_dpdk_arm is readable, so that the next receive clears it. */
void netdev_dpdk_signalled(struct netdev *dev);

enum netdev_presence {
	NETDEV_PRESENT,
	NETDEV_ABSENT, /* an interface has vanished; it is opened again when it is back */
	NETDEV_LOST,   /* likewise, and only a new process can open it */
};

/*
 * netdev_dpdk_watch: call every some 10 ms in the thread that started DPDK: looks after links and
 * interfaces, and opens again what was away, so that the polling threads need neither a system call
 * nor a driver that takes its time for it: some take 2 s. Where it is not called, every link but
 * memif's stays as it was at the start. Returns the worst of all ports.
 */
enum netdev_presence netdev_dpdk_watch(void);

/* Returns true if this device is a NIC that has caused NETDEV_LOST. */
bool netdev_dpdk_is_lost(const char *device);

/*
 * Describes the port of `dev`, then its bond members and its cables, and returns their number. Only
 * the thread that calls netdev_dpdk_watch may call this. It does not set `failed`.
 */
uint32_t netdev_dpdk_report(const struct netdev *dev, struct port_stats ret_stats[PORT_STATS_MAX]);

/* netdev_dpdk_queue_count: device queues in use; fewer than queue_count: shared in software. */
uint16_t netdev_dpdk_queue_count(const struct netdev *dev);

/* netdev_dpdk_driver: DPDK's driver of the port, e.g. "net_ice". */
const char *netdev_dpdk_driver(const struct netdev *dev);

/* netdev_dpdk_memory: "huge" or "normal" pages; "none" before the start. */
const char *netdev_dpdk_memory(void);

/*
 * netdev_dpdk_stop: stops the ports; the process should end soon after. No other thread may be
 * polling any more, and no netdev may be used afterwards.
 */
void netdev_dpdk_stop(void);

#endif
