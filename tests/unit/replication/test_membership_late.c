/* SPDX-License-Identifier: Apache-2.0 */
/*
 * CPU starvation. One starved node must be reported and excluded. If all nodes share busy cores,
 * they must not declare each other dead or keep changing leaders.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/membership/stall.h"
#include "tests/unit/replication/membership_rig.h"

#define SECOND (1000 * RIG_MS)
#define WINDOW (125 * RIG_MS)

#define STARVED	    0x6cu /* stall_encode: 75% of the time lost, in stalls of 32 to 64 ms */
#define THIRD	    0x65u /* a third of it lost */
#define RARE_STALLS 0x60u /* equally long stalls, but rare */

/* run() advances time with a poll every 2 ms. stall_for() advances it without one. */
static void run(struct stall *l, uint64_t *now_ns, uint64_t ns)
{
	for (uint64_t end_ns = *now_ns + ns; *now_ns < end_ns;) {
		*now_ns += 2 * RIG_MS;
		stall_sample(l, *now_ns, 0, WINDOW);
	}
}

static void stall_for(struct stall *l, uint64_t *now_ns, uint64_t ns)
{
	*now_ns += ns;
	stall_sample(l, *now_ns, ns, WINDOW);
}

static void starvation_is_detected_but_one_pause_is_not(void **state)
{
	static const uint64_t off_ms[] = { 16, 80 };
	struct stall l = { 0 };
	uint64_t now_ns = SECOND;

	(void)state;
	run(&l, &now_ns, SECOND);
	assert_int_equal(stall_encode(&l), 0);
	for (uint32_t i = 0; i < ARRAY_LEN(off_ms); i++) {
		for (uint32_t k = 0; k < 100; k++) {
			stall_for(&l, &now_ns, off_ms[i] * RIG_MS);
			run(&l, &now_ns, off_ms[i] / 4 * RIG_MS);
			assert_true(k < 20 || stall_share(stall_encode(&l)) >= STALL_HIGH);
		}
		run(&l, &now_ns, SECOND);
		assert_true(stall_share(stall_encode(&l)) == 0);
	}
	stall_for(&l, &now_ns, 300 * RIG_MS);
	run(&l, &now_ns, WINDOW);
	assert_true(stall_share(stall_encode(&l)) < STALL_HIGH);
	assert_true(stall_longest_ns(stall_encode(&l)) >= 300 * RIG_MS);
	assert_true(stall_longest_ns(stall_encode(&l)) <= 600 * RIG_MS);
	run(&l, &now_ns, 600 * SECOND);
	assert_int_equal(stall_encode(&l), 0);
}

static void worst_thread_is_reported(void **state)
{
	(void)state;
	assert_int_equal(stall_worst(0x35, 0x53), 0x55);
	assert_int_equal(stall_worst(0x00, 0x1f), 0x1f);
}

/* Whichever node is starved, its peers exclude it and keep it excluded. */
static void starved_node_is_excluded(void **state)
{
	(void)state;
	for (uint8_t node = 0; node < 3; node++) {
		struct rig *r = rig_served(3, 0);
		uint8_t others = (uint8_t)(7u & ~(1u << node));

		rig_run(r, SECOND);
		r->node[node].late = STARVED;
		assert_true(rig_until(r, rig_members, others, 400 * RIG_MS));
		assert_true(rig_newest(r)->node[node].flags & MEMBER_LATE);
		assert_int_equal(r->node[rig_leader(r)].notes[NOTE_LATE], 1);
		/* The excluded node is idle, so it looks healthy. */
		r->node[node].late = 0;
		rig_run(r, 10 * SECOND);
		assert_true(rig_members(r, others));
		assert_true(rig_until(r, rig_members, 7, 10 * SECOND));
		assert_false(rig_newest(r)->node[node].flags & (MEMBER_LATE | MEMBER_LEFT_OUT));
		rig_destroy(r);
	}
}

/* Excluding some of these nodes would not make the rest faster. */
static void starved_majority_is_not_excluded(void **state)
{
	(void)state;
	for (uint8_t healthy = 0; healthy <= 3; healthy++) {
		struct rig *r = rig_served(3, 0);
		uint32_t epoch;

		rig_run(r, SECOND);
		epoch = rig_newest(r)->epoch;
		for (uint8_t n = 0; n < 3; n++)
			r->node[n].late = n == healthy ? 0 : STARVED;
		rig_run(r, 5 * SECOND);
		assert_int_equal(rig_newest(r)->epoch, epoch);
		rig_destroy(r);
	}
}

