/* SPDX-License-Identifier: Apache-2.0 */
/*
 * make_corpus.c: writes the seeds of corpus/ from valid encodings: fuzz_make_corpus FOLDER.
 * Run it again after a format change and commit what it wrote.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "dataplane/port/bundle.h"
#include "dataplane/port/frame.h"
#include "mgmt/cairnd/cluster/down_notice.h"
#include "mgmt/common/config.h"
#include "replication/core/crc.h"
#include "replication/core/wire/raft_wire.h"
#include "replication/core/wire/scan.h"
#include "replication/core/session/session.h"
#include "replication/core/wire/wire.h"
#include "replication/membership/membership.h"
#include "replication/raft_shard/group.h"
#include "storage/record.h"
#include "storage/superblock.h"
#include "tests/fuzz/fuzz.h"

static const char *folder;
static const uint8_t key[KEY_BYTES_MAX] = "user:1001", value[VALUE_BYTES_MAX] = "-17 or any bytes";

static void save(const char *target, const char *name, const void *data, size_t bytes)
{
	char path[4096];
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", folder, target);
	if (mkdir(path, 0755) != 0)
		must(errno == EEXIST);
	snprintf(path, sizeof(path), "%s/%s/%s", folder, target, name);
	f = fopen(path, "wb");
	must(f != NULL);
	must(fwrite(data, 1, bytes, f) == bytes);
	must(fclose(f) == 0);
}

/* frame_of: a frame of the message once or twice; returns its length. */
static uint32_t frame_of(uint8_t *out, enum wire_kind kind, const struct wire_message *m,
			 uint32_t copies)
{
	struct wire_header header = {
		.kind = kind, .cluster = 7, .to = 1, .shard = 3, .to_incarnation = 5
	};
	uint32_t at = WIRE_HEADER_BYTES;

	if (kind == WIRE_PEER) {
		header.epoch = 1;
		header.from_incarnation = 4;
		header.from = 2;
	} else {
		header.session = 0x1122334455667788u;
		header.from = kind == WIRE_REQUEST ? WIRE_NODE_CLIENT : 1;
		header.to = kind == WIRE_REQUEST ? 1 : WIRE_NODE_CLIENT;
	}
	wire_header_encode(out, &header);
	while (copies-- > 0) {
		wire_message_encode(out + at, m);
		at += wire_message_bytes(m);
	}
	wire_seal(out, at);
	return at;
}

/* The answer to a SCAN: one key, "k". */
static const uint8_t scanned[SCAN_HEAD_BYTES + SCAN_ITEM_BYTES + 1] = {
	[0] = 1, [4] = 1, [SCAN_HEAD_BYTES + 1] = 1, [SCAN_HEAD_BYTES + SCAN_ITEM_BYTES] = 'k'
};

static const struct {
	const char *name;
	enum wire_kind kind;
	enum wire_type type;
	uint16_t key_bytes, value_bytes;
} wire_cases[] = {
	{ "inv", WIRE_PEER, WIRE_INV, 9, 16 },
	{ "inv_max", WIRE_PEER, WIRE_INV, KEY_BYTES_MAX, VALUE_BYTES_MAX },
	{ "ack", WIRE_PEER, WIRE_ACK, 0, 0 },
	{ "val", WIRE_PEER, WIRE_VAL, 9, 0 },
	{ "hello", WIRE_PEER, WIRE_HELLO, 0, WIRE_HELLO_BYTES },
	{ "fetch", WIRE_PEER, WIRE_FETCH, 0, 0 },
	{ "copy", WIRE_PEER, WIRE_COPY, 9, 16 },
	{ "copy_session", WIRE_PEER, WIRE_COPY_SESSION, 0, SESSION_PACK_HEAD + SESSION_PACK_ONE },
	{ "copied", WIRE_PEER, WIRE_COPIED, 0, WIRE_COPIED_BYTES },
	{ "open", WIRE_REQUEST, WIRE_OPEN, 0, WIRE_OPEN_BYTES },
	{ "get", WIRE_REQUEST, WIRE_GET, 9, 0 },
	{ "put", WIRE_REQUEST, WIRE_PUT, 9, 16 },
	{ "del", WIRE_REQUEST, WIRE_DEL, 9, 0 },
	{ "cas", WIRE_REQUEST, WIRE_CAS, 9, 16 },
	{ "incr", WIRE_REQUEST, WIRE_INCR, 9, 8 },
	{ "casv", WIRE_REQUEST, WIRE_CASV, 9, 16 },
	{ "delv", WIRE_REQUEST, WIRE_DELV, 9, 0 },
	{ "scan", WIRE_REQUEST, WIRE_SCAN, 0, 0 },
	{ "scan_prefix", WIRE_REQUEST, WIRE_SCAN, 9, 0 },
	{ "opened", WIRE_REPLY, WIRE_OPENED, 0, WIRE_OPEN_BYTES },
	{ "result", WIRE_REPLY, WIRE_RESULT, 0, 16 },
	{ "scanned", WIRE_REPLY, WIRE_RESULT, 0, sizeof(scanned) },
};

