/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Stories of the raft engine, each a bug that other systems had (R16 to R35): whole raft shards in
 * memory (raft_shard_rig.h), one thing goes wrong, at every moment where that is the point.
 */
#include "tests/unit/replication/raft_shard_rig.h"

#include <stdlib.h>

#include "replication/core/incarnation.h"

#define KEY    25u /* of no counter */
#define OTHER  26u /* takes the load by hand */
#define COPIES 8u  /* under load */

static struct op_ts at(uint64_t version)
{
	return (struct op_ts) { version, version ? RAFT_SHARD_WRITER : 0 };
}

/* asked: one request by hand, repeated at the same node until it is answered; its status. */
static enum status asked(uint8_t n, enum wire_type type, uint8_t key, uint64_t id,
			 const char *value, uint64_t expected)
{
	uint32_t before = rig.results;

	for (uint32_t tries = 0; tries < 400 && rig.results == before; tries++) {
		rig_request(n, type, key, id, value, at(expected));
		for (uint32_t ms = 0; ms < 25 && rig.results == before; ms++)
			rig_run(1);
	}
	assert_int_not_equal(rig.results, before);
	return (enum status)rig.result.status;
}

/* fill: so many updates, one after the other; the log in memory holds 256 entries. */
static uint64_t fill(uint8_t n, uint64_t id, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		assert_int_equal(asked(n, WIRE_PUT, OTHER, id++, "load", 0), STATUS_OK);
	return id;
}

static uint8_t led(void)
{
	for (uint32_t ms = 0; ms < 2000 && rig_leader() < 0; ms++)
		rig_run(1);
	assert_true(rig_leader() >= 0);
	return (uint8_t)rig_leader();
}

static void finish(void)
{
	rig.delay_max_us = 100;
	rig_finish();
	rig_end();
}

/* behind: a node that lacks more than the log in memory has; it has just been started again. */
static uint8_t behind(uint8_t nodes, uint64_t seed, uint32_t clients)
{
	uint8_t away;

	rig_begin(nodes, seed, 0);
	rig.clients = clients;
	away = (uint8_t)((led() + 1) % nodes);
	rig_run(300);
	rig_crash(away);
	rig.asked &= (uint8_t) ~(1u << away);
	rig_run(2500);
	rig.delay_max_us = 4000;
	rig_start(away, 0);
	return away;
}

static const struct snapshot_receive *receive_of(uint8_t n)
{
	return &raft_shard_of(rig.node[n].r)->receive;
}

/* follows: it needs no copy, and is as near to what is committed as the network lets it. */
static bool follows(uint8_t n)
{
	const struct replica *r = rig.node[n].r;
	int leader = rig_leader();

	return leader >= 0 && !receive_of(n)->active && raft_shard_of(r)->restore == 0 &&
	       raft_shard_applied(r) >= raft_base(replica_raft(r)) &&
	       raft_shard_applied(r) + 64 >= raft_shard_applied(rig.node[leader].r);
}

static bool copies_keys(uint8_t n)
{
	for (uint32_t ms = 0; ms < 2000; ms++) {
		if (receive_of(n)->active && receive_of(n)->phase == RECEIVE_KEYS)
			return true;
		rig_run(1);
	}
	return false;
}

/*
 * R16: the index that state is said to be of is on the disk after that state, never before: a node
 * that dies at any moment of a copy neither skips what the copy had still to bring, nor does
 * anything twice.
 */
static void state_before_its_index(void **state)
{
	uint32_t moments = 0;
	bool copying = true;

	(void)state;
	for (uint32_t ms = 0; copying; ms++) {
		uint8_t away = behind(3, 16, 12);

		assert_true(copies_keys(away));
		rig_run(ms);
		copying = receive_of(away)->active;
		moments += copying;
		rig_crash(away);
		rig_start(away, 0);
		rig_run(100);
		finish();
	}
	assert_true(moments >= 3);
}

/* However long a copy takes, what came since it began may leave the log on disk. */
static void a_copy_holds_no_log(void **state)
{
	uint8_t away = behind(3, 44, 12);
	uint32_t moments = 0;

	(void)state;
	assert_true(copies_keys(away));
	for (; receive_of(away)->phase == RECEIVE_KEYS && receive_of(away)->active; moments++) {
		assert_true(replica_log(rig.node[away].r).needs == UINT64_MAX);
		rig_run(1);
	}
	assert_true(moments >= 3);
	finish();
}

