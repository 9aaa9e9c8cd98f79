/* SPDX-License-Identifier: Apache-2.0 */
/* EDITs and deadlines from end to end: the client core, and whole workers with either engine. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/client/include/cairn.h"
#include "dataplane/worker_priv.h"
#include "replication/core/expiry/lease_record.h"
#include "replication/core/replica_common.h"
#include "replication/raft/raft_priv.h"
#include "replication/raft_shard/raft_shard_priv.h"
#include "tests/unit/dataplane/deadline_rig.h"

static bool is_held(uint8_t node, const char *key)
{
	struct store *store = worker_store(rig.node[node].worker);
	const uint8_t *text = (const uint8_t *)key;
	uint32_t bytes = (uint32_t)strlen(key);
	const struct entry *e = store_find(store, store_hash(store, text, bytes), text, bytes);

	return e && entry_exists(e);
}

/* ---- tests ----------------------------------------------------------------------------------- */

/* The sweep comes every 20 ms here: who asks in between does not wait for it. */
static void who_asks_finds_it_gone(void **state)
{
	begin(state);
	for (uint32_t i = 0; i < 3 * RIG_NODES; i++) {
		server = (uint8_t)(i % RIG_NODES);
		assert_int_equal(put_for("k", EDIT_IN, 5), STATUS_OK);
		server = (uint8_t)(i / RIG_NODES);
		expect("k", "7", 1, 3, 7);
		rig_turn(7 * MS);
		assert_int_equal(get("k"), STATUS_NOT_FOUND);
		assert_int_equal(put_for("k", EDIT_IN, 5), STATUS_OK);
		rig_turn(7 * MS);
		assert_int_equal(run("k", (struct client_op) { .type = WIRE_INCR, .delta = 1 }),
				 STATUS_OK);
		assert_int_equal(done.number, 1);
		expect("k", "1", 1, 0, 0);
	}
	end();
}

/* Peers hold the clock of a virtual machine, and must not wait for its next periodic report. */
static void a_virtual_machine_reports_its_clock_after_a_ttl(void **state)
{
	begin(state);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		struct replica *r = worker_replica(rig.node[n].worker, 0);

		r->config.hello_ns = 1000 * MS;
		r->silent_ns = 10 * r->config.hello_ns;
		r->config.confirm_reads = n == 0;
	}
	rig_turn(100 * MS);
	assert_int_equal(worker_replica(rig.node[1].worker, 0)->clocks.held, 1);
	assert_int_equal(put_for("k", EDIT_IN, 5), STATUS_OK);
	rig_turn(7 * MS);
	server = 1;
	assert_int_equal(get("k"), STATUS_NOT_FOUND);
	end();
}

static uint8_t node_after(uint8_t node)
{
	return (uint8_t)((node + 1u) % RIG_NODES);
}

/* Returns the node whose clock measures a TTL that is set now. */
static uint8_t put_on_virtual_leader(uint64_t ms)
{
	for (uint8_t n = 0; n < RIG_NODES; n++)
		replica_at(n)->config.confirm_reads = true;
	rig_turn(100 * MS);
	assert_int_equal(put_for("k", EDIT_IN, ms), STATUS_OK);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		if (replica_at(n)->clocks.generation != 0)
			return n;
	fail();
	return 0;
}

/* Raft never excludes a failed member, so the election must end the hold of its clock. */
static void the_ttl_of_a_failed_leader_runs_out(void **state)
{
	uint8_t leader;

	begin(state);
	leader = put_on_virtual_leader(2000);
	rig_stop(leader);
	server = node_after(leader);
	rig_turn(1500 * MS);
	expect("k", "7", 1, 500, 2000);
	rig_turn(2000 * MS);
	assert_int_equal(get("k"), STATUS_NOT_FOUND);
	end();
}

static void an_elected_leader_starts_a_new_clock(void **state)
{
	uint8_t leader, follower;

	begin(state);
	leader = put_on_virtual_leader(60000);
	follower = node_after(leader);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		deadlines_begin(replica_at(n), 0, rig.now_ns);
	rig_stop(leader);
	rig_turn(1500 * MS);
	/* Only the successor has given up its generation. */
	assert_true((replica_at(follower)->clocks.generation == 0) !=
		    (replica_at(node_after(follower))->clocks.generation == 0));
	end();
}

