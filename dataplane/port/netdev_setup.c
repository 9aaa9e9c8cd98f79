/* SPDX-License-Identifier: Apache-2.0 */
#define ALLOW_EXPERIMENTAL_API /* of DPDK: to hear of a NIC that is taken away */
#include "dataplane/port/netdev_setup.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>

#include <rte_dev.h>
#include <rte_ethdev.h>
#include <rte_timer.h>

#include "dataplane/port/netdev_plan.h"

static struct {
	char text[NETDEV_DEVICE_BYTES];
	atomic_bool lost;
} watched[RTE_MAX_ETHPORTS];

static bool is_nic(enum netdev_kind kind)
{
	return kind == NETDEV_PCI_NIC || kind == NETDEV_VMBUS_NIC;
}

/* Not every driver names a port after its address. The mlx4 driver uses "mlx4_0 port 2". */
static unsigned long port_number(uint16_t device)
{
	char name[RTE_ETH_NAME_MAX_LEN] = "";
	const char *suffix;

	(void)rte_eth_dev_get_name_by_port(device, name);
	suffix = strstr(name, " port ");
	return suffix ? strtoul(suffix + strlen(" port "), NULL, 10) : 1;
}

bool netdev_setup_find(const struct netdev_device *nic, uint16_t *ret_device)
{
	struct rte_eth_dev_info info;

	if (nic->id <= 1 && rte_eth_dev_get_port_by_name(nic->name, ret_device) == 0)
		return true;
	for (uint16_t device = 0; device < RTE_MAX_ETHPORTS; device++) {
		if (rte_eth_dev_is_valid_port(device) && rte_eth_dev_info_get(device, &info) == 0 &&
		    strcmp(rte_dev_name(info.device), nic->name) == 0 &&
		    port_number(device) == nic->id) {
			*ret_device = device;
			return true;
		}
	}
	return false;
}

/* The mlx4, mlx5 and bnxt drivers report a fatal error only if this interrupt is configured. */
static bool reports_removal(const struct rte_eth_dev_info *info)
{
	return (*info->dev_flags & RTE_ETH_DEV_INTR_RMV) != 0;
}

static uint64_t hashes_of(const struct rte_eth_dev_info *info)
{
	return info->flow_type_rss_offloads & (RTE_ETH_RSS_UDP | RTE_ETH_RSS_IP);
}

static uint16_t queues_wanted(const struct netdev_setup *wanted,
			      const struct rte_eth_dev_info *info)
{
	struct netdev_offer offer = {
		.driver = wanted->member_driver ? wanted->member_driver : info->driver_name,
		.queues = (uint16_t)min_u64(info->max_rx_queues, info->max_tx_queues),
		/* The kernel spreads over packet sockets. memif peers must agree: one queue. */
		.hashes = is_nic(wanted->kind) ? hashes_of(info) != 0
					       : wanted->kind == NETDEV_AF_PACKET_IF,
	};

	return netdev_plan_queues(&offer, wanted->workers);
}

static int configure(uint16_t device, const struct netdev_setup *wanted,
		     struct rte_eth_dev_info *info, uint16_t queues, bool wakes)
{
	uint64_t filter = wanted->vlan ? RTE_ETH_RX_OFFLOAD_VLAN_FILTER : 0;
	struct rte_eth_conf conf = { .rxmode.offloads = filter & info->rx_offload_capa,
				     .rxmode.mtu = is_nic(wanted->kind) ? wanted->mtu : 0,
				     .intr_conf = { .rxq = wakes, .rmv = reports_removal(info) } };
	uint16_t rx = wanted->descriptors ? wanted->descriptors : NETDEV_DESCRIPTORS, tx = rx;

	if (queues > 1 && is_nic(wanted->kind) && hashes_of(info) != 0) {
		conf.rxmode.mq_mode = RTE_ETH_MQ_RX_RSS;
		conf.rx_adv_conf.rss_conf.rss_hf = hashes_of(info);
	}
	/* A queue that nobody empties must not hold up the others: its frames are dropped. */
	info->default_rxconf.rx_drop_en = queues > 1;
	int r = rte_eth_dev_configure(device, queues, queues, &conf);

	/* Some drivers take the MTU only from this call, and others only from the configuration. */
	if (r == 0 && conf.rxmode.mtu != 0)
		(void)rte_eth_dev_set_mtu(device, wanted->mtu);
	if (r == 0)
		r = rte_eth_dev_adjust_nb_rx_tx_desc(device, &rx, &tx);
	for (uint16_t q = 0; r == 0 && q < queues; q++) {
		r = rte_eth_rx_queue_setup(device, q, rx, SOCKET_ID_ANY, &info->default_rxconf,
					   wanted->pool[(wanted->first + q) % wanted->workers]);
		if (r == 0)
			r = rte_eth_tx_queue_setup(device, q, tx, SOCKET_ID_ANY, NULL);
	}
	return r;
}

/* set_up: some say only at their start that they cannot do what they offered. */
static int set_up(uint16_t device, const struct netdev_setup *wanted, struct rte_eth_dev_info *info,
		  uint16_t queues, bool wakes)
{
	int r = configure(device, wanted, info, queues, wakes);

	return r == 0 && is_nic(wanted->kind) && (queues > 1 || wakes) ? rte_eth_dev_start(device)
								       : r;
}

