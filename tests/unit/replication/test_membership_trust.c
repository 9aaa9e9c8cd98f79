/* SPDX-License-Identifier: Apache-2.0 */
/* The view service after a power failure: suspect disks and the read-only restart view. */
#include "replication/membership/evidence.h"
#include "replication/membership/membership_priv.h"
#include "replication/membership/trust.h"
#include "tests/unit/replication/membership_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define RECOVER	     (100 * RIG_MS)
#define SUSPECT_WAIT (1000 * RIG_MS)
#define SOON	     (500 * RIG_MS)

static const struct membership_command resume = { .verb = VERB_RESUME };

static bool is_writable(struct rig *r, uint32_t members)
{
	return rig_members(r, members) && rig_leased(r, members) &&
	       !membership_is_read_only(rig_newest(r));
}

static struct rig *found(struct rig *r, uint32_t data_nodes, bool lossy)
{
	r->lives = true;
	r->config.recover_ns = RECOVER;
	r->config.suspect_wait_ns = SUSPECT_WAIT;
	r->config.lossy_disk = lossy;
	rig_found(r);
	assert_true(rig_until(r, r->first.engine == ENGINE_RAFT ? rig_members : is_writable,
			      (1u << data_nodes) - 1, SOON));
	return r;
}

static struct rig *create(uint32_t nodes, bool lossy)
{
	return found(rig_prepare(nodes, 0, ENGINE_HERMES), nodes, lossy);
}

static void kill_all(struct rig *r)
{
	for (uint8_t n = 0; n < RIG_NODES; n++)
		if (r->node[n].up)
			rig_kill(r, n);
}

static void boot(struct rig *r, uint8_t nodes)
{
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		if (!(nodes & 1u << n))
			continue;
		r->node[n].life = 0;
		r->config.suspect = true;
		rig_start(r, n);
		r->config.suspect = false;
	}
}

static void process_restart_waits_only_for_recover_ns(void **state)
{
	struct rig *r = create(3, true);

	(void)state;
	kill_all(r);
	rig_start(r, 0);
	rig_start(r, 2);
	assert_true(rig_until(r, is_writable, 5, SOON));
	rig_destroy(r);
}

static void clean_stop_is_trusted_only_with_the_whole_log(void **state)
{
	(void)state;
	for (uint32_t lost = 0; lost < 2; lost++) {
		struct rig *r = create(3, true);

		kill_all(r);
		rig_start(r, 0);
		r->config.clean_mark = r->node[2].records + lost;
		boot(r, 4);
		assert_int_equal(rig_until(r, is_writable, 5, SOON), !lost);
		rig_destroy(r);
	}
}

static bool is_known(struct rig *r, uint32_t node)
{
	return r->node[node].up && membership_self(r->node[node].service) == LIFE_KNOWN;
}

/* Each start writes to the log, which must not hide that the log has lost its last records. */
static void restarts_during_the_wait_keep_the_evidence(void **state)
{
	(void)state;
	for (uint32_t loses = 0; loses < 2; loses++) {
		struct rig *r = create(3, false);
		uint32_t length;

		rig_kill(r, 2);
		assert_true(rig_until(r, is_writable, 3, SOON));
		rig_run(r, SOON);
		length = r->node[0].records;
		assert_int_equal(rig_command(r, 0, rig_add_command(3, WANT_DATA)), COMMAND_DONE);
		rig_run(r, SOON);
		kill_all(r);
		if (loses)
			r->node[0].records = length;
		boot(r, 5);
		for (uint32_t starts = 0; starts < 20; starts++) {
			assert_true(rig_until(r, is_known, 0, SOON));
			rig_run(r, 10 * RIG_MS);
			rig_kill(r, 0);
			boot(r, 1);
		}
		rig_run(r, SOON);
		assert_int_equal(rig_command(r, 0, resume), COMMAND_DONE);
		assert_true(rig_until(r, is_writable, 5, SUSPECT_WAIT + 4 * SOON));
		boot(r, 2);
		rig_run(r, SOON);
		assert_int_equal(membership_evidence(r->node[0].service), loses ? 2 : 0);
		assert_false(r->node[0].forgot);
		rig_destroy(r);
	}
}

