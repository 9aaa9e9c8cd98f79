/* SPDX-License-Identifier: Apache-2.0 */
/* test_config_machine.c: what `cairnd --check` finds missing on this machine, each named. */
#include <dirent.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/cairnd/node/config_machine.h"
#include "mgmt/common/pages.h"
#include "storage/superblock.h"

static char folder[] = "/tmp/cairn-machine-XXXXXX";

static void set(char *field, const char *text)
{
	memcpy(field, text, strlen(text) + 1);
}

/* A configuration that this machine can start, but for what the test changes. */
static void possible(struct config *c)
{
	static const char text[] =
		"[node]\nid = 0\ndata = \"/tmp\"\n"
		"[cluster]\nid = \"c0ffee\"\n"
		"[memory]\nkeys_max = 1024\nvalue_bytes = \"1MiB\"\n"
		"[net]\ndevice = \"memif:any:0\"\naddress = \"10.77.0.1/24\"\n"
		"[storage]\nwal_bytes = \"8M\"\n";
	struct problem p;

	assert_int_equal(config_parse_text(text, strlen(text), "f", c, &p), 0);
	assert_int_equal(config_validate(c, "f", &p), 0);
	config_finish(c);
	set(c->node_data, folder);
	set(c->node_runtime, folder);
	snprintf(c->control_socket, sizeof(c->control_socket), "%s/cairnd.sock", folder);
}

static void refused(const struct config *c, enum problem_id id, const char *words)
{
	struct problem p;

	assert_true(config_machine(c, "f", &p) < 0);
	assert_int_equal(p.id, id);
	assert_non_null(strstr(p.text, words));
	assert_true(p.cure[0] != 0);
}

static void what_is_here_is_taken(void **state)
{
	static struct config c;
	struct problem p;

	(void)state;
	possible(&c);
	assert_int_equal(config_machine(&c, "f", &p), 0);
	assert_true(config_machine_is_home(&c));
	set(c.node_data, "/tmp/cairn-machine-never-made/data");
	assert_int_equal(config_machine(&c, "f", &p), 0);
	assert_false(config_machine_is_home(&c));
}

static void a_port_that_is_not_here(void **state)
{
	static struct config c;

	(void)state;
	possible(&c);
	set(c.net_device, "af_packet:nosuch0");
	refused(&c, PROBLEM_NIC_UNUSABLE, "no network interface 'nosuch0'");
	set(c.net_device, "af_xdp:nosuch0");
	refused(&c, PROBLEM_NIC_UNUSABLE, "no network interface 'nosuch0'");
	set(c.net_device, "af_packet:abcdefghijklmnop");
	refused(&c, PROBLEM_NIC_UNUSABLE, "no network interface 'abcdefghijklmnop'");
	set(c.net_device, "pci:ffff:ff:1f.7");
	refused(&c, PROBLEM_NIC_UNUSABLE, "no PCI device ffff:ff:1f.7");
}

static void warned(const struct config *c, const char *words)
{
	struct problem p;

	assert_int_equal(config_machine(c, "f", &p), 0);
	assert_true(config_machine_lacks_port(c, "f", &p));
	assert_non_null(strstr(p.text, words));
}

/* A memif device, which always exists, stands in for the working NIC. */
static void a_missing_redundant_port_is_only_a_warning(void **state)
{
	static struct config c;
	struct problem p;

	(void)state;
	possible(&c);
	assert_false(config_machine_lacks_port(&c, "f", &p));
	set(c.net_bond_device, "pci:ffff:ff:1f.7");
	warned(&c, "1f.7");
	set(c.net_device, "pci:ffff:ff:1f.6");
	refused(&c, PROBLEM_NIC_UNUSABLE, "1f.6");
	set(c.net_bond_device, "memif:any:0");
	warned(&c, "1f.6");
	possible(&c);
	c.peer_count = 1;
	set(c.peer[0].device, "af_packet:nosuch0");
	warned(&c, "nosuch0");
	c.peer_count = 2;
	set(c.peer[1].device, "memif:any:x");
	refused(&c, PROBLEM_NIC_UNUSABLE, "memif:any:x");
}

