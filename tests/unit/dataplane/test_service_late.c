/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_service_late.c: workers notice by themselves that their rounds come late, also when only one
 * of a node does, and the view service hears of it.
 */
#include "tests/unit/dataplane/service_rig.h"

#include "replication/membership/stall.h"

/* stand_still: one worker of these nodes runs for 3 ms of 15, for so long. */
static void stand_still(uint8_t nodes, uint8_t worker, uint64_t ns)
{
	for (uint64_t end_ns = rig.now_ns + ns; rig.now_ns < end_ns;) {
		for (uint8_t n = 0; n < 3; n++)
			rig.node[n].frozen[worker] = nodes >> n & 1;
		turn(12 * MS);
		for (uint8_t n = 0; n < 3; n++)
			rig.node[n].frozen[worker] = false;
		turn(3 * MS);
	}
}

static void set_timers(uint8_t n)
{
	rig.node[n].config.membership.slow_ns = 100 * MS;
	rig.node[n].config.membership.slow_factor = 20;
	rig.node[n].config.membership.slow_floor_ns = MS;
	rig.node[n].config.membership.detect_ns = 30 * MS;
}

static void begin(uint8_t engine)
{
	make_rig_of(engine, 3, 0, 2, false);
	for (uint8_t n = 0; n < 3; n++) {
		set_timers(n);
		rig.node[n].config.lazy_ns = 30 * MS; /* [cpu] idle = "wait" */
		rig.node[n].config.hello_ns = 25 * MS;
	}
	start_all(3);
	await(0x7);
	turn(100 * MS);
}

static uint8_t flags_of(uint8_t node)
{
	return membership_state(service(leader()))->node[node].flags;
}

static void one_late_worker_is_enough(void **state)
{
	(void)state;
	for (uint8_t worker = 0; worker < 2; worker++) {
		uint8_t late;

		begin(ENGINE_RAFT);
		late = (uint8_t)((leader() + 1) % 3);
		assert_int_equal(flags_of(late), 0);
		stand_still((uint8_t)(1u << late), worker, 500 * MS);
		assert_int_equal(flags_of(late), MEMBER_LEFT_OUT | MEMBER_LATE);
		end_rig();
	}
}

/*
 * doze: the second workers go round only when they have something to do, or their deadline has
 * come; that node's wakes some time after it.
 */
static void doze(uint8_t node, uint64_t wakes_ns, uint64_t ns)
{
	for (uint64_t end_ns = rig.now_ns + ns; rig.now_ns < end_ns;) {
		for (uint8_t n = 0; n < 3; n++) {
			const struct netdev *net = &rig.node[n].net[1];
			uint64_t due_ns = worker_deadline_ns(rig.node[n].worker[1]);

			rig.node[n].frozen[1] = net->head == net->tail &&
						rig.now_ns < due_ns + (n == node ? wakes_ns : 0);
		}
		turn(TURN_NS);
	}
}

static void who_sleeps_is_not_late(void **state)
{
	(void)state;
	begin(ENGINE_HERMES);
	turn(500 * MS);
	for (uint8_t n = 0; n < 3; n++)
		assert_int_equal(membership_peer(service(0), n)->usage.late, 0);
	end_rig();
}

/*
 * Outside there is nothing to do, and little that would wake a worker. One that wakes a little
 * after its time, as on a machine with other programs, does not keep its node there for good.
 */
static void who_wakes_late_comes_back(void **state)
{
	uint64_t ms = 0;

	(void)state;
	begin(ENGINE_HERMES);
	stand_still(1u << 2, 1, 500 * MS);
	assert_int_equal(flags_of(2), MEMBER_LEFT_OUT | MEMBER_LATE);
	for (; ms < 2000 && (flags_of(2) & MEMBER_LEFT_OUT); ms += 10)
		doze(2, 2 * MS, 10 * MS);
	assert_int_equal(flags_of(2) & MEMBER_LEFT_OUT, 0);
	end_rig();
}

/*
 * Where little is written, what a disk took for its last write stands for long: one that was slow,
 * as any disk has them now and then, is no reason to leave its node out.
 */
static void one_slow_write_is_no_slow_disk(void **state)
{
	uint32_t epoch;

	(void)state;
	begin(ENGINE_HERMES);
	assert_int_equal(call(0, WIRE_PUT, "key", "value"), STATUS_OK);
	epoch = membership_state(service(leader()))->epoch;
	for (uint32_t i = 0; i < 2; i++)
		sim_disk_slow(rig.node[2].disk[i], 1000, rig.now_ns + 2 * MS);
	ask(0, WIRE_PUT, "key", "value");
	turn(1000 * MS);
	assert_int_equal(membership_state(service(leader()))->epoch, epoch);
	/* A slow disk is one. */
	for (uint32_t i = 0; i < 2; i++)
		sim_disk_slow(rig.node[2].disk[i], 400, rig.now_ns + 10000 * MS);
	for (uint32_t i = 0; i < 50; i++) {
		ask(0, WIRE_PUT, "key", "value");
		turn(10 * MS);
	}
	assert_int_equal(flags_of(2), MEMBER_LEFT_OUT);
	end_rig();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_late_worker_is_enough),
		cmocka_unit_test(who_sleeps_is_not_late),
		cmocka_unit_test(who_wakes_late_comes_back),
		cmocka_unit_test(one_slow_write_is_no_slow_disk),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
