/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_body_serve.c: pieces of bodies for who asks for them: a few in each round, behind
 * everything else that leaves in it, and from all who ask in turn.
 */
#include "dataplane/worker_priv.h"

#define HEADS (WIRE_HEADER_BYTES + WIRE_MESSAGE_BYTES)

void worker_body_wanted(struct worker *w, const struct frame_info *info,
			const struct wire_header *h, const struct wire_message *m)
{
	struct worker_body *b = &w->body;
	struct transfer *t = h->kind == WIRE_REQUEST ? NULL : transfer_of(w, m->ts);

	if (t && t->state == TRANSFER_SPREAD)
		t->came_ns = w->now_ns; /* its update waits for who is fetching it */
	/* One without a place is lost, and is asked for again. */
	if (b->wants_tail - b->wants_head == PIECE_WANTS_MAX || (uint32_t)m->id >= PIECES_MAX)
		return;
	b->wants[b->wants_tail++ % PIECE_WANTS_MAX] = (struct piece_want) {
		.name = m->ts,
		.wanted = load_u64(m->value),
		.first = (uint32_t)m->id,
		.turn = (uint32_t)(m->id >> 32),
		.shard = h->shard,
		.to = h->kind == WIRE_REQUEST ? WIRE_NODE_CLIENT : h->from,
		.client = info->source,
		.session = h->session,
	};
}

static void send(struct worker *w, const struct piece_want *want, const struct wire_message *m)
{
	struct action a = { .kind = ACTION_REPLY, .session = want->session, .message = *m };

	if (want->to != WIRE_NODE_CLIENT) {
		worker_tx_peers(w, want->shard, 1u << want->to, m);
		return;
	}
	memcpy(a.client.mac, want->client.mac, sizeof(a.client.mac));
	a.client.ip = want->client.ip;
	a.client.port = want->client.port;
	worker_tx_client(w, want->shard, &a);
}

/* send_piece: whole, or in as many parts as the path needs. */
static void send_piece(struct worker *w, const struct piece_want *want, uint32_t body,
		       uint32_t piece)
{
	struct bodies *b = store_bodies(w->store);
	uint32_t length = piece_length(body_at(b, body)->reference.bytes, piece);
	uint32_t room = want->to == WIRE_NODE_CLIENT ? worker_links_client_bytes(w, want->client.ip)
						     : worker_tx_room(w, want->to);
	uint32_t part = piece_part_bytes(room - min_u32(room, HEADS));
	struct wire_message m = { .type = WIRE_PIECE, .ts = want->name };

	for (uint32_t at = 0; part != 0 && at < length; at += part) {
		m.id = piece * PIECE_BYTES + at;
		m.value = body_piece(b, body, piece) + at;
		m.value_bytes = (uint16_t)min_u32(part, length - at);
		send(w, want, &m);
	}
}

/*
 * tell_gone: there is no such body here. With engine raft that tells a node something only if this
 * one leads, in which term it says.
 */
static void tell_gone(struct worker *w, const struct piece_want *want)
{
	struct wire_message m = { .type = WIRE_PIECE, .ts = want->name };

	if (want->to != WIRE_NODE_CLIENT)
		m.id = (uint64_t)want->turn << 32 | replica_leads(w->replica[want->shard]);
	send(w, want, &m);
}

/* serve: one piece; false: there is nothing more to say to this question. */
static bool serve(struct worker *w, struct piece_want *want)
{
	struct bodies *b = store_bodies(w->store);
	uint32_t body = body_find(b, want->name), piece;

	if (body == BODY_NONE) {
		tell_gone(w, want);
		return false;
	}
	if (want->wanted == 0 || !body_is_whole(b, body))
		return false;
	piece = want->first + (uint32_t)__builtin_ctzll(want->wanted);
	want->wanted &= want->wanted - 1;
	if (piece >= pieces_of(body_at(b, body)->reference.bytes))
		return false;
	send_piece(w, want, body, piece);
	return want->wanted != 0;
}

uint32_t worker_body_serve(struct worker *w)
{
	struct worker_body *b = &w->body;
	uint32_t sent = 0;

	for (; sent < PIECES_A_ROUND && b->wants_head != b->wants_tail; sent++) {
		struct piece_want want = b->wants[b->wants_head++ % PIECE_WANTS_MAX];

		if (serve(w, &want)) /* there is a place: its own */
			b->wants[b->wants_tail++ % PIECE_WANTS_MAX] = want;
	}
	return sent;
}
