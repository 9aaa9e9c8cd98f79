/* SPDX-License-Identifier: Apache-2.0 */
/* The view service: disks that were put back to an older copy. */
#include "replication/membership/membership_priv.h"
#include "tests/unit/replication/identity_rig.h"

static bool is_whole(struct rig *r, uint32_t node)
{
	return r->node[node].up && !r->node[node].forgot && rig_members(r, 7);
}

/* An ordinary start costs a question and an answer, and nobody takes it for anything else. */
static void restarts_are_no_copies(void **state)
{
	(void)state;
	for (uint8_t node = 0; node < 3; node++) {
		struct rig *r = served(3, ENGINE_HERMES);

		for (uint32_t round = 0; round < 3; round++)
			again(r, node);
		for (uint8_t n = 0; n < 3; n++) {
			assert_int_equal(r->node[n].notes[NOTE_OLD_COPY], 0);
			assert_int_equal(r->node[n].notes[NOTE_TWIN], 0);
			assert_int_equal(r->node[n].incarnation, n == node ? 4 : 1);
		}
		rig_destroy(r);
	}
}

/*
 * The copy is of the life before, or of before that: the incarnation it comes up with was used, and
 * is in the view.
 */
static void incarnation_was_used(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 12; i++) {
		struct rig *r = served(3, i % 2 ? ENGINE_RAFT : ENGINE_HERMES);
		uint8_t node = (uint8_t)(i / 2 % 3);
		struct rig_copy copy = rig_copy(r, node);

		again(r, node);
		if (i >= 6)
			again(r, node);
		rig_kill(r, node);
		if (i % 4 < 2) /* the others go on without it meanwhile, or not yet */
			rig_run(r, SECOND);
		rig_put_back(r, node, copy, i % 3 == 0);
		rig_start(r, node);
		assert_true(rig_until(r, is_whole, node, 8 * SECOND));
		assert_int_equal(r->node[node].notes[NOTE_OLD_COPY], 1);
		assert_false(raft_lacks_vote(membership_raft(r->node[node].service)));
		assert_true(rig_newest(r)->node[node].incarnation > 2);
		rig_destroy(r);
	}
}

/* A copy of the last life: its next incarnation is new, and only what others heard tells. */
static void last_life_went_on(void **state)
{
	(void)state;
	for (uint8_t node = 0; node < 3; node++) {
		struct rig *r = served(3, ENGINE_RAFT);
		struct rig_copy copy = rig_copy(r, node);

		again(r, (uint8_t)((node + 1) % 3)); /* this one's log grows by that */
		rig_kill(r, node);
		rig_put_back(r, node, copy, true);
		rig_start(r, node);
		assert_true(rig_until(r, is_whole, node, 8 * SECOND));
		assert_int_equal(r->node[node].notes[NOTE_OLD_COPY], 1);
		rig_destroy(r);
	}
}

/* Applying its log must not make a restarted voter forget what it has heard since its start. */
static void restarted_voter_detects_a_copy(void **state)
{
	struct rig *r = served(3, ENGINE_RAFT);
	uint8_t third = rig_leader(r), node = (uint8_t)((third + 1) % 3);
	uint8_t voter = (uint8_t)((third + 2) % 3);
	struct rig_copy copy = rig_copy(r, node);

	(void)state;
	again(r, voter); /* the node's log grows */
	rig_kill(r, voter);
	r->cut[voter][node] = r->cut[voter][third] = true;
	rig_start(r, voter);
	rig_run(r, 20 * RIG_MS);
	assert_int_equal(self(r, voter), LIFE_ASKS);

	rig_kill(r, node);
	rig_run(r, RIG_MS);
	rig_isolate(r, voter, false);
	rig_run(r, SECOND);
	rig_cut(r, node, third, true);
	rig_put_back(r, node, copy, true);
	rig_start(r, node);
	rig_run(r, SECOND);
	assert_int_equal(r->node[node].notes[NOTE_OLD_COPY], 1);
	rig_destroy(r);
}

/*
 * All start from their disks, one of them an older copy: the logs of the others name a life of its
 * that it does not know. The cluster begins with the intact ones; it copies.
 */