static void default_waits_once_and_then_resumes(void **state)
{
	struct rig *r = create(3, false);

	(void)state;
	kill_all(r);
	boot(r, 5);
	assert_false(rig_until(r, rig_led, 0, SUSPECT_WAIT));
	assert_int_equal(membership_awaited(r->node[0].service), 2);
	assert_true(rig_until(r, is_writable, 5, SOON));
	assert_int_equal(membership_awaited(r->node[0].service), 0);
	assert_int_not_equal(r->node[0].notes[NOTE_STOPPED_WAITING], 0);
	rig_destroy(r);
}

enum { HERMES = 1 << ENGINE_HERMES, RAFT = 1 << ENGINE_RAFT, BOTH = HERMES | RAFT };

/* Node sets are bitmaps, and witnesses follow the data nodes. Unnamed nodes keep running. */
struct outage {
	uint8_t data_nodes, witnesses, copies_min;
	uint8_t left;	 /* stopped cleanly some time before the power failure */
	uint8_t crashed; /* lost power */
	uint8_t late;	 /* of either set; these do not return with the others */
	uint8_t waiting; /* the engines that must not resume by themselves */
};

static const struct outage outages[] = {
	{ 1, 0, 1, .crashed = 0x01 },
	{ 2, 0, 2, .crashed = 0x03 },
	{ 3, 0, 2, .crashed = 0x07 },
	{ 3, 0, 2, .left = 0x04, .crashed = 0x01, .late = 0x04 },
	{ 3, 0, 2, .crashed = 0x05, .late = 0x04 },
	{ 3, 0, 2, .crashed = 0x07, .late = 0x02, .waiting = RAFT },
	{ 3, 0, 2, .left = 0x04, .crashed = 0x03, .late = 0x02, .waiting = BOTH },
	{ 3, 0, 2, .left = 0x04, .crashed = 0x03, .late = 0x04, .waiting = RAFT },
	{ 3, 0, 3, .crashed = 0x07, .late = 0x02 },
	{ 2, 1, 2, .crashed = 0x07, .late = 0x04 },
	{ 2, 1, 2, .crashed = 0x07, .late = 0x02, .waiting = BOTH },
	{ 2, 1, 2, .left = 0x04, .crashed = 0x01, .late = 0x04 },
	{ 2, 1, 2, .left = 0x02, .crashed = 0x01, .late = 0x02, .waiting = HERMES },
	{ 2, 1, 1, .left = 0x02, .crashed = 0x01, .late = 0x02 },
	{ 5, 0, 3, .crashed = 0x1f, .late = 0x10 },
	{ 5, 0, 3, .crashed = 0x1f, .late = 0x18, .waiting = RAFT },
	{ 5, 0, 3, .left = 0x18, .crashed = 0x01, .late = 0x18 },
	{ 5, 0, 3, .left = 0x18, .crashed = 0x07, .late = 0x0c, .waiting = RAFT },
	{ 5, 0, 3, .left = 0x18, .crashed = 0x07, .late = 0x06, .waiting = BOTH },
	{ 4, 1, 3, .crashed = 0x1f, .late = 0x18 },
};

static void kill_nodes(struct rig *r, uint8_t nodes)
{
	for (uint8_t n = 0; n < RIG_NODES; n++)
		if (membership_has(nodes, n))
			rig_kill(r, n);
}

static struct rig *suffer(const struct outage *o, enum membership_engine engine)
{
	struct rig *r = rig_prepare(o->data_nodes, o->witnesses, engine);

	membership_set_copies(&r->first, o->copies_min);
	found(r, o->data_nodes, false);
	rig_run(r, SOON);
	kill_nodes(r, o->left);
	rig_run(r, SOON);
	kill_nodes(r, o->crashed);
	rig_run(r, SOON);
	boot(r, o->crashed & (uint8_t)~o->late);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		if (membership_has(o->left & (uint8_t)~o->late, n))
			rig_start(r, n);
	return r;
}

