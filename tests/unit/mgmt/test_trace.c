/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_trace.c: from the taps of three workers to spans, time lines and the busiest; with either
 * engine. The workers share one clock, so where a time line puts things can be checked.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/telemetry/busiest.h"
#include "mgmt/telemetry/spans.h"
#include "mgmt/telemetry/timeline.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/worker_client.h"

#define MS 1000000ull

static struct tap_ring ring[RIG_NODES];
static struct spans *spans[RIG_NODES];
static json_t *told[RIG_NODES];
static uint64_t session, next_id;

static const enum slow_cause nothing_slow[NODES_MAX];

static struct packet_owner owner_of(uint8_t n)
{
	return (struct packet_owner) { RIG_CLUSTER, n };
}

static int64_t number(const json_t *object, const char *name)
{
	return json_integer_value(json_object_get(object, name));
}

/* begin: raft: that engine. Requests go to a node that does not lead: returns which. */
static uint8_t begin(bool raft, enum tap_want want)
{
	uint8_t origin;

	rig_engine = raft ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(3, 1);
	rig_engine = ENGINE_HERMES;
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		memset(&ring[n], 0, offsetof(struct tap_ring, data));
		rig.node[n].config.tap = &ring[n];
		rig_start(n);
	}
	rig_serve();
	rig_turn(100 * MS);
	origin = raft &&
		 raft_role(replica_raft(worker_replica(rig.node[0].worker, 0))) == RAFT_LEADER;
	session = open_session(origin, 7, 1);
	next_id = 1;
	for (uint8_t n = 0; n < RIG_NODES; n++)
		ring[n].want = want;
	return origin;
}

static void put(uint8_t n, const char *key)
{
	struct wire_message m = message(WIRE_PUT, next_id++, key, "value");

	expect_status(n, session, &m, STATUS_OK);
}

/* tell: what is in the taps, as spans. */
static void tell(const struct spans_filter *filter)
{
	const struct tap_record *r;

	rig_turn(20 * MS);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		struct packet_owner owner = owner_of(n);

		spans[n] = spans_new(&owner, filter);
		for (; (r = tap_first(&ring[n])) != NULL; tap_drop(&ring[n], r))
			spans_add(spans[n], &(struct spans_source) { 0 }, r);
		json_decref(told[n]);
		told[n] = spans_report(spans[n], rig.now_ns, rig.now_ns);
		free(spans[n]);
	}
}

/* slowest: the time line of the slowest request there. known: bitmap: nodes that were watched. */
static const struct timeline *slowest(uint8_t origin, uint8_t known)
{
	static struct timeline line;
	const struct span *at[NODES_MAX] = { NULL };
	struct span span[RIG_NODES], part;
	json_t *one;
	size_t i;

	assert_true(json_array_size(json_object_get(told[origin], "requests")) > 0);
	span_read(json_array_get(json_object_get(told[origin], "requests"), 0), &span[origin]);
	at[origin] = &span[origin];
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		json_array_foreach(json_object_get(told[n], "parts"), i, one)
		{
			span_read(one, &part);
			if (n == origin || !(known >> n & 1) ||
			    part.request_id.request != span[origin].request_id.request)
				continue;
			span[n] = part;
			at[n] = &span[n];
		}
	}
	timeline_make(at, origin, nothing_slow, &line);
	return &line;
}

static uint32_t place_of(const struct timeline *line, uint8_t node, uint8_t what, uint8_t peer)
{
	for (uint32_t i = 0; i < line->step_count; i++)
		if (line->step[i].node == node && line->step[i].what == what &&
		    line->step[i].peer == peer)
			return i;
	fail_msg("node %u has no step %s", node, span_what_name((enum span_what)what));
	return 0;
}

/* ---- the ring -------------------------------------------------------------------------------- */

