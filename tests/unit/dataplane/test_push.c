/* SPDX-License-Identifier: Apache-2.0 */
/* Pushed values between the client core and three workers: their cost, limits and fallbacks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/client/core/core_priv.h"
#include "dataplane/large/large_priv.h"
#include "dataplane/worker_priv.h"
#include "replication/core/crc.h"
#include "replication/core/replica_common.h"
#include "replication/raft_shard/raft_shard.h"
#include "replication/replica.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/worker_rig.h"

#define OPS	   200u
#define BODY_BYTES (PIECE_BYTES - 2) /* one fragment, but too long to be stored inline */
#define BYTES_MAX  (PUSH_BYTES_MAX + 1)
#define MS	   1000000ull

static struct client_core *core;
static uint8_t buffer[OPS][BYTES_MAX];

static struct {
	uint32_t sent[WIRE_RESULT + 1]; /* messages by type */
	uint32_t lose_piece;		/* the number of the PIECE to drop, from 1 */
	uint64_t lose_entry;		/* the Raft entry that node `lose_to` does not receive */
	uint8_t lose_to;
	struct frame_addr source;
} net;

static bool carries_lost_entry(const uint8_t *payload, uint32_t bytes)
{
	struct raft_message m;

	for (uint32_t offset = WIRE_HEADER_BYTES; offset < bytes;) {
		assert_int_equal(raft_message_decode(payload, bytes, &offset, &m), WIRE_OK);
		if (m.entry.index == net.lose_entry)
			return true;
	}
	return false;
}

static bool drops(const struct netdev_buf *buf)
{
	const uint8_t *payload = buf->data + FRAME_HEADERS_BYTES;
	uint32_t bytes = buf->bytes - FRAME_HEADERS_BYTES;
	struct wire_message m;
	struct wire_header h;
	bool lost = false;

	if (wire_header_decode(payload, bytes, &h) != WIRE_OK || h.kind == WIRE_PATH)
		return false;
	if (h.kind == WIRE_RAFT)
		return net.lose_entry != 0 && h.to == net.lose_to &&
		       carries_lost_entry(payload, bytes);
	for (uint32_t offset = WIRE_HEADER_BYTES; offset < bytes;) {
		assert_int_equal(wire_message_decode(payload, bytes, h.kind, &offset, &m), WIRE_OK);
		lost |= ++net.sent[m.type] == net.lose_piece && m.type == WIRE_PIECE;
	}
	return lost;
}

static void receive(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	client_core_input(core, from, payload, bytes, rig.now_ns);
}

static void send_all(void)
{
	uint8_t data[NETDEV_FRAME_MAX], *payload = data + FRAME_HEADERS_BYTES, server;
	uint16_t shard;
	uint32_t bytes;

	while ((bytes = client_core_output(core, payload, &server, &shard, rig.now_ns)) != 0) {
		struct frame_addr to = rig_addr(server, shard);
		struct netdev_buf buf = { .data = data };

		assert_true(bytes <= datagram_max_bytes(core, server));
		buf.bytes = frame_udp_finish(data, bytes, &net.source, &to);
		if (!drops(&buf))
			rig_deliver(&rig.node[server].net, &buf);
	}
}

static uint8_t byte_of(uint32_t key, uint32_t bytes, uint32_t at)
{
	return (uint8_t)((key * 31 + bytes + at) * 0x9e3779b1u >> 24);
}

static void submit(enum wire_type type, uint8_t server, uint32_t key, uint32_t bytes)
{
	struct client_op op = { .type = type,
				.server = server,
				.key = (const uint8_t *)&key,
				.key_bytes = sizeof(key),
				.body = buffer[key],
				.body_bytes = type == WIRE_GET ? BYTES_MAX : bytes };

	for (uint32_t at = 0; at < bytes; at++)
		buffer[key][at] = type == WIRE_GET ? 0 : byte_of(key, bytes, at);
	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
}

