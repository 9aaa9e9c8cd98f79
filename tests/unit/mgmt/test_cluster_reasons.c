/* SPDX-License-Identifier: Apache-2.0 */
/* What a node says of itself, and which reason it gives. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "mgmt/cairnd/cluster/cluster.h"
#include "mgmt/common/ctl_proto.h"

static char told[PROBLEM_TEXT_BYTES];
static uint32_t tellings;

static void warn(void *context, enum problem_id id, const char *text, uint8_t about)
{
	(void)about;
	(void)context;
	if (id != PROBLEM_TWO_CLUSTERS)
		return;
	tellings++;
	snprintf(told, sizeof(told), "%s", text);
}

static void warn_any(void *context, enum problem_id id, const char *text, uint8_t about)
{
	(void)about;
	(void)text;
	*(enum problem_id *)context = id;
}

static struct control_status three_members(uint8_t copies_min)
{
	struct control_status s = {
		.state = { .revision = 9, .epoch = 5, .members = 7, .copies_min = copies_min },
		.conf = { .voters = 7 },
		.disk_id = 1,
	};

	for (uint8_t n = 0; n < 3; n++)
		s.state.node[n] = (struct membership_node) { .want = WANT_DATA, .disk_id = n + 1u };
	return s;
}

/* Health warns about a copies_min below the default only if enough members exist to raise it. */
static void few_copies(void **state)
{
	struct config config = { .timers_detect_us = 30000 };
	struct control_status s = three_members(1);
	struct cluster_look look = { .config = &config, .service = &s };

	(void)state;
	assert_int_equal(cluster_few_copies(&look), 2);
	s.state.copies_min = 2;
	assert_int_equal(cluster_few_copies(&look), 0);
	s.state.copies_min = 1;
	s.state.node[2].want = WANT_WITNESS;
	s.state.members = 3;
	assert_int_equal(cluster_few_copies(&look), 2);
	s.state.node[2].want = WANT_DATA;
	s.state.members = 1;
	assert_int_equal(cluster_few_copies(&look), 0);
	s.state.members = 7;
	s.state.node[1].flags = s.state.node[2].flags = MEMBER_UNCOUNTED;
	assert_int_equal(cluster_few_copies(&look), 0);
}

static void unverified_members_are_not_healthy(void **state)
{
	struct config config = { .timers_detect_us = 30000 };
	struct control_status s = three_members(2);
	struct cluster_look look = { .config = &config, .service = &s };

	(void)state;
	assert_int_equal(cluster_status(&look), CLUSTER_HEALTHY);
	s.peer[2].unverified = true;
	assert_int_equal(cluster_status(&look), CLUSTER_DEGRADED);
	assert_string_equal(cluster_node_state(&look, 2), CTL_STATE_WAITING);
	s.peer[0].unverified = s.peer[1].unverified = true;
	assert_int_equal(cluster_status(&look), CLUSTER_RECOVERING);
}

static void drained_raft_node_stores_writes_for_a_failed_member(void **state)
{
	struct config config = { .timers_detect_us = 30000 };
	struct control_status s = three_members(2);
	struct cluster_look look = { .config = &config, .service = &s };

	(void)state;
	s.state.engine = ENGINE_RAFT;
	s.state.members = 0x3;
	s.state.node[2].flags = MEMBER_DRAINED;
	s.peer[1].failed = true;
	assert_int_equal(cluster_status(&look), CLUSTER_DEGRADED);
	s.health.raft_voters = RAFT_VOTERS_REPORTED | 0x3;
	assert_int_equal(cluster_status(&look), CLUSTER_READ_ONLY);
	s.health.raft_voters = RAFT_VOTERS_REPORTED | 0x7;
	s.state.members = 0x1; /* the view itself has too few members */
	assert_int_equal(cluster_status(&look), CLUSTER_READ_ONLY);
}

/* warn_late: counts, and keeps the last text. */
static void warn_late(void *context, enum problem_id id, const char *text, uint8_t about)
{
	(void)about;
	(void)context;
	if (id != PROBLEM_SHORT_OF_CPU)
		return;
	tellings++;
	snprintf(told, sizeof(told), "%s", text);
}