/* What is taken is what was put, lap after lap; a full one takes nothing until it is empty. */
static void the_ring_marks_its_gaps(void **state)
{
	uint8_t data[TAP_DATA_MAX];
	uint64_t put_count = 0, taken = 0;
	const struct tap_record *r;

	(void)state;
	memset(&ring[0], 0, offsetof(struct tap_ring, data));
	for (uint32_t lap = 0; lap < 3; lap++) {
		struct tap_record record = { .kind = TAP_RX };

		do {
			record.value = put_count;
			record.bytes = put_count * 37 % (TAP_DATA_MAX + 1) & 0xfff;
			memset(data, (int)(put_count & 0xff), sizeof(data));
		} while (tap_put(&ring[0], &record, data) && ++put_count);
		assert_int_equal(tap_first(&ring[0])->kind, lap == 0 ? TAP_RX : TAP_GAP);
		for (; (r = tap_first(&ring[0])) != NULL; tap_drop(&ring[0], r)) {
			assert_false(tap_put(&ring[0], &record, data));
			if (r->kind == TAP_GAP)
				continue;
			memset(data, (int)(taken & 0xff), sizeof(data));
			assert_int_equal(r->value, taken++);
			assert_memory_equal(r + 1, data, r->bytes);
		}
		assert_int_equal(taken, put_count);
	}
}

static void off_it_takes_nothing(void **state)
{
	uint8_t origin = begin(*state, TAP_NOTHING);

	put(origin, "key");
	for (uint8_t n = 0; n < RIG_NODES; n++)
		assert_null(tap_first(&ring[n]));
	rig_end();
}

/* ---- time lines ------------------------------------------------------------------------------ */

static void a_write_at_three_nodes(void **state)
{
	struct spans_filter filter = { .key_bytes = 6, .key = "wanted" };
	uint8_t origin = begin(*state, TAP_ALL);
	const struct timeline *line;
	uint32_t disks = 0;

	put(origin, "other");
	put(origin, "wanted");
	put(origin, "wanted, too");
	tell(&filter);
	assert_int_equal(number(told[origin], "matched"), 1);
	line = slowest(origin, 7);
	assert_int_equal(place_of(line, origin, SPAN_ASKED, SPAN_NO_PEER), 0);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		uint32_t durable = place_of(line, n, SPAN_DURABLE, SPAN_NO_PEER);

		assert_true(place_of(line, n, SPAN_LOGGED, SPAN_NO_PEER) < durable);
		disks += line->step[durable].us <=
			 line->step[place_of(line, origin, SPAN_ANSWERED, SPAN_NO_PEER)].us;
	}
	assert_true(disks >= (*state ? 2 : 3));
	for (const struct timeline_step *s = line->step; s < line->step + line->step_count; s++)
		if (s->what <= SPAN_COMMIT_CAME && s->what % 2 == 1) /* it had left before */
			assert_true(line->step[place_of(line, s->peer, s->what - 1, s->node)].us <=
				    s->us);
	rig_end();
}

/* With raft one slow disk holds up nobody: two do, and the faster of them decides. */
static void a_slow_disk_is_named(void **state)
{
	struct spans_filter filter = { .slower_us = 600 };
	uint8_t origin = begin(*state, TAP_ALL), other = !origin;

	put(origin, "fast");
	sim_disk_slow(rig.node[2].disk, 50, UINT64_MAX);
	if (*state)
		sim_disk_slow(rig.node[other].disk, 250, UINT64_MAX);
	put(origin, "slow");
	tell(&filter);
	assert_int_equal(number(told[origin], "matched"), 1);
	assert_int_equal(slowest(origin, 7)->cause, TIMELINE_DISK);
	assert_int_equal(slowest(origin, 7)->node, 2);
	assert_int_equal(slowest(origin, 0)->cause, TIMELINE_PEER);
	rig_end();
}

/* A request that a node has dropped was said to have waited for its turn. */
static void what_is_never_answered(void **state)
{
	struct wire_message m = message(WIRE_PUT, 9, "key", "value");
	struct spans_filter filter = { .slower_us = 1000 };

	(void)state;
	begin(false, TAP_ALL);
	rig_stop(2);
	ask(0, session, &m, 1);
	tell(&filter);
	assert_true(json_is_null(json_object_get(
		json_array_get(json_object_get(told[0], "requests"), 0), "status")));
	assert_int_equal(slowest(0, 7)->cause, TIMELINE_SILENT);
	assert_int_equal(slowest(0, 7)->node, 2);
	m.id = 0;
	ask(0, session, &m, 1);
	tell(&filter);
	assert_int_equal(slowest(0, 7)->cause, TIMELINE_SILENT);
	assert_int_equal(slowest(0, 7)->node, 0);
	rig_end();
}

