/* SPDX-License-Identifier: Apache-2.0 */
/* Opens and monitors the node's main port and its direct cables. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "dataplane/numa_placement.h"
#include "dataplane/port/cable.h"
#include "dataplane/port/netdev_device.h"
#include "mgmt/common/device_trial.h"
#include "mgmt/common/log.h"
#include "mgmt/common/pages.h"
#include "mgmt/dataplane/node_priv.h"
#include "mgmt/dataplane/port_suspension.h"
#include "replication/core/time_units.h"

#define RETRY_NS  (20 * NSEC_PER_MSEC)
#define FAILED_NS NSEC_PER_SEC /* shorter interruptions of a link are not reported */

/* The configured devices that exist at startup. */
struct devices {
	uint32_t count;
	uint32_t main_count; /* the first one or two devices form the main port */
	const char *name[NODES_MAX + 1];
	const struct config_peer *peer[NODES_MAX + 1]; /* NULL for the main port */
};

static int port_problem(struct problem *p, const struct netdev_error *e, const char *device,
			bool cable)
{
	problem_set(p, e->code == -ENOMEM ? PROBLEM_NO_MEMORY : PROBLEM_NIC_UNUSABLE,
		    "%s device \"%s\": %s", cable ? "[[peer]]" : "[net]", device, e->text);
	if (e->code == -ENOTSUP)
		problem_cure(p, "apply one of the fixes in the message");
	if (e->code == -EIO)
		problem_cure(p,
			     "see 'cairnctl nic list' and the driver's messages in the log; [net] "
			     "driver_debug = true logs more");
	if (e->code == -EADDRINUSE)
		problem_cure(p,
			     "stop the process that has the port (see 'ss -ulpn'), or change [net] "
			     "port on every node");
	return -EINVAL;
}

static void warn_missing(const struct netdev_error *error, const char *device, bool cable)
{
	struct problem p;

	port_problem(&p, error, device, cable);
	log_problem(LOG_LEVEL_WARNING, "port_missing", &p);
}

/*
 * Adds the device unless it is missing. An invalid name is reported when DPDK starts. After the
 * `first` search has found no main port, even a suspended NIC is better than none.
 */
static void find(struct devices *found, const struct config *c, const char *device,
		 const struct config_peer *peer, bool first)
{
	struct netdev_error error;

	if (device[0] == 0)
		return;
	int rc = netdev_main_find(device, c->net_address.ip, &error);

	if (rc == 0 && first && port_suspension_applies(c, device))
		rc = netdev_fail(&error, -ENODEV,
				 "the NIC keeps failing: restart the node to try it again");
	if (rc != -ENODEV) {
		found->name[found->count] = device;
		found->peer[found->count++] = peer;
	} else if (first) {
		warn_missing(&error, device, peer != NULL);
	}
}

/* Waits only for the main port. A failed redundant NIC must not keep the node from starting. */
static int await_devices(const struct node *node, struct devices *found)
{
	const struct config *c = node->config;

	for (bool first = true;; first = false) {
		find(found, c, c->net_device, NULL, first);
		find(found, c, c->net_bond_device, NULL, first);
		found->main_count = found->count;
		if (found->count > 0)
			break;
		if (node->should_stop())
			return -EINTR;
		nanosleep(&(struct timespec) { .tv_nsec = RETRY_NS }, NULL);
	}
	for (uint32_t i = 0; i < c->peer_count; i++)
		find(found, c, c->peer[i].device, &c->peer[i], true);
	return 0;
}

/* These have their own rate limit, so they cannot displace the node's messages. */
static void log_driver(const char *line)
{
	(void)log_record(NULL, "driver", "text=\"%s\"", line);
}

static int start_dpdk(struct node *node, const struct devices *found, struct problem *p)
{
	bool never = node->config->memory_hugepages == CONFIG_HUGEPAGES_NEVER;
	int memory_node[WORKERS_MAX] = { 0 };
	struct netdev_error error = { 0 };
	struct netdev_dpdk_options options = {
		.devices = found->name,
		.device_count = found->count,
		.queue_count = node->worker_count,
		.memory = never ? NETDEV_MEMORY_NORMAL : NETDEV_MEMORY_AUTO,
		.memory_node = memory_node,
		.mtu = (uint16_t)node->config->net_mtu,
		.driver_args = node->config->net_driver_args,
		.log = log_driver,
		.verbose = node->config->net_driver_debug != 0,
	};

	for (uint16_t i = 0; i < node->worker_count; i++)
		memory_node[i] = node->worker[i].memory_node;
	numa_prefer_node(memory_node[0]);
	if (netdev_dpdk_start(&options, &error) < 0)
		return port_problem(p, &error, found->name[0], false);
	node->net_started = true;
	node->memory_huge = strcmp(netdev_dpdk_memory(), "huge") == 0;
	return 0;
}

static void attach(struct node *node, struct netdev *dev, const struct config_peer *peer)
{
	/* Traffic must move to the main port well before the peer is presumed dead. */
	struct cable_config cable = { .ip = node->config->net_address.ip,
				      .peer_ip = peer->ip,
				      .timeout_ns =
					      node->config->timers_detect_us * NSEC_PER_USEC / 3 };

	netdev_dpdk_attach(node->worker[0].net, dev, &cable);
}