static void all_restart_with_a_copy(void **state)
{
	(void)state;
	for (uint8_t node = 0; node < 3; node++) {
		struct rig *r = served(3, ENGINE_HERMES);
		struct rig_copy copy = rig_copy(r, node);
		uint8_t first = (uint8_t)((node + 1) % 3);

		again(r, node);
		for (uint8_t n = 0; n < 3; n++)
			rig_kill(r, n);
		rig_put_back(r, node, copy, true);
		rig_start(r, node); /* alone, it goes on with nothing */
		rig_run(r, 2 * SECOND);
		assert_int_equal(self(r, node), LIFE_ASKS);
		rig_kill(r, node);
		rig_start(r, node);
		rig_run(r, SECOND);
		rig_start(r, first);
		rig_start(r, (uint8_t)((node + 2) % 3));
		assert_true(rig_until(r, rig_members, 7u & ~(1u << node), 8 * SECOND));
		assert_int_equal(rig_newest(r)->recovered & 1u << node, 0);
		assert_true(rig_until(r, is_whole, node, 8 * SECOND));
		rig_destroy(r);
	}
}

/* The last member's older copy is no beginning for the others, who know even less. */
static void last_member_is_a_copy(void **state)
{
	struct rig *r = served(3, ENGINE_HERMES);
	uint8_t last = rig_leader(r), other = (uint8_t)((last + 1) % 3);
	uint8_t third = (uint8_t)((last + 2) % 3);
	struct rig_copy copy = rig_copy(r, last);

	(void)state;
	again(r, last);
	rig_kill(r, other);
	assert_true(rig_until(r, rig_members, 7u & ~(1u << other), SECOND));
	rig_kill(r, third);
	rig_start(r, other);
	assert_true(rig_until(r, rig_members, 7u & ~(1u << third), 4 * SECOND));
	rig_isolate(r, third, true);
	rig_kill(r, other);
	rig_kill(r, last);
	rig_put_back(r, last, copy, true);
	rig_isolate(r, third, false);
	rig_start(r, last);
	rig_start(r, third);
	rig_run(r, 4 * SECOND);
	/* Nobody of the last view is intact: nothing begins. */
	assert_false(rig_leased(r, 1u << last));
	assert_false(rig_leased(r, 1u << third));
	rig_start(r, other);
	assert_true(rig_until(r, rig_members, 7, 8 * SECOND));
	rig_destroy(r);
}

static void grow(struct rig *r, uint8_t node)
{
	assert_int_equal(rig_command(r, rig_leader(r), add(r, node)), COMMAND_DONE);
	assert_true(rig_until(r, rig_members, (2u << node) - 1, 8 * SECOND));
	rig_run(r, SECOND); /* it votes, too */
}

/* A voter that cannot vote after a restart would only make the quorum harder to reach. */
static void damaged_learner_votes_only_once_restored(void **state)
{
	struct rig *r = served(3, ENGINE_HERMES);

	(void)state;
	rig_new_disk(r, 3);
	r->node[3].forgot = true;
	rig_start(r, 3);
	r->node[3].joined_ns = r->now_ns + 3 * SECOND;
	assert_int_equal(rig_command(r, rig_leader(r), add(r, 3)), COMMAND_DONE);
	rig_run(r, 2 * SECOND);
	assert_true(r->node[3].forgot);
	assert_int_equal(raft_conf(membership_raft(r->node[0].service))->voters, 0x7);
	assert_true(rig_until(r, rig_members, 0xf, 8 * SECOND));
	rig_run(r, SECOND);
	assert_int_equal(raft_conf(membership_raft(r->node[0].service))->voters, 0xf);
	rig_destroy(r);
}

/*
 * The copy is of the first days: of before the node joined, so that it knows no voters, or of when
 * it was the only one, and could decide everything alone.
 */
static void copies_of_the_first_days(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		struct rig *r = served(1, i % 2 ? ENGINE_RAFT : ENGINE_HERMES);
		struct rig_copy copy[3] = { rig_copy(r, 0) };
		uint8_t node = i / 2 ? 0 : 2;

		for (uint8_t n = 1; n < 3; n++) {
			r->node[n].exists = true;
			rig_new_disk(r, n);
			rig_start(r, n);
			rig_run(r, 100 * RIG_MS);
			copy[n] = rig_copy(r, n);
			grow(r, n);
		}
		rig_kill(r, node);
		rig_run(r, SECOND);
		rig_put_back(r, node, copy[node], true);
		rig_start(r, node);
		for (uint32_t turn = 0; r->node[node].notes[NOTE_OLD_COPY] == 0; turn++) {
			assert_int_not_equal(self(r, node), LIFE_KNOWN); /* it was not told yet */
			assert_true(turn < 20000);
			rig_run(r, RIG_MS / 20);
		}
		assert_true(rig_until(r, is_whole, node, 8 * SECOND));
		assert_int_equal(r->node[node].notes[NOTE_OLD_COPY], 1);
		rig_destroy(r);
	}
}