static void wire_corpus(void)
{
	static const uint8_t zeros[WIRE_OPEN_BYTES];
	uint8_t pack[SESSION_PACK_HEAD + SESSION_PACK_ONE] = { 0 };
	uint8_t out[FRAME_PAYLOAD_MAX * 2];

	store_u64(pack, 0x8877665544332211u); /* client, floor, one outcome: it took effect */
	store_u64(pack + 8, 3);
	store_u64(pack + 16, 1);
	store_u64(pack + SESSION_PACK_HEAD, 41);
	store_u64(pack + SESSION_PACK_HEAD + 8, 18);
	pack[SESSION_PACK_HEAD + 20] = OUTCOME_TOOK;
	for (size_t i = 0; i < ARRAY_LEN(wire_cases); i++) {
		bool zero = wire_cases[i].type == WIRE_OPEN || wire_cases[i].type == WIRE_HELLO;
		struct wire_message m = { .type = wire_cases[i].type,
					  .key_bytes = wire_cases[i].key_bytes,
					  .value_bytes = wire_cases[i].value_bytes,
					  .key = key,
					  .value = zero ? zeros : value,
					  .id = 12 };

		if (wire_cases[i].kind == WIRE_PEER && wire_cases[i].type != WIRE_HELLO)
			m.ts = (struct op_ts) { 18, writer_make(2, 4) };
		if (wire_cases[i].type == WIRE_INV || wire_cases[i].type == WIRE_COPY) {
			m.prior = writer_make(1, 5);
			m.request_id = (struct request_id) { 0x8877665544332211u, 41 };
		}
		if (wire_cases[i].type == WIRE_COPY_SESSION)
			m.value = pack;
		if (wire_cases[i].value_bytes == sizeof(scanned))
			m.value = scanned;
		if (wire_cases[i].kind == WIRE_REQUEST)
			m.patience_ms = 5000;
		if (wire_cases[i].type == WIRE_DELV)
			m.ts = (struct op_ts) { 18, writer_make(2, 4) };
		if (wire_cases[i].type == WIRE_CASV) {
			m.ts.version = 3;
			m.prior = writer_make(1, 5);
		}
		save("wire", wire_cases[i].name, out,
		     frame_of(out, wire_cases[i].kind, &m,
			      wire_cases[i].key_bytes == KEY_BYTES_MAX ? 1 : 2));
	}
}

/* raft_frame: two messages, the first with an entry. */
static uint32_t raft_frame(uint8_t *out, uint16_t shard, const struct raft_message *a,
			   const struct raft_message *b)
{
	struct wire_header h = { .kind = WIRE_RAFT,
				 .cluster = 0x1122334455667788u,
				 .disk_id = 77,
				 .to_disk_id = 78,
				 .from_incarnation = 4,
				 .from = 1,
				 .to = 2,
				 .shard = shard };
	uint32_t at = WIRE_HEADER_BYTES;

	wire_header_encode(out, &h);
	raft_message_encode(out + at, a);
	at += raft_message_bytes(a);
	raft_message_encode(out + at, b);
	at += raft_message_bytes(b);
	wire_seal(out, at);
	return at;
}

