/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/telemetry/spans.h"

#include <stdlib.h>

#include "dataplane/telemetry/latency.h"
#include "mgmt/telemetry/display.h"
#include "mgmt/telemetry/tap_users.h"
#include "replication/core/crc.h"
#include "replication/core/database.h"
#include "replication/core/time_units.h"
#include "replication/core/wire/list.h"
#include "replication/replica_inspect.h"

#define POOL	   16384u /* in-flight and recently completed spans */
#define SKIPS_MAX  64u	  /* in-flight spans to skip when looking for a slot */
#define NAME_SETS  32768u
#define WAYS	   8u
#define SESSIONS   4096u
#define STRIDE_MAX 4096u /* most sequence numbers processed for one cumulative ack */

/* Message types identify their request differently, so spans have several index keys. */
enum name_kind {
	BY_REQUEST, /* session, id */
	BY_KEY,	    /* key, id: a request whose client is not known yet */
	BY_CLIENT,  /* struct request_id */
	BY_OP,	    /* Hermes: shard and coordinator, ID of the INV */
	BY_TS,	    /* Hermes: key and writer, version */
	BY_INDEX,   /* Raft: shard, index */
	BY_RECORD,  /* worker, sequence in its log */
};

struct open_span {
	struct span span;
	uint64_t serial; /* 0 if free; the slot is pool[serial % POOL] */
	uint64_t began_ns, waited_before_us;
	uint32_t worker;
	bool done; /* complete, although further steps may still be added */
	/* Only for requests that a client sent to this node: */
	uint8_t type; /* 0 for other spans */
	uint8_t status;
	uint16_t port, key_bytes;
	uint32_t ip;
	struct tap_client client;
	uint8_t database; /* that the gateway's key belongs to, or DATABASE_NONE */
	uint64_t session;
	uint8_t key[DISPLAY_KEY_BYTES];
};

/* The longest spans so far. On reaching 2 * max the list is trimmed, raising floor_us. */
struct longest {
	uint32_t count, max, floor_us;
	struct open_span *list;
};

struct spans {
	struct packet_owner owner;
	struct spans_filter filter;
	struct spans_source from; /* source of the current record */
	uint64_t at_ns;		  /* time of the current record */
	uint64_t serial, matched;
	struct longest requests, parts;
	/* Log progress per worker, and Raft indexes by step type starting at SPAN_ACK_SENT. */
	uint64_t submitted[WORKERS_MAX], durable[WORKERS_MAX];
	uint64_t raft_index[SHARDS_MAX][NODES_MAX][4];
	struct {
		uint64_t session, client;
	} session[SESSIONS];
	struct name {
		uint64_t hash, serial;
	} name[NAME_SETS * WAYS];
	struct open_span pool[POOL], kept[2 * (SPANS_REQUESTS + SPANS_PARTS)];
	struct tap_users users;
};

struct spans *spans_new(const struct packet_owner *owner, const struct spans_filter *filter)
{
	struct spans *s = calloc(1, sizeof(*s));

	if (!s)
		return NULL;
	s->owner = *owner;
	s->filter = *filter;
	s->requests = (struct longest) { .max = SPANS_REQUESTS, .list = s->kept };
	s->parts = (struct longest) { .max = SPANS_PARTS, .list = s->kept + 2 * SPANS_REQUESTS };
	return s;
}

/* ---- longest spans --------------------------------------------------------------------------- */

static int longer_first(const void *a, const void *b)
{
	uint32_t x = ((const struct open_span *)a)->span.us;
	uint32_t y = ((const struct open_span *)b)->span.us;

	return x > y ? -1 : x < y;
}

static void trim(struct longest *l)
{
	qsort(l->list, l->count, sizeof(*l->list), longer_first);
	if (l->count <= l->max)
		return;
	l->count = l->max;
	l->floor_us = l->list[l->max - 1].span.us + 1;
}

static uint32_t age_us(const struct spans *s, const struct open_span *e)
{
	return (uint32_t)min_u64((s->at_ns - min_u64(e->began_ns, s->at_ns)) / NSEC_PER_USEC,
				 INT32_MAX);
}

