/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Within one view, a tombstone is collected once all nodes have finished their earlier updates.
 * test_view.c covers collection after a view change.
 */
#include "tests/unit/replication/replica_rig.h"

#define KEY   0
#define OTHER 1
#define ALL   0x07u

static const struct op_ts none = { 0, 0 };

static void adjust(struct replica_config *c)
{
	c->hello_ns = 10 * MS;
}

static int begin(void **state)
{
	(void)state;
	rig_adjust = adjust;
	rig_views(3, ALL);
	return 0;
}

static int end(void **state)
{
	(void)state;
	rig_adjust = NULL;
	rig_free();
	return 0;
}

static bool can_collect(uint8_t n)
{
	return replica_tombstone(rig_nodes[n].r, rig_entry(n, KEY)) == TOMBSTONE_GOES;
}

static void collect(uint8_t n)
{
	assert_true(can_collect(n));
	replica_collect(rig_nodes[n].r, rig_entry(n, KEY));
	rig_forget(n, KEY);
}

/* Settles the cluster, but drops every INV from one of these nodes to the other. */
static void settle_but(int from, int to)
{
	bool moved = true;

	while (moved) {
		moved = false;
		for (uint8_t n = 0; n < 3; n++)
			rig_durable(n);
		for (int type = WIRE_INV; type <= WIRE_HELLO; type++)
			while (rig_find((enum wire_type)type, -1, -1)) {
				struct rig_packet *p = rig_find((enum wire_type)type, -1, -1);

				moved = true;
				if (type == WIRE_INV && p->from == from && p->to == to)
					p->used = false;
				else
					rig_deliver((enum wire_type)type, p->from, p->to);
			}
	}
}

/* put_and_delete: KEY, at node 0; the version of its tombstone is 4. */
static void put_and_delete_but(int from, int to)
{
	rig_put(0, KEY, 1, "x");
	settle_but(from, to);
	rig_do(0, WIRE_DEL, KEY, 2, NULL, none);
	settle_but(from, to);
	rig_answered(2, STATUS_OK, 4);
}

static void put_and_delete(void)
{
	put_and_delete_but(-2, -2); /* all are delivered */
}

static void collection_needs_no_new_view(void **state)
{
	(void)state;
	put_and_delete();
	for (uint8_t n = 0; n < 3; n++)
		assert_false(can_collect(n));
	rig_run(100);
	for (uint8_t n = 0; n < 3; n++)
		collect(n);
	assert_int_equal(rig_counters(0)->views_installed, 1);
	rig_put(1, KEY, 3, "y");
	rig_settle();
	rig_answered(3, STATUS_OK, 6);
	rig_holds(0, KEY, HERMES_VALID, 6, "y");
}

static void update_in_flight_delays_collection(void **state)
{
	(void)state;
	rig_put(1, OTHER, 5, "open");
	put_and_delete_but(1, 2);
	for (uint32_t i = 0; i < 100; i++) {
		rig_now += 2 * MS;
		for (uint8_t n = 0; n < 3; n++)
			rig_tick(n, 0);
		settle_but(1, 2); /* its INV is lost again and again */
		assert_false(can_collect(0));
	}
	assert_int_equal(rig_answers[5], 0);
	rig_run(300);
	assert_int_equal(rig_answers[5], 1);
	collect(0);
}

static void a_late_invalidation_resurrects_nothing(void **state)
{
	struct rig_packet late;

	(void)state;
	rig_put(0, KEY, 1, "x");
	late = *rig_find(WIRE_INV, 0, 2);
	rig_settle();
	rig_do(1, WIRE_DEL, KEY, 2, NULL, none);
	rig_settle();
	rig_run(100);
	for (uint8_t n = 0; n < 3; n++)
		collect(n);
	rig_give(&late);
	rig_settle();
	assert_int_equal(rig_entry(2, KEY)->version, 0);
	rig_get(2, KEY, 3);
	rig_answered(3, STATUS_NOT_FOUND, 0);
}

/* A refusal reports an update with an INV that belongs to no operation. */
static void a_late_refusal_resurrects_nothing(void **state)
{
	struct rig_packet late;
	uint8_t low = rig_newer(0, 1, 1) == 0 ? 1 : 0, high = (uint8_t)(1 - low);

	(void)state;
	rig_do(low, WIRE_INCR, KEY, 1, "1", none);
	rig_do(high, WIRE_INCR, KEY, 2, "10", none);
	rig_deliver(WIRE_INV, low, high);
	assert_non_null(rig_find(WIRE_INV, high, low));
	while (rig_find(WIRE_INV, high, low)) { /* the refusal is the last one */
		late = *rig_find(WIRE_INV, high, low);
		rig_deliver(WIRE_INV, high, low);
	}
	rig_settle();
	rig_run(20);
	assert_int_equal(rig_answers[1] + rig_answers[2], 2);
	rig_do(2, WIRE_DEL, KEY, 3, NULL, none);
	rig_settle();
	rig_run(100);
	for (uint8_t n = 0; n < 3; n++)
		collect(n);
	rig_give(&late);
	assert_int_equal(rig_entry(low, KEY)->version, 0);
}

