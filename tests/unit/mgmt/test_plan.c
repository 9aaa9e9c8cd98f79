/* SPDX-License-Identifier: Apache-2.0 */
/* test_plan.c: which of the nodes that are left has most of each shard, and who cannot go on. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mgmt/cairnutil/salvage/plan.h"

#define SHARDS 3u

static struct report reports[3];
static struct plan plan;
static uint32_t at;

/* reset: three nodes that know the same. */
static void reset(uint8_t engine)
{
	for (uint8_t i = 0; i < 3; i++) {
		reports[i] = (struct report) { .cluster = 7,
					       .disk_id = 100 + i,
					       .generation = 5,
					       .incarnation = 4,
					       .shard_count = SHARDS,
					       .node = i,
					       .engine = engine,
					       .agreed = true,
					       .state_term = 2,
					       .state_index = 9,
					       .view_last = 9,
					       .view_term = 2 };
		reports[i].state.members = 0x1f;
		for (uint16_t s = 0; s < SHARDS; s++)
			reports[i].shard[s] = (struct report_shard) {
				.seen = true, .term = 3, .log_term = 3, .last = 50
			};
	}
}

static enum plan_verdict make(void)
{
	return plan_make(reports, 3, &plan, &at);
}

/* A day away shows in the logs of shards, not in the epoch: term first, then index. */
static void newest(void **state)
{
	uint64_t cluster;

	(void)state;
	reset(ENGINE_RAFT);
	reports[1].shard[0].last = 51;
	reports[2].shard[1].log_term = 4;
	reports[2].shard[1].last = 20;
	reports[0].shard[2].term = 9; /* it stood for election, in vain */
	assert_int_equal(make(), PLAN_MADE);
	assert_int_equal(plan.newest[0], 1);
	assert_int_equal(plan.newest[1], 2);
	assert_int_equal(plan.newest[2], 0);
	assert_int_equal(plan.term[2], 9);
	assert_int_equal(plan.nodes, 7);
	cluster = plan.cluster;
	/* Each node may name the reports in another order. */
	struct report first = reports[0];
	reports[0] = reports[2];
	reports[2] = first;
	assert_int_equal(make(), PLAN_MADE);
	assert_true(plan.cluster == cluster && plan.newest[2] == 0);
	reports[1].generation++; /* it was started since */
	assert_int_equal(make(), PLAN_MADE);
	assert_true(plan.cluster != cluster);
}

/* Who has copied a shard in part has none of it, however far it says to be. */
static void partly(void **state)
{
	(void)state;
	reset(ENGINE_RAFT);
	reports[0].shard[1].last = 99;
	reports[0].shard[1].copying = true;
	reports[1].shard[1].seen = false;
	assert_int_equal(make(), PLAN_MADE);
	assert_int_equal(plan.newest[1], 2);
	reports[2].shard[1].copying = true;
	assert_int_equal(make(), PLAN_PARTIAL_SHARD);
	assert_int_equal(at, 1);
}

static void state_of_the_newest(void **state)
{
	(void)state;
	reset(ENGINE_HERMES);
	reports[1].state_index = 12;
	reports[1].view_last = 13;
	reports[1].state.members = 0x1a;
	reports[2].view_term = 5;
	reports[0].incarnation = 6;
	assert_int_equal(make(), PLAN_MADE);
	assert_int_equal(plan.state.members, 0x1a);
	assert_int_equal(plan.state.node[0].incarnation, 6);
	assert_int_equal(plan.view_last, 13);
	assert_int_equal(plan.view_term, 5);
	reports[1].state.members = 0x18;
	assert_int_equal(make(), PLAN_OUTDATED);
}

/* Two logs were damaged, or older copies put back: who lacks something is no member to be asked. */
static void forgetful(void **state)
{
	(void)state;
	reset(ENGINE_HERMES);
	reports[1].forgot = reports[2].forgot = true;
	assert_int_equal(make(), PLAN_MADE);
	assert_int_equal(plan.nodes, 7);
	assert_int_equal(plan.state.members & plan.nodes, 1);
	reports[0].forgot = true;
	assert_int_equal(make(), PLAN_OUTDATED);
}

