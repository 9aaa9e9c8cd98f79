/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_body.c: bodies that this worker needs and lacks (docs/large-values.md): they are asked for
 * piece by piece, each piece is logged as it comes, and the message that named the body goes on
 * when it is whole. That of a client's update goes on when the other nodes have it, too: then the
 * key is held up no longer than by a small value.
 */
#include "dataplane/worker_priv.h"
#include "replication/core/crc.h"

#define GIVEN_UP_NS   1000000000ull  /* without any new piece */
#define PATIENCE_NS   10000000000ull /* for the log, or a table, to have room for the message */
#define LENT_NS	      1000000000ull  /* for clients that still read it */
#define FORGET_NS     1000000ull     /* between two looks at what may go */
#define TURN_NS	      100000ull	     /* between two looks whether it is its turn */
#define WAIT_MAX_NS   100000000ull
#define CLIENT_PIECES 128u /* under way from all clients together */

static struct bodies *bodies(const struct worker *w)
{
	return store_bodies(w->store);
}

/* ---- what is said ---------------------------------------------------------------------------- */

/* shortest_wait_ns: for pieces, before they count as lost; each time that was too short it doubles.
 */
static uint64_t shortest_wait_ns(const struct worker *w)
{
	return w->config.retransmit_ns / 4;
}

/*
 * waits_its_turn: enough others come from there, or from all clients: many at once would hold up
 * all that is small. Who has waited for longer comes first.
 */
static bool waits_its_turn(const struct worker *w, const struct transfer *t)
{
	uint32_t asked = 0, same = 0;

	if (t->pieces.asked_count != 0 || w->body.open == 1)
		return false;
	for (uint32_t i = 0; i < w->body.end; i++) {
		const struct transfer *other = &w->body.transfers[i];

		/* Who sends nothing for so long holds up nobody. */
		if (other->state != TRANSFER_COMING || other->from != t->from ||
		    w->now_ns >= other->came_ns + WAIT_MAX_NS)
			continue;
		asked += other->pieces.asked_count;
		if (t->from == WIRE_NODE_CLIENT && other->header.session != t->header.session)
			continue;
		same += other->pieces.asked_count;
		if (other->pieces.asked_count == 0 && other->turn < t->turn)
			return true;
	}
	return same >= PIECES_WINDOW || asked >= CLIENT_PIECES;
}

/* ask: for pieces, as many as may be under way. A client knows its value by the request. */
void worker_body_ask(struct worker *w, struct transfer *t)
{
	bool client = t->from == WIRE_NODE_CLIENT;
	uint8_t bitmap[WIRE_WANT_BYTES];
	struct wire_message m = {
		.type = WIRE_WANT,
		.ts = client ? (struct op_ts) { t->request, 0 } : t->reference.name,
		.value = bitmap,
		.value_bytes = sizeof(bitmap),
	};
	uint64_t wanted;
	uint32_t first;

	/* This time does not count; what it was silent for before does. */
	if (t->turn_ns != 0)
		t->came_ns += w->now_ns - t->turn_ns;
	t->turn_ns = waits_its_turn(w, t) ? w->now_ns : 0;
	if (t->turn_ns != 0) {
		t->again_ns = w->now_ns + TURN_NS;
		return;
	}
	while ((wanted = pieces_ask(&t->pieces, &first)) != 0) {
		store_u64(bitmap, wanted);
		m.id = first | (client ? 0 : (uint64_t)t->turn << 32);
		if (client)
			worker_body_reply(w, t->shard, t->header.session, &t->source, &m);
		else
			worker_tx_peers(w, t->shard, 1u << t->from, &m);
	}
	t->again_ns = w->now_ns + w->body.wait_ns;
}

/*
 * begin: the first question; the next ones follow from pieces, and from time. Who needs the body
 * here says so again and again: that must not put off asking for pieces that were lost.
 */
static struct transfer *begin(struct worker *w, const struct frame_info *info,
			      const struct wire_header *h, const struct reference *r,
			      enum need need)
{
	struct transfer *t = transfer_begin(w, info, h, r, need);

