/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The raft engine's replicated sessions when there are more clients than sessions (S-ONCE, S-EVICT;
 * docs/design/raft.md, Entries): what is forgotten is never done again, and nobody else is told
 * so. A node that is a step behind the leader, one that has copied, and clients that come back.
 */
#include "tests/unit/replication/raft_shard_rig.h"

#define SESSIONS 6u
#define COUNTER	 1u

static uint64_t first_index; /* of the log */

static void few_sessions(struct replica_config *c)
{
	c->sessions_max = SESSIONS;
	rig.view.versions_above = first_index;
}

/* ask: one increment, of this client, at this node, and what became of it within 30 ms. */
static enum status ask(uint8_t n, uint32_t client, uint64_t id)
{
	uint32_t before = rig.results;

	rig.hand = client;
	rig_request(n, WIRE_INCR, COUNTER, id, "1", (struct op_ts) { 0, 0 });
	for (uint32_t ms = 0; ms < 30 && rig.results == before; ms++)
		rig_run(1);
	return rig.results == before ? STATUS_COUNT : (enum status)rig.result.status;
}

/* leader: after a start with a table that is full: clients 0 .. SESSIONS - 1. */
static uint8_t leader(void)
{
	rig_adjust = few_sessions;
	rig_begin(3, 71, 0);
	rig_adjust = NULL;
	rig_run(200);
	assert_true(rig_leader() >= 0);
	for (uint32_t c = 0; c < SESSIONS; c++)
		assert_int_equal(ask((uint8_t)rig_leader(), c, 1), STATUS_OK);
	rig_run(50);
	return (uint8_t)rig_leader();
}

/* deaf: n hears nothing of the leader, but is heard. */
static void deaf(uint8_t from, uint8_t n)
{
	rig.cut[from] |= (uint8_t)(1u << n);
}

/* Every new client takes another one's place: who begins at a node that has not heard is new. */
static void a_node_behind_serves_new_clients(void **state)
{
	uint8_t l = leader(), n = (uint8_t)((l + 1) % 3);

	(void)state;
	deaf(l, n);
	assert_int_equal(ask(l, 7, 1), STATUS_OK);
	rig.hand = 8;
	rig_request(n, WIRE_INCR, COUNTER, 1, "1", (struct op_ts) { 0, 0 });
	rig_run(5);
	rig_heal();
	rig_run(50);
	assert_int_equal(rig.result.status, STATUS_OK);
	assert_int_equal(rig_value(l, COUNTER), SESSIONS + 2);
	rig_end();
}

/*
 * What was executed elsewhere and forgotten, all since the node heard last, is not done again,
 * though the node asks for it: it is in the log twice then.
 */
static void forgotten_stays_forgotten(void **state)
{
	uint8_t l = leader(), n = (uint8_t)((l + 1) % 3);

	(void)state;
	assert_int_equal(ask(n, 9, 1), STATUS_OK);
	rig_run(50);
	deaf(l, n);
	assert_int_equal(ask(l, 9, 2), STATUS_OK);
	for (uint32_t c = 10; c < 10 + SESSIONS; c++)
		assert_int_equal(ask(l, c, 1), STATUS_OK);
	rig.hand = 9;
	rig_request(n, WIRE_INCR, COUNTER, 2, "1", (struct op_ts) { 0, 0 });
	rig_run(5);
	rig_heal();
	rig_run(50);
	assert_int_equal(rig.result.status, STATUS_OK); /* it hears of the first time */
	assert_int_equal(replica_counters(rig.node[l].r)->evicted_requests, 1);
	assert_int_equal(rig_value(l, COUNTER), SESSIONS + 2 + SESSIONS);
	rig_end();
}

/*
 * The replicated session had to make room while the node was cut off, and what it has now came by
 * copy: its client has to open a session anew, or an update from before would be taken for new.
 */
static void forgotten_during_a_copy(void **state)
{
	uint8_t l = leader(), n = (uint8_t)((l + 1) % 3);
	uint64_t joins;

	(void)state;
	assert_int_equal(ask(n, 9, 1), STATUS_OK);
	rig_run(50);
	joins = replica_counters(rig.node[n].r)->joins;
	rig_cut(l, n, true);
	rig_cut((uint8_t)((l + 2) % 3), n, true);
	for (uint32_t i = 0; i < 300; i++)
		assert_int_equal(ask(l, 10 + i % SESSIONS, 1 + i / SESSIONS), STATUS_OK);
	rig_heal();
	rig_run(2000);
	assert_true(replica_counters(rig.node[n].r)->joins > joins);
	assert_int_equal(ask(n, 9, 1), STATUS_NO_SESSION);
	rig.node[n].session[9] = 0;
	rig.client[9].id = 1; /* what it says when it opens its session */
	assert_int_equal(ask(n, 9, 1), STATUS_EVICTED);
	assert_int_equal(ask(n, 9, 2), STATUS_OK);
	assert_int_equal(rig_value(l, COUNTER), SESSIONS + 2 + 300);
	rig_end();
}