static void unfit(void **state)
{
	(void)state;
	for (uint32_t what = 0; what < 9; what++) {
		static const enum plan_verdict verdicts[] = {
			PLAN_FOREIGN, PLAN_FOREIGN,	PLAN_FOREIGN, PLAN_FOREIGN, PLAN_WITNESS,
			PLAN_DAMAGED, PLAN_IN_PROGRESS, PLAN_EMPTY,   PLAN_DAMAGED
		};
		struct report *r = &reports[2];

		reset(ENGINE_RAFT);
		r->cluster += what == 0;
		r->engine = what == 1 ? ENGINE_HERMES : r->engine;
		r->shard_count = what == 2 ? SHARDS + 1 : SHARDS;
		r->node = what == 3 ? 1 : 2;
		r->witness = what == 4;
		r->damaged = what == 5;
		r->begun = what == 6;
		r->joining = what == 7;
		r->agreed = what != 7;
		if (what == 8) /* no superblock can be read */
			*r = (struct report) { .damaged = true };
		assert_int_equal(make(), verdicts[what]);
		assert_int_equal(at, 2);
	}
}

/*
 * One was recovered, and the other was started before its turn came, so it needs new reports.
 * "Leave it out" was the advice, and what only it had was gone.
 */
static void only_one_recovered(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 3; i++) {
		reset(ENGINE_RAFT);
		reports[i].before = reports[i].cluster++;
		assert_int_equal(make(), PLAN_HALF_RECOVERED);
		assert_int_equal(at, i == 0 ? 1 : i);
	}
	for (uint32_t i = 0; i < 3; i++)
		reports[i].cluster = 8, reports[i].before = 7;
	assert_int_equal(make(), PLAN_MADE);
}

static void name_disks(struct membership_state *state)
{
	for (uint8_t i = 0; i < 3; i++)
		state->node[i] = (struct membership_node) { .want = WANT_DATA,
							    .disk_id = superblock_disk(100 + i),
							    .incarnation = 4 };
}

/*
 * Disks that were formatted as if there had been no cluster have nothing of it, whatever they have
 * agreed on by themselves. They once counted as members that have all: "start these, they are a
 * majority", and empty ones went on beside the last good one.
 */
static void new_disks(void **state)
{
	(void)state;
	for (uint32_t engine = ENGINE_HERMES; engine <= ENGINE_RAFT; engine++) {
		reset((uint8_t)engine);
		for (uint32_t i = 0; i < 3; i++)
			name_disks(&reports[i].state);
		assert_int_equal(make(), PLAN_MADE);
		reports[1].disk_id = 55;
		reports[1].agreed = false;
		assert_int_equal(make(), PLAN_EMPTY);
		assert_int_equal(at, 1);
		reports[1].agreed = true; /* on how to found a cluster, no more */
		reports[1].state = (struct membership_state) { .revision = 1, .epoch = 1 };
		assert_int_equal(make(), PLAN_EMPTY);
		/* They have founded one, with elections enough to look newer. */
		name_disks(&reports[1].state);
		reports[1].state.node[1].disk_id = superblock_disk(55);
		reports[1].state.members = 6;
		reports[1].state_term = 99;
		assert_int_equal(make(), PLAN_SPLIT_BRAIN);
		assert_int_equal(at, 1);
	}
}

/* A disk that an operator has replaced turns up again: its number is not its own any more. */
static void old_disk(void **state)
{
	(void)state;
	reset(ENGINE_HERMES);
	for (uint32_t i = 0; i < 3; i++)
		name_disks(&reports[i].state);
	reports[0].state_index++;
	reports[0].state.node[2].disk_id = 0;
	reports[0].state.node[2].floor = 4;
	assert_int_equal(make(), PLAN_REPLACED);
	assert_int_equal(at, 2);
	reports[0].state.node[2].disk_id = superblock_disk(55);
	assert_int_equal(make(), PLAN_REPLACED);
	reports[2].disk_id = 55;
	reports[2].state = reports[0].state;
	assert_int_equal(make(), PLAN_MADE);
}