static void raft_corpus(void)
{
	static const uint8_t conf[RAFT_CONF_BYTES] = { 7, 0, 0, 4 };
	struct membership_state s = { .revision = 9, .epoch = 8, .members = 3, .copies_min = 2 };
	uint8_t out[FRAME_PAYLOAD_MAX * 2], snapshot[RAFT_CONF_BYTES + MEMBERSHIP_STATE_BYTES];
	struct raft_message vote = { .type = RAFT_VOTE, .term = 3, .index = 5, .log_term = 2 };
	struct raft_message append = {
		.type = RAFT_APPEND, .term = 3, .index = 5, .log_term = 2, .commit = 4
	};
	struct raft_message snap = { .type = RAFT_SNAPSHOT,
				     .term = 3,
				     .index = 9,
				     .log_term = 3,
				     .payload = snapshot,
				     .payload_bytes = sizeof(snapshot) };
	struct raft_message user = { .type = MEMBERSHIP_REPORT,
				     .payload = value,
				     .payload_bytes = 68 };

	for (uint8_t n = 0; n < 3; n++) {
		s.node[n] = (struct membership_node) { .want = n == 2 ? WANT_WITNESS : WANT_DATA,
						       .disk_id = 70u + n,
						       .ip = 0x0a4d0001u + n,
						       .incarnation = n == 2 ? 0 : 4,
						       .since = 2,
						       .name = "n" };
	}
	s.version = RELEASE_CURRENT;
	memcpy(snapshot, conf, sizeof(conf));
	membership_state_encode(snapshot + RAFT_CONF_BYTES, &s);
	append.entry = (struct raft_entry) { .index = 6,
					     .term = 3,
					     .kind = RAFT_ENTRY_DATA,
					     .bytes = MEMBERSHIP_STATE_BYTES,
					     .data = snapshot + RAFT_CONF_BYTES };
	save("raft", "append", out, raft_frame(out, WIRE_SHARD_VIEW, &append, &vote));
	append.entry.kind = RAFT_ENTRY_CONF;
	append.entry.bytes = RAFT_CONF_BYTES;
	append.entry.data = conf;
	save("raft", "conf", out, raft_frame(out, 3, &append, &user));
	append.entry = (struct raft_entry) {
		.index = 6, .term = 3, .kind = RAFT_ENTRY_DATA, .flags = RAFT_STRIPPED
	};
	save("raft", "stripped", out, raft_frame(out, 3, &append, &append));
	save("raft", "snapshot", out, raft_frame(out, WIRE_SHARD_VIEW, &snap, &vote));
}

static void down_notice_corpus(void)
{
	static const struct down_notice known = { 0xc0ffee, 71, 4, 1 }, other = { 7, 9, 12, 6 };
	uint8_t out[DOWN_NOTICE_BYTES];

	down_notice_encode(out, &known);
	save("down_notice", "known", out, sizeof(out));
	down_notice_encode(out, &other);
	save("down_notice", "other", out, sizeof(out));
}

static void frame_corpus(void)
{
	static const struct frame_addr self = { { 2, 0xca, 0x1a, 0, 0, 1 }, 4420, 0x0a4d0001 };
	static const struct frame_addr peer = { { 2, 0xca, 0x1a, 0, 0, 2 }, 4421, 0x0a4d0002 };
	struct wire_message m = { .type = WIRE_GET, .key_bytes = 9, .key = key, .id = 1 };
	uint8_t out[FRAME_BYTES_MAX] = { 0 };
	uint32_t bytes = frame_of(out + FRAME_HEADERS_BYTES, WIRE_REQUEST, &m, 1);

	save("frame", "udp", out, frame_udp_finish(out, bytes, &peer, &self));
	memset(out, 0, sizeof(out));
	save("frame", "arp_request", out, frame_arp_request(out, &peer, self.ip));
	frame_arp_request(out, &self, peer.ip);
	save("frame", "arp_reply", out, frame_arp_reply(out, &peer));
	/* An echo request with 8 bytes of data: type 8, checksums filled in. */
	bytes = frame_udp_finish(out, 8, &peer, &self);
	memcpy(out + 34, "\x08\x00\xf7\xff\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00", 16);
	out[23] = 1;
	uint32_t sum = (uint32_t)(out[24] << 8 | out[25]) + 16; /* protocol 17 became 1 */
	out[24] = (uint8_t)(sum >> 8);
	out[25] = (uint8_t)sum;
	save("frame", "ping", out, bytes);
}

static void raft_records(uint8_t *out)
{
	static const char *const names[] = { "raft_entry", "raft_hard", "raft_snapshot",
					     "raft_user" };

	for (uint32_t i = 0; i < ARRAY_LEN(names); i++) {
		struct raft_record raft = { .kind = (enum raft_record_kind)i };
		struct record r;

		if (raft.kind == RAFT_RECORD_HARD) {
			raft.term = 4;
			raft.vote = 2;
		} else {
			raft.entry = (struct raft_entry) {
				.index = 6, .term = 3, .bytes = 24, .data = value
			};
		}
		record_of_raft(&r, RECORD_SHARD_VIEW, &raft);
		save("record", names[i], out, 1 + record_encode(out + 1, &r));
	}
}