static bool has_resumed(struct rig *r, uint32_t node)
{
	const struct membership_state *s = rig_newest(r);

	return membership_has(s->members, (uint8_t)node) && !membership_is_restart_view(s) &&
	       s->node[node].incarnation == r->node[node].incarnation;
}

/* Every running node must report the wait, because health may ask any of them. */
static void expect_unlimited_wait(struct rig *r, uint8_t late)
{
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		if (!r->node[n].up)
			continue;
		assert_true(membership_wait_is_unlimited(r->node[n].service));
		assert_int_equal(membership_awaited(r->node[n].service), late);
		assert_int_equal(r->node[n].notes[NOTE_STOPPED_WAITING], 0);
	}
}

static void try_outage(const struct outage *o, enum membership_engine engine, bool by_operator)
{
	struct rig *r = suffer(o, engine);
	bool waits = o->waiting >> engine & 1;

	if (rig_until(r, has_resumed, 0, 3 * SUSPECT_WAIT) == waits)
		fail_msg("outage %td with engine %d", o - outages, engine);
	if (waits) {
		expect_unlimited_wait(r, o->late);
		if (by_operator)
			assert_int_equal(rig_command(r, 0, resume), COMMAND_DONE);
		else
			boot(r, o->late);
		assert_true(rig_until(r, has_resumed, 0, SOON));
		assert_int_equal(trust_is_overridden(r->node[0].service, 0), by_operator);
	}
	rig_destroy(r);
}

static void timer_gives_up_no_second_copy(void **state)
{
	(void)state;
	for (const struct outage *o = outages; o < outages + ARRAY_LEN(outages); o++) {
		for (enum membership_engine e = ENGINE_HERMES; e <= ENGINE_RAFT; e++) {
			try_outage(o, e, false);
			if (o->waiting >> e & 1)
				try_outage(o, e, true);
		}
	}
}

/* Node 1 has kept running, but behind a partition: it lacks an entry that node 0 saw committed. */
static void lagging_raft_voter_is_no_second_copy(void **state)
{
	const struct outage o = { 3, 0, 2, .crashed = 0x05, .late = 0x04 };
	struct rig *r = suffer(&o, ENGINE_RAFT);

	(void)state;
	r->node[0].service->evidence.known.committed = 1;
	assert_false(rig_until(r, has_resumed, 0, 3 * SUSPECT_WAIT));
	expect_unlimited_wait(r, o.late);
	rig_destroy(r);
}

/* Node 0 has lost the view without node 2, but node 2 logged that view before it stopped. */
static void trusted_node_reports_the_missing_copy(void **state)
{
	const struct membership_command drain = { .verb = VERB_DRAIN, .node = 2 };
	struct rig *r = create(3, false);
	struct rig_copy copy = rig_copy(r, 0);

	(void)state;
	assert_int_equal(rig_command(r, 0, drain), COMMAND_DONE);
	assert_true(rig_until(r, is_writable, 3, SOON));
	rig_run(r, SOON);
	kill_all(r);
	r->node[0].records = copy.records;
	boot(r, 1);
	rig_start(r, 2);
	assert_false(rig_until(r, rig_led, 0, 3 * SUSPECT_WAIT));
	expect_unlimited_wait(r, 2);
	rig_destroy(r);
}

/* Both members return, but node 1 fails again before they have compared their disks. */
static void timer_trusts_no_unreconciled_member(void **state)
{
	struct rig *r = create(3, false);

	(void)state;
	rig_kill(r, 2);
	assert_true(rig_until(r, is_writable, 3, SOON));
	kill_all(r);
	r->node[0].unverified = r->node[1].unverified = true;
	boot(r, 7);
	rig_run(r, 2 * SUSPECT_WAIT);
	rig_kill(r, 1);
	assert_false(rig_until(r, rig_members, 1, 2 * SUSPECT_WAIT));
	assert_int_equal(membership_awaited(r->node[0].service), 2);
	assert_true(membership_wait_is_unlimited(r->node[2].service));
	rig_destroy(r);
}

