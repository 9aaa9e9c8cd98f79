/* SPDX-License-Identifier: Apache-2.0 */
/* The port watchdog against a model of a transmit ring, and the delay between restarts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "dataplane/port/watchdog.h"
#include "mgmt/dataplane/port_restart.h"

#define SECOND_NS 1000000000ull
#define TICK_NS	  50000000ull
#define NEVER	  UINT64_MAX

struct nic {
	struct watchdog watchdog;
	struct watchdog_sample totals;
	uint64_t now_ns, probes;
	uint32_t free_slots;
	uint32_t received_per_tick, sent_per_tick;
	bool dead; /* its ring is not emptied */
};

static struct nic nic_with_ring(uint32_t slots)
{
	return (struct nic) { .totals.link_up = true, .now_ns = SECOND_NS, .free_slots = slots };
}

/* Returns the time until the watchdog reports a stall, or NEVER. */
static uint64_t run(struct nic *n, uint64_t seconds)
{
	for (uint64_t ns = 0; ns < seconds * SECOND_NS; ns += TICK_NS) {
		uint32_t probes = watchdog_tick(&n->watchdog, &n->totals, n->now_ns += TICK_NS);
		uint32_t frames = probes + n->sent_per_tick;
		uint32_t accepted = n->dead ? min_u32(frames, n->free_slots) : frames;

		n->probes += probes;
		n->free_slots -= n->dead ? accepted : 0;
		n->totals.accepted += accepted;
		n->totals.rejected += frames - accepted;
		n->totals.received += n->received_per_tick;
		if (watchdog_stalled(&n->watchdog))
			return ns;
	}
	return NEVER;
}

static void a_busy_port_sends_no_probes(void **state)
{
	struct nic n = nic_with_ring(1024);

	(void)state;
	n.received_per_tick = n.sent_per_tick = 1;
	assert_int_equal(run(&n, 100), NEVER);
	assert_int_equal(n.probes, 0);
}

static void an_idle_or_partitioned_port_is_healthy(void **state)
{
	(void)state;
	for (uint32_t sent = 0; sent <= 100; sent += 100) {
		struct nic n = nic_with_ring(1024);

		n.sent_per_tick = sent;
		assert_int_equal(run(&n, 3600), NEVER);
		assert_int_equal(n.probes, 360 * WATCHDOG_TEST_PROBES);
	}
}

/* The node sends only responses, so nothing but the probes fills the ring. */
static void a_reset_is_found_without_traffic(void **state)
{
	struct nic n = nic_with_ring(1024), large = nic_with_ring(4096);

	(void)state;
	n.dead = large.dead = true;
	assert_in_range(run(&n, 60), WATCHDOG_STALL_NS, 4 * SECOND_NS);
	assert_in_range(run(&large, 60), WATCHDOG_STALL_NS, 35 * SECOND_NS);
	n.dead = false;
	(void)run(&n, 1);
	(void)run(&n, 1);
	assert_int_equal(run(&n, 60), NEVER);
}

static void an_unplugged_port_is_not_stalled(void **state)
{
	struct nic n = nic_with_ring(0);

	(void)state;
	n.dead = true;
	n.sent_per_tick = 10;
	n.totals.link_up = false;
	assert_int_equal(run(&n, 100), NEVER);
	assert_int_equal(n.probes, 0);
}

static void a_receiving_port_gets_more_time(void **state)
{
	struct nic n = nic_with_ring(0);

	(void)state;
	n.dead = true;
	n.received_per_tick = n.sent_per_tick = 1;
	assert_in_range(run(&n, 60), WATCHDOG_PAUSE_NS, WATCHDOG_PAUSE_NS + SECOND_NS);
}

static void a_paused_machine_causes_no_alarm(void **state)
{
	struct nic n = nic_with_ring(0);

	(void)state;
	n.dead = true;
	n.sent_per_tick = 1;
	assert_int_equal(run(&n, 1), NEVER);
	n.now_ns += 60 * SECOND_NS;
	n.dead = false;
	assert_int_equal(run(&n, 60), NEVER);
}

/*
 * Models one process whose port is good for `good_s` and then has the given fault. Returns the
 * seconds until it restarts, or NEVER.
 */
static uint64_t delay_after(const char *directory, uint32_t good_s, enum port_condition fault)
{
	struct port_restart r;
	uint64_t now_ns = SECOND_NS;

	port_restart_init(&r, directory);
	for (uint32_t s = 0; s < good_s; s++)
		assert_false(port_restart_due(&r, PORT_CONDITION_GOOD, now_ns += SECOND_NS));
	for (uint32_t s = 0; s < 3600; s++)
		if (port_restart_due(&r, fault, now_ns += SECOND_NS))
			return s;
	return NEVER;
}

static void futile_restarts_back_off(void **state)
{
	static const uint32_t delays[] = { 0, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300 };
	const uint32_t stable_s = PORT_RESTART_STABLE_S + 1;
	char directory[] = "/tmp/cairn-watchdog-XXXXXX";
	struct port_restart r;

	(void)state;
	assert_non_null(mkdtemp(directory));
	for (size_t i = 0; i < ARRAY_LEN(delays); i++)
		assert_int_equal(delay_after(directory, 4, PORT_CONDITION_STALLED), delays[i]);
	assert_int_equal(delay_after(directory, stable_s, PORT_CONDITION_STALLED), 0);
	assert_int_equal(delay_after(directory, 4, PORT_CONDITION_STALLED), 2);
	/* An unplugged NIC causes one restart, however long it stays unplugged. */
	assert_int_equal(delay_after(directory, stable_s, PORT_CONDITION_NIC_DOWN),
			 PORT_RESTART_DOWN_S);
	assert_int_equal(delay_after(directory, 0, PORT_CONDITION_NIC_DOWN), NEVER);
	port_restart_init(&r, directory);
	assert_int_equal(unlink(r.path), 0);
	assert_int_equal(rmdir(directory), 0);
}

/* A cable counts as working for a moment after the start, even if it is unplugged. */
static void an_unplugged_node_with_cables_does_not_loop(void **state)
{
	struct port_stats stats[PORT_STATS_MAX] = { { .role = PORT_MAIN, .link = PORT_DOWN },
						    { .role = PORT_CABLE, .link = PORT_DOWN } };
	struct port_restart r = { 0 };

	(void)state;
	for (uint64_t s = 1; s < 3600; s++) {
		stats[0].failed = stats[1].failed = s > 1;
		assert_false(port_restart_due(&r, port_restart_condition("pci:0000:01:00.0", stats),
					      s * SECOND_NS));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_busy_port_sends_no_probes),
		cmocka_unit_test(an_idle_or_partitioned_port_is_healthy),
		cmocka_unit_test(a_reset_is_found_without_traffic),
		cmocka_unit_test(an_unplugged_port_is_not_stalled),
		cmocka_unit_test(a_receiving_port_gets_more_time),
		cmocka_unit_test(a_paused_machine_causes_no_alarm),
		cmocka_unit_test(futile_restarts_back_off),
		cmocka_unit_test(an_unplugged_node_with_cables_does_not_loop),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
