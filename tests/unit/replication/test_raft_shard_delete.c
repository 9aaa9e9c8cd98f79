/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Deletes of one version with the raft engine (docs/design/raft.md, Deletes of one version): the
 * leader decides before its log gets the entry, also while others are under way, and what a leader
 * of an earlier release has put into the log changes nothing, and is told.
 */
#include "replication/raft_shard/delete.h"
#include "tests/unit/replication/raft_shard_rig.h"

#define KEY	   25u
#define NO_VERSION ((struct op_ts) { 0, 0 })

static struct op_ts at(uint64_t version)
{
	return (struct op_ts) { version, version ? RAFT_SHARD_WRITER : 0 };
}

/* asked: one request, and what became of it; for ever new ids. */
static enum status asked(uint8_t n, enum wire_type type, const char *value, struct op_ts expected)
{
	static uint64_t id;
	uint32_t before = rig.results;

	rig_request(n, type, KEY, ++id, value, expected);
	for (uint32_t ms = 0; ms < 200 && rig.results == before; ms++)
		rig_run(1);
	assert_int_not_equal(rig.results, before);
	return (enum status)rig.result.status;
}

static uint8_t begin(uint8_t nodes)
{
	rig_begin(nodes, 17, 0);
	rig_run(300);
	assert_true(rig_leader() >= 0);
	return (uint8_t)rig_leader();
}

static void a_lock_is_given_back(void **state)
{
	uint8_t l = begin(3);

	(void)state;
	for (uint8_t i = 0; i < 3; i++) {
		uint8_t n = (uint8_t)((l + i) % 3);
		struct op_ts mine, gone;

		assert_int_equal(asked(n, WIRE_DELV, NULL, at(3)), STATUS_CONFLICT);
		assert_int_equal(rig.result.ts.version, 0);
		assert_int_equal(asked(n, WIRE_CAS, "me", NO_VERSION), STATUS_OK);
		mine = rig.result.ts;
		assert_int_equal(asked(n, WIRE_DELV, NULL, at(mine.version - 1)), STATUS_CONFLICT);
		assert_int_equal(rig.result.ts.version, mine.version);
		assert_int_equal(asked(n, WIRE_DELV, NULL, at(mine.version + 100)),
				 STATUS_CONFLICT);
		assert_int_equal(asked(n, WIRE_GET, NULL, NO_VERSION), STATUS_OK);
		assert_int_equal(asked(n, WIRE_DELV, NULL, mine), STATUS_OK);
		gone = rig.result.ts;
		assert_true(gone.version > mine.version);
		assert_int_equal(asked(n, WIRE_GET, NULL, NO_VERSION), STATUS_NOT_FOUND);
		assert_int_equal(asked(n, WIRE_DELV, NULL, mine), STATUS_CONFLICT);
		assert_int_equal(asked(n, WIRE_DELV, NULL, gone), STATUS_CONFLICT);
	}
	rig_run(50);
	rig_check_same();
	rig_end();
}

/*
 * together: two requests of two clients reach the leader before it has applied either. The rig
 * hears one client at a time: the first one asks again.
 */
static void together(uint8_t l, enum wire_type type, const char *value, struct op_ts named,
		     enum status *first, enum status *second)
{
	struct op_ts expected = type == WIRE_DELV ? named : NO_VERSION;
	static uint64_t id = 1000;
	uint32_t before = rig.results;

	id++;
	rig.hand = 1;
	rig_request(l, type, KEY, id, value, expected);
	rig.hand = 2;
	rig_request(l, WIRE_DELV, KEY, id, NULL, named);
	assert_int_equal(rig.results, before);
	rig_run(100);
	assert_int_equal(rig.results, before + 1);
	*second = (enum status)rig.result.status;
	rig.hand = 1;
	rig_request(l, type, KEY, id, value, expected);
	assert_int_equal(rig.results, before + 2);
	*first = (enum status)rig.result.status;
	rig.hand = 0;
}

static void what_is_under_way_counts(void **state)
{
	enum status first, second;
	struct op_ts mine;
	uint8_t l = begin(3);

	(void)state;
	assert_int_equal(asked(l, WIRE_PUT, "me", NO_VERSION), STATUS_OK);
	mine = rig.result.ts;
	together(l, WIRE_PUT, "other", mine, &first, &second);
	assert_int_equal(first, STATUS_OK);
	assert_int_equal(second, STATUS_CONFLICT);
	assert_int_equal(asked(l, WIRE_GET, NULL, NO_VERSION), STATUS_OK);
	assert_int_equal(rig.result.value_bytes, 5);

	/* Of two that name one version, one deletes it. */
	mine = rig.result.ts;
	together(l, WIRE_DELV, NULL, mine, &first, &second);
	assert_int_equal(first, STATUS_OK);
	assert_int_equal(second, STATUS_CONFLICT);

	/* Those who wait for the lock do not hold up who gives it back. */
	assert_int_equal(asked(l, WIRE_CAS, "me", NO_VERSION), STATUS_OK);
	mine = rig.result.ts;
	together(l, WIRE_CAS, "other", mine, &first, &second);
	assert_int_equal(first, STATUS_CONFLICT);
	assert_int_equal(second, STATUS_OK);
	rig_check_same();
	rig_end();
}

/*
 * The entry of the key cannot always be had at once. Meanwhile others of the log become due: what
 * is given then is theirs.
 */
static void a_decision_can_wait(void **state)
{
	uint8_t l = begin(1), key = 'A' + KEY, other = KEY + 1;
	struct rig_node *node = &rig.node[l];
	struct wire_header h = { .kind = WIRE_REQUEST,
				 .cluster = RIG_CLUSTER,
				 .from = 0xff,
				 .to = l,
				 .to_incarnation = node->incarnation };
	struct wire_message m = { .type = WIRE_DELV, .key = &key, .key_bytes = 1, .id = 9000 };
	struct event ev = { .kind = EVENT_REQUEST, .header = &h, .message = &m };
	struct actions a;

	(void)state;
	assert_int_equal(asked(l, WIRE_PUT, "me", NO_VERSION), STATUS_OK);
	m.ts = rig.result.ts;
	h.session = node->session[0];
	rig.hand = 1;
	rig_request(l, WIRE_PUT, other, 9000, "value", NO_VERSION);
	rig.hand = 0;
	ev.now_ns = rig.now;
	ev.persist_seq_next = node->log_count - node->log_start + 1;
	assert_int_equal(replica_step(node->r, &ev, &a), STEP_APPLY);
	assert_int_equal(a.count, 0);
	ev.kind = EVENT_DURABLE; /* and the value is committed */
	ev.durable_seq = ev.persist_seq_next - 1;
	assert_int_equal(replica_step(node->r, &ev, &a), STEP_APPLY);
	assert_int_equal(a.count, 0);
	assert_int_equal(a.apply->type, WIRE_PUT);
	rig_run(100);
	assert_int_equal(rig.result.id, 9000);
	assert_int_equal(rig.result.status, STATUS_OK);
	assert_int_equal(asked(l, WIRE_GET, NULL, NO_VERSION), STATUS_NOT_FOUND);
	rig_request(l, WIRE_GET, other, 9001, NULL, NO_VERSION);
	rig_run(10);
	assert_int_equal(rig.result.value_bytes, 5);
	rig_check_same();
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_lock_is_given_back),
		cmocka_unit_test(what_is_under_way_counts),
		cmocka_unit_test(a_decision_can_wait),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
