/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Opens, monitors and closes the port. All of this happens in the monitor thread, because link
 * checks can block and must run in the thread that started DPDK.
 */
#include "dataplane/client/dpdk/dpdk_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "dataplane/port/netdev_ethtool.h"
#include "dataplane/port/netdev_plan.h"
#include "replication/core/time_units.h"

#define LINK_TIMEOUT_S 10u

/* DPDK's interrupt thread may ring a queue's sleeper until the process exits. */
static struct cairn_dpdk the_port;
static atomic_bool is_claimed;

/* There are enough buffers for a busy handle even if the queues of all idle handles are full. */
static uint32_t buffers_needed(const struct dpdk_config *c)
{
	uint16_t queues = c->device.kind == NETDEV_AF_XDP_IF ? netdev_ethtool_queues(c->device.name)
							     : c->handles;
	uint32_t device = netdev_plan_buffers(c->device.kind, c->handles, queues, 0);
	uint32_t rings = (2u * c->handles + 1) * NETDEV_HANDOFF_RING;
	uint32_t handle = STACK_QUEUE_PACKETS + STACK_HELD_FRAMES +
			  DPDK_CACHES_PER_HANDLE * 2 * NETDEV_CACHE_BUFFERS;

	return max_u32(device, rings) + c->handles * handle;
}

static int open_device(struct cairn_dpdk *port, struct netdev **nets)
{
	const struct dpdk_config *c = &port->config;
	const char *device = c->device_text;
	const struct netdev_dpdk_options options = { .devices = &device,
						     .device_count = 1,
						     .queue_count = c->handles,
						     .buffers = buffers_needed(c),
						     .mtu = c->mtu };
	struct netdev_dpdk_port wanted = { .device = device,
					   .steered_shards = c->handles,
					   .ip = c->ip,
					   .mac = { 0x02, 0xcb }, /* locally administered */
					   .queue_count = c->handles,
					   .port_base = c->udp_port,
					   .vlan = c->vlan,
					   .wakes = c->idle == IDLE_WAIT };
	int rc = netdev_dpdk_start(&options, &port->error);

	store_u32(wanted.mac + 2, __builtin_bswap32(c->ip));
	return rc < 0 ? rc : netdev_dpdk_open(&wanted, nets, &port->error);
}

static int init_queues(struct cairn_dpdk *port, struct netdev **nets)
{
	struct dpdk_config *c = &port->config;
	struct port_stats stats[PORT_STATS_MAX];

	(void)netdev_dpdk_report(nets[0], stats);
	c->mtu = (uint16_t)min_u32(c->mtu, stats->mtu);
	if (c->mtu < CAIRN_TRANSPORT_MTU_MIN)
		return netdev_fail(&port->error, -EMSGSIZE,
				   "%s has an MTU of %u: raise it to at least %u", c->device_text,
				   c->mtu, CAIRN_TRANSPORT_MTU_MIN);
	if (c->handles > 1 && (stats->steering != PORT_STEERING_FLOW || stats->queues < c->handles))
		port->shared_queues = stats->queues;
	resolver_init(&port->resolver);
	for (uint16_t i = 0; i < c->handles; i++) {
		struct stack *s = &port->queue[i].stack;

		port->queue[i].port = port;
		s->net = nets[i];
		s->resolver = &port->resolver;
		s->self = (struct frame_addr) { .ip = c->ip, .port = (uint16_t)(c->udp_port + i) };
		s->netmask = c->netmask;
		s->gateway = c->gateway;
	}
	return 0;
}

static void monitor_once(struct cairn_dpdk *port)
{
	struct port_stats stats[PORT_STATS_MAX];
	bool lost = netdev_dpdk_watch() == NETDEV_LOST;

	port->tick_ns = idle_clock_ns();
	nanosleep(&(struct timespec) { .tv_nsec = DPDK_TICK_NS }, NULL);
	for (uint32_t i = 0; i < port->config.handles; i++)
		dpdk_queue_poll_if_idle(&port->queue[i]);
	(void)netdev_dpdk_report(port->queue[0].stack.net, stats);
	if (lost || stats->link == PORT_STALLED)
		port->status = -ENODEV;
	else
		port->status = stats->link == PORT_UP ? 0 : -ENETDOWN;
}