static int open_port(struct node *node, const struct devices *found, uint32_t index,
		     struct problem *p)
{
	const struct config *c = node->config;
	const struct config_peer *peer = found->peer[index];
	struct netdev *queues[WORKERS_MAX];
	struct netdev_error error = { 0 };
	struct netdev_dpdk_port port = {
		.device = found->name[index],
		.ip = c->net_address.ip,
		/* For memif. Deriving it from the node ID makes packet captures readable. */
		.mac = { 0x02, 0xca, 0x1a, 0, (uint8_t)index, (uint8_t)(c->node_id + 1) },
		.queue_count = node->worker_count,
		.port_base = (uint16_t)c->net_port,
		.shard_count = node->worker[0].sb.shard_count,
		.vlan = peer ? 0 : (uint16_t)c->net_vlan,
		.wakes = node->idle == IDLE_WAIT,
		.local = node->has_local,
		.keeps_filter = true, /* cairnd removes it */
		.avoids_zero_copy = port_suspension_avoids_zero_copy(c, found->name[index]),
		.is_on_trial = !peer && device_trial_is_requested(c),
	};

	if (c->net_steering == CONFIG_STEERING_AUTO)
		port.steered_shards = node->worker[0].sb.shard_count;
	if (!peer && c->net_bond_device[0] != 0) {
		port.bond = c->net_bond_mode == CONFIG_BOND_LACP ? NETDEV_BOND_LACP
								 : NETDEV_BOND_ACTIVE_BACKUP;
		port.bond_device = found->main_count > 1 ? found->name[1] : NULL;
	}
	if (netdev_dpdk_open(&port, queues, &error) < 0)
		return port_problem(p, &error, port.device, peer != NULL);
	if (node->idle == IDLE_WAIT && !netdev_dpdk_wakes(queues[0]))
		node->idle = IDLE_ADAPTIVE;
	if (peer)
		attach(node, queues[0], peer);
	for (uint16_t i = 0; !peer && i < node->worker_count; i++)
		node->worker[i].net = queues[i];
	return 0;
}

/* Adds a configured device to the statistics unless it is already there. */
static void publish_missing(struct port_stats *stats, const char *device, uint32_t peer_ip)
{
	for (struct port_stats *s = stats;
	     s < stats + PORT_STATS_MAX && strcmp(s->device, device) != 0; s++) {
		if (s->device[0] != 0)
			continue;
		*s = (struct port_stats) { .role = peer_ip ? PORT_CABLE : PORT_BOND_MEMBER,
					   .link = PORT_MISSING,
					   .peer_ip = peer_ip,
					   .failed = true };
		snprintf(s->device, sizeof(s->device), "%s", device);
		return;
	}
}

static void publish_first(struct node *node)
{
	const struct config *c = node->config;
	struct port_stats *stats = node->region->port;
	uint32_t count = netdev_dpdk_report(node->worker[0].net, stats);

	for (const struct port_stats *s = stats; s < stats + count; s++)
		log_event(LOG_LEVEL_INFO, "port_opened",
			  "device=%s role=%s mtu=%u steering=%s fallback=\"%s\" path=%s", s->device,
			  port_stats_role(s), s->mtu, port_stats_steering(s), s->fallback,
			  netdev_device_path(s->role == PORT_MAIN ? c->net_device : s->device,
					     s->xdp));
	publish_missing(stats, c->net_device, 0);
	publish_missing(stats, c->net_bond_device, 0);
	for (uint32_t i = 0; i < c->peer_count; i++)
		publish_missing(stats, c->peer[i].device, c->peer[i].ip);
}

static void publish(struct node *node)
{
	struct port_stats stats[PORT_STATS_MAX];
	uint32_t count = netdev_dpdk_report(node->worker[0].net, stats);
	uint64_t now_ns = idle_clock_ns();

	for (uint32_t i = 0; i < count; i++) {
		struct port_stats *s = &stats[i];

		if (port_stats_works(s) || node->port_failing_ns[i] == 0)
			node->port_failing_ns[i] = port_stats_works(s) ? 0 : now_ns;
		s->failed = !port_stats_works(s) && now_ns - node->port_failing_ns[i] >= FAILED_NS;
		s->failed |= s->link == PORT_STALLED; /* the watchdog has already waited */
		if (s->failed != node->region->port[i].failed)
			log_event(s->failed ? LOG_LEVEL_WARNING : LOG_LEVEL_INFO, "port_link",
				  "device=%s link=%s", s->device, port_stats_link(s));
		node->region->port[i] = *s;
	}
}

