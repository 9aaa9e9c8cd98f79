/* SPDX-License-Identifier: Apache-2.0 */
/*
 * packet_load udp|DEVICE IP:PORT CLUSTER_ID CREDENTIAL fill|get|put CLIENTS BATCH WARMUP SECS KEYS
 *
 * A closed-loop load that costs less per packet than the node which serves it. libcairn costs more,
 * so it cannot saturate a worker from one core. Each client sends BATCH requests in one packet and
 * waits for all their responses. The packets are libcairn's, so several reads form one merged read.
 *
 * `fill` writes every key, which `get` needs. The program verifies each response's tag and status,
 * each write's durability, and all bytes of each value. After `put`, it reads what it has written.
 * Every key has one writer, so the node cannot combine two writes. Names and values are computed,
 * because a table of them would miss the cache as often as the store does.
 */
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

#include "perf/compare/outcome.h"
#include "perf/packets/sessions.h"
#include "replication/core/time_units.h"
#include "replication/core/txn/get_many.h"

#define KEYS_MAX    (1u << 24) /* eight octal digits */
#define KEY_NONE    UINT32_MAX
#define KEY_STRIDE  2654435761u /* a prime, which permutes the keys */
#define PATIENCE_MS 5000u
#define KEY_BYTES   12u
#define VALUE_BYTES 64u
#define CARRIED	    (FRAME_PAYLOAD_MAX - WIRE_HEADER_BYTES - FRAME_TAG_BYTES)
#define GETS_MAX    16u
#define PUTS_MAX    (CARRIED / (WIRE_MESSAGE_BYTES + KEY_BYTES + VALUE_BYTES))
#define RESEND_NS   (200 * NSEC_PER_MSEC)
#define TICK_NS	    NSEC_PER_MSEC
#define SILENCE_NS  (20 * NSEC_PER_SEC)

struct client {
	uint64_t first_id; /* of the batch; the others follow */
	uint64_t sent_ns, resend_ns;
	uint32_t count;
	uint32_t pending; /* bitmap of the batch */
	uint32_t refused; /* likewise, of the requests that got BUSY */
	uint64_t turns;	  /* keys chosen in this phase */
	uint64_t writes;  /* in the previous phase */
	uint32_t key[GETS_MAX];
};

struct phase {
	enum wire_type type;
	uint32_t batch;
	uint64_t begin_ns, end_ns; /* measurement interval; both 0 to fill or to verify */
};

struct load {
	struct link *link;
	struct sessions *sessions;
	struct phase phase;
	uint32_t client_count, active, keys;
	uint64_t now_ns, random;
	uint64_t run_id; /* the first eight bytes of the values that this run writes */
	struct histogram latency;
	struct client client[SESSIONS_COUNT_MAX];
};

static uint64_t random_u64(struct load *l)
{
	l->random = l->random * 6364136223846793005ull + 1442695040888963407ull;
	return l->random;
}

static void encode_name(uint8_t out[KEY_BYTES], uint32_t key)
{
	uint64_t digits = key;

	digits = (digits | digits << 20) & 0x00000fff00000fffull;
	digits = (digits | digits << 10) & 0x003f003f003f003full;
	digits = (digits | digits << 5) & 0x0707070707070707ull;
	store_u32(out, load_u32((const uint8_t *)"key:"));
	store_u64(out + 4, __builtin_bswap64(digits | 0x3030303030303030ull));
}

static uint64_t value_word(uint64_t run_id, uint32_t key, uint32_t at)
{
	return run_id + (key + 1ull) * KEY_STRIDE * at;
}

static uint8_t *encode_merged(const struct client *c, uint8_t *out)
{
	uint8_t list[GETS_MAX][GET_MANY_LENGTH_BYTES + KEY_BYTES];
	const struct wire_message m = { .type = WIRE_GET_MANY,
					.flags = GET_MANY_MERGED,
					.key_bytes = GET_MANY_MERGED_KEY_BYTES,
					.value_bytes = (uint16_t)(c->count * sizeof(*list)),
					.patience_ms = PATIENCE_MS,
					.id = c->first_id,
					.key = (const uint8_t *)"",
					.value = *list };

	for (uint32_t i = 0; i < c->count; i++) {
		store_u16(list[i], KEY_BYTES);
		encode_name(list[i] + GET_MANY_LENGTH_BYTES, c->key[i]);
	}
	wire_message_encode(out, &m);
	return out + wire_message_bytes(&m);
}

static uint8_t *encode_each(const struct load *l, const struct client *c, uint8_t *out)
{
	uint8_t name[KEY_BYTES], value[VALUE_BYTES];
	struct wire_message m = { .type = l->phase.type,
				  .key_bytes = KEY_BYTES,
				  .patience_ms = PATIENCE_MS,
				  .key = name,
				  .value = value };

	if (m.type == WIRE_PUT) {
		m.value_bytes = VALUE_BYTES;
	} else {
		m.flags = WIRE_PREVIOUS;
		m.ts.writer = WIRE_READ_CONSULTS;
	}
	for (uint32_t left = c->pending; left != 0; left &= left - 1) {
		uint32_t i = (uint32_t)__builtin_ctz(left);

		m.id = c->first_id + i;
		encode_name(name, c->key[i]);
		for (uint32_t at = 0; at < m.value_bytes; at += 8)
			store_u64(value + at, value_word(l->run_id, c->key[i], at));
		wire_message_encode(out, &m);
		out += WIRE_MESSAGE_BYTES + KEY_BYTES + m.value_bytes;
	}
	return out;
}