	if (t)
		worker_body_ask(w, t);
	w->count.drop_no_room += !t;
	return t;
}

/* tell: those that offered it: it is here. */
static void tell(struct worker *w, uint16_t shard, uint8_t nodes, struct op_ts name)
{
	struct wire_message m = { .type = WIRE_WANT, .ts = name };

	worker_tx_peers(w, shard, nodes, &m);
}

/* ---- begin and end --------------------------------------------------------------------------- */

/* keep_message: it goes on when the body is here; the last one that names it. */
void worker_body_keep_message(struct transfer *t, const struct frame_info *info,
			      const struct wire_header *h, const struct wire_message *m)
{
	t->header = *h;
	t->source = info->source;
	t->message_bytes = (uint16_t)wire_message_bytes(m);
	must(t->message_bytes <= sizeof(t->message));
	wire_message_encode(t->message, m);
}

/*
 * is_expected: a Raft message was lost for want of the body: it comes again, and must find it.
 * Until then nothing else says that it is needed.
 */
static bool is_expected(const struct worker *w, const struct transfer *t)
{
	return t->header.kind == WIRE_RAFT && w->now_ns < t->came_ns + GIVEN_UP_NS &&
	       body_at(bodies(w), t->body)->owner == BODY_NO_OWNER &&
	       !replica_needs_body(w->replica[t->shard], t->reference.name);
}

/* go_on: the message is given to its replica, as if it had just come. */
static void go_on(struct worker *w, struct transfer *t)
{
	struct frame_info info = { .source = t->source };
	struct wire_message m;
	uint32_t offset = 0;

	if (t->message_bytes != 0 && w->now_ns < t->came_ns + PATIENCE_NS) {
		must(wire_message_decode(t->message, t->message_bytes, t->header.kind, &offset,
					 &m) == WIRE_OK);
		if (!worker_rx_resume(w, &info, &t->header, &m))
			return; /* no room: the next round tries again */
	}
	if (is_expected(w, t))
		return;
	transfer_move(w, t, TRANSFER_NONE);
}

/* ---- the other nodes get it, too ------------------------------------------------------------- */

/* missing: who will need it, and has not got it yet. */
static uint8_t missing(const struct worker *w, const struct transfer *t)
{
	const struct replica *r = w->replica[t->shard];
	const struct view *v = replica_view(r);

	return (v->members | v->shadows) & replica_there(r) & (uint8_t)~t->have;
}

static void offer(struct worker *w, struct transfer *t)
{
	uint8_t value[WIRE_OFFER_BYTES];
	struct wire_message m = {
		.type = WIRE_OFFER,
		.ts = t->reference.name,
		.value = value,
		.value_bytes = sizeof(value),
	};

	store_u32(value, t->reference.bytes);
	store_u32(value + 4, t->reference.crc);
	worker_tx_peers(w, t->shard, missing(w, t), &m);
	t->again_ns = w->now_ns + w->config.retransmit_ns;
}

/*
 * has_spread: the update may begin. With engine raft a majority will do; the others get as long
 * again: who lacks the body when the entry comes falls behind for a moment. Who has not got it in
 * the end asks when the update comes.
 */
static bool has_spread(struct worker *w, struct transfer *t)
{
	uint32_t members =
		(uint32_t)__builtin_popcount(replica_view(w->replica[t->shard])->members);

	if (missing(w, t) == 0 || w->now_ns >= t->came_ns + GIVEN_UP_NS ||
	    w->now_ns >= t->began_ns + PATIENCE_NS)
		return true;
	if (w->sb.engine != ENGINE_RAFT ||
	    2 * ((uint32_t)__builtin_popcount(t->have) + 1) <= members)
		return false;
	if (t->enough_ns == 0)
		t->enough_ns = 2 * w->now_ns - t->began_ns;
	return w->now_ns >= t->enough_ns;
}

static void spread_on(struct worker *w, struct transfer *t)
{
	if (!has_spread(w, t))
		return;
	transfer_move(w, t, TRANSFER_READY);
	go_on(w, t);
}

/* ---- pieces ---------------------------------------------------------------------------------- */

