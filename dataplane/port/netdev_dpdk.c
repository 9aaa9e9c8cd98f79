/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/netdev_dpdk.h"

#include <errno.h>
#include <linux/membarrier.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <rte_dev.h>
#include <rte_eal.h>
#include <rte_errno.h>
#include <rte_ethdev.h>
#include <rte_lcore.h>
#include <rte_log.h>
#include <rte_mbuf.h>
#include <rte_ring.h>
#include <rte_version.h>

#include "dataplane/port/netdev_drivers.h"
#include "dataplane/port/netdev_eal.h"
#include "dataplane/port/netdev_ethtool.h"
#include "dataplane/port/netdev_flow.h"
#include "dataplane/port/netdev_log.h"
#include "dataplane/port/netdev_pool.h"
#include "dataplane/port/netdev_priv.h"
#include "dataplane/port/netdev_setup.h"
#include "dataplane/port/packet_socket.h"

#define WATCH_PATIENCE 10u /* calls of netdev_dpdk_watch between two tries to open a port */

_Static_assert(RTE_MBUF_DEFAULT_DATAROOM >= NETDEV_FRAME_MAX, "a frame fits one mbuf");

struct netdev_process netdev_process;

static struct {
	bool started;
	const char *memory;
	int socket; /* to ask the kernel about interfaces; -1: none */
	uint32_t next_number;
	struct port *port[NETDEV_PORTS_MAX];
	_Atomic uint32_t port_count; /* DPDK's interrupt thread reads the ports below it */
} dpdk = { .memory = "none", .socket = -1 };

/* ---- start ---- */

static int eal_start(struct netdev_eal *eal, const int *memory_node, struct netdev_error *error)
{
	char said[NETDEV_LOG_BYTES];

	netdev_log_clear();
	if (netdev_drivers_prepare)
		netdev_drivers_prepare();
	int r = rte_eal_init(eal->argc, eal->argv);

	if (r < 0)
		return netdev_fail(error, rte_errno == ENOMEM ? -ENOMEM : -EIO,
				   "cannot initialise DPDK (%s memory): %s", dpdk.memory,
				   netdev_log_last(said));
	if (eal->nic_count > 0)
		eal->buffers += netdev_setup_buffers(eal->workers);
	/* Ordinary pages are one piece, wherever this thread has them. */
	if (!netdev_pool_create(eal->buffers, eal->huge ? memory_node : NULL, eal->workers))
		return netdev_fail(error, -ENOMEM, "no memory for %u frame buffers (%s memory): %s",
				   eal->buffers, dpdk.memory, rte_strerror(rte_errno));
	return 0;
}

int netdev_dpdk_start(const struct netdev_dpdk_options *options, struct netdev_error *ret_error)
{
	static struct netdev_eal eal;
	uint32_t buffers = options->buffers;

	if (dpdk.started)
		return netdev_fail(ret_error, -EALREADY,
				   "DPDK is already initialised in this process");
	if (buffers && (buffers < NETDEV_BUFFERS_MIN || buffers > NETDEV_BUFFERS_MAX))
		return netdev_fail(ret_error, -EINVAL,
				   "%u frame buffers: the number must be %u to %u", buffers,
				   NETDEV_BUFFERS_MIN, NETDEV_BUFFERS_MAX);
	if (options->device_count > NETDEV_PORTS_MAX)
		return netdev_fail(ret_error, -EINVAL, "%u ports: at most %u are supported",
				   options->device_count, NETDEV_PORTS_MAX);
	FILE *log = netdev_log_open(options->log, options->verbose);
	if (!log)
		return netdev_fail(ret_error, -ENOMEM, "no memory for a log stream");
	rte_openlog_stream(log);
	int r = netdev_eal_fill(&eal, options, ret_error);

	if (r == 0)
		r = netdev_pool_check_mappings(eal.vfio_pages, ret_error);
	if (r < 0)
		return r;
	dpdk.memory = eal.huge ? "huge" : "normal";
	netdev_process.barrier_missing =
		syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0, 0) != 0;
	netdev_process.jumbo_mtu = options->mtu > NETDEV_MTU_MAX ? options->mtu : 0;
	netdev_process.driver_args = options->driver_args;
	netdev_process.has_xdp = eal.xdp;
	dpdk.started = true;
	return eal_start(&eal, options->memory_node, ret_error);
}