/* As in libcairn, a read that was skipped or lost is repeated as a GET. */
static void send_pending(struct load *l, uint32_t index, bool is_first)
{
	struct client *c = &l->client[index];
	uint8_t *out = sessions_begin(l->sessions, index);
	bool merges = is_first && l->phase.type == WIRE_GET && c->count > 1;

	sessions_send(l->sessions, index, merges ? encode_merged(c, out) : encode_each(l, c, out));
	c->resend_ns = l->now_ns + max_u64(RESEND_NS, 2 * (l->now_ns - c->sent_ns));
}

/* Returns the key of a client's next request, or KEY_NONE at the end of an untimed phase. */
static uint32_t choose_key(struct load *l, uint32_t index)
{
	struct client *c = &l->client[index];
	bool timed = l->phase.end_ns != 0, reads = l->phase.type == WIRE_GET;
	uint64_t position = index + c->turns * l->client_count;

	if (timed && reads)
		return (uint32_t)((random_u64(l) >> 32) * l->keys >> 32);
	if (!timed && (position >= l->keys || (reads && c->turns == c->writes)))
		return KEY_NONE;
	c->turns++;
	if (!timed && !reads)
		return (uint32_t)position;
	if (position >= l->keys)
		position %= l->keys - l->keys % l->client_count;
	return (uint32_t)((position * KEY_STRIDE + l->run_id) % l->keys);
}

static void next_batch(struct load *l, uint32_t index)
{
	bool over = l->phase.end_ns != 0 && l->now_ns >= l->phase.end_ns;
	struct client *c = &l->client[index];
	uint32_t key;

	c->first_id += c->count;
	c->count = 0;
	while (!over && c->count < l->phase.batch && (key = choose_key(l, index)) != KEY_NONE)
		c->key[c->count++] = key;
	c->pending = (1u << c->count) - 1;
	c->sent_ns = l->now_ns;
	if (c->count != 0)
		send_pending(l, index, true);
	else
		l->active--;
}

/* The node remembers BUSY as a request's outcome, so the refused requests need new IDs. */
static void retry_refused(struct client *c)
{
	c->first_id += c->count;
	for (c->count = 0; c->refused != 0; c->refused &= c->refused - 1)
		c->key[c->count++] = c->key[__builtin_ctz(c->refused)];
	c->pending = (1u << c->count) - 1;
	c->resend_ns = 0; /* at the next tick */
}

static void check_value(const struct load *l, uint32_t key, const uint8_t *value, uint32_t bytes)
{
	uint64_t differences = bytes != VALUE_BYTES;
	uint64_t run_id = differences || l->phase.end_ns == 0 ? l->run_id : load_u64(value);

	for (uint32_t at = 0; at < VALUE_BYTES && bytes == VALUE_BYTES; at += 8)
		differences |= load_u64(value + at) ^ value_word(run_id, key, at);
	if (differences != 0)
		outcome_fail("key:%08o does not have the value written last", key);
}

static void finish(struct load *l, struct client *c, uint32_t i)
{
	c->pending &= ~(1u << i);
	if (l->now_ns >= l->phase.begin_ns && l->now_ns < l->phase.end_ns)
		histogram_record(&l->latency, l->now_ns - c->sent_ns);
}

static void on_values(struct load *l, struct client *c, const struct wire_message *m)
{
	for (uint32_t at = GET_MANY_HEAD_BYTES, i = m->ts.writer; at < m->value_bytes; i++) {
		const uint8_t *item = m->value + at;
		uint32_t bytes = get_many_merged_item_bytes(item, m->value_bytes - at);

		if (bytes == 0 || i >= c->count)
			outcome_fail("a response is malformed");
		at += bytes;
		if (item[0] == GET_MANY_SKIPPED) {
			c->resend_ns = 0;
		} else if (c->pending >> i & 1) {
			check_value(l, c->key[i], item + GET_MANY_PLAIN_BYTES,
				    bytes - GET_MANY_PLAIN_BYTES);
			finish(l, c, i);
		}
	}
}

static void on_result(struct load *l, struct client *c, uint32_t i, const struct wire_message *m)
{
	if (m->status == STATUS_BUSY) {
		c->refused |= 1u << i;
		c->pending &= ~(1u << i);
		return;
	}
	if (m->status != STATUS_OK)
		outcome_fail("a request for key:%08o failed: %s", c->key[i],
			     status_name(m->status));
	if (l->phase.type == WIRE_GET)
		check_value(l, c->key[i], m->value, m->value_bytes);
	else if (m->durability != DURABILITY_ALL)
		outcome_fail("a write is not on every disk; use the Hermes engine");
	finish(l, c, i);
}

