/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The client core's retries never execute an update twice, nor one that it reports as refused.
 *
 * The model servers lose, duplicate and replay requests, and crash with updates in flight, some of
 * which still take effect. A retry waits until the previous incarnation has ended. Only the server
 * that executed an update remembers its conflict.
 */
#include "tests/unit/client/client_rig.h"

#include <stdio.h>
#include <stdlib.h>

#define FAILOVER 4000u

static int setup(void **state)
{
	struct rig *r = malloc(sizeof(*r));

	rig_make(r, 1024, 1, FAILOVER);
	r->any = true;
	*state = r;
	return 0;
}

#define MINI_OPS 2000u
#define MINI_IDS (8 * MINI_OPS) /* a refused request takes a new ID */

struct mini {
	struct rig *r;
	uint64_t random;
	uint32_t effects[MINI_OPS];	 /* by the tag, which is the request's key */
	bool running[SERVERS][MINI_IDS]; /* by request id */
	bool refused[SERVERS][MINI_IDS]; /* conflicts that this incarnation remembers */
	uint32_t tag_of[MINI_IDS];
	uint32_t by_id[MINI_IDS]; /* effects, which all replicas know */
	bool down[SERVERS];
	uint8_t old[64][FRAME_PAYLOAD_MAX];
	uint32_t old_bytes[64];
	uint8_t old_server[64];
};

static void mini_effect(struct mini *w, uint64_t id)
{
	if (w->by_id[id]++ == 0)
		w->effects[w->tag_of[id]]++;
}

static void mini_reply(struct mini *w, uint8_t server, uint64_t session, uint64_t id,
		       enum status status)
{
	struct wire_header h = { .kind = WIRE_REPLY,
				 .cluster = CLUSTER,
				 .session = session,
				 .to_incarnation = w->r->lives[server],
				 .from = w->r->node[server],
				 .to = WIRE_NODE_CLIENT };
	struct wire_message m = {
		.type = WIRE_RESULT, .id = id, .status = (uint8_t)status, .ts = { 2, 1 }
	};

	if (random_next(&w->random) % 8 != 0)
		push(w->r, &h, &m);
}

static void mini_request(struct mini *w, uint8_t server, const struct wire_header *h,
			 const struct wire_message *m)
{
	uint32_t tag = (uint32_t)strtoul((const char *)m->key, NULL, 10);
	uint32_t prior_node = server_at(w->r, m->prior >> 24);

	assert_true(m->id < MINI_IDS);
	if (h->session != w->r->sessions[server] || h->to_incarnation != w->r->lives[server]) {
		mini_reply(w, server, h->session, m->id, STATUS_NO_SESSION);
		return;
	}
	w->tag_of[m->id] = tag;
	if (w->by_id[m->id]) {
		mini_reply(w, server, h->session, m->id, STATUS_OK);
	} else if (w->refused[server][m->id]) {
		mini_reply(w, server, h->session, m->id, STATUS_CONFLICT);
	} else if (m->prior && w->r->lives[prior_node] == writer_incarnation(m->prior) &&
		   prior_node != server) {
		mini_reply(w, server, h->session, m->id, STATUS_WAIT);
	} else {
		w->running[server][m->id] = true;
	}
}

static void mini_frame(struct mini *w, uint8_t server, const uint8_t *payload, uint32_t bytes)
{
	uint32_t offset = WIRE_HEADER_BYTES;
	struct wire_header h;
	struct wire_message m;

	if (w->down[server])
		return;
	assert_int_equal(wire_header_decode(payload, bytes, &h), WIRE_OK);
	while (offset < bytes) {
		assert_int_equal(wire_message_decode(payload, bytes, WIRE_REQUEST, &offset, &m),
				 WIRE_OK);
		if (m.type == WIRE_OPEN) {
			w->r->seen[0] = m;
			say_opened(w->r, server);
		} else {
			mini_request(w, server, &h, &m);
		}
	}
}

/* Executes this percentage of the running updates. */
static void mini_run(struct mini *w, uint8_t server, uint32_t percent, bool answer_it)
{
	for (uint64_t id = 1; id < MINI_IDS; id++) {
		if (!w->running[server][id] || random_next(&w->random) % 100 >= percent)
			continue;
		w->running[server][id] = false;
		if (w->by_id[id] == 0 && w->tag_of[id] % 4 == 3 && random_next(&w->random) % 2)
			w->refused[server][id] = true;
		else
			mini_effect(w, id);
		if (answer_it)
			mini_reply(w, server, w->r->sessions[server], id,
				   w->by_id[id] ? STATUS_OK : STATUS_CONFLICT);
	}
}

