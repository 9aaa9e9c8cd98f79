/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The view service: what changes of the membership by operators may cost: nobody's vote too early,
 * no command twice, no more copies asked for than a smaller cluster has, no wait for a lease.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/membership/membership_priv.h"
#include "tests/unit/replication/membership_rig.h"

#define SECOND (1000 * RIG_MS)

static const struct raft_conf *conf(const struct rig *r)
{
	uint8_t leader = rig_leader(r);

	assert_int_not_equal(leader, RAFT_NODE_NONE);
	return raft_conf(membership_raft(r->node[leader].service));
}

static bool voters_are(struct rig *r, uint32_t voters)
{
	return rig_leader(r) != RAFT_NODE_NONE && conf(r)->voters == voters &&
	       conf(r)->voters_old == 0;
}

/* Whoever only learns decides nothing: its death, and one more, leave a majority of three. */
static void learners_do_not_vote(void **state)
{
	struct rig *r = rig_served(3, 0);
	struct membership_command c = rig_add_command(3, WANT_DATA);

	(void)state;
	c.member_flags = MEMBER_LEARNER;
	rig_new_disk(r, 3);
	rig_start(r, 3);
	assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
	rig_run(r, 2 * SECOND);
	assert_int_equal(rig_newest(r)->shadows, 8);
	assert_int_equal(conf(r)->voters, 7);
	assert_int_equal(conf(r)->learners, 8);
	rig_kill(r, 3);
	rig_kill(r, 2);
	assert_true(rig_until(r, rig_members, 3, SECOND));
	assert_true(rig_until(r, rig_leased, 3, SECOND));
	rig_start(r, 3);
	rig_start(r, 2);
	rig_run(r, 2 * SECOND);
	assert_int_equal(rig_newest(r)->members, 7);
	c = (struct membership_command) { .verb = VERB_PROMOTE, .node = 3 };
	assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
	assert_true(rig_until(r, rig_members, 15, SECOND));
	assert_true(rig_until(r, voters_are, 15, SECOND));
	rig_destroy(r);
}

/* The old witness votes until the new one does: with neither a death would stop everything. */
static void witness_stays_until_replaced(void **state)
{
	struct rig *r = rig_served(2, 1);
	struct membership_command c = rig_add_command(3, WANT_WITNESS);

	(void)state;
	c.replaces = 3;
	assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
	rig_run(r, SECOND); /* the new one was not started yet */
	assert_int_equal(conf(r)->voters, 7);
	assert_int_equal(r->node[0].view.witnesses, 4);
	rig_kill(r, 1);
	assert_true(rig_until(r, rig_members, 1, SECOND));
	rig_start(r, 1);
	assert_true(rig_until(r, rig_members, 3, 3 * SECOND));
	rig_new_disk(r, 3);
	rig_start(r, 3);
	assert_true(rig_until(r, voters_are, 0xb, 3 * SECOND));
	assert_int_equal(conf(r)->witnesses, 8);
	rig_run(r, SECOND);
	assert_int_equal(rig_newest(r)->node[2].want, WANT_NONE);
	assert_int_equal(r->node[0].view.witnesses, 8);
	rig_destroy(r);
}

/* A dead one, too. */
static void dead_witness_is_replaced(void **state)
{
	struct rig *r = rig_served(2, 1);
	struct membership_command c = rig_add_command(3, WANT_WITNESS);

	(void)state;
	rig_kill(r, 2);
	rig_new_disk(r, 3);
	rig_start(r, 3);
	c.replaces = 3;
	assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
	assert_true(rig_until(r, voters_are, 0xb, 3 * SECOND));
	rig_kill(r, 1);
	assert_true(rig_until(r, rig_members, 1, SECOND));
	rig_destroy(r);
}