/* Of the time between sending and its acknowledgement the peer accounts for little. */
static void the_link_or_a_processor(void **state)
{
	const uint8_t none = SPAN_NO_PEER;
	struct span sender = { .us = 9020,
			       .step_count = 6,
			       .step = { { 0, SPAN_ASKED, none },
					 { 5, SPAN_LOGGED, none },
					 { 10, SPAN_SENT, 1 },
					 { 200, SPAN_DURABLE, none },
					 { 9010, SPAN_ACKED, 1 },
					 { 9020, SPAN_ANSWERED, none } } };
	struct span peer = { .step_count = 4,
			     .step = { { 0, SPAN_RECEIVED, 0 },
				       { 5, SPAN_LOGGED, none },
				       { 195, SPAN_DURABLE, none },
				       { 200, SPAN_ACK_SENT, 0 } } };
	const struct span *at[NODES_MAX] = { &sender, &peer };
	static struct timeline line;

	(void)state;
	timeline_make(at, 0, nothing_slow, &line);
	assert_int_equal(line.cause, TIMELINE_LINK);
	assert_int_equal(line.us, 8800);
	assert_int_equal(line.step[place_of(&line, 1, SPAN_RECEIVED, 0)].us, 10 + 4400);
	peer.waited_us = 8000;
	timeline_make(at, 0, nothing_slow, &line);
	assert_int_equal(line.cause, TIMELINE_PROCESSOR);
	assert_int_equal(line.node, 1);
}

/* ---- the busiest ----------------------------------------------------------------------------- */

static void add_request(struct busiest *b, uint16_t port, uint64_t id, const char *key)
{
	struct {
		struct tap_record r;
		uint8_t payload[128];
	} frame = { .r = { .at_ns = id * 1000, .kind = TAP_RX, .ip = 0x0a000001, .port = port } };
	struct wire_message m = message(WIRE_GET, id, key, "");

	wire_header_encode(frame.payload, &(struct wire_header) { .kind = WIRE_REQUEST,
								  .session = 1,
								  .from = WIRE_NODE_CLIENT });
	wire_message_encode(frame.payload + WIRE_HEADER_BYTES, &m);
	frame.r.bytes = (WIRE_HEADER_BYTES + wire_message_bytes(&m)) & 0xfff;
	wire_seal(frame.payload, frame.r.bytes);
	busiest_add(b, &frame.r);
}

/* One in fifty, among far more programs and keys than there are places. */
static void the_busiest_of_many(void **state)
{
	struct packet_owner owner = owner_of(0);
	struct busiest *b = busiest_new(&owner);
	const json_t *program, *key;
	char name[24];
	json_t *all;

	(void)state;
	for (uint32_t i = 1; i <= 50000; i++) {
		snprintf(name, sizeof(name), "key%u", i % 50 == 0 ? 0 : i);
		add_request(b, i % 50 == 0 ? 0 : (uint16_t)i, i, name);
	}
	all = busiest_report(b, 50 * MS, 2);
	program = json_array_get(json_object_get(all, "programs"), 0);
	key = json_array_get(json_object_get(all, "keys"), 0);
	assert_string_equal(json_string_value(json_object_get(program, "address")), "10.0.0.1:0");
	assert_int_equal(number(program, "requests_s"), 2000);
	assert_in_range(number(program, "oldest_us"), 40000, 50000);
	assert_string_equal(json_string_value(json_object_get(key, "key")), "key0");
	assert_int_equal(number(key, "requests_s"), 2000);
	json_decref(all);
	free(b);
}

static const char *text(const json_t *object, const char *name)
{
	const char *value = json_string_value(json_object_get(object, name));

	return value ? value : "";
}

static const json_t *row_with(const json_t *rows, const char *field, const char *value)
{
	for (size_t i = 0; i < json_array_size(rows); i++)
		if (strcmp(text(json_array_get(rows, i), field), value) == 0)
			return json_array_get(rows, i);
	fail_msg("no row has the %s '%s'", field, value);
	return NULL;
}

/* An application, the gateway and a hosted database write from the same address. */
static void put_in_each_role(void)
{
	begin(false, TAP_ALL);
	put(0, ".redis/2/native");
	session = open_with_role(0, 8, WIRE_ROLE_GATEWAY);
	put(0, ".redis/12/cart");
	put(0, ".redis/0/.redis/escaped");
	put(0, "plain");
	put(0, ".redis/users");
	session = open_with_role(0, 9, WIRE_ROLE_HOSTED);
	put(0, "record");
}

