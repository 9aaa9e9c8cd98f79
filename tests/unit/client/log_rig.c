/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/client/log_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "replication/core/crc.h"

#define SLOTS	128u
#define SHARDS	4u
#define STEP_NS (MS / 5)

static struct process all[PROCESSES + 1]; /* the last one has no log */
struct process *const a = &all[0], *const b = &all[1], *const c = &all[2];
static uint64_t opened;

static void receive(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	client_core_input(all[(rig.reply_ip - rig_client.ip) % ARRAY_LEN(all)].core, from, payload,
			  bytes, rig.now_ns);
}

static bool is_spared(struct process *p, uint64_t number)
{
	for (uint32_t i = 0; i < p->spared_count; i++)
		if (p->spared_numbers[i] == number)
			return true;
	if (p->spared_count >= p->spared)
		return false;
	p->spared_numbers[p->spared_count++] = number;
	return true;
}

static bool is_lost(struct process *p, const uint8_t *payload, uint32_t bytes)
{
	struct wire_message m;
	bool lost = false;

	for (uint32_t at = WIRE_HEADER_BYTES; p->loses != CLOG_KEY_OTHER && at < bytes;) {
		char name[CLOG_NAME_BYTES];
		struct clog_key key;

		assert_int_equal(wire_message_decode(payload, bytes, WIRE_REQUEST, &at, &m),
				 WIRE_OK);
		lost |= clog_key_parse((struct cairn_bytes) { m.key, m.key_bytes }, name, &key) &&
			key.kind == p->loses && !is_spared(p, key.number);
	}
	return lost;
}

/* Replies in the node's place. The client retransmits any other request in the datagram. */
static bool refuse_head(struct process *p, uint8_t node, const uint8_t *payload, uint32_t bytes)
{
	struct wire_message m, result = { .type = WIRE_RESULT, .status = STATUS_NO_SPACE };
	uint8_t reply[FRAME_PAYLOAD_MAX];
	const uint32_t reply_bytes = WIRE_HEADER_BYTES + wire_message_bytes(&result);
	struct wire_header h;

	for (uint32_t at = WIRE_HEADER_BYTES; at < bytes;) {
		char name[CLOG_NAME_BYTES];
		struct clog_key key;

		assert_int_equal(wire_message_decode(payload, bytes, WIRE_REQUEST, &at, &m),
				 WIRE_OK);
		if (m.type != WIRE_CAS ||
		    !clog_key_parse((struct cairn_bytes) { m.key, m.key_bytes }, name, &key) ||
		    key.kind != CLOG_KEY_HEAD)
			continue;
		assert_int_equal(wire_header_decode(payload, bytes, &h), WIRE_OK);
		h.kind = WIRE_REPLY;
		h.from = node;
		h.to = WIRE_NODE_CLIENT;
		result.id = m.id;
		wire_header_encode(reply, &h);
		wire_message_encode(reply + WIRE_HEADER_BYTES, &result);
		wire_seal(reply, reply_bytes);
		client_core_input(p->core, node, reply, reply_bytes, rig.now_ns);
		return true;
	}
	return false;
}

static void on_event(struct process *p, const struct cairn_log_event *e)
{
	size_t used = strlen(p->text);

	if (e->kind == CAIRN_LOG_EVENT_START)
		p->start = *e;
	p->synced += e->kind == CAIRN_LOG_EVENT_SYNCED;
	if (e->kind == CAIRN_LOG_EVENT_SNAPSHOT) {
		for (size_t i = 0; i < e->data.bytes; i++)
			p->snapshot_crc =
				crc32c_u8(p->snapshot_crc, ((const uint8_t *)e->data.data)[i]);
		p->snapshot_bytes += e->data.bytes;
	}
	if (e->kind != CAIRN_LOG_EVENT_RECORD)
		return;
	assert_int_equal(e->position, p->start.position + p->record_bytes);
	p->records++;
	p->record_bytes += e->data.bytes;
	p->record_crc = crc32c(e->data.data, (uint32_t)e->data.bytes);
	if (e->data.bytes < 32 && used + 34 < sizeof(p->text)) {
		memcpy(p->text + used, e->data.data, e->data.bytes);
		p->text[used + e->data.bytes] = ' ';
	}
}

