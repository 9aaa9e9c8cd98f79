/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Down notices: a death that its supervisor reports costs no lease and no timeout: rounds of the
 * log, whoever died.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/membership/membership_priv.h"
#include "tests/unit/replication/membership_rig.h"

#define SECOND (1000 * RIG_MS)

static struct rig *founded(uint8_t nodes)
{
	struct rig *r = rig_create(nodes, 0, ENGINE_HERMES);

	assert_true(rig_until(r, rig_members, (1u << nodes) - 1, 2 * SECOND));
	rig_run(r, 100 * RIG_MS);
	return r;
}

/* left_out: how long until the others have a view without it; later on it comes back. */
static uint64_t left_out(struct rig *r, uint8_t nodes, uint8_t dead, uint64_t died_ns)
{
	uint32_t all = (1u << nodes) - 1;
	uint64_t took_ns;

	assert_true(rig_until(r, rig_members, all & ~(1u << dead), SECOND));
	took_ns = r->now_ns - died_ns;
	rig_start(r, dead);
	assert_true(rig_until(r, rig_members, all, SECOND));
	rig_destroy(r);
	return took_ns;
}

static void a_follower_is_left_out_at_once(void **state)
{
	struct rig *r = founded(3);
	uint8_t leader = rig_leader(r), dead = (uint8_t)((leader + 1) % 3);
	uint64_t died_ns = r->now_ns;

	(void)state;
	rig_kill(r, dead);
	for (uint8_t n = 0; n < 3; n++)
		if (n != dead)
			rig_peer_down(r, dead, n);
	assert_true(left_out(r, 3, dead, died_ns) < RIG_MS);
}

/*
 * The others vote, and leave it out, before the next heartbeat would have been due, whoever hears
 * of it first, however much later the next one does. All stand at once, and one has all the votes.
 */
static void so_is_a_leader(void **state)
{
	static const uint64_t apart_ns[] = { 0, 10000, 30000, 60000, 200000 };
	uint32_t retries = 0;

	(void)state;
	for (uint32_t i = 0; i < 4 * ARRAY_LEN(apart_ns); i++) {
		uint8_t nodes = i % 2 ? 5 : 3;
		struct rig *r = founded(nodes);
		uint8_t dead = rig_leader(r);
		uint64_t died_ns = r->now_ns, heartbeat_ns = r->config.heartbeat_ns, took_ns;

		rig_kill(r, dead);
		for (uint8_t n = 0; n < nodes; n++) {
			uint8_t told = i / 2 % 2 ? n : (uint8_t)(nodes - 1 - n);

			if (told == dead)
				continue;
			rig_peer_down(r, dead, told);
			rig_run(r, apart_ns[i / 4]);
		}
		took_ns = left_out(r, nodes, dead, died_ns);
		assert_true(took_ns < RIG_MS + nodes * apart_ns[i / 4] + heartbeat_ns);
		retries += took_ns >= RIG_MS + nodes * apart_ns[i / 4];
	}
	/* A request that crosses a notice or another request is repeated at the next heartbeat. */
	assert_true(retries <= 1);
}

/* What the network still had of it is no sign of life: nobody follows a dead leader again. */
static void late_frames_are_no_life(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 8; i++) {
		struct rig *r = founded(3);
		uint8_t dead = rig_leader(r);
		uint64_t died_ns;

		r->delay_ns = 2 * RIG_MS; /* as long as a heartbeat */
		rig_run(r, 20 * RIG_MS + i * RIG_MS / 4);
		r->delay_ns = 20000;
		died_ns = r->now_ns;
		rig_kill(r, dead);
		for (uint8_t n = 0; n < 3; n++)
			if (n != dead)
				rig_peer_down(r, dead, n);
		assert_true(left_out(r, 3, dead, died_ns) < 5 * RIG_MS);
	}
}