/* Free the slot, keeping the span if it is among the longest. An incomplete span ends now. */
static void retire(struct spans *s, struct open_span *e)
{
	struct longest *l = e->type != 0 ? &s->requests : &s->parts;

	if (e->serial == 0)
		return;
	e->serial = 0;
	if (!e->done)
		e->span.us = age_us(s, e);
	if (e->type != 0 && e->span.us < s->filter.slower_us)
		return;
	s->matched += e->type != 0;
	if (e->span.us < l->floor_us)
		return;
	l->list[l->count++] = *e;
	if (l->count == 2 * l->max)
		trim(l);
}

/* ---- span index ------------------------------------------------------------------------------ */

/* Start a span. Returns NULL if the filter excludes the key. */
static struct open_span *start_span(struct spans *s, const struct wire_message *m)
{
	struct open_span *e;
	uint32_t skips = 0;

	if (s->filter.key_bytes != 0 && (m->key_bytes != s->filter.key_bytes ||
					 memcmp(m->key, s->filter.key, m->key_bytes) != 0))
		return NULL;
	do
		e = &s->pool[++s->serial % POOL];
	while (e->serial != 0 && !e->done && skips++ < SKIPS_MAX);
	if (e->done) /* an evicted in-flight span is dropped because its duration is unknown */
		retire(s, e);
	*e = (struct open_span) { .serial = s->serial,
				  .began_ns = s->at_ns,
				  .waited_before_us = s->from.before_us,
				  .worker = s->from.worker };
	return e;
}

static struct open_span *named(struct spans *s, const struct name *n)
{
	struct open_span *e = &s->pool[n->serial % POOL];

	return n->serial != 0 && e->serial == n->serial ? e : NULL;
}

static void index_span(struct spans *s, const struct open_span *e, enum name_kind kind, uint64_t a,
		       uint64_t b)
{
	uint64_t hash = packet_hash(kind, a, b);
	struct name *set = s->name + hash % NAME_SETS * WAYS, *slot = set;

	for (struct name *n = set; n < set + WAYS; n++) {
		if (!named(s, n) ||
		    (n->hash == hash && (kind != BY_KEY || n->serial == e->serial))) {
			slot = n;
			break;
		}
		if (n->serial < slot->serial)
			slot = n;
	}
	*slot = (struct name) { hash, e->serial };
}

/* Find the newest matching span or, for BY_KEY, the oldest without a client. NULL if none. */
static struct open_span *find(struct spans *s, enum name_kind kind, uint64_t a, uint64_t b)
{
	uint64_t hash = packet_hash(kind, a, b);
	const struct name *set = s->name + hash % NAME_SETS * WAYS;
	struct open_span *found = NULL;

	for (const struct name *n = set; n < set + WAYS; n++) {
		struct open_span *e = n->hash == hash ? named(s, n) : NULL;

		if (!e || (kind == BY_KEY && (e->done || e->span.request_id.client != 0)))
			continue;
		if (!found || (e->serial < found->serial) == (kind == BY_KEY))
			found = e;
	}
	return found;
}

/* Record a step; `e` may be NULL. The last slot is reserved for the response. */
static void step(struct spans *s, struct open_span *e, enum span_what what, uint8_t peer)
{
	struct span *span = e ? &e->span : NULL;

	if (!span || span_at(span, what, peer) >= 0 ||
	    span->step_count >= SPAN_STEPS_MAX - (what != SPAN_ANSWERED))
		return;
	span->step[span->step_count++] = (struct span_step) { age_us(s, e), (uint8_t)what, peer };
	if (e->type == 0 || !e->done)
		span->us = age_us(s, e);
	if (e->done)
		return;
	span->waited_us = (uint32_t)min_u64(
		s->from.after_us - min_u64(e->waited_before_us, s->from.after_us), INT32_MAX);
	e->done = e->type != 0 ? what == SPAN_ANSWERED
			       : what == SPAN_ACK_SENT || what == SPAN_COMMIT_SENT;
}