int netdev_dpdk_thread_start(void)
{
	if (rte_lcore_id() != LCORE_ID_ANY)
		return 0;
	return rte_thread_register() == 0 ? 0 : -ENOMEM;
}

const char *netdev_dpdk_memory(void)
{
	return dpdk.memory;
}

uint16_t netdev_dpdk_queue_count(const struct netdev *dev)
{
	return dev->port->device_queues;
}

const char *netdev_dpdk_driver(const struct netdev *dev)
{
	struct rte_eth_dev_info info;

	if (port_is_udp(dev->port))
		return dev->port->driver;
	if (rte_eth_dev_info_get(dev->port->pair[0].device, &info) != 0)
		return "unknown";
	return info.driver_name;
}

/* ---- open ---- */

/* Adds the device's queues to the port's. 0 or a negative errno. */
static int device_configure(struct port *port, uint16_t device)
{
	struct netdev_setup wanted = {
		.kind = port->device.kind,
		.workers = port->queue_count,
		.descriptors = port->wanted.descriptors,
		.vlan = port->wanted.vlan != 0,
		.wakes = port->wanted.wakes && netdev_nic_interrupts(&port->device),
		.mtu = netdev_process.jumbo_mtu,
		.member_driver = port->bond.count > 0 ? port->bond.stats[0].driver : NULL,
		.first = port->pair_count,
		.pool = netdev_process.pool,
	};
	int queues = netdev_setup_device(device, &wanted);

	for (int q = 0; q < queues; q++)
		port->pair[port->pair_count++] = (struct queue_pair) { device, (uint16_t)q };
	return queues < 0 ? queues : 0;
}

static bool of_kernel(const struct port *port)
{
	return port->device.kind == NETDEV_AF_PACKET_IF || port->device.kind == NETDEV_AF_XDP_IF;
}

static int queue_pairs_open(struct port *port, struct netdev_error *error)
{
	bool xdp = port->device.kind == NETDEV_AF_XDP_IF;
	uint16_t devices = xdp ? netdev_ethtool_queues(port->device.name) : 1;
	char said[NETDEV_LOG_BYTES];

	/* A driver starts with a queue for each CPU, so this is needed after every boot. */
	if (devices > QUEUE_PAIRS_MAX) {
		if (netdev_ethtool_confine(port->device.name, port->queue_count, error) < 0)
			return error->code;
		devices = port->queue_count;
	}
	if (of_kernel(port))
		netdev_interface_raise(dpdk.socket, port->device.name);
	if (xdp && netdev_xdp_prepare(port, error) < 0)
		return error->code;
	port->pair_count = 0;
	memset(port->pair_lost, 0, sizeof(port->pair_lost));
	for (uint16_t i = 0; i < devices; i++) {
		uint16_t device = 0;
		int r = netdev_port_probe(port, i, &device, error);

		if (r < 0)
			return r;
		netdev_log_clear();
		r = device_configure(port, device);
		if (r < 0)
			return netdev_fail(error, r == -ENOMEM ? r : -EIO,
					   "cannot set up %s: %s (%s)", port->text,
					   rte_strerror(-r), netdev_log_last(said));
	}
	/* For a filter, virtio enables its spare queues. A socket can only receive there. */
	uint16_t senders = xdp ? netdev_ethtool_transmit_queues(port->device.name) : UINT16_MAX;

	/* The workers have read it by the time a port is opened again. */
	if (port->device_queues == 0)
		port->device_queues =
			(uint16_t)min_u64(min_u64(port->pair_count, senders), port->queue_count);
	if (port->pair_count < port->device_queues)
		return netdev_fail(error, -EIO, "%s has fewer queues than before", port->text);
	return xdp ? netdev_xdp_start(port, error) : 0;
}

/* A worker that loses its core while it puts a frame in does not make the others wait (RTS). */
static struct rte_ring *ring_make(const struct port *port, const char *what, uint16_t q)
{
	char name[32];

	snprintf(name, sizeof(name), "%s%u.%u", what, port->number, q);
	return rte_ring_create(name, NETDEV_HANDOFF_RING, SOCKET_ID_ANY,
			       RING_F_SC_DEQ | RING_F_MP_RTS_ENQ);
}

/* The queue of programs of this machine. Every worker's inbox is there already. */
static int local_init(struct port *port)
{
	struct netdev *local = &port->queue[LOCAL_QUEUE];

	local->port = port;
	local->index = LOCAL_QUEUE;
	local->sender = &port->queue[0];
	local->pool = netdev_process.pool[0];
	local->inbox = ring_make(port, "in", LOCAL_QUEUE);
	return local->inbox ? 0 : -ENOMEM;
}

