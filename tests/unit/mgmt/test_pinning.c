/* SPDX-License-Identifier: Apache-2.0 */
/* The workers, cores and spill files that the plan chooses for machines of several sizes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/cairnctl/provision/pinning.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cli/pool.h"

#define NIC "0000:81:00.0"

/* plan.c needs these, but the rest of fleet.c would bring in all of cairnctl. */
const char *fleet_name(const struct fleet_host *host)
{
	return host->name;
}

const char *fleet_machine(const struct fleet_host *host)
{
	return host->name;
}

bool fleet_is_appliance(const struct fleet_host *host)
{
	(void)host;
	return false;
}

/* The sockets' CPU numbers alternate, and the NIC is on the last socket. */
static struct fleet_host machine(int cpus, int sockets, int queues)
{
	json_t *cores = json_array();

	for (int i = 0; i < cpus; i++)
		json_array_append_new(cores,
				      json_pack("{s:i, s:i}", "cpu", i, "numa", i % sockets));
	json_t *facts = json_pack("{s:o, s:{s:{s:i, s:i}}, s:i, s:I, s:I}", "cores", cores, "nics",
				  NIC, "numa", sockets - 1, "queues", queues, "shards", 16,
				  "memory_bytes", 1ll << 36, "disk_bytes", 1ll << 40);

	return (struct fleet_host) { .name = "host",
				     .device = "pci:" NIC,
				     .address = "10.0.0.1/24",
				     .facts = pool_keep(facts) };
}

static const char *cores_of(struct fleet_host host, const char *name, const char *value)
{
	json_t *settings = pool_keep(json_pack("{s:s, s:s*}", "cluster.id", "\"1\"", name, value));
	const char *text;

	plan_choose_workers(settings, &host, 1);
	plan_choose_sizes(settings, &host, 1);
	assert_int_equal(plan_configure(&host, settings, NULL, 0, &text), 0);
	return plan_text(host.settings, "cpu.cores", "none");
}

static void workers_follow_the_machine(void **state)
{
	struct fleet_host sockets = machine(64, 2, 64);

	(void)state;
	assert_string_equal(cores_of(sockets, "", NULL), "[49,51,53,55,57,59,61,63]");
	assert_string_equal(cores_of(machine(12, 2, 12), "", NULL), "[5,7,9,11]");
	assert_string_equal(cores_of(machine(12, 2, 1), "", NULL), "[11]");
	assert_string_equal(cores_of(machine(4, 1, 4), "", NULL), "[2,3]");
	assert_string_equal(cores_of(machine(2, 1, 4), "", NULL), "none");
	sockets.device = "udp:";
	assert_string_equal(cores_of(sockets, "", NULL), "none");
}

static void settings_come_first(void **state)
{
	struct fleet_host host = machine(12, 2, 12);

	(void)state;
	assert_string_equal(cores_of(host, "cpu.cores", "[]"), "[]");
	assert_string_equal(cores_of(host, "cpu.workers", "3"), "[7,9,11]");
	assert_string_equal(cores_of(host, "cpu.workers", "6"), "none");
	assert_string_equal(cores_of(host, "cluster.shards", "6"), "[9,11]");
	assert_string_equal(cores_of(host, "cluster.engine", "\"raft\""), "[11]");
	assert_string_equal(cores_of(host, "memory.value_bytes", "\"16MiB\""), "[11]");
	assert_string_equal(cores_of(host, "storage.wal_bytes", "\"400GiB\""), "[9,11]");
}

static const char *io_core_of(struct fleet_host host, const char *name, const char *value)
{
	json_t *settings = pool_keep(json_pack("{s:s, s:s*}", "cluster.id", "\"1\"", name, value));
	const char *text;

	json_object_set_new(host.facts, "supports_io_core", json_true());
	plan_choose_workers(settings, &host, 1);
	plan_choose_sizes(settings, &host, 1);
	assert_int_equal(plan_configure(&host, settings, NULL, 0, &text), 0);
	return plan_text(host.settings, "cpu.io_core", "none");
}

static void a_spare_core_becomes_the_io_core(void **state)
{
	struct fleet_host old_kernel = machine(12, 2, 12);

	(void)state;
	assert_string_equal(io_core_of(machine(12, 2, 12), "", NULL), "[3]");
	assert_string_equal(io_core_of(machine(4, 1, 1), "", NULL), "[2]");
	assert_string_equal(io_core_of(machine(4, 1, 4), "", NULL), "none");
	assert_string_equal(io_core_of(machine(12, 2, 12), "cpu.workers", "5"), "none");
	assert_string_equal(io_core_of(machine(12, 2, 12), "cpu.cores", "[3]"), "none");
	assert_string_equal(io_core_of(machine(12, 2, 12), "cpu.io_core", "[]"), "[]");
	assert_null(pinning_io_core(&old_kernel, 1));
}

static bool spills_with(json_int_t disk_gib)
{
	struct fleet_host host = machine(2, 1, 1);
	json_t *settings = pool_keep(json_object());

	json_object_set_new(host.facts, "version", json_string("0.6.0"));
	json_object_set_new(host.facts, "disk_bytes", json_integer(disk_gib << 30));
	plan_choose_sizes(settings, &host, 1);
	assert_int_equal(plan_parsed(settings)->storage_wal_bytes, 64ull << 30);
	return plan_parsed(settings)->storage_spill;
}

static void spill_files_leave_space_to_replace_a_log(void **state)
{
	(void)state;
	assert_false(spills_with(128));
	assert_false(spills_with(159));
	assert_true(spills_with(160));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(workers_follow_the_machine),
		cmocka_unit_test(settings_come_first),
		cmocka_unit_test(a_spare_core_becomes_the_io_core),
		cmocka_unit_test(spill_files_leave_space_to_replace_a_log),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