static void record_corpus(void)
{
	struct record r = { .key = key,
			    .key_bytes = 9,
			    .value = value,
			    .value_bytes = 16,
			    .ts = { 18, writer_make(1, 1) },
			    .request_id = { 0x1122334455667788u, 7 },
			    .base = writer_make(2, 1),
			    .epoch = 1,
			    .shard = 3 };
	struct record note = { .key = key,
			       .key_bytes = 9,
			       .ts = { 16, writer_make(0, 2) },
			       .request_id = { 5, 8 },
			       .epoch = 1,
			       .shard = 3,
			       .kind = RECORD_NOTE };
	struct record floor_note = { .ts = { 16, 0 }, .epoch = 1, .shard = 3, .kind = RECORD_NOTE };
	struct record reset = { .epoch = 2, .shard = 3, .kind = RECORD_RESET };
	struct record forget = { .key = key,
				 .key_bytes = 9,
				 .ts = { 20, writer_make(1, 1) },
				 .epoch = 2,
				 .shard = 3,
				 .flags = ENTRY_TOMBSTONE,
				 .kind = RECORD_FORGET };
	struct superblock sb = { .generation = 3,
				 .cluster = 7,
				 .disk_id = 9,
				 .fingerprint = 11,
				 .device_bytes = LOG_OFFSET + (1u << 20),
				 .segment_bytes = SEGMENT_BYTES_MIN,
				 .format = SUPERBLOCK_FORMAT,
				 .incarnation = 2,
				 .shard_count = 4,
				 .stream_count = 1,
				 .node = 1,
				 .node_count = 3 };
	static uint8_t out[1 + 2 * BLOCK_BYTES];
	uint32_t bytes = record_encode(out + 1, &r);
	struct batch_head head = { .disk_id = 9,
				   .offset = LOG_OFFSET,
				   .seq = 1,
				   .incarnation = 1,
				   .body_bytes = bytes,
				   .record_count = 1 };

	save("record", "record", out, 1 + bytes);
	save("record", "note", out, 1 + record_encode(out + 1, &note));
	save("record", "floor", out, 1 + record_encode(out + 1, &floor_note));
	save("record", "reset", out, 1 + record_encode(out + 1, &reset));
	save("record", "forget", out, 1 + record_encode(out + 1, &forget));
	raft_records(out);
	superblock_encode(out + 1, &sb);
	save("record", "superblock", out, 1 + 128);
	batch_head_encode(out + 1, &head);
	record_encode(out + 1 + BATCH_HEAD_BYTES, &r);
	save("record", "batch", out, 1 + BATCH_HEAD_BYTES + bytes);
	out[0] = 1;
	save("record", "log", out, 1 + BATCH_HEAD_BYTES + bytes);
	static const uint8_t damage[] = { 2, 0, 0, 1, 60, 8, 7, 0, 16, 9 };
	for (uint32_t n = 1; n <= sizeof(damage); n += 3) {
		char name[32];

		snprintf(name, sizeof(name), "damage_%u", n / 3);
		save("record", name, damage, n);
	}
}

static void config_corpus(void)
{
	static const char node[] =
		"[node]\nname = \"n1\"\nid = 1\ndata = '/tmp/n1'\n"
		"[cpu]\nworkers = 1\ncores = [0, 0x1]\n"
		"[net]\naddress = \"10.77.0.2/24\"\n"
		"[[peer]]\nid = 0\nip = \"10.77.0.1\"\n# end\n";
	static const char wrong[] = "[cpu]\nwokers = 1_000\nx = true\n";
	static char reference[65536];
	size_t bytes = config_reference(reference, sizeof(reference));

	must(bytes < sizeof(reference));
	save("config", "reference", reference, bytes);
	save("config", "node", node, sizeof(node) - 1);
	save("config", "wrong", wrong, sizeof(wrong) - 1);
}

