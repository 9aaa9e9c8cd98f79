/* SPDX-License-Identifier: Apache-2.0 */
/* Splices in complete workers: replication, the log, recovery, compaction and the fallbacks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "dataplane/log/log_priv.h"
#include "replication/core/release.h"
#include "replication/core/transfer/splice.h"
#include "tests/sim/rng.h"
#include "tests/unit/dataplane/body_client.h"

#define BASE_BYTES 50000u
#define KEYS	   3u

static struct key {
	char name[4];
	struct op_ts version;
	uint32_t bytes;
	uint8_t data[LARGEST];
} keys[KEYS];

static struct rng rng;
static uint64_t session;
static uint8_t coordinator, cluster_version;
static uint32_t fragments_sent;

static void serve(void)
{
	struct view v = { .epoch = 1, .first_disk = true, .version = cluster_version };

	for (uint8_t n = 0; n < rig.count; n++) {
		v.members |= (uint8_t)(1u << n);
		v.incarnation[n] = rig.node[n].sb.incarnation;
		v.since[n] = 1;
	}
	v.recovered = v.members;
	rig_install(&v);
	rig_turn(100000000);
	session = open_session(coordinator);
}

/* Writes the key's data, with a splice unless that has no bytes. */
static void write_key(struct key *k, struct splice s)
{
	const struct reference r = { .bytes = k->bytes, .crc = crc32c(k->data, k->bytes) };
	uint8_t meta[META_REFERENCE_BYTES];
	const struct wire_message m = { .type = WIRE_PUT,
					.flags = WIRE_META,
					.id = ++request_id,
					.key = (const uint8_t *)k->name,
					.key_bytes = (uint16_t)strlen(k->name),
					.value = meta,
					.value_bytes = sizeof(meta) };

	memcpy(value, k->data, k->bytes);
	reference_encode(meta, &r);
	if (s.bytes != 0)
		send(coordinator, session,
		     &(struct wire_message) { .type = WIRE_PIECE,
					      .upload = { m.id, 0 },
					      .id = SPLICE_PIECE_ID,
					      .value = s.data,
					      .value_bytes = (uint16_t)s.bytes });
	fragments_sent = 0;
	for (uint32_t i = 0; i < 10 * TRIES; i++) {
		if (i % 100 == 0)
			send(coordinator, session, &m);
		rig.replies = 0;
		rig_turn(100000);
		for (const struct reply *x = rig.reply; x < rig.reply + rig.replies; x++) {
			if (x->type == WIRE_RESULT && x->id == m.id && x->status == STATUS_OK) {
				k->version = x->ts;
				return;
			}
			if (x->type != WIRE_WANT || x->ts.version != m.id)
				continue;
			fragments_sent += (uint32_t)__builtin_popcountll(load_u64(x->value));
			send_fragments(coordinator, session, x, k->bytes);
		}
	}
	fail_msg("the write of %s got no response", k->name);
}

static struct splice change(struct key *k, struct splice_change c)
{
	static uint8_t encoded[SPLICE_BYTES_MAX];
	const struct reference base = { .name = k->version };
	struct splice_changes changes = { 0 };

	memmove(k->data + c.at + c.inserted, k->data + c.at + c.removed,
		k->bytes - c.at - c.removed);
	for (uint32_t i = 0; i < c.inserted; i++)
		k->data[c.at + i] = (uint8_t)rng_next(&rng);
	k->bytes += c.inserted - c.removed;
	splice_changes_add(&changes, c);
	return (struct splice) { encoded, splice_encode(encoded, &base, &changes, k->data) };
}

static void change_randomly(struct key *k)
{
	const uint32_t most = rng_chance(&rng, 50000) ? 3000 : 20;
	struct splice_change c = { (uint32_t)rng_below(&rng, k->bytes - most),
				   (uint32_t)rng_below(&rng, most), 0 };

	c.inserted = rng_chance(&rng, 700000) ? c.removed : (uint32_t)rng_below(&rng, most);
	if (k->bytes + most > LARGEST || k->bytes < BASE_BYTES / 2)
		c.inserted = c.removed;
	write_key(k, change(k, c));
}

static void begin(uint8_t engine, uint8_t version)
{
	rng = rng_make(engine, 0);
	cluster_version = version;
	coordinator = 0;
	rig_engine = engine;
	rig_make(RIG_NODES, 1);
	for (uint8_t n = 0; n < rig.count; n++)
		rig_start(n);
	serve();
	for (struct key *k = keys; k < keys + KEYS; k++) {
		snprintf(k->name, sizeof(k->name), "k%c", (char)('0' + (k - keys)));
		k->bytes = 0;
		(void)change(k, (struct splice_change) { 0, 0, BASE_BYTES });
		write_key(k, (struct splice) { 0 });
	}
	rig_turn(10000000);
}