/*
 * As before, but the client's next request has made its session again before the copy, unheard by
 * the node that passed it on: the copy does not know its first request, and a late datagram of it
 * is not executed.
 */
static void remade_during_a_copy(void **state)
{
	uint8_t l = leader(), n = (uint8_t)((l + 1) % 3);
	uint64_t joins;
	int64_t sum;

	(void)state;
	assert_int_equal(ask(n, 9, 1), STATUS_OK);
	assert_int_equal(ask(l, 8, 1), STATUS_OK);
	assert_int_equal(ask(l, 7, 1), STATUS_OK);
	rig_run(50);
	sum = rig_value(l, COUNTER);
	joins = replica_counters(rig.node[n].r)->joins;
	deaf(l, n);
	for (uint32_t c = 10; c < 14; c++)
		assert_int_equal(ask(l, c, 1), STATUS_OK);
	rig.hand = 9;
	rig_request(n, WIRE_INCR, COUNTER, 2, "1", (struct op_ts) { 0, 0 });
	rig_run(5);
	sum += 5;
	assert_int_equal(rig_value(l, COUNTER), sum);
	rig_cut(l, n, true);
	rig_cut((uint8_t)((l + 2) % 3), n, true);
	for (uint32_t i = 0; i < 300; i++)
		assert_int_equal(ask(l, 10 + i % 4, 2 + i / 4), STATUS_OK);
	rig_heal();
	rig_run(2000);
	assert_true(replica_counters(rig.node[n].r)->joins > joins);
	assert_int_equal(ask(n, 9, 1), STATUS_NO_SESSION);
	assert_int_equal(rig_value(l, COUNTER), sum + 300);
	rig_end();
}

/*
 * executed_unheard: node n passes on the second update of client 9, and is cut off as soon as that
 * is executed. Returns when it was sent.
 */
static uint64_t executed_unheard(uint8_t l, uint8_t n)
{
	uint64_t sent_ns;

	assert_int_equal(ask(n, 9, 1), STATUS_OK);
	rig_run(50);
	deaf(l, n);
	sent_ns = rig.now;
	rig_request(n, WIRE_INCR, COUNTER, 2, "1", (struct op_ts) { 0, 0 });
	rig_run(3);
	assert_int_equal(rig_value(l, COUNTER), SESSIONS + 2);
	deaf(n, l);
	return sent_ns;
}

/* outrun: other clients take all sessions and fill the log, before a node that waits gives up. */
static int64_t outrun(uint8_t l, uint64_t id)
{
	for (; raft_base(raft_shard_of(rig.node[l].r)->raft) <= first_index + 100; id += 4) {
		for (uint32_t i = 0; i < 4 * SESSIONS; i++) {
			rig.hand = 10 + i % SESSIONS;
			rig_request(l, WIRE_INCR, COUNTER, id + i / SESSIONS, "1",
				    (struct op_ts) { 0, 0 });
		}
		rig_run(2);
	}
	rig_run(10);
	rig.hand = 9;
	return rig_value(l, COUNTER);
}

/*
 * The node still waits for an update when a copy comes in which it is executed, and forgotten. Its
 * client opens a session anew and asks again: that must not make the node sure that it is new.
 */
static void asked_again_after_a_copy(void **state)
{
	uint8_t l = leader(), n = (uint8_t)((l + 1) % 3);
	uint64_t sent_ns = executed_unheard(l, n);
	int64_t sum = outrun(l, 1);

	(void)state;
	rig_heal();
	for (uint32_t ms = 0; session_find(&rig.node[n].r->sessions, rig.node[n].session[9]);
	     ms++) {
		assert_true(ms < 1000);
		rig_run(1);
	}
	assert_non_null(pending_find(raft_shard_of(rig.node[n].r), 10, 2, false));
	rig.node[n].session[9] = 0;
	rig.client[9].id = 2;
	rig.old_ns = sent_ns;
	rig_request(n, WIRE_INCR, COUNTER, 2, "1", (struct op_ts) { 0, 0 });
	rig_run(500);
	assert_int_equal(rig_value(l, COUNTER), sum);
	assert_int_equal(rig.result.status, STATUS_EVICTED);
	rig_end();
}

