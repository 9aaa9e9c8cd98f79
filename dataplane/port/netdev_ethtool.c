/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/netdev_ethtool.h"

#include <errno.h>
#include <glob.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define RSS_ENTRIES_MAX 4096u

union rss_table {
	struct ethtool_rxfh_indir head;
	uint8_t bytes[sizeof(struct ethtool_rxfh_indir) + RSS_ENTRIES_MAX * sizeof(uint32_t)];
};

static int call(const char *name, void *command)
{
	struct ifreq request = { .ifr_data = command };
	int at = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (at < 0)
		return -errno;
	snprintf(request.ifr_name, sizeof(request.ifr_name), "%.15s", name);
	int r = ioctl(at, SIOCETHTOOL, &request) < 0 ? -errno : 0;

	close(at);
	return r;
}

static int read_rss(const char *name, union rss_table *table)
{
	table->head.cmd = ETHTOOL_GRXFHINDIR;
	table->head.size = RSS_ENTRIES_MAX;
	return call(name, table);
}

uint16_t netdev_ethtool_queues(const char *name)
{
	struct ethtool_channels channels = { .cmd = ETHTOOL_GCHANNELS };
	union rss_table table;
	uint32_t queues = 0;

	if (call(name, &channels) == 0)
		queues = channels.combined_count + channels.rx_count;
	if (queues > QUEUE_PAIRS_MAX && read_rss(name, &table) == 0) {
		queues = 0;
		for (uint32_t i = 0; i < table.head.size; i++)
			queues = max_u32(queues, table.head.ring_index[i] + 1);
	}
	return (uint16_t)min_u64(queues ? queues : 1, UINT16_MAX);
}

static int confine_rss(const char *name, uint16_t count)
{
	union rss_table table;
	int r = read_rss(name, &table);

	if (r < 0)
		return r;
	table.head.cmd = ETHTOOL_SRXFHINDIR;
	for (uint32_t i = 0; i < table.head.size; i++)
		table.head.ring_index[i] = i % count;
	return call(name, &table);
}

static int reduce_queues(const char *name, uint16_t count)
{
	struct ethtool_channels channels = { .cmd = ETHTOOL_GCHANNELS };
	int r = call(name, &channels);

	if (r < 0)
		return r;
	channels.cmd = ETHTOOL_SCHANNELS;
	channels.combined_count = min_u32(channels.combined_count, count);
	channels.rx_count = min_u32(channels.rx_count, count - channels.combined_count);
	channels.tx_count = min_u32(channels.tx_count, count);
	return call(name, &channels);
}

int netdev_ethtool_confine(const char *name, uint16_t count, struct netdev_error *error)
{
	int rss = confine_rss(name, count), channels = rss == 0 ? 0 : reduce_queues(name, count);

	if (channels == 0)
		return 0;
	return netdev_fail(
		error, -ENOTSUP,
		"%s has more than %u receive queues, and refuses a new RSS table (%s) and "
		"fewer queues (%s): %s, or use udp:",
		name, QUEUE_PAIRS_MAX, strerror(-rss), strerror(-channels),
		channels == -EBUSY ? "unload its RDMA driver, such as irdma"
				   : "see the kernel's log");
}

uint32_t netdev_ethtool_ring_size(const char *name)
{
	struct ethtool_ringparam ring = { .cmd = ETHTOOL_GRINGPARAM };

	return call(name, &ring) == 0 ? ring.rx_pending : UINT32_MAX;
}

bool netdev_ethtool_strips_tags(const char *name)
{
	struct ethtool_value flags = { .cmd = ETHTOOL_GFLAGS };

	return call(name, &flags) == 0 && (flags.data & ETH_FLAG_RXVLAN);
}

static size_t count_in_sysfs(const char *name, const char *prefix)
{
	char pattern[64];
	glob_t found;

	snprintf(pattern, sizeof(pattern), "/sys/class/net/%.15s/%s*", name, prefix);
	if (glob(pattern, 0, NULL, &found) != 0)
		return 0;
	size_t count = found.gl_pathc;

	globfree(&found);
	return count;
}

uint16_t netdev_ethtool_transmit_queues(const char *name)
{
	size_t count = count_in_sysfs(name, "queues/tx-");

	return count != 0 ? (uint16_t)min_u64(count, UINT16_MAX) : UINT16_MAX;
}

/* Linux drops a frame that an XDP program redirects to a socket of another device or queue. */
int netdev_ethtool_check_xdp(const char *name, struct netdev_error *error)
{
	struct ethtool_drvinfo info = { .cmd = ETHTOOL_GDRVINFO };

	if (call(name, &info) < 0)
		return 0;
	bool is_bond = strcmp(info.driver, "bonding") == 0 || strcmp(info.driver, "team") == 0;
	bool is_accelerated =
		strcmp(info.driver, "hv_netvsc") == 0 && count_in_sysfs(name, "lower_") != 0;

	if (!is_bond && !is_accelerated)
		return 0;
	return netdev_fail(error, -ENOTSUP,
			   "%s is %s, whose frames arrive on other devices and never reach af_xdp: "
			   "sockets: use udp: or af_packet:%s",
			   name, is_bond ? "a bond" : "an accelerated Hyper-V interface", name);
}