static int queues_init(struct port *port)
{
	bool lacking = port->device_queues < port->queue_count, alone = port->queue_count == 1;

	for (uint16_t q = 0; q < port->queue_count; q++) {
		struct netdev *dev = &port->queue[q];

		dev->port = port;
		dev->index = dev->turn = q;
		dev->has_queue = q < port->device_queues;
		dev->sender = &port->queue[q % port->device_queues];
		dev->pool = netdev_process.pool[q];
		dev->untried_buffers = netdev_watchdog_trial_size(dev);
		if (!alone || port->wanted.local || port_is_udp(port)) {
			dev->inbox = ring_make(port, "in", q);
			if (!dev->inbox)
				return -ENOMEM;
		}
		if (dev->has_queue && (lacking || (port->wanted.local && q == 0))) {
			dev->outbox = ring_make(port, "out", q);
			if (!dev->outbox)
				return -ENOMEM;
		}
	}
	return port->wanted.local ? local_init(port) : 0;
}

int netdev_port_start(struct port *port)
{
	int r = 0;

	for (uint16_t i = 0; r == 0 && i < port->pair_count; i++) {
		if (port->pair[i].queue != 0)
			continue;
		netdev_nowait = port_is_memif(port);
		r = rte_eth_dev_start(port->pair[i].device);
		netdev_nowait = false;
		if (r == 0)
			r = netdev_bond_started(&port->bond);
		if (r == 0 && port->wanted.vlan != 0)
			r = netdev_setup_vlan(port->pair[i].device, port->wanted.vlan);
	}
	for (uint16_t q = 0; q < port->device_queues; q++)
		atomic_store_explicit(&port->queue[q].started, r == 0, memory_order_release);
	return r;
}

static void identity_set(struct port *port, const uint8_t mac[6], uint16_t mtu)
{
	uint64_t identity = min_u64(mtu, NETDEV_MTU_MAX) << IDENTITY_MTU_SHIFT;

	port->wire_mtu = (uint16_t)min_u32(mtu, max_u32(netdev_process.jumbo_mtu, NETDEV_MTU_MAX));
	memcpy(&identity, mac, 6);
	atomic_store_explicit(&port->identity, identity, memory_order_relaxed);
}

static void identity_read(struct port *port)
{
	struct rte_ether_addr mac = { 0 };
	uint16_t mtu = NETDEV_MTU_MAX;

	(void)rte_eth_macaddr_get(port->pair[0].device, &mac);
	if (rte_eth_dev_get_mtu(port->pair[0].device, &mtu) != 0)
		mtu = NETDEV_MTU_MAX;
	if (port_is_memif(port))
		mtu = NETDEV_JUMBO_MTU_MAX;
	identity_set(port, mac.addr_bytes, mtu);
	atomic_store(&port->carrier, true);
}

/* The kernel's index of the interface, 0 of none; then the last known address and MTU stay. */
static int interface_read(struct port *port)
{
	struct netdev_link link;
	int index = netdev_interface_read(dpdk.socket, port->device.name, &link);

	if (index > 0)
		identity_set(port, link.mac, link.mtu);
	atomic_store(&port->carrier, index > 0 && link.up);
	return index > 0 ? index : 0;
}

static int port_start(struct port *port, struct netdev_error *error)
{
	char said[NETDEV_LOG_BYTES];

	identity_read(port);
	if (of_kernel(port))
		port->interface = interface_read(port);
	netdev_log_clear();
	int r = netdev_port_start(port);

	/* A memif client without a server yet: netdev_maintain goes on trying. */
	if (r < 0 && port->device.kind != NETDEV_MEMIF)
		return netdev_fail(error, -EIO, "cannot start %s: %s (%s)", port->text,
				   rte_strerror(-r), netdev_log_last(said));
	if (port_is_nic(port) && !netdev_setup_can_poll(port->pair[0].device))
		return netdev_fail(error, -ENOTSUP,
				   "%s cannot poll %s: use the appliance image, a Debian 13 build "
				   "or an af_packet: device",
				   rte_version(), port->text);
	netdev_wake_open(port);
	for (uint16_t q = 0; port->device.kind == NETDEV_AF_PACKET_IF && q < port->device_queues;
	     q++) {
		packet_socket_map(&port->packet[q], port->queue[q].event);
		/* Without the filter, the workers discard the same frames themselves. */
		if (port->wanted.ip != 0)
			(void)packet_socket_filter(port->queue[q].event, port->wanted.ip);
	}
	if (!port_is_memif(port))
		netdev_port_refresh(port);
	return 0;
}

