/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes of the previous release around a raise of the cluster version. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/membership/membership_priv.h"
#include "replication/membership/version.h"
#include "tests/unit/replication/membership_rig.h"

#define SECOND (1000 * RIG_MS)

static const uint8_t old_release = RELEASE_FLOOR;

static void start_as(struct rig *r, uint8_t node, uint8_t release)
{
	r->config.release = release;
	rig_start(r, node);
	r->config.release = RELEASE_CURRENT;
}

static uint8_t after(uint32_t node)
{
	return (uint8_t)((node + 1) % 3);
}

static struct rig *start_old_cluster(enum membership_engine engine)
{
	struct rig *r = rig_prepare(3, 0, engine);

	r->lives = true;
	r->config.release = old_release;
	rig_found(r);
	assert_true(rig_until(r, rig_members, 0x7, 5 * SECOND));
	return r;
}

static void upgrade(struct rig *r, uint8_t node)
{
	rig_stop(r, node);
	start_as(r, node, RELEASE_CURRENT);
}

static uint8_t logged(const struct rig *r, uint8_t node)
{
	return version_logged(r->node[node].service);
}

static bool leader_logged_raise(struct rig *r, uint32_t unused)
{
	(void)unused;
	return rig_leader(r) != RAFT_NODE_NONE && logged(r, rig_leader(r)) == RELEASE_CURRENT;
}

static bool has_started(struct rig *r, uint32_t node)
{
	return membership_self(r->node[node].service) == LIFE_KNOWN;
}

/*
 * Only the leader logs the raise, and the node after it is then downgraded. All links are left cut,
 * except from that node to the leader. Returns the leader.
 */
static uint8_t interrupt_raise(struct rig *r)
{
	uint8_t raiser, old;

	for (uint8_t n = 0; n < 3; n++)
		upgrade(r, n);
	assert_true(rig_until(r, leader_logged_raise, 0, 5 * SECOND));
	raiser = rig_leader(r);
	old = after(raiser);
	r->packets = 0;
	rig_isolate(r, raiser, true);
	r->cut[old][raiser] = false;
	rig_kill(r, old);
	start_as(r, old, old_release);
	assert_true(rig_until(r, has_started, old, SECOND));
	rig_isolate(r, after(old), true);
	rig_run(r, SECOND);
	assert_true(version_refuses(r->node[raiser].service, old));
	return raiser;
}

static void old_leader_truncates_an_uncommitted_raise(void **state)
{
	struct rig *r = start_old_cluster(ENGINE_RAFT);
	uint8_t raiser = interrupt_raise(r), old = after(raiser);
	struct membership_command lead = { .verb = VERB_TRANSFER, .node = old };

	(void)state;
	rig_cut(r, old, after(old), false);
	rig_run(r, SECOND);
	assert_int_equal(rig_command(r, old, lead), COMMAND_DONE);
	rig_run(r, SECOND);
	rig_cut(r, raiser, old, false);
	rig_run(r, SECOND);
	assert_int_equal(rig_leader(r), old);
	assert_int_equal(raft_leader(membership_raft(r->node[raiser].service)), old);
	assert_int_equal(logged(r, raiser), old_release);
	rig_destroy(r);
}

static bool follows_raiser(struct rig *r, uint32_t raiser)
{
	return raft_leader(membership_raft(r->node[after(raiser)].service)) == raiser;
}

static void old_follower_never_receives_the_raise(void **state)
{
	struct rig *r = start_old_cluster(ENGINE_RAFT);
	uint8_t raiser = interrupt_raise(r), old = after(raiser);

	(void)state;
	rig_cut(r, raiser, old, false);
	assert_true(rig_until(r, follows_raiser, raiser, 5 * SECOND));
	rig_run(r, SECOND);
	assert_int_equal(logged(r, raiser), RELEASE_CURRENT);
	assert_int_equal(logged(r, old), old_release);
	assert_int_equal(version_logged_at(r->node[old].service, raiser), RELEASE_CURRENT);
	rig_destroy(r);
}