static bool may_open(void)
{
	int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);

	return fd >= 0 && close(fd) == 0;
}

/* An interface is of no use to a user who may not open it. */
static void an_interface_and_its_right(void **state)
{
	static struct config c;
	struct problem p;

	(void)state;
	possible(&c);
	set(c.net_device, "af_packet:lo");
	if (geteuid() != 0 || !may_open())
		return;
	assert_int_equal(config_machine(&c, "f", &p), 0);
	assert_int_equal(seteuid(65534), 0);
	refused(&c, PROBLEM_NIC_UNUSABLE, "no permission to open 'lo'");
	assert_int_equal(seteuid(0), 0);
}

/* The dataplane looks a card up as it is written: without its domain there is none. */
static void a_card_without_its_domain(void **state)
{
	static struct config c;
	DIR *cards = opendir("/sys/bus/pci/devices");
	const struct dirent *card;

	(void)state;
	possible(&c);
	while (cards && (card = readdir(cards))) {
		if (strncmp(card->d_name, "0000:", 5) != 0)
			continue;
		snprintf(c.net_device, sizeof(c.net_device), "pci:%s", card->d_name + 5);
		refused(&c, PROBLEM_NIC_UNUSABLE, "no PCI device");
	}
	if (cards)
		closedir(cards);
}

/* A card of this test's: a folder with a link to its driver, reached from where cards are. */
static void a_card_that_the_kernel_has(void **state)
{
	static struct config c;
	struct problem p;
	char card[32], driver[40];

	(void)state;
	if (access("/sys/bus/pci/devices", F_OK) < 0)
		return;
	possible(&c);
	snprintf(card, sizeof(card), "%s/card", folder);
	snprintf(driver, sizeof(driver), "%s/driver", card);
	snprintf(c.net_device, sizeof(c.net_device), "pci:../../../..%s", card);
	assert_int_equal(mkdir(card, 0700), 0);
	assert_int_equal(symlink("drivers/e1000e", driver), 0);
	refused(&c, PROBLEM_NIC_UNUSABLE, "has the driver e1000e: bind it to vfio-pci");
	assert_int_equal(unlink(driver), 0);
	assert_int_equal(symlink("drivers/vfio-pci", driver), 0);
	assert_int_equal(config_machine(&c, "f", &p), 0);
	assert_int_equal(unlink(driver), 0);
	assert_int_equal(rmdir(card), 0);
}

static void more_than_there_is(void **state)
{
	static struct config c;

	(void)state;
	possible(&c);
	c.cpu_cores = (struct config_cores) { .count = 1, .core = { 60000 } };
	refused(&c, PROBLEM_CONFIG_OUT_OF_RANGE, "core 60000");
	possible(&c);
	c.memory_value_bytes = 1ull << 50;
	refused(&c, PROBLEM_NO_MEMORY, "this machine has");
	possible(&c);
	c.storage_wal_bytes = 1ull << 60;
	refused(&c, PROBLEM_DISK_FULL, "MiB free");
}

static void a_folder_that_moves(void **state)
{
	static struct config c;

	(void)state;
	possible(&c);
	set(c.node_data, "data");
	refused(&c, PROBLEM_DATA_UNUSABLE, "is a relative path");
}

/* cairnd makes its runtime folder, where it may; nobody makes that of another socket. */
static void folders_that_cannot_be_made(void **state)
{
	static struct config c;
	struct problem p;

	(void)state;
	possible(&c);
	snprintf(c.node_runtime, sizeof(c.node_runtime), "%s/a/b", folder);
	snprintf(c.control_socket, sizeof(c.control_socket), "%s/a/b/cairnd.sock", folder);
	assert_int_equal(config_machine(&c, "f", &p), 0);
	set(c.node_runtime, "/proc/version/a/b");
	refused(&c, PROBLEM_RUNTIME_UNUSABLE, "/proc/version/a/b");
	possible(&c);
	snprintf(c.control_socket, sizeof(c.control_socket), "%s/a/cairnd.sock", folder);
	refused(&c, PROBLEM_RUNTIME_UNUSABLE, "/a: No such file");
}