/* An earlier release does not report its finished updates, so collection needs a new view. */
static void an_earlier_release_delays_collection(void **state)
{
	(void)state;
	put_and_delete();
	for (uint32_t i = 0; i < 100; i++) {
		rig_now += 2 * MS;
		for (uint8_t n = 0; n < 3; n++)
			rig_tick(n, 0);
		for (struct rig_packet *p = rig_net; p < rig_net + RIG_QUEUE; p++) {
			if (!p->used || p->m.type != WIRE_HELLO || p->from != 1)
				continue;
			p->m.id = 0;
			p->m.ts = none;
		}
		rig_settle();
	}
	assert_false(can_collect(0));
	assert_false(can_collect(2));
}

/* A new incarnation reuses request numbers, and must ignore responses to the previous one. */
static void response_to_old_incarnation_is_ignored(void **state)
{
	struct rig_packet late[2];

	(void)state;
	for (uint8_t n = 1; n < 3; n++) {
		while (!rig_find(WIRE_HELLO, n, 0) ||
		       (uint32_t)rig_find(WIRE_HELLO, n, 0)->m.id == 0) {
			rig_settle();
			rig_now += 10 * MS;
			rig_tick(0, 0);
			rig_deliver(WIRE_HELLO, 0, n);
			rig_tick(n, 0);
		}
		late[n - 1] = *rig_find(WIRE_HELLO, n, 0);
	}
	rig_drop_all();
	rig_recover(0, 2);
	rig_install_all();
	rig_settle();
	rig_open(0, 5000, 1);
	put_and_delete();
	for (uint32_t i = 0; i < 6; i++) {
		late[i % 2].m.id = (late[i % 2].m.id & ~0xffffffffull) | (1 + i / 2);
		rig_give(&late[i % 2]);
	}
	assert_false(can_collect(0));
}

/* A VAL is sent once. A node that misses it must recover even if no client reads the key. */
static void a_lost_validation_is_replayed(void **state)
{
	struct event ev = { .kind = EVENT_ASSURE, .entry = rig_entry(2, KEY) };

	(void)state;
	rig_put(0, KEY, 1, "x");
	rig_settle();
	rig_do(0, WIRE_DEL, KEY, 2, NULL, none);
	while (rig_answers[2] == 0) {
		for (uint8_t n = 0; n < 3; n++)
			rig_durable(n);
		if (rig_find(WIRE_INV, 0, -1))
			rig_deliver(WIRE_INV, 0, -1);
		if (rig_find(WIRE_ACK, -1, 0))
			rig_deliver(WIRE_ACK, -1, 0);
	}
	rig_drop(WIRE_VAL, 0, 2);
	rig_settle();
	assert_false(replica_tombstone(rig_nodes[2].r, rig_entry(2, KEY)) ==
		     TOMBSTONE_UNSURE); /* it may still arrive */
	rig_run(100);
	rig_holds(2, KEY, HERMES_INVALID, 4, "");
	assert_false(can_collect(2));
	assert_true(replica_tombstone(rig_nodes[2].r, rig_entry(2, KEY)) == TOMBSTONE_UNSURE);
	assert_false(replica_tombstone(rig_nodes[0].r, rig_entry(0, KEY)) == TOMBSTONE_UNSURE);
	rig_step(2, &ev);
	assert_int_equal(replica_ops(rig_nodes[2].r), 1);
	rig_run(100);
	rig_holds(2, KEY, HERMES_VALID, 4, "");
	assert_int_equal(replica_ops(rig_nodes[2].r), 0);
	assert_int_equal(rig_answers[0], 0); /* no client requested it */
	rig_run(100);
	collect(2);
}

/* Runs the cluster, but loses all messages of one type that node 2 sends or is sent. */
static void run_without(enum wire_type lost, uint32_t ms)
{
	for (; ms > 0; ms--) {
		for (uint8_t n = 0; n < 3; n++) {
			rig_tick(n, n == 0);
			rig_durable(n);
		}
		for (uint32_t i = 0; i < RIG_QUEUE; i++) {
			struct rig_packet p = rig_net[i];

			rig_net[i].used = false;
			if (p.used && (p.m.type != lost || (p.from != 2 && p.to != 2)))
				rig_give(&p);
		}
	}
}