/* An older leader may have nothing but a state to put in the place of the raise. */
static void old_state_passes_an_uncommitted_raise(void **state)
{
	struct rig *r = start_old_cluster(ENGINE_RAFT);
	uint8_t raiser = interrupt_raise(r), data[MEMBERSHIP_STATE_BYTES];
	struct membership *m = r->node[raiser].service;
	struct raft_message append = { .type = RAFT_APPEND, .entry.data = data };
	struct membership_event ev = { .from = after(raiser), .message = &append };

	(void)state;
	append.entry.bytes = membership_state_encode(data, &m->agreed);
	assert_true(version_admits(m, &ev));
	append.entry.bytes = membership_state_encode(data, &m->latest);
	assert_false(version_admits(m, &ev));
	rig_destroy(r);
}

static void old_node_learns_of_its_removal(void **state)
{
	struct rig *r = start_old_cluster(ENGINE_HERMES);
	struct membership_command remove = { .verb = VERB_REMOVE, .node = 2 };

	(void)state;
	for (uint8_t n = 0; n < 2; n++) {
		upgrade(r, n);
		rig_run(r, 3 * SECOND);
	}
	rig_kill(r, 2);
	assert_true(rig_until(r, rig_members, 0x3, 5 * SECOND));
	assert_int_equal(rig_command(r, 0, remove), COMMAND_DONE);
	rig_run(r, SECOND);
	assert_int_equal(membership_version(rig_newest(r)), RELEASE_CURRENT);
	start_as(r, 2, old_release);
	rig_run(r, SECOND);
	assert_int_equal(membership_state(r->node[2].service)->node[2].want, WANT_NONE);
	assert_int_equal(logged(r, 2), old_release); /* it got a state that it can decode */
	rig_destroy(r);
}

/* The absent node last announced the current release, but may have been downgraded since. */
static void raise_waits_for_an_absent_node(void **state)
{
	struct rig *r = start_old_cluster(ENGINE_RAFT);
	struct membership_command lead = { .verb = VERB_TRANSFER, .node = 0 };

	(void)state;
	for (uint8_t n = 0; n < 2; n++) {
		upgrade(r, n);
		rig_run(r, 3 * SECOND);
	}
	assert_int_equal(rig_command(r, 0, lead), COMMAND_DONE);
	rig_run(r, SECOND);
	rig_kill(r, 1);
	rig_run(r, SECOND);
	upgrade(r, 2);
	rig_run(r, 3 * SECOND);
	assert_int_equal(rig_leader(r), 0);
	assert_int_equal(r->node[0].service->peer[1].release, RELEASE_CURRENT);
	assert_int_equal(logged(r, 0), old_release);
	rig_start(r, 1);
	assert_true(rig_until(r, leader_logged_raise, 0, 5 * SECOND));
	rig_destroy(r);
}

static void outdated_node_is_not_considered_alive(void **state)
{
	struct rig *r = start_old_cluster(ENGINE_HERMES);

	(void)state;
	for (uint8_t n = 0; n < 3; n++) {
		upgrade(r, n);
		rig_run(r, 3 * SECOND);
	}
	assert_int_equal(membership_version(rig_newest(r)), RELEASE_CURRENT);
	rig_kill(r, 2);
	assert_true(rig_until(r, rig_members, 0x3, 5 * SECOND));
	rig_run(r, SECOND);
	start_as(r, 2, old_release);
	rig_run(r, 3 * SECOND);
	assert_true(version_refuses(r->node[0].service, 2));
	assert_false(watch_alive(r->node[0].service, 2));
	assert_int_equal(membership_self(r->node[2].service), LIFE_ASKS);
	assert_int_equal(r->node[0].notes[NOTE_OUTDATED], 1);
	/* A node that has passed its identity check sends reports, which must not count either. */
	rig_kill(r, 2);
	r->lives = false;
	start_as(r, 2, old_release);
	rig_run(r, 3 * SECOND);
	assert_false(watch_alive(r->node[0].service, 2));
	assert_true(rig_members(r, 0x3));
	rig_destroy(r);
}

