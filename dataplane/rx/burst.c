/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/rx/burst.h"

#include "replication/replica_prefetch.h"

void burst_begin(struct burst *b, uint32_t count)
{
	b->count = count;
	b->current = b->opened = b->reading = 0;
	b->next = b->end = NULL;
	for (uint32_t i = 0; i < BURST_GROUPS; i++)
		b->group[i].count = 0;
}

/* Restores a compressed or split frame (squeeze.h). A malformed frame becomes empty. */
static void expand(struct burst *b, struct frame_info *info)
{
	const struct squeeze_receiver self = { b->base->sb.cluster,
					       b->base->config.membership.disk_id,
					       b->base->sb.node };

	if (squeeze_is_tail(info->payload, info->payload_bytes)) {
		squeeze_keep_tail(&b->tails, info->payload);
		return;
	}
	info->payload_bytes =
		squeeze_is_head(info->payload)
			? squeeze_join(&b->tails, info->payload, info->payload_bytes, b->expanded)
			: squeeze_expand(info->payload, info->payload_bytes, &self, b->expanded);
	info->payload = b->expanded;
}

/*
 * Parses the next frame. Returns false for a compressed frame that is not the current one, because
 * there is only one decompression buffer.
 */
static bool open_next(struct burst *b)
{
	const struct netdev_buf *buf = &b->bufs[b->opened];
	struct burst_frame *f = &b->frame[b->opened];

	f->bad = WIRE_OK;
	f->offset = f->end = 0;
	if (!b->parsed)
		f->verdict = frame_parse(buf->data, buf->bytes, &b->base->self, &f->info);
	if (f->verdict == FRAME_UDP) {
		bool verified = b->base->guard && burst_is_authentic(&f->info);

		if (squeeze_is(f->info.payload, f->info.payload_bytes)) {
			if (b->opened != b->current)
				return false;
			expand(b, &f->info);
			verified = false;
		}
		f->wire = verified ? wire_header_parse(f->info.payload, f->info.payload_bytes,
						       &f->header)
				   : wire_header_decode(f->info.payload, f->info.payload_bytes,
							&f->header);
		if (f->wire == WIRE_OK &&
		    (f->header.kind == WIRE_PEER || f->header.kind == WIRE_REQUEST)) {
			f->offset = WIRE_HEADER_BYTES;
			f->end = f->info.payload_bytes;
		}
	}
	b->opened++;
	return true;
}

struct burst_frame *burst_frame(struct burst *b)
{
	while (b->opened <= b->current)
		open_next(b);
	return &b->frame[b->current];
}

/* Decodes the frame's next messages into next..end and returns the first unused element. */
static struct keyed_message *decode(struct burst *b, uint32_t frame, struct keyed_message *next,
				    const struct keyed_message *end)
{
	struct burst_frame *f = &b->frame[frame];

	for (; next != end && f->offset < f->end; next++) {
		struct wire_message *m = &next->m;
		enum wire_verdict verdict =
			wire_message_decode(f->info.payload, f->end, f->header.kind, &f->offset, m);

		if (verdict != WIRE_OK) {
			f->bad = verdict;
			f->end = 0;
			break;
		}
		next->frame = frame;
		if (m->key_bytes != 0) {
			next->hash = store_hash(b->store, m->key, m->key_bytes);
			store_prefetch(b->store, next->hash);
		}
	}
	return next;
}

/* Fills a group, possibly from several frames. */
static void decode_group(struct burst *b, struct burst_group *g)
{
	struct keyed_message *next = g->message, *end = next + BURST_GROUP;

	while (b->reading != b->count && (b->reading != b->opened || open_next(b))) {
		next = decode(b, b->reading, next, end);
		if (next == end)
			break;
		b->reading++;
	}
	g->count = (uint32_t)(next - g->message);
}

static void fetch_entries(const struct burst *b, struct burst_group *g)
{
	const struct keyed_message *end = g->message + g->count;

	for (struct keyed_message *m = g->message; m < end; m++)
		m->likely = m->m.key_bytes == 0 ? NULL : store_prefetch_entry(b->store, m->hash);
}

static void fetch_values(const struct burst *b, const struct burst_group *g)
{
	for (const struct keyed_message *m = g->message; m < g->message + g->count; m++) {
		store_prefetch_value(m->likely);
		if (!m->likely || m->m.type == WIRE_GET || m->m.type == WIRE_VAL)
			continue;
		const struct replica *r = b->base->replica[b->frame[m->frame].header.shard];

		store_prefetch_update(b->store, m->likely);
		if (r)
			replica_prefetch_update(r, m->likely);
	}
}

void burst_fetch(struct burst *b)
{
	struct burst_group *g[BURST_GROUPS];

	do {
		b->first = (b->first + 1) % BURST_GROUPS;
		for (uint32_t i = 0; i < BURST_GROUPS; i++)
			g[i] = &b->group[(b->first + i) % BURST_GROUPS];
		fetch_values(b, g[1]);
		fetch_entries(b, g[2]);
		decode_group(b, g[3]);
	} while (g[0]->count == 0 && (g[1]->count | g[2]->count | g[3]->count) != 0);
	b->next = g[0]->message;
	b->end = b->next + g[0]->count;
}