/* R31: who is stopped in good order says so itself: no supervisor, no timeout, no lease. */
static void a_stop_in_good_order_is_told(void **state)
{
	(void)state;
	for (uint8_t after = 0; after < 3; after++) {
		struct rig *r = founded(3);
		uint8_t stopped = (uint8_t)((rig_leader(r) + after) % 3);
		uint64_t stopped_ns = r->now_ns;

		rig_stop(r, stopped);
		assert_true(left_out(r, 3, stopped, stopped_ns) < RIG_MS);
	}
}

/*
 * Who was stopped itself has not read yet what the living said meanwhile: it takes no more of them
 * for down.
 */
static void only_the_dead_are_left_out(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 20; i++) {
		struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);
		uint8_t leader, dead, other;

		r->config.election_ns = 100 * RIG_MS;
		r->config.detect_ns = 30 * RIG_MS;
		rig_found(r);
		assert_true(rig_until(r, rig_members, 7, 2 * SECOND));
		rig_run(r, 100 * RIG_MS + i * RIG_MS / 2);
		leader = rig_leader(r);
		dead = (uint8_t)((leader + 1) % 3);
		other = (uint8_t)((leader + 2) % 3);
		rig_pause(r, leader, 40 * RIG_MS);
		rig_kill(r, dead);
		rig_run(r, 40 * RIG_MS - 1);
		rig_peer_down(r, dead, leader);
		rig_run(r, 300 * RIG_MS);
		assert_int_equal(rig_newest(r)->node[other].evictions, 0);
		assert_true(rig_members(r, 7 & ~(1u << dead)));
		rig_destroy(r);
	}
}

static bool restarts(struct rig *r, uint32_t node)
{
	return r->node[node].restart_ns != 0;
}

/* M-FLAP: who was left out and hears so from another than the leader ends at once: it lived. */
static void who_says_goodbye_was_alive(void **state)
{
	struct rig *r = founded(3);
	uint8_t leader = rig_leader(r), out = (uint8_t)((leader + 1) % 3);
	uint8_t other = (uint8_t)((leader + 2) % 3);

	(void)state;
	rig_isolate(r, out, true);
	assert_true(rig_until(r, rig_members, 7 & ~(1u << out), SECOND));
	rig_cut(r, out, other, false);
	assert_true(rig_until(r, restarts, out, SECOND));
	rig_cut(r, out, leader, false);
	rig_stop(r, out);
	rig_run(r, RIG_MS); /* its next life's first word does not overtake its last one */
	rig_start(r, out);
	assert_false(rig_until(r, rig_members, 7, SECOND));
	assert_true(rig_until(r, rig_members, 7, 3 * SECOND));
	rig_destroy(r);
}

/* It is said more than once. Who hears it only when the view has gone on blames nobody for it. */
static void a_late_goodbye_is_no_flap(void **state)
{
	struct rig *r = founded(3);
	uint8_t leader = rig_leader(r), stopped = (uint8_t)((leader + 1) % 3);
	uint8_t previous_life = (uint8_t)((leader + 2) % 3);
	struct membership_command lead = { .verb = VERB_TRANSFER, .node = previous_life };

	(void)state;
	rig_pause(r, stopped, 10 * SECOND);
	rig_cut(r, stopped, previous_life, true);
	rig_goodbye(r, stopped);
	assert_true(rig_until(r, rig_members, 7 & ~(1u << stopped), SECOND));
	rig_run(r, 2 * RIG_MS);
	rig_cut(r, stopped, previous_life, false);
	rig_goodbye(r, stopped);
	rig_run(r, 2 * RIG_MS);
	rig_kill(r, stopped);
	assert_int_equal(rig_command(r, previous_life, lead), COMMAND_DONE);
	rig_run(r, 50 * RIG_MS);
	assert_int_equal(rig_leader(r), previous_life);
	rig_start(r, stopped);
	assert_true(rig_until(r, rig_members, 7, SECOND));
	rig_destroy(r);
}

/* A down notice that comes late leaves alone what the next life was promised. */
static void the_next_life_keeps_its_promise(void **state)
{
	struct rig *r = founded(3);
	uint8_t leader = rig_leader(r), again = (uint8_t)((leader + 1) % 3);

	(void)state;
	rig_kill(r, again);
	rig_start(r, again);
	rig_run(r, SECOND);
	assert_true(rig_members(r, 7) && rig_leased(r, 7));
	rig_life_down(r, again, leader, r->node[again].incarnation - 1);
	assert_true(membership_promised_ns(r->node[leader].service, again) > r->now_ns);
	rig_destroy(r);
}

