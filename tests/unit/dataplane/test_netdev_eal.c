/* SPDX-License-Identifier: Apache-2.0 */
/*
 * From the identity of a card to what DPDK is told of it. The card is a folder in a /sys/bus that
 * only this process sees, which needs root.
 */
#include <errno.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "dataplane/port/netdev_eal.h"

#define CANNOT_BE_TRIED 77
#define ADDRESS		"0000:03:00.0"
#define CARD		"/sys/bus/pci/devices/" ADDRESS
#define UUID		"000d3a12-3456-0000-0000-000d3a123456"
#define HYPERV		"/sys/bus/vmbus/devices/" UUID

static void put(const char *path, uint16_t number)
{
	FILE *f = fopen(path, "we");

	assert_non_null(f);
	fprintf(f, "0x%04x\n", number);
	assert_int_equal(fclose(f), 0);
}

static int plug(void **state)
{
	(void)state;
	return mkdir("/sys/bus/pci", 0755) || mkdir("/sys/bus/pci/devices", 0755) ||
	       mkdir(CARD, 0755) || symlink("../../drivers/vfio-pci", CARD "/driver");
}

/* told: the argument that names such a card to DPDK. */
static const char *told(uint16_t vendor, uint16_t device)
{
	static struct netdev_eal eal;
	const char *const devices[] = { "pci:" ADDRESS };
	struct netdev_dpdk_options options = { .devices = devices,
					       .device_count = 1,
					       .memory = NETDEV_MEMORY_NORMAL };
	struct netdev_error error = { 0 };

	put(CARD "/vendor", vendor);
	put(CARD "/device", device);
	if (netdev_eal_fill(&eal, &options, &error) < 0)
		fail_msg("%s", error.text);
	for (int i = 0; i + 1 < eal.argc; i++)
		if (strcmp(eal.argv[i], "-a") == 0)
			return eal.argv[i + 1];
	return "";
}

/* Else its driver gives up on a machine without the file of its firmware. */
static void e810_may_use_safe_mode(void **state)
{
	(void)state;
	assert_string_equal(told(0x8086, 0x1592), ADDRESS ",safe-mode-support=1"); /* E810-C */
	assert_string_equal(told(0x8086, 0x159b), ADDRESS ",safe-mode-support=1"); /* E810-XXV */
}

static void x710_shares_its_card(void **state)
{
	(void)state;
	assert_string_equal(told(0x8086, 0x1572), ADDRESS ",support-multi-driver=1");
}

/* A driver may refuse an argument that it does not know. */
static void other_cards_are_told_nothing(void **state)
{
	(void)state;
	assert_string_equal(told(0x8086, 0x10fb), ADDRESS); /* 82599 */
	assert_string_equal(told(0x8086, 0x1889), ADDRESS); /* a virtual function of an E810 */
	assert_string_equal(told(0x1234, 0x1592), ADDRESS); /* its number, of another vendor */
}

static bool has_argument(const struct netdev_eal *eal, const char *text)
{
	for (int i = 0; i < eal->argc; i++)
		if (strcmp(eal->argv[i], text) == 0)
			return true;
	return false;
}

/* The driver gives the host physical addresses, which are stable only on huge pages. */
static void hyperv_needs_physical_addresses(void **state)
{
	static struct netdev_eal eal;
	const char *const devices[] = { "vmbus:" UUID };
	struct netdev_dpdk_options options = { .devices = devices,
					       .device_count = 1,
					       .memory = NETDEV_MEMORY_NORMAL };
	struct netdev_error error = { 0 };

	(void)state;
	assert_false(mkdir("/sys/bus/vmbus", 0755) || mkdir("/sys/bus/vmbus/devices", 0755) ||
		     mkdir(HYPERV, 0755) ||
		     symlink("../../drivers/uio_hv_generic", HYPERV "/driver"));
	assert_int_equal(netdev_eal_fill(&eal, &options, &error), -ENOTSUP);
	assert_non_null(strstr(error.text, "needs huge pages"));
	assert_true(has_argument(&eal, "--iova-mode=pa"));
	assert_false(has_argument(&eal, "--iova-mode=va"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(e810_may_use_safe_mode),
		cmocka_unit_test(x710_shares_its_card),
		cmocka_unit_test(other_cards_are_told_nothing),
		cmocka_unit_test(hyperv_needs_physical_addresses),
	};

	if (unshare(CLONE_NEWNS) < 0 || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0 ||
	    mount("cairn", "/sys/bus", "tmpfs", 0, NULL) < 0) {
		fprintf(stderr, "no /sys/bus of its own: %s\n", strerror(errno));
		return CANNOT_BE_TRIED;
	}
	return cmocka_run_group_tests(tests, plug, NULL);
}