static void restart_all(void)
{
	for (uint8_t n = 0; n < rig.count; n++)
		rig_stop(n);
	for (uint8_t n = 0; n < rig.count; n++)
		rig_start(n);
	serve();
}

static void expect_key(uint8_t n, const struct key *k)
{
	struct store *s = worker_store(rig.node[n].worker);
	const uint8_t *name = (const uint8_t *)k->name;
	const struct entry *e = store_find(s, store_hash(s, name, 2), name, 2);
	struct reference r;

	assert_true(e && reference_decode(entry_value(e), &r) && r.bytes == k->bytes);
	const uint32_t body = body_find(bodies(n), r.name);

	assert_true(body != BODY_NONE && body_is_whole(bodies(n), body));
	for (uint32_t i = 0; i < pieces_of(r.bytes); i++)
		assert_memory_equal(body_piece(bodies(n), body, i),
				    k->data + (size_t)i * PIECE_BYTES, piece_length(r.bytes, i));
}

static void expect_keys(void)
{
	rig_turn(20000000);
	for (uint8_t n = 0; n < rig.count; n++)
		for (const struct key *k = keys; k < keys + KEYS; k++)
			expect_key(n, k);
}

static uint64_t splices_at(uint8_t n)
{
	return rig.node[n].worker->base.extra.splices;
}

static uint64_t records_at(uint8_t n)
{
	return wal_counters(worker_wal(rig.node[n].worker))->records;
}

/* ---- tests ----------------------------------------------------------------------------------- */

static void every_node_logs_only_the_change(void **state)
{
	begin(*(uint8_t *)*state, RELEASE_CURRENT);
	for (coordinator = 0; coordinator < rig.count; coordinator++) {
		const uint64_t before = records_at(1);

		session = open_session(coordinator);
		write_key(keys, change(keys, (struct splice_change) { 7000, 3, 5 }));
		expect_keys();
		assert_int_equal(fragments_sent, 0);
		assert_true(records_at(1) - before < 8);
		for (uint8_t n = 0; n < rig.count; n++)
			assert_int_equal(splices_at(n), coordinator + 1);
	}
	coordinator = 0;
	restart_all();
	assert_true(rig.node[0].sb.features & FEATURE_SPLICED);
	expect_keys();
	rig_end();
}

static void a_long_change_fetches_only_its_fragments(void **state)
{
	begin(*(uint8_t *)*state, RELEASE_CURRENT);
	const uint64_t before = records_at(2);

	write_key(keys, change(keys, (struct splice_change) { 10 * PIECE_BYTES + 1, 0, 4000 }));
	expect_keys();
	assert_int_equal(fragments_sent, 3);
	assert_true(records_at(2) - before < 12);
	restart_all();
	expect_keys();
	rig_end();
}

/* Compaction must rewrite a result before it frees the segment of the first base. */
static void values_survive_laps_and_crashes(void **state)
{
	uint64_t splices = 0;

	begin(*(uint8_t *)*state, RELEASE_CURRENT);
	change_randomly(&keys[2]); /* stays unchanged from here on */
	for (uint32_t i = 1; i <= 3000; i++) {
		coordinator = (uint8_t)(i / 100 % rig.count);
		if (i % 100 == 0)
			session = open_session(coordinator);
		change_randomly(&keys[i % 16 == 0]);
		if (!rng_chance(&rng, 6000))
			continue;
		splices += splices_at(1);
		restart_all();
		expect_keys();
	}
	assert_true(wal_first(worker_wal(rig.node[1].worker)) > 32);
	assert_true(splices + splices_at(1) > 2500);
	restart_all();
	expect_keys();
	rig_end();
}

static void a_node_without_the_splice_fetches_the_value(void **state)
{
	begin(*(uint8_t *)*state, RELEASE_CURRENT);
	rig.loss_percent = 10;
	for (uint32_t i = 0; i < 200; i++)
		change_randomly(keys);
	rig.loss_percent = 0;
	rig_turn(200000000);
	assert_in_range(splices_at(1), 20, 199);
	expect_keys();
	restart_all();
	expect_keys();
	rig_end();
}

static uint32_t dropped_bytes_min;

