/* SPDX-License-Identifier: Apache-2.0 */
/*
 * packet_load udp|DEVICE IP:PORT CLUSTER_ID CREDENTIAL get|put CLIENTS BATCH WARMUP SECS
 *
 * A closed-loop load that costs less per packet than the node which serves it. libcairn costs more,
 * so it cannot saturate a worker from one core. Like a connection of kv_load, each client sends
 * BATCH requests in one packet and waits for all their responses.
 *
 * The run first writes every key, and finally reads every key. It verifies each response's tag and
 * status, each write's durability, and all bytes of each value. Every key has one writer, so the
 * expected value is always known, and the node cannot combine two writes.
 */
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

#include "perf/compare/outcome.h"
#include "perf/packets/sessions.h"

#define KEYS	      10000u
#define KEY_BYTES     12u
#define VALUE_BYTES   64u
#define CARRIED	      (FRAME_PAYLOAD_MAX - WIRE_HEADER_BYTES - FRAME_TAG_BYTES)
#define GETS_MAX      (CARRIED / (WIRE_MESSAGE_BYTES + VALUE_BYTES))
#define PUTS_MAX      (CARRIED / (WIRE_MESSAGE_BYTES + KEY_BYTES + VALUE_BYTES))
#define PRELOAD_BATCH 4u
#define RESEND_NS     200000000u
#define TICK_NS	      1000000u
#define SILENCE_NS    20000000000ull

_Static_assert(KEYS / SESSIONS_COUNT_MAX >= PUTS_MAX, "a batch of writes has distinct keys");

struct client {
	uint64_t first_id; /* of the batch; the others follow */
	uint64_t sent_ns, resend_ns;
	uint32_t count;
	uint32_t pending;  /* bitmap of the batch */
	uint32_t refused;  /* likewise, of the requests that got BUSY */
	uint32_t next_key; /* a client owns the keys that equal its index, modulo client_count */
	uint16_t key[GETS_MAX];
};

struct phase {
	enum wire_type type;
	uint32_t batch;
	uint64_t begin_ns, end_ns; /* measurement interval; both 0 for one pass over the keys */
};

struct load {
	struct link *link;
	struct sessions *sessions;
	struct phase phase;
	uint32_t client_count, active;
	uint64_t now_ns, random;
	struct histogram latency;
	struct client client[SESSIONS_COUNT_MAX];
	struct {
		char name[KEY_BYTES + 1];
		uint64_t stamp; /* determines the value that was written last */
	} key[KEYS];
};

static uint64_t random_u64(struct load *l)
{
	l->random = l->random * 6364136223846793005ull + 1442695040888963407ull;
	return l->random;
}

static bool value_matches(const uint8_t *value, uint64_t stamp)
{
	uint64_t differences = 0;

	for (uint32_t at = 0; at < VALUE_BYTES; at += 8)
		differences |= load_u64(value + at) ^ (stamp + at);
	return differences == 0;
}

static void send_pending(struct load *l, uint32_t index)
{
	struct client *c = &l->client[index];
	uint8_t *out = sessions_begin(l->sessions, index), value[VALUE_BYTES];
	struct wire_message m = { .type = l->phase.type,
				  .key_bytes = KEY_BYTES,
				  .value_bytes = l->phase.type == WIRE_PUT ? VALUE_BYTES : 0,
				  .value = value };

	for (uint32_t left = c->pending; left != 0; left &= left - 1) {
		uint32_t i = (uint32_t)__builtin_ctz(left);

		m.id = c->first_id + i;
		m.key = (const uint8_t *)l->key[c->key[i]].name;
		for (uint32_t at = 0; at < m.value_bytes; at += 8)
			store_u64(value + at, l->key[c->key[i]].stamp + at);
		wire_message_encode(out, &m);
		out += WIRE_MESSAGE_BYTES + KEY_BYTES + m.value_bytes;
	}
	sessions_send(l->sessions, index, out);
	c->resend_ns = l->now_ns + max_u64(RESEND_NS, 2 * (l->now_ns - c->sent_ns));
}

/* Returns the key of a client's next request, or KEYS at the end of a pass. */
static uint32_t choose_key(struct load *l, uint32_t index)
{
	struct client *c = &l->client[index];
	bool timed = l->phase.end_ns != 0;
	uint32_t key = c->next_key;

	if (timed && l->phase.type == WIRE_GET)
		return (uint32_t)((random_u64(l) >> 32) * KEYS >> 32);
	if (key >= KEYS && !timed)
		return KEYS;
	key = key < KEYS ? key : index;
	c->next_key = key + l->client_count;
	if (l->phase.type == WIRE_PUT)
		l->key[key].stamp = random_u64(l);
	return key;
}