/* The first byte is the format: fuzz_kv.c. */
static void kv_corpus(void)
{
#define KV_CASE(name, text) save("kv", name, text, sizeof(text) - 1)
	KV_CASE("plain", "\0a\t1\nb\tC:\\x\nc\t\n");
	KV_CASE("escaped", "\0\tescaped\ta\\t\t\\xff\\n\t2.0.1\nb\t2\t4.0.1\r\n");
	KV_CASE("json", "\0{\"key\":\"a\",\"value\":{\"base64\":\"/wE=\"}}\n");
	KV_CASE("utf16",
		"\0\xff\xfe"
		"a\0\t\0\x3d\xd8\0\xde\n\0");
	KV_CASE("quoted", "\4\"a\"\t\"1 \"\"2\"\"\n3\"\r\n");
	KV_CASE("csv", "\6k;v\na;1,5\n\"b\";\"x;\"\n");
	KV_CASE("md5sums",
		"\10"
		"00112233445566778899aabbccddeeff  usr/x\n");
	KV_CASE("keys", "\200a\nb\tvalue\n\tescaped\tc\\n\n");
#undef KV_CASE
}

static void bundle_corpus(void)
{
	struct wire_message get = { .type = WIRE_GET, .key = key, .key_bytes = 9, .id = 12 };
	struct bundle_control control = { .token = 7, .bytes = 64, .bytes_max = 1472, .shard = 3 };
	uint8_t out[FRAME_PAYLOAD_MAX];
	uint32_t bytes = 0;

	for (uint32_t copies = 1; copies <= 3; copies++) {
		uint32_t first = frame_of(out + bytes, WIRE_REQUEST, &get, copies);

		if (copies < 3)
			store_u16(out + bytes, (uint16_t)(first | BUNDLE_MARK));
		bytes += first;
	}
	save("bundle", "requests", out, bytes);
	control.kind = BUNDLE_PROBE;
	control.from = WIRE_NODE_CLIENT;
	save("bundle", "probe", out, bundle_control_encode(&control, out));
	control.kind = BUNDLE_CONFIRM;
	control.from = 1;
	save("bundle", "confirm", out, bundle_control_encode(&control, out));
	control.kind = BUNDLE_PROBE;
	control.flags = BUNDLE_OFFLOAD | BUNDLE_TRAIN;
	save("bundle", "train-probe", out, bundle_control_encode(&control, out));
	bytes = frame_of(out, WIRE_REQUEST, &get, 2);
	store_u16(out, (uint16_t)(bytes | BUNDLE_MARK));
	save("bundle", "terminated", out, bytes);
	memset(out + bytes, 0, 40);
	save("bundle", "padded", out, bytes + 40);
}

/* The keys "0" to "7" and "<" have each state that fuzz_program.c provides. */
static void save_program(const char *name, const struct program_statement *list,
			 struct program_head head)
{
	static uint8_t data[PROGRAM_BYTES_MAX];
	uint8_t *out;

	head.keys = 9;
	out = program_put_head(data, &head);
	for (uint32_t i = 0; i < head.keys; i++)
		out = program_put_key(out, (const uint8_t *)&"01234567<"[i], 1);
	for (uint32_t i = 0; i < (uint32_t)head.compares + head.thens + head.elses; i++)
		out = program_put_statement(out, &list[i]);
	must(program_is_valid(data, (uint32_t)(out - data)));
	save("program", name, data, (size_t)(out - data));
}

static void program_corpus(void)
{
	static const uint8_t large[VALUE_BYTES_MAX + 1] = "large";
	const struct program_statement list[] = {
		{ PROGRAM_IF_VERSION, PROGRAM_EQUAL, .key = 7 },
		{ PROGRAM_IF_NUMBER, PROGRAM_GREATER, .key = 0, .number = 40 },
		{ PROGRAM_IF_VALUE, PROGRAM_GREATER, 1, 3, .value = value },
		{ PROGRAM_ADD, EDIT_KEEP, .key = 0, .number = 1 },
		{ PROGRAM_PUT, EDIT_IN, 7, 16, .extra = 500, .value = value },
		{ PROGRAM_GET, .key = 4 },
		{ PROGRAM_TOUCH, EDIT_LATER, .key = 4, .extra = 9 },
		{ PROGRAM_DELETE, EDIT_CLEAR | PROGRAM_QUIET, .key = 6 },
		{ PROGRAM_GET, .key = 8 },
		{ PROGRAM_PUT, EDIT_AT, 3, sizeof(large), .extra = 9000, .value = large },
		{ PROGRAM_TOUCH, EDIT_FIRST, .key = 5, .extra = 9 },
		{ PROGRAM_ADD, EDIT_KEEP, .key = 2, .number = 1 },
	};

	save_program("branches", list,
		     (struct program_head) { .compares = 3, .thens = 4, .elses = 2 });
	save_program("large", list + 7, (struct program_head) { .thens = 4, .hold = 5 });
	save_program("overflow", list + 11, (struct program_head) { .thens = 1 });
	save_program("hold", list, (struct program_head) { .hold = 5, .mode = PROGRAM_HOLD });
}

