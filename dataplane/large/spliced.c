/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Starts a transfer from the splice that was pushed ahead of its message
 * (docs/design/large-values.md#splices). The transfer then requests only the omitted fragments.
 */
#include "dataplane/large/large_priv.h"

#include "dataplane/log/splicing.h"

/* The share of the store and of the log that the bases of earlier splices may keep. */
#define LINGERING_SHARE 16u

static struct stage_key key_of_request(const struct wire_header *h, uint64_t request)
{
	return (struct stage_key) { h->session, { request, 0 }, h->shard };
}

void spliced_add(struct large *l, const struct wire_header *h, const struct wire_message *m)
{
	const bool is_client = h->kind == WIRE_REQUEST;
	const struct stage_key key = is_client ? key_of_request(h, m->upload.request)
					       : splice_stage_key(h->shard, m->payload);

	if (is_client == (m->upload.payload_writer == 0))
		splice_stage_add(&l->tx->splices, &key, m);
}

static bool has_reference(const struct entry *e, struct reference *ret_reference)
{
	return e && (e->flags & ENTRY_META) && reference_decode(entry_value(e), ret_reference);
}

/* A client names the base by its key's version, so it cannot read the payload of another key. */
void spliced_name(struct large *l, const struct wire_header *h, uint64_t request,
		  const struct entry *e, struct op_ts name)
{
	const struct stage_key key = key_of_request(h, request);
	struct staged_splice *staged = splice_stage_find(&l->tx->splices, &key);
	struct reference base;

	if (!staged || !has_reference(e, &base))
		return;
	uint8_t *data = splice_stage_data(&l->tx->splices, staged);
	const struct op_ts version = splice_base((struct splice) { data, staged->bytes }).name;

	if (lock_is_record(e->blob, e->key_bytes) || !op_ts_same(version, entry_visible_ts(e)))
		return;
	splice_set_base(data, &base);
	staged->key = splice_stage_key(h->shard, name);
}

/*
 * Each splice leaves a whole value behind for the clients that are still reading it, at a rate that
 * whole writes never reach. Dropping the older half keeps those from filling the store.
 */
static void drop_old_bases(struct large *l)
{
	const uint64_t capacity = min_u64(l->base->config.store.blob_bytes, log_usable(l->log));

	if (l->bodies->loose_bytes <= capacity / LINGERING_SHARE)
		return;
	const uint64_t oldest_ns = body_at(l->bodies, l->bodies->oldest)->loose_ns;

	log_body_collect(l->log, (l->base->now_ns - min_u64(oldest_ns, l->base->now_ns)) / 2,
			 STAGED_NS);
}

static struct staged_splice *find_unused(const struct large *l, uint16_t shard, struct op_ts name)
{
	const struct stage_key key = splice_stage_key(shard, name);
	struct staged_splice *staged = splice_stage_find(&l->tx->splices, &key);

	return staged && !staged->is_used ? staged : NULL;
}

bool spliced_is_staged(const struct large *l, uint16_t shard, struct op_ts name)
{
	return find_unused(l, shard, name) != NULL;
}

uint32_t spliced_make(struct large *l, const struct wire_header *h, const struct reference *r)
{
	struct staged_splice *staged = find_unused(l, h->shard, r->name);

	if (!staged)
		return BODY_NONE;
	staged->is_used = true;
	drop_old_bases(l);
	const struct splice s = { splice_stage_data(&l->tx->splices, staged), staged->bytes };
	const uint32_t body = splicing_make(l->log, h->shard, r, s);

	if (body == BODY_NONE)
		return BODY_NONE;
	/* A coordinator, or a Raft leader with a forwarded update, passes the splice on. */
	staged->push_to = h->kind == WIRE_REQUEST ? UINT8_MAX : (uint8_t) ~(1u << h->from);
	l->base->extra.splices++;
	l->received = true;
	return body;
}

void spliced_begin(const struct large *l, struct transfer *t)
{
	t->is_spliced = true;
	t->is_only_spliced = body_is_whole(l->bodies, t->body);
	if (t->is_only_spliced) {
		t->pieces.missing = 0;
		return;
	}
	for (uint32_t i = 0; i < t->pieces.count; i++)
		if (body_has(l->bodies, t->body, i))
			(void)pieces_take(&t->pieces, i * PIECE_BYTES,
					  piece_length(t->reference.bytes, i), l->base->now_ns);
}