static void install_at(uint8_t node, const struct view *v)
{
	assert_true(worker_install_view(rig.node[node].worker, v, rig.now_ns));
	assert_true(worker_set_lease(rig.node[node].worker, v->epoch, UINT64_MAX, rig.now_ns));
}

/* The server starts a clock and is paused. It must already have a session. */
static void pause_server_with_new_clock(void)
{
	deadlines_begin(replica_at(server), 0, rig.now_ns);
	rig_turn(10 * MS);
	rig_pause(server, 1000 * MS);
}

static void expect_full_ttl_after_pause(void)
{
	assert_int_equal(put_for("k", EDIT_IN, 500), STATUS_OK);
	rig_turn(100 * MS);
	expect("k", "7", 1, 300, 500);
}

static struct view view_of(uint8_t members, uint8_t shadows)
{
	struct view v = { .epoch = ++epoch, .members = members, .shadows = shadows };

	for (uint8_t n = 0; n < RIG_NODES; n++) {
		v.incarnation[n] = rig.node[n].sb.incarnation;
		v.since[n] = rig.node[n].sb.incarnation > replica_at(1)->view.incarnation[n]
				     ? epoch
				     : replica_at(1)->view.since[n];
	}
	return v;
}

/* Node 0 restarts as a virtual machine and catches up. Returns the view that promotes it. */
static struct view rejoin_server(void)
{
	struct view v;

	rig_stop(0);
	rig_start(0);
	replica_at(0)->config.confirm_reads = true;
	v = view_of(6, 1);
	rig_install(&v);
	rig_turn(100 * MS);
	return view_of(7, 0);
}

/* A report that arrived first would advance the server's own clock, and so hide the fault. */
static bool reaches_server_before_ttl(const struct netdev_buf *buf)
{
	if (is_held(server, "k"))
		rig.drops = NULL;
	return rig.drops && buf->data[5] == server;
}

static void a_missed_promotion_shortens_no_ttl(void **state)
{
	struct view v;

	begin(state);
	v = rejoin_server();
	install_at(0, &v);
	install_at(1, &v);
	rig_turn(10 * MS);
	assert_int_equal(get("k"), STATUS_NOT_FOUND);
	pause_server_with_new_clock();
	rig.drops = reaches_server_before_ttl;
	install_at(2, &v);
	expect_full_ttl_after_pause();
	end();
}

/* A restarted node can install an older view than the one in which it has logged a clock. */
static void an_outdated_view_releases_no_clock(void **state)
{
	uint8_t record[CLOCKS_BYTES_MAX];
	struct view old;

	begin(state);
	old = view_of(6, 0);
	replica_at(0)->config.confirm_reads = true;
	assert_int_equal(put_for("k", EDIT_IN, 5000), STATUS_OK);
	rig_stop(2);
	rig_start(2);
	assert_true(worker_install_view(rig.node[2].worker, &old, rig.now_ns));
	deadlines_update_writers(replica_at(2), rig.now_ns);
	rig_pause(0, 1000 * MS);
	(void)clocks_pack(&replica_at(2)->clocks, 0, rig.now_ns, record);
	assert_in_range(replica_at(2)->clocks.steady[0]->ns, 0, 100 * MS);
	end();
}

static uint8_t uninformed;

static bool is_raft_frame_of_uninformed(const struct netdev_buf *buf)
{
	const uint8_t to = buf->data[5], from = buf->data[11];
	struct wire_header h;

	return (to == uninformed || from == uninformed) && buf->bytes > FRAME_HEADERS_BYTES &&
	       wire_header_decode(buf->data + FRAME_HEADERS_BYTES, buf->bytes - FRAME_HEADERS_BYTES,
				  &h) == WIRE_OK &&
	       h.kind == WIRE_RAFT;
}