static void finish(void)
{
	struct client_completion done;

	while (client_core_open(core) != 0) {
		client_core_tick(core, rig.now_ns);
		send_all();
		rig_turn(RIG_TURN_NS);
		while (client_core_complete(core, &done))
			assert_int_equal(done.status, STATUS_OK);
	}
	assert_int_equal(core->push.sending | core->push.receiving, 0);
}

/* Runs one operation on each of `keys` keys concurrently, and counts their messages. */
static void run(enum wire_type type, uint8_t server, uint32_t keys, uint32_t bytes)
{
	memset(net.sent, 0, sizeof(net.sent));
	for (uint32_t key = 0; key < keys; key++)
		submit(type, server, key, bytes);
	finish();
	rig_turn(MS);
	for (uint32_t key = 0; key < keys; key++)
		for (uint32_t at = 0; at < bytes; at++)
			must(buffer[key][at] == byte_of(key, bytes, at));
}

static void begin_with_memory(void **state, uint32_t blob_bytes)
{
	struct client_core_config config = { .seed = 5,
					     .cluster = RIG_CLUSTER,
					     .retransmit_ns = 20 * MS,
					     .timeout_ns = 1000 * MS,
					     .ops_max = OPS,
					     .server_count = 3,
					     .shard_count = 1 };

	memset(&net, 0, sizeof(net));
	net.source = rig_client;
	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(3, 1);
	rig.to_client = receive;
	rig.drops = drops;
	core = client_core_init(aligned_alloc(64, round_up(client_core_size(&config), 64)),
				&config);
	for (uint8_t n = 0; n < 3; n++) {
		rig.node[n].config.store.keys_max = 4096;
		rig.node[n].config.store.blob_bytes = blob_bytes;
		rig.node[n].config.wal.batch_bytes_max = 1 << 20;
		rig.node[n].config.session_window = SESSION_WINDOW;
		rig_format(n, 1, 2 * RIG_DISK_BYTES);
		rig_start(n);
	}
	rig_serve();
	rig_turn(250 * MS); /* until Raft leadership has moved to the preferred node */
	run(WIRE_PUT, 0, 1, 4096);
}

static void begin(void **state)
{
	begin_with_memory(state, 16 << 20);
}

static int end(void **state)
{
	(void)state;
	free(core);
	rig_end();
	return 0;
}

static struct replica *replica_of(uint8_t node)
{
	return worker_replica(rig.node[node].worker, 0);
}

/* Seals are written later, when the log is idle. */
static uint64_t flushes(uint8_t node)
{
	const struct wal_counters *count = wal_counters(worker_wal(rig.node[node].worker));

	return count->batches - count->seals;
}

/* Changes when a Raft node checkpoints its applied entries, four times per segment. */
static uint64_t checkpoint(uint8_t node)
{
	return rig.node[node].worker->log.ring.effects_written;
}

static void assert_pushed(uint32_t pieces)
{
	assert_int_equal(net.sent[WIRE_WANT] + net.sent[WIRE_OFFER], 0);
	assert_int_equal(net.sent[WIRE_PIECE], pieces);
}

/* ---- tests ----------------------------------------------------------------------------------- */

