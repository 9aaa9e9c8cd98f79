/* SPDX-License-Identifier: Apache-2.0 */
/* What `cairnctl nic list` says of a machine, from sysfs trees made up here. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "dataplane/port/nic_ids.h"
#include "mgmt/cairnctl/nic/nic.h"
#include "replication/core/base.h"

#define DDP "lib/firmware/intel/ice/ddp"

static char root[] = "/tmp/cairn-nic-XXXXXX";
static struct nic nics[NIC_PORTS_MAX];

static void run(const char *format, ...) __attribute__((format(printf, 1, 2)));

static void run(const char *format, ...)
{
	char command[2000];
	va_list args;
	int n = snprintf(command, sizeof(command), "set -e; cd %s; ", root);

	va_start(args, format);
	vsnprintf(command + n, sizeof(command) - (size_t)n, format, args);
	va_end(args);
	assert_int_equal(system(command), 0);
}

static int tree_new(void **state)
{
	(void)state;
	if (!mkdtemp(root))
		return -1;
	run("mkdir -p proc/net sys/class/net sys/bus/pci/devices sys/bus/pci/drivers "
	    "sys/bus/vmbus/devices sys/devices sys/kernel/mm/hugepages/hugepages-2048kB");
	run("mkdir -p " DDP "; touch " DDP "/ice.pkg");
	run("printf 'Iface\\tDestination\\n' > proc/net/route");
	return 0;
}

static int tree_remove(void **state)
{
	(void)state;
	run("cd /; rm -r %s", root);
	memcpy(root + strlen(root) - 6, "XXXXXX", 6);
	return 0;
}

/* A card; driver "": none. */
static void card(const char *address, const char *vendor_device, const char *driver)
{
	run("d=sys/devices/pci0000:00/%s; mkdir -p $d; id=%s; echo 0x020000 > $d/class; "
	    "echo ${id%%:*} > $d/vendor; echo ${id#*:} > $d/device; echo 1 > $d/numa_node; "
	    "ln -s ../../../devices/pci0000:00/%s sys/bus/pci/devices/%s; "
	    "ln -s ../../../bus/pci $d/subsystem",
	    address, vendor_device, address, address);
	if (driver[0])
		run("mkdir -p sys/bus/pci/drivers/%s; "
		    "ln -s ../../../bus/pci/drivers/%s sys/devices/pci0000:00/%s/driver",
		    driver, driver, address);
}

static void has_iommu(const char *address)
{
	run("mkdir sys/devices/pci0000:00/%s/iommu_group", address);
}

/* An interface of the device at the path below sys/devices. */
static void interface(const char *name, const char *device)
{
	run("i=sys/devices/%s/net/%s; mkdir -p $i/queues/rx-0 $i/queues/rx-1 $i/queues/tx-0; "
	    "ln -s ../.. $i/device; echo 02:00:00:00:00:07 > $i/address; echo 1 > $i/carrier; "
	    "echo 25000 > $i/speed; ln -s ../../devices/%s/net/%s sys/class/net/%s",
	    device, name, device, name, name);
}

static void routes(const char *lines)
{
	run("printf '%s' >> proc/net/route", lines);
}

static const struct nic *only(void)
{
	assert_int_equal(nic_scan(root, nics), 1);
	return &nics[0];
}

static void expect_lack(const struct nic *nic, uint32_t i, const char *what, const char *cure)
{
	assert_true(nic->lack_count > i);
	assert_string_equal(nic->lack[i].what, what);
	assert_non_null(strstr(nic->lack[i].cure, cure));
}

/* One card of each family that the docs promise. */
static void drivers_built_in(void **state)
{
	static const struct {
		uint16_t vendor, device;
		const char *driver;
	} cards[] = {
		{ 0x1af4, 0x1000, "virtio" },	{ 0x15ad, 0x07b0, "vmxnet3" },
		{ 0x8086, 0x10d3, "e1000_em" }, { 0x8086, 0x1533, "e1000_igb" },
		{ 0x8086, 0x15f3, "igc" },	{ 0x8086, 0x1528, "ixgbe" },
		{ 0x8086, 0x1572, "i40e" },	{ 0x8086, 0x1593, "ice" },
		{ 0x8086, 0x1889, "iavf" },	{ 0x15b3, 0x1003, "mlx4" },
		{ 0x15b3, 0x101d, "mlx5" },	{ 0x14e4, 0x1750, "bnxt" },
		{ 0x1d0f, 0xec20, "ena" },	{ 0x1ae0, 0x0042, "gve" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cards); i++) {
		const struct nic_id *id = nic_ids_find(cards[i].vendor, cards[i].device);

		assert_non_null(id->driver);
		assert_string_equal(id->driver, cards[i].driver);
	}
	assert_null(nic_ids_find(0x10ec, 0x8168)->driver);
}