/* Stalls for 55 ms of every 100, as under a container's CPU quota, so the share fluctuates. */
static void half_starved_node_is_excluded(void **state)
{
	struct rig *r = rig_served(3, 0);
	struct stall l = { 0 };
	uint64_t now_ns = SECOND;

	(void)state;
	for (uint32_t i = 0; i < 20 && rig_members(r, 7); i++) {
		stall_for(&l, &now_ns, 55 * RIG_MS);
		for (uint32_t ms = 0; ms < 45; ms += 2) {
			r->node[1].late = stall_encode(&l);
			rig_run(r, 4 * RIG_MS);
			run(&l, &now_ns, 2 * RIG_MS);
		}
	}
	assert_true(rig_members(r, 5));
	assert_true(rig_newest(r)->node[1].flags & MEMBER_LATE);
	rig_destroy(r);
}

/* The node is starved after every rejoin, so its hold-down grows. */
static void repeated_starvation_extends_holddown(void **state)
{
	struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);
	uint64_t out_ns = 0, last_ns = 0;

	(void)state;
	r->config.holddown_ns = 100 * RIG_MS;
	rig_found(r);
	assert_true(rig_until(r, rig_members, 7, 2 * SECOND));
	for (uint32_t ms = 0; ms < 16000; ms += 5) {
		bool in = rig_newest(r)->members >> 2 & 1;

		r->node[2].late = in ? STARVED : 0;
		if (in && out_ns != 0)
			last_ns = r->now_ns - out_ns;
		out_ns = in ? 0 : out_ns != 0 ? out_ns : r->now_ns;
		rig_run(r, 5 * RIG_MS);
	}
	assert_true(last_ns >= 32 * 100 * RIG_MS);
	rig_destroy(r);
}

/* A node that catches up slowly, and is starved whenever it participates, is mostly excluded. */
static void wasted_catch_up_extends_holddown(void **state)
{
	struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);
	uint32_t times = 0, in = 0;
	bool was = false;

	(void)state;
	r->config.holddown_ns = 100 * RIG_MS;
	rig_found(r);
	assert_true(rig_until(r, rig_members, 7, 2 * SECOND));
	for (; times < 12000; times++) {
		const struct membership_state *s = rig_newest(r);
		bool copies = s->shadows >> 2 & 1, is = copies || (s->members >> 2 & 1);

		if (copies && !was)
			r->node[2].joined_ns = r->now_ns + 2 * SECOND;
		was = copies;
		r->node[2].late = is ? STARVED : 0;
		in += is;
		rig_run(r, 5 * RIG_MS);
	}
	assert_in_range(in, times / 20, times / 4);
	rig_destroy(r);
}

/* Transfers leadership to the node, whether or not it is healthy. */
static void lead(struct rig *r, uint8_t node)
{
	struct membership_command c = { .verb = VERB_TRANSFER, .node = node };

	assert_int_equal(rig_command(r, rig_leader(r), c), COMMAND_DONE);
}

/* An election, or a transfer by a departing leader, may choose a starved node. */
static void starved_node_does_not_stay_leader(void **state)
{
	(void)state;
	for (uint8_t engine = ENGINE_HERMES; engine <= ENGINE_RAFT; engine++) {
		struct rig *r = rig_create(5, 0, (enum membership_engine)engine);
		uint32_t led;

		assert_true(rig_until(r, rig_members, 31, 2 * SECOND));
		r->node[0].late = STARVED;
		rig_run(r, SECOND);
		assert_true(rig_newest(r)->node[0].flags & MEMBER_LATE);
		lead(r, 0);
		rig_run(r, SECOND);
		assert_int_not_equal(rig_leader(r), 0);
		led = r->node[0].notes[NOTE_LEADER];
		r->node[rig_leader(r)].late = STARVED;
		rig_run(r, SECOND);
		assert_int_equal(r->node[0].notes[NOTE_LEADER], led);
		rig_destroy(r);
	}
}