static void one_round_trip_and_one_flush(void **state)
{
	static const uint32_t sizes[] = {
		1350, BODY_BYTES, 1360, 1361, 4096, 8192, PUSH_BYTES_MAX
	};

	begin(state);
	for (uint32_t i = 0; i < 3 * ARRAY_LEN(sizes); i++) {
		uint64_t before[3] = { flushes(0), flushes(1), flushes(2) };
		uint32_t bytes = sizes[i / 3];
		uint64_t checkpoints[3] = { checkpoint(0), checkpoint(1), checkpoint(2) };
		uint8_t server = (uint8_t)(i % 3);
		const struct raft *raft = replica_raft(replica_of(server));
		/* A Raft follower logs the value while it forwards the update. */
		bool forwards = raft && raft_role(raft) != RAFT_LEADER;

		run(WIRE_PUT, server, 1, bytes);
		assert_pushed(3 * pieces_of(bytes));
		for (uint8_t n = 0; n < 3; n++) {
			uint32_t needed = 1 + (forwards && n == server);

			assert_in_range(flushes(n) - before[n], needed,
					needed + (checkpoint(n) != checkpoints[n]));
		}
		run(WIRE_GET, (uint8_t)((i + 1) % 3), 1, bytes);
		assert_pushed(pieces_of(bytes));
	}
	run(WIRE_PUT, 0, 1, PUSH_BYTES_MAX + 1);
	assert_int_equal(net.sent[WIRE_OFFER], 2);
	run(WIRE_GET, 1, 1, PUSH_BYTES_MAX + 1);
	assert_int_equal(net.sent[WIRE_WANT], 1);
}

static void hundreds_in_flight(void **state)
{
	begin(state);
	client_core_buffers(core, 2 * OPS);
	for (uint8_t server = 0; server < 3; server++) {
		run(WIRE_PUT, server, OPS, BODY_BYTES + server);
		assert_pushed(3 * OPS);
		run(WIRE_GET, server, OPS, BODY_BYTES + server);
		assert_pushed(OPS);
	}
}

static void credit_limits_bursts(void **state)
{
	begin(state);
	for (enum wire_type type = WIRE_PUT; type >= WIRE_GET; type--) {
		run(type, 0, OPS, 4096);
		net.sent[WIRE_PIECE] = 0;
		for (uint32_t key = 0; key < OPS; key++)
			submit(type, 0, key, 4096);
		send_all();
		rig_turn(type == WIRE_GET ? MS : 0);
		assert_in_range(net.sent[WIRE_PIECE], PUSH_WINDOW / 2, PUSH_WINDOW * 4 / 3);
		finish();
	}
	assert_int_equal(client_core_counters(core)->retransmits, 0);
}

/* Updates that a stalled peer has not acknowledged limit what is pushed to it. */
static void stalled_peer_gets_offers(void **state)
{
	begin(state);
	rig.node[2].net.down = true;
	for (uint32_t key = 0; key <= 100; key++)
		submit(WIRE_PUT, 0, key, key < 100 ? 1024 : 8192);
	send_all();
	rig_turn(MS / 2);
	assert_int_equal(net.sent[WIRE_OFFER], 2);
	rig.node[2].net.down = false;
	finish();
	run(WIRE_GET, 2, 100, 1024);
}

static void lost_fragments_are_requested(void **state)
{
	begin(state);
	for (net.lose_piece = 1; net.lose_piece <= 9; net.lose_piece++) {
		run(WIRE_PUT, 1, 1, 3000 + net.lose_piece);
		for (uint8_t n = 0; n < 3; n++) {
			run(WIRE_GET, n, 1, 3000 + net.lose_piece);
			assert_true(net.lose_piece > 3 || net.sent[WIRE_WANT] != 0);
		}
	}
}

static void small_datagrams(void **state)
{
	begin(state);
	client_core_carries(core, 1, 600);
	run(WIRE_PUT, 1, 1, PUSH_BYTES_MAX);
	assert_pushed((PIECE_PARTS + 2) * PUSH_PIECES_MAX);
	run(WIRE_GET, 1, 1, PUSH_BYTES_MAX);
	assert_pushed(PIECE_PARTS * PUSH_PIECES_MAX);
}

static void other_address_gets_no_fragments(void **state)
{
	begin(state);
	memset(net.sent, 0, sizeof(net.sent));
	net.source.ip--;
	submit(WIRE_GET, 0, 0, 4096);
	send_all();
	rig_turn(MS);
	assert_int_equal(net.sent[WIRE_RESULT], 1);
	assert_int_equal(net.sent[WIRE_PIECE], 0);
}

