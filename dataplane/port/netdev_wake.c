/* SPDX-License-Identifier: Apache-2.0 */
/* Receive wakeups for a thread that sleeps on one of a port's queues (sleeper.h). */
#define ALLOW_EXPERIMENTAL_API /* for rte_eth_dev_conf_get */
#include <net/if.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <rte_ethdev.h>

#include "dataplane/port/netdev_priv.h"

/* ---- setup ----------------------------------------------------------------------------------- */

/* With too few vectors, vmxnet3 reports that interrupts are enabled but has no descriptor. */
static int interrupt_of(const struct queue_pair *pair)
{
	struct rte_eth_conf conf;

	if (rte_eth_dev_conf_get(pair->device, &conf) != 0 || !conf.intr_conf.rxq)
		return -1;
	return rte_eth_dev_rx_intr_ctl_q_get_fd(pair->device, pair->queue);
}

/* Finds, for each queue pair, a descriptor that becomes readable on receive, or -1. */
static void descriptors_find(const struct port *port, int fd[QUEUE_PAIRS_MAX])
{
	unsigned interface = if_nametoindex(port->device.name);
	int last = -1;

	for (uint16_t i = 0; i < port->pair_count; i++) {
		switch (port->device.kind) {
		case NETDEV_AF_PACKET_IF:
			last = fd[i] = netdev_socket_after(last, AF_PACKET, interface);
			break;
		case NETDEV_AF_XDP_IF:
			fd[i] = port->xdp.socket[i].fd;
			break;
		case NETDEV_PCI_NIC:
			fd[i] = interrupt_of(&port->pair[i]);
			break;
		case NETDEV_VMBUS_NIC:
		case NETDEV_MEMIF:
		case NETDEV_MEMIF_SERVER:
		case NETDEV_UDP:
			fd[i] = -1;
			break;
		}
	}
}

/* Returns a single descriptor for all of a worker's queue pairs. */
static int join(const struct port *port, const int *fd, uint16_t worker)
{
	int all = fd[worker];

	if (worker + port->device_queues >= port->pair_count)
		return all;
	all = epoll_create1(EPOLL_CLOEXEC);
	for (uint16_t i = worker; all >= 0 && i < port->pair_count; i += port->device_queues) {
		struct epoll_event event = { .events = EPOLLIN };

		if (epoll_ctl(all, EPOLL_CTL_ADD, fd[i], &event) != 0) {
			close(all);
			return -1;
		}
	}
	return all;
}

void netdev_wake_open(struct port *port)
{
	int fd[QUEUE_PAIRS_MAX];

	descriptors_find(port, fd);
	for (uint16_t q = 0; q < port->device_queues; q++) {
		int all = join(port, fd, q);

		atomic_store(&port->queue[q].event, all >= 0 ? all : NETDEV_SLEEPLESS);
	}
}

bool netdev_dpdk_wakes(const struct netdev *dev)
{
	const struct port *port = dev->port;

	for (uint16_t q = 0; q < port->device_queues && !port_is_memif(port); q++)
		if (port->queue[q].event == NETDEV_SLEEPLESS)
			return false;
	return true;
}

/* ---- called by the queue's owner ------------------------------------------------------------- */

void netdev_dpdk_bell(struct netdev *dev, struct sleeper *sleeper)
{
	atomic_store_explicit(&dev->sleeper, sleeper, memory_order_release);
}

void netdev_dpdk_spin(struct netdev *dev)
{
	dev->spins = true;
}

/* A link whose handshake was not observed cannot wake the thread. */
static int memif_arm(struct netdev *dev)
{
	int fd = netdev_memif_arm(&dev->port->memif);

	return fd < 0 && dev->link_up ? NETDEV_SLEEPLESS : fd;
}

/* Pending interrupts can be discarded, because the next poll finds their frames. */
static int nic_arm(struct netdev *dev)
{
	const struct queue_pair *pair = &dev->port->pair[dev->index];
	uint64_t count;

	if (dev->event < 0)
		return dev->event;
	(void)!read(dev->event, &count, sizeof(count));
	return rte_eth_dev_rx_intr_enable(pair->device, pair->queue) == 0 ? dev->event
									  : NETDEV_SLEEPLESS;
}

int netdev_dpdk_arm(struct netdev *dev)
{
	const struct port *port = dev->port;
	int fd = NETDEV_BY_BELL;

	if (!dev->has_queue)
		return fd;
	burst_enter(dev);
	if (atomic_load_explicit(&dev->started, memory_order_acquire))
		fd = port_is_memif(port)		   ? memif_arm(dev)
		     : port->device.kind == NETDEV_PCI_NIC ? nic_arm(dev)
							   : dev->event;
	burst_leave(dev);
	return fd;
}

void netdev_dpdk_signalled(struct netdev *dev)
{
	if (port_is_memif(dev->port))
		dev->port->memif.signalled = true;
}

void netdev_dpdk_disarm(struct netdev *dev)
{
	const struct queue_pair *pair = &dev->port->pair[dev->index];

	if (!dev->has_queue)
		return;
	burst_enter(dev);
	if (port_is_memif(dev->port))
		netdev_memif_disarm(&dev->port->memif);
	else if (dev->port->device.kind == NETDEV_PCI_NIC && dev->event >= 0)
		(void)rte_eth_dev_rx_intr_disable(pair->device, pair->queue);
	burst_leave(dev);
}