/*
 * As before, but the node drops its state for a copy of everything, since a tombstone was
 * collected, and the log passes 2^32 meanwhile: an entry tells only the low half of how far its
 * node was.
 */
static void waited_for_without_state(void **state)
{
	uint8_t l, n;
	int64_t sum;

	first_index = (1ull << 32) - 64;
	l = leader();
	n = (uint8_t)((l + 1) % 3);
	rig.greedy = true;
	executed_unheard(l, n);
	rig.hand = 10;
	rig_request(l, WIRE_PUT, RIG_COUNTERS, 1, "1", (struct op_ts) { 0, 0 });
	rig_request(l, WIRE_DEL, RIG_COUNTERS, 2, NULL, (struct op_ts) { 0, 0 });
	sum = outrun(l, 3);
	first_index = 0;
	rig.delay_max_us = 6000; /* the copy takes long enough for the node to try again */
	rig_heal();
	if (*state) { /* as if a full store had forced the node to prune first */
		for (uint32_t ms = 0; !raft_shard_of(rig.node[n].r)->receive.active;
		     ms++, rig_run(1))
			assert_true(ms < 600);
		snapshot_merge_set_void(rig.node[n].r);
	}
	rig_run(600);
	assert_int_equal(replica_counters(rig.node[n].r)->resets, 1);
	assert_int_equal(rig_value(l, COUNTER), sum);
	assert_int_equal(rig.result.status, STATUS_EVICTED);
	rig_end();
}

/*
 * S-KNOWN: many more programs than the replicated table holds write in turn, at two nodes. None of
 * them loses its session; and a request that comes again long after the table has forgotten it gets
 * the answer of the first time.
 */
static void many_programs(void **state)
{
	uint8_t l = leader(), n = (uint8_t)((l + 1) % 3);
	int64_t sum = SESSIONS;

	(void)state;
	for (uint64_t id = 1; id <= 5; id++)
		for (uint32_t c = 0; c < SESSIONS + 4; c++, sum++)
			assert_int_equal(ask(c % 2 ? l : n, 6 + c, id), STATUS_OK);
	assert_int_equal(ask(n, 6, 5), STATUS_OK);
	assert_int_equal(ask(l, 7, 5), STATUS_OK);
	assert_int_equal(rig_value(l, COUNTER), sum);
	rig_end();
}

/*
 * A node that starts again does not know what the life before it did, once the replicated table has
 * forgotten it.
 */
static void forgotten_before_a_start(void **state)
{
	uint8_t l = leader(), n = (uint8_t)((l + 1) % 3);
	uint64_t sent_ns = rig.now;

	(void)state;
	assert_int_equal(ask(l, 9, 1), STATUS_OK);
	for (uint32_t i = 0; i < 150; i++)
		assert_int_equal(ask(l, 10 + i % SESSIONS, 1 + i / SESSIONS), STATUS_OK);
	rig_run(50);
	rig_crash(n);
	rig_adjust = few_sessions;
	rig_start(n, 0);
	rig_adjust = NULL;
	rig_run(100);
	rig.client[9].id = 1;
	rig.old_ns = sent_ns;
	rig.prior = writer_make(l, rig.node[l].incarnation);
	assert_int_equal(ask(n, 9, 1), STATUS_EVICTED);
	assert_int_equal(rig_value(l, COUNTER), SESSIONS + 1 + 150);
	rig_end();
}

static void many_clients(struct replica_config *c)
{
	c->clients_max = SESSIONS_MAX + 1;
	c->session_window = SESSION_WINDOW;
}

/* take_windows: others have all windows that clients share at this node, and use them. */
static void take_windows(uint8_t n)
{
	struct session_table *t = &rig.node[n].r->sessions;
	bool evicted;

	for (uint64_t client = 1000; t->wides_used < t->wides; client++) {
		struct session *s = session_open(t, client, 1, rig.now, &evicted);

		for (uint64_t request = 1; request <= OWN_PLACES + 1; request++)
			session_place_for(t, s, request)->request = request;
		s->used_ns = UINT64_MAX / 2;
	}
}

/* crowd: node n of three, whose clients share windows, and others have all of these. */
static uint8_t crowd(void)
{
	uint8_t n;

	rig_adjust = many_clients;
	rig_begin(3, 72, 0);
	rig_adjust = NULL;
	rig_run(200);
	n = (uint8_t)((rig_leader() + 1) % 3);
	take_windows(n);
	rig.hand = 9;
	return n;
}

