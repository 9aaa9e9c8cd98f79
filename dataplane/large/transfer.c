/* SPDX-License-Identifier: Apache-2.0 */
/* The table of incoming transfers and their resource limits. */
#include "dataplane/large/large_priv.h"
#include "dataplane/log/spilling.h"
#include "replication/replica.h"

#define TO(state) (1u << (state))

static const uint8_t moves[TRANSFER_STATE_COUNT] = {
	[TRANSFER_NONE] = TO(TRANSFER_FETCHING),
	[TRANSFER_FETCHING] = TO(TRANSFER_REPLICATING) | TO(TRANSFER_READY) | TO(TRANSFER_NONE),
	[TRANSFER_REPLICATING] = TO(TRANSFER_READY) | TO(TRANSFER_NONE),
	[TRANSFER_READY] = TO(TRANSFER_NONE),
};

/* Updates the totals when a transfer starts (+1) or ends (-1). */
static void count(struct large *l, const struct transfer *t, int32_t more)
{
	body_at(l->bodies, t->body)->coming = more > 0;
	l->open += (uint32_t)more;
	if (t->from == WIRE_NODE_CLIENT) {
		l->clients += (uint32_t)more;
		l->shards->upload_bytes += more * (int64_t)body_log_bytes(t->reference.bytes);
	}
	l->end = max_u32(l->end, (uint32_t)(t - l->transfers) + 1);
	while (l->end != 0 && l->transfers[l->end - 1].state == TRANSFER_NONE)
		l->end--;
}

void transfer_move(struct large *l, struct transfer *t, enum transfer_state to)
{
	enum transfer_state was = t->state;

	must(moves[was] & TO(to));
	t->state = (uint8_t)to;
	if (was == TRANSFER_NONE || to == TRANSFER_NONE)
		count(l, t, was == TRANSFER_NONE ? 1 : -1);
}

struct transfer *transfer_of(struct large *l, struct op_ts name)
{
	for (uint32_t i = 0; i < l->end; i++) {
		struct transfer *t = &l->transfers[i];

		if (t->state != TRANSFER_NONE && op_ts_compare(t->reference.name, name) == 0)
			return t;
	}
	return NULL;
}

struct transfer *transfer_of_request(struct large *l, const struct wire_header *h, uint64_t request)
{
	for (uint32_t i = 0; i < l->end; i++) {
		struct transfer *t = &l->transfers[i];

		if (t->state != TRANSFER_NONE && t->from == WIRE_NODE_CLIENT &&
		    t->header.session == h->session && t->shard == h->shard &&
		    t->request == request)
			return t;
	}
	return NULL;
}

/* NEED_NOW has no quota and may take any free slot. */
bool transfer_has_slot(const struct large *l, enum need need)
{
	if (l->open == TRANSFERS_MAX)
		return false;
	if (need == NEED_CLIENT)
		return l->clients < TRANSFERS_CLIENTS;
	if (need == NEED_OFFERED)
		return l->open - l->clients < TRANSFERS_OFFERED;
	return true;
}

bool transfer_over_limit(const struct large *l, const struct wire_header *h, uint32_t more)
{
	uint8_t from = h->kind == WIRE_REQUEST ? WIRE_NODE_CLIENT : h->from;
	uint64_t bytes = more;

	for (uint32_t i = 0; i < l->end; i++) {
		const struct transfer *t = &l->transfers[i];

		if (t->state == TRANSFER_FETCHING && t->from == from &&
		    (from != WIRE_NODE_CLIENT || t->header.session == h->session))
			bytes += t->reference.bytes;
	}
	return bytes > TRANSFER_PEER_BYTES;
}

_Static_assert(NEED_SHARES / NEED_OFFERED == QUOTA_TRANSFER_SHARE,
	       "admission relies on this share");

uint64_t transfer_memory_needed(const struct large *l, uint32_t bytes, enum need need)
{
	return bytes + bytes / 16 + l->shards->low_blob / (QUOTA_ENTRY_SHARE / NEED_OFFERED) / need;
}

/*
 * Concurrent transfers could fill the log with fragments before any of them completes and releases
 * an old body. If the log cannot hold them all, the peers' bodies are fetched one at a time.
 */
static bool log_holds_another(const struct large *l, uint32_t bytes)
{
	uint64_t total = body_log_bytes(bytes);
	bool fetching = false;

	for (uint32_t i = 0; i < l->end; i++) {
		const struct transfer *t = &l->transfers[i];

		if (t->state == TRANSFER_NONE || t->from == WIRE_NODE_CLIENT)
			continue;
		total += body_log_bytes(t->reference.bytes);
		fetching |= t->state == TRANSFER_FETCHING;
	}
	return !fetching || log_live(l->log) + total <= log_usable(l->log);
}