/* With the Raft engine, the starved node remains a member but leads nothing. */
static void starved_raft_leader_steps_down(void **state)
{
	struct rig *r = rig_create(3, 0, ENGINE_RAFT);
	uint8_t late;

	(void)state;
	assert_true(rig_until(r, rig_members, 7, 2 * SECOND));
	rig_run(r, SECOND);
	late = rig_leader(r);
	r->node[late].late = STARVED;
	rig_run(r, SECOND);
	assert_true(rig_members(r, 7));
	assert_int_equal(r->node[late].view.slow, 1u << late);
	assert_int_not_equal(rig_leader(r), late);
	rig_destroy(r);
}

/* Stalls each node in turn for 50 ms. Returns true if that had no effect. */
static bool pause_all(struct rig *r)
{
	uint32_t epoch = rig_newest(r)->epoch;
	uint8_t leader = rig_leader(r);
	uint32_t term = raft_term(membership_raft(r->node[leader].service));

	for (uint8_t n = 0; n < 3; n++) {
		rig_pause(r, n, 50 * RIG_MS);
		rig_run(r, 200 * RIG_MS);
	}
	return rig_newest(r)->epoch == epoch && rig_leader(r) == leader &&
	       raft_term(membership_raft(r->node[leader].service)) == term;
}

/* If all nodes stall occasionally, the view and leader stay. Dead nodes are still excluded. */
static void common_stalls_exclude_no_node(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint8_t dead;

	(void)state;
	rig_run(r, SECOND);
	for (uint8_t n = 0; n < 3; n++)
		r->node[n].late = RARE_STALLS;
	rig_run(r, 100 * RIG_MS);
	assert_true(pause_all(r));
	/* A write that a stall has delayed is no evidence of a slow disk. */
	r->node[1].disk_ns = 40 * RIG_MS;
	rig_run(r, SECOND);
	assert_true(rig_members(r, 7));
	r->node[1].disk_ns = 50000;
	dead = rig_leader(r);
	rig_kill(r, dead);
	assert_true(rig_until(r, rig_members, 7u & ~(1u << dead), 400 * RIG_MS));
	rig_destroy(r);
}

/* Stalls these nodes for half of every 100 ms. */
static void stutter(struct rig *r, uint8_t nodes, uint32_t times)
{
	for (uint32_t i = 0; i < times; i++) {
		for (uint8_t n = 0; n < RIG_NODES; n++)
			if (nodes >> n & 1)
				rig_pause(r, n, 50 * RIG_MS);
		rig_run(r, 100 * RIG_MS);
	}
}

/* Nodes that stall repeatedly still detect a dead peer. */
static void stalling_nodes_exclude_a_dead_peer(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint8_t dead;

	(void)state;
	for (uint8_t n = 0; n < 3; n++)
		r->node[n].late = STARVED;
	rig_run(r, 100 * RIG_MS);
	stutter(r, 7, 10);
	assert_true(rig_members(r, 7));
	dead = (uint8_t)((rig_leader(r) + 1) % 3);
	rig_kill(r, dead);
	stutter(r, 7, 10);
	assert_true(rig_members(r, 7u & ~(1u << dead)));
	/* It is excluded as dead, so it may return without a hold-down. */
	assert_false(rig_newest(r)->node[dead].flags & MEMBER_LEFT_OUT);
	rig_destroy(r);
}

/* A node that restarts without a record of its previous instance is not refused as a clone. */
static void stalling_nodes_admit_a_restarted_peer(void **state)
{
	struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);
	uint8_t dead;

	(void)state;
	r->lives = true;
	rig_found(r);
	assert_true(rig_until(r, rig_members, 7, 2 * SECOND));
	for (uint8_t n = 0; n < 3; n++)
		r->node[n].late = STARVED;
	stutter(r, 7, 10);
	dead = (uint8_t)((rig_leader(r) + 1) % 3);
	rig_kill(r, dead);
	stutter(r, 7, 10);
	r->node[dead].life = 0;
	rig_start(r, dead);
	stutter(r, 7, 50);
	assert_true(rig_members(r, 7));
	rig_destroy(r);
}