static void program_result_corpus(void)
{
	const struct program_detail details[] = {
		{ 0, 16, .number = 500, .version = { 9, 1 }, .value = value },
		{ 1, .number = 42 },
		{ 2, .status = STATUS_NOT_FOUND },
		{ 3, .status = STATUS_NOT_FOUND },
	};
	uint8_t data[VALUE_BYTES_MAX] = { 1 }, *out = data + 1;

	for (uint32_t i = 0; i < ARRAY_LEN(details); i++)
		out = program_put_detail(out, &details[i]);
	save("program_result", "then", data, (size_t)(out - data));
	data[0] = 0;
	out = program_put_detail(data + 1, &(struct program_detail) { .status = STATUS_OVERFLOW });
	save("program_result", "else_fails", data, (size_t)(out - data));
}

static void sequence_corpus(void)
{
	static const uint8_t body[VALUE_BYTES_MAX + 1] = "large";
	uint8_t data[4096], reference[META_REFERENCE_BYTES], timed[FIELD_BYTES_MAX], *out;
	const struct sequence_result result = {
		{ 7, 1 }, program_summary(70, true, true), value, PROGRAM_DETAIL_BYTES
	};
	const struct value plain = { value, 16, 0 };
	const struct value values[] = {
		plain,
		{ .flags = ENTRY_TOMBSTONE },
		value_with(plain, &(struct deadline) { .due_ms = 6000 }, timed),
		{ reference, sizeof(reference), ENTRY_META },
	};

	reference_encode(reference, &(struct reference) { { 9, 1 },
							  sizeof(body),
							  crc32c(body, sizeof(body)) });
	for (uint16_t parts = 0; parts <= ARRAY_LEN(values); parts++) {
		char name[32];

		out = sequence_put_head(data, &(struct sequence_head) { parts != 0, parts, 1, 70 });
		for (uint16_t i = 0; i < parts; i++)
			out = sequence_put_part(
				out, &(struct sequence_part) {
					     key + i, 4, values[i], 70u + i, { i, 1 }, body });
		if (parts != 0)
			out = sequence_put_result(out, &result);
		must(sequence_is_valid(data, (uint32_t)(out - data)));
		snprintf(name, sizeof(name), "parts_%u", parts);
		save("sequence", name, data, (size_t)(out - data));
	}
}

static void group_corpus(void)
{
	uint8_t data[1024], edit[EDIT_HEAD_BYTES], *out = data;
	struct command commands[] = {
		{ WIRE_PUT, .value_bytes = 16, .value = value },
		{ .type = WIRE_DEL },
		{ WIRE_EDIT, .value_bytes = sizeof(edit), .value = edit },
		{ WIRE_CAS, .key_bytes = SEQUENCE_KEY_BYTES, .key = (const uint8_t *)SEQUENCE_KEY,
		  .value_bytes = 8, .value = value, .expected = RAFT_SHARD_EXPECTED_MAX,
		  .request_id.client = 7 },
	};

	edit_encode(edit, &(struct edit) { .change = EDIT_ADD, .timing = EDIT_KEEP, .number = 1 });
	for (struct command *c = commands; c < commands + ARRAY_LEN(commands); c++) {
		uint32_t bytes;

		c->flags = RAFT_SHARD_GROUPED;
		c->seen = 9;
		c->request_id.request = 10;
		c->key_bytes = c->key ? c->key_bytes : 9;
		c->key = c->key ? c->key : key;
		bytes = shard_apply_encode(out + 3, c);
		must(shard_apply_decode(out + 3, bytes, &(struct command) { 0 }));
		out[0] = 1;
		store_u16(out + 1, (uint16_t)bytes);
		out += 3 + bytes;
		if (c == commands)
			save("group", "prefix", data, (size_t)(out - data));
	}
	save("group", "complete", data, (size_t)(out - data));
}

int main(int argc, char **argv)
{
	if (argc != 2) {
		fprintf(stderr, "usage: %s FOLDER\n", argv[0]);
		return 2;
	}
	folder = argv[1];
	wire_corpus();
	raft_corpus();
	frame_corpus();
	bundle_corpus();
	down_notice_corpus();
	record_corpus();
	config_corpus();
	kv_corpus();
	program_corpus();
	program_result_corpus();
	sequence_corpus();
	group_corpus();
	return 0;
}