/* Who lacks processor time is named, whether it is out, leads nothing, or is one of many. */
static void late_nodes_are_named(void **state)
{
	static const struct {
		uint8_t members, engine, flags, late;
		const char *text;
		uint32_t notices;
	} cases[] = {
		{ 7, ENGINE_HERMES, 0, 0x00, NULL, 0 },
		{ 7, ENGINE_HERMES, 0, 0x6c, "node 2 is starved of CPU time", 0 },
		{ 3, ENGINE_HERMES, MEMBER_LEFT_OUT | MEMBER_LATE, 0x00, "node 2 was starved", 0 },
		{ 3, ENGINE_HERMES, MEMBER_LEFT_OUT | MEMBER_LATE, 0x6c, "is excluded", 0 },
		{ 3, ENGINE_HERMES, MEMBER_LEFT_OUT, 0x00, NULL, 0 },
		{ 7, ENGINE_RAFT, MEMBER_LEFT_OUT | MEMBER_LATE, 0x00, "leads no shard", 0 },
		{ 7, ENGINE_HERMES, 0, 0x51, NULL, 0 }, /* shorter than detect_us */
		{ 7, ENGINE_HERMES, 0, 0x61, NULL, 1 },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct config config = { .timers_detect_us = 30000 };
		struct control_status s = {
			.state = { .revision = 9,
				   .epoch = 5,
				   .members = cases[i].members,
				   .engine = cases[i].engine,
				   .copies_min = 2 },
			.installed = { .epoch = 5 },
			.lease_left_ns = 1,
			.conf = { .voters = 7 },
			.engine = cases[i].engine,
			.incarnation = 1,
			.disk_id = 1,
			.self = LIFE_KNOWN,
		};
		struct cluster_look look = { .config = &config, .service = &s };

		for (uint8_t n = 0; n < 3; n++) {
			s.state.node[n] = (struct membership_node) { .want = WANT_DATA,
								     .disk_id = n + 1u,
								     .incarnation = 1 };
			s.peer[n].incarnation = 1;
		}
		s.state.node[2].flags = cases[i].flags;
		s.peer[2].usage =
			(struct membership_usage) { .known = true, .late = cases[i].late };
		tellings = 0;
		cluster_reasons(&look, warn_late, NULL);
		assert_int_equal(tellings, cases[i].text != NULL);
		if (cases[i].text)
			assert_non_null(strstr(told, cases[i].text));
		tellings = 0;
		cluster_pauses(&look, warn_late, NULL);
		assert_int_equal(tellings, cases[i].notices);
	}
}

/* A log that was damaged and begun anew is no new node's: nobody need add it, nor empty it. */
static void begun_anew(void **state)
{
	struct config config = { .timers_detect_us = 30000 };
	struct control_status s = { .leader = RAFT_NODE_NONE };
	struct cluster_look look = { .config = &config, .service = &s };
	enum problem_id id = PROBLEM_NONE;

	(void)state;
	cluster_reasons(&look, warn_any, &id);
	assert_int_equal(id, PROBLEM_NOT_ADDED);
	s.forgot = true;
	cluster_reasons(&look, warn_any, &id);
	assert_int_equal(id, PROBLEM_LOG_BEGUN_ANEW);
}