/* Returns 0, or a negative errno with the reason in port->fallback. */
static int steer(struct port *port)
{
	struct netdev_flow flow = { .driver = port->driver,
				    .port_base = port->port_base,
				    .shards = port->wanted.steered_shards,
				    .workers = port->queue_count,
				    .queues = port->device_queues };
	uint64_t identity = port->identity;
	int r = 0;

	memcpy(flow.mac, &identity, sizeof(flow.mac));
	if (flow.queues == 1)
		return netdev_fail(&port->fallback, -ENOTSUP, "the device has one queue");
	if (flow.shards == 0)
		return netdev_fail(&port->fallback, -ENOTSUP, "flow rules are disabled");
	if (port->bond.count == 0)
		return netdev_flow_install(port->pair[0].device, &flow, &port->fallback);
	for (uint16_t i = 0; r == 0 && i < port->bond.count; i++) {
		flow.driver = port->bond.stats[i].driver;
		r = netdev_flow_install(port->bond.member[i], &flow, &port->fallback);
	}
	return r;
}

static int port_open(struct port *port, struct netdev_error *error)
{
	int r = port_is_udp(port) ? netdev_udp_open(port, error) : queue_pairs_open(port, error);

	if (r == 0 && queues_init(port) < 0)
		return netdev_fail(error, -ENOMEM, "no memory for the queues of %s", port->text);
	if (r == 0 && port_is_udp(port))
		return netdev_port_start(port);
	if (r == 0 && port_is_nic(port) && port->bond.count == 0)
		netdev_setup_watch(port->pair[0].device, port->text);
	if (r == 0)
		r = port_start(port, error);
	if (r < 0)
		return r;
	snprintf(port->driver, sizeof(port->driver), "%s", netdev_dpdk_driver(&port->queue[0]));
	port->steered = port->queue_count > 1 && steer(port) == 0;
	return 0;
}

int netdev_dpdk_open(const struct netdev_dpdk_port *wanted, struct netdev **ret_queues,
		     struct netdev_error *ret_error)
{
	struct netdev_device device;
	int r = netdev_device_parse(wanted->device, &device, ret_error);

	if (r < 0)
		return r;
	must(netdev_process.pool[0]);
	if (wanted->queue_count == 0 || wanted->queue_count > WORKERS_MAX)
		return netdev_fail(ret_error, -EINVAL,
				   "%u queues for %s: the number must be 1 to %u",
				   wanted->queue_count, wanted->device, WORKERS_MAX);
	if (wanted->descriptors && (wanted->descriptors < 64 || wanted->descriptors > 16384))
		return netdev_fail(ret_error, -EINVAL,
				   "%u descriptors for %s: the number must be 64 to 16384",
				   wanted->descriptors, wanted->device);
	if (dpdk.port_count == NETDEV_PORTS_MAX)
		return netdev_fail(ret_error, -ENOSPC,
				   "cannot open %s: at most %u ports are supported", wanted->device,
				   NETDEV_PORTS_MAX);
	if (device.kind == NETDEV_AF_PACKET_IF || device.kind == NETDEV_AF_XDP_IF) {
		r = netdev_interface_check(&device, ret_error);
		if (r < 0)
			return r;
		if (dpdk.socket < 0)
			dpdk.socket = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	}
	struct port *port = aligned_alloc(THREAD_LINE_BYTES, sizeof(*port));