static void a_missed_election_shortens_no_ttl(void **state)
{
	struct view v;
	uint8_t former;

	begin(state);
	former = put_on_virtual_leader(60000);
	server = node_after(former);
	uninformed = node_after(server);
	raft_shard_of(replica_at(uninformed))->raft->election_at_ns = UINT64_MAX;
	rig.drops = is_raft_frame_of_uninformed;
	v = view_of(7, 0);
	v.slow = replica_bit(former) | replica_bit(uninformed);
	rig_install(&v);
	for (uint32_t i = 0; !raft_shard_leads(raft_shard_of(replica_at(server))); i++) {
		assert_true(i < 1000);
		rig_turn(10 * MS);
	}
	assert_int_equal(get("k"), STATUS_OK);
	pause_server_with_new_clock();
	assert_int_equal(raft_leader(raft_shard_of(replica_at(uninformed))->raft), former);
	expect_full_ttl_after_pause();
	end();
}

static void what_nobody_asks_for_goes_too(void **state)
{
	begin(state);
	assert_int_equal(put_for("k", EDIT_IN, 50), STATUS_OK);
	rig_turn(45 * MS);
	assert_true(is_held(0, "k"));
	rig_turn(50 * MS);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		assert_false(is_held(n, "k"));
		assert_int_equal(rig.node[n].stats.keys_expired, 1);
		/* That delete is nobody's, and must not pass for one whose client was forgotten. */
		assert_int_equal(worker_replica(rig.node[n].worker, 0)->sessions.strays, 0);
	}
	power_cut(0);
	assert_int_equal(worker_replica(rig.node[0].worker, 0)->sessions.strays, 0);
	assert_int_equal(get("k"), STATUS_NOT_FOUND);
	end();
}

static void concurrent_expiry_counts_once(void **state)
{
	struct client_op op = { .type = WIRE_GET, .key = (const uint8_t *)"k", .key_bytes = 1 };

	begin(state);
	for (server = 0; server < RIG_NODES; server++) {
		rig.node[server].worker->base.config.sweep_ns = UINT64_MAX;
		assert_int_equal(get("k"), STATUS_NOT_FOUND); /* opens the session */
	}
	server = 0;
	assert_int_equal(put_for("k", EDIT_IN, 5), STATUS_OK);
	rig_turn(10 * MS);
	for (op.server = 0; op.server < RIG_NODES; op.server++)
		assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
	send_all();
	rig_turn(10 * MS);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		assert_int_equal(rig.node[n].stats.keys_expired, 1);
	end();
}

static void the_sweep_visits_only_due_keys(void **state)
{
	const uint64_t *visits;
	uint64_t before;

	begin(state);
	visits = &rig.node[0].worker->shards.sweep_visits;
	assert_int_equal(put_for("plain", EDIT_CLEAR, 0), STATUS_OK);
	assert_int_equal(put_for("late", EDIT_IN, 3600000), STATUS_OK);
	assert_int_equal(put_for("soon", EDIT_IN, 700), STATUS_OK);
	rig_turn(100 * MS);
	before = *visits;
	rig_turn(200 * MS);
	assert_int_equal(*visits, before);
	rig_turn(450 * MS);
	assert_false(is_held(0, "soon"));
	assert_true(is_held(0, "late"));
	end();
}

static void the_sweep_follows_clock_jumps(void **state)
{
	begin(state);
	assert_int_equal(put_for("date", EDIT_AT, TODAY_MS + 60000), STATUS_OK);
	assert_int_equal(put_for("ttl", EDIT_IN, 60000), STATUS_OK);
	rig_turn(100 * MS);
	wall_at_0_ms[1] = wall_at_0_ms[2] = TODAY_MS + 60000;
	rig_turn(70 * MS);
	assert_false(is_held(0, "date"));
	assert_true(is_held(0, "ttl"));
	/* A node that does not expire keys reports much higher bounds, as it may after a restart.
	 */
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		uint8_t reporter = *state && rig.node[0].stats.leader[0] == 1 ? 2 : 1;

		worker_replica(rig.node[reporter].worker, 0)->clocks.steady[n][0].ns += 60000 * MS;
	}
	rig_turn(70 * MS);
	assert_false(is_held(0, "ttl"));
	end();
}

/* Shifts the wall clock that every replica uses until its next housekeeping. */
static void shift_replica_walls(int64_t ms)
{
	for (uint8_t n = 0; n < RIG_NODES; n++)
		worker_replica(rig.node[n].worker, 0)->limits.wall_offset_ms += ms;
	rig_turn(100 * MS);
}