/* Record a step for every span with a sequence number in (*last, number]. */
static void steps(struct spans *s, enum name_kind kind, uint64_t scope, uint64_t *last,
		  uint64_t number, struct span_step is)
{
	for (uint64_t n = max_u64(*last, number - min_u64(number, STRIDE_MAX)); n < number; n++)
		step(s, find(s, kind, scope, n + 1), (enum span_what)is.what, is.peer);
	*last = number;
}

static uint64_t key_hash(const struct wire_message *m)
{
	return crc32c(m->key, m->key_bytes);
}

static void remember_session(struct spans *s, uint64_t session, uint64_t client)
{
	s->session[packet_hash(session, 0, 0) % SESSIONS].session = session;
	s->session[packet_hash(session, 0, 0) % SESSIONS].client = client;
}

/*
 * Find or start the span of an update, or return NULL. With `own`, it may belong to a request that
 * a client sent to this node.
 */
static struct open_span *update_of(struct spans *s, const struct wire_message *m, bool own)
{
	const struct request_id *id = &m->request_id;
	struct open_span *e = find(s, BY_CLIENT, id->client, id->request);

	if (e || id->client == 0)
		return e;
	e = own ? find(s, BY_KEY, key_hash(m), id->request) : NULL;
	if (e)
		remember_session(s, e->session, id->client);
	else
		e = start_span(s, m);
	if (!e)
		return NULL;
	e->span.request_id = *id;
	index_span(s, e, BY_CLIENT, id->client, id->request);
	return e;
}

/* ---- clients --------------------------------------------------------------------------------- */

/* Record a retry, reopening the span if the previous response asked the client to retry. */
static void on_retry(struct spans *s, struct open_span *e)
{
	struct span *span = &e->span;

	if (e->done && (e->status == STATUS_BUSY || e->status == STATUS_NOT_SERVING ||
			e->status == STATUS_WAIT)) {
		struct span_step *last = &span->step[span->step_count - 1];

		if (last->what != SPAN_ANSWERED)
			return;
		if (span_at(span, SPAN_PUT_OFF, SPAN_NO_PEER) < 0 &&
		    span->step_count < SPAN_STEPS_MAX)
			last->what = SPAN_PUT_OFF;
		else
			span->step_count--;
		e->done = false;
	}
	step(s, e, SPAN_ASKED_AGAIN, SPAN_NO_PEER);
}

/* Keeps a key of the gateway under the name that its Redis client uses. */
static void set_key(struct open_span *e, const struct wire_message *m)
{
	uint32_t skipped = 0;

	e->database = DATABASE_NONE;
	if (m->key_bytes == 0)
		return;
	if (e->client.role == WIRE_ROLE_GATEWAY) {
		skipped = hidden_match(m->key, m->key_bytes, DATABASE_PREFIX "0/");
		e->database = skipped != 0 ? 0 : (uint8_t)database_of(m->key, m->key_bytes);
	}
	if (e->database != 0 && e->database != DATABASE_NONE)
		skipped = database_prefix_bytes(e->database);
	e->key_bytes = (uint16_t)(m->key_bytes - skipped);
	memcpy(e->key, m->key + skipped, min_u32(e->key_bytes, sizeof(e->key)));
}

static void on_request(struct spans *s, const struct tap_record *r, uint64_t session,
		       const struct wire_message *m)
{
	struct open_span *e = find(s, BY_REQUEST, session, m->id);
	uint64_t slot = packet_hash(session, 0, 0) % SESSIONS;

	if (e) {
		on_retry(s, e);
		return;
	}
	e = start_span(s, m);
	if (!e)
		return;
	e->type = m->type;
	e->ip = r->ip;
	e->port = r->port;
	e->session = session;
	e->client = r->client;
	set_key(e, m);
	e->span.request_id.request = m->id;
	step(s, e, SPAN_ASKED, SPAN_NO_PEER);
	index_span(s, e, BY_REQUEST, session, m->id);
	if (m->type == WIRE_GET || m->type == WIRE_SCAN)
		return;
	if (s->session[slot].session == session)
		e->span.request_id.client = s->session[slot].client;
	if (e->span.request_id.client != 0)
		index_span(s, e, BY_CLIENT, e->span.request_id.client, m->id);
	else
		index_span(s, e, BY_KEY, key_hash(m), m->id);
}