/* Drops the fragments, and perhaps the splices, that are sent to node 2. */
static bool is_long_transfer(const struct netdev_buf *buf)
{
	struct wire_header h;

	return wire_header_decode(buf->data + FRAME_HEADERS_BYTES, buf->bytes - FRAME_HEADERS_BYTES,
				  &h) == WIRE_OK &&
	       h.kind == WIRE_PEER && h.to == 2 && buf->bytes >= dropped_bytes_min;
}

static void a_follower_that_misses_a_splice_uses_the_later_ones(void **state)
{
	enum { LATER = 5 };

	(void)state;
	begin(ENGINE_RAFT, RELEASE_CURRENT);
	rig.drops = is_long_transfer;
	dropped_bytes_min = 0;
	write_key(keys, change(keys, (struct splice_change) { 100, 1, 1 }));
	dropped_bytes_min = PIECE_BYTES;
	for (uint32_t i = 0; i < LATER; i++)
		write_key(keys, change(keys, (struct splice_change) { 100, 1, 1 }));
	assert_int_equal(splices_at(2), 0);
	rig.drops = NULL;
	rig_turn(200000000);
	assert_in_range(splices_at(2), 1, LATER); /* the fetched value crowds the small log */
	expect_keys();
	rig_end();
}

static void a_wrong_splice_is_ignored(void **state)
{
	begin(*(uint8_t *)*state, RELEASE_CURRENT);
	struct splice s = change(keys, (struct splice_change) { 100, 1, 1 });

	keys->data[30000] ^= 1; /* in a fragment that the result would share */
	write_key(keys, s);
	assert_int_equal(fragments_sent, pieces_of(BASE_BYTES));
	keys->version.version--;
	write_key(keys, change(keys, (struct splice_change) { 100, 1, 1 }));
	assert_int_equal(fragments_sent, pieces_of(BASE_BYTES));
	assert_int_equal(splices_at(0), 0);
	expect_keys();
	rig_end();
}

/* The log must stay readable for the previous release. */
static void an_older_cluster_logs_no_splice(void **state)
{
	begin(*(uint8_t *)*state, RELEASE_FLOOR);
	change_randomly(keys);
	restart_all();
	assert_false(rig.node[0].sb.features & FEATURE_SPLICED);
	expect_keys();
	rig_end();
}

/* A crash would otherwise leave compaction more to relocate than the log has space for. */
static void the_result_counts_in_the_segment_of_its_base(void **state)
{
	begin(*(uint8_t *)*state, RELEASE_CURRENT);
	const struct log *l = &rig.node[0].worker->log;
	const int64_t slack = space_slack(l);
	uint64_t retained;

	while (wal_segment(l->wal) < 3)
		write_key(&keys[1], (struct splice) { 0 });
	retained = l->bodies->in_segment[1];
	write_key(keys, change(keys, (struct splice_change) { 100, 1, 1 }));
	assert_true(slack > 0 && splices_at(0) == 1);
	assert_int_equal(l->bodies->in_segment[1] - retained, body_log_bytes(BASE_BYTES));
	restart_all();
	assert_true(rig.node[0].worker->log.bodies->in_segment[1] >= body_log_bytes(BASE_BYTES));
	rig_end();
}

static void the_log_pays_for_the_replay(void **state)
{
	begin(*(uint8_t *)*state, RELEASE_CURRENT);
	struct log *l = &rig.node[0].worker->log;
	const uint64_t written = wal_counters(l->wal)->bytes;

	write_key(keys, change(keys, (struct splice_change) { 0, 1, 0 }));
	assert_true(l->splices_paid_at >= written + BASE_BYTES / 128);
	l->splices_paid_at += 1u << 20;
	write_key(keys, change(keys, (struct splice_change) { 0, 1, 0 }));
	assert_int_equal(fragments_sent, pieces_of(keys->bytes));
	expect_keys();
	rig_end();
}

static uint8_t engines[] = { ENGINE_HERMES, ENGINE_RAFT };

#define TEST(name) \
	cmocka_unit_test_prestate(name, &engines[0]), cmocka_unit_test_prestate(name, &engines[1])

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(every_node_logs_only_the_change),
		TEST(a_long_change_fetches_only_its_fragments),
		TEST(values_survive_laps_and_crashes),
		TEST(a_node_without_the_splice_fetches_the_value),
		cmocka_unit_test(a_follower_that_misses_a_splice_uses_the_later_ones),
		TEST(a_wrong_splice_is_ignored),
		TEST(an_older_cluster_logs_no_splice),
		TEST(the_result_counts_in_the_segment_of_its_base),
		TEST(the_log_pays_for_the_replay),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
