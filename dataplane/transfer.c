/* SPDX-License-Identifier: Apache-2.0 */
/* transfer.c: bodies on their way to this worker: which there are, and which find room. */
#include "dataplane/worker_priv.h"

#define STAGED_NS 200000000ull /* a body stays at least: the update that it came for follows */

#define TO(state) (1u << (state))

static const uint8_t moves[TRANSFER_STATE_COUNT] = {
	[TRANSFER_NONE] = TO(TRANSFER_COMING),
	[TRANSFER_COMING] = TO(TRANSFER_SPREAD) | TO(TRANSFER_READY) | TO(TRANSFER_NONE),
	[TRANSFER_SPREAD] = TO(TRANSFER_READY) | TO(TRANSFER_NONE),
	[TRANSFER_READY] = TO(TRANSFER_NONE),
};

/* count: by so many more, or fewer. */
static void count(struct worker *w, const struct transfer *t, int32_t more)
{
	struct worker_body *b = &w->body;

	b->open += (uint32_t)more;
	if (t->from == WIRE_NODE_CLIENT) {
		b->clients += (uint32_t)more;
		b->client_log_bytes += more * (int64_t)body_log_bytes(t->reference.bytes);
	}
	b->end = max_u32(b->end, (uint32_t)(t - b->transfers) + 1);
	while (b->end != 0 && b->transfers[b->end - 1].state == TRANSFER_NONE)
		b->end--;
}

void transfer_move(struct worker *w, struct transfer *t, enum transfer_state to)
{
	enum transfer_state was = t->state;

	must(moves[was] & TO(to));
	t->state = (uint8_t)to;
	if (was == TRANSFER_NONE || to == TRANSFER_NONE)
		count(w, t, was == TRANSFER_NONE ? 1 : -1);
}

static struct bodies *bodies(const struct worker *w)
{
	return store_bodies(w->store);
}

struct transfer *transfer_of(struct worker *w, struct op_ts name)
{
	for (uint32_t i = 0; i < w->body.end; i++) {
		struct transfer *t = &w->body.transfers[i];

		if (t->state != TRANSFER_NONE && op_ts_compare(t->reference.name, name) == 0)
			return t;
	}
	return NULL;
}

struct transfer *transfer_of_request(struct worker *w, const struct wire_header *h,
				     uint64_t request)
{
	for (uint32_t i = 0; i < w->body.end; i++) {
		struct transfer *t = &w->body.transfers[i];

		if (t->state != TRANSFER_NONE && t->from == WIRE_NODE_CLIENT &&
		    t->header.session == h->session && t->shard == h->shard &&
		    t->request == request)
			return t;
	}
	return NULL;
}

/* What is needed now has no share of its own: it may take the places of the others, too. */
bool transfer_has_place(const struct worker *w, enum need need)
{
	if (w->body.open == TRANSFERS_MAX)
		return false;
	if (need == NEED_CLIENT)
		return w->body.clients < TRANSFERS_CLIENTS;
	if (need == NEED_OFFERED)
		return w->body.open - w->body.clients < TRANSFERS_OFFERED;
	return true;
}

bool transfer_sends_enough(const struct worker *w, const struct wire_header *h, uint32_t more)
{
	uint8_t from = h->kind == WIRE_REQUEST ? WIRE_NODE_CLIENT : h->from;
	uint64_t bytes = more;

	for (uint32_t i = 0; i < w->body.end; i++) {
		const struct transfer *t = &w->body.transfers[i];

		if (t->state == TRANSFER_COMING && t->from == from &&
		    (from != WIRE_NODE_CLIENT || t->header.session == h->session))
			bytes += t->reference.bytes;
	}
	return bytes > TRANSFER_PEER_BYTES;
}

uint64_t transfer_room(const struct worker *w, uint32_t bytes, enum need need)
{
	return bytes + bytes / 16 + w->low_blob / 4 / need;
}

/*
 * log_has_room: the pieces lie there as well. Where the log is the smaller one its share is larger:
 * what comes may be one of the largest values.
 */
static bool log_has_room(const struct worker *w, uint32_t bytes, enum need need)
{
	uint64_t most = worker_ring_usable(w) * 2 / NEED_SHARES * need;

	if (need == NEED_CLIENT && !worker_space_bears(w, bytes, false))
		return false;
	return bodies(w)->loose_bytes == 0 || need == NEED_NOW ||
	       bodies(w)->loose_bytes + bytes <= most;
}

/*
 * has_room: small values must still find some afterwards. What nobody needs makes way, in memory
 * and in the log.
 */
static bool has_room(struct worker *w, const struct wire_header *h, uint32_t bytes, enum need need)
{
	uint64_t most = w->config.store.blob_bytes / NEED_SHARES * need;
	struct store_usage u;

	if (!transfer_has_place(w, need) ||
	    (need != NEED_NOW && transfer_sends_enough(w, h, bytes)))
		return false;
	if (bodies(w)->loose_bytes + bytes > most || !log_has_room(w, bytes, need))
		worker_body_forget(w, 0, need == NEED_NOW ? 0 : STAGED_NS);
	u = store_usage(w->store);
	return bodies(w)->loose_bytes + bytes <= most && log_has_room(w, bytes, need) &&
	       u.blob_bytes - u.blob_used > transfer_room(w, bytes, need);
}

/* drop: engine raft: a key may refer to it, whose entry was taken without the body. */
static void drop(struct worker *w, uint32_t body)
{
	body_disown(bodies(w), body);
	worker_body_drop(w, body);
}

struct transfer *transfer_begin(struct worker *w, const struct frame_info *info,
				const struct wire_header *h, const struct reference *r,
				enum need need)
{
	struct transfer *t = w->body.transfers;
	uint32_t body;

	if (!has_room(w, h, r->bytes, need))
		return NULL;
	body = body_find(bodies(w), r->name);
	if (body != BODY_NONE) /* pieces that came before this start */
		drop(w, body);
	body = body_make(bodies(w), r);
	if (body == BODY_NONE)
		return NULL;
	body_at(bodies(w), body)->shard = h->shard;
	while (t->state != TRANSFER_NONE) {
		t++;
		must(t < w->body.transfers + TRANSFERS_MAX);
	}
	*t = (struct transfer) {
		.reference = *r,
		.body = body,
		.from = h->kind == WIRE_REQUEST ? WIRE_NODE_CLIENT : h->from,
		.shard = h->shard,
		.crc = ~0u,
		.came_ns = w->now_ns,
		.header = *h,
		.source = info->source,
		.turn = ++w->body.turn,
	};
	transfer_move(w, t, TRANSFER_COMING);
	pieces_begin(&t->pieces, r->bytes);
	return t;
}

void transfer_drop(struct worker *w, struct transfer *t)
{
	transfer_move(w, t, TRANSFER_NONE);
	drop(w, t->body);
}
