/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_worker_clients.c: what a node must know of its clients lies in its log, beside the keys:
 * with many shards, and in a small log.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/worker_priv.h"
#include "replication/core/slot.h"
#include "tests/unit/dataplane/worker_client.h"

#define SHARDS	  64u
#define CLIENTS	  16u
#define MANY	  2048u /* more than a small table has */
#define ROUNDS	  40u
#define LOG_BYTES (8u << 20)
#define RESTING	  5000u /* keys that fill a good part of it */
#define COMING	  1000u
#define AT_ONCE	  64u
#define A_FRAME	  16u

static uint64_t session[SHARDS][CLIENTS], request[SHARDS][CLIENTS];
static char keys[SHARDS][AT_ONCE][8];

static void name_keys(void)
{
	uint32_t count[SHARDS] = { 0 }, full = 0;

	for (uint32_t i = 0; full < SHARDS; i++) {
		char key[8];
		uint16_t shard;

		snprintf(key, sizeof(key), "%x", i);
		shard = slot_shard_of_key((const uint8_t *)key, (uint16_t)strlen(key), SHARDS);
		if (count[shard] == AT_ONCE)
			continue;
		memcpy(keys[shard][count[shard]++], key, sizeof(key));
		full += count[shard] == AT_ONCE;
	}
}

/* format: segments are as large as cairnutil makes them. */
static void format(uint8_t n, uint16_t shards, uint64_t bytes)
{
	struct blockdev *disk;
	struct superblock sb;

	rig_format(n, shards, bytes);
	disk = rig.node[n].disk;
	assert_int_equal(superblock_read(disk, rig_scratch, &sb), 0);
	sb.segment_bytes = 0;
	assert_int_equal(superblock_format(disk, rig_scratch, &sb), 0);
}

static uint64_t open_one(uint16_t shard, uint64_t client)
{
	ask_shard = shard;
	return open_at_once(0, client, 1);
}

static void open_all(void)
{
	for (uint32_t i = 0; i < SHARDS * CLIENTS; i++) {
		request[i / CLIENTS][i % CLIENTS] = 0;
		session[i / CLIENTS][i % CLIENTS] =
			open_one((uint16_t)(i / CLIENTS), 1 + i % CLIENTS);
	}
}

/* put_many: one client's, AT_ONCE keys of a shard. Returns how many were stored. */
static uint32_t put_many(uint16_t shard, uint32_t client, const char *value)
{
	struct wire_message m[AT_ONCE];
	uint32_t stored = 0;

	rig.replies = 0;
	for (uint32_t i = 0; i < AT_ONCE; i++)
		m[i] = message(WIRE_PUT, ++request[shard][client], keys[shard][i], value);
	for (uint32_t i = 0; i < AT_ONCE; i += A_FRAME)
		ask(0, session[shard][client], m + i, A_FRAME);
	for (uint32_t turn = 0; turn < 10000 && rig.replies < AT_ONCE; turn++)
		rig_turn(RIG_TURN_NS);
	assert_true(rig.replies >= AT_ONCE);
	for (uint32_t i = 0; i < AT_ONCE; i++)
		stored += rig.reply[i].status == STATUS_OK;
	return stored;
}

/*
 * What 64 shards know of their clients outgrows a small log. Engine hermes tells less of it then;
 * engine raft must tell all, and refuses clients in time. Neither comes to a stand, nor does a
 * start find the log full.
 */
static void many_shards_in_a_small_log(void **state)
{
	struct node *node = &rig.node[0];
	uint32_t stored = 0, asked = 0;

	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(1, SHARDS);
	format(0, SHARDS, LOG_BYTES);
	rig_engine = ENGINE_HERMES;
	node->config.sessions_max = CLIENTS;
	node->config.clients_max = *state ? 0 : MANY;
	node->config.session_window = SESSION_WINDOW;
	node->config.store.keys_max = 4 * SHARDS * AT_ONCE;
	node->config.store.blob_bytes = 8 << 20;
	rig_start(0);
	rig_serve();
	rig_turn(100000000);
	open_all();
	for (uint32_t i = 0; i < ROUNDS; i++)
		for (uint16_t s = 0; s < SHARDS; s++) {
			ask_shard = s;
			stored += put_many(s, i / (SESSION_WINDOW / AT_ONCE), "v");
			asked += AT_ONCE;
			assert_true(worker_log_slack(node->worker) >= 0);
		}
	if (*state)
		assert_in_range(stored, asked / 4, asked - 1);
	else
		assert_int_equal(stored, asked);
	rig_stop(0);
	rig_start(0);
	assert_int_equal(worker_log_lacks(node->worker), 0);
	ask_shard = 0;
	rig_end();
}