/* Omits a bond member that its driver has rejected. Returns -ERESTART to try another member. */
static int open_main(struct node *node, struct devices found, struct problem *p)
{
	struct netdev_error error;
	int rc;

	for (uint32_t i = 0; i < found.main_count && found.main_count > 1; i++) {
		if (netdev_dpdk_check(found.name[i], &error) == 0)
			continue;
		warn_missing(&error, found.name[i], false);
		found.name[0] = found.name[1 - i];
		found.main_count = 1;
	}
	if (netdev_dpdk_check(found.name[0], &error) < 0)
		rc = port_problem(p, &error, found.name[0], false);
	else
		rc = open_port(node, &found, 0, p);
	if (rc == 0 || !port_suspension_try_next_member(node->config))
		return rc;
	log_problem(LOG_LEVEL_WARNING, "bond_failed", p);
	return -ERESTART;
}

/* DPDK aborts the process if it finds no memory when the link of an LACP member comes up. */
static int keep_margin(const struct node *node, struct problem *p)
{
	struct netdev_error error;

	if (netdev_dpdk_keep_margin(node->worker_count, &error) == 0 ||
	    node->config->net_bond_mode != CONFIG_BOND_LACP)
		return 0;
	port_problem(p, &error, node->config->net_device, false);
	return problem_cure(p, "reserve more huge pages on that NUMA node");
}

static void warn_of_forwarding(const struct config *c, const struct devices *found)
{
	struct netdev_error error;

	for (uint32_t i = 0; i < found->count; i++)
		if (netdev_forwarding_check(found->name[i], c->net_address.ip, &error) < 0)
			log_event(LOG_LEVEL_WARNING, "host_forwards", "text=\"%s\"", error.text);
}

int node_ports_open(struct node *node, struct problem *p)
{
	const char *reserve = getenv(PAGES_VARIABLE);
	struct devices found = { 0 };
	struct problem cable;
	int rc = await_devices(node, &found);

	if (rc < 0)
		return rc;
	/* In a lab, the switch relays the traffic of local clients. */
	node->has_local = strncmp(node->config->net_device, "memif:", 6) != 0;
	warn_of_forwarding(node->config, &found);
	/* The status reports a shortage. */
	if (reserve && strcmp(reserve, "1") == 0 &&
	    pages_reserve(node->config, "") == PAGES_BORROWED)
		log_event(LOG_LEVEL_WARNING, "hugepages_borrowed", "text=\"%s\"",
			  "the machine has no memory for more huge pages, so the node uses some "
			  "that may be reserved for another program");
	rc = start_dpdk(node, &found, p);
	if (rc == 0)
		rc = open_main(node, found, p);
	for (uint32_t i = found.main_count; rc == 0 && i < found.count; i++)
		if (open_port(node, &found, i, &cable) < 0)
			log_problem(LOG_LEVEL_WARNING, "port_missing", &cable);
	if (rc == 0)
		rc = keep_margin(node, p);
	if (rc == 0)
		publish_first(node);
	port_restart_init(&node->port_restart, node->config->node_runtime);
	return rc;
}

/* Only a new process can reinitialise a NIC. */
static void restart_if_dead(struct node *node, bool lost)
{
	const char *devices[CONFIG_DEVICES_MAX], *device = node->config->net_device;
	enum port_condition condition =
		port_restart_condition(node->config->net_device, node->region->port);
	const char *reason =
		condition == PORT_CONDITION_STALLED
			? "the link is up, but the device has stopped delivering frames"
			: "the link stays down, which a reset of the NIC may have caused";

	if (node->port_lost ||
	    (!lost && !port_restart_due(&node->port_restart, condition, idle_clock_ns())))
		return;
	node->port_lost = true;
	for (uint32_t i = config_devices(node->config, devices); i-- > 0;) {
		if (!netdev_dpdk_is_lost(devices[i]))
			continue;
		device = devices[i];
		port_suspension_count_failure(node->config, device);
	}
	log_event(LOG_LEVEL_WARNING, "port_restart", "device=%s reason=\"%s\"", device,
		  lost ? "a device was reset, removed or reconfigured" : reason);
}

/*
 * In zero-copy mode, the host's own frames need the node's buffers too. A stalled port therefore
 * returns its queues to the kernel without any delay, and continues with copies.
 */
static void leave_zero_copy(struct node *node)
{
	const struct port_stats *stats = node->region->port;

	for (const struct port_stats *s = stats; s < stats + PORT_STATS_MAX; s++) {
		if (node->port_lost || s->xdp != PORT_XDP_ZERO_COPY || s->link != PORT_STALLED)
			continue;
		node->port_lost = true;
		port_suspension_suspend_zero_copy(node->config, s->device);
		log_event(
			LOG_LEVEL_WARNING, "port_restart", "device=%s reason=\"%s\"", s->device,
			"zero-copy mode has stopped delivering frames, so the node will copy them");
	}
}

void node_ports_watch(struct node *node)
{
	enum netdev_presence presence = netdev_dpdk_watch();
	bool missing = presence != NETDEV_PRESENT;

	publish(node);
	leave_zero_copy(node);
	restart_if_dead(node, presence == NETDEV_LOST);
	if (missing == node->port_missing)
		return;
	node->port_missing = missing;
	log_event(missing ? LOG_LEVEL_WARNING : LOG_LEVEL_INFO,
		  missing ? "port_missing" : "port_back", "device=%s", node->config->net_device);
}
