/* SPDX-License-Identifier: Apache-2.0 */
/* The parser of a node's status, and the choice of the best-informed node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mgmt/status/status_set.h"

/* Parses an array of responses, written with single quotes. */
static const struct status_set *parse(const char *text)
{
	char copy[1024];

	for (size_t i = 0; i == 0 || text[i - 1]; i++)
		copy[i] = text[i] == '\'' ? (char)'"' : text[i];
	json_t *responses = json_loads(copy, 0, NULL);

	assert_non_null(responses);
	const struct status_set *set = status_set_parse(responses);

	json_decref(responses);
	return set;
}

static void unknown_numbers_differ_from_zero(void **state)
{
	const struct status_set *set = parse(
		"[{'cluster': {'revision': '9007199254740993', 'leader': null},"
		"  'leaders': [0, null], 'lag': [0, null], 'backup_loss_s': 0,"
		"  'members': [{'node': 2, 'role': 'witness', 'heard_ms': 0, 'keys': null}]}]");
	const struct node_status *s = set->node[0];

	(void)state;
	assert_int_equal(s->cluster.revision, 9007199254740993u);
	assert_int_equal(s->cluster.leader, STATUS_UNKNOWN);
	assert_int_equal(s->leader_count, 2);
	assert_true(s->leader[0] == 0 && s->leader[1] == STATUS_UNKNOWN);
	assert_true(s->lag[0] == 0 && s->lag[1] == STATUS_UNKNOWN);
	assert_true(s->backup_loss_s == 0 && s->backup_age_s == STATUS_UNKNOWN);
	assert_true(s->member[0].is_witness && s->member[0].node == 2);
	assert_true(s->member[0].heard_ms == 0 && s->member[0].keys == STATUS_UNKNOWN);
	status_set_free(set);
}

static void malformed_responses_have_missing_fields(void **state)
{
	const struct status_set *set =
		parse("[7, {'state': 1, 'cluster': [], 'members': {}, 'addresses': 'x'},"
		      " {'members': [{}, 1, {}, {}, {}, {}, {}, {}, {}, {}]}]");
	size_t visited = 0;

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		assert_string_equal(set->node[i]->state, "");
		assert_string_equal(set->node[i]->cluster.id, "");
		assert_int_equal(set->node[i]->member_count + set->node[i]->address_count, 0);
	}
	MEMBER_STATUS_FOREACH (member, set->node[2])
		visited++;
	assert_int_equal(visited, NODES_MAX);
	MEMBER_STATUS_FOREACH (member, set->best)
		fail();
	status_set_free(set);
}

static void a_refusal_is_a_response(void **state)
{
	const struct status_set *set =
		parse("[{'state': 'UNREACHABLE', 'reason': 'down'}, {'error': {'text': 'denied'}},"
		      " {'node': {'id': 0}}]");

	(void)state;
	assert_int_equal(set->answered, 2);
	assert_string_equal(set->node[0]->trouble, "down");
	assert_string_equal(set->node[1]->trouble, "denied");
	assert_null(set->node[2]->trouble);
	assert_true(set->node[2]->node.exists && !set->node[1]->node.exists);
	status_set_free(set);
}

static void quorum_outranks_revision_and_leadership(void **state)
{
	const struct status_set *set = parse(
		"[{'node': {'id': 0}, 'cluster': {'revision': '9', 'leader': 0}},"
		" {'node': {'id': 1}, 'cluster': {'revision': '5', 'quorum': true, 'leader': 1}},"
		" {'node': {'id': 2}, 'cluster': {'revision': '6', 'quorum': true, 'leader': 3}},"
		" {'node': {'id': 3}, 'cluster': {'revision': '6', 'quorum': true, 'leader': 3,"
		"  'name': 'best'}},"
		" {'node': {'id': 4}, 'cluster': {'revision': '0', 'quorum': true, 'leader': 4}}]");
	const struct node_status *best = node_status_ref(set->best);

	(void)state;
	status_set_free(set);
	assert_string_equal(best->cluster.name, "best");
	node_status_unref(best);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(unknown_numbers_differ_from_zero),
		cmocka_unit_test(malformed_responses_have_missing_fields),
		cmocka_unit_test(a_refusal_is_a_response),
		cmocka_unit_test(quorum_outranks_revision_and_leadership),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