/* put_keys: so many, from the first on, each with a long value. */
static void put_keys(uint32_t first, uint32_t count)
{
	struct wire_message m[A_FRAME / 4];
	char key[ARRAY_LEN(m)][16], value[201];

	memset(value, 'v', sizeof(value));
	value[sizeof(value) - 1] = 0;
	for (uint32_t i = 0; i < count; i += ARRAY_LEN(m)) {
		for (uint32_t k = 0; k < ARRAY_LEN(m); k++) {
			snprintf(key[k], sizeof(key[k]), "k%u", first + i + k);
			m[k] = message(WIRE_PUT, ++request[0][0], key[k], value);
		}
		rig.replies = 0;
		ask(0, session[0][0], m, ARRAY_LEN(m));
		for (uint32_t turn = 0; turn < 10000 && rig.replies < ARRAY_LEN(m); turn++)
			rig_turn(RIG_TURN_NS);
		assert_int_equal(rig.replies, ARRAY_LEN(m));
		assert_int_equal(rig.reply[0].status, STATUS_OK);
	}
}

/*
 * Engine hermes: a node comes back, whose small log is nearly full, and many clients have come
 * meanwhile. What it copies of them must find room in the log, too: moving needs it.
 */
static void clients_come_by_a_copy(void **state)
{
	struct worker *w;
	int64_t least = INT64_MAX;
	struct view v = { .epoch = 1, .first_disk = true, .members = 3, .recovered = 3 };

	(void)state;
	rig_make(2, 1);
	format(0, 1, 4 * LOG_BYTES);
	format(1, 1, LOG_BYTES);
	for (uint8_t n = 0; n < 2; n++) {
		rig.node[n].config.clients_max = 16384;
		rig.node[n].config.session_window = SESSION_WINDOW;
		rig.node[n].config.store.keys_max = 4 * RESTING;
		rig.node[n].config.store.blob_bytes = 16 << 20;
		rig.node[n].config.join_delta = true;
		rig_start(n);
		v.incarnation[n] = rig.node[n].sb.incarnation;
		v.since[n] = 1;
	}
	rig_install(&v);
	session[0][0] = open_one(0, 1);
	request[0][0] = 0;
	put_keys(0, RESTING);
	for (uint32_t i = 0; wal_first(rig.node[1].worker->log.wal) < 20; i++)
		put_keys(i % 16 * 64, 64);
	rig_stop(1);
	v.epoch++;
	v.members = v.recovered = 1;
	rig_install(&v);
	for (uint32_t c = 1; c < COMING; c++) {
		session[1][0] = open_one(0, 1 + c);
		request[1][0] = 0;
		if (c < 128)
			assert_int_equal(put_many(1, 0, "v"), AT_ONCE);
	}
	rig_start(1);
	w = rig.node[1].worker;
	v.epoch++;
	v.shadows = 2;
	v.recovered = 0;
	v.incarnation[1] = rig.node[1].sb.incarnation;
	v.since[1] = v.epoch;
	rig_install(&v);
	for (uint32_t i = 0; i < 100000 && !worker_joined(w); i++) {
		rig_turn(RIG_TURN_NS);
		least = least < worker_log_slack(w) ? least : worker_log_slack(w);
	}
	assert_true(worker_joined(w));
	for (uint32_t i = 0; i < 200; i++) {
		put_keys(i % 16 * 64, 64);
		least = least < worker_log_slack(w) ? least : worker_log_slack(w);
	}
	assert_true(least >= 0);
	rig_end();
}

int main(void)
{
	static char raft[] = "raft";
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(clients_come_by_a_copy),
		cmocka_unit_test_prestate(many_shards_in_a_small_log, NULL),
		cmocka_unit_test_prestate(many_shards_in_a_small_log, raft),
	};

	name_keys();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