/* The application owns its buffer again as soon as the update has ended. */
static void timeout_between_datagrams(void **state)
{
	uint8_t payload[FRAME_PAYLOAD_MAX], server;
	uint16_t shard;

	begin(state);
	submit(WIRE_PUT, 0, 0, 8192);
	assert_int_not_equal(client_core_output(core, payload, &server, &shard, rig.now_ns), 0);
	rig.now_ns += 2000 * MS;
	client_core_tick(core, rig.now_ns);
	assert_true(client_core_finished(core));
	assert_int_equal(client_core_output(core, payload, &server, &shard, rig.now_ns), 0);
}

static enum status next_status(void)
{
	struct client_completion done;

	send_all();
	rig_turn(5 * MS);
	assert_true(client_core_complete(core, &done));
	return done.status;
}

/* The network duplicates a datagram that holds both the request and its value. */
static void refused_update_stays_refused(void **state)
{
	uint8_t data[NETDEV_FRAME_MAX], server, values;
	struct netdev_buf buf = { .data = data };
	struct frame_addr to;
	uint16_t shard;
	uint32_t bytes;

	begin(state);
	submit(WIRE_PUT, 0, 1, 1100);
	bytes = client_core_output(core, data + FRAME_HEADERS_BYTES, &server, &shard, rig.now_ns);
	to = rig_addr(server, shard);
	buf.bytes = frame_udp_finish(data, bytes, &net.source, &to);
	values = replica_limits(replica_of(0))->values;
	replica_limits(replica_of(0))->values = 10; /* 1,024 bytes */
	replica_limits(replica_of(0))->long_bytes = 0;
	rig_deliver(&rig.node[0].net, &buf);
	assert_int_equal(next_status(), STATUS_TOO_LARGE);
	replica_limits(replica_of(0))->values = values;
	rig_deliver(&rig.node[0].net, &buf);
	rig_turn(5 * MS);
	submit(WIRE_GET, 0, 1, 1100);
	assert_int_equal(next_status(), STATUS_NOT_FOUND);
}

/* Behind a stalled peer, pushed updates hold slots. New ones arrive just as those become free. */
static void pushed_updates_do_not_starve_the_queue(void **state)
{
	const uint32_t slots = TRANSFERS_CLIENTS + TRANSFERS_PUSHED;
	uint32_t key = 0, started = 0;
	struct large *l;

	begin_with_memory(state, 2 << 20);
	client_core_buffers(core, 2 * OPS);
	l = &rig.node[0].worker->large;
	rig.node[2].net.down = true;
	while (l->clients < slots) { /* until the updates in flight make the node offer values */
		assert_in_range(key, 0, OPS - slots - 2);
		submit(WIRE_PUT, 0, key++, BODY_BYTES);
		send_all();
		rig_turn(RIG_TURN_NS);
	}
	submit(WIRE_PUT, 0, key++, BYTES_MAX);
	send_all();
	rig_turn(MS / 2);
	assert_int_equal(l->queue.count, 1);
	for (uint32_t i = 0; i < slots; i++) {
		transfer_drop(l, &l->transfers[i]);
		submit(WIRE_PUT, 0, key++, BODY_BYTES);
	}
	send_all();
	rig_turn(MS / 2);
	for (uint32_t i = 0; i < l->end; i++)
		started += l->transfers[i].reference.bytes == BYTES_MAX;
	assert_int_equal(started, 1);
	rig.node[2].net.down = false;
	finish();
}

static uint64_t last_entry(uint8_t node)
{
	return raft_last(replica_raft(replica_of(node)));
}