/* The newest superblock counts, wherever it lies. */
static void write_superblock(const char *path, struct superblock *sb)
{
	uint8_t blocks[SUPERBLOCK_COPIES * BLOCK_BYTES] = { 0 };
	FILE *f = fopen(path, "we");

	assert_non_null(f);
	sb->generation = 2;
	superblock_encode(blocks, sb);
	assert_int_equal(fwrite(blocks, 1, sizeof(blocks), f), sizeof(blocks));
	assert_int_equal(fclose(f), 0);
}

static void a_log_of_another_node(void **state)
{
	static struct config c;
	struct superblock sb = { .format = SUPERBLOCK_FORMAT,
				 .cluster = 0xc0ffee,
				 .device_bytes = 8u << 20,
				 .segment_bytes = superblock_segment_bytes(8u << 20),
				 .node_count = NODES_MAX,
				 .shard_count = 4,
				 .stream_count = 1 };
	struct problem p;
	char path[CONFIG_PATH_BYTES + 32];

	(void)state;
	possible(&c);
	config_stream_path(&c, 0, path);
	write_superblock(path, &sb);
	assert_int_equal(config_machine(&c, "f", &p), 0);
	c.node_id = 1;
	refused(&c, PROBLEM_WRONG_DATA, "node id 0, not 1");
	possible(&c);
	c.cluster_id = 0xbeef;
	refused(&c, PROBLEM_WRONG_DATA, "cluster c0ffee, not beef");
	possible(&c);
	c.cpu_workers = 2; /* the next start writes other logs */
	assert_int_equal(config_machine(&c, "f", &p), 0);
	possible(&c);
	c.node_witness = 1;
	refused(&c, PROBLEM_WRONG_DATA, "not formatted for a witness");
	assert_int_equal(unlink(path), 0);
}

static void advice_follows_the_machine(void **state)
{
	static struct config fresh;

	(void)state;
	config_defaults(&fresh);
	snprintf(fresh.node_data, sizeof(fresh.node_data), "/nonexistent");
	fresh.memory_value_bytes = 4ull << 30;
	assert_int_equal(pages_needed(&fresh, 2 << 20), 2214);
	assert_int_equal(pages_needed(&fresh, 32 << 20), 139);
	fresh.redis_listen.port = 6379;
	fresh.memory_value_bytes = 512 << 20; /* the gateway needs no further page */
	assert_int_equal(pages_needed(&fresh, 1 << 30), 2);
	fresh.memory_value_bytes = 4ull << 30;
	assert_int_equal(config_machine_shard_advice(&fresh, 8), 0);
	assert_int_equal(config_machine_shard_advice(&fresh, 16), 8);
	assert_int_equal(config_machine_shard_advice(&fresh, 256), WORKERS_MAX);
	assert_int_equal(config_machine_shards(1), CONFIG_SHARDS_DEFAULT);
	assert_int_equal(config_machine_shards(10), 8);
	fresh.cpu_workers = 6;
	assert_int_equal(pages_needed(&fresh, 512 << 20), 1 + 6 * 2);
	assert_int_equal(config_machine_shard_advice(&fresh, 8), 8);
	fresh.cluster_shards = 6;
	assert_int_equal(config_machine_shard_advice(&fresh, 256), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(advice_follows_the_machine),
		cmocka_unit_test(what_is_here_is_taken),
		cmocka_unit_test(a_port_that_is_not_here),
		cmocka_unit_test(a_missing_redundant_port_is_only_a_warning),
		cmocka_unit_test(an_interface_and_its_right),
		cmocka_unit_test(a_card_without_its_domain),
		cmocka_unit_test(a_card_that_the_kernel_has),
		cmocka_unit_test(more_than_there_is),
		cmocka_unit_test(a_folder_that_moves),
		cmocka_unit_test(folders_that_cannot_be_made),
		cmocka_unit_test(a_log_of_another_node),
	};
	int rc;

	if (!mkdtemp(folder))
		return 1;
	rc = cmocka_run_group_tests(tests, NULL, NULL);
	rmdir(folder);
	return rc;
}