/* M-MIN-SIZE: founded with five, shrunk to three: one death more must not stop updates. */
static void copies_follow_the_size(void **state)
{
	struct rig *r = rig_prepare(5, 0, ENGINE_HERMES);
	struct membership_command c = { .verb = VERB_REMOVE };

	(void)state;
	r->first.copies_min = membership_copies(5);
	rig_found(r);
	assert_true(rig_until(r, rig_members, 31, 2 * SECOND));
	for (uint8_t n = 4; n > 2; n--) {
		c.node = n;
		assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
		assert_true(rig_until(r, voters_are, (1u << n) - 1, 3 * SECOND));
	}
	assert_int_equal(rig_newest(r)->copies_min, 2);
	rig_kill(r, 2);
	assert_true(rig_until(r, rig_members, 3, SECOND));
	assert_false(r->node[0].view.read_only);
	/* What an operator asked for stays. */
	rig_start(r, 2);
	assert_true(rig_until(r, rig_members, 7, 3 * SECOND));
	c = (struct membership_command) { .verb = VERB_COPIES, .value = 3 };
	assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
	assert_int_equal(rig_command(r, 0, rig_add_command(3, WANT_WITNESS)), COMMAND_DONE);
	assert_int_equal(rig_newest(r)->copies_min, 3);
	rig_destroy(r);
}

static bool copies_are(struct rig *r, uint32_t copies)
{
	return rig_newest(r)->copies_min == copies;
}

static void shrink_to_one(struct rig *r)
{
	struct membership_command c = { .verb = VERB_REMOVE };

	for (uint8_t n = 2; n > 0; n--) {
		c.node = n;
		assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
		assert_true(rig_until(r, voters_are, (1u << n) - 1, 3 * SECOND));
		rig_run(r, SECOND);
		rig_kill(r, n);
	}
}

static void grow_to_three(struct rig *r)
{
	for (uint8_t n = 1; n < 3; n++) {
		rig_new_disk(r, n);
		rig_start(r, n);
		assert_int_equal(rig_command(r, 0, rig_add_command(n, WANT_DATA)), COMMAND_DONE);
		assert_true(rig_until(r, voters_are, (2u << n) - 1, 3 * SECOND));
	}
	rig_run(r, SECOND);
}

/*
 * M-MIN-SIZE: three, one, three: no removal has to be forced, since updates go on; and in the end
 * the cluster is as safe as before. What an operator chose stays, also if it is as usual meanwhile.
 */
static void copies_come_back(void **state)
{
	struct membership_command one = { .verb = VERB_COPIES, .value = 1 };

	(void)state;
	for (uint8_t engine = ENGINE_HERMES; engine <= ENGINE_RAFT; engine++) {
		struct rig *r = rig_create(3, 0, (enum membership_engine)engine);

		assert_true(rig_until(r, rig_members, 7, 2 * SECOND));
		for (uint8_t chosen = 0; chosen < 2; chosen++) {
			if (chosen)
				assert_int_equal(rig_command(r, 0, one), COMMAND_DONE);
			shrink_to_one(r);
			assert_int_equal(rig_newest(r)->copies_min, 1);
			grow_to_three(r);
			assert_int_equal(rig_newest(r)->copies_min, chosen ? 1 : 2);
		}
		rig_destroy(r);
	}
}

/* M-MIN-SIZE: two of three are dead, and updates stop: one that is added is enough for them. */
static void newcomers_ask_for_nobody(void **state)
{
	struct rig *r = rig_served(3, 2);

	(void)state;
	rig_kill(r, 1);
	rig_kill(r, 2);
	assert_true(rig_until(r, rig_members, 1, 2 * SECOND));
	assert_true(r->node[0].view.read_only);
	rig_new_disk(r, 5);
	rig_start(r, 5);
	assert_int_equal(rig_command(r, 0, rig_add_command(5, WANT_DATA)), COMMAND_DONE);
	assert_true(rig_until(r, rig_members, 0x21, 3 * SECOND));
	rig_run(r, SECOND);
	assert_false(r->node[0].view.read_only);
	assert_int_equal(rig_newest(r)->copies_min, 2);
	/* Node 2 still counts while it is down, so the cluster has four data nodes. */
	rig_start(r, 1);
	assert_true(rig_until(r, copies_are, 3, 3 * SECOND));
	rig_destroy(r);
}