/* A dead node's last report does not extend the timeouts for other nodes. */
static void dead_node_extends_no_timeout(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint8_t dead = (uint8_t)((rig_leader(r) + 1) % 3);

	(void)state;
	r->node[dead].late = r->node[(dead + 1) % 3].late = RARE_STALLS;
	rig_run(r, 100 * RIG_MS);
	assert_true(membership_pause_ns(r->node[rig_leader(r)].service) != 0);
	rig_kill(r, dead);
	rig_run(r, SECOND);
	assert_int_equal(membership_pause_ns(r->node[rig_leader(r)].service), 0);
	rig_destroy(r);
}

/* One node's pauses do not extend its peers' timeouts. */
static void one_stalling_node_extends_no_timeout(void **state)
{
	struct rig *r = rig_served(3, 0);

	(void)state;
	rig_run(r, SECOND);
	r->node[1].late = RARE_STALLS;
	rig_run(r, 100 * RIG_MS);
	assert_false(pause_all(r));
	rig_destroy(r);
}

static bool is_shadow(const struct rig *r, uint8_t node)
{
	return rig_newest(r)->shadows >> node & 1;
}

/* Two nodes pause briefly, one after the other. The third could not accept updates alone. */
static void needed_node_is_not_held_down(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint8_t leader = rig_leader(r);

	(void)state;
	rig_run(r, SECOND);
	for (uint8_t i = 1; i < 3; i++) {
		rig_pause(r, (uint8_t)((leader + i) % 3), 200 * RIG_MS);
		rig_run(r, 300 * RIG_MS);
	}
	rig_run(r, 100 * RIG_MS);
	assert_true(raft_bits(rig_newest(r)->members) >= 2);
	rig_destroy(r);
}

/*
 * One node pauses during another's long catch-up. Excluding it too would block updates until one of
 * them had caught up.
 */
static void needed_node_may_pause(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint8_t copying = (uint8_t)((rig_leader(r) + 1) % 3), other = (uint8_t)((copying + 1) % 3);
	uint32_t members = 7u & ~(1u << copying), epoch;

	(void)state;
	rig_kill(r, copying);
	assert_true(rig_until(r, rig_members, members, 2 * SECOND));
	rig_start(r, copying);
	for (uint32_t ms = 0; ms < 2000 && !is_shadow(r, copying); ms++)
		rig_run(r, RIG_MS);
	r->node[copying].joined_ns = r->now_ns + 60 * SECOND;
	rig_run(r, SECOND);
	assert_true(is_shadow(r, copying));
	epoch = rig_newest(r)->epoch;
	rig_pause(r, other, 300 * RIG_MS);
	rig_run(r, SECOND);
	assert_int_equal(rig_newest(r)->members, members);
	assert_int_equal(rig_newest(r)->epoch, epoch);
	/* A node that does not return is excluded. */
	rig_kill(r, other);
	rig_run(r, 2 * SECOND);
	assert_int_equal(rig_newest(r)->members, members & ~(1u << other));
	rig_destroy(r);
}

/* A node with a slow disk is readmitted once another node has died. */
static void slow_node_replaces_a_dead_one(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint8_t leader = rig_leader(r);
	uint8_t slow = (uint8_t)((leader + 1) % 3), dead = (uint8_t)((leader + 2) % 3);

	(void)state;
	rig_run(r, SECOND);
	r->node[slow].disk_ns = 8 * RIG_MS;
	assert_true(rig_until(r, rig_members, 7u & ~(1u << slow), SECOND));
	rig_kill(r, dead);
	assert_true(rig_until(r, rig_members, 7u & ~(1u << dead), 2 * SECOND));
	rig_run(r, 10 * SECOND);
	assert_true(rig_members(r, 7u & ~(1u << dead)));
	rig_destroy(r);
}

/* The node reaches its CPU quota only while it catches up. */
static void node_starved_during_catch_up_joins(void **state)
{
	struct rig *r = rig_served(3, 0);
	bool was = false;

	(void)state;
	rig_kill(r, 2);
	assert_true(rig_until(r, rig_members, 3, 2 * SECOND));
	rig_start(r, 2);
	for (uint32_t ms = 0; ms < 20000 && !rig_members(r, 7); ms++) {
		bool is = is_shadow(r, 2);

		if (is && !was)
			r->node[2].joined_ns = r->now_ns + SECOND; /* duration of the catch-up */
		was = is;
		r->node[2].late = is ? STARVED : 0;
		rig_run(r, RIG_MS);
	}
	assert_true(rig_members(r, 7));
	rig_destroy(r);
}