int netdev_setup_device(uint16_t device, const struct netdev_setup *wanted)
{
	struct rte_eth_dev_info info;
	int r = rte_eth_dev_info_get(device, &info);

	if (r < 0)
		return r;
	uint16_t queues = queues_wanted(wanted, &info);

	for (uint16_t q = queues;; q = 1) {
		bool wakes = wanted->wakes && netdev_plan_wakes(info.driver_name, q);

		r = wakes ? set_up(device, wanted, &info, q, true) : -ENOTSUP;
		if (r < 0)
			r = set_up(device, wanted, &info, q, false);
		if (r == 0 || q == 1)
			return r < 0 ? r : q;
	}
}

/* Some NICs, virtual ones above all, take no tagged frames before they are told of the VLAN. */
int netdev_setup_vlan(uint16_t device, uint16_t vlan)
{
	struct rte_eth_conf conf;
	int r = rte_eth_dev_conf_get(device, &conf);

	if (r < 0 || (conf.rxmode.offloads & RTE_ETH_RX_OFFLOAD_VLAN_FILTER) == 0)
		return r;
	return rte_eth_dev_vlan_filter(device, vlan, 1);
}

uint32_t netdev_setup_buffers(uint16_t workers)
{
	const uint32_t planned = netdev_plan_buffers(NETDEV_PCI_NIC, workers, workers, 0);
	uint32_t more = 0;

	for (uint16_t device = 0; device < RTE_MAX_ETHPORTS; device++) {
		uint16_t rx = NETDEV_DESCRIPTORS, tx = rx;

		if (!rte_eth_dev_is_valid_port(device) ||
		    rte_eth_dev_adjust_nb_rx_tx_desc(device, &rx, &tx) != 0)
			continue;
		uint16_t longest = rx > tx ? rx : tx;

		if (longest > NETDEV_DESCRIPTORS)
			more += netdev_plan_buffers(NETDEV_PCI_NIC, workers, workers, longest) -
				planned;
	}
	return more;
}

bool netdev_setup_look(uint16_t device, uint64_t *ret_lost)
{
	struct rte_eth_link link = { 0 };
	struct rte_eth_stats stats;

	if (rte_eth_stats_get(device, &stats) == 0)
		*ret_lost = stats.imissed + stats.rx_nombuf;
	return rte_eth_link_get_nowait(device, &link) == 0 && link.link_status == RTE_ETH_LINK_UP;
}

/* In DPDK's interrupt thread: the kernel asks for the NIC back, or it is gone already. */
static void nic_removed(const char *name, enum rte_dev_event_type type, void *lost)
{
	(void)name;
	if (type == RTE_DEV_EVENT_REMOVE)
		atomic_store((atomic_bool *)lost, true);
}

/* Likewise: its driver gives up, or whoever lends it to this guest has reset it. */
static int nic_failed(uint16_t device, enum rte_eth_event_type type, void *context, void *result)
{
	(void)type, (void)context, (void)result;
	atomic_store(&watched[device].lost, true);
	return 0;
}

/* The bonding driver keeps a member's interrupt settings when it reconfigures the member. */
int netdev_setup_member(uint16_t device)
{
	const struct rte_eth_conf conf = { .intr_conf.rmv = 1 };
	struct rte_eth_dev_info info;
	int r = rte_eth_dev_info_get(device, &info);

	return r == 0 && reports_removal(&info) ? rte_eth_dev_configure(device, 1, 1, &conf) : r;
}

void netdev_setup_watch(uint16_t device, const char *text)
{
	struct netdev_device nic;
	struct netdev_error error;

	snprintf(watched[device].text, sizeof(watched[device].text), "%s", text);
	if (netdev_device_parse(text, &nic, &error) == 0)
		(void)rte_dev_event_callback_register(nic.name, nic_removed, &watched[device].lost);
	(void)rte_eth_dev_callback_register(device, RTE_ETH_EVENT_INTR_RMV, nic_failed, NULL);
	(void)rte_eth_dev_callback_register(device, RTE_ETH_EVENT_INTR_RESET, nic_failed, NULL);
	(void)rte_eth_dev_callback_register(device, RTE_ETH_EVENT_RECOVERY_FAILED, nic_failed,
					    NULL);
}

/* This does nothing unless a driver has initialised DPDK's timers. */
void netdev_setup_run_timers(void)
{
	(void)rte_timer_manage();
}

/* The gve driver of DPDK 22.11 opens a NIC with the DQO queue format, but cannot poll it. */
bool netdev_setup_can_poll(uint16_t device)
{
	return rte_eth_fp_ops[device].rx_pkt_burst != NULL;
}

bool netdev_setup_lost(void)
{
	for (size_t i = 0; i < ARRAY_LEN(watched); i++)
		if (watched[i].lost)
			return true;
	return false;
}

bool netdev_dpdk_is_lost(const char *device)
{
	for (size_t i = 0; i < ARRAY_LEN(watched); i++)
		if (watched[i].lost && strcmp(watched[i].text, device) == 0)
			return true;
	return false;
}