/* The node knows that its disk is stale, so it cannot be sure that it is still the only voter. */
static void stale_only_voter_keeps_asking(void **state)
{
	struct rig *r = served(1, ENGINE_RAFT);

	(void)state;
	rig_kill(r, 0);
	r->node[0].forgot = true;
	rig_start(r, 0);
	rig_run(r, 3 * SECOND);
	assert_int_equal(self(r, 0), LIFE_ASKS);
	rig_destroy(r);
}

/*
 * After a restart, the log does not show that the addition was committed. The cluster may have
 * grown since, so the only voter must wait longer than the detection time for the new node.
 */
static void only_voter_waits_for_a_node_that_it_was_adding(void **state)
{
	struct rig *r = served(1, ENGINE_HERMES);

	(void)state;
	r->node[1].exists = true;
	rig_new_disk(r, 1);
	rig_start(r, 1);
	rig_run(r, 100 * RIG_MS);
	assert_int_equal(rig_command(r, 0, add(r, 1)), COMMAND_DONE);
	rig_kill(r, 0);
	rig_kill(r, 1);
	rig_start(r, 0);
	assert_int_equal(r->node[0].service->reach, 0);
	rig_run(r, 8 * r->config.detect_ns);
	assert_int_equal(self(r, 0), LIFE_ASKS);
	rig_run(r, 2 * SECOND);
	assert_int_equal(self(r, 0), LIFE_KNOWN);
	rig_destroy(r);
}

/* Two of four are no majority, so neither begins. People see all the same that they hear each
 * other. */
static void who_waits_hears_others(void **state)
{
	struct rig *r = served(4, ENGINE_HERMES);

	(void)state;
	for (uint8_t n = 0; n < 4; n++)
		rig_kill(r, n);
	rig_start(r, 0);
	rig_start(r, 2);
	rig_run(r, 2 * SECOND);
	assert_int_equal(self(r, 0), LIFE_ASKS);
	for (uint8_t n = 1; n < 4; n++) {
		uint64_t heard_ns = membership_heard_ns(r->node[0].service, n);

		if (n == 2)
			assert_true(r->now_ns - heard_ns < SECOND / 10);
		else
			assert_int_equal(heard_ns, 0);
	}
	rig_destroy(r);
}

/* A disk of the first moments names no other disk, and both others have moved since. */
static void who_knows_no_disk_is_found(void **state)
{
	struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);
	struct rig_copy copy;

	(void)state;
	r->lives = true;
	rig_found(r);
	rig_run(r, RIG_MS);
	copy = rig_copy(r, 2);
	assert_true(rig_until(r, rig_members, 7, 4 * SECOND));
	rig_run(r, 200 * RIG_MS);
	rig_kill(r, 2);
	for (uint8_t n = 0; n < 2; n++) {
		rig_kill(r, n);
		rig_run(r, SECOND);
		r->node[n].ip += 0x10000;
		rig_start(r, n);
		assert_true(rig_until(r, rig_members, 3, 4 * SECOND));
		rig_run(r, SECOND);
	}
	rig_put_back(r, 2, copy, true);
	rig_start(r, 2);
	assert_true(rig_until(r, is_whole, 2, 8 * SECOND));
	rig_destroy(r);
}

static bool is_refused(struct rig *r, uint32_t node)
{
	return r->node[node].up && self(r, (uint8_t)node) == LIFE_REFUSED;
}

/*
 * One voter falls silent after it has spoken against the copy, the other one begins anew and has
 * forgotten that it did: neither is a word for the copy.
 */
static void who_spoke_falls_silent(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 6; i++) {
		struct rig *r = served(3, i % 2 ? ENGINE_RAFT : ENGINE_HERMES);
		uint8_t node = (uint8_t)(i % 3);
		uint8_t silent = (uint8_t)((node + 1) % 3), fresh = (uint8_t)((node + 2) % 3);
		struct rig_copy copy = rig_copy(r, node);

		again(r, silent); /* the log grows by that */
		rig_kill(r, node);
		rig_put_back(r, node, copy, true);
		rig_isolate(r, silent, i >= 3); /* then only the other one has spoken */
		rig_start(r, node);
		assert_true(rig_until(r, is_refused, node, SECOND));
		rig_isolate(r, silent, true);
		rig_kill(r, fresh);
		rig_start(r, fresh);
		rig_run(r, 200 * RIG_MS);
		assert_int_equal(self(r, node), LIFE_REFUSED);
		rig_isolate(r, silent, false);
		assert_true(rig_until(r, is_whole, node, 8 * SECOND));
		assert_int_equal(r->node[node].notes[NOTE_OLD_COPY], 1);
		rig_destroy(r);
	}
}