/* told: every node that runs says this version of the key. */
static uint64_t told(uint64_t id, uint64_t version)
{
	for (uint8_t n = 0; n < rig.nodes; n++) {
		assert_int_equal(asked(n, WIRE_GET, KEY, id++, NULL, 0), STATUS_OK);
		assert_int_equal(rig.result.ts.version, version);
	}
	return id;
}

/*
 * R17, R35: a version that a client was told stays, whatever is compacted, copied, killed and
 * started anew, and all later ones are higher, after all nodes began from their disks, too: right
 * after the log was shortened, and at other moments.
 */
static void versions_stay(void **state)
{
	(void)state;
	for (uint32_t more = 0; more < 3; more++) {
		uint64_t id = 1, version, newest, base;
		uint8_t leader, away, n;

		rig_begin(3, 17, 0);
		leader = led();
		away = (uint8_t)((leader + 1) % 3);
		n = (uint8_t)((leader + 2) % 3);
		assert_int_equal(asked(n, WIRE_PUT, KEY, id++, "one", 0), STATUS_OK);
		version = rig.result.ts.version;
		rig_crash(away);
		id = fill(n, id, 400);
		base = raft_base(replica_raft(rig.node[n].r));
		assert_true(base > version);
		rig_start(away, 0);
		for (uint32_t ms = 0; ms < 3000 && !rig_all_applied(); ms++)
			rig_run(1);
		assert_true(replica_counters(rig.node[away].r)->joins > 0);
		id = told(id, version);
		while (raft_base(replica_raft(rig.node[n].r)) == base)
			id = fill(n, id, 1);
		id = fill(n, id, more * 20);
		newest = rig.result.ts.version;
		rig_run(5);
		for (uint8_t i = 0; i < 3; i++)
			rig_crash(i);
		for (uint8_t i = 0; i < 3; i++)
			rig_start(i, 0);
		led();
		id = told(id, version);
		assert_int_equal(asked(n, WIRE_CAS, KEY, id++, "two", version), STATUS_OK);
		assert_true(rig.result.ts.version > newest);
		rig_end();
	}
}

/*
 * An upgrade from format 3, whose log has a copy in it: that was taken on top of what the entries
 * before it had done, so these are applied first.
 */
static void an_old_log_has_copies(void **state)
{
	uint64_t id = 1, version;
	uint8_t leader, away, n;

	(void)state;
	rig_begin(3, 18, 0);
	rig.by_hand = true;
	leader = led();
	away = (uint8_t)((leader + 1) % 3);
	n = (uint8_t)((leader + 2) % 3);
	assert_int_equal(asked(n, WIRE_PUT, KEY, id++, "one", 0), STATUS_OK);
	version = rig.result.ts.version;
	id = told(id, version);
	rig_cut(away, leader, true);
	rig_cut(away, n, true);
	id = fill(n, id, 400);
	rig_heal();
	for (uint32_t ms = 0; ms < 3000 && !rig_all_applied(); ms++)
		rig_run(1);
	assert_true(replica_counters(rig.node[away].r)->joins > 0);
	rig_run(50); /* until the copy is on the disk */
	rig_crash(away);
	rig.old_logs = true;
	rig_start(away, 0);
	assert_true(raft_shard_applied(rig.node[away].r) > 256);
	for (uint32_t ms = 0; ms < 3000 && !rig_all_applied(); ms++)
		rig_run(1);
	(void)told(id, version);
	rig_end();
}

/* force: what `cairnutil recover --unsafe` appends to the log of the node that is left. */
static void force(uint8_t n, uint64_t last, uint64_t to, uint32_t term)
{
	uint8_t floor_dropped[16] = { 0 }, data[RAFT_CONF_BYTES];
	struct raft_conf conf = { .voters = (uint8_t)(1u << n) };
	struct raft_record records[4] = {
		{ .kind = RAFT_RECORD_HARD, .term = term, .vote = RAFT_NODE_NONE },
		{ .kind = RAFT_RECORD_USER,
		  .entry = { .index = last, .term = RAFT_SHARD_RECORD_BEGIN } },
		{ .kind = RAFT_RECORD_USER,
		  .entry = { .index = to,
			     .term = RAFT_SHARD_RECORD_END,
			     .data = floor_dropped,
			     .bytes = sizeof(floor_dropped) } },
		{ .kind = RAFT_RECORD_SNAPSHOT,
		  .entry = { .index = to, .term = term, .data = data, .bytes = sizeof(data) } },
	};

	store_u64(floor_dropped + 8, to);
	raft_conf_encode(data, &conf);
	for (uint32_t i = 0; i < ARRAY_LEN(records); i++)
		rig_record(n, &records[i]);
}

