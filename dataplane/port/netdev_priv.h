/* SPDX-License-Identifier: Apache-2.0 */
/*
 * netdev_priv.h: what netdev_dpdk.c (ports come and go), netdev_status.c (their links),
 * netdev_queue.c (the polling) and netdev_wake.c (the sleeping) share.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_PRIV_H
#define CAIRN_DATAPLANE_PORT_NETDEV_PRIV_H

#include <stdatomic.h>

#include "dataplane/port/cable.h"
#include "dataplane/port/frame.h"
#include "dataplane/port/netdev_bond.h"
#include "dataplane/port/netdev_device.h"
#include "dataplane/port/netdev_dpdk.h"
#include "dataplane/port/netdev_memif.h"
#include "dataplane/port/netdev_udp.h"
#include "dataplane/port/netdev_xdp.h"
#include "dataplane/port/packet_socket.h"
#include "dataplane/port/sleeper.h"
#include "dataplane/port/watchdog.h"

#define LOCAL_QUEUE WORKERS_MAX /* of programs of this machine, behind the workers' */

struct rte_mempool;
struct rte_ring;

/* One for all ports; written by netdev_dpdk_start. */
extern struct netdev_process {
	struct rte_mempool *pool[WORKERS_MAX]; /* by worker; one for all at a NUMA node */
	bool barrier_missing; /* no membarrier(): the bursts pay for a fence each */
	bool has_xdp;	      /* a port is af_xdp: */
	uint16_t jumbo_mtu;   /* 0 without jumbo frames */
	const char *driver_args;
} netdev_process;

struct port;

/* One queue pair of DPDK's. AF_XDP has a device for each queue of the interface. */
struct queue_pair {
	uint16_t device, queue;
};

/*
 * One worker's side of a port. Only its owner's thread writes it, but for `inbox` and `outbox`
 * (any worker of the port puts in, the owner takes out) and `section` (read by the DPDK interrupt
 * thread, see __wrap_memif_free_regions).
 */
struct netdev {
	/* For whoever passes it a frame, too. */
	_Alignas(THREAD_LINE_BYTES) struct port *port;
	atomic_bool started; /* the device runs (memif: has reached its server once) */
	bool has_queue;	     /* owns the queue pairs `index`, `index` + workers, and so on */
	atomic_int event;    /* readable when a frame comes; not with memif */
	struct sleeper *_Atomic sleeper; /* whom to ring for it; NULL: it does not sleep */
	struct netdev *sender;		 /* who sends for it when it has none */
	struct rte_mempool *pool;	 /* of the frames that it makes */
	atomic_bool link_up;		 /* of queue 0 also read by workers without a queue */
	atomic_bool stalled;		 /* the verdict of `watchdog` */
	uint16_t index;
	struct rte_ring *inbox;	 /* frames others received for us; NULL: not shared */
	struct rte_ring *outbox; /* frames to send for who has no queue; NULL: none */

	/* The owner's alone, and written with each burst. */
	_Alignas(THREAD_LINE_BYTES) _Atomic uint64_t section; /* odd: inside a driver's burst */
	bool busy;	       /* its queue pairs had frames when they were looked at last */
	bool spins;	       /* see netdev_dpdk_spin */
	bool was_empty;	       /* udp: the last read of its sockets returned nothing */
	uint16_t turn;	       /* the queue pair to look at first */
	uint16_t mesh_turn;    /* the port to poll first: 0, or a cable's index plus 1 */
	struct shm_queue *shm; /* shared-memory clients, or NULL */
	uint64_t link_check_ns, link_restart_ns;
	uint64_t lost;	 /* of port->lost: already in counters */
	uint32_t opened; /* port->opened, as seen last */
	struct netdev_counters counters;
	struct watchdog watchdog;
	_Atomic uint32_t untried_buffers; /* see netdev_dpdk_port.is_on_trial */
	/* Traffic of this device queue alone. netdev_dpdk_report reads it. */
	_Atomic uint64_t rx_frames, rx_bytes, tx_frames, tx_bytes, tx_dropped, tx_jumbo;
	_Atomic uint64_t rx_misdirected; /* frames for a shard that belongs to another queue */
};