/* Two nodes give their witness back while one is drained: both are asked for when it is back. */
static void witness_goes(void **state)
{
	struct rig *r = rig_served(2, 1);
	struct membership_command c = { .verb = VERB_DRAIN, .node = 1 };

	(void)state;
	assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
	assert_true(rig_until(r, rig_members, 1, 2 * SECOND));
	rig_run(r, SECOND);
	c = (struct membership_command) { .verb = VERB_REMOVE, .node = 2 };
	assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
	assert_true(rig_until(r, voters_are, 3, 3 * SECOND));
	assert_false(r->node[0].view.read_only);
	c = (struct membership_command) { .verb = VERB_UNDRAIN, .node = 1 };
	assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
	assert_true(rig_until(r, copies_are, 2, 3 * SECOND));
	assert_int_equal(rig_newest(r)->members, 3);
	rig_destroy(r);
}

/* Only an operator lets two data nodes continue with one copy. */
static void witness_keeps_two_copies(void **state)
{
	const struct membership_command one = { .verb = VERB_COPIES, .value = 1 };
	struct rig *r = rig_prepare(2, 0, ENGINE_HERMES);

	(void)state;
	r->first.copies_min = membership_copies(2);
	rig_found(r);
	assert_true(rig_until(r, rig_members, 3, 2 * SECOND));
	rig_new_disk(r, 2);
	rig_start(r, 2);
	assert_int_equal(rig_command(r, 0, rig_add_command(2, WANT_WITNESS)), COMMAND_DONE);
	assert_true(rig_until(r, voters_are, 7, 3 * SECOND));
	rig_kill(r, 0);
	assert_true(rig_until(r, rig_members, 2, 2 * SECOND));
	rig_run(r, SECOND);
	assert_true(r->node[1].view.read_only);
	assert_int_equal(rig_command(r, 1, one), COMMAND_DONE);
	rig_run(r, SECOND);
	assert_false(r->node[1].view.read_only);
	rig_destroy(r);
}

static void add_node(struct rig *r, uint8_t node, uint8_t want, uint8_t replaces, uint32_t voters)
{
	struct membership_command add = rig_add_command(node, want);

	add.replaces = replaces;
	rig_new_disk(r, node);
	rig_start(r, node);
	assert_int_equal(rig_command(r, 0, add), COMMAND_DONE);
	assert_true(rig_until(r, voters_are, voters, 3 * SECOND));
	rig_run(r, SECOND);
}

/*
 * Release 0.7.0 stored one copy for two data nodes and a witness. That value survives replacements,
 * but unlike an operator's choice it follows the next change of size, and does not come back.
 */
static void former_default_lasts_until_the_size_changes(void **state)
{
	const struct membership_command remove = { .verb = VERB_REMOVE, .node = 5 };

	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		struct rig *r = rig_prepare(2, 1, i & 1 ? ENGINE_RAFT : ENGINE_HERMES);
		bool is_chosen = i & 2;

		r->first.copies_min = 1;
		if (is_chosen)
			membership_set_copies(&r->first, 1);
		rig_found(r);
		assert_true(rig_until(r, rig_members, 3, 2 * SECOND));
		add_node(r, 3, WANT_DATA, 1 + 1, 0x0d);
		add_node(r, 4, WANT_WITNESS, 2 + 1, 0x19);
		assert_int_equal(rig_newest(r)->copies_min, 1);
		add_node(r, 5, WANT_DATA, 0, 0x39);
		assert_int_equal(rig_newest(r)->copies_min, is_chosen ? 1 : 2);
		assert_int_equal(rig_command(r, 0, remove), COMMAND_DONE);
		assert_true(rig_until(r, voters_are, 0x19, 3 * SECOND));
		assert_int_equal(rig_newest(r)->copies_min, is_chosen ? 1 : 2);
		rig_destroy(r);
	}
}