static void next_batch(struct load *l, uint32_t index)
{
	bool over = l->phase.end_ns != 0 && l->now_ns >= l->phase.end_ns;
	struct client *c = &l->client[index];
	uint32_t key;

	c->first_id += c->count;
	c->count = 0;
	while (!over && c->count < l->phase.batch && (key = choose_key(l, index)) != KEYS)
		c->key[c->count++] = (uint16_t)key;
	c->pending = (1u << c->count) - 1;
	c->sent_ns = l->now_ns;
	if (c->count != 0)
		send_pending(l, index);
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

static void check(const struct load *l, uint32_t key, const struct wire_message *m)
{
	if (m->status != STATUS_OK)
		outcome_fail("a request for %s failed: %s", l->key[key].name,
			     status_name(m->status));
	if (l->phase.type == WIRE_PUT && m->durability != DURABILITY_ALL)
		outcome_fail("a write is not on every disk; use the Hermes engine");
	if (l->phase.type == WIRE_GET &&
	    (m->value_bytes != VALUE_BYTES || !value_matches(m->value, l->key[key].stamp)))
		outcome_fail("%s does not have the value written last", l->key[key].name);
}

static void on_result(struct load *l, uint32_t index, const struct wire_message *m)
{
	struct client *c = &l->client[index];
	uint64_t i = m->id - c->first_id;

	if (m->type != WIRE_RESULT || i >= c->count || !(c->pending >> i & 1))
		return; /* a duplicate */
	if (m->status == STATUS_BUSY) {
		c->refused |= 1u << i;
	} else {
		check(l, c->key[i], m);
		if (l->now_ns >= l->phase.begin_ns && l->now_ns < l->phase.end_ns)
			histogram_record(&l->latency, l->now_ns - c->sent_ns);
	}
	c->pending &= ~(1u << i);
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
		on_result(l, (uint32_t)index, &m);
	}
}

static void resend_overdue(struct load *l)
{
	for (uint32_t i = 0; i < l->client_count; i++) {
		if (l->client[i].pending == 0 || l->now_ns < l->client[i].resend_ns)
			continue;
		if (l->now_ns > l->client[i].sent_ns + SILENCE_NS)
			outcome_fail("a request got no result for %llu s", SILENCE_NS / 1000000000);
		send_pending(l, i);
	}
}

static void run(struct load *l, struct phase phase)
{
	uint64_t resend_ns = 0;

	l->phase = phase;
	l->active = l->client_count;
	l->now_ns = outcome_clock_ns();
	for (uint32_t i = 0; i < l->client_count; i++) {
		l->client[i].next_key = i;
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

	if (argc != 10 || (strcmp(argv[5], "get") != 0 && strcmp(argv[5], "put") != 0))
		outcome_fail(
			"usage: packet_load udp|DEVICE IP:PORT CLUSTER_ID CREDENTIAL get|put "
			"CLIENTS BATCH WARMUP SECS");
	cluster = strtoull(argv[3], &end, 16);
	if (*end || cluster == 0)
		outcome_fail("'%s' is not a hexadecimal cluster ID", argv[3]);
	timed.type = strcmp(argv[5], "get") == 0 ? WIRE_GET : WIRE_PUT;
	l.client_count = (uint32_t)outcome_number(argv[6], 1, SESSIONS_COUNT_MAX);
	timed.batch =
		(uint32_t)outcome_number(argv[7], 1, timed.type == WIRE_GET ? GETS_MAX : PUTS_MAX);
	timed.begin_ns = (uint64_t)(outcome_number(argv[8], 0, 3600) * 1e9);
	timed.end_ns = timed.begin_ns + (uint64_t)(outcome_number(argv[9], 0.01, 3600) * 1e9);
	l.random = outcome_clock_ns(); /* the values must differ from those of earlier runs */
	histogram_init(&l.latency);
	for (uint32_t i = 0; i < KEYS; i++)
		snprintf(l.key[i].name, sizeof(l.key[i].name), "key:%08u", i);
	for (uint32_t i = 0; i < l.client_count; i++)
		l.client[i].first_id = SESSIONS_FIRST_ID;
	l.link = link_open(argv[1], argv[2]);
	l.sessions = sessions_open(l.link, cluster, argv[4], l.client_count);

	run(&l, (struct phase) { .type = WIRE_PUT, .batch = PRELOAD_BATCH });
	timed.begin_ns += l.now_ns;
	timed.end_ns += l.now_ns;
	run(&l, timed);
	run(&l, (struct phase) { .type = WIRE_GET, .batch = GETS_MAX });
	outcome_print(&l.latency, timed.begin_ns, timed.end_ns);
	return 0;
}