static void mini_crash(struct mini *w, uint8_t server)
{
	mini_run(w, server, 50, false);
	memset(w->running[server], 0, sizeof(w->running[server]));
	memset(w->refused[server], 0, sizeof(w->refused[server]));
	w->down[server] = true;
}

static void mini_step(struct mini *w)
{
	struct rig *r = w->r;

	while (pull(r)) {
		uint64_t chance = random_next(&w->random) % 16;
		uint32_t slot = (uint32_t)(random_next(&w->random) % 64);

		memcpy(w->old[slot], r->payload, r->bytes);
		w->old_bytes[slot] = r->bytes;
		w->old_server[slot] = r->server;
		for (uint32_t copies = chance == 0 ? 0 : chance == 1 ? 2 : 1; copies > 0; copies--)
			mini_frame(w, w->old_server[slot], w->old[slot], w->old_bytes[slot]);
		r->bytes = 0;
	}
	if (random_next(&w->random) % 8 == 0) {
		uint32_t slot = (uint32_t)(random_next(&w->random) % 64);

		if (w->old_bytes[slot])
			mini_frame(w, w->old_server[slot], w->old[slot], w->old_bytes[slot]);
	}
	for (uint8_t s = 0; s < SERVERS; s++) {
		if (!w->down[s]) {
			mini_run(w, s, 30, true);
			if (random_next(&w->random) % 60 == 0)
				mini_crash(w, s);
		} else if (random_next(&w->random) % (s == 0 ? 400 : 20) == 0) {
			w->down[s] = false;
			r->lives[s]++;
			r->sessions[s] += 1000;
		}
	}
	tick(r, RETRANSMIT / 2);
}

static void mini_cluster(struct rig *r)
{
	struct mini *w = calloc(1, sizeof(*w));
	uint32_t finished = 0, next = 0, status_count[STATUS_COUNT] = { 0 };
	uint32_t status_of[MINI_OPS] = { 0 };
	struct client_completion done;
	char key[16];

	w->r = r;
	r->timeout_ns = 4 * TIMEOUT;
	w->random = 20261121;
	while (finished < MINI_OPS) {
		while (next < MINI_OPS && next - finished < 12) {
			snprintf(key, sizeof(key), "%u,", next);
			r->begin = (uint8_t)(next % SERVERS);
			assert_int_equal(submit(r, WIRE_PUT, key, next), STATUS_OK);
			next++;
		}
		mini_step(w);
		while (client_core_complete(r->core, &done)) {
			status_of[done.tag] = done.status;
			status_count[done.status]++;
			finished++;
		}
	}
	for (uint32_t i = 0; i < 2000; i++) /* drains the requests in flight */
		mini_step(w);
	for (uint32_t tag = 0; tag < MINI_OPS; tag++) {
		if (w->effects[tag] > 1)
			fail_msg("update %u took effect %u times", tag, w->effects[tag]);
		if (status_of[tag] == STATUS_OK && w->effects[tag] != 1)
			fail_msg("update %u is OK and did not take effect", tag);
		if (status_of[tag] != STATUS_OK && status_of[tag] != STATUS_UNKNOWN &&
		    w->effects[tag] != 0)
			fail_msg("update %u is %s and took effect", tag,
				 status_name((enum status)status_of[tag]));
	}
	assert_true(status_count[STATUS_OK] > MINI_OPS * 8 / 10);
	assert_true(status_count[STATUS_CONFLICT] > 100);
	assert_true(counters(r)->retries > 80);
	free(w);
}

static void test_mini_cluster(void **state)
{
	mini_cluster(*state);
}

/* The server list omits some nodes and is not ordered by node ID. */
static void test_mini_cluster_in_disorder(void **state)
{
	static const uint8_t node[SERVERS] = { 5, 0, 1 };
	struct rig *r = *state;

	memcpy(r->node, node, sizeof(node));
	mini_cluster(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_mini_cluster, setup, rig_teardown),
		cmocka_unit_test_setup_teardown(test_mini_cluster_in_disorder, setup, rig_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