static bool added(struct rig *r, uint32_t node)
{
	return rig_newest(r)->node[node].want == WANT_DATA;
}

/*
 * The leader dies between agreeing on a command and saying so: the next one, which is asked the
 * same, does not do it twice, nor refuse it because it is done.
 */
static void leader_dies_before_the_answer(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint8_t leader = rig_leader(r), asked = (uint8_t)((leader + 1) % 3);
	struct membership_command c = rig_add_command(4, WANT_DATA);

	(void)state;
	c.id = 77;
	rig_ask(r, asked, &c);
	assert_true(rig_until(r, added, 4, SECOND));
	assert_int_equal(r->node[asked].result_id, 0);
	r->packets = 0; /* its answer among them */
	rig_kill(r, leader);
	rig_run(r, SECOND);
	assert_int_equal(r->node[asked].result_id, 77);
	assert_int_equal(r->node[asked].result_code, COMMAND_DONE);
	rig_destroy(r);
}

/* It was carried out, and a later one after it; asked again, it must not undo that. */
static void later_commands_stay(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint8_t leader = rig_leader(r), x = (uint8_t)((leader + 1) % 3);
	struct membership_command c = { .verb = VERB_COPIES, .value = 1, .id = 77 };

	(void)state;
	r->cut[leader][x] = true; /* x is not told */
	rig_ask(r, x, &c);
	assert_true(rig_until(r, copies_are, 1, SECOND));
	c.value = 2;
	assert_int_equal(rig_command(r, (uint8_t)((leader + 2) % 3), c), COMMAND_DONE);
	rig_kill(r, leader);
	r->cut[leader][x] = false;
	rig_start(r, leader);
	rig_run(r, 2 * SECOND);
	assert_int_equal(r->node[x].result_id, 77);
	assert_int_equal(r->node[x].result_code, COMMAND_UNKNOWN);
	assert_int_equal(rig_newest(r)->copies_min, 2);
	rig_destroy(r);
}

static void deliver_again(struct rig *r, struct rig_packet packet)
{
	packet.to = rig_leader(r);
	packet.to_ip = r->node[packet.to].ip;
	rig_inject(r, packet);
	rig_run(r, SECOND / 10);
}

static void delayed_duplicate_does_not_repeat_a_command(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint8_t leader = rig_leader(r), sender = (uint8_t)((leader + 1) % 3);
	struct membership_command c = { .verb = VERB_COPIES, .value = 1 };
	struct membership_command transfer = { .verb = VERB_TRANSFER,
					       .node = (uint8_t)((leader + 2) % 3) };
	struct rig_packet packet;

	(void)state;
	assert_int_equal(rig_command(r, sender, c), COMMAND_DONE);
	packet = rig_last_packet(r, sender, MEMBERSHIP_COMMAND);
	c.value = 2;
	for (uint32_t i = 0; i < MEMBERSHIP_COMMANDS; i++) /* evicts it from the leader's table */
		assert_int_equal(rig_command(r, sender, c), COMMAND_DONE);
	deliver_again(r, packet);
	assert_int_equal(rig_newest(r)->copies_min, 2);

	assert_int_equal(rig_command(r, leader, transfer), COMMAND_DONE);
	rig_run(r, SECOND / 10);
	assert_int_equal(rig_leader(r), transfer.node);
	deliver_again(r, packet);
	assert_int_equal(rig_newest(r)->copies_min, 2);
	rig_destroy(r);
}