	if (!port)
		return netdev_fail(ret_error, -ENOMEM, "no memory for %s", wanted->device);
	memset(port, 0, sizeof(*port));
	port->device = device;
	port->number = dpdk.next_number++;
	port->wanted = *wanted;
	snprintf(port->text, sizeof(port->text), "%s", wanted->device);
	port->wanted.device = port->text;
	port->queue_count = wanted->queue_count;
	port->port_base = wanted->port_base;
	if (port_is_memif(port))
		netdev_memif_add(&port->memif, port->device.name, device.id,
				 device.kind == NETDEV_MEMIF_SERVER);
	if (port_is_udp(port))
		port->udp.reader = calloc(port->queue_count, sizeof(*port->udp.reader));
	if (port_is_udp(port) && !port->udp.reader)
		r = netdev_fail(ret_error, -ENOMEM, "no memory for %s", wanted->device);
	else
		r = port_open(port, ret_error);
	if (r < 0) {
		if (port->xdp.has_attached)
			xdp_filter_detach(port->device.name, port->wanted.ip);
		free(port->udp.reader);
		/* DPDK's part of the port, and memif's, remain until the process ends. */
		if (!port_is_memif(port))
			free(port);
		return r;
	}
	for (uint16_t q = 0; q < port->queue_count; q++)
		ret_queues[q] = &port->queue[q];
	dpdk.port[dpdk.port_count] = port;
	dpdk.port_count++;
	return 0;
}

static void queue_pairs_close(struct port *port)
{
	netdev_bond_stop(&port->bond);
	for (uint16_t i = 0; i < port->pair_count; i++) {
		packet_socket_unmap(&port->packet[i]);
		if (port->pair[i].queue != 0)
			continue;
		(void)rte_eth_dev_stop(port->pair[i].device);
		(void)rte_eth_dev_close(port->pair[i].device);
	}
	port->pair_count = 0;
}

void netdev_dpdk_stop(void)
{
	if (!netdev_process.pool[0])
		return;
	/*
	 * DPDK's interrupt thread lives to the end of the process and looks at memif devices and at
	 * DPDK's own memory whenever a peer does something: closing the former or unmapping the
	 * latter (rte_eal_cleanup) now and then crashes it. The kernel closes both with the
	 * process, and peers see an end of file either way. There are no files to remove.
	 */
	for (uint32_t i = 0; i < dpdk.port_count; i++) {
		enum netdev_kind kind = dpdk.port[i]->device.kind;

		/* A driver may wait forever for a dead NIC. The kernel stops the NIC on exit. */
		if (kind == NETDEV_PCI_NIC &&
		    (netdev_setup_lost() || netdev_port_stalled(dpdk.port[i])))
			continue;
		/* Closing the device would detach the filter. */
		if (dpdk.port[i]->xdp.has_filter && dpdk.port[i]->wanted.keeps_filter)
			continue;
		if (kind != NETDEV_MEMIF && kind != NETDEV_MEMIF_SERVER)
			queue_pairs_close(dpdk.port[i]);
	}
	netdev_log_flush();
	netdev_process.pool[0] = NULL;
}

/* ---- a peer's death against a burst in progress ---- */

/*
 * When a memif peer goes away, DPDK's interrupt thread clears the driver's "connected" flag and
 * then unmaps the shared memory, without looking whether a polling thread is in the middle of a
 * burst over it. The linker gives us the unmapping call (--wrap, see meson.build): wait until every
 * burst that may have started before the flag was cleared is over. The bursts only count; the
 * barrier is made here, on their behalf.
 */
void __real_memif_free_regions(void *eth_dev);
void __wrap_memif_free_regions(void *eth_dev);

static void burst_wait(struct netdev *dev)
{
	const struct timespec pause = { .tv_nsec = 20000 };
	uint64_t s = atomic_load_explicit(&dev->section, memory_order_acquire);

	while ((s & 1) && atomic_load_explicit(&dev->section, memory_order_acquire) == s)
		nanosleep(&pause, NULL);
}

/* Whoever enters from here on sees what was written before; all others have left. */
static void bursts_wait(void)
{
	atomic_thread_fence(memory_order_seq_cst);
	if (!netdev_process.barrier_missing)
		(void)syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0);
	for (uint32_t i = 0; i < dpdk.port_count; i++)
		for (uint16_t q = 0; q < dpdk.port[i]->device_queues; q++)
			burst_wait(&dpdk.port[i]->queue[q]);
}

/* bells_ring: a link has come or gone, and with it what would wake those who sleep. */
static void bells_ring(void)
{
	for (uint32_t i = 0; i < dpdk.port_count; i++)
		for (uint16_t q = 0; q < dpdk.port[i]->device_queues; q++)
			netdev_ring(&dpdk.port[i]->queue[q]);
}

void __wrap_memif_free_regions(void *eth_dev)
{
	struct memif_link *link = netdev_memif_lose(eth_dev);

	bursts_wait();
	if (link)
		netdev_memif_drop(link);
	__real_memif_free_regions(eth_dev);
	bells_ring();
}