/* A founder that never started keeps a cluster of the previous release below this one's floor. */
static void no_view_is_installed_below_the_floor(void **state)
{
	struct membership_command lead = { .verb = VERB_TRANSFER, .node = 0 };
	struct rig *r = rig_prepare(5, 0, ENGINE_HERMES);

	(void)state;
	r->lives = true;
	r->config.release = old_release;
	rig_found(r);
	rig_kill(r, 4);
	rig_skip_founders(r, 0);
	assert_true(rig_until(r, rig_members, 0xf, 60 * SECOND));
	assert_int_equal(rig_command(r, 0, lead), COMMAND_DONE);
	rig_run(r, SECOND);
	upgrade(r, 3);
	rig_run(r, 5 * SECOND);
	assert_true(rig_newest(r)->version < RELEASE_FLOOR);
	assert_int_equal(membership_write_set(rig_newest(r)), 0x7);
	assert_int_equal(membership_installed(r->node[3].service)->epoch, 0);
	lead.node = 3;
	assert_int_equal(rig_command(r, 0, lead), COMMAND_DONE);
	assert_true(rig_until(r, rig_members, 0xf, 5 * SECOND));
	assert_int_equal(membership_installed(r->node[3].service)->version, RELEASE_FLOOR);
	rig_destroy(r);
}

static void a_new_cluster_reaches_the_floor_without_an_absent_founder(void **state)
{
	struct rig *r = rig_create(3, 0, ENGINE_HERMES);

	(void)state;
	rig_kill(r, 2);
	rig_skip_founders(r, 0);
	assert_true(rig_until(r, rig_members, 0x3, 60 * SECOND));
	assert_int_equal(rig_newest(r)->version, RELEASE_FLOOR);
	rig_destroy(r);
}

static void nodes_below_the_floor_are_refused_before_any_raise(void **state)
{
	struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);

	(void)state;
	r->lives = true;
	r->config.release = RELEASE_OUTDATED;
	rig_found(r);
	assert_true(rig_until(r, rig_members, 0x7, 5 * SECOND));
	upgrade(r, 2);
	rig_run(r, 5 * SECOND);
	assert_true(version_refuses(r->node[2].service, 0));
	assert_int_equal(membership_installed(r->node[2].service)->epoch, 0);
	assert_int_equal(logged(r, 2), RELEASE_OUTDATED);
	assert_true(rig_members(r, 0x3));
	rig_destroy(r);
}

static bool has_state(struct rig *r, uint32_t node)
{
	return membership_state(r->node[node].service)->revision != 0;
}

/* Such a node sends no reports, so only its probes can correct what the leader believes. */
static void node_without_state_outlasts_a_delayed_old_probe(void **state)
{
	struct rig *r = start_old_cluster(ENGINE_HERMES);
	struct membership *leader;

	(void)state;
	for (uint8_t n = 0; n < 3; n++) {
		upgrade(r, n);
		rig_run(r, 3 * SECOND);
	}
	rig_new_disk(r, 3);
	assert_int_equal(rig_command(r, 0, rig_add_command(3, WANT_DATA)), COMMAND_DONE);
	rig_start(r, 3);
	leader = r->node[rig_leader(r)].service;
	while (!has_started(r, 3))
		rig_run(r, r->delay_ns / 2);
	assert_false(has_state(r, 3));
	leader->announced[3] = old_release;
	assert_true(rig_until(r, has_state, 3, 5 * SECOND));
	rig_destroy(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(old_leader_truncates_an_uncommitted_raise),
		cmocka_unit_test(old_follower_never_receives_the_raise),
		cmocka_unit_test(old_state_passes_an_uncommitted_raise),
		cmocka_unit_test(old_node_learns_of_its_removal),
		cmocka_unit_test(node_without_state_outlasts_a_delayed_old_probe),
		cmocka_unit_test(raise_waits_for_an_absent_node),
		cmocka_unit_test(no_view_is_installed_below_the_floor),
		cmocka_unit_test(a_new_cluster_reaches_the_floor_without_an_absent_founder),
		cmocka_unit_test(nodes_below_the_floor_are_refused_before_any_raise),
		cmocka_unit_test(outdated_node_is_not_considered_alive),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