/* Its disk does not count as slow merely because its peers are idle. */
static void only_busy_disk_is_not_slow(void **state)
{
	struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);
	bool was = false;

	(void)state;
	r->config.slow_floor_ns = RIG_MS;
	for (uint8_t n = 0; n < 3; n++)
		r->node[n].disk_ns = 3 * RIG_MS;
	rig_found(r);
	assert_true(rig_until(r, rig_members, 7, 5 * SECOND));
	rig_kill(r, 2);
	assert_true(rig_until(r, rig_members, 3, 2 * SECOND));
	rig_start(r, 2);
	for (uint32_t ms = 0; ms < 30000 && !rig_members(r, 7); ms++) {
		bool is = is_shadow(r, 2);

		if (is && !was) {
			r->node[2].joined_ns = r->now_ns + 20 * SECOND;
			r->node[0].wrote_ns = r->node[1].wrote_ns = r->now_ns;
		}
		was = is;
		rig_run(r, RIG_MS);
	}
	assert_true(rig_members(r, 7));
	rig_destroy(r);
}

/* The same, with the pauses of a container's CPU quota, which its peers also observe. */
static void node_paused_during_catch_up_joins(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint8_t copying = (uint8_t)((rig_leader(r) + 1) % 3), others = 7u & ~(1u << copying);
	bool was = false;

	(void)state;
	rig_kill(r, copying);
	assert_true(rig_until(r, rig_members, others, 2 * SECOND));
	rig_start(r, copying);
	for (uint32_t ms = 0; ms < 20000 && !rig_members(r, 7); ms++) {
		bool is = is_shadow(r, copying);

		if (is && !was)
			r->node[copying].joined_ns = r->now_ns + SECOND;
		was = is;
		r->node[copying].late = is ? STARVED : 0;
		if (is && ms % 100 == 0)
			rig_pause(r, copying, 50 * RIG_MS);
		rig_run(r, RIG_MS);
	}
	assert_true(rig_members(r, 7));
	rig_destroy(r);
}

/* A learner remains a shadow after its catch-up, so a starved one must be excluded. */
static void starved_learner_is_excluded(void **state)
{
	struct rig *r = rig_served(3, 0);
	struct membership_command c = {
		.verb = VERB_ADD,
		.node = 3,
		.want = WANT_DATA,
		.ip = 0x0a000004,
		.member_flags = MEMBER_LEARNER,
	};

	(void)state;
	rig_new_disk(r, 3);
	rig_start(r, 3);
	assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
	for (uint32_t ms = 0; ms < 5000 && !is_shadow(r, 3); ms++)
		rig_run(r, RIG_MS);
	rig_run(r, SECOND);
	assert_true(is_shadow(r, 3));
	r->node[3].late = STARVED;
	rig_run(r, 400 * RIG_MS);
	assert_false(is_shadow(r, 3));
	assert_true(rig_newest(r)->node[3].flags & MEMBER_LATE);
	rig_destroy(r);
}

/*
 * A node with a slow disk is in hold-down. Then a live node, possibly the leader, blocks updates.
 * When that node returns and blocks them again, it is excluded instead of the slow one.
 */
static void slow_node_replaces_a_blocking_one(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 6; i++) {
		struct rig *r = rig_served(3, 0);
		uint8_t stuck = (uint8_t)(i / 2), slow = (uint8_t)((stuck + 1 + i % 2) % 3);

		rig_run(r, SECOND);
		r->node[slow].disk_ns = 8 * RIG_MS;
		assert_true(rig_until(r, rig_members, 7u & ~(1u << slow), SECOND));
		lead(r, stuck);
		for (uint8_t n = 0; n < 3; n++)
			r->node[n].stuck = n != stuck ? (uint8_t)(1u << stuck) : 0;
		assert_true(rig_until(r, rig_members, 7u & ~(1u << stuck), 3 * SECOND));
		for (uint32_t ms = 0; ms < 20000; ms += 10) {
			rig_run(r, 10 * RIG_MS);
			assert_true(rig_newest(r)->members >> slow & 1);
		}
		rig_destroy(r);
	}
}