static void lossy_waits_for_the_missing_node(void **state)
{
	struct rig *r = create(3, true);

	(void)state;
	kill_all(r);
	boot(r, 5);
	assert_false(rig_until(r, rig_led, 0, 3 * SUSPECT_WAIT));
	assert_int_equal(membership_awaited(r->node[2].service), 2);
	assert_int_equal(membership_suspects(r->node[2].service), 5);
	boot(r, 2);
	assert_true(rig_until(r, is_writable, 7, SOON));
	rig_run(r, RECOVER);
	assert_int_equal(membership_suspects(r->node[2].service), 0);
	rig_destroy(r);
}

static void resume_covers_only_the_running_processes(void **state)
{
	struct rig *r = create(3, true);

	(void)state;
	kill_all(r);
	boot(r, 1);
	rig_run(r, RECOVER);
	assert_int_equal(rig_command(r, 0, resume), COMMAND_QUORUM);
	boot(r, 4);
	rig_run(r, SOON);
	assert_int_equal(rig_command(r, 0, resume), COMMAND_DONE);
	assert_true(rig_until(r, is_writable, 5, SOON));
	rig_kill(r, 2);
	r->replay = true;
	boot(r, 4);
	rig_run(r, 2 * SUSPECT_WAIT);
	assert_int_equal(membership_suspects(r->node[2].service), 4);
	assert_int_equal(membership_awaited(r->node[0].service), 2);
	rig_destroy(r);
}

/* The voters are witnessed, but only nodes 0 and 1 were members. */
static void lone_suspect_member_does_not_resume(void **state)
{
	struct rig *r = create(5, true);

	(void)state;
	for (uint8_t n = 2; n < 5; n++) {
		struct membership_command drain = { .verb = VERB_DRAIN, .node = n };

		assert_int_equal(rig_command(r, 0, drain), COMMAND_DONE);
	}
	assert_true(rig_until(r, is_writable, 3, SOON));
	rig_kill(r, 0);
	rig_kill(r, 1);
	rig_run(r, RECOVER);
	boot(r, 1);
	rig_run(r, 3 * SUSPECT_WAIT);
	assert_int_not_equal(rig_newest(r)->node[0].incarnation, r->node[0].incarnation);
	assert_int_equal(membership_awaited(r->node[3].service), 2);
	boot(r, 2);
	assert_true(rig_until(r, is_writable, 3, SOON));
	rig_destroy(r);
}

/* Node 1 has lost the view that excluded node 0, which has kept running. */
static void suspect_voter_grants_no_lease(void **state)
{
	struct rig *r = create(3, true);
	struct rig_copy copy = rig_copy(r, 1);

	(void)state;
	rig_isolate(r, 0, true);
	assert_true(rig_until(r, is_writable, 6, SOON));
	rig_kill(r, 1);
	rig_kill(r, 2);
	rig_put_back(r, 1, copy, true);
	rig_isolate(r, 0, false);
	boot(r, 2);
	assert_false(rig_until(r, rig_leased, 1, SUSPECT_WAIT));
	rig_destroy(r);
}

/* As above, but node 1 knows that its disk is stale, so the rule needs no lossy_disks. */
static void stale_voter_grants_no_lease(void **state)
{
	struct rig *r = create(3, false);
	struct rig_copy copy = rig_copy(r, 1);

	(void)state;
	rig_isolate(r, 0, true);
	assert_true(rig_until(r, is_writable, 6, SOON));
	rig_kill(r, 1);
	rig_kill(r, 2);
	copy.forgot = true;
	rig_put_back(r, 1, copy, false);
	rig_isolate(r, 0, false);
	rig_start(r, 1);
	assert_false(rig_until(r, rig_leased, 1, 2 * SUSPECT_WAIT));
	assert_int_equal(membership_self(r->node[1].service), LIFE_KNOWN);
	rig_start(r, 2);
	assert_true(rig_until(r, is_writable, 7, SUSPECT_WAIT));
	rig_destroy(r);
}