/* Like an application, a process runs only at its core's deadline, which input brings forward. */
static void run(struct process *p)
{
	struct frame_addr sender = rig_client;
	uint8_t data[NETDEV_FRAME_MAX], node;
	const struct cairn_log_event *e;
	uint16_t shard;
	uint32_t bytes;

	if (client_core_deadline_ns(p->core) <= rig.now_ns) {
		client_core_tick(p->core, rig.now_ns);
		if (!p->paused) {
			clog_client_poll(p->client, rig.now_ns);
			clog_check(p->client);
		}
	}
	while (p->log && p->reading && !p->paused && clog_read(p->log, &e) == CAIRN_OK)
		on_event(p, e);
	sender.ip += (uint32_t)(p - all);
	while ((bytes = client_core_output(p->core, data + FRAME_HEADERS_BYTES, &node, &shard,
					   rig.now_ns)) != 0) {
		struct frame_addr to = rig_addr(node, shard);
		struct netdev_buf buf = { .data = data };

		if (is_lost(p, data + FRAME_HEADERS_BYTES, bytes))
			continue;
		if (p->head_lacks_space && refuse_head(p, node, data + FRAME_HEADERS_BYTES, bytes))
			continue;
		buf.bytes = frame_udp_finish(data, bytes, &sender, &to);
		rig_deliver(&rig.node[node].net, &buf);
	}
}

void log_rig_turn(void)
{
	for (struct process *p = all; p < all + ARRAY_LEN(all); p++)
		run(p);
	rig_turn(RIG_TURN_NS);
	rig.now_ns += STEP_NS - RIG_TURN_NS;
}

void log_rig_run(uint64_t ns)
{
	for (uint64_t end_ns = rig.now_ns + ns; rig.now_ns < end_ns;)
		log_rig_turn();
}

static uint64_t wall_ms(void *context)
{
	(void)context;
	return 1800000000000 + rig.now_ns / MS;
}

static void start(uint64_t blob_bytes, uint32_t keys_max)
{
	rig_make(RIG_NODES, SHARDS);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.session_window = SESSION_WINDOW;
		rig.node[n].config.wall_ms = wall_ms;
		rig.node[n].config.store.blob_bytes = blob_bytes;
		rig.node[n].config.store.keys_max = keys_max;
		rig_start(n);
	}
	rig_serve();
	rig_turn(50 * MS);
	rig.to_client = receive;
	for (uint32_t i = 0; i < ARRAY_LEN(all); i++) {
		const struct client_core_config config = { .seed = 1000 * i + 1,
							   .retransmit_ns = 10 * MS,
							   .failover_ns = 70 * MS,
							   .timeout_ns = 1000 * MS,
							   .ops_max = SLOTS,
							   .server_count = RIG_NODES };
		void *memory = aligned_alloc(64, round_up(client_core_size(&config), 64));

		all[i] = (struct process) { .core = client_core_init(memory, &config) };
		all[i].client = clog_client_create(all[i].core, SLOTS);
	}
}

int log_rig_setup(void **state)
{
	(void)state;
	start(4u << 20, 2048);
	return 0;
}

int log_rig_teardown(void **state)
{
	(void)state;
	for (struct process *p = all; p < all + ARRAY_LEN(all); p++) {
		clog_client_destroy(p->client);
		free(p->core);
	}
	rig_end();
	return 0;
}

void log_rig_resize(uint64_t blob_bytes, uint32_t keys_max)
{
	log_rig_teardown(NULL);
	start(blob_bytes, keys_max);
}

void log_rig_open(struct process *p, struct cairn_log_options options, enum clog_purpose purpose)
{
	const char instance[] = { (char)('a' + (p - all)), '\0' };
	struct clog_config config = { options, purpose, .server = (uint8_t)(opened++ % RIG_NODES) };

	if (p->log)
		clog_close(p->log);
	*p = (struct process) { p->core, p->client, .reading = true };
	config.options.name = options.name ? options.name : LOG_NAME;
	config.options.instance = instance;
	assert_int_equal(clog_open(p->client, &config, &p->log), CAIRN_OK);
}

void log_rig_follow(struct process *p)
{
	log_rig_open(p, (struct cairn_log_options) { .create = 1 }, CLOG_FOR_APPLICATION);
	AWAIT(p->synced != 0);
}

struct cairn_log_status log_rig_status(const struct process *p)
{
	struct cairn_log_status status;

	clog_status(p->log, rig.now_ns, &status);
	return status;
}

void log_rig_take_over(struct process *p)
{
	if (!p->log)
		log_rig_follow(p);
	assert_int_equal(clog_claim(p->log, 0), CAIRN_OK);
	AWAIT(log_rig_status(p).role == CAIRN_LOG_WRITER);
}