/* A follower evicts the value of an entry that waits behind a gap in its log. */
static void reordered_entry_loses_its_body(void **state)
{
	uint8_t leader = 0;
	struct op_ts name;
	struct log *log;
	uint32_t body;

	begin(state);
	while (raft_role(replica_raft(replica_of(leader))) != RAFT_LEADER)
		leader++;
	net.lose_to = (uint8_t)((leader + 1) % 3);
	net.lose_entry = last_entry(leader) + 1;
	for (uint32_t key = 0; key < 2; key++) {
		submit(WIRE_PUT, leader, key, BODY_BYTES);
		finish();
	}
	rig_turn(MS);
	log = &rig.node[net.lose_to].worker->log;
	assert_int_equal(log->bodies->loose_bytes, BODY_BYTES);
	name = body_at(log->bodies, log->bodies->oldest)->reference.name;
	log_body_collect(log, 0, 0);
	assert_int_equal(log->bodies->loose_bytes, 0);
	net.lose_entry = 0;
	for (uint32_t turns = 0; last_entry(net.lose_to) < last_entry(leader); turns++) {
		assert_true(turns < 10000);
		rig_turn(RIG_TURN_NS);
	}
	body = body_find(log->bodies, name);
	assert_true(body != BODY_NONE && body_is_whole(log->bodies, body));
	run(WIRE_GET, net.lose_to, 2, BODY_BYTES);
}

static void stage_rejects_wrong_fragments(void **state)
{
	static const struct {
		struct stage_key key;
		uint64_t offset;
		uint16_t bytes;
		bool corrupt, accepted;
	} cases[] = {
		{ { 1, { 2, 3 }, 4 }, 0, 1000, false, true },
		{ { 1, { 2, 3 }, 4 }, 0, 1000, true, false },
		{ { 1, { 2, 3 }, 4 }, 0, 999, false, false },
		{ { 1, { 2, 3 }, 4 }, 1, 1000, false, false },
		{ { 1, { 2, 3 }, 4 }, 340ull << 32, 1000, false, false },
		{ { 9, { 2, 3 }, 4 }, 0, 1000, false, false },
		{ { 1, { 9, 3 }, 4 }, 0, 1000, false, false },
		{ { 1, { 2, 3 }, 9 }, 0, 1000, false, false },
		{ { 1, { 2, 3 }, 4 }, 0, 1000, false, true },
	};
	static uint8_t data[2][PIECE_BYTES], value[1000];
	struct reference r = { .bytes = sizeof(value), .crc = crc32c(value, sizeof(value)) };
	struct staged_value taken;
	struct piece_stage stage;

	(void)state;
	piece_stage_init(&stage, data, ARRAY_LEN(data));
	for (uint32_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct wire_message m = { .id = cases[i].offset,
					  .value = value,
					  .value_bytes = cases[i].bytes };

		value[500] = cases[i].corrupt;
		piece_stage_add(&stage, &cases[i].key, &m);
		assert_int_equal(piece_stage_take(&stage, &cases[0].key, &r, &taken),
				 cases[i].accepted);
		assert_false(piece_stage_take(&stage, &cases[0].key, &r, &taken));
	}
}

/* A duplicate must not count in place of a fragment that is missing. */
static void stage_assembles_the_largest_value(void **state)
{
	static uint8_t data[64][PIECE_BYTES], value[STAGE_BYTES_MAX], copy[STAGE_BYTES_MAX];
	const struct stage_key key = { 1, { 2, 3 }, 4 };
	struct reference r = { .bytes = sizeof(value) };
	struct staged_value taken;
	struct piece_stage stage;

	(void)state;
	for (uint32_t i = 0; i < sizeof(value); i++)
		value[i] = (uint8_t)(i % 251);
	r.crc = crc32c(value, sizeof(value));
	piece_stage_init(&stage, data, ARRAY_LEN(data));
	for (uint32_t complete = 0; complete < 2; complete++) {
		for (uint32_t piece = !complete; piece <= pieces_of(r.bytes); piece++) {
			uint32_t at = min_u32(piece, pieces_of(r.bytes) - 1) * PIECE_BYTES;
			const struct wire_message m = { .id = at,
							.value = value + at,
							.value_bytes = PIECE_BYTES };

			piece_stage_add(&stage, &key, &m);
		}
		assert_int_equal(piece_stage_take(&stage, &key, &r, &taken), complete);
	}
	for (uint32_t piece = 0; piece < pieces_of(r.bytes); piece++)
		staged_value_copy(&taken, piece, copy + (size_t)piece * PIECE_BYTES);
	assert_memory_equal(copy, value, sizeof(value));
}