/* Node 1 detects the copy of node 2, but has not seen the incarnation that the view names. */
static void stale_node_skips_unheard_incarnations(void **state)
{
	struct rig *r = create(3, false);
	struct rig_copy copy = rig_copy(r, 2);
	uint32_t used;

	(void)state;
	rig_kill(r, 2);
	assert_true(rig_until(r, is_writable, 3, SOON));
	rig_start(r, 2);
	assert_true(rig_until(r, is_writable, 7, SOON));
	rig_kill(r, 2);
	assert_true(rig_until(r, is_writable, 3, SOON));
	rig_isolate(r, 1, true);
	rig_start(r, 2);
	assert_true(rig_until(r, is_writable, 5, SUSPECT_WAIT));
	used = r->node[2].incarnation;
	rig_kill(r, 0);
	rig_kill(r, 2);
	rig_put_back(r, 2, copy, false);
	rig_isolate(r, 1, false);
	rig_start(r, 2);
	assert_true(rig_until(r, is_known, 2, SUSPECT_WAIT));
	assert_true(r->node[2].forgot);
	assert_true(r->node[2].incarnation > used);
	rig_start(r, 0);
	assert_true(rig_until(r, is_writable, 7, SUSPECT_WAIT));
	rig_destroy(r);
}

static void restart_view_keeps_absent_members_as_standbys(void **state)
{
	struct rig *r = create(3, false);

	(void)state;
	kill_all(r);
	r->node[0].unverified = r->node[2].unverified = true;
	rig_start(r, 0);
	rig_start(r, 2);
	assert_true(rig_until(r, rig_members, 5, SOON));
	assert_true(r->node[0].view.read_only);
	assert_int_equal(membership_standbys(rig_newest(r)), 2);
	rig_start(r, 1);
	assert_true(rig_until(r, rig_members, 7, SOON));
	assert_int_equal(r->node[1].notes[NOTE_SHADOW] + r->node[0].notes[NOTE_SHADOW] +
				 r->node[2].notes[NOTE_SHADOW],
			 0);
	r->node[0].unverified = r->node[2].unverified = false;
	assert_true(rig_until(r, is_writable, 7, SOON));
	rig_destroy(r);
}

/* Node 1 may be the only intact disk, so it stays until node 0 has reconciled with it. */
static void drain_waits_for_reconciliation(void **state)
{
	struct membership_command drain = { .verb = VERB_DRAIN, .node = 2, .flags = COMMAND_FORCE };
	struct rig *r = create(3, true);

	(void)state;
	assert_int_equal(rig_command(r, 0, drain), COMMAND_DONE);
	assert_true(rig_until(r, is_writable, 3, SOON));
	kill_all(r);
	r->node[0].unverified = r->node[1].unverified = true;
	boot(r, 7);
	rig_run(r, SOON);
	drain.node = 1;
	assert_int_equal(rig_command(r, 0, drain), COMMAND_DONE);
	assert_false(rig_until(r, rig_members, 1, SOON));
	r->node[0].unverified = r->node[1].unverified = false;
	assert_true(rig_until(r, rig_members, 1, SOON));
	rig_destroy(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(process_restart_waits_only_for_recover_ns),
		cmocka_unit_test(clean_stop_is_trusted_only_with_the_whole_log),
		cmocka_unit_test(restarts_during_the_wait_keep_the_evidence),
		cmocka_unit_test(default_waits_once_and_then_resumes),
		cmocka_unit_test(timer_gives_up_no_second_copy),
		cmocka_unit_test(lagging_raft_voter_is_no_second_copy),
		cmocka_unit_test(trusted_node_reports_the_missing_copy),
		cmocka_unit_test(timer_trusts_no_unreconciled_member),
		cmocka_unit_test(lossy_waits_for_the_missing_node),
		cmocka_unit_test(resume_covers_only_the_running_processes),
		cmocka_unit_test(lone_suspect_member_does_not_resume),
		cmocka_unit_test(suspect_voter_grants_no_lease),
		cmocka_unit_test(stale_voter_grants_no_lease),
		cmocka_unit_test(stale_node_skips_unheard_incarnations),
		cmocka_unit_test(restart_view_keeps_absent_members_as_standbys),
		cmocka_unit_test(drain_waits_for_reconciliation),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