static void on_response(struct spans *s, uint64_t session, const struct wire_message *m)
{
	struct open_span *e = find(s, BY_REQUEST, session, m->id);

	if (!e || e->done)
		return;
	e->status = m->status;
	step(s, e, SPAN_ANSWERED, SPAN_NO_PEER);
}

/* ---- other nodes, and the log ---------------------------------------------------------------- */

static void record_transfer(struct spans *s, struct open_span *e, const struct packet *p)
{
	bool again = e && span_at(&e->span, SPAN_SENT, p->peer) >= 0;

	step(s, e, p->received ? SPAN_RECEIVED : again ? SPAN_RESENT : SPAN_SENT, p->peer);
}

static void on_hermes(struct spans *s, const struct packet *p, const struct wire_message *m)
{
	bool of_peer = p->received == (m->type == WIRE_INV);
	uint64_t coordinator = (uint64_t)p->header.shard << 8 | (of_peer ? p->peer : s->owner.node);
	uint64_t key = m->key_bytes == 0 ? 0 : key_hash(m) << 32 | m->ts.writer;
	struct open_span *e;

	if (m->type == WIRE_ACK)
		step(s, find(s, BY_OP, coordinator, m->id),
		     p->received ? SPAN_ACKED : SPAN_ACK_SENT, p->peer);
	if (m->type == WIRE_VAL)
		step(s, find(s, BY_TS, key, m->ts.version),
		     p->received ? SPAN_COMMIT_CAME : SPAN_COMMIT_SENT, p->peer);
	if (m->type != WIRE_INV || !(e = update_of(s, m, !p->received)))
		return;
	record_transfer(s, e, p);
	index_span(s, e, BY_TS, key, m->ts.version);
	if ((m->id & WIRE_OP_NONE) != WIRE_OP_NONE)
		index_span(s, e, BY_OP, coordinator, m->id);
}

static void on_raft(struct spans *s, const struct packet *p, const struct raft_message *m)
{
	uint16_t shard = p->header.shard;
	bool acks = (m->type == RAFT_APPEND_ACK || m->type == RAFT_HEARTBEAT_ACK) && m->flags == 0;
	uint8_t what = (uint8_t)((acks ? SPAN_ACK_SENT : SPAN_COMMIT_SENT) + p->received);
	struct wire_message update;

	if (replica_carried(m, &update)) {
		struct open_span *e = update_of(s, &update, !p->received);

		if (m->type != RAFT_APPEND) {
			step(s, e, p->received ? SPAN_TAKEN : SPAN_PASSED, p->peer);
		} else if (e) {
			record_transfer(s, e, p);
			index_span(s, e, BY_INDEX, shard, m->entry.index);
		}
	}
	if (acks || m->type == RAFT_APPEND || m->type == RAFT_HEARTBEAT)
		steps(s, BY_INDEX, shard, &s->raft_index[shard][p->peer][what - SPAN_ACK_SENT],
		      acks ? m->index : m->commit, (struct span_step) { 0, what, p->peer });
}

static void on_logged(struct spans *s, const struct tap_record *r)
{
	const struct tap_update *u = (const void *)(r + 1);
	struct wire_message m = { .key = (const uint8_t *)(u + 1) };
	struct open_span *e;

	if (r->bytes < sizeof(*u))
		return;
	m.request_id = u->request_id;
	m.key_bytes = (uint16_t)(r->bytes - sizeof(*u));
	e = update_of(s, &m, true);
	if (!e)
		return;
	step(s, e, SPAN_LOGGED, SPAN_NO_PEER);
	index_span(s, e, BY_RECORD, s->from.worker, r->value);
	if (u->index != 0)
		index_span(s, e, BY_INDEX, u->shard, u->index);
}