/* Who votes says the log: not learners, nor those that first have to earn their vote. */
static void majority(void **state)
{
	(void)state;
	reset(ENGINE_HERMES);
	for (uint32_t i = 0; i < 3; i++) {
		name_disks(&reports[i].state);
		reports[i].state.node[4].want = WANT_DATA;
	}
	assert_int_equal(make(), PLAN_MADE);
	assert_true(plan_is_majority(&plan));
	reports[0].conf = (struct raft_conf) { .voters = 0x19, .learners = 6 };
	assert_int_equal(make(), PLAN_MADE);
	assert_false(plan_is_majority(&plan));
	reports[0].conf = (struct raft_conf) { .voters = 3, .voters_old = 0x19 };
	assert_int_equal(make(), PLAN_MADE);
	assert_false(plan_is_majority(&plan));
	reports[0].conf = (struct raft_conf) { .voters = 7 };
	reports[1].forgot = true;
	assert_int_equal(make(), PLAN_MADE);
	assert_true(plan_is_majority(&plan));
	reports[2].forgot = true;
	assert_int_equal(make(), PLAN_MADE);
	assert_false(plan_is_majority(&plan));
}

/* A majority of the view service serves nothing unless every shard has a quorum too. */
static void majority_in_every_shard(void **state)
{
	(void)state;
	reset(ENGINE_RAFT);
	reports[0].conf.voters = 0x1f;
	reports[0].shard[1].conf.voters = 0x1f;
	assert_int_equal(make(), PLAN_MADE);
	assert_true(plan_is_majority(&plan));
	reports[2].shard[1].version =
		reports[0].shard[1].last + 1; /* from an unfinished snapshot */
	assert_int_equal(make(), PLAN_MADE);
	assert_false(plan_is_majority(&plan));
	reports[1].shard[1].last++;
	reports[1].shard[1].conf.voters = 0x1b; /* node 2 was drained */
	assert_int_equal(make(), PLAN_MADE);
	assert_false(plan_is_majority(&plan));
}

/* A node that was excluded only from a read-only view holds every write. */
static void standby_is_up_to_date(void **state)
{
	struct membership_state *view = &reports[0].state;

	(void)state;
	reset(ENGINE_HERMES);
	view->members = 0x10;
	view->copies_min = 2;
	view->epoch = 9;
	view->node[1].incarnation = 4;
	assert_int_equal(make(), PLAN_OUTDATED);
	view->node[1].since = view->epoch;
	assert_int_equal(make(), PLAN_MADE);
	assert_int_equal(plan.state.members & plan.nodes, 2);
}

/* A sealed log may be committed, so it outranks entries of every earlier term. */
static void sealed_log(void **state)
{
	(void)state;
	reset(ENGINE_RAFT);
	reports[1].shard[0].log_term = 4;
	reports[1].shard[1].log_term = 5;
	reports[2].shard[0].sealed_term = reports[2].shard[1].sealed_term = 5;
	assert_int_equal(make(), PLAN_MADE);
	assert_int_equal(plan.newest[0], 2);
	assert_int_equal(plan.newest[1], 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(newest),
		cmocka_unit_test(partly),
		cmocka_unit_test(state_of_the_newest),
		cmocka_unit_test(forgetful),
		cmocka_unit_test(unfit),
		cmocka_unit_test(only_one_recovered),
		cmocka_unit_test(new_disks),
		cmocka_unit_test(old_disk),
		cmocka_unit_test(majority),
		cmocka_unit_test(sealed_log),
		cmocka_unit_test(standby_is_up_to_date),
		cmocka_unit_test(majority_in_every_shard),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
