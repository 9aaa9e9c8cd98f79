/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Serves fragment requests in order of arrival, because receivers take reordering for loss. Each
 * poll iteration sends a few fragments, after all other messages. Requests for spilled bodies have
 * their own queue, so that no other request waits for the disk.
 */
#include "dataplane/large/large_priv.h"
#include "dataplane/log/integrity.h"

#include "replication/replica_inspect.h"

#define HEADER_BYTES (WIRE_HEADER_BYTES + WIRE_MESSAGE_BYTES)

static struct piece_want *want_at(struct want_queue *q, uint32_t position)
{
	return &q->at[position % PIECE_WANTS_MAX];
}

/* Drops the request if the queue is full. The requester will repeat it. */
static void enqueue(struct want_queue *q, struct piece_want want)
{
	if (q->tail - q->head != PIECE_WANTS_MAX)
		*want_at(q, q->tail++) = want;
}

void large_on_want(struct large *l, const struct frame_info *info, const struct wire_header *h,
		   const struct wire_message *m)
{
	struct transfer *t = h->kind == WIRE_REQUEST ? NULL : transfer_of(l, m->payload);

	if (t && t->state == TRANSFER_REPLICATING)
		t->received_ns = l->base->now_ns; /* keep the update waiting while a peer fetches */
	if ((uint32_t)m->id >= PIECES_MAX)
		return;
	enqueue(&l->wants, (struct piece_want) {
				   .name = m->payload,
				   .wanted = load_u64(m->value),
				   .first = (uint32_t)m->id,
				   .turn = (uint32_t)(m->id >> 32),
				   .shard = h->shard,
				   .to = h->kind == WIRE_REQUEST ? WIRE_NODE_CLIENT : h->from,
				   .client = info->source,
				   .session = h->session,
			   });
}

static void send(struct large *l, const struct piece_want *want, const struct wire_message *m)
{
	if (want->to == WIRE_NODE_CLIENT)
		tx_reply(l->tx, want->shard, want->session, &want->client, m);
	else
		tx_peers(l->tx, want->shard, 1u << want->to, m);
}

/* Sends one fragment, split into parts if the path MTU requires it. */
static void send_piece(struct large *l, const struct piece_want *want, uint32_t piece,
		       const uint8_t *data, uint32_t length)
{
	uint32_t payload = want->to == WIRE_NODE_CLIENT
				   ? routes_client_bytes(l->tx, want->client.ip)
				   : l->tx->path[want->to].size;
	uint32_t part = piece_part_bytes(payload - min_u32(payload, HEADER_BYTES));
	struct wire_message m = { .type = WIRE_PIECE, .payload = want->name };

	for (uint32_t at = 0; part != 0 && at < length; at += part) {
		m.id = piece * PIECE_BYTES + at;
		m.value = data + at;
		m.value_bytes = (uint16_t)min_u32(part, length - at);
		send(l, want, &m);
	}
}

/*
 * Reports that the body does not exist here. A Raft follower relies on this only if it comes from
 * the leader, so a leader includes its term.
 */
static void send_gone(struct large *l, const struct piece_want *want)
{
	struct wire_message m = { .type = WIRE_PIECE, .payload = want->name };
	const struct raft *raft = replica_raft(l->base->replica[want->shard]);
	uint32_t term = raft && raft_role(raft) == RAFT_LEADER ? raft_term(raft) : 0;

	if (want->to != WIRE_NODE_CLIENT)
		m.id = (uint64_t)want->turn << 32 | term;
	send(l, want, &m);
}

/*
 * A peer would reject a damaged body and request it again, without end. A body that has just
 * arrived was verified then, so a peer's first request for it needs no further pass.
 */
static void check_for_peer(struct large *l, const struct piece_want *want, uint32_t body)
{
	struct transfer *t = transfer_of(l, want->name);

	if (!t || (t->served >> want->to & 1))
		integrity_check_body(l->log, body);
	else
		t->served |= (uint8_t)(1u << want->to);
}

/* Sends one fragment. Returns false when the request is finished. */
static bool serve(struct large *l, struct piece_want *want)
{
	struct bodies *b = l->bodies;
	uint32_t body = body_find(b, want->name), piece;
	struct value v;

	if (want->to == WIRE_NODE_CLIENT && long_value_find(l->tx, want->name, &v)) {
		if (want->first == 0 && (want->wanted & 1))
			send_piece(l, want, 0, v.data, v.bytes);
		return false;
	}
	if (body == BODY_NONE) {
		send_gone(l, want);
		return false;
	}
	if (want->wanted == 0 || !body_is_whole(b, body))
		return false;
	piece = want->first + (uint32_t)__builtin_ctzll(want->wanted);
	want->wanted &= want->wanted - 1;
	if (piece >= pieces_of(body_at(b, body)->reference.bytes))
		return false;
	if (piece == 0 && want->to != WIRE_NODE_CLIENT)
		check_for_peer(l, want, body);
	send_piece(l, want, piece, body_piece(b, body, piece),
		   piece_length(body_at(b, body)->reference.bytes, piece));
	return want->wanted != 0;
}

static bool is_spilled(const struct large *l, const struct piece_want *want)
{
	uint32_t body =
		l->bodies->spilled_bytes == 0 ? BODY_NONE : body_find(l->bodies, want->name);

	return body != BODY_NONE && body_at(l->bodies, body)->is_spilled;
}

/* Returns whether the request can be served now. */
static bool load(struct large *l, const struct piece_want *want)
{
	uint32_t body = body_find(l->bodies, want->name);

	return body == BODY_NONE || body_load(l->bodies, body, SPILL_READER);
}

static uint32_t serve_spilled(struct large *l)
{
	struct want_queue *q = &l->spilled_wants;
	uint32_t sent = 0;

	for (; sent < PIECES_PER_POLL && q->head != q->tail && load(l, want_at(q, q->head)); sent++)
		q->head += !serve(l, want_at(q, q->head));
	l->is_reading = sent == 0;
	for (uint32_t i = 0; i < min_u32(q->tail - q->head, l->base->config.spill.buffers); i++)
		(void)load(l, want_at(q, q->head + i));
	return sent;
}

uint32_t large_serve(struct large *l)
{
	const bool is_alone = l->base->count.tx_messages == l->messages_served;
	const uint32_t limit = is_alone ? PIECES_PER_TRAIN : PIECES_PER_POLL;
	struct want_queue *q = &l->wants;
	uint32_t sent = 0;

	for (; sent < limit && q->head != q->tail; sent++) {
		if (is_spilled(l, want_at(q, q->head)))
			enqueue(&l->spilled_wants, *want_at(q, q->head++));
		else
			q->head += !serve(l, want_at(q, q->head));
	}
	if (l->spilled_wants.head != l->spilled_wants.tail)
		sent += serve_spilled(l);
	l->messages_served = l->base->count.tx_messages;
	return sent;
}