/*
 * R35: one node is made the whole shard by force, and lacks what the others had acknowledged: what
 * it has stays, versions that the others gave are not given again, and nothing that was asked of
 * the old shard is taken for new.
 */
static void no_version_twice(void **state)
{
	uint64_t id = 1, version, lost, last;
	uint32_t term;
	uint8_t n;

	(void)state;
	rig_begin(3, 35, 0);
	n = (uint8_t)((led() + 1) % 3);
	assert_int_equal(asked(n, WIRE_PUT, KEY, id++, "kept", 0), STATUS_OK);
	version = rig.result.ts.version;
	id = fill(n, id, 300);
	last = raft_last(replica_raft(rig.node[n].r));
	term = raft_term(replica_raft(rig.node[n].r));
	rig_crash(n);
	id = fill((uint8_t)((n + 1) % 3), id, 20);
	lost = rig.result.ts.version;
	assert_true(lost > last);
	for (uint8_t i = 0; i < 3; i++)
		rig_crash(i);
	force(n, last, last + (1ull << 40), term + 1);
	rig_start(n, (uint8_t)rig.node[n].founders);
	rig_run(200);
	assert_int_equal(rig_leader(), n);
	rig.client[0].id = id - 1; /* what it says when it opens its session */
	assert_int_equal(asked(n, WIRE_PUT, OTHER, id - 1, "again", 0), STATUS_EVICTED);
	assert_int_equal(asked(n, WIRE_GET, KEY, id++, NULL, 0), STATUS_OK);
	assert_int_equal(rig.result.ts.version, version);
	assert_int_equal(asked(n, WIRE_CAS, OTHER, id++, "no", lost), STATUS_CONFLICT);
	assert_int_equal(asked(n, WIRE_CAS, KEY, id++, "new", version), STATUS_OK);
	assert_true(rig.result.ts.version > lost);
	id = fill(n, id, 300);
	rig_crash(n);
	rig_start(n, (uint8_t)rig.node[n].founders);
	rig_run(200);
	assert_int_equal(asked(n, WIRE_GET, KEY, id++, NULL, 0), STATUS_OK);
	assert_memory_equal(rig.result_value, "new", 3);
	rig_end();
}

/*
 * R18: there are no reads of old versions. What comes nearest is a compare with the version of a
 * deleted key: nodes collect tombstones at different times, so it may not matter whether one is
 * still there: the version of a deleted key equals nothing but "absent", everywhere.
 */
static void a_deleted_key_has_no_version(void **state)
{
	(void)state;
	for (uint32_t collected = 0; collected < 2; collected++) {
		uint64_t id = 1, version, deleted;

		rig_begin(3, 18, 0);
		rig.greedy = collected != 0;
		led();
		assert_int_equal(asked(0, WIRE_PUT, KEY, id++, "x", 0), STATUS_OK);
		version = rig.result.ts.version;
		assert_int_equal(asked(1, WIRE_DEL, KEY, id++, NULL, 0), STATUS_OK);
		deleted = rig.result.ts.version;
		assert_true(deleted > version);
		if (collected)
			rig_run(500);
		rig_run(10);
		for (uint8_t n = 0; n < 3; n++)
			assert_int_equal(rig.node[n].present[KEY], !collected);
		for (uint8_t n = 0; n < 3; n++) {
			assert_int_equal(asked(n, WIRE_CAS, KEY, id++, "y", deleted),
					 STATUS_CONFLICT);
			assert_int_equal(asked(n, WIRE_CAS, KEY, id++, "y", version),
					 STATUS_CONFLICT);
		}
		assert_int_equal(asked(2, WIRE_CAS, KEY, id++, "y", 0), STATUS_OK);
		rig_check_same();
		rig_end();
	}
}

/*
 * R21: the node that a copy comes from dies, or is no longer the one to ask, while everything else
 * changes, too: the copy begins anew with the next one, and ends.
 */