static void count(uint8_t n, uint64_t id)
{
	rig_request(n, WIRE_INCR, COUNTER, id, "1", (struct op_ts) { 0, 0 });
	rig_run(500);
}

/*
 * An update that was passed on, and given up, is in doubt as long as its client may ask: also when
 * the node has no place any more to remember that in.
 */
static void doubt_outlives_its_place(void **state)
{
	uint8_t n = crowd(), l = (uint8_t)rig_leader();

	(void)state;
	deaf(l, n);
	deaf((uint8_t)(3 - l - n), n);
	count(n, 1);
	count(n, 1 + OWN_PLACES);
	rig_request(n, WIRE_INCR, COUNTER, 1, "1", (struct op_ts) { 0, 0 });
	assert_int_equal(rig.result.id, 1);
	assert_int_equal(rig.result.status, STATUS_UNKNOWN);
	assert_int_equal(rig_value(l, COUNTER), 1);
	rig_end();
}

/* Likewise what was refused: its client has sent it as something new since. */
static void refusal_outlives_its_place(void **state)
{
	uint8_t n = crowd(), l = (uint8_t)rig_leader();

	(void)state;
	rig_cut(l, n, true);
	rig_cut((uint8_t)(3 - l - n), n, true);
	rig_run(500);
	count(n, 1);
	assert_int_equal(rig.result.status, STATUS_NOT_SERVING);
	count(n, 1 + OWN_PLACES);
	assert_int_equal(rig.result.status, STATUS_NOT_SERVING);
	rig_heal();
	rig_run(500);
	count(n, 1); /* a copy of it that was on its way for long */
	assert_int_equal(rig_value(n, COUNTER), 0);
	count(n, 2 + OWN_PLACES);
	assert_int_equal(rig.result.status, STATUS_OK);
	assert_int_equal(rig_value(n, COUNTER), 1);
	rig_end();
}

/*
 * A node drops a request that is a full window older than one that it has refused, even if the
 * request's own slot is empty. Its result may have been evicted, so it could be applied twice.
 */
static void request_below_window_is_dropped(void **state)
{
	uint8_t n = crowd(), l = (uint8_t)rig_leader();

	(void)state;
	rig_cut(l, n, true);
	rig_cut((uint8_t)(3 - l - n), n, true);
	rig_run(500);
	count(n, 2 + SESSION_WINDOW);
	assert_int_equal(rig.result.status, STATUS_NOT_SERVING);
	rig_heal();
	rig_run(500);
	count(n, 1);
	assert_int_equal(rig_value(n, COUNTER), 0);
	count(n, 3 + SESSION_WINDOW);
	assert_int_equal(rig_value(n, COUNTER), 1);
	rig_end();
}

/* Returns from when a new client may call its updates sure, at a node that has evicted others. */
static uint64_t sure_from_ns(bool confirm_reads)
{
	uint8_t l = leader();
	uint64_t sure_ns;

	rig.node[l].r->config.confirm_reads = confirm_reads;
	for (uint32_t c = SESSIONS; c < 3 * SESSIONS; c++)
		assert_int_equal(ask(l, c, 1), STATUS_OK);
	assert_false(rig.node[l].r->sessions.complete);
	sure_ns = rig.node[l].sure_ns[3 * SESSIONS - 1];
	rig_end();
	return sure_ns;
}

/* Without the horizon, a client before 0.8.0 would get EVICTED in every failover. */
static void both_modes_report_the_horizon(void **state)
{
	(void)state;
	assert_true(sure_from_ns(false) != UINT64_MAX);
	assert_true(sure_from_ns(true) != UINT64_MAX);
}

int main(void)
{
	static bool is_void = true;
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(request_below_window_is_dropped),
		cmocka_unit_test(a_node_behind_serves_new_clients),
		cmocka_unit_test(forgotten_stays_forgotten),
		cmocka_unit_test(both_modes_report_the_horizon),
		cmocka_unit_test(forgotten_during_a_copy),
		cmocka_unit_test(remade_during_a_copy),
		cmocka_unit_test(asked_again_after_a_copy),
		cmocka_unit_test(waited_for_without_state),
		cmocka_unit_test_prestate(waited_for_without_state, &is_void),
		cmocka_unit_test(many_programs),
		cmocka_unit_test(forgotten_before_a_start),
		cmocka_unit_test(doubt_outlives_its_place),
		cmocka_unit_test(refusal_outlives_its_place),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