static void no_port(void **state)
{
	(void)state;
	/* Neither a bridge nor a disk controller is one. */
	run("mkdir sys/class/net/br0");
	card("0000:00:01.0", "0x8086:0x1521", "nvme");
	run("echo 0x010802 > sys/devices/pci0000:00/0000:00:01.0/class");
	assert_int_equal(nic_scan(root, nics), 0);
	run("rm -r sys/class/net sys/bus");
	assert_int_equal(nic_scan(root, nics), 0);
}

static void card_of_the_kernel(void **state)
{
	(void)state;
	card("0000:03:00.0", "0x8086:0x1593", "ice");
	has_iommu("0000:03:00.0");
	interface("eth1", "pci0000:00/0000:03:00.0");
	const struct nic *nic = only();

	assert_string_equal(nic->interface, "eth1");
	assert_string_equal(nic->address, "0000:03:00.0");
	assert_string_equal(nic->device, "af_packet:eth1");
	assert_string_equal(nic->kernel, "ice");
	assert_string_equal(nic->dpdk, "ice");
	assert_string_equal(nic->mac, "02:00:00:00:00:07");
	assert_string_equal(nic->carries, "");
	assert_int_equal(nic->link, 1);
	assert_int_equal(nic->speed_mbits, 25000);
	assert_int_equal(nic->queues, 2);
	assert_int_equal(nic->numa, 1);
	assert_int_equal(nic->lack_count, 1);
	expect_lack(nic, 0, "driver vfio-pci",
		    "(modprobe vfio-pci && cd /sys/bus/pci/devices/0000:03:00.0 && "
		    "echo vfio-pci > driver_override && basename $PWD > driver/unbind && "
		    "for i in 1 2; do echo 0000:03:00.0 > /sys/bus/pci/drivers_probe; ");
}

static void card_that_is_ready(void **state)
{
	(void)state;
	card("0000:03:00.0", "0x15ad:0x07b0", "vfio-pci");
	has_iommu("0000:03:00.0");
	const struct nic *nic = only();

	assert_string_equal(nic->interface, "");
	assert_string_equal(nic->device, "pci:0000:03:00.0");
	assert_string_equal(nic->dpdk, "vmxnet3");
	assert_int_equal(nic->lack_count, 0);
	assert_int_equal(nic->link, -1);
}

static void shared_group_and_missing_firmware(void **state)
{
	(void)state;
	card("0000:03:00.0", "0x8086:0x1593", "vfio-pci");
	run("cd sys/bus/pci/devices/*; mkdir -p iommu_group/devices; cd iommu_group/devices; "
	    "mkdir bridge unbound disk; ln -s ../pcieport bridge/driver");
	assert_int_equal(only()->lack_count, 0);
	run("mv " DDP "/ice.pkg " DDP "/ice.pkg.zst");
	expect_lack(only(), 0, "firmware", "zstdcat < /" DDP "/ice.pkg.zst");
	assert_string_equal(only()->device, "pci:0000:03:00.0");
	run("rm " DDP
	    "/*; cd sys/bus/pci/devices/*/iommu_group/devices; ln -s ../nvme disk/driver");
	expect_lack(only(), 0, "its own IOMMU group", "disk (nvme)");
	expect_lack(only(), 1, "firmware", "firmware-intel-misc");
	assert_string_equal(only()->device, "");
}

static void no_iommu(void **state)
{
	(void)state;
	/* virtio's interface belongs to a device on the card. */
	card("0000:00:04.0", "0x1af4:0x1041", "virtio-pci");
	run("mkdir -p sys/bus/virtio sys/devices/pci0000:00/0000:00:04.0/virtio2; "
	    "ln -s ../../../../bus/virtio sys/devices/pci0000:00/0000:00:04.0/virtio2/subsystem");
	interface("eth0", "pci0000:00/0000:00:04.0/virtio2");
	const struct nic *nic = only();

	assert_string_equal(nic->address, "0000:00:04.0");
	assert_string_equal(nic->kernel, "virtio-pci");
	assert_int_equal(nic->lack_count, 2);
	expect_lack(nic, 0, "driver uio_pci_generic", "modprobe uio_pci_generic");
	expect_lack(nic, 1, "huge pages", "sysctl vm.nr_hugepages=");
	run("echo 100 > sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages");
	assert_int_equal(only()->lack_count, 1);
	run("echo 'Hugepagesize: 32768 kB' > proc/meminfo"); /* arm64 with 16 KiB pages */
	expect_lack(only(), 1, "huge pages", "sysctl vm.nr_hugepages=4");
	run("rm proc/meminfo");
}