static void a_copy_outlives_its_donor(void **state)
{
	(void)state;
	for (uint32_t ms = 0; ms < 12; ms += 3) {
		uint8_t away = behind(5, 21 + ms, 12), donor;
		uint32_t waited = 0;

		assert_true(copies_keys(away));
		rig_run(ms);
		if (!receive_of(away)->active) {
			rig_end();
			continue;
		}
		donor = receive_of(away)->donor;
		rig_crash(donor);
		rig.asked &= (uint8_t) ~(1u << donor);
		while (!follows(away) && waited++ < 5000)
			rig_run(1);
		assert_true(follows(away));
		finish();
	}
}

/*
 * A tombstone that came by copy, from above the copy's start, and was forgotten for want of room,
 * is there again when the entry that made it is applied once more, at the next start: the delete
 * has one outcome everywhere (C-EQUAL, S-CACHE).
 */
static void forgets_after_use(void **state)
{
	uint32_t forgotten = 0;

	(void)state;
	for (uint64_t seed = 1; seed <= COPIES; seed++) {
		uint8_t away = behind(3, seed, RIG_CLIENTS);

		rig.greedy = true;
		for (uint32_t ms = 0; ms < 9000 && !follows(away); ms++)
			rig_run(1);
		assert_true(follows(away));
		rig_run(20);
		forgotten += rig.node[away].forgotten;
		rig_crash(away);
		rig_start(away, 0);
		finish();
	}
	assert_true(forgotten >= COPIES);
}

/* slow_copies: the pause between two bursts is longer than a donor remembers who asks nothing. */
static void slow_copies(struct replica_config *c)
{
	c->join_bytes_per_s = 400;
	c->join_streams = FETCH_STREAMS_MAX;
	c->join_places = 8;
}

/* A joiner that keeps to its rate is waited for, as long as it is heard. */
static void a_slow_copy_ends(void **state)
{
	uint8_t away;

	(void)state;
	rig_adjust = slow_copies;
	away = behind(3, 23, 6);
	rig.quiet = true;
	for (uint32_t ms = 0; ms < 60000 && !follows(away); ms += 10)
		rig_run(10);
	assert_true(follows(away));
	assert_int_equal(replica_counters(rig.node[away].r)->joins, 1);
	finish();
	rig_adjust = NULL;
}

/*
 * R22: a node that is behind, over a slow network, under load that does not end: the log is kept
 * from where its copy began, so that one pass is mostly enough, and not the beginning of
 * the next. (The log in memory is small here: it may have to go on without the copy.)
 */
static void a_copy_under_load_ends(void **state)
{
	uint64_t passes = 0;

	(void)state;
	for (uint64_t seed = 1; seed <= COPIES; seed++) {
		uint8_t away = behind(3, seed, RIG_CLIENTS);

		rig.delay_max_us = 30000;
		for (uint32_t ms = 0; ms < 9000 && !follows(away); ms++)
			rig_run(1);
		assert_true(follows(away));
		passes += replica_counters(rig.node[away].r)->joins;
		finish();
	}
	assert_true(passes <= 2 * COPIES);
}

/* What is no entry is none, at every replica; numbers, and compares on values. */
static void entries_are_read_with_care(void **state)
{
	static const uint8_t key[] = "k", value[] = "12345678";
	struct command c = { .type = WIRE_INCR,
			     .key = key,
			     .key_bytes = 1,
			     .value = value,
			     .value_bytes = 8,
			     .request_id = { 1, 1 } },
		       out;
	const struct command good = c;
	uint8_t data[RAFT_ENTRY_BYTES_MAX + 1] = { 0 };
	uint32_t bytes = shard_apply_encode(data, &c);

	(void)state;
	assert_true(shard_apply_decode(data, bytes, &out));
	assert_false(shard_apply_decode(data, RAFT_SHARD_HEAD_BYTES - 1, &out));
	assert_false(shard_apply_decode(data, RAFT_ENTRY_BYTES_MAX + 1, &out));
	assert_false(shard_apply_decode(data, bytes - 1, &out)); /* not eight bytes to add */
	data[0] |= 0x80;
	assert_true(shard_apply_decode(data, bytes, &out));
	assert_int_equal(out.flags, RAFT_SHARD_GROUPED);
	for (uint8_t type = 0; type < 16; type++) { /* types there are not, and reads */
		data[0] = type;
		(void)shard_apply_decode(data, bytes, &out);
		assert_int_equal((type != 0 && WIRE_GET + type <= WIRE_CASV) ||
					 WIRE_GET + type == WIRE_UNLOCK,
				 type == WIRE_DEL - WIRE_GET ||
					 shard_apply_decode(data, bytes, &out));
	}
	for (uint32_t i = 0; i < 5; i++) {
		c = good;
		c.key_bytes = i == 0 ? 0 : 1;
		c.request_id.client = i == 1 ? 0 : 1;
		c.request_id.request = i == 2 ? 0 : 1;
		c.type = i == 3 ? WIRE_DEL : i == 4 ? WIRE_CASV : WIRE_INCR;
		c.expected = i == 4 ? 9 : 0; /* longer than the value it is part of */
		assert_false(shard_apply_decode(data, shard_apply_encode(data, &c), &out));
	}
	store_u16(data + 28, 700); /* a key longer than all of it */
	assert_false(shard_apply_decode(data, bytes, &out));
}