/*
 * Fragments take log space too. The log's quota is twice the store's, so that a value of maximum
 * size still fits if the log is the smaller of the two.
 */
static bool log_has_space(const struct large *l, uint32_t bytes, enum need need)
{
	uint64_t limit = log_usable(l->log) * 2 / NEED_SHARES * need;

	if (need == NEED_CLIENT && !log_admits_body(l->log, bytes, false, l->shards->upload_bytes))
		return false;
	return l->bodies->loose_bytes == 0 || need == NEED_NOW ||
	       l->bodies->loose_bytes + bytes <= limit;
}

/* Leaves space for small values, and collects unneeded bodies if memory or log space is short. */
static bool has_capacity(struct large *l, const struct wire_header *h, uint32_t bytes,
			 enum need need)
{
	uint64_t limit = l->base->config.store.blob_bytes / NEED_SHARES * need;
	struct store_usage u;

	if (need != NEED_NOW && transfer_over_limit(l, h, bytes))
		return false;
	if (need == NEED_NOW && !log_holds_another(l, bytes))
		return false;
	if (l->bodies->loose_bytes + bytes > limit || !log_has_space(l, bytes, need))
		log_body_collect(l->log, 0, need == NEED_NOW ? 0 : STAGED_NS);
	u = need == NEED_CLIENT ? quota_usage(l->shards) : store_usage(l->log->store);
	return l->bodies->loose_bytes + bytes <= limit && log_has_space(l, bytes, need) &&
	       u.blob_bytes - u.blob_used > transfer_memory_needed(l, bytes, need);
}

/* With the Raft engine, a key whose entry was accepted without the body may refer to it. */
static void drop(struct large *l, uint32_t body)
{
	body_disown(l->bodies, body);
	log_body_drop(l->log, body);
}

struct transfer *transfer_begin(struct large *l, const struct frame_info *info,
				const struct wire_header *h, const struct reference *r,
				enum need need)
{
	enum exclusive_verdict verdict =
		need == NEED_CLIENT ? EXCLUSIVE_USUAL : exclusive_judge(l, h, r, need);

	if (verdict == EXCLUSIVE_POSTPONES ||
	    (verdict == EXCLUSIVE_USUAL && !has_capacity(l, h, r->bytes, need)))
		return NULL;
	return transfer_open(l, info, h, r);
}

struct congestion_path transfer_path(const struct large *l, const struct transfer *t)
{
	if (t->from == WIRE_NODE_CLIENT)
		return (struct congestion_path) { 0 };
	return replica_limits(l->base->replica[t->shard])->paths[t->from];
}

struct transfer *transfer_open(struct large *l, const struct frame_info *info,
			       const struct wire_header *h, const struct reference *r)
{
	struct transfer *t = l->transfers;
	uint32_t body;

	if (spilling_defers(l->log, r->bytes))
		return NULL;
	/* A forged offer may already have used the name chosen for a client's value. */
	if (transfer_of(l, r->name))
		return NULL;
	body = body_find(l->bodies, r->name);
	if (body != BODY_NONE) /* fragments from before the restart */
		drop(l, body);
	body = spliced_make(l, h, r);
	const bool is_spliced = body != BODY_NONE;

	if (!is_spliced)
		body = body_make(l->bodies, r);
	if (body == BODY_NONE)
		return NULL;
	body_at(l->bodies, body)->shard = h->shard;
	while (t->state != TRANSFER_NONE) {
		t++;
		must(t < l->transfers + TRANSFERS_MAX);
	}
	memset(t, 0, offsetof(struct transfer, message));
	t->reference = *r;
	t->body = body;
	t->from = h->kind == WIRE_REQUEST ? WIRE_NODE_CLIENT : h->from;
	t->shard = h->shard;
	t->crc = ~0u;
	t->received_ns = l->base->now_ns;
	t->header = *h;
	t->source = info->source;
	t->turn = ++l->turn;
	transfer_move(l, t, TRANSFER_FETCHING);
	pieces_begin(&t->pieces, r->bytes);
	pieces_adapt(&t->pieces, l->base->config.queue_ns,
		     congestion_limit(transfer_path(l, t).window, PIECES_WINDOW_MAX));
	if (is_spliced)
		spliced_begin(l, t);
	return t;
}

void transfer_drop(struct large *l, struct transfer *t)
{
	transfer_move(l, t, TRANSFER_NONE);
	drop(l, t->body);
}
