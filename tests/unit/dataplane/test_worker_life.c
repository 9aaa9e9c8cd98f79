/* SPDX-License-Identifier: Apache-2.0 */
/* test_worker_life.c: whole workers with the view service, and a second process with one's disk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "tests/unit/dataplane/worker_rig.h"

static void serve(uint8_t n, const struct membership_state *first)
{
	struct worker_config *c = &rig.node[n].config;
	struct superblock sb;

	assert_int_equal(superblock_read(rig.node[n].disk, rig_scratch, &sb), 0);
	c->service = true;
	c->first = first;
	c->membership = (struct membership_config) {
		.seed = 1u + n,
		.heartbeat_ns = 1000000,
		.election_ns = 10000000,
		.lease_ns = 20000000,
		.detect_ns = 10000000,
		.recover_ns = 100000000,
		.holddown_ns = 100000000,
		.slow_ns = 100000000,
		.slow_floor_ns = 10000000,
		.slow_factor = 10,
		.drift_ppm = 100,
		.disk_id = worker_disk_id(&sb),
		.life = membership_life(1u + n),
	};
}

/*
 * A machine was cloned, address and all: whatever the others send to that node reaches the first
 * one, so that the clone never learns whom it talks to. They name it all the same.
 */
static void a_clone_with_the_same_address_is_named(void **state)
{
	struct membership_state first = { .revision = 1, .copies_min = 2 };
	struct node *clone = &rig.node[RIG_NODES];
	struct superblock sb;

	(void)state;
	rig_make(RIG_NODES, 1);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		first.node[n] =
			(struct membership_node) { .want = WANT_DATA, .ip = rig_addr(n, 0).ip };
		snprintf(first.node[n].name, sizeof(first.node[n].name), "n%u", n);
	}
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		serve(n, &first);
		rig_start(n);
	}
	rig_turn(500000000);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		assert_int_equal(membership_self(worker_membership(rig.node[n].worker)),
				 LIFE_KNOWN);
		assert_false(membership_has_twin(worker_membership(rig.node[n].worker), 2));
	}

	clone->config = rig.node[2].config;
	clone->net.link = (struct netdev_link) { .mac = { 2, 0, 0, 0, 0, RIG_NODES },
						 .mtu = NETDEV_MTU_MAX,
						 .up = true };
	clone->disk = sim_disk_create(RIG_DISK_BYTES, 9, NULL);
	assert_int_equal(superblock_read(rig.node[2].disk, rig_scratch, &sb), 0);
	assert_int_equal(superblock_format(clone->disk, rig_scratch, &sb), 0);
	rig.count++;
	serve(RIG_NODES, &first);
	rig_start(RIG_NODES);
	rig_turn(500000000);
	assert_true(membership_has_twin(worker_membership(rig.node[0].worker), 2));
	assert_true(membership_has_twin(worker_membership(rig.node[1].worker), 2));
	assert_int_not_equal(membership_self(worker_membership(clone->worker)), LIFE_KNOWN);
	assert_int_equal(membership_self(worker_membership(rig.node[2].worker)), LIFE_KNOWN);
	assert_int_equal(worker_epoch(rig.node[2].worker), worker_epoch(rig.node[0].worker));
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_clone_with_the_same_address_is_named),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