static void numbers_and_values(void **state)
{
	uint64_t id = 1;

	(void)state;
	rig_begin(3, 40, 0);
	led();
	assert_int_equal(asked(0, WIRE_PUT, KEY, id++, "text", 0), STATUS_OK);
	assert_int_equal(asked(1, WIRE_INCR, KEY, id++, "1", 0), STATUS_NOT_A_NUMBER);
	assert_int_equal(asked(1, WIRE_CASV, KEY, id++, "texas9", 5), STATUS_CONFLICT);
	assert_int_equal(asked(1, WIRE_CASV, KEY, id++, "textnew", 4), STATUS_OK);
	assert_int_equal(asked(2, WIRE_GET, KEY, id++, NULL, 0), STATUS_OK);
	assert_int_equal(rig.result.value_bytes, 3);
	assert_memory_equal(rig.result_value, "new", 3);
	assert_int_equal(asked(2, WIRE_PUT, KEY, id++, "9223372036854775807", 0), STATUS_OK);
	assert_int_equal(asked(2, WIRE_INCR, KEY, id++, "1", 0), STATUS_OVERFLOW);
	assert_int_equal(asked(2, WIRE_INCR, KEY, id++, "-7", 0), STATUS_OK);
	assert_int_equal(asked(0, WIRE_DEL, OTHER, id++, NULL, 0), STATUS_NOT_FOUND);
	assert_int_equal(asked(0, WIRE_CASV, OTHER, id++, "x", 0), STATUS_CONFLICT);
	rig_check_same();
	rig_end();
}

/* hear: a frame by hand, which may do nothing. */
static void hear(uint8_t n, struct event *ev, uint64_t cluster, uint32_t incarnation)
{
	struct rig_node *node = &rig.node[n];
	uint8_t from = (uint8_t)((n + 1) % 3);
	struct wire_header h = { .kind = ev->kind == EVENT_RAFT ? WIRE_RAFT : WIRE_PEER,
				 .cluster = cluster,
				 .from = from,
				 .to = n,
				 .from_incarnation = incarnation,
				 .to_incarnation = node->incarnation + (incarnation == 9) };
	struct actions a;

	ev->header = &h;
	ev->now_ns = rig.now;
	ev->persist_seq_next = node->log_count - node->log_start + 1;
	(void)replica_step(node->r, ev, &a);
	for (uint32_t i = 0; i < a.count; i++)
		assert_int_equal(a.list[i].kind, ACTION_SEND);
	replica_check(node->r);
}

/* Frames of other clusters, dead lives, for dead lives, and answers to what nobody asked. */
static void odd_frames_do_nothing(void **state)
{
	uint8_t bytes[PACK_BYTES] = { 0 };
	struct raft_message raft = { .type = RAFT_APPEND, .term = 99 };
	const struct replica_counters *c;

	(void)state;
	rig_begin(3, 41, 0);
	led();
	c = replica_counters(rig.node[0].r);
	hear(0, &(struct event) { .kind = EVENT_RAFT, .raft = &raft }, RIG_CLUSTER + 1, 1);
	assert_int_equal(c->foreign_cluster, 1);
	hear(0, &(struct event) { .kind = EVENT_RAFT, .raft = &raft }, RIG_CLUSTER, 0);
	assert_int_equal(c->stale_incarnation, 1);
	raft.type = RAFT_TYPE_USER + 9;
	hear(0, &(struct event) { .kind = EVENT_RAFT, .raft = &raft }, RIG_CLUSTER, 1);
	for (uint8_t type = WIRE_INV; type <= WIRE_COPIED; type++) {
		struct wire_message m = { .type = type, .value = bytes, .value_bytes = 24 };
		struct event ev = { .kind = EVENT_PEER, .message = &m, .walk_next = WALK_END };

		if (type == WIRE_HELLO)
			continue;
		hear(0, &ev, RIG_CLUSTER, 1);
	}
	hear(0, &(struct event) { .kind = EVENT_LEASE }, RIG_CLUSTER, 1);
	hear(0, &(struct event) { .kind = EVENT_WALK }, RIG_CLUSTER, 1);
	assert_int_equal(asked(1, WIRE_PUT, KEY, 1, "x", 0), STATUS_OK);
	rig_run(50);
	rig_check_same();
	rig_end();
}