static void slow_join(struct replica_config *c)
{
	adjust(c);
	c->retransmit_ns = 200 * MS;
	c->join_bytes_per_s = 1;
}

/* KEY has a value. Node 2 restarts and enters the view as a shadow that cannot finish its join. */
static struct view start_slow_join(void)
{
	struct view v = *replica_view(rig_nodes[0].r);

	rig_put(0, KEY, 1, "x");
	rig_settle();
	v.epoch++;
	v.members = 0x3;
	v.recovered = 0;
	rig_install(&v);
	rig_adjust = slow_join;
	rig_recover(2, 2);
	v.epoch++;
	v.shadows = 0x4;
	v.incarnation[2] = 2;
	v.since[2] = v.epoch;
	rig_install(&v);
	return v;
}

/* The shadow keeps a tombstone for as long as it would accept a COPY of the deleted value. */
static void a_delayed_copy_resurrects_nothing(void **state)
{
	struct rig_packet copy;

	(void)state;
	start_slow_join();
	rig_tick(2, 1);
	rig_deliver(WIRE_FETCH, 2, 0);
	copy = *rig_find(WIRE_COPY, 0, 2);
	rig_do(0, WIRE_DEL, KEY, 2, NULL, none);
	run_without(WIRE_COPY, 100);
	rig_holds(2, KEY, HERMES_VALID, 4, "");
	assert_false(can_collect(2));
	run_without(WIRE_COPY, 600);
	assert_false(replica_status(rig_nodes[2].r).joined);
	collect(2);
	rig_give(&copy);
	assert_int_equal(rig_entry(2, KEY)->version, 0);
}

/* The shadow lacks the VAL of a delete, and starts to replay it. Returns the view. */
static struct view lose_val_at_shadow(void)
{
	struct view v = start_slow_join();

	rig_run(5);
	rig_do(0, WIRE_DEL, KEY, 2, NULL, none);
	run_without(WIRE_VAL, 100);
	assert_int_equal(replica_tombstone(rig_nodes[2].r, rig_entry(2, KEY)), TOMBSTONE_UNSURE);
	rig_step(2, &(struct event) { .kind = EVENT_ASSURE, .entry = rig_entry(2, KEY) });
	return v;
}

static void a_shadow_replays_a_tombstone(void **state)
{
	(void)state;
	lose_val_at_shadow();
	run_without(WIRE_VAL, 400);
	assert_true(can_collect(2));
	assert_false(replica_status(rig_nodes[2].r).joined);
}

static void an_excluded_shadow_ends_its_replay(void **state)
{
	struct view v = lose_val_at_shadow();

	(void)state;
	v.epoch++;
	v.shadows = 0;
	rig_view(2, &v);
	rig_tick(2, 100);
	assert_int_equal(replica_ops(rig_nodes[2].r), 0);
	assert_int_equal(rig_entry(2, KEY)->state, HERMES_INVALID);
}

static void a_joined_shadow_collects_too(void **state)
{
	struct view v = *replica_view(rig_nodes[0].r);

	(void)state;
	v.epoch++;
	v.members = 0x3;
	v.shadows = 0;
	v.recovered = 0;
	rig_install(&v);
	rig_recover(2, 2);
	v.epoch++;
	v.shadows = 0x4;
	v.incarnation[2] = 2;
	v.since[2] = v.epoch;
	rig_install(&v);
	rig_run(20);
	assert_true(replica_status(rig_nodes[2].r).joined);
	put_and_delete();
	assert_false(can_collect(2));
	rig_run(100);
	collect(2);
}

/* No remaining node can send a frame that would resurrect the key. */
static void a_single_node_collects_immediately(void **state)
{
	struct view v = *replica_view(rig_nodes[0].r);

	(void)state;
	v.epoch++;
	v.members = 0x1;
	v.recovered = 0;
	rig_install(&v);
	put_and_delete();
	collect(0);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(collection_needs_no_new_view),
		CASE(update_in_flight_delays_collection),
		CASE(a_late_invalidation_resurrects_nothing),
		CASE(a_late_refusal_resurrects_nothing),
		CASE(an_earlier_release_delays_collection),
		CASE(response_to_old_incarnation_is_ignored),
		CASE(a_lost_validation_is_replayed),
		CASE(a_delayed_copy_resurrects_nothing),
		CASE(a_shadow_replays_a_tombstone),
		CASE(an_excluded_shadow_ends_its_replay),
		CASE(a_joined_shadow_collects_too),
		CASE(a_single_node_collects_immediately),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
