/* SPDX-License-Identifier: Apache-2.0 */
/* An interface with many queues, whose driver this test plays. */
#include <errno.h>
#include <linux/ethtool.h>
#include <net/if.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/ioctl.h>

#include <cmocka.h>

#include "dataplane/port/netdev_ethtool.h"

#define QUEUES	    32u
#define RSS_ENTRIES 128u

static struct {
	const char *driver;
	uint32_t queues, table[RSS_ENTRIES];
	int rss_error, channels_error;
} nic;

static int answer(void *command)
{
	struct ethtool_drvinfo *info = command;
	struct ethtool_channels *channels = command;
	struct ethtool_rxfh_indir *rss = command;

	switch (load_u32(command)) {
	case ETHTOOL_GDRVINFO:
		snprintf(info->driver, sizeof(info->driver), "%s", nic.driver);
		return 0;
	case ETHTOOL_GCHANNELS:
		channels->combined_count = nic.queues;
		return 0;
	case ETHTOOL_SCHANNELS:
		if (nic.channels_error == 0)
			nic.queues = channels->combined_count;
		return nic.channels_error;
	case ETHTOOL_GRXFHINDIR:
		rss->size = RSS_ENTRIES;
		memcpy(rss->ring_index, nic.table, sizeof(nic.table));
		return 0;
	case ETHTOOL_SRXFHINDIR:
		if (nic.rss_error == 0)
			memcpy(nic.table, rss->ring_index, sizeof(nic.table));
		return nic.rss_error;
	default:
		return EOPNOTSUPP;
	}
}

int ioctl(int fd, unsigned long request, ...)
{
	va_list args;

	(void)fd;
	va_start(args, request);
	errno = answer(va_arg(args, struct ifreq *)->ifr_data);
	va_end(args);
	return errno != 0 ? -1 : 0;
}

static int confine(int rss_error, int channels_error, struct netdev_error *error)
{
	nic.queues = QUEUES;
	nic.rss_error = rss_error;
	nic.channels_error = channels_error;
	for (uint32_t i = 0; i < RSS_ENTRIES; i++)
		nic.table[i] = i % QUEUES;
	assert_int_equal(netdev_ethtool_queues("eth0"), QUEUES);
	return netdev_ethtool_confine("eth0", 3, error);
}

static void queues_are_confined(void **state)
{
	struct netdev_error error;

	(void)state;
	assert_int_equal(confine(0, 0, &error), 0);
	assert_int_equal(netdev_ethtool_queues("eth0"), 3);
	assert_int_equal(nic.queues, QUEUES); /* the host keeps its transmit queues */

	assert_int_equal(confine(EOPNOTSUPP, 0, &error), 0);
	assert_int_equal(netdev_ethtool_queues("eth0"), 3);

	assert_int_equal(confine(EOPNOTSUPP, EBUSY, &error), -ENOTSUP);
	assert_non_null(strstr(error.text, strerror(EBUSY)));
	assert_non_null(strstr(error.text, "use udp:"));
}

static void bonds_are_refused(void **state)
{
	struct netdev_error error;

	(void)state;
	nic.driver = "bonding";
	assert_int_equal(netdev_ethtool_check_xdp("uplink", &error), -ENOTSUP);
	assert_non_null(strstr(error.text, "uplink is a bond"));
	nic.driver = "ice";
	assert_int_equal(netdev_ethtool_check_xdp("uplink", &error), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(queues_are_confined),
		cmocka_unit_test(bonds_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