/* whole: all pieces are here, and in the log. */
static void whole(struct worker *w, struct transfer *t)
{
	if (~t->crc != t->reference.crc) {
		w->count.drop_wire[WIRE_BAD_CHECKSUM]++;
		transfer_drop(w, t);
		return;
	}
	tell(w, t->shard, t->told, t->reference.name);
	if (body_at(bodies(w), t->body)->owner == BODY_NO_OWNER)
		body_keep(bodies(w), t->body); /* its time begins now, however long it took */
	t->came_ns = t->began_ns = w->now_ns;
	if (t->from == WIRE_NODE_CLIENT) {
		transfer_move(w, t, TRANSFER_SPREAD);
		offer(w, t);
		spread_on(w, t);
		return;
	}
	transfer_move(w, t, TRANSFER_READY);
	go_on(w, t);
}

/* log_piece: before any record that refers to the body. */
static void log_piece(struct worker *w, const struct transfer *t, uint32_t piece)
{
	struct body *body = body_at(bodies(w), t->body);
	struct record record;

	body_came(bodies(w), t->body, piece);
	record_of_piece(&record, t->shard, &t->reference, piece,
			body_piece(bodies(w), t->body, piece));
	wal_append(w->wal, &record);
	if (body->segment == 0)
		body_set_segment(bodies(w), t->body, wal_segment(w->wal));
}

/* sum: in order, as far as pieces are here. */
static void sum(const struct worker *w, struct transfer *t)
{
	for (; t->summed < t->pieces.count && pieces_has(&t->pieces, t->summed); t->summed++)
		t->crc = crc32c_update(t->crc, body_piece(bodies(w), t->body, t->summed),
				       piece_length(t->reference.bytes, t->summed));
}

/* on_gone: the sender has no such body any more. */
static void on_gone(struct worker *w, struct transfer *t, const struct wire_message *m)
{
	uint32_t term = (uint32_t)m->id;

	if (t->from != WIRE_NODE_CLIENT && m->id >> 32 != t->turn)
		return;
	if (t->term != 0 && t->term == term)
		w->body.gone[w->body.gone_next++ % ARRAY_LEN(w->body.gone)] = (struct body_gone) {
			.name = t->reference.name, .term = term, .from = t->from
		};
	transfer_drop(w, t);
}

static void on_piece(struct worker *w, struct transfer *t, const struct wire_message *m)
{
	uint32_t offset = (uint32_t)m->id, piece = offset / PIECE_BYTES;

	if (m->value_bytes == 0) {
		on_gone(w, t, m);
		return;
	}
	if (!worker_room_fits(w, 1, ROOM_BEGINS)) {
		w->count.drop_no_room++; /* it is asked for again */
		return;
	}
	if (m->id > UINT32_MAX || !pieces_take(&t->pieces, offset, m->value_bytes))
		return;
	memcpy(body_piece(bodies(w), t->body, piece) + offset % PIECE_BYTES, m->value,
	       m->value_bytes);
	t->came_ns = w->now_ns;
	w->body.came = true;
	w->body.wait_ns -= (w->body.wait_ns - min_u64(w->body.wait_ns, shortest_wait_ns(w))) / 16;
	if (pieces_has(&t->pieces, piece)) {
		log_piece(w, t, piece);
		sum(w, t);
	}
	if (t->pieces.missing == 0)
		whole(w, t);
	else
		worker_body_ask(w, t);
}

/* ---- messages -------------------------------------------------------------------------------- */

/*
 * is_here: what a start found, and nobody waited for, counts in the log again when an update refers
 * to it. Without room to write it again it has to come anew, as if it were not here.
 */
static bool is_here(struct worker *w, struct op_ts name)
{
	uint32_t body = body_find(bodies(w), name);

	if (body == BODY_NONE || !body_is_whole(bodies(w), body))
		return false;
	if (!body_at(bodies(w), body)->idle)
		return true;
	if (!worker_room_bears(w, body_log_bytes(body_at(bodies(w), body)->reference.bytes)))
		return false;
	body_keep(bodies(w), body);
	worker_room_look(w);
	return true;
}

