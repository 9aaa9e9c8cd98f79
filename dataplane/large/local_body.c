/* SPDX-License-Identifier: Apache-2.0 */
/* Bodies whose data is already on this node, so that they need no transfer. */
#include "dataplane/large/large_priv.h"

/* Returns a loose body to fill, or BODY_NONE if memory is short. */
static uint32_t make(struct large *l, uint16_t shard, const struct reference *r)
{
	uint32_t body = body_make(l->bodies, r);

	if (body == BODY_NONE) {
		log_body_collect(l->log, 0, l->base->config.retransmit_ns);
		body = body_make(l->bodies, r);
	}
	if (body != BODY_NONE)
		body_at(l->bodies, body)->shard = shard;
	return body;
}

/* Compaction does not retain the fragments of an idle body. */
static bool is_unusable(const struct body *b, const struct reference *r)
{
	return b->idle || b->is_corrupt || b->reference.bytes != r->bytes ||
	       b->reference.crc != r->crc;
}

bool large_store(struct large *l, uint16_t shard, const struct reference *r, const uint8_t *data)
{
	struct transfer *fetching = transfer_of(l, r->name), own;
	uint32_t body;

	if (fetching)
		transfer_drop(l, fetching);
	body = body_find(l->bodies, r->name);
	if (body != BODY_NONE && body_at(l->bodies, body)->is_spilled &&
	    !body_is_whole(l->bodies, body)) {
		body_disown(l->bodies, body);
		body_set_idle(l->bodies, body, true); /* only recovery can complete it */
	}
	if (body != BODY_NONE && body_at(l->bodies, body)->owner == BODY_NO_OWNER &&
	    is_unusable(body_at(l->bodies, body), r)) {
		log_body_drop(l->log, body);
		body = BODY_NONE;
	}
	if (body == BODY_NONE)
		body = make(l, shard, r);
	if (body == BODY_NONE)
		return false;
	own.shard = shard;
	own.body = body;
	own.reference = *r;
	for (uint32_t piece = 0; piece < pieces_of(r->bytes); piece++) {
		if (body_has(l->bodies, body, piece))
			continue;
		if (!space_keeps_batch_reserve(l->log, 1) || !space_fits(l->log, 1, APPEND_NEW))
			return false;
		memcpy(body_piece(l->bodies, body, piece), data + (size_t)piece * PIECE_BYTES,
		       piece_length(r->bytes, piece));
		large_log_piece(l, &own, piece);
		l->received = true;
	}
	return true;
}

bool large_take_pushed(struct large *l, const struct wire_header *h, uint64_t request,
		       const struct reference *r, uint8_t *out)
{
	struct staged_value value;

	if (!pushed_take(l, h, (struct op_ts) { request, 0 }, r, &value))
		return false;
	for (uint32_t piece = 0; piece < pieces_of(r->bytes); piece++)
		staged_value_copy(&value, piece, out + (size_t)piece * PIECE_BYTES);
	return true;
}

struct op_ts large_last_name(const struct large *l)
{
	return (struct op_ts) { l->number * WORKERS_MAX + l->base->config.worker_index,
				writer_make(l->base->sb.node, l->base->sb.incarnation) };
}

void large_use_names(struct large *l, struct op_ts last)
{
	l->number = last.version / WORKERS_MAX;
}