/* The majority's time falls back and recovers between two housekeeping runs. */
static void the_sweep_follows_a_brief_clock_setback(void **state)
{
	begin(state);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig.node[n].worker->housekeeping_ns = rig.now_ns + 400 * MS;
	shift_replica_walls(-60000);
	assert_int_equal(put_for("date", EDIT_AT, TODAY_MS), STATUS_OK);
	rig_turn(100 * MS);
	assert_true(is_held(0, "date"));
	shift_replica_walls(60000);
	rig_turn(200 * MS);
	assert_false(is_held(0, "date"));
	end();
}

/* A rate limit: one more increment is always on its way, and still the window ends. */
static void a_busy_key_expires(void **state)
{
	struct client_op incr = {
		.type = WIRE_INCR, .delta = 1, .key = (const uint8_t *)"k", .key_bytes = 1
	};
	uint64_t end_ns;
	int64_t least = INT64_MAX;

	begin(state);
	assert_int_equal(put_for("k", EDIT_IN, 5), STATUS_OK);
	end_ns = rig.now_ns + 50 * MS;
	while (rig.now_ns < end_ns) {
		incr.server = server++ % RIG_NODES;
		(void)client_core_submit(core, &incr, rig.now_ns); /* BUSY: enough are open */
		client_core_tick(core, rig.now_ns);
		send_all();
		rig_turn(RIG_TURN_NS);
		while (client_core_complete(core, &done))
			least = done.status == STATUS_OK ? min_i64(least, done.number) : least;
	}
	assert_int_equal(least, 1);
	end();
}

static void a_lock(void **state)
{
	struct edit lock = { EDIT_IF_ABSENT, EDIT_PUT, EDIT_IN, .deadline.due_ms = 100 };
	struct edit renew = { EDIT_IF_VALUE, EDIT_NONE, EDIT_IN, .deadline.due_ms = 100 };
	struct edit give = { .guard = EDIT_IF_VALUE, .change = EDIT_DELETE };

	begin(state);
	assert_int_equal(edit("l", give, "mine", ""), STATUS_CONFLICT);
	assert_int_equal(edit("l", lock, "", "mine"), STATUS_OK);
	for (uint32_t i = 0; i < 5; i++) {
		rig_turn(60 * MS);
		server = (uint8_t)(i % RIG_NODES);
		assert_int_equal(edit("l", lock, "", "yours"), STATUS_CONFLICT);
		assert_int_equal(edit("l", renew, "yours", ""), STATUS_CONFLICT);
		assert_int_equal(edit("l", renew, "mine", ""), STATUS_OK);
	}
	assert_int_equal(edit("l", give, "yours", ""), STATUS_CONFLICT);
	assert_int_equal(edit("l", give, "mine", ""), STATUS_OK);
	assert_int_equal(edit("l", (struct edit) { .timing = EDIT_CLEAR }, "", ""),
			 STATUS_NOT_FOUND);
	assert_int_equal(edit("l", (struct edit) { .change = EDIT_DELETE }, "", ""),
			 STATUS_NOT_FOUND);
	end();
}

/* Boards without a battery: all begin in 1970, and then the network tells them the time. */
static void wall_clocks_jump(void **state)
{
	begin(state);
	memset(wall_at_0_ms, 0, sizeof(wall_at_0_ms));
	rig_turn(10 * MS);
	assert_int_equal(put_for("in", EDIT_IN, 300), STATUS_OK);
	assert_int_equal(put_for("at", EDIT_AT, TODAY_MS), STATUS_OK);
	wall_at_0_ms[0] = TODAY_MS;
	rig_turn(100 * MS);
	assert_int_equal(get("at"), STATUS_OK);
	wall_at_0_ms[1] = wall_at_0_ms[2] = TODAY_MS;
	rig_turn(10 * MS);
	assert_int_equal(get("at"), STATUS_NOT_FOUND);
	expect("in", "7", 1, 180, 195);
	rig_turn(200 * MS);
	assert_int_equal(get("in"), STATUS_NOT_FOUND);
	end();
}