static void on_offer(struct worker *w, const struct frame_info *info, const struct wire_header *h,
		     const struct wire_message *m)
{
	struct reference r = { .name = m->ts,
			       .bytes = load_u32(m->value),
			       .crc = load_u32(m->value + 4) };
	struct transfer *t = transfer_of(w, r.name);

	if (r.bytes == 0 || r.bytes > BODY_BYTES_MAX)
		return;
	if (is_here(w, r.name)) {
		tell(w, h->shard, (uint8_t)(1u << h->from), r.name);
		return;
	}
	if (!t)
		t = begin(w, info, h, &r, NEED_OFFERED);
	if (t)
		t->told |= (uint8_t)(1u << h->from);
}

static void on_have(struct worker *w, const struct wire_header *h, const struct wire_message *m)
{
	struct transfer *t = transfer_of(w, m->ts);

	if (!t || t->state != TRANSFER_SPREAD)
		return;
	t->have |= (uint8_t)(1u << h->from);
	t->came_ns = w->now_ns;
	spread_on(w, t);
}

void worker_body_receive(struct worker *w, const struct frame_info *info,
			 const struct wire_header *h, const struct wire_message *m)
{
	bool client = h->kind == WIRE_REQUEST;
	struct transfer *t;

	if (w->failed ||
	    (client && !replica_serves_bodies(w->replica[h->shard], h, info->source.ip)))
		return;
	if (m->type == WIRE_OFFER) {
		on_offer(w, info, h, m);
	} else if (m->type == WIRE_WANT && m->value_bytes == 0 && !client) {
		on_have(w, h, m);
	} else if (m->type == WIRE_WANT && m->value_bytes == WIRE_WANT_BYTES) {
		worker_body_wanted(w, info, h, m);
	} else if (m->type == WIRE_PIECE) {
		t = client ? transfer_of_request(w, h, m->ts.version) : transfer_of(w, m->ts);
		if (t && t->state == TRANSFER_COMING && (client || t->from == h->from))
			on_piece(w, t, m);
	}
}

/* ---- messages that refer to a body ----------------------------------------------------------- */

/*
 * has_gone: engine raft: who leads has applied a newer value of the key. The log is taken without
 * the body: nobody reads it before this node has applied that, too. What anybody else says does not
 * count: a body that this one lacks may still be needed.
 */
static bool has_gone(const struct worker *w, struct op_ts name, uint8_t from, uint32_t term)
{
	for (uint32_t i = 0; i < ARRAY_LEN(w->body.gone); i++) {
		const struct body_gone *g = &w->body.gone[i];

		if (g->term == term && g->from == from && op_ts_same(g->name, name))
			return true;
	}
	return false;
}

bool worker_body_will_do(struct worker *w, const struct wire_header *h, const struct reference *r,
			 uint32_t term)
{
	if (is_here(w, r->name))
		return true;
	if (term == 0 || !has_gone(w, r->name, h->from, term))
		return false;
	wal_announce(w->wal, FEATURE_BODIES); /* the entry alone is news, too */
	return true;
}

bool worker_body_is_here(struct worker *w, const struct frame_info *info,
			 const struct wire_header *h, const struct reference *r, uint32_t term)
{
	struct transfer *t;

	if (worker_body_will_do(w, h, r, term))
		return true;
	if (!transfer_of(w, r->name)) {
		t = begin(w, info, h, r, NEED_NOW);
		if (t)
			t->term = term;
	}
	return false;
}

/*
 * is_of_another: the body of another key, which no node refers to. Once that one let go of it, the
 * log would refer to nothing.
 */
static bool is_of_another(struct worker *w, struct op_ts name, const struct entry *e)
{
	uint32_t body = body_find(bodies(w), name);
	uint32_t owner = body == BODY_NONE ? BODY_NO_OWNER : body_at(bodies(w), body)->owner;

	return owner != BODY_NO_OWNER && store_entry(w->store, owner) != e;
}