static void on_message(struct load *l, uint32_t index, const struct wire_message *m)
{
	struct client *c = &l->client[index];
	uint64_t i = m->id - c->first_id;

	if (m->type == WIRE_VALUES && i == 0 && c->pending != 0)
		on_values(l, c, m);
	else if (m->type == WIRE_RESULT && i < c->count && (c->pending >> i & 1))
		on_result(l, c, (uint32_t)i, m);
	else
		return; /* a duplicate */
	if (c->pending == 0 && c->refused != 0)
		retry_refused(c);
	else if (c->pending == 0)
		next_batch(l, index);
}

static void on_datagram(struct load *l, struct link_datagram *d)
{
	int index = sessions_receive(l->sessions, d);
	uint32_t offset = WIRE_HEADER_BYTES;
	struct wire_message m;

	while (index >= 0 && offset < d->bytes) {
		if (wire_message_decode(d->payload, d->bytes, WIRE_REPLY, &offset, &m) != WIRE_OK)
			outcome_fail("a response is malformed");
		on_message(l, (uint32_t)index, &m);
	}
}

static void resend_overdue(struct load *l)
{
	for (uint32_t i = 0; i < l->client_count; i++) {
		if (l->client[i].pending == 0 || l->now_ns < l->client[i].resend_ns)
			continue;
		if (l->now_ns > l->client[i].sent_ns + SILENCE_NS)
			outcome_fail("a request got no result for %d s",
				     (int)(SILENCE_NS / NSEC_PER_SEC));
		send_pending(l, i, false);
	}
}

static void run(struct load *l, struct phase phase)
{
	uint64_t resend_ns = 0;

	l->phase = phase;
	l->active = l->client_count;
	l->now_ns = outcome_clock_ns();
	for (uint32_t i = 0; i < l->client_count; i++) {
		l->client[i].writes = l->client[i].turns;
		l->client[i].turns = 0;
		next_batch(l, i);
	}
	while (l->active != 0) {
		struct link_datagram d[LINK_BURST];
		uint32_t count;

		link_flush(l->link);
		count = link_receive(l->link, d);
		l->now_ns = outcome_clock_ns();
		for (uint32_t i = 0; i < count; i++)
			on_datagram(l, &d[i]);
		if (l->now_ns >= resend_ns) {
			resend_overdue(l);
			resend_ns = l->now_ns + TICK_NS;
		}
		if (count == 0)
			sched_yield(); /* the other nodes may share this core */
	}
}

int main(int argc, char **argv)
{
	static struct load l;
	struct phase timed;
	uint64_t cluster;
	char *end;

	if (argc != 11 || (strcmp(argv[5], "get") != 0 && strcmp(argv[5], "put") != 0 &&
			   strcmp(argv[5], "fill") != 0))
		outcome_fail(
			"usage: packet_load udp|DEVICE IP:PORT CLUSTER_ID CREDENTIAL fill|get|put "
			"CLIENTS BATCH WARMUP SECS KEYS");
	cluster = strtoull(argv[3], &end, 16);
	if (*end || cluster == 0)
		outcome_fail("'%s' is not a hexadecimal cluster ID", argv[3]);
	timed.type = strcmp(argv[5], "get") == 0 ? WIRE_GET : WIRE_PUT;
	l.client_count = (uint32_t)outcome_number(argv[6], 1, SESSIONS_COUNT_MAX);
	timed.batch =
		(uint32_t)outcome_number(argv[7], 1, timed.type == WIRE_GET ? GETS_MAX : PUTS_MAX);
	timed.begin_ns = (uint64_t)(outcome_number(argv[8], 0, 3600) * NSEC_PER_SEC);
	timed.end_ns =
		timed.begin_ns + (uint64_t)(outcome_number(argv[9], 0.01, 3600) * NSEC_PER_SEC);
	l.keys = (uint32_t)outcome_number(argv[10], l.client_count * timed.batch, KEYS_MAX);
	l.random = l.run_id = outcome_clock_ns();
	histogram_init(&l.latency);
	for (uint32_t i = 0; i < l.client_count; i++)
		l.client[i].first_id = SESSIONS_FIRST_ID;
	l.link = link_open(argv[1], argv[2]);
	l.sessions = sessions_open(l.link, cluster, argv[4], l.client_count);

	if (strcmp(argv[5], "fill") == 0) {
		run(&l, (struct phase) { .type = WIRE_PUT, .batch = timed.batch });
		return 0;
	}
	l.now_ns = outcome_clock_ns();
	timed.begin_ns += l.now_ns;
	timed.end_ns += l.now_ns;
	run(&l, timed);
	run(&l, (struct phase) { .type = WIRE_GET, .batch = GETS_MAX });
	outcome_print(&l.latency, timed.begin_ns, timed.end_ns);
	return 0;
}