static void lockdown_rules_out_uio(void **state)
{
	(void)state;
	card("0000:00:05.0", "0x8086:0x10fb", "uio_pci_generic");
	run("echo 100 > sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages; "
	    "mkdir -p sys/kernel/security; echo '[none] integrity' > sys/kernel/security/lockdown");
	assert_int_equal(only()->lack_count, 0);
	run("echo 'none [integrity] confidentiality' > sys/kernel/security/lockdown");
	expect_lack(only(), 0, "IOMMU", "(Secure Boot) rules out UIO");
	assert_string_equal(only()->device, "");
	has_iommu("0000:00:05.0");
	expect_lack(only(), 0, "driver vfio-pci", "modprobe vfio-pci");
}

/*
 * What uio_pci_generic can be used for: it wants a PCI interrupt, which some cards do not have, or
 * do not tell of. The advice for those once took the port from the kernel, and nobody had it then.
 */
static void who_can_do_without_an_iommu(void **state)
{
	static const struct {
		const char *id, *kernel;
		bool can;
	} cards[] = {
		{ "0x1af4:0x1041", "virtio-pci", true }, { "0x15ad:0x07b0", "vmxnet3", true },
		{ "0x8086:0x10d3", "e1000e", true },	 { "0x8086:0x1533", "igb", true },
		{ "0x8086:0x10fb", "ixgbe", true },  /* 82599 */
		{ "0x8086:0x1528", "ixgbe", true },  /* X540 */
		{ "0x8086:0x1563", "ixgbe", false }, /* X550 */
		{ "0x8086:0x15ad", "ixgbe", false }, /* X552 */
		{ "0x8086:0x15e5", "ixgbe", false }, /* X553 */
		{ "0x8086:0x1572", "i40e", false },  /* X710 */
		{ "0x8086:0x1583", "i40e", false },  /* XL710 */
		{ "0x8086:0x158b", "i40e", false },  /* XXV710 */
		{ "0x8086:0x37d2", "i40e", false },  /* X722 */
		{ "0x8086:0x1889", "iavf", false },  /* virtual functions have none */
		{ "0x1d0f:0xec20", "ena", false },   /* Amazon's */
		{ "0x1ae0:0x0042", "gvnic", false }, /* Google's */
	};

	for (size_t i = 0; i < ARRAY_LEN(cards); i++) {
		print_message("%s\n", cards[i].id);
		card("0000:00:05.0", cards[i].id, cards[i].kernel);
		if (cards[i].can)
			expect_lack(only(), 0, "driver uio_pci_generic", "echo > driver_override");
		else
			expect_lack(only(), 0, "IOMMU", "firmware");
		assert_string_equal(nics[0].device, "");
		/* Where somebody has bound it all the same. */
		tree_remove(state);
		tree_new(state);
		run("echo 100 > sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages");
		card("0000:00:05.0", cards[i].id, "uio_pci_generic");
		assert_int_equal(only()->lack_count, cards[i].can ? 0 : 1);
		has_iommu("0000:00:05.0");
		assert_int_equal(only()->lack_count, cards[i].can ? 0 : 1);
		if (!cards[i].can)
			expect_lack(only(), 0, "driver vfio-pci", "modprobe vfio-pci");
		tree_remove(state);
		tree_new(state);
		/* DPDK's own module uses the interrupts that they do have. */
		run("echo 100 > sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages");
		card("0000:00:05.0", cards[i].id, "igb_uio");
		assert_int_equal(only()->lack_count, 0);
		tree_remove(state);
		tree_new(state);
	}
}