static void on_frame(struct spans *s, const struct tap_record *r, struct packet *p)
{
	struct raft_message raft;
	struct wire_message m = { 0 };

	while (p->header.kind == WIRE_RAFT && packet_next_raft(p, &raft))
		on_raft(s, p, &raft);
	while (p->header.kind != WIRE_RAFT && (list_next(&m) || packet_next(p, &m))) {
		if (p->header.kind == WIRE_PEER)
			on_hermes(s, p, &m);
		else if (packet_is_request(&m))
			on_request(s, r, p->header.session, &m);
		else if (m.type == WIRE_RESULT)
			on_response(s, p->header.session, &m);
		else if (m.type == WIRE_OPENED && m.value_bytes == WIRE_OPEN_BYTES)
			remember_session(s, load_u64(m.value), m.id);
	}
}

void spans_add(struct spans *s, const struct spans_source *from, const struct tap_record *r)
{
	uint32_t w = from->worker;
	struct packet p;

	s->from = *from;
	s->at_ns = r->at_ns;
	tap_users_add(&s->users, r);
	if (r->kind == TAP_LOGGED)
		on_logged(s, r);
	else if (r->kind == TAP_SUBMITTED)
		steps(s, BY_RECORD, w, &s->submitted[w], r->value,
		      (struct span_step) { 0, SPAN_SUBMITTED, SPAN_NO_PEER });
	else if (r->kind == TAP_DURABLE)
		steps(s, BY_RECORD, w, &s->durable[w], r->value,
		      (struct span_step) { 0, SPAN_DURABLE, SPAN_NO_PEER });
	else if (packet_open(r, &s->owner, &p))
		on_frame(s, r, &p);
}

/* ---- results --------------------------------------------------------------------------------- */

void spans_gap(struct spans *s, uint32_t worker)
{
	for (struct open_span *e = s->pool; e < s->pool + POOL; e++) {
		if (e->worker != worker)
			continue;
		if (e->done)
			retire(s, e);
		e->serial = 0;
	}
}

static const char *interface_name(enum wire_role role)
{
	return role == WIRE_ROLE_GATEWAY  ? "gateway"
	       : role == WIRE_ROLE_HOSTED ? "hosted"
					  : "libcairn";
}

static json_t *request_json(const struct spans *s, const struct open_span *e, uint64_t unix_ns)
{
	json_t *o = span_json(&e->span);

	json_object_update_new(o, json_pack("{s:s, s:o, s:o, s:I, s:s?}", "op",
					    latency_op_name(latency_op_of((enum wire_type)e->type)),
					    "key", display_key(e->key, e->key_bytes), "program",
					    display_address(e->ip, e->port), "unix_us",
					    (json_int_t)(unix_ns / NSEC_PER_USEC), "status",
					    e->done ? status_name((enum status)e->status) : NULL));
	json_object_update_new(
		o,
		json_pack("{s:s, s:s, s:o?}", "user", tap_users_name(&s->users, e->client),
			  "interface", interface_name((enum wire_role)e->client.role), "database",
			  e->database == DATABASE_NONE ? NULL : json_sprintf("%u", e->database)));
	return o;
}

json_t *spans_report(struct spans *s, uint64_t now_ns, uint64_t unix_ns)
{
	json_t *requests = json_array(), *parts = json_array();

	s->at_ns = now_ns;
	for (struct open_span *e = s->pool; e < s->pool + POOL; e++)
		retire(s, e);
	trim(&s->requests);
	trim(&s->parts);
	for (uint32_t i = 0; i < s->requests.count; i++) {
		const struct open_span *e = &s->requests.list[i];

		json_array_append_new(requests,
				      request_json(s, e, unix_ns - (now_ns - e->began_ns)));
	}
	for (uint32_t i = 0; i < s->parts.count; i++)
		json_array_append_new(parts, span_json(&s->parts.list[i].span));
	return json_pack("{s:I, s:o, s:o}", "matched", (json_int_t)s->matched, "requests", requests,
			 "parts", parts);
}