/* Who takes no part says APART, whatever else it knows; who serves warns. */
static void both_sides_say_so(void **state)
{
	static const struct {
		uint8_t rivals;
		bool led;
		const char *state, *text;
	} cases[] = {
		{ 4 | CONTROL_WAITS, true, CTL_NODE_APART, "will not bootstrap an empty cluster" },
		{ 4 | CONTROL_WAITS, false, CTL_NODE_APART, "will not bootstrap an empty cluster" },
		{ 4, false, CTL_NODE_APART, "keeps its data" },
		{ 4, true, CTL_STATE_SERVING, "leaves it untouched" },
		{ 0, true, CTL_STATE_SERVING, NULL },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct config config = { .timers_detect_us = 30000 };
		struct control_status s = {
			.state = { .revision = 9, .epoch = 5, .members = 3, .copies_min = 2 },
			.installed = { .epoch = 5 },
			.lease_left_ns = cases[i].led,
			.leader = cases[i].led ? 0 : RAFT_NODE_NONE,
			.conf = { .voters = 3 },
			.incarnation = 1,
			.disk_id = 1,
			.self = LIFE_KNOWN,
			.rivals = cases[i].rivals,
		};
		struct cluster_look look = { .config = &config, .service = &s };

		for (uint8_t n = 0; n < 2; n++) {
			s.state.node[n] = (struct membership_node) { .want = WANT_DATA,
								     .disk_id = n + 1u,
								     .incarnation = 1 };
			s.peer[n].incarnation = 1;
		}
		tellings = 0;
		cluster_reasons(&look, warn, NULL);
		assert_string_equal(cluster_node_state(&look, 0), cases[i].state);
		assert_int_equal(tellings, cases[i].text != NULL);
		if (cases[i].text) {
			assert_non_null(strstr(told, cases[i].text));
			assert_non_null(strstr(told, "node 2"));
		}
	}
}

static void warn_drained(void *context, enum problem_id id, const char *text, uint8_t about)
{
	(void)about;
	if (id == PROBLEM_NODE_DRAINED)
		*(int *)context = strstr(text, "undrain it before you stop another node") != NULL;
}

static void drained_node_without_a_shard_vote_is_reported(void **state)
{
	static const struct {
		uint8_t voters, shard_voters;
		bool warns;
	} cases[] = {
		{ 0x7, RAFT_VOTERS_REPORTED | 0x3, true },
		{ 0x7, RAFT_VOTERS_REPORTED | 0x7, false },
		{ 0x3, RAFT_VOTERS_REPORTED | 0x3, false },
		{ 0x7, RAFT_VOTERS_REPORTED, false }, /* not known yet */
		{ 0x7, 0, false },		      /* Hermes, or a 0.1.0 dataplane */
	};
	struct config config = { .timers_detect_us = 30000 };
	struct control_status s = {
		.state = { .revision = 9, .epoch = 5, .members = 0x3, .copies_min = 1 },
		.disk_id = 1,
	};
	struct cluster_look look = { .config = &config, .service = &s };

	(void)state;
	for (uint8_t n = 0; n < 3; n++)
		s.state.node[n] = (struct membership_node) { .want = WANT_DATA, .disk_id = n + 1u };
	s.state.node[2].flags = MEMBER_DRAINED | MEMBER_UNCOUNTED;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		int warns = -1;

		s.conf.voters = cases[i].voters;
		s.health.raft_voters = cases[i].shard_voters;
		cluster_reasons(&look, warn_drained, &warns);
		assert_int_equal(warns, cases[i].warns);
	}
}

static void warn_no_quorum(void *context, enum problem_id id, const char *text, uint8_t about)
{
	(void)about;
	(void)text;
	*(bool *)context |= id == PROBLEM_NO_QUORUM;
}

/* A node that was upgraded too early must not suggest that the majority is lost. */
static void refused_majority_is_no_lost_quorum(void **state)
{
	struct config config = { .timers_detect_us = 30000 };
	struct control_status s = three_members(2);
	struct cluster_look look = { .config = &config, .service = &s };
	enum problem_id last = PROBLEM_NO_QUORUM;
	bool lacks_quorum = false;

	(void)state;
	s.leader = NODES_MAX;
	s.peer[1].outdated = true;
	cluster_reasons(&look, warn_no_quorum, &lacks_quorum);
	assert_true(lacks_quorum);
	s.peer[2].outdated = true;
	cluster_reasons(&look, warn_any, &last);
	assert_int_equal(last, PROBLEM_OUTDATED_NODE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(drained_node_without_a_shard_vote_is_reported),
		cmocka_unit_test(drained_raft_node_stores_writes_for_a_failed_member),
		cmocka_unit_test(both_sides_say_so),
		cmocka_unit_test(few_copies),
		cmocka_unit_test(unverified_members_are_not_healthy),
		cmocka_unit_test(begun_anew),
		cmocka_unit_test(refused_majority_is_no_lost_quorum),
		cmocka_unit_test(late_nodes_are_named),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
