/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_worker_copy.c: workers, engine raft: a node copies a shard whose clients have done a lot,
 * into a log that goes round meanwhile.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "replication/core/replica_common.h"
#include "tests/unit/dataplane/worker_client.h"

#define CLIENTS 128u
#define WINDOW	256u /* of each client so many outcomes are known: together a sixth of the log */
#define KEYS	2000u
#define COPIED	1900u /* keys, when the node dies */
#define AT_ONCE 8u
#define NEW	2u /* the node that copies */

static uint64_t session[CLIENTS], request[CLIENTS];

/* do_some: AT_ONCE requests of one client at node 0, about as many keys from this one on. */
static void do_some(uint32_t client, enum wire_type type, uint32_t key, const char *value)
{
	struct wire_message m[AT_ONCE];
	char name[AT_ONCE][16];

	rig.replies = 0;
	for (uint32_t i = 0; i < AT_ONCE; i++) {
		snprintf(name[i], sizeof(name[i]), "k%u", (key + i) % KEYS);
		m[i] = message(type, ++request[client], name[i], value);
		ask(0, session[client], &m[i], 1);
	}
	for (uint32_t turn = 0; turn < 10000 && rig.replies < AT_ONCE; turn++)
		rig_turn(RIG_TURN_NS);
	assert_int_equal(rig.replies, AT_ONCE);
	for (uint32_t i = 0; i < AT_ONCE; i++)
		assert_int_equal(rig.reply[i].status, STATUS_OK);
}

/* fill: two nodes hold all keys, and what they know of their clients takes the most there is. */
static void fill(struct view *v, const char *value)
{
	rig_engine = ENGINE_RAFT;
	rig_make(3, 1);
	rig_engine = ENGINE_HERMES;
	for (uint8_t n = 0; n < 3; n++) {
		struct worker_config *c = &rig.node[n].config;

		c->sessions_max = CLIENTS;
		c->session_window = WINDOW;
		c->store.keys_max = 2 * KEYS;
		c->store.blob_bytes = 4 << 20;
		c->join_bytes_per_s = 50000000;
		if (n == NEW)
			continue;
		rig_start(n);
		v->incarnation[n] = rig.node[n].sb.incarnation;
		v->since[n] = 1;
	}
	rig_install(v);
	rig_turn(200000000);
	for (uint32_t c = 0; c < CLIENTS; c++) {
		session[c] = open_session(0, c + 1, 1);
		request[c] = 0;
	}
	for (uint32_t i = 0; i < CLIENTS * WINDOW; i += AT_ONCE)
		do_some(i / AT_ONCE % CLIENTS, WIRE_PUT, i, value);
	/* Who copies begins with nothing: deletes have been forgotten. */
	do_some(0, WIRE_DEL, 0, "");
	for (uint32_t i = 0; i < 100; i++)
		do_some(i, WIRE_PUT, AT_ONCE, value);
	rig_turn(200000000);
}

/* begin: the new node's next life, in which it is to copy all. */
static const struct replica *begin(struct view *v)
{
	rig_start(NEW);
	v->epoch++;
	v->incarnation[NEW] = rig.node[NEW].sb.incarnation;
	v->since[NEW] = v->epoch;
	rig_install(v);
	return worker_replica(rig.node[NEW].worker, 0);
}

/* copy_after: the node dies so often before all keys are there; then nobody disturbs it. */
static void copy_after(uint32_t deaths)
{
	struct view v = { .epoch = 1, .first_disk = true, .members = 3, .recovered = 3 };
	char value[800];

	memset(value, 'v', sizeof(value));
	value[sizeof(value) - 1] = 0;
	fill(&v, value);
	v.shadows = 1u << NEW;
	v.recovered = 0;
	for (uint32_t i = 0; i < deaths; i++) {
		const struct replica *r = begin(&v);

		while (r->counters.copies_merged < COPIED)
			rig_turn(RIG_TURN_NS);
		assert_int_equal(r->counters.resets, 1);
		rig_stop(NEW);
	}
	begin(&v);
	for (uint32_t i = 0; i < 100 && !worker_joined(rig.node[NEW].worker); i++)
		rig_turn(5000000);
	for (uint32_t i = 0; i < 500; i++) {
		do_some(i % CLIENTS, WIRE_PUT, AT_ONCE, value);
		assert_true(worker_log_slack(rig.node[NEW].worker) >= 0);
	}
	rig_turn(20000000);
	assert_true(worker_joined(rig.node[NEW].worker));
	rig_end();
}

/*
 * When a copy ends, what is known of the clients is there at once, and must be written again when
 * the oldest segment goes. In a log that had gone round by then there was no room for that: it came
 * to a stand for good.
 */
static void many_clients_come_at_once(void **state)
{
	(void)state;
	for (uint32_t deaths = 5; deaths < 7; deaths++)
		copy_after(deaths);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(many_clients_come_at_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
