/* SPDX-License-Identifier: Apache-2.0 */
/* The flow rules that each driver is given, and the fallback. DPDK's functions are replaced. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include <rte_flow.h>

#include "dataplane/port/netdev_flow.h"

static struct {
	uint32_t rules, capacity;
	uint16_t queue[SHARDS_MAX];
	bool mac, ipv4;
} nic;

struct rte_flow *rte_flow_create(uint16_t port_id, const struct rte_flow_attr *attr,
				 const struct rte_flow_item pattern[],
				 const struct rte_flow_action actions[],
				 struct rte_flow_error *error)
{
	const struct rte_flow_item_udp *udp = pattern[2].spec, mask = { .hdr.dst_port = 0xffff };
	const struct rte_flow_action_queue *queue = actions[0].conf;

	(void)port_id;
	assert_true(attr->ingress);
	assert_memory_equal(pattern[2].mask, &mask, sizeof(mask));
	if (nic.rules == nic.capacity) {
		error->message = "table full";
		return NULL;
	}
	nic.rules++;
	nic.mac = pattern[0].spec && pattern[0].mask;
	nic.ipv4 = pattern[1].spec && pattern[1].mask;
	nic.queue[rte_be_to_cpu_16(udp->hdr.dst_port) - 7400] = queue->index;
	return (struct rte_flow *)&nic;
}

int rte_flow_flush(uint16_t port_id, struct rte_flow_error *error)
{
	(void)port_id, (void)error;
	nic.rules = 0;
	return 0;
}

static const char *install(const char *driver, uint16_t queues, uint32_t capacity)
{
	struct netdev_flow flow = { driver, .port_base = 7400, .shards = 5, .workers = 3,
				    .queues = queues };
	static struct netdev_error error;

	nic.rules = 0;
	nic.capacity = capacity;
	return netdev_flow_install(0, &flow, &error) == 0 ? NULL : error.text;
}

static void each_shard_goes_to_its_worker(void **state)
{
	static const uint16_t three[] = { 0, 1, 2, 0, 1 }, two[] = { 0, 1, 0, 0, 1 };

	(void)state;
	assert_null(install("net_e1000_igb", 3, 8));
	assert_memory_equal(nic.queue, three, sizeof(three));
	assert_true(nic.ipv4 && !nic.mac);
	assert_null(install("net_mlx4", 2, 8));
	assert_memory_equal(nic.queue, two, sizeof(two));
	assert_true(nic.mac && !nic.ipv4);
}

static void a_failure_is_explained_and_leaves_no_rules(void **state)
{
	(void)state;
	assert_string_equal(install("net_igc", 3, 4),
			    "the NIC rejected the rule for shard 4: table full");
	assert_int_equal(nic.rules, 0);
	assert_string_equal(install("net_bnxt", 3, 8), "net_bnxt cannot steer by UDP port");
	assert_int_equal(nic.rules, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_shard_goes_to_its_worker),
		cmocka_unit_test(a_failure_is_explained_and_leaves_no_rules),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