/* One node is slow, another blocks updates, and only one of them can be excluded. */
static void blocking_node_is_excluded_first(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint8_t leader = rig_leader(r);
	uint8_t slow = leader == 0 ? 1 : 0, stuck = leader == 2 ? 1 : 2;
	struct membership_command c = { .verb = VERB_COPIES, .value = 3 };

	(void)state;
	assert_int_equal(rig_command(r, leader, c), COMMAND_DONE);
	r->node[slow].disk_ns = 8 * RIG_MS;
	r->node[leader].stuck = (uint8_t)(1u << stuck);
	rig_run(r, SECOND);
	assert_true(rig_members(r, 7));
	c.value = 2;
	assert_int_equal(rig_command(r, leader, c), COMMAND_DONE);
	assert_true(rig_until(r, rig_members, 7u & ~(1u << stuck), 100 * RIG_MS));
	rig_destroy(r);
}

/* Each write takes 200 ms, one after the other. */
static void very_slow_disk_is_detected(void **state)
{
	struct rig *r = rig_served(3, 0);

	(void)state;
	for (uint32_t i = 0; i < 10; i++) {
		r->node[2].disk_ns = (200 + i % 2) * RIG_MS;
		r->node[2].wrote_ns = r->now_ns;
		rig_run(r, 200 * RIG_MS);
	}
	assert_int_equal(rig_newest(r)->members, 3);
	rig_destroy(r);
}

/* After a total network outage, the last node to reconnect is not declared dead. */
static void needed_node_may_reconnect_last(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint8_t copying = (uint8_t)((rig_leader(r) + 1) % 3), last = (uint8_t)((copying + 1) % 3);
	uint8_t first = (uint8_t)((last + 1) % 3);
	uint32_t members = 7u & ~(1u << copying), epoch;

	(void)state;
	rig_kill(r, copying);
	assert_true(rig_until(r, rig_members, members, 2 * SECOND));
	rig_start(r, copying);
	for (uint32_t ms = 0; ms < 2000 && !is_shadow(r, copying); ms++)
		rig_run(r, RIG_MS);
	r->node[copying].joined_ns = r->now_ns + 60 * SECOND;
	rig_run(r, 100 * RIG_MS);
	epoch = rig_newest(r)->epoch;
	for (uint8_t n = 0; n < 3; n++)
		rig_isolate(r, n, true);
	rig_run(r, 3 * SECOND);
	rig_cut(r, copying, first, false);
	rig_run(r, 200 * RIG_MS);
	rig_cut(r, last, copying, false);
	rig_cut(r, last, first, false);
	rig_run(r, SECOND);
	assert_int_equal(rig_newest(r)->members, members);
	assert_int_equal(rig_newest(r)->epoch, epoch);
	rig_destroy(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(starvation_is_detected_but_one_pause_is_not),
		cmocka_unit_test(worst_thread_is_reported),
		cmocka_unit_test(starved_node_is_excluded),
		cmocka_unit_test(starved_majority_is_not_excluded),
		cmocka_unit_test(half_starved_node_is_excluded),
		cmocka_unit_test(repeated_starvation_extends_holddown),
		cmocka_unit_test(wasted_catch_up_extends_holddown),
		cmocka_unit_test(starved_node_does_not_stay_leader),
		cmocka_unit_test(starved_raft_leader_steps_down),
		cmocka_unit_test(common_stalls_exclude_no_node),
		cmocka_unit_test(stalling_nodes_exclude_a_dead_peer),
		cmocka_unit_test(stalling_nodes_admit_a_restarted_peer),
		cmocka_unit_test(dead_node_extends_no_timeout),
		cmocka_unit_test(one_stalling_node_extends_no_timeout),
		cmocka_unit_test(needed_node_is_not_held_down),
		cmocka_unit_test(slow_node_replaces_a_dead_one),
		cmocka_unit_test(needed_node_may_pause),
		cmocka_unit_test(node_starved_during_catch_up_joins),
		cmocka_unit_test(node_paused_during_catch_up_joins),
		cmocka_unit_test(only_busy_disk_is_not_slow),
		cmocka_unit_test(starved_learner_is_excluded),
		cmocka_unit_test(slow_node_replaces_a_blocking_one),
		cmocka_unit_test(blocking_node_is_excluded_first),
		cmocka_unit_test(very_slow_disk_is_detected),
		cmocka_unit_test(needed_node_may_reconnect_last),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
