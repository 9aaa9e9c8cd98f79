/* SPDX-License-Identifier: Apache-2.0 */
#define ALLOW_EXPERIMENTAL_API /* the "member" functions of DPDK 23.11 */
#include "dataplane/port/netdev_bond.h"

#include <errno.h>
#include <stdio.h>

#include <rte_alarm.h>
#include <rte_ethdev.h>
#include <rte_version.h>

#include <rte_eth_bond.h>
#include <rte_eth_bond_8023ad.h>

#include "dataplane/port/idle.h"
#include "dataplane/port/netdev_log.h"
#include "dataplane/port/netdev_setup.h"
#include "replication/core/time_units.h"

#define STUCK_NS   (5 * NSEC_PER_SEC)
#define GAP_NS_MAX (200 * NSEC_PER_MSEC) /* a longer gap may be a pause of the machine */

#if RTE_VERSION < RTE_VERSION_NUM(23, 11, 0, 0)
#define rte_eth_bond_member_add		rte_eth_bond_slave_add
#define rte_eth_bond_active_members_get rte_eth_bond_active_slaves_get
#define rte_eth_bond_8023ad_member_info rte_eth_bond_8023ad_slave_info
#endif

#define LINK_POLL_MS 5u /* well below the default failure detection timeout */

static int add_member(struct bond *bond, const char *text, struct netdev_error *error)
{
	struct port_stats *stats = &bond->stats[bond->count];
	char said[NETDEV_LOG_BYTES];
	struct rte_eth_dev_info info;
	struct netdev_device nic;
	uint16_t member;

	if (netdev_device_parse(text, &nic, error) < 0 || !netdev_setup_find(&nic, &member) ||
	    rte_eth_dev_info_get(member, &info) != 0)
		return netdev_fail(error, -EIO, "DPDK has not initialised %s", text);
	/*
	 * Make the bond poll this link, which it does only for NICs without a link interrupt. The
	 * ixgbe driver delays the interrupt's callback by 4 s. DPDK has no function to clear the
	 * flag.
	 */
	*(uint32_t *)(uintptr_t)info.dev_flags &= ~RTE_ETH_DEV_INTR_LSC;
	if (netdev_setup_member(member) != 0 || rte_eth_bond_member_add(bond->device, member) != 0)
		return netdev_fail(error, -EIO,
				   "cannot add %s to the bond (%s): use two NICs of the same model",
				   text, netdev_log_last(said));
	netdev_setup_watch(member, text);
	*stats = (struct port_stats) { .role = PORT_BOND_MEMBER, .link = PORT_DOWN };
	snprintf(stats->device, sizeof(stats->device), "%s", text);
	snprintf(stats->driver, sizeof(stats->driver), "%s", info.driver_name);
	bond->member[bond->count++] = member;
	return 0;
}

/* No member is preferred, so a repaired link becomes the standby and causes no second failover. */
int netdev_bond_create(struct bond *bond, const struct netdev_dpdk_port *wanted,
		       struct netdev_error *error)
{
	char said[NETDEV_LOG_BYTES];
	int r;

	bond->lacp = wanted->bond == NETDEV_BOND_LACP;
	r = rte_eth_bond_create("net_bonding0",
				bond->lacp ? BONDING_MODE_8023AD : BONDING_MODE_ACTIVE_BACKUP, 0);
	bond->device = (uint16_t)r;
	if (r < 0 || rte_eth_bond_link_monitoring_set(bond->device, LINK_POLL_MS) != 0 ||
	    rte_eth_bond_xmit_policy_set(bond->device, BALANCE_XMIT_POLICY_LAYER23) != 0)
		return netdev_fail(error, -EIO, "cannot create the bond: %s",
				   netdev_log_last(said));
	r = add_member(bond, wanted->device, error);
	return r == 0 && wanted->bond_device ? add_member(bond, wanted->bond_device, error) : r;
}

int netdev_bond_started(const struct bond *bond)
{
	struct rte_ether_addr mac;
	int r;

	if (!bond->lacp)
		return 0;
	/* The driver gives the bond's address only to members whose link is already up. */
	r = rte_eth_macaddr_get(bond->device, &mac);
	for (uint16_t i = 1; r == 0 && i < bond->count; i++)
		r = rte_eth_dev_default_mac_addr_set(bond->member[i], &mac);
	/* It also discards broadcasts, such as ARP requests, unless it accepts all multicast. */
	if (r == 0 && rte_eth_allmulticast_enable(bond->device) == 0)
		return 0;
	return rte_eth_promiscuous_enable(bond->device);
}