/* Replaces a value of `compared` bytes. Returns whether the new one is stored inline. */
static bool swap(enum wire_type type, uint8_t server, uint32_t compared, uint32_t bytes)
{
	struct store *store = worker_store(rig.node[server].worker);
	struct client_op op = { .type = WIRE_PUT,
				.server = server,
				.key = (const uint8_t *)"k",
				.key_bytes = 1,
				.value = buffer[0],
				.value_bytes = compared };

	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
	finish();
	op.type = type;
	op.edit = (struct edit) { .guard = EDIT_IF_VALUE, .change = EDIT_PUT };
	op.compare = op.body = buffer[0];
	op.compare_bytes = compared;
	op.value_bytes = 0;
	op.body_bytes = bytes;
	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
	finish();
	rig_turn(10 * MS);
	struct value v = value_of_entry(store_find(store, store_hash(store, op.key, 1), op.key, 1));

	assert_int_equal(value_length(v.flags, v.data, v.bytes), bytes);
	assert_int_equal(value_crc(v.flags, v.data, v.bytes), crc32c(buffer[0], bytes));
	return value_is_long(v);
}

/* The value that an update compares precedes the new one in the message and in the Raft entry. */
static void inline_value_follows_compared_value(void **state)
{
	static const uint32_t sizes[] = { 1, EDIT_HEAD_BYTES + 1, 400 };

	begin(state);
	for (uint32_t i = 0; i < 3 * ARRAY_LEN(sizes); i++) {
		uint32_t compared = sizes[i / 3], left = UPDATE_BYTES_MAX - 1;
		uint32_t casv_max = left - max_u32(compared, EDIT_HEAD_BYTES);
		uint32_t edit_max = left - compared - EDIT_HEAD_BYTES;
		uint8_t server = (uint8_t)(i % 3);

		assert_true(swap(WIRE_CASV, server, compared, casv_max));
		assert_false(swap(WIRE_CASV, server, compared, casv_max + 1));
		assert_true(swap(WIRE_EDIT, server, compared, edit_max));
		assert_false(swap(WIRE_EDIT, server, compared, edit_max + 1));
	}
}

#define HERMES(test) cmocka_unit_test_teardown(test, end)
#define RAFT(test)   cmocka_unit_test_prestate_setup_teardown(test, NULL, end, &raft)

int main(void)
{
	static int raft = 1;
	const struct CMUnitTest tests[] = {
		HERMES(one_round_trip_and_one_flush),
		RAFT(one_round_trip_and_one_flush),
		HERMES(hundreds_in_flight),
		RAFT(hundreds_in_flight),
		HERMES(credit_limits_bursts),
		HERMES(stalled_peer_gets_offers),
		HERMES(lost_fragments_are_requested),
		RAFT(lost_fragments_are_requested),
		HERMES(small_datagrams),
		HERMES(other_address_gets_no_fragments),
		HERMES(timeout_between_datagrams),
		HERMES(refused_update_stays_refused),
		RAFT(refused_update_stays_refused),
		HERMES(pushed_updates_do_not_starve_the_queue),
		RAFT(reordered_entry_loses_its_body),
		HERMES(inline_value_follows_compared_value),
		RAFT(inline_value_follows_compared_value),
		cmocka_unit_test(stage_rejects_wrong_fragments),
		cmocka_unit_test(stage_assembles_the_largest_value),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