struct port {
	struct netdev_device device;
	struct netdev_dpdk_port wanted; /* its device is `text` */
	char text[NETDEV_DEVICE_BYTES + 16];
	uint32_t number; /* makes the names of its DPDK objects unique, even after a failed open */
	int interface;	 /* the kernel's index of it; 0: none, or it is gone */
	uint32_t patience; /* calls of netdev_dpdk_watch until it is tried again */
	uint16_t queue_count, device_queues, port_base;
	uint16_t pair_count;
	struct queue_pair pair[QUEUE_PAIRS_MAX];
	struct memif_link memif;
	struct packet_ring packet[QUEUE_PAIRS_MAX]; /* af_packet, by queue */
	struct udp_port udp;
	struct xdp_port xdp;
	struct bond bond;
	bool steered;		      /* flow rules are installed */
	struct netdev_error fallback; /* otherwise, why not */
	char driver[24];
	uint16_t wire_mtu; /* unlike the MTU in `identity`, it can exceed NETDEV_MTU_MAX */
	uint32_t direct_count;
	struct port *direct[NODES_MAX - 1]; /* the cables attached to this port */
	struct cable cable;		    /* if this port is itself a cable */
	/* Written by netdev_dpdk_open and netdev_dpdk_watch, read by all. */
	_Atomic uint64_t identity;     /* MAC address; the upper 16 bits: MTU */
	_Atomic uint16_t fragment_mtu; /* see struct netdev_link */
	atomic_bool carrier;	       /* false: the kernel says that its interface is down */
	atomic_bool up;		       /* its driver says that the link is up */
	_Atomic uint64_t lost;	       /* frames that its driver had no room for, since the start */
	uint64_t pair_lost[QUEUE_PAIRS_MAX]; /* the driver's counts, as seen last */
	_Atomic uint32_t opened;	     /* times it was opened again */
	atomic_bool listening;		     /* netdev_dpdk_listen */
	struct netdev queue[WORKERS_MAX + 1];
};

#define IDENTITY_MTU_SHIFT 48u

/* Finds or creates the device of a queue pair. Returns 0, or a negative errno with *error set. */
int netdev_port_probe(struct port *port, uint16_t pair, uint16_t *ret_device,
		      struct netdev_error *error);

/* Removes the closed device of an af_packet port, so that it can be created again. */
void netdev_port_remove(const struct port *port);

/* netdev_port_start: starts its devices. 0 or a negative errno. */
int netdev_port_start(struct port *port);

/*
 * netdev_port_refresh: asks its drivers for `up` and `lost`, which some take milliseconds for, or
 * seconds, or a lock of the kernel's: never in a polling thread. memif's only read memory: there
 * the owner of the queue asks, within a burst.
 */
void netdev_port_refresh(struct port *port);

/* The part of netdev_maintain that restarts a memif client whose link is down. */
void netdev_reconnect(struct netdev *dev, uint64_t now_ns);

/* The part of netdev_maintain that runs the watchdog. Cables have keepalives instead. */
void netdev_watchdog_run(struct netdev *dev, uint64_t now_ns);

/* Returns how many buffers this queue sends while the port is on trial. */
uint32_t netdev_watchdog_trial_size(const struct netdev *dev);

/* Returns true if the watchdog of any queue reports a stall. Any thread may call this. */
bool netdev_port_stalled(const struct port *port);

/* netdev_wake_open: finds out what wakes the owners of its queues. The port is started. */
void netdev_wake_open(struct port *port);

/* Like netdev_send and netdev_maintain, but for this port alone. They add to `counters`. */
uint32_t netdev_queue_send(struct netdev *dev, const struct netdev_buf *bufs, uint32_t count,
			   struct netdev_counters *counters);
bool netdev_queue_maintain(struct netdev *dev, uint64_t now_ns, struct netdev_counters *counters);

/* The parts of netdev_send and netdev_maintain for a port with cables. */
uint32_t netdev_mesh_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count);
void netdev_mesh_maintain(struct netdev *dev, uint64_t now_ns);

/* Readdresses a frame from the cable `direct` to `port`. Returns false if it was a keepalive. */
bool netdev_mesh_accept(const struct port *port, struct port *direct, uint8_t *frame,
			uint32_t bytes);

/* While this is set, poll() and connect() do not block the calling thread. */
extern _Thread_local bool netdev_nowait;

static inline bool port_is_nic(const struct port *port)
{
	return port->device.kind == NETDEV_PCI_NIC || port->device.kind == NETDEV_VMBUS_NIC;
}

/* Such a port has no DPDK device, and so no queue pairs. */
static inline bool port_is_udp(const struct port *port)
{
	return port->device.kind == NETDEV_UDP;
}

static inline bool port_is_cable(const struct port *port)
{
	return port->cable.config.peer_ip != 0;
}

static inline bool port_is_memif(const struct port *port)
{
	return port->device.kind == NETDEV_MEMIF || port->device.kind == NETDEV_MEMIF_SERVER;
}

/* netdev_ring: its owner finds news at this netdev. */
static inline void netdev_ring(struct netdev *dev)
{
	struct sleeper *sleeper = atomic_load_explicit(&dev->sleeper, memory_order_acquire);

	if (sleeper)
		sleeper_ring(sleeper);
}

/*
 * burst_enter, burst_leave: around everything that uses the port's devices: nobody takes them away
 * in between (netdev_dpdk.c, "a peer's death against a burst in progress").
 */
static inline void burst_enter(struct netdev *dev)
{
	uint64_t s = atomic_load_explicit(&dev->section, memory_order_relaxed);

	atomic_store_explicit(&dev->section, s + 1, memory_order_relaxed);
	if (netdev_process.barrier_missing)
		atomic_thread_fence(memory_order_seq_cst);
	else
		atomic_signal_fence(memory_order_seq_cst);
}

static inline void burst_leave(struct netdev *dev)
{
	uint64_t s = atomic_load_explicit(&dev->section, memory_order_relaxed);

	atomic_store_explicit(&dev->section, s + 1, memory_order_release);
}

#endif