/* Clocks are rounded so that no key goes early. Nobody is told of more time than was given. */
static void no_more_time_than_given(void **state)
{
	begin(state);
	rig_turn(100 * MS); /* until the leader is where it stays */
	for (uint8_t i = 0; i < 30; i++) {
		uint64_t date_ms = TODAY_MS + rig.now_ns / MS + 10000;

		server = i % RIG_NODES;
		assert_int_equal(put_for("at", EDIT_AT, date_ms), STATUS_OK);
		server = i / 10;
		expect("at", "7", 1, 9950, 10000);
		assert_int_equal(put_for("in", EDIT_IN, 10000), STATUS_OK);
		server = i % RIG_NODES;
		expect("in", "7", 1, 9950, 10000);
	}
	wall_at_0_ms[server] += 5000; /* a wrong clock has no say */
	rig_turn(10 * MS);
	expect("at", "7", 1, 9900, 10000);
	end();
}

/* What is made of the old value outlives the records of that: splices, sums and renewals. */
static void the_log_goes_round(void **state)
{
	struct client_op large = { .type = WIRE_PUT, .body = body, .body_bytes = LARGE };
	struct edit later = { .timing = EDIT_LATER, .deadline.due_ms = 1000 };
	char text[VALUE_BYTES_MAX] = "";

	begin(state);
	memset(body, 'x', LARGE);
	assert_int_equal(run("large", large), STATUS_OK);
	assert_int_equal(edit("large",
			      (struct edit) { .timing = EDIT_IN, .deadline.due_ms = 500000 }, "",
			      ""),
			 STATUS_OK);
	assert_int_equal(put_for("sum", EDIT_IN, 500000), STATUS_OK);
	for (uint32_t i = 0; i < 400; i++) {
		text[i] = (char)('a' + i % 26);
		assert_int_equal(
			edit("text", (struct edit) { .change = EDIT_SPLICE, .number = EDIT_AT_END },
			     "", text + i),
			STATUS_OK);
		assert_int_equal(done.number, i + 1);
		assert_int_equal(run("sum", (struct client_op) { .type = WIRE_INCR, .delta = 1 }),
				 STATUS_OK);
		assert_int_equal(edit("large", later, "", ""), STATUS_OK);
		assert_int_equal(run("other", large), STATUS_OK);
		if (i % 100 == 99)
			power_cut(0);
	}
	assert_true(wal_first(worker_wal(rig.node[0].worker)) > 1);
	for (server = 0; server < RIG_NODES; server++) {
		expect("text", text, 400, 0, 0);
		expect("sum", "407", 3, 490000, 500002);
		expect("large", (const char *)body, LARGE, 890000, 900002);
	}
	end();
}

static void limits(void **state)
{
	struct edit in = { .timing = EDIT_IN, .deadline.due_ms = 1000 };
	struct edit splice = { .change = EDIT_SPLICE, .number = VALUE_BYTES_MAX - 1 };
	char key[KEY_BYTES_MAX + 1] = { 0 };

	begin(state);
	memset(key, 'k', KEY_BYTES_MAX);
	memset(body, 0, LARGE);
	body[VALUE_BYTES_MAX - 1] = 'x';
	assert_int_equal(edit("k", splice, "", "xy"), STATUS_TOO_LARGE);
	assert_int_equal(edit("k", splice, "", "x"), STATUS_OK);
	assert_int_equal(edit("k", in, "", ""), STATUS_OK);
	assert_int_equal(edit(key, splice, "", "x"), STATUS_OK);
	assert_int_equal(edit(key, in, "", ""), STATUS_TOO_LARGE);
	key[EDIT_BYTES_MAX - VALUE_BYTES_MAX] = 0;
	assert_int_equal(edit(key, splice, "", "x"), STATUS_OK);
	assert_int_equal(edit(key, in, "", ""), STATUS_OK);
	power_cut(0);
	expect("k", (const char *)body, VALUE_BYTES_MAX, 1, 1002);
	expect(key, (const char *)body, VALUE_BYTES_MAX, 1, 1002);
	assert_int_equal(edit("k", (struct edit) { .change = EDIT_ADD }, "", ""),
			 STATUS_NOT_A_NUMBER);
	end();
}