/* One voter has just started, and has heard nothing yet; the one that knows answers later. */
static void who_knows_answers_late(void **state)
{
	(void)state;
	for (uint8_t node = 0; node < 3; node++) {
		struct rig *r = served(3, node % 2 ? ENGINE_RAFT : ENGINE_HERMES);
		struct rig_copy copy = rig_copy(r, node);
		uint8_t knows = (uint8_t)((node + 1) % 3), fresh = (uint8_t)((node + 2) % 3);

		again(r, knows); /* the log grows by that */
		rig_kill(r, node);
		rig_kill(r, fresh);
		rig_run(r, 200 * RIG_MS);
		rig_put_back(r, node, copy, true);
		r->slow_ns[knows] = 4 * RIG_MS;
		rig_start(r, node);
		rig_start(r, fresh);
		assert_true(rig_until(r, is_whole, node, 8 * SECOND));
		assert_int_equal(r->node[node].notes[NOTE_OLD_COPY], 1);
		rig_destroy(r);
	}
}

/* Who spoke against a machine that was only booted, and died, does not keep it out for ever. */
static void who_spoke_dies(void **state)
{
	struct rig *r = served(3, ENGINE_HERMES);

	(void)state;
	rig_kill(r, 0);
	r->node[0].life = 0;
	rig_start(r, 0);
	assert_true(rig_until(r, is_refused, 0, SECOND));
	rig_kill(r, 1);
	rig_kill(r, 2);
	rig_start(r, 2);
	assert_true(rig_until(r, rig_members, 5, 4 * SECOND));
	assert_int_equal(r->node[0].notes[NOTE_OLD_COPY], 0);
	rig_destroy(r);
}

static bool has_made_up(struct rig *r, uint32_t node)
{
	return r->node[node].up && self(r, (uint8_t)node) == LIFE_KNOWN && !r->node[node].forgot &&
	       r->node[node].notes[NOTE_OLD_COPY] != 0 && !membership_forgot(r->node[node].service);
}

/* A voter that was cut off meanwhile remembers a longer log: that is over and done with. */
static void made_up_while_one_was_away(void **state)
{
	struct rig *r = served(4, ENGINE_RAFT);
	struct rig_copy copy = rig_copy(r, 1);
	uint32_t incarnation;

	(void)state;
	for (uint32_t i = 0; i < 8; i++) { /* this one's log grows by that */
		rig_kill(r, 0);
		rig_start(r, 0);
		rig_run(r, SECOND);
	}
	rig_kill(r, 1);
	rig_put_back(r, 1, copy, true);
	rig_cut(r, 1, 3, true);
	rig_cut(r, 3, 1, true);
	rig_start(r, 1);
	assert_true(rig_until(r, has_made_up, 1, 8 * SECOND));
	incarnation = r->node[1].incarnation;
	rig_cut(r, 1, 3, false);
	rig_cut(r, 3, 1, false);
	rig_run(r, SECOND);
	assert_int_equal(r->node[1].incarnation, incarnation);
	assert_int_equal(r->node[1].notes[NOTE_OLD_COPY], 1);
	rig_destroy(r);
}

/* The voters were others when the copy was made. */
static void voters_have_changed(void **state)
{
	struct membership_command drop = { .verb = VERB_REMOVE };
	struct rig *r = served(5, ENGINE_HERMES);
	struct rig_copy copy = rig_copy(r, 4);
	uint8_t gone = rig_leader(r) == 3 ? 2 : 3;

	(void)state;
	drop.node = gone;
	assert_int_equal(rig_command(r, rig_leader(r), drop), COMMAND_DONE);
	rig_run(r, 2 * SECOND);
	rig_kill(r, gone);
	rig_kill(r, 4);
	rig_run(r, SECOND);
	rig_put_back(r, 4, copy, true);
	rig_start(r, 4);
	assert_true(rig_until(r, rig_members, 31u & ~(1u << gone), 8 * SECOND));
	assert_int_equal(r->node[4].notes[NOTE_OLD_COPY], 1);
	/* Removed, and started again, it is told so although it has no word to say. */
	rig_start(r, gone);
	rig_run(r, SECOND);
	assert_int_not_equal(membership_state(r->node[gone].service)->node[gone].disk_id,
			     r->node[gone].disk_id);
	rig_destroy(r);
}