/* Likewise the call that makes a link, once both ends have agreed. */
int __real_memif_connect(void *eth_dev);
int __wrap_memif_connect(void *eth_dev);

int __wrap_memif_connect(void *eth_dev)
{
	int r = __real_memif_connect(eth_dev);

	if (r == 0)
		netdev_memif_connect(eth_dev);
	bells_ring();
	return r;
}

/*
 * A memif client that dies between its connect and the server's first message makes that sendmsg
 * fail; the driver then closes the socket but leaves it registered with DPDK's interrupt thread,
 * which aborts the process over it. (It would also be killed by SIGPIPE.) Pretend that the message
 * went out: the end of file that follows takes the ordinary way of a lost connection.
 *
 * What does go out, and comes in, tells netdev_memif.c how to wake the other end.
 */
ssize_t __real_sendmsg(int fd, const struct msghdr *message, int flags);
ssize_t __wrap_sendmsg(int fd, const struct msghdr *message, int flags);

ssize_t __wrap_sendmsg(int fd, const struct msghdr *message, int flags)
{
	ssize_t n = __real_sendmsg(fd, message, flags | MSG_NOSIGNAL);
	int type = 0;
	socklen_t size = sizeof(type);

	if (n > 0)
		netdev_memif_observe(fd, message);
	if (n >= 0 || (errno != EPIPE && errno != ECONNRESET && errno != ENOTCONN))
		return n;
	if (getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size) != 0 || type != SOCK_SEQPACKET)
		return n; /* not memif's */
	return (ssize_t)message->msg_iov[0].iov_len;
}

ssize_t __real_recvmsg(int fd, struct msghdr *message, int flags);
ssize_t __wrap_recvmsg(int fd, struct msghdr *message, int flags);

ssize_t __wrap_recvmsg(int fd, struct msghdr *message, int flags)
{
	ssize_t n = __real_recvmsg(fd, message, flags | MSG_CMSG_CLOEXEC);

	if (n > 0)
		netdev_memif_observe(fd, message);
	return n;
}

/* ---- an interface that vanishes and returns ---- */

static void port_leave(struct port *port)
{
	for (uint16_t q = 0; q < port->device_queues; q++)
		atomic_store(&port->queue[q].started, false);
	bursts_wait();
	queue_pairs_close(port);
	netdev_port_remove(port);
	port->interface = 0;
	bells_ring();
}

/* Queues that came later (ethtool -L) have nobody who hears them. */
static bool queue_pairs_changed(struct port *port)
{
	if (port->patience > 0) {
		port->patience--;
		return false;
	}
	port->patience = WATCH_PATIENCE;
	return netdev_ethtool_queues(port->device.name) != port->pair_count;
}

static void port_return(struct port *port)
{
	struct netdev_error error;

	if (port->patience > 0) {
		port->patience--;
		return;
	}
	port->patience = WATCH_PATIENCE;
	/* Before any worker can use it: its owner counts it (netdev_maintain). */
	atomic_fetch_add(&port->opened, 1);
	if (queue_pairs_open(port, &error) == 0 && port_start(port, &error) == 0) {
		port->patience = 0;
		bells_ring();
		return;
	}
	queue_pairs_close(port);
	netdev_port_remove(port);
	port->interface = 0;
}

/*
 * A packet socket's driver keeps no buffers of ours, so it can be closed and opened again. That of
 * AF_XDP never gives back those it was to fill, and a NIC cannot be named to DPDK later.
 */
enum netdev_presence netdev_dpdk_watch(void)
{
	enum netdev_presence presence = NETDEV_PRESENT;

	netdev_setup_run_timers();
	netdev_log_flush();
	if (netdev_setup_lost()) /* its driver might wait long for an answer */
		return NETDEV_LOST;
	for (uint32_t i = 0; i < dpdk.port_count; i++) {
		struct port *port = dpdk.port[i];

		if (!port_is_memif(port))
			netdev_port_refresh(port);
		if (!of_kernel(port))
			continue;
		int index = interface_read(port);

		if (port->device.kind == NETDEV_AF_XDP_IF &&
		    (index != port->interface || queue_pairs_changed(port)))
			return NETDEV_LOST;
		if (index != port->interface && port->interface != 0)
			port_leave(port);
		if (index != 0 && port->interface == 0)
			port_return(port);
		if (port->interface == 0 && !port_is_cable(port))
			presence = NETDEV_ABSENT;
	}
	return presence;
}
