/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/client/client_server.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "dataplane/port/bundle.h"
#include "replication/core/wire/scan.h"

void server_open(struct server *s, uint8_t node)
{
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t size = sizeof(a);

	memset(s, 0, sizeof(*s));
	s->node = node;
	s->cluster = 77;
	s->incarnation = 5;
	s->fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	assert_true(s->fd >= 0);
	assert_int_equal(bind(s->fd, (struct sockaddr *)&a, sizeof(a)), 0);
	assert_int_equal(getsockname(s->fd, (struct sockaddr *)&a, &size), 0);
	s->port = ntohs(a.sin_port);
}

static void reply(struct server *s, uint64_t session, const struct wire_message *m)
{
	uint8_t out[FRAME_PAYLOAD_MAX];
	uint32_t bytes = WIRE_HEADER_BYTES + wire_message_bytes(m);
	struct wire_header h = { .kind = WIRE_REPLY,
				 .cluster = s->cluster,
				 .session = session,
				 .to_incarnation = s->incarnation,
				 .from = s->node,
				 .to = WIRE_NODE_CLIENT };

	wire_header_encode(out, &h);
	wire_message_encode(out + WIRE_HEADER_BYTES, m);
	wire_seal(out, bytes);
	sendto(s->fd, out, bytes, 0, (struct sockaddr *)&s->client, sizeof(s->client));
}

static uint64_t session_of(const struct server *s)
{
	return 1000u + s->node + 100 * s->origin;
}

static void reply_opened(struct server *s, const struct wire_message *open)
{
	uint8_t value[WIRE_OPEN_BYTES] = { 0 };
	struct wire_message m = {
		.type = WIRE_OPENED, .id = open->id, .value = value, .value_bytes = sizeof(value)
	};

	m.ts = (struct op_ts) { UINT64_MAX, s->origin };
	s->number = open->id;
	store_u64(value, session_of(s));
	store_u32(value + 8, s->incarnation);
	store_u16(value + 12, 1);
	value[14] = 3;
	value[15] = s->node;
	store_u16(value + 16, SESSION_WINDOW);
	m.prior = s->old ? RELEASE_OUTDATED : RELEASE_FLOOR;
	if (open->value[WIRE_OPEN_ASKS] && s->tells[s->node]) { /* whose address? */
		uint16_t port = s->tells[open->value[WIRE_OPEN_ASKS] - 1];

		s->asked |= (uint8_t)(1u << (open->value[WIRE_OPEN_ASKS] - 1));
		store_u32(value + 24, port ? INADDR_LOOPBACK : 0);
		store_u16(value + 28, port);
		value[30] = open->value[WIRE_OPEN_ASKS];
	}
	reply(s, 0, &m);
}

/* refuse: what is meant for another cluster. */
static void refuse(struct server *s, uint64_t session, const struct wire_message *m)
{
	static const uint8_t zero[WIRE_OPEN_BYTES];
	bool open = m->type == WIRE_OPEN;
	struct wire_message r = { .type = open ? WIRE_OPENED : WIRE_RESULT,
				  .status = open ? STATUS_NOT_SERVING : STATUS_NO_SESSION,
				  .id = m->id,
				  .value = zero,
				  .value_bytes = open ? sizeof(zero) : 0 };

	reply(s, open ? 0 : session, &r);
}

static struct record *record_of(struct server *s, const struct wire_message *m)
{
	for (uint32_t i = 0; i < KEYS_MAX; i++) {
		struct record *e = &s->records[i];

		if (e->key_bytes == 0) {
			e->key_bytes = m->key_bytes;
			memcpy(e->key, m->key, m->key_bytes);
		}
		if (e->key_bytes == m->key_bytes && memcmp(e->key, m->key, m->key_bytes) == 0)
			return e;
	}
	fail();
	return NULL;
}

static enum status update(struct record *e, const struct wire_message *m, uint8_t number[8])
{
	if (m->type == WIRE_DEL && !e->exists)
		return STATUS_NOT_FOUND;
	if (m->type == WIRE_CAS && m->ts.version != (e->exists ? e->version : 0))
		return STATUS_CONFLICT;
	if (m->type == WIRE_CASV && (!e->exists || e->value_bytes != m->ts.version ||
				     memcmp(e->value, m->value, e->value_bytes) != 0))
		return STATUS_CONFLICT;
	if (m->type == WIRE_INCR) {
		int64_t sum =
			(int64_t)load_u64(m->value) + (e->exists ? atoll((char *)e->value) : 0);

		store_u64(number, (uint64_t)sum);
		snprintf((char *)e->value, sizeof(e->value), "%lld", (long long)sum);
		e->value_bytes = (uint32_t)strlen((char *)e->value);
	} else {
		uint32_t compare_bytes = m->type == WIRE_CASV ? (uint32_t)m->ts.version : 0;

		e->value_bytes = m->value_bytes - compare_bytes;
		memcpy(e->value, m->value + compare_bytes, e->value_bytes);
	}
	e->exists = m->type != WIRE_DEL;
	e->version += 2;
	return STATUS_OK;
}