/* moves: so long, looking every ms: how often another node has come to lead. */
static uint32_t moves(uint32_t length_ms)
{
	static int last = -1;
	uint32_t sum = 0;

	for (uint32_t ms = 0; ms < length_ms; ms++) {
		int now = rig_leader();

		sum += now >= 0 && last >= 0 && now != last;
		last = now >= 0 ? now : last;
		rig_run(1);
	}
	return sum;
}

/* at_home: node 0 leads this shard, and nothing has been wrong for longer than any hold-down. */
static void at_home(uint64_t seed)
{
	rig_begin(3, seed, 0);
	rig_run(1000);
	assert_int_equal(rig_leader(), 0);
	moves(1);
}

/*
 * Partial partition: leader 0 and 1 do not hear each other, 2 hears both. It leads, so that clients
 * of all three are served, in ten HELLOs and an election time; and 0 not before the link was well
 * for the hold-down.
 */
static void who_reaches_all_leads(void **state)
{
	(void)state;
	at_home(41);
	rig_cut(0, 1, true);
	rig_run(10 * 20 + 40);
	assert_int_equal(rig_leader(), 2);
	for (uint8_t n = 0; n < 3; n++) {
		rig_request(n, WIRE_PUT, KEY, n + 1u, "x", at(0));
		rig_run(10);
		assert_int_equal(rig.results, 2u * n + 1);
		assert_int_equal(rig.result.status, STATUS_OK);
		rig_request(n, WIRE_GET, KEY, n + 11u, NULL, at(0));
		rig_run(10);
		assert_int_equal(rig.results, 2u * n + 2);
		assert_int_equal(rig.result.status, STATUS_OK);
	}
	assert_int_equal(moves(5000), 1);
	rig_heal();
	assert_int_equal(moves(700), 0);
	assert_int_equal(moves(1500), 1);
	assert_int_equal(rig_leader(), 0);
	rig_end();
}

/* The same, when the link fails in one direction only. */
static void half_a_link_is_cut(void **state)
{
	(void)state;
	for (uint8_t mute = 0; mute < 2; mute++) {
		at_home(42);
		rig.cut[mute] = (uint8_t)(1u << (1 - mute));
		rig_run(10 * 20 + 40);
		assert_int_equal(rig_leader(), 2);
		assert_int_equal(asked(0, WIRE_PUT, KEY, 1, "x", 0), STATUS_OK);
		assert_int_equal(asked(1, WIRE_PUT, KEY, 2, "y", 0), STATUS_OK);
		rig_end();
	}
}

/* A link that comes and goes moves leaders less and less often (M-FLAP). */
static void flapping_link(void **state)
{
	uint32_t sum = 0;

	(void)state;
	at_home(43);
	for (uint32_t i = 0; i < 12; i++) {
		rig_cut(0, 1, true);
		sum += moves(400);
		rig_cut(0, 1, false);
		sum += moves(1500);
	}
	assert_in_range(sum, 1, 3);
	rig_end();
}

/* The best leader stops for a moment again and again: it gets its shard back later each time. */
static void who_stops_again_and_again_leads_less_often(void **state)
{
	uint32_t sum = 0;

	(void)state;
	at_home(43);
	for (uint32_t i = 0; i < 60; i++) {
		rig_pause(0, 150);
		sum += moves(1000);
	}
	assert_in_range(sum, 1, 30); /* without: 120 */
	rig_run(60000);
	assert_int_equal(rig_leader(), 0);
	rig_end();
}

/* The best leader is away: one that is slow gives way to another one all the same. */
static void a_slow_leader_does_not_wait_for_the_absent(void **state)
{
	struct view v = {
		.epoch = 1, .members = 7, .homes = 7, .first_disk = true, .incarnation = { 1, 1, 1 }
	};
	int slow;

	(void)state;
	rig_begin(3, 6, 7);
	rig_view(&v);
	rig_run(1000);
	assert_int_equal(rig_leader(), 0);
	rig_crash(0);
	rig_run(300);
	slow = rig_leader();
	assert_in_range(slow, 1, 2);
	v.epoch = 2;
	v.slow = (uint8_t)(1u << slow);
	rig_view(&v);
	rig_run(300);
	assert_int_equal(rig_leader(), 3 - slow);
	rig_end();
}