static int await_link(struct cairn_dpdk *port)
{
	uint64_t end_ns = idle_clock_ns() + LINK_TIMEOUT_S * NSEC_PER_SEC;

	do {
		monitor_once(port);
		if (port->status == 0)
			return 0;
	} while (port->tick_ns < end_ns);
	return netdev_fail(
		&port->error, -ENETDOWN,
		"%s has no link after %u s: check its cable, or that its peer is running "
		"and no other client uses it",
		port->config.device_text, LINK_TIMEOUT_S);
}

static void *monitor(void *context)
{
	struct cairn_dpdk *port = context;
	struct netdev *nets[CAIRN_DPDK_HANDLES_MAX];
	int rc = open_device(port, nets);

	(void)pthread_setname_np(pthread_self(), "cairn-dpdk");
	if (rc == 0)
		rc = init_queues(port, nets);
	if (rc == 0)
		rc = await_link(port);
	port->error.code = rc;
	sem_post(&port->started);
	while (rc == 0 && !port->stopping)
		monitor_once(port);
	netdev_dpdk_stop();
	return NULL;
}

/* DPDK's threads inherit the signal mask, so none of them receives the application's signals. */
static int start_monitor(struct cairn_dpdk *port)
{
	sigset_t blocked, before;
	int rc = pthread_key_create(&port->cache_key, dpdk_cache_release);

	sem_init(&port->started, 0, 0);
	sigfillset(&blocked);
	sigdelset(&blocked, SIGBUS); /* DPDK handles it while it allocates huge pages */
	pthread_sigmask(SIG_SETMASK, &blocked, &before);
	if (rc == 0)
		rc = pthread_create(&port->monitor, NULL, monitor, port);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (rc != 0)
		return netdev_fail(&port->error, -rc, "cannot start a thread: %s", strerror(rc));
	while (sem_wait(&port->started) != 0)
		must(errno == EINTR);
	if (port->error.code < 0)
		pthread_join(port->monitor, NULL);
	return port->error.code;
}

static int report(const struct cairn_dpdk_options *options, const struct netdev_error *error)
{
	if (options->error)
		snprintf(options->error, CAIRN_DPDK_ERROR_BYTES, "%s", error->text);
	return error->code;
}

/* DPDK would report only that the NIC cannot be used. */
static int check_access(const struct netdev_device *device, struct netdev_error *error)
{
	char path[128], target[256] = "";

	if (device->kind != NETDEV_PCI_NIC || !netdev_nic_interrupts(device))
		return 0;
	snprintf(path, sizeof(path), "/sys/bus/pci/devices/%.32s/iommu_group", device->name);
	const char *group =
		readlink(path, target, sizeof(target) - 1) > 0 ? strrchr(target, '/') : NULL;

	snprintf(path, sizeof(path), "/dev/vfio%.32s", group ? group : "");
	if (faccessat(AT_FDCWD, path, R_OK | W_OK, AT_EACCESS) == 0 || !group || errno != EACCES)
		return 0;
	return netdev_fail(error, -EACCES, "this user may not open NIC %s: make it the owner of %s",
			   device->name, path);
}

int cairn_dpdk_open(const struct cairn_dpdk_options *options, struct cairn_dpdk **ret)
{
	struct cairn_dpdk *port = &the_port;
	struct netdev_error error;
	struct dpdk_config config;

	if (dpdk_config_parse(options, &config, &error) < 0 ||
	    netdev_device_find(config.device_text, &error) < 0 ||
	    check_access(&config.device, &error) < 0)
		return report(options, &error);
	if (atomic_exchange(&is_claimed, true)) {
		(void)netdev_fail(
			&error, -EALREADY,
			"DPDK can start only once per process: attach all handles to one port");
		return report(options, &error);
	}
	port->config = config;
	port->pid = getpid();
	if (dpdk_process_enter)
		dpdk_process_enter(&config.device);
	int rc = start_monitor(port);

	if (dpdk_process_leave)
		dpdk_process_leave();
	if (rc < 0)
		return report(options, &port->error);
	*ret = port;
	return 0;
}

int cairn_dpdk_status(const struct cairn_dpdk *port)
{
	return port->status;
}

int cairn_dpdk_close(struct cairn_dpdk *port)
{
	if (!port || port->pid != getpid())
		return 0;
	for (uint32_t i = 0; i < port->config.handles; i++)
		if (port->queue[i].attached)
			return -EBUSY;
	if (!atomic_exchange(&port->stopping, true))
		pthread_join(port->monitor, NULL);
	return 0;
}