void log_rig_append(struct process *p, const char *text)
{
	assert_int_equal(clog_append(p->log, cairn_text(text), NULL), CAIRN_OK);
}

void log_rig_commit(struct process *p, const char *text)
{
	if (text)
		log_rig_append(p, text);
	AWAIT(log_rig_status(p).committed == log_rig_status(p).position);
}

uint32_t log_rig_upload(struct process *p, uint64_t position, uint32_t bytes)
{
	uint8_t *data = malloc(bytes + 1u);
	size_t at = 0, count;
	uint32_t crc = 0;

	for (uint32_t i = 0; i < bytes; i++) {
		data[i] = (uint8_t)(i * 7 + i / 251 + position);
		crc = crc32c_u8(crc, data[i]);
	}
	assert_int_equal(clog_snapshot_begin(p->log, position, 0), CAIRN_OK);
	AWAIT((clog_snapshot_write(p->log, (struct cairn_bytes) { data + at, bytes - at }, &count),
	       (at += count) == bytes));
	free(data);
	return crc;
}

uint32_t log_rig_snapshot(struct process *p, uint32_t bytes)
{
	uint32_t crc = log_rig_upload(p, log_rig_status(p).position, bytes);

	AWAIT(clog_snapshot_publish(p->log) != CAIRN_BUSY);
	assert_int_equal(clog_snapshot_publish(p->log), CAIRN_OK);
	return crc;
}

static struct client_completion call(struct client_op op)
{
	struct client_core *core = all[PROCESSES].core;
	struct client_completion done;

	op.any = true;
	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
	AWAIT(client_core_complete(core, &done));
	return done;
}

enum status log_rig_call(struct client_op op)
{
	return call(op).status;
}

struct cairn_bytes log_rig_read(void *unused, struct clog_key key)
{
	static uint8_t value[CLOG_ENTRY_BYTES_MAX];
	uint8_t text[CLOG_KEY_BYTES];
	const struct client_completion done =
		call((struct client_op) { .type = WIRE_GET,
					  .key = text,
					  .key_bytes = clog_key_write(LOG_NAME, key, text),
					  .body = value,
					  .body_bytes = sizeof(value) });

	(void)unused;
	if (done.status == STATUS_NOT_FOUND)
		return (struct cairn_bytes) { 0 };
	assert_int_equal(done.status, STATUS_OK);
	clog_take_value(&done, value);
	return (struct cairn_bytes) { value, done.value_bytes };
}

void log_rig_lose_entry(uint64_t token, uint64_t number)
{
	const struct clog_key entry = { CLOG_KEY_ENTRY, .token = token, .number = number };
	uint8_t key[CLOG_KEY_BYTES];
	const struct client_op op = { .type = WIRE_DEL,
				      .key = key,
				      .key_bytes = clog_key_write(LOG_NAME, entry, key) };

	assert_int_equal(log_rig_call(op), STATUS_OK);
}

uint32_t log_rig_keys(enum clog_key_kind kind)
{
	return log_rig_list(kind, NULL, 0);
}

uint32_t log_rig_list(enum clog_key_kind kind, struct clog_key *ret, uint32_t capacity)
{
	struct store *store = worker_store(rig.node[0].worker);
	uint32_t count = 0;

	for (uint32_t i = 0; i < store_usage(store).keys_end; i++) {
		const struct entry *e = store_entry(store, i);
		char name[CLOG_NAME_BYTES];
		struct clog_key key;

		if (!e || !entry_exists(e) ||
		    !clog_key_parse((struct cairn_bytes) { e->blob, e->key_bytes }, name, &key) ||
		    key.kind != kind)
			continue;
		if (count < capacity)
			ret[count] = key;
		count++;
	}
	return count;
}

void log_rig_fill_store(void)
{
	static const uint8_t value[8];
	static uint32_t i;
	enum status result = STATUS_OK;

	for (; result == STATUS_OK; i++)
		result = log_rig_call((struct client_op) { .type = WIRE_PUT,
							   .key = (const uint8_t *)&i,
							   .key_bytes = sizeof(i),
							   .value = value,
							   .value_bytes = sizeof(value) });
	assert_int_equal(result, STATUS_NO_SPACE);
}

void log_rig_expect_stop(struct process *p, enum cairn_log_stop stop)
{
	AWAIT(clog_failure(p->log));
	assert_int_equal(log_rig_status(p).stop, stop);
}

void log_rig_await_trim(struct process *p)
{
	AWAIT(clog_trim(p->log, 0) == CAIRN_OK);
	log_rig_run(5 * MS); /* for the other replicas */
}