/* Not everybody finds at the same time that a node is dead: no reason to move the lead. */
static void a_death_moves_nothing(void **state)
{
	(void)state;
	for (uint8_t i = 0; i < 20; i++) {
		at_home(44u + i);
		moves(1 + i);
		rig_crash(1);
		assert_int_equal(moves(1500), 0);
		assert_int_equal(rig_leader(), 0);
		rig_end();
	}
}

static void ways(uint32_t carry, uint32_t sure)
{
	for (uint8_t n = 0; n < rig.nodes; n++) {
		*replica_limits(rig.node[n].r) =
			(struct replica_limits) { .carry_bytes = (uint16_t)(carry),
						  .sure_bytes = (uint16_t)(carry),
						  .payload_bytes = FRAME_PAYLOAD_MAX };
		replica_limits(rig.node[n].r)->sure_bytes =
			(uint16_t)min_u32(sure, replica_limits(rig.node[n].r)->carry_bytes);
	}
}

/*
 * An update that no follower can be sent: whoever has it in its log makes way for those who have
 * not. Else nothing of the shard would be done any more, until the network is mended.
 */
static void what_gets_nowhere_holds_up_nothing(void **state)
{
	char large[301];

	(void)state;
	memset(large, 'v', sizeof(large));
	large[300] = 0;
	for (uint8_t nodes = 3; nodes <= 5; nodes += 2) {
		uint64_t id = 1;
		uint8_t leader, other;

		rig_begin(nodes, 60u + nodes, 0);
		leader = led();
		other = (uint8_t)((leader + 1) % nodes);
		assert_int_equal(asked(leader, WIRE_PUT, KEY, id++, large, 0), STATUS_OK);
		rig.carries = 250;
		rig_request(leader, WIRE_PUT, KEY, id++, large, at(0));
		rig_run(200);
		assert_int_equal(rig_leader(), leader);
		ways(100, 100); /* as the worker finds out in the end */
		rig_run(500);
		assert_int_equal(asked(other, WIRE_PUT, OTHER, id++, "small", 0), STATUS_OK);
		assert_int_equal(asked(leader, WIRE_PUT, OTHER, id++, "small", 0), STATUS_OK);
		assert_int_equal(asked(leader, WIRE_PUT, KEY, id++, large, 0), STATUS_TOO_LARGE);
		rig_settle(2000);
		rig_check_same();
		rig_end();
	}
}

/* proposed: by all nodes. */
static uint64_t proposed(void)
{
	uint64_t sum = 0;

	for (uint8_t n = 0; n < rig.nodes; n++)
		sum += raft_counters(replica_raft(rig.node[n].r))->proposals;
	return sum;
}

/* Until it is known what the ways carry a large update waits, as if its frame had been lost. */
static void what_may_get_nowhere_waits(void **state)
{
	static const char text[] = "twenty bytes of text";

	(void)state;
	rig_begin(3, 62, 0);
	for (uint32_t ms = 0; ms < 5000 && rig_leader() != 0; ms++)
		rig_run(1); /* the home of this shard */
	assert_int_equal(rig_leader(), 0);
	for (uint8_t n = 0; n < 3; n++) {
		uint32_t before = rig.results;
		uint64_t sum = proposed();

		ways(UPDATE_BYTES_MAX, 10);
		for (uint32_t tries = 0; tries < 2; tries++) {
			rig_request(n, WIRE_PUT, KEY, n + 1, text, at(0));
			rig_run(100);
			assert_int_equal(rig.results, before);
			assert_int_equal(proposed(), sum);
			if (n != 0) /* it knows more than the leader does */
				replica_limits(rig.node[n].r)->sure_bytes = (uint16_t)min_u32(
					UPDATE_BYTES_MAX,
					replica_limits(rig.node[n].r)->carry_bytes);
		}
		ways(UPDATE_BYTES_MAX, UPDATE_BYTES_MAX);
		assert_int_equal(asked(n, WIRE_PUT, KEY, n + 1, text, 0), STATUS_OK);
	}
	rig_end();
}

