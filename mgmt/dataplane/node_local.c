/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node_local.c: the thread that lets programs of this machine in (dataplane/local/local.h), and
 * the file that says where. Without it the node serves everybody else all the same.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/common/place.h"
#include "mgmt/dataplane/node_priv.h"

_Static_assert(LOCAL_PLACE_BYTES >= PLACE_BYTES, "a place fits");

/* The ports of the process before, which clients may still use. */
static void read_ports(const char *path, uint16_t port[NODES_MAX])
{
	struct local_region before = { 0 };
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return;
	if (pread(fd, &before, sizeof(before), 0) > 0 && before.magic == LOCAL_MAGIC)
		memcpy(port, before.port, sizeof(before.port));
	close(fd);
}

static int region_make(struct node_local *l, const char *path)
{
	uint16_t port[NODES_MAX] = { 0 };
	void *map = NULL;

	read_ports(path, port);
	int rc = node_region_map(path, sizeof(*l->region), &map);

	if (rc < 0)
		return rc;
	l->region = map;
	l->region->pid = (int32_t)getpid();
	memcpy(l->region->port, port, sizeof(port));
	place_name(l->region->place);
	return 0;
}

void node_avoid_worker_cores(const struct config *c)
{
	cpu_set_t cpus;

	if (c->cpu_cores.count == 0 || sched_getaffinity(0, sizeof(cpus), &cpus) < 0)
		return;
	for (uint32_t i = 0; i < c->cpu_cores.count; i++)
		CPU_CLR(c->cpu_cores.core[i], &cpus);
	if (CPU_COUNT(&cpus) > 0)
		(void)sched_setaffinity(0, sizeof(cpus), &cpus);
}

static void *local_thread(void *argument)
{
	struct node *node = argument;
	struct node_local *l = &node->local;

	pthread_setname_np(pthread_self(), "cairn-local");
	node_avoid_worker_cores(node->config);
	(void)netdev_dpdk_thread_start();
	sleeper_init(&l->sleeper, IDLE_WAIT);
	sleeper_add_port(&l->sleeper, l->local.config.net);
	sleeper_add_socket(&l->sleeper, gateway_udp_fd(l->local.gateway));
	sleeper_add_socket(&l->sleeper, l->stop_fd);
	while (!atomic_load_explicit(&node->stop, memory_order_relaxed)) {
		uint64_t now_ns = idle_clock_ns();

		if (local_poll(&l->local, now_ns) > 0)
			sleeper_work(&l->sleeper);
		else
			sleeper_rest(&l->sleeper, now_ns, local_deadline_ns(&l->local, now_ns));
	}
	return NULL;
}

static int open_all(struct node *node, const char *path, struct netdev_error *error)
{
	const struct config *c = node->config;
	struct node_local *l = &node->local;
	struct local_config config = {
		.net = netdev_dpdk_local(node->worker[0].net),
		.board = node->board,
		.ip = c->net_address.ip,
		.netmask = ~0u << (32 - c->net_address.prefix_bits),
		.gateway = (uint32_t)c->net_gateway,
		.port_base = (uint16_t)c->net_port,
		.node = (uint8_t)c->node_id,
		.own_only = config_is_udp(c),
	};
	int rc = region_make(l, path);

	error->text[0] = 0;
	if (rc < 0)
		return rc;
	config.region = l->region;
	rc = local_open(&l->local, &config, error);
	if (rc < 0)
		return rc;
	rc = place_mark(l->region->place, l->region->port[config.own_only ? config.node : 0]);
	if (rc < 0)
		log_event(LOG_LEVEL_WARNING, "local_unmarked",
			  "reason=\"%s\" effect=\"containers that use the host network may not "
			  "find the node\"",
			  strerror(-rc));
	l->stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (l->stop_fd < 0)
		return -errno;
	rc = -pthread_create(&l->thread, NULL, local_thread, node);
	l->started = rc == 0;
	l->region->magic = LOCAL_MAGIC;
	return rc < 0 ? rc : node_region_publish(path);
}

void node_local_start(struct node *node)
{
	char path[CONFIG_PATH_BYTES + 32];
	struct netdev_error error;

	config_runtime_path(node->config, CTL_FILE_LOCAL, path);
	int rc = open_all(node, path, &error);

	if (rc < 0)
		log_event(LOG_LEVEL_WARNING, "local_failed",
			  "reason=\"%s\" effect=\"cairnctl kv does not work on this machine\"",
			  error.text[0] ? error.text : strerror(-rc));
}

void node_local_stop(struct node *node)
{
	struct node_local *l = &node->local;

	if (l->started) {
		(void)eventfd_write(l->stop_fd, 1);
		pthread_join(l->thread, NULL);
	}
	local_close(&l->local);
	if (l->region)
		munmap(l->region, sizeof(*l->region));
}