/* serve_scan: two records an answer. */
static void serve_scan(struct server *s, uint64_t session, const struct wire_message *m)
{
	const uint32_t self = writer_make(s->node, 5);
	struct wire_message r = { .type = WIRE_RESULT, .id = m->id, .ts = { 0, self } };
	struct scan_answer a;

	scan_begin(&a, m->flags, SCAN_BYTES_MAX);
	a.place = scan_place(m->ts);
	for (uint32_t end = a.place + 2; a.place < end && a.place < KEYS_MAX;) {
		const struct record *e = &s->records[a.place++];
		uint8_t blob[sizeof(e->key) + 1];
		struct entry entry = { .blob = blob,
				       .key_bytes = (uint16_t)e->key_bytes,
				       .value_bytes = (uint16_t)e->value_bytes,
				       .flags = e->deleting ? ENTRY_TOMBSTONE : 0,
				       .state = e->deleting ? HERMES_INVALID : HERMES_VALID,
				       .version = e->version };

		memcpy(blob, e->key, e->key_bytes);
		blob[e->key_bytes] = e->value[0];
		if ((e->exists || e->deleting) && e->key_bytes >= m->key_bytes &&
		    memcmp(e->key, m->key, m->key_bytes) == 0)
			assert_true(scan_add(&a, &entry, a.place, false));
	}
	if (m->ts.writer == self) {
		r.ts.version = a.place == KEYS_MAX ? SCAN_END : a.place;
		r.value = a.value;
		r.value_bytes = (uint16_t)a.bytes;
	}
	reply(s, session, &r);
}

static void serve(struct server *s, uint64_t session, const struct wire_message *m)
{
	struct record *e = record_of(s, m);
	uint8_t number[8];
	struct wire_message r = { .type = WIRE_RESULT, .id = m->id };

	s->requests++;
	if (s->not_serving || m->type == WIRE_GET_MANY) { /* merged reads then go one by one */
		r.status = STATUS_NOT_SERVING;
	} else if (m->type == WIRE_GET) {
		r.status = e->exists ? STATUS_OK : STATUS_NOT_FOUND;
		r.value = e->value;
		r.value_bytes = e->exists ? (uint16_t)e->value_bytes : 0;
	} else {
		r.status = (uint8_t)update(e, m, number);
		r.durability = DURABILITY_ALL;
		if (m->type == WIRE_INCR) {
			r.value = number;
			r.value_bytes = 8;
		}
	}
	r.ts = (struct op_ts) { e->version, e->version ? writer_make(s->node, 5) : 0 };
	reply(s, session, &r);
}

bool server_step(struct server *s, bool block)
{
	uint8_t in[2048];
	socklen_t size = sizeof(s->client);
	ssize_t bytes = recvfrom(s->fd, in, sizeof(in), block ? 0 : MSG_DONTWAIT,
				 (struct sockaddr *)&s->client, &size);
	uint32_t offset = WIRE_HEADER_BYTES;
	struct wire_header h;
	struct wire_message m;

	if (bytes < 0 || (bytes == 4 && memcmp(in, "quit", 4) == 0))
		return false;
	if (bundle_is_control(in,
			      (uint32_t)bytes)) /* without an answer, the client does not bundle */
		return true;
	assert_int_equal(wire_header_decode(in, (uint32_t)bytes, &h), WIRE_OK);
	s->datagrams++;
	if (h.to != s->node)
		return true; /* as a node does */
	while (offset < bytes) {
		assert_int_equal(wire_message_decode(in, (uint32_t)bytes, h.kind, &offset, &m),
				 WIRE_OK);
		s->unanswered += s->mute && m.type != WIRE_OPEN;
		if (s->mute)
			continue;
		if ((s->closed && m.type == WIRE_OPEN) ||
		    (h.cluster != 0 && h.cluster != s->cluster &&
		     (m.type != WIRE_OPEN || h.cluster != s->before)) ||
		    (m.type != WIRE_OPEN &&
		     (h.to_incarnation != s->incarnation || h.session != session_of(s))))
			refuse(s, h.session, &m);
		else if (m.type == WIRE_OPEN)
			reply_opened(s, &m);
		else if (m.type == WIRE_SCAN)
			serve_scan(s, h.session, &m);
		else
			serve(s, h.session, &m);
	}
	return true;
}

struct cairn *connect_to(struct server *s, uint32_t count, const char *prefix, uint64_t timeout_ns)
{
	char endpoints[256] = "", error[CAIRN_ERROR_BYTES];
	/* Long: nothing here depends on resends, and machines stall. */
	struct cairn_options o = { .endpoints = endpoints,
				   .timeout_ns = timeout_ns,
				   .retransmit_ns = 10 * NS_PER_S,
				   .operations_max = 16,
				   .error = error };
	struct cairn *c = NULL;
	size_t at = 0;

	for (uint32_t i = 0; i < count; i++)
		at += (size_t)snprintf(endpoints + at, sizeof(endpoints) - at, "%s%s127.0.0.1:%u",
				       i ? "," : "", prefix, s[i].port);
	if (cairn_connect(&o, &c) != 0)
		fail_msg("%s", error);
	return c;
}

void run(struct cairn *c, struct server *s, uint32_t count, struct cairn_result *results,
	 uint32_t want)
{
	uint32_t got = 0;

	for (uint32_t round = 0; got < want; round++) {
		assert_true(round < 100);
		got += cairn_poll(c, results + got, want - got);
		for (uint32_t i = 0; i < count; i++)
			while (server_step(&s[i], false))
				;
	}
}