/* An initial member is drained before its first start. It must still make up a majority. */
static void node_drained_before_its_first_start_votes(void **state)
{
	(void)state;
	rig_begin(3, 1, 0);
	rig_wipe(2);
	rig.view = (struct view) { .epoch = 2, .members = 3, .may_vote = 7, .homes = 3 };
	rig_view(&rig.view);
	rig.asked = 3;
	rig_run(500);
	rig_start(2, 0);
	rig_run(500);
	rig_wipe(1);
	rig.asked = 1;
	rig_run(500);
	assert_int_equal(rig_leader(), 0);
	rig_request(0, WIRE_PUT, RIG_COUNTERS, 100000, "1", (struct op_ts) { 0, 0 });
	rig_run(20);
	assert_int_equal(rig.result.id, 100000);
	assert_int_equal(rig.result.status, STATUS_OK);
	rig_end();
}

/* One node is drained and another is lost. The remaining two are a majority with every write. */
static void drained_node_keeps_its_vote(void **state)
{
	(void)state;
	for (uint8_t drained = 0; drained < 3; drained++) {
		uint8_t lost = (uint8_t)((drained + 1) % 3), left = (uint8_t)((drained + 2) % 3);

		rig_begin(3, 1, 0);
		rig.clients = 4;
		rig.asked = replica_bit(left);
		rig_run(500);
		rig.view.epoch++;
		rig.view.homes = 7;
		rig.view.members &= (uint8_t)~replica_bit(drained);
		rig.view.copies_min = 2;
		rig_view(&rig.view);
		rig_run(100);
		assert_true(rig_leader() == lost || rig_leader() == left);
		rig_wipe(lost);
		rig_run(500);
		assert_int_equal(rig_leader(), left);
		rig.quiet = true;
		rig_settle(1000);
		rig_request(left, WIRE_PUT, RIG_COUNTERS, 100000, "1", (struct op_ts) { 0, 0 });
		rig_run(20);
		assert_int_equal(rig.result.id, 100000);
		assert_int_equal(rig.result.status, STATUS_OK);
		rig_check_same();
		rig_check_counts();
		rig_end();
	}
}

/* A client that had met such an incarnation would reject the node's next disk for ever. */
static void skipped_incarnation_waits_for_a_view(void **state)
{
	uint8_t n;

	(void)state;
	rig_begin(3, 58, 0);
	n = (uint8_t)((led() + 1) % 3);
	rig_crash(n);
	rig_start(n, 0);
	assert_int_equal(asked(n, WIRE_PUT, KEY, 1, "restarted", 0), STATUS_OK);

	rig_crash(n);
	rig.node[n].incarnation += UNHEARD_STARTS;
	rig_start(n, 0);
	rig_run(200);
	rig_request(n, WIRE_GET, KEY, 2, NULL, at(0));
	assert_int_equal(rig.node[n].session[rig.hand], 0);

	rig.view.epoch++;
	rig.view.incarnation[n] = rig.node[n].incarnation;
	rig_view(&rig.view);
	assert_int_equal(asked(n, WIRE_GET, KEY, 3, NULL, 0), STATUS_OK);
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(node_drained_before_its_first_start_votes),
		cmocka_unit_test(drained_node_keeps_its_vote),
		cmocka_unit_test(state_before_its_index),
		cmocka_unit_test(a_copy_holds_no_log),
		cmocka_unit_test(versions_stay),
		cmocka_unit_test(an_old_log_has_copies),
		cmocka_unit_test(no_version_twice),
		cmocka_unit_test(a_deleted_key_has_no_version),
		cmocka_unit_test(a_copy_outlives_its_donor),
		cmocka_unit_test(forgets_after_use),
		cmocka_unit_test(a_slow_copy_ends),
		cmocka_unit_test(a_copy_under_load_ends),
		cmocka_unit_test(entries_are_read_with_care),
		cmocka_unit_test(numbers_and_values),
		cmocka_unit_test(odd_frames_do_nothing),
		cmocka_unit_test(who_reaches_all_leads),
		cmocka_unit_test(half_a_link_is_cut),
		cmocka_unit_test(flapping_link),
		cmocka_unit_test(who_stops_again_and_again_leads_less_often),
		cmocka_unit_test(a_slow_leader_does_not_wait_for_the_absent),
		cmocka_unit_test(a_death_moves_nothing),
		cmocka_unit_test(what_gets_nowhere_holds_up_nothing),
		cmocka_unit_test(what_may_get_nowhere_waits),
		cmocka_unit_test(skipped_incarnation_waits_for_a_view),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
