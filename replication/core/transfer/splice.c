/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/transfer/splice.h"

struct reference splice_base(struct splice s)
{
	return (struct reference) { .name = { load_u64(s.data), load_u32(s.data + 8) },
				    .bytes = load_u32(s.data + 12),
				    .crc = load_u32(s.data + 16) };
}

void splice_set_base(uint8_t *encoded, const struct reference *base)
{
	store_u64(encoded, base->name.version);
	store_u32(encoded + 8, base->name.writer);
	store_u32(encoded + 12, base->bytes);
	store_u32(encoded + 16, base->crc);
}

/* ---- reading --------------------------------------------------------------------------------- */

struct encoded_change {
	uint32_t kept, removed, inserted;
	uint32_t data_bytes; /* those that follow */
};

static struct encoded_change change_at(struct splice s, uint32_t offset)
{
	const uint8_t *p = s.data + offset;
	uint32_t word = load_u32(p + 8);

	return (struct encoded_change) { load_u32(p), load_u32(p + 4), word & ~SPLICE_OMITTED,
					 word & SPLICE_OMITTED ? 0 : word };
}

bool splice_is_valid(struct splice s, uint32_t result_bytes)
{
	uint64_t offset = SPLICE_HEAD_BYTES, used = 0, produced = 0;

	if (s.bytes < SPLICE_HEAD_BYTES || s.bytes > SPLICE_BYTES_MAX)
		return false;
	while (offset + SPLICE_CHANGE_BYTES <= s.bytes) {
		struct encoded_change c = change_at(s, (uint32_t)offset);

		used += (uint64_t)c.kept + c.removed;
		produced += (uint64_t)c.kept + c.inserted;
		offset += SPLICE_CHANGE_BYTES + c.data_bytes;
	}
	const uint32_t base_bytes = splice_base(s).bytes;
	const bool fits_base =
		base_bytes != 0 && base_bytes <= BODY_BYTES_MAX && used <= base_bytes;

	return offset == s.bytes && fits_base && produced + base_bytes - used == result_bytes;
}

static struct splice_span take_kept(struct splice_reader *r, uint32_t bytes)
{
	struct splice_span span = { SPLICE_FROM_BASE, r->at, bytes, r->base_at, NULL };

	r->base_at += bytes;
	return span;
}

static struct splice_span take_span(struct splice_reader *r)
{
	if (r->offset == r->splice.bytes)
		return take_kept(r, splice_base(r->splice).bytes - r->base_at);
	const struct encoded_change c = change_at(r->splice, r->offset);
	const uint8_t *data = r->splice.data + r->offset + SPLICE_CHANGE_BYTES;

	r->is_in_change = !r->is_in_change;
	if (r->is_in_change)
		return take_kept(r, c.kept);
	r->base_at += c.removed;
	r->offset += SPLICE_CHANGE_BYTES + c.data_bytes;
	return (struct splice_span) { c.data_bytes != 0 ? SPLICE_FROM_DATA : SPLICE_FROM_FRAGMENTS,
				      r->at, c.inserted, 0, data };
}

bool splice_next(struct splice_reader *r, struct splice_span *ret)
{
	while (r->offset != r->splice.bytes || r->base_at != splice_base(r->splice).bytes) {
		*ret = take_span(r);
		r->at += ret->bytes;
		if (ret->bytes != 0)
			return true;
	}
	return false;
}

/* ---- writing --------------------------------------------------------------------------------- */

static uint32_t end_of(const struct splice_change *c)
{
	return c->at + c->inserted;
}

static uint32_t gap_after(const struct splice_change *c)
{
	return c[1].at - end_of(c);
}

/* Replaces the changes from `first` to before `end` with one. */
static void replace(struct splice_changes *c, uint32_t first, uint32_t end,
		    struct splice_change change)
{
	memmove(&c->change[first + 1], &c->change[end], (c->count - end) * sizeof(change));
	c->change[first] = change;
	c->count += first + 1 - end;
}

static void merge_closest(struct splice_changes *c)
{
	uint32_t best = 0;

	for (uint32_t i = 1; i + 1 < c->count; i++)
		if (gap_after(&c->change[i]) < gap_after(&c->change[best]))
			best = i;
	const struct splice_change *a = &c->change[best], *b = a + 1;

	replace(c, best, best + 2,
		(struct splice_change) { a->at, a->removed + gap_after(a) + b->removed,
					 end_of(b) - a->at });
}

void splice_changes_add(struct splice_changes *c, struct splice_change change)
{
	uint32_t from = change.at, to = change.at + change.removed, first = 0, end;
	uint32_t earlier_removed = 0, earlier_inserted = 0;

	if (c->count == SPLICE_CHANGES_MAX)
		merge_closest(c);
	while (first < c->count && end_of(&c->change[first]) < from)
		first++;
	/* The earlier changes that this one touches become part of it. */
	for (end = first; end < c->count && c->change[end].at <= to; end++) {
		from = min_u32(from, c->change[end].at);
		to = max_u32(to, end_of(&c->change[end]));
		earlier_removed += c->change[end].removed;
		earlier_inserted += c->change[end].inserted;
	}
	for (uint32_t i = end; i < c->count; i++)
		c->change[i].at += change.inserted - change.removed;
	replace(c, first, end,
		(struct splice_change) { from, to - from - earlier_inserted + earlier_removed,
					 to - from - change.removed + change.inserted });
}

uint32_t splice_encode(uint8_t out[SPLICE_BYTES_MAX], const struct reference *base,
		       const struct splice_changes *c, const uint8_t *value)
{
	uint32_t space = SPLICE_BYTES_MAX - SPLICE_HEAD_BYTES - c->count * SPLICE_CHANGE_BYTES;
	uint32_t offset = SPLICE_HEAD_BYTES, at = 0;

	splice_set_base(out, base);
	for (const struct splice_change *change = c->change; change < c->change + c->count;
	     change++) {
		const bool fits = change->inserted <= space;
		const uint32_t data_bytes = fits ? change->inserted : 0;

		store_u32(out + offset, change->at - at);
		store_u32(out + offset + 4, change->removed);
		store_u32(out + offset + 8, change->inserted | (fits ? 0 : SPLICE_OMITTED));
		memcpy(out + offset + SPLICE_CHANGE_BYTES, value + change->at, data_bytes);
		offset += SPLICE_CHANGE_BYTES + data_bytes;
		space -= data_bytes;
		at = end_of(change);
	}
	return offset;
}