static void delayed_retransmission_does_not_run_a_refused_command(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint8_t leader = rig_leader(r), sender = (uint8_t)((leader + 1) % 3);
	uint8_t third = (uint8_t)((leader + 2) % 3);
	struct membership_command c = { .verb = VERB_COPIES, .value = 3 };
	struct rig_packet packet;

	(void)state;
	rig_kill(r, third);
	rig_run(r, SECOND);
	assert_int_equal(rig_command(r, sender, c), COMMAND_TOO_FEW);
	packet = rig_last_packet(r, sender, MEMBERSHIP_COMMAND);
	store_u64(packet.data + 32, load_u64(packet.data + 32) + 1); /* the next transmission */
	for (uint32_t i = 0; i < MEMBERSHIP_COMMANDS; i++)
		assert_int_equal(rig_command(r, leader, c), COMMAND_TOO_FEW);
	rig_start(r, third);
	assert_true(rig_until(r, rig_members, 7, 4 * SECOND));
	deliver_again(r, packet);
	assert_int_equal(rig_newest(r)->copies_min, 2);
	rig_destroy(r);
}

static void refusal_of_a_former_leader_is_ignored(void **state)
{
	struct rig *r = rig_served(3, 0);
	uint8_t leader = rig_leader(r), sender = (uint8_t)((leader + 1) % 3);
	struct membership_command c = { .verb = VERB_COPIES, .id = 77 };
	struct membership_command transfer = { .verb = VERB_TRANSFER,
					       .node = (uint8_t)((leader + 2) % 3) };
	struct rig_packet refusal;

	(void)state;
	assert_int_equal(rig_command(r, sender, c), COMMAND_BAD);
	refusal = rig_last_packet(r, leader, MEMBERSHIP_RESULT);
	store_u64(refusal.data + RAFT_HEAD_BYTES, c.id);
	assert_int_equal(rig_command(r, leader, transfer), COMMAND_DONE);
	rig_run(r, SECOND / 10);
	c.value = 1;
	rig_ask(r, sender, &c);
	rig_inject(r, refusal);
	rig_run(r, SECOND / 10);
	assert_int_equal(r->node[sender].result_id, c.id);
	assert_int_equal(r->node[sender].result_code, COMMAND_DONE);
	rig_destroy(r);
}

/*
 * Two were to replace one node; it went when the first came, and its number was given to another:
 * that one is nobody's to replace when the second comes at last.
 */
static void heirs_take_no_stranger(enum membership_want want)
{
	struct rig *r = want == WANT_WITNESS ? rig_served(2, 1) : rig_served(3, 0);
	struct membership_command c = rig_add_command(3, want), d = rig_add_command(4, want);

	c.replaces = d.replaces = 3;
	assert_int_equal(rig_command(r, 0, c), COMMAND_DONE); /* not started yet */
	assert_int_equal(rig_command(r, 0, d), COMMAND_DONE);
	rig_new_disk(r, 4);
	rig_start(r, 4);
	assert_true(rig_until(r, voters_are, 0x13, 3 * SECOND));
	rig_run(r, SECOND);
	assert_int_equal(rig_newest(r)->node[2].want, WANT_NONE);
	rig_kill(r, 2);
	rig_new_disk(r, 2);
	rig_start(r, 2);
	assert_int_equal(rig_command(r, 0, rig_add_command(2, want)), COMMAND_DONE);
	assert_true(rig_until(r, voters_are, 0x17, 3 * SECOND));
	rig_new_disk(r, 3);
	rig_start(r, 3);
	rig_run(r, 3 * SECOND);
	assert_int_equal(rig_newest(r)->node[2].want, want);
	assert_int_equal(conf(r)->voters, 0x1f);
	rig_destroy(r);
}

static void numbers_are_not_inherited(void **state)
{
	(void)state;
	heirs_take_no_stranger(WANT_DATA);
	heirs_take_no_stranger(WANT_WITNESS);
}

/* Who is drained gives its lease up: nobody waits for the 60 ms that it might have lasted. */
static void drains_wait_for_no_lease(void **state)
{
	(void)state;
	for (uint8_t node = 0; node < 3; node++) {
		struct rig *r = rig_served(3, 0);
		struct membership_command c = { .verb = VERB_DRAIN, .node = node };
		uint64_t from_ns;

		rig_run(r, SECOND);
		from_ns = r->now_ns;
		assert_int_equal(rig_command(r, (uint8_t)((node + 1) % 3), c), COMMAND_DONE);
		assert_true(rig_until(r, rig_members, 7u & ~(1u << node), SECOND));
		assert_true(r->now_ns - from_ns < 20 * RIG_MS);
		rig_destroy(r);
	}
}