/* The advice is typed in: the driver refuses the card, or takes it. The kernel is played here. */
static void nobody_loses_the_port(void **state)
{
	static const char *const drivers[] = { "igb", "vfio-pci" };

	(void)state;
	card("0000:03:00.0", "0x8086:0x1533", "igb");
	has_iommu("0000:03:00.0");
	run("mkdir -p sys/bus/pci/drivers/vfio-pci; touch sys/bus/pci/drivers_probe");
	expect_lack(only(), 0, "driver vfio-pci", "modprobe");
	for (int takes = 0; takes < 2; takes++) {
		run("cat > advice << 'END'\n"
		    "d=%s/sys/devices/pci0000:00/0000:03:00.0; echo > $d/driver_override\n"
		    "modprobe() { :; }\n"
		    "basename() { rm $d/driver; }\n"
		    "echo() {\n"
		    "	builtin echo \"$@\"\n"
		    "	[ \"$*\" = 0000:03:00.0 ] || return 0\n"
		    "	[ ! -e $d/driver ] || return 0\n"
		    "	o=$(cat $d/driver_override)\n"
		    "	[ \"${o:-igb}\" = igb ] || [ %d = 1 ] || return 0\n"
		    "	ln -s ../../../bus/pci/drivers/${o:-igb} $d/driver\n"
		    "}\n"
		    "%s\nEND\n"
		    "sed -i 's| /sys/bus| %s/sys/bus|g; s|> driver/unbind|> unbound|' advice; bash "
		    "advice",
		    root, takes, nics[0].lack[0].cure, root);
		assert_int_equal(nic_scan(root, nics), 1);
		assert_string_equal(nics[0].kernel, drivers[takes]);
	}
}

static void card_that_stays_with_its_driver(void **state)
{
	(void)state;
	card("0000:81:00.0", "0x15b3:0x101d", "mlx5_core");
	has_iommu("0000:81:00.0");
	interface("eth2", "pci0000:00/0000:81:00.0");
	expect_lack(only(), 0, "module ib_uverbs", "modprobe -a ib_uverbs mlx5_ib");
	run("mkdir sys/devices/pci0000:00/0000:81:00.0/infiniband_verbs");
	assert_int_equal(only()->lack_count, 0);
	assert_string_equal(nics[0].device, "pci:0000:81:00.0");
	run("mkdir sys/bus/pci/drivers/vfio-pci; rm sys/devices/pci0000:00/0000:81:00.0/driver; "
	    "ln -s ../../../bus/pci/drivers/vfio-pci sys/devices/pci0000:00/0000:81:00.0/driver");
	expect_lack(only(), 0, "driver mlx5_core", "echo mlx5_core > driver_override");
}

static void card_without_a_driver(void **state)
{
	(void)state;
	card("0000:02:00.0", "0x10ec:0x8168", "r8169");
	interface("eth0", "pci0000:00/0000:02:00.0");
	assert_null(only()->dpdk);
	expect_lack(&nics[0], 0, "a DPDK driver", "10ec:8168");
	assert_string_equal(nics[0].device, "af_packet:eth0");
}

static void port_of_a_board(void **state)
{
	(void)state;
	run("mkdir -p sys/bus/platform sys/devices/platform/fd580000.ethernet; "
	    "ln -s ../../../bus/platform sys/devices/platform/fd580000.ethernet/subsystem");
	interface("end0", "platform/fd580000.ethernet");
	assert_string_equal(only()->device, "af_packet:end0");
	assert_string_equal(nics[0].address, "");
	expect_lack(&nics[0], 0, "a DPDK driver", "not on a PCI bus");
}

static void port_of_hyperv(void **state)
{
	static const char id[] = "000d3a12-3456-0000-0000-000d3a123456";

	(void)state;
	run("d=sys/devices/vmbus/%s; mkdir -p $d sys/bus/vmbus/drivers/hv_netvsc "
	    "sys/bus/vmbus/drivers/uio_hv_generic; "
	    "echo '{f8615163-df3e-46c5-913f-f2d2f965ed0e}' > $d/class_id; "
	    "ln -s ../../../bus/vmbus $d/subsystem; "
	    "ln -s ../../../bus/vmbus/drivers/hv_netvsc $d/driver; "
	    "ln -s ../../../devices/vmbus/%s sys/bus/vmbus/devices/%s",
	    id, id, id);
	interface("eth1", "vmbus/000d3a12-3456-0000-0000-000d3a123456");
	expect_lack(only(), 0, "driver uio_hv_generic", "> uio_hv_generic/bind || ");
	expect_lack(&nics[0], 0, "driver uio_hv_generic", "> hv_netvsc/bind; })"); /* all of it */
	assert_string_equal(nics[0].device, "af_packet:eth1");
	run("rm -r sys/class/net/eth1 sys/devices/vmbus/%s/driver sys/devices/vmbus/%s/net; "
	    "ln -s ../../../bus/vmbus/drivers/uio_hv_generic sys/devices/vmbus/%s/driver",
	    id, id, id);
	expect_lack(only(), 0, "huge pages", "vm.nr_hugepages");
	run("echo 64 > sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages");
	assert_string_equal(only()->device, "vmbus:000d3a12-3456-0000-0000-000d3a123456");
}