static void own_clients_share_a_row(void **state)
{
	struct packet_owner owner = owner_of(0);
	struct busiest *b = busiest_new(&owner);
	const struct tap_record *r;

	(void)state;
	put_in_each_role();
	for (; (r = tap_first(&ring[0])) != NULL; tap_drop(&ring[0], r))
		busiest_add(b, r);
	json_t *all = busiest_report(b, rig.now_ns, 1);
	const json_t *clients = json_object_get(all, "programs"),
		     *keys = json_object_get(all, "keys");

	assert_int_equal(json_array_size(clients), 2);
	assert_int_equal(number(row_with(clients, "user", "(cairn)"), "requests_s"), 5);
	assert_int_equal(number(row_with(clients, "user", "(anonymous)"), "requests_s"), 1);
	assert_int_equal(json_array_size(keys), 1);
	assert_string_equal(text(row_with(keys, "key", ".redis/2/native"), "user"), "(anonymous)");
	json_decref(all);
	free(b);
	rig_end();
}

static void redis_keys_keep_their_names(void **state)
{
	static const struct {
		const char *key, *interface, *database;
	} expected[] = {
		{ ".redis/2/native", "libcairn", "" }, { "cart", "gateway", "12" },
		{ ".redis/escaped", "gateway", "0" },  { "plain", "gateway", "0" },
		{ ".redis/users", "gateway", "" },     { "record", "hosted", "" },
	};

	(void)state;
	put_in_each_role();
	tell(&(struct spans_filter) { 0 });
	for (size_t i = 0; i < ARRAY_LEN(expected); i++) {
		const json_t *request =
			row_with(json_object_get(told[0], "requests"), "key", expected[i].key);

		assert_string_equal(text(request, "interface"), expected[i].interface);
		assert_string_equal(text(request, "database"), expected[i].database);
	}
	rig_end();
}

static void a_retransmission_is_not_a_request(void **state)
{
	struct packet_owner owner = owner_of(0);
	struct busiest *b = busiest_new(&owner);

	(void)state;
	add_request(b, 1, 1, "key");
	add_request(b, 1, 1, "key");
	json_t *all = busiest_report(b, MS, 1);

	assert_int_equal(number(json_array_get(json_object_get(all, "programs"), 0), "requests_s"),
			 1);
	json_decref(all);
	free(b);
}

/* Frames are in the tap before anybody has checked them. */
static void forged_frames_do_no_harm(void **state)
{
	uint8_t origin = begin(*state, TAP_ALL);
	struct packet_owner owner = owner_of(origin);
	struct spans *s = spans_new(&owner, &(struct spans_filter) { 0 });
	struct busiest *b = busiest_new(&owner);
	const struct tap_record *r;
	struct {
		struct tap_record r;
		uint8_t payload[TAP_DATA_MAX];
	} forged;
	uint64_t random = 1;

	put(origin, "key");
	expect_get(origin, session, "key", "value");
	for (; (r = tap_first(&ring[origin])) != NULL; tap_drop(&ring[origin], r)) {
		for (uint32_t i = 0; r->kind <= TAP_TX && i < 500; i++) {
			memcpy(&forged, r, sizeof(*r) + r->bytes);
			random = packet_hash(random, 0, 0);
			forged.payload[random % r->bytes] = (uint8_t)(random >> 32);
			wire_seal(forged.payload, r->bytes);
			spans_add(s, &(struct spans_source) { 0 }, &forged.r);
			busiest_add(b, &forged.r);
		}
	}
	json_decref(told[0]);
	told[0] = spans_report(s, rig.now_ns, rig.now_ns);
	assert_true(number(told[0], "matched") > 10);
	json_decref(busiest_report(b, rig.now_ns, 1));
	free(s);
	free(b);
	rig_end();
}

#define BOTH_ENGINES(test) cmocka_unit_test(test), cmocka_unit_test_prestate(test, &rig)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_ring_marks_its_gaps),
		BOTH_ENGINES(off_it_takes_nothing),
		BOTH_ENGINES(a_write_at_three_nodes),
		BOTH_ENGINES(a_slow_disk_is_named),
		cmocka_unit_test(what_is_never_answered),
		cmocka_unit_test(the_link_or_a_processor),
		cmocka_unit_test(the_busiest_of_many),
		cmocka_unit_test(own_clients_share_a_row),
		cmocka_unit_test(redis_keys_keep_their_names),
		cmocka_unit_test(a_retransmission_is_not_a_request),
		BOTH_ENGINES(forged_frames_do_no_harm),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
