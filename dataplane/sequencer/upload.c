/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Fetches a program that was not pushed with its request. To the client, this is the transfer of a
 * large value (docs/design/large-values.md), but the program is neither stored nor logged.
 */
#include "dataplane/sequencer/sequencer_priv.h"

#define SILENT_RETRANSMITS 16u /* without a fragment, after which the client is considered gone */

static void request_pieces(struct sequencer *q, struct request *r)
{
	uint8_t bitmap[WIRE_WANT_BYTES];
	struct wire_message want = { WIRE_WANT, .upload = { r->message.id, 0 }, .value = bitmap,
				     .value_bytes = sizeof(bitmap) };
	uint64_t wanted;
	uint32_t first;

	while ((wanted = pieces_request(&r->pieces, &first, q->base->now_ns)) != 0) {
		store_u64(bitmap, wanted);
		want.id = first;
		tx_reply(q->shards->tx, r->header.shard, r->header.session, &r->source, &want);
	}
	r->retry_ns =
		q->base->now_ns + pieces_timeout_ns(&r->pieces, q->base->config.retransmit_ns / 2);
	sequencer_wake(q, r->retry_ns);
}

void upload_begin(struct sequencer *q, struct request *r, uint32_t crc)
{
	r->is_uploading = true;
	r->crc = crc;
	q->queue.uploads++;
	pieces_begin(&r->pieces, r->bytes);
	pieces_adapt(&r->pieces, q->base->config.queue_ns, PIECES_WINDOW_MAX);
	request_pieces(q, r);
}

struct request *upload_find(struct sequencer *q, const struct wire_header *h, uint64_t id)
{
	for (uint32_t i = 0; i < q->queue.count && q->queue.uploads != 0; i++) {
		struct request *r = q->queue.order[i];

		if (r->is_uploading && r->header.shard == h->shard &&
		    r->header.session == h->session && r->message.id == id)
			return r;
	}
	return NULL;
}

/* An empty fragment means that the client has given up. */
void upload_on_piece(struct sequencer *q, struct request *r, const struct wire_message *m,
		     const struct inbound *named)
{
	if (m->value_bytes == 0) {
		queue_remove(q, r);
		return;
	}
	if (m->id > UINT32_MAX ||
	    !pieces_take(&r->pieces, (uint32_t)m->id, m->value_bytes, q->base->now_ns))
		return;
	memcpy(r->data + m->id, m->value, m->value_bytes);
	r->arrived_ns = q->base->now_ns;
	if (r->pieces.missing != 0) {
		request_pieces(q, r);
	} else if (crc32c(r->data, r->bytes) == r->crc) {
		r->is_uploading = false;
		q->queue.uploads--;
		queue_admit(q, r, named);
	} else {
		q->base->count.drop_wire[WIRE_BAD_CHECKSUM]++;
		queue_remove(q, r);
	}
}

void upload_advance(struct sequencer *q)
{
	uint64_t silent_ns = SILENT_RETRANSMITS * q->base->config.retransmit_ns;

	for (uint32_t i = q->queue.count; q->queue.uploads != 0 && i-- > 0;) {
		struct request *r = q->queue.order[i];

		if (!r->is_uploading)
			continue;
		if (q->base->now_ns >= min_u64(r->arrived_ns + silent_ns, r->expires_ns)) {
			queue_remove(q, r);
		} else if (q->base->now_ns >= r->retry_ns) {
			pieces_timeout(&r->pieces);
			request_pieces(q, r);
		} else {
			sequencer_wake(q, r->retry_ns);
		}
	}
}