/* The raft engine spreads the leaders of its shards over those that stay. */
static void who_left_leads_nothing(void **state)
{
	struct rig *r = rig_create(4, 0, ENGINE_RAFT);
	struct membership_command c = { .verb = VERB_REMOVE, .node = 0 };

	(void)state;
	assert_true(rig_until(r, rig_members, 15, 2 * SECOND));
	assert_int_equal(r->node[1].view.homes, 15);
	assert_int_equal(rig_command(r, 1, c), COMMAND_DONE);
	assert_true(rig_until(r, rig_members, 14, 2 * SECOND));
	rig_run(r, SECOND);
	assert_int_equal(r->node[1].view.homes, 14);
	rig_destroy(r);
}

/*
 * The second owner of a number began above the first one. Then it goes, and no leader has heard it:
 * what it did counts from there, too. The third one would be taken for it, and not be listened to.
 */
static void unheard_owner_counts(void **state)
{
	struct rig *r = rig_served(4, 0);
	struct membership_command c = { .verb = VERB_REMOVE, .node = 3 };
	uint32_t last;

	(void)state;
	assert_int_equal(rig_command(r, 1, c), COMMAND_DONE);
	rig_run(r, SECOND);
	rig_kill(r, 3);
	rig_new_disk(r, 3);
	rig_start(r, 3);
	assert_int_equal(rig_command(r, 1, rig_add_command(3, WANT_WITNESS)), COMMAND_DONE);
	assert_true(rig_until(r, voters_are, 0xf, 3 * SECOND));
	rig_isolate(r, 3, true);
	for (uint8_t n = 0; n < 3; n++) {
		rig_kill(r, n);
		rig_start(r, n);
		assert_true(rig_until(r, rig_members, 7, 3 * SECOND));
		rig_kill(r, 3);
		rig_start(r, 3);
	}
	assert_int_equal(rig_command(r, 1, c), COMMAND_DONE);
	rig_run(r, SECOND);
	assert_int_equal(rig_newest(r)->node[3].want, WANT_NONE);
	last = r->node[3].incarnation;
	rig_kill(r, 3);
	rig_new_disk(r, 3);
	rig_start(r, 3);
	rig_isolate(r, 3, false);
	assert_int_equal(rig_command(r, 1, rig_add_command(3, WANT_DATA)), COMMAND_DONE);
	assert_true(rig_until(r, rig_members, 0xf, 3 * SECOND));
	assert_true(r->node[3].incarnation > last);
	rig_destroy(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(learners_do_not_vote),
		cmocka_unit_test(witness_stays_until_replaced),
		cmocka_unit_test(dead_witness_is_replaced),
		cmocka_unit_test(copies_follow_the_size),
		cmocka_unit_test(copies_come_back),
		cmocka_unit_test(newcomers_ask_for_nobody),
		cmocka_unit_test(witness_goes),
		cmocka_unit_test(witness_keeps_two_copies),
		cmocka_unit_test(former_default_lasts_until_the_size_changes),
		cmocka_unit_test(leader_dies_before_the_answer),
		cmocka_unit_test(later_commands_stay),
		cmocka_unit_test(delayed_duplicate_does_not_repeat_a_command),
		cmocka_unit_test(delayed_retransmission_does_not_run_a_refused_command),
		cmocka_unit_test(refusal_of_a_former_leader_is_ignored),
		cmocka_unit_test(numbers_are_not_inherited),
		cmocka_unit_test(unheard_owner_counts),
		cmocka_unit_test(drains_wait_for_no_lease),
		cmocka_unit_test(who_left_leads_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