static bool peer_awaits(struct worker *w, const struct frame_info *info,
			const struct wire_header *h, const struct wire_message *m,
			const struct reference *r)
{
	uint64_t hash = store_hash(w->store, m->key, m->key_bytes);
	const struct entry *e = store_find(w->store, hash, m->key, m->key_bytes);
	struct transfer *t;

	if (!replica_takes_value(w->replica[h->shard], e, m))
		return false;
	if (is_of_another(w, r->name, e))
		return true;
	if (worker_body_is_here(w, info, h, r, 0))
		return false;
	t = transfer_of(w, r->name);
	if (t && t->from != WIRE_NODE_CLIENT)
		worker_body_keep_message(t, info, h, m);
	return true;
}

bool worker_body_awaits(struct worker *w, const struct frame_info *info,
			const struct wire_header *h, const struct wire_message *m)
{
	uint32_t skip = m->type == WIRE_CASV ? (uint32_t)m->ts.version : 0;
	struct reference r;

	if ((m->type == WIRE_COPY && (m->flags & WIRE_STUB)) ||
	    !reference_decode(m->value + skip, &r))
		return false;
	return h->kind == WIRE_REQUEST ? worker_body_client_awaits(w, info, h, m, &r)
				       : peer_awaits(w, info, h, m, &r);
}

/* ---- time ------------------------------------------------------------------------------------ */

static void late(struct worker *w, struct transfer *t)
{
	if (w->now_ns >= t->came_ns + GIVEN_UP_NS) {
		if (t->from == WIRE_NODE_CLIENT)
			transfer_queue_drop(&w->body.queue, t->header.session);
		transfer_drop(w, t);
		return;
	}
	if (t->pieces.asked_count != 0)
		w->body.wait_ns = min_u64(2 * w->body.wait_ns, WAIT_MAX_NS);
	pieces_late(&t->pieces);
	worker_body_ask(w, t);
}

static void visit(struct worker *w, struct transfer *t)
{
	switch ((enum transfer_state)t->state) {
	case TRANSFER_COMING:
		if (w->now_ns >= t->again_ns)
			late(w, t);
		else if (t->turn_ns != 0 && w->body.came)
			worker_body_ask(w, t);
		return;
	case TRANSFER_SPREAD:
		if (w->now_ns >= t->again_ns)
			offer(w, t);
		spread_on(w, t);
		return;
	case TRANSFER_READY:
		go_on(w, t);
		return;
	case TRANSFER_NONE:
	case TRANSFER_STATE_COUNT:
		return;
	}
}

/* is_tight: before clients are refused, bodies go that are only there for who still reads them. */
static bool is_tight(const struct worker *w)
{
	struct store_usage u = store_usage(w->store);

	return u.blob_bytes - u.blob_used < 2 * w->low_blob;
}

void worker_body_turn(struct worker *w)
{
	bodies(w)->now_ns = w->now_ns;
	if (w->failed || w->apart ||
	    (bodies(w)->count == 0 && w->body.queue.count == 0 &&
	     w->body_log.head == w->body_log.tail))
		return;
	for (uint32_t i = 0; i < w->body.end; i++)
		visit(w, &w->body.transfers[i]);
	w->body.came = false;
	worker_body_log_turn(w);
	worker_body_call(w);
	if (w->now_ns < w->body.forget_ns)
		return;
	w->body.forget_ns = w->now_ns + FORGET_NS;
	worker_body_forget(w, is_tight(w) ? 0 : LENT_NS, LENT_NS);
}

uint64_t worker_body_deadline_ns(const struct worker *w)
{
	uint64_t deadline = UINT64_MAX;

	if (w->body.wants_head != w->body.wants_tail)
		return w->now_ns;
	if (w->body.queue.count != 0)
		deadline = w->now_ns + FORGET_NS;
	for (uint32_t i = 0; i < w->body.end; i++) {
		const struct transfer *t = &w->body.transfers[i];

		if (t->state != TRANSFER_NONE)
			deadline = min_u64(deadline, t->again_ns);
	}
	return deadline;
}

bool worker_body_is_coming(const struct worker *w, uint32_t body)
{
	for (uint32_t i = 0; i < w->body.end; i++)
		if (w->body.transfers[i].state != TRANSFER_NONE &&
		    w->body.transfers[i].body == body)
			return true;
	return false;
}