static void two_ports_at_one_address(void **state)
{
	(void)state;
	card("0000:81:00.0", "0x15b3:0x1003", "mlx4_core");
	interface("eth1", "pci0000:00/0000:81:00.0");
	interface("eth2", "pci0000:00/0000:81:00.0");
	run("mkdir sys/bus/pci/devices/0000:81:00.0/infiniband_verbs; "
	    "echo 0 > sys/class/net/eth1/dev_port; echo 1 > sys/class/net/eth2/dev_port");
	assert_int_equal(nic_scan(root, nics), 2);
	assert_string_equal(nics[0].device, "pci:0000:81:00.0");
	assert_string_equal(nics[1].device, "pci:0000:81:00.0@2");
}

/* Whose link the operator may sit on: through a bridge and a VLAN, too. */
static void traffic_of_the_machine(void **state)
{
	(void)state;
	card("0000:03:00.0", "0x8086:0x1593", "ice");
	interface("eth1", "pci0000:00/0000:03:00.0");
	routes("eth1\\t0001330A\\t00000000\\t0001\\t0\\t0\\t0\\t00FFFFFF\\t0\\t0\\t0\\n");
	assert_string_equal(only()->carries, "10.51.1.0/24");
	expect_lack(&nics[0], 0, "a port of its own", "10.51.1.0/24");
	assert_int_equal(nics[0].lack_count, 1);
	run("mkdir -p sys/class/net/br0 sys/class/net/br0.7; "
	    "ln -s ../br0 sys/class/net/eth1/upper_br0; "
	    "ln -s ../br0.7 sys/class/net/br0/upper_br0.7");
	routes("br0.7\\t00000000\\t0101330A\\t0003\\t0\\t0\\t0\\t00000000\\t0\\t0\\t0\\n");
	assert_string_equal(only()->carries, "default route");
	/* Ready for a node, and yet not to be taken. */
	card("0000:81:00.0", "0x15b3:0x101d", "mlx5_core");
	interface("eth2", "pci0000:00/0000:81:00.0");
	run("mkdir sys/devices/pci0000:00/0000:81:00.0/infiniband_verbs");
	routes("eth2\\t00000000\\t0101330A\\t0003\\t0\\t0\\t0\\t00000000\\t0\\t0\\t0\\n");
	assert_int_equal(nic_scan(root, nics), 2);
	assert_string_equal(nics[1].device, "af_packet:eth2");
	expect_lack(&nics[1], 0, "a port of its own", "default route");
}

static void uses_without_an_address(void **state)
{
	(void)state;
	card("0000:03:00.0", "0x8086:0x1593", "ice");
	interface("eth1", "pci0000:00/0000:03:00.0");
	run("echo 4 > sys/class/net/eth1/device/sriov_numvfs");
	assert_string_equal(only()->carries, "SR-IOV functions");
	run("echo 0 > sys/class/net/eth1/device/sriov_numvfs");
	assert_string_equal(only()->carries, "");
	run("mkdir sys/class/net/br0; ln -s ../br0 sys/class/net/eth1/upper_br0");
	assert_string_equal(only()->carries, "bond, bridge or VLAN");
}

static void ipv6_of_the_machine(void **state)
{
	(void)state;
	card("0000:03:00.0", "0x8086:0x1593", "ice");
	interface("eth1", "pci0000:00/0000:03:00.0");
	run("echo 'fe800000000000000000000000000007 02 40 20 80     eth1' > proc/net/if_inet6");
	assert_string_equal(only()->carries, "");
	run("echo '20010db8000000000000000000000007 02 40 00 80     eth1' >> proc/net/if_inet6");
	assert_string_equal(only()->carries, "IPv6 address");
	run("z=00000000000000000000000000000000; "
	    "echo $z 00 $z 00 fe800000000000000000000000000001 00000400 00000001 00000000 "
	    "00450003     eth1 > proc/net/ipv6_route");
	assert_string_equal(only()->carries, "default route");
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, tree_new, tree_remove)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(drivers_built_in),
		CASE(no_port),
		CASE(card_of_the_kernel),
		CASE(card_that_is_ready),
		CASE(shared_group_and_missing_firmware),
		CASE(no_iommu),
		CASE(lockdown_rules_out_uio),
		CASE(who_can_do_without_an_iommu),
		CASE(nobody_loses_the_port),
		CASE(card_that_stays_with_its_driver),
		CASE(card_without_a_driver),
		CASE(port_of_a_board),
		CASE(port_of_hyperv),
		CASE(two_ports_at_one_address),
		CASE(traffic_of_the_machine),
		CASE(ipv6_of_the_machine),
		CASE(uses_without_an_address),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