static enum port_link link_of(const struct bond *bond, uint16_t member)
{
	struct rte_eth_bond_8023ad_member_info info;
	uint16_t active[BOND_MEMBERS_MAX];
	int count = rte_eth_bond_active_members_get(bond->device, active, BOND_MEMBERS_MAX);
	bool carrier = false;

	for (int i = 0; i < count; i++)
		carrier |= active[i] == member;
	if (!carrier)
		return PORT_DOWN;
	if (!bond->lacp)
		return rte_eth_bond_primary_get(bond->device) == member ? PORT_UP : PORT_STANDBY;
	if (rte_eth_bond_8023ad_member_info(bond->device, member, &info) != 0)
		return PORT_DOWN;
	return info.actor_state & STATE_DISTRIBUTING ? PORT_UP : PORT_SILENT;
}

/* ---- in DPDK's interrupt thread -------------------------------------------------------------- */

static void read_counters(struct bond *bond, uint16_t i)
{
	enum port_link link = link_of(bond, bond->member[i]);
	struct port_stats *s = &bond->counted[i];
	bool polled = link != PORT_STANDBY && s->link != PORT_STANDBY;
	struct rte_eth_stats counted;
	uint64_t dropped;

	s->link = (uint8_t)link;
	if (rte_eth_stats_get(bond->member[i], &counted) != 0)
		return;
	s->rx_frames = counted.ipackets;
	s->rx_bytes = counted.ibytes;
	dropped = counted.imissed + counted.rx_nombuf;
	/* The driver never reads the standby, so broadcasts overflow its ring. */
	if (polled && dropped > bond->dropped[i])
		s->rx_dropped += dropped - bond->dropped[i];
	bond->dropped[i] = dropped;
	s->tx_frames = counted.opackets;
	s->tx_bytes = counted.obytes;
	s->tx_dropped = counted.oerrors;
}

/*
 * This thread polls the members' links, so no other thread may query their drivers. For example,
 * vmxnet3 has a single command register, and reports a lost link if another command intervenes.
 */
static void on_alarm(void *context)
{
	struct bond *bond = context;

	for (uint16_t i = 0; i < bond->count; i++)
		read_counters(bond, i);
	bond->awaits_alarm = false;
}

/* ---- in the main thread ---------------------------------------------------------------------- */

/* Takes the last alarm's counters, and sets the next alarm. Returns the number of new drops. */
static uint64_t collect_counters(struct bond *bond)
{
	uint64_t now_ns = idle_clock_ns(), dropped = 0;

	bond->waited_ns += min_u64(now_ns - bond->refreshed_ns, GAP_NS_MAX);
	bond->refreshed_ns = now_ns;
	if (atomic_exchange(&bond->awaits_alarm, true))
		return 0;
	bond->waited_ns = 0;
	for (uint16_t i = 0; i < bond->count; i++) {
		const struct port_stats *counted = &bond->counted[i];
		struct port_stats *s = &bond->stats[i];

		dropped += counted->rx_dropped - s->rx_dropped;
		s->rx_frames = counted->rx_frames;
		s->rx_bytes = counted->rx_bytes;
		s->rx_dropped = counted->rx_dropped;
		s->tx_frames = counted->tx_frames;
		s->tx_bytes = counted->tx_bytes;
		s->tx_dropped = counted->tx_dropped;
	}
	if (rte_eal_alarm_set(1, on_alarm, bond) != 0)
		bond->awaits_alarm = false;
	return dropped;
}

bool netdev_bond_is_stuck(const struct bond *bond)
{
	return bond->waited_ns >= STUCK_NS;
}

bool netdev_bond_refresh(struct bond *bond, uint64_t *ret_dropped)
{
	bool up = false;

	*ret_dropped = collect_counters(bond);
	for (uint16_t i = 0; i < bond->count; i++) {
		enum port_link link = link_of(bond, bond->member[i]);
		struct port_stats *s = &bond->stats[i];

		if ((link == PORT_UP) != (s->link == PORT_UP))
			bond->failovers++;
		s->link = (uint8_t)link;
		up |= link == PORT_UP;
	}
	return up;
}

void netdev_bond_stop(struct bond *bond)
{
	if (bond->awaits_alarm)
		(void)rte_eal_alarm_cancel(on_alarm, bond);
}