/* grant: one that the network has kept arrives. */
static void grant(struct rig *r, uint8_t from, uint64_t number)
{
	static struct membership_actions actions;
	uint8_t payload[MEMBERSHIP_GRANT_MAX];
	struct membership_grant g = { .seq = number,
				      .flags = GRANT_GIVEN,
				      .lease_us = UINT32_MAX,
				      .sent_ns = r->now_ns,
				      .conf = { .voters = 7 },
				      .conf_index = 1 };
	struct raft_message message = { .type = MEMBERSHIP_GRANT, .payload = payload };
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_MESSAGE,
				       .message = &message,
				       .now_ns = r->now_ns,
				       .from = from,
				       .persist_seq_next = r->node[0].seq_next,
				       .incarnation = r->node[from].incarnation,
				       .disk_id = r->node[from].disk_id };

	message.payload_bytes = (uint16_t)membership_grant_encode(payload, &g);
	membership_step(r->node[0].service, &ev, &actions);
}

/* A report of an earlier life was made before anything that this one reads. */
static void earlier_lives_do_not_count(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint64_t former;

	(void)state;
	rig_run(r, 2 * SECOND);
	former = r->node[0].service->report_seq;
	rig_kill(r, 0);
	rig_start(r, 0);
	assert_true(rig_until(r, rig_members, 6, SECOND));
	assert_true(rig_until(r, rig_members, 7, SECOND));
	rig_isolate(r, 0, true);
	rig_run(r, 3 * SECOND);
	grant(r, 1, former);
	grant(r, 2, former);
	assert_true(membership_lease_end_ns(r->node[0].service) < r->now_ns);
	rig_destroy(r);
}

/* number_high: the report in the packet as of a release that counts anew in each life. */
static bool number_high(struct rig_packet *p)
{
	struct membership_report report;
	struct raft_message m;
	uint32_t offset = 0;

	assert_int_equal(raft_message_decode(p->data, p->bytes, &offset, &m), WIRE_OK);
	if (m.type != MEMBERSHIP_REPORT ||
	    !membership_report_decode(m.payload, m.payload_bytes, &report))
		return false;
	report.seq = UINT64_MAX / 2;
	membership_report_encode((uint8_t *)(uintptr_t)m.payload, &report);
	return true;
}

/* M-INCARN: a late report of a life that is over counts for nothing, whatever its number. */
static void test_late_report_of_a_former_life(void **state)
{
	struct rig *r = rig_served(3, 0);
	struct rig_packet late;
	uint64_t i = 0;

	(void)state;
	rig_run(r, 100 * RIG_MS);
	do {
		assert_true(i < RIG_OLD);
		late = r->old[i++];
	} while (late.from != 1 || late.to != 0 || !number_high(&late));
	rig_kill(r, 1);
	assert_true(rig_until(r, rig_members, 5, SECOND));
	rig_start(r, 1);
	assert_true(rig_until(r, rig_members, 7, SECOND));
	late.due_ns = r->now_ns;
	r->packet[r->packets++] = late;
	for (uint32_t ms = 0; ms < 1000; ms++) {
		rig_run(r, RIG_MS);
		assert_true(rig_members(r, 7));
	}
	rig_destroy(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_follower_is_left_out_at_once),
		cmocka_unit_test(so_is_a_leader),
		cmocka_unit_test(late_frames_are_no_life),
		cmocka_unit_test(a_stop_in_good_order_is_told),
		cmocka_unit_test(only_the_dead_are_left_out),
		cmocka_unit_test(who_says_goodbye_was_alive),
		cmocka_unit_test(a_late_goodbye_is_no_flap),
		cmocka_unit_test(the_next_life_keeps_its_promise),
		cmocka_unit_test(earlier_lives_do_not_count),
		cmocka_unit_test(test_late_report_of_a_former_life),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