static void an_extension_stops_at_the_largest_time(void **state)
{
	const int64_t most_ms = CAIRN_TIME_MAX / MS, day_ms = 86400000;
	struct edit later = { .timing = EDIT_LATER,
			      .deadline.due_ms = LEASE_MARK_MIN + day_ms - most_ms / 2 };

	begin(state);
	assert_int_equal(put_for("date", EDIT_AT, most_ms / 2), STATUS_OK);
	assert_int_equal(put_for("ttl", EDIT_IN, most_ms / 2), STATUS_OK);
	assert_int_equal(put_for("attached", EDIT_AT, LEASE_MARK_MIN), STATUS_OK);
	for (uint32_t i = 0; i < 2; i++) {
		assert_int_equal(edit("date", later, "", ""), STATUS_OK);
		assert_int_equal(edit("ttl", later, "", ""), STATUS_OK);
		assert_int_equal(edit("attached", later, "", ""), STATUS_OK);
		expect("date", "7", 1, most_ms - TODAY_MS - day_ms, most_ms - TODAY_MS);
		expect("ttl", "7", 1, most_ms - day_ms, most_ms);
		expect("attached", "7", 1, LEASE_MARK_MIN, LEASE_MARK_MIN);
	}
	end();
}

/* The request is short, but the value with its deadline has to cross the links. */
static void narrow_links(void **state)
{
	struct client_op put = { .type = WIRE_PUT, .value = body, .value_bytes = VALUE_BYTES_MAX };
	struct edit in = { .timing = EDIT_IN, .deadline.due_ms = 1000 };

	narrow_mtu = 700;
	begin(state);
	while (run("k", put) == STATUS_TOO_LARGE)
		put.value_bytes--;
	assert_in_range(put.value_bytes, 400, 699);
	assert_int_equal(edit("k", in, "", ""), STATUS_TOO_LARGE);
	expect("k", (const char *)body, put.value_bytes, 0, 0);
	assert_int_equal(put_for("k", EDIT_IN, 1000), STATUS_OK);
	end();
}

/* Of two nodes for data one is left out; the other one's wall clock is years ahead. */
static void one_clock_is_no_majority(void **state)
{
	struct view v = { .epoch = 2, .members = 1, .homes = 3, .since = { 1 } };

	begin(state);
	assert_int_equal(put_for("k", EDIT_AT, TODAY_MS + 100000 * MS), STATUS_OK);
	wall_at_0_ms[0] = 2 * TODAY_MS;
	for (uint8_t n = 0; n < RIG_NODES; n++)
		v.incarnation[n] = rig.node[n].sb.incarnation;
	rig_install(&v);
	rig_turn(200 * MS);
	assert_int_equal(get("k"), STATUS_NOT_SERVING);
	wall_at_0_ms[0] = TODAY_MS;
	rig_turn(200 * MS);
	assert_int_equal(get("k"), STATUS_OK); /* the wrong clock has not deleted it */
	assert_int_equal(put_for("other", EDIT_IN, 5), STATUS_OK);
	rig_turn(7 * MS);
	assert_int_equal(get("other"), STATUS_NOT_FOUND);
	end();
}

int main(void)
{
	static int raft = 1;
	const struct CMUnitTest tests[] = {
		BOTH(who_asks_finds_it_gone),
		cmocka_unit_test(a_virtual_machine_reports_its_clock_after_a_ttl),
		cmocka_unit_test_prestate(the_ttl_of_a_failed_leader_runs_out, &raft),
		cmocka_unit_test_prestate(an_elected_leader_starts_a_new_clock, &raft),
		cmocka_unit_test(a_missed_promotion_shortens_no_ttl),
		cmocka_unit_test(an_outdated_view_releases_no_clock),
		cmocka_unit_test_prestate(a_missed_election_shortens_no_ttl, &raft),
		BOTH(what_nobody_asks_for_goes_too),
		BOTH(concurrent_expiry_counts_once),
		BOTH(the_sweep_visits_only_due_keys),
		BOTH(the_sweep_follows_clock_jumps),
		BOTH(the_sweep_follows_a_brief_clock_setback),
		BOTH(a_busy_key_expires),
		BOTH(a_lock),
		BOTH(wall_clocks_jump),
		BOTH(the_log_goes_round),
		BOTH(limits),
		BOTH(an_extension_stops_at_the_largest_time),
		BOTH(narrow_links),
		cmocka_unit_test(one_clock_is_no_majority),
		BOTH(no_more_time_than_given),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