/* It becomes a member in the first view, so it never copies anything. */
static void a_stale_founder_becomes_current(void **state)
{
	struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);

	(void)state;
	r->lives = true;
	rig_found(r);
	rig_kill(r, 2);
	r->node[2].forgot = r->node[2].unverified = true;
	rig_start(r, 2);
	assert_true(rig_until(r, rig_members, 7, 4 * SECOND));
	assert_false(rig_until(r, is_whole, 2, SECOND));
	r->node[2].unverified = false;
	assert_true(rig_until(r, is_whole, 2, SECOND));
	rig_destroy(r);
}

/* Bad answers and questions change nothing. */
static void odd_payloads(void **state)
{
	static uint8_t bytes[64];
	struct rig *r = served(3, ENGINE_HERMES);
	uint32_t epoch = rig_newest(r)->epoch;

	(void)state;
	for (uint32_t i = 0; i < 2000; i++) {
		struct raft_message m = { .type = i % 2 ? MEMBERSHIP_QUESTION : MEMBERSHIP_VERDICT,
					  .payload = bytes,
					  .payload_bytes = (uint16_t)(i % 65) };
		struct membership_event ev = { .kind = MEMBERSHIP_EVENT_MESSAGE,
					       .from = 1,
					       .incarnation = 1,
					       .disk_id = r->node[1].disk_id,
					       .message = &m,
					       .now_ns = r->now_ns,
					       .persist_seq_next = r->node[0].seq_next };
		struct membership_actions a;

		for (uint32_t k = 0; k < sizeof(bytes); k++)
			bytes[k] = (uint8_t)((i * 2654435761u + k * 40503u) >> 11);
		membership_step(r->node[0].service, &ev, &a);
		for (uint32_t k = 0; k < a.count; k++)
			assert_int_not_equal(a.list[k].kind, MEMBERSHIP_ACTION_RESTART);
	}
	rig_run(r, SECOND);
	assert_int_equal(rig_newest(r)->epoch, epoch);
	rig_destroy(r);
}

static void disk_from_before_a_removal_is_stale(void **state)
{
	const struct membership_command remove = { .verb = VERB_REMOVE, .node = 2 };

	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		struct rig *r = served(3, i % 2 ? ENGINE_RAFT : ENGINE_HERMES);
		struct rig_copy copy = rig_copy(r, 2);
		bool is_old_disk = i < 2;

		again(r, 2);
		rig_kill(r, 2);
		rig_run(r, SECOND);
		assert_int_equal(rig_command(r, 0, remove), COMMAND_DONE);
		rig_run(r, SECOND);
		assert_int_equal(rig_command(r, 0, rig_add_command(2, WANT_DATA)), COMMAND_DONE);
		if (is_old_disk)
			rig_put_back(r, 2, copy, true);
		else
			rig_new_disk(r, 2);
		rig_start(r, 2);
		assert_true(rig_until(r, is_whole, 2, 8 * SECOND));
		assert_int_equal(r->node[2].notes[NOTE_OLD_COPY], is_old_disk);
		assert_true(rig_until(r, rig_voters, 7, SECOND));
		rig_destroy(r);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(restarts_are_no_copies),
		cmocka_unit_test(only_voter_waits_for_a_node_that_it_was_adding),
		cmocka_unit_test(stale_only_voter_keeps_asking),
		cmocka_unit_test(incarnation_was_used),
		cmocka_unit_test(last_life_went_on),
		cmocka_unit_test(restarted_voter_detects_a_copy),
		cmocka_unit_test(all_restart_with_a_copy),
		cmocka_unit_test(last_member_is_a_copy),
		cmocka_unit_test(disk_from_before_a_removal_is_stale),
		cmocka_unit_test(damaged_learner_votes_only_once_restored),
		cmocka_unit_test(copies_of_the_first_days),
		cmocka_unit_test(who_spoke_falls_silent),
		cmocka_unit_test(who_spoke_dies),
		cmocka_unit_test(who_knows_answers_late),
		cmocka_unit_test(made_up_while_one_was_away),
		cmocka_unit_test(who_waits_hears_others),
		cmocka_unit_test(who_knows_no_disk_is_found),
		cmocka_unit_test(voters_have_changed),
		cmocka_unit_test(a_stale_founder_becomes_current),
		cmocka_unit_test(odd_payloads),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
