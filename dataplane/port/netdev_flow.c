/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/netdev_flow.h"

#include <errno.h>

#include <rte_flow.h>

#include "dataplane/port/netdev_device.h"

/*
 * The pattern is always Ethernet / IPv4 / UDP destination port, but the drivers' parsers disagree
 * about the first two items. net_bnxt is absent because it rejects queue 0 as a target.
 */
static const struct dialect {
	const char *driver;
	bool mac;  /* match the destination MAC address, which Intel's drivers reject */
	bool ipv4; /* the IPv4 item needs a specification, even though it is empty */
} dialects[] = {
	{ "net_e1000_igb", .ipv4 = true }, /* cons_parse_ntuple_filter; 8 rules */
	{ "net_igc", .ipv4 = false },	   /* igc_parse_pattern_udp; 8 rules */
	{ "net_ixgbe", .ipv4 = false },	   /* cons_parse_ntuple_filter; 128 rules */
	{ "net_i40e", .ipv4 = false },	   /* i40e_flow_parse_fdir_pattern */
	{ "net_ice", .ipv4 = false },	   /* ICE_FDIR_INSET_ETH_IPV4_UDP */
	{ "net_iavf", .ipv4 = false },	   /* IAVF_FDIR_INSET_ETH_IPV4_UDP */
	{ "net_mlx4", .mac = true },	   /* mlx4_flow_prepare rejects further items without it */
	{ "mlx5_pci", .mac = true },	   /* leaves frames for other addresses to the kernel */
};

static bool add_rule(uint16_t device, const struct netdev_flow *flow, const struct dialect *dialect,
		     uint16_t shard, struct rte_flow_error *error)
{
	const struct rte_flow_attr attr = { .ingress = 1 };
	const struct rte_flow_item_ipv4 any = { 0 }, *ipv4 = dialect->ipv4 ? &any : NULL;
	const struct rte_flow_item_udp udp = { .hdr.dst_port = rte_cpu_to_be_16(
						       (uint16_t)(flow->port_base + shard)) };
	const struct rte_flow_item_udp udp_mask = { .hdr.dst_port = UINT16_MAX };
	const struct rte_flow_action_queue queue = { (uint16_t)(shard % flow->workers %
								flow->queues) };
	const struct rte_flow_action actions[] = { { RTE_FLOW_ACTION_TYPE_QUEUE, &queue },
						   { RTE_FLOW_ACTION_TYPE_END, NULL } };
	struct rte_flow_item_eth eth = { 0 }, eth_mask = { 0 };
	struct rte_flow_item pattern[] = {
		{ .type = RTE_FLOW_ITEM_TYPE_ETH },
		{ .type = RTE_FLOW_ITEM_TYPE_IPV4, .spec = ipv4, .mask = ipv4 },
		{ .type = RTE_FLOW_ITEM_TYPE_UDP, .spec = &udp, .mask = &udp_mask },
		{ .type = RTE_FLOW_ITEM_TYPE_END },
	};

	if (dialect->mac) {
		memcpy(&eth.hdr.dst_addr, flow->mac, sizeof(flow->mac));
		memset(&eth_mask.hdr.dst_addr, 0xff, sizeof(flow->mac));
		pattern[0].spec = &eth;
		pattern[0].mask = &eth_mask;
	}
	return rte_flow_create(device, &attr, pattern, actions, error) != NULL;
}

int netdev_flow_install(uint16_t device, const struct netdev_flow *flow, struct netdev_error *error)
{
	const struct dialect *dialect = NULL;

	for (size_t i = 0; i < ARRAY_LEN(dialects); i++)
		if (strcmp(flow->driver, dialects[i].driver) == 0)
			dialect = &dialects[i];
	if (!dialect)
		return netdev_fail(error, -ENOTSUP, "%s cannot steer by UDP port", flow->driver);
	for (uint16_t shard = 0; shard < flow->shards; shard++) {
		struct rte_flow_error why = { 0 };

		if (add_rule(device, flow, dialect, shard, &why))
			continue;
		netdev_fail(error, -ENOTSUP, "the NIC rejected the rule for shard %u: %s", shard,
			    why.message ? why.message : "no reason given");
		if (shard > 0)
			(void)rte_flow_flush(device, &why);
		return -ENOTSUP;
	}
	return 0;
}
