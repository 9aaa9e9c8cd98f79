/* SPDX-License-Identifier: Apache-2.0 */
/*
 * salvage_values.c: finds the content of large values. Each fragment may come from any source. A
 * value that was logged as a splice is rebuilt from its base, which may be such a value too.
 */
#include <stdlib.h>

#include "mgmt/cairnutil/salvage/salvage_priv.h"
#include "replication/core/crc_long.h"
#include "replication/core/transfer/pieces.h"

struct fragment {
	const struct salvage_source *source; /* NULL if no source has it */
	uint64_t offset;
};

/* What the sources have of one value. */
struct large_value {
	struct reference reference;
	uint32_t found;		    /* fragments */
	struct fragment *fragments; /* NULL if there is none */
	struct splice splice;	    /* owns its data; NULL if there is none */
	uint8_t *rebuilt;
};

static struct large_value *find(const struct salvage *s, const struct reference *r)
{
	uint8_t name[META_REFERENCE_BYTES];

	reference_encode(name, r);
	return salvage_table_find(&s->values, name, sizeof(name));
}

void salvage_values_add(const struct salvage_source *source, const struct wal_scan_item *item)
{
	const struct record *record = &item->record;
	const struct reference r = record_reference(record);
	uint8_t name[META_REFERENCE_BYTES];

	reference_encode(name, &r);
	struct large_value *v =
		salvage_table_get(&source->salvage->values, name, sizeof(name), sizeof(*v));

	v->reference = r;
	if (record->kind == RECORD_SPLICE) {
		uint8_t *copy =
			salvage_resize((void *)(uintptr_t)v->splice.data, record->value_bytes);

		v->splice = (struct splice) { memcpy(copy, record->value, record->value_bytes),
					      record->value_bytes };
		return;
	}
	if (!v->fragments)
		v->fragments = salvage_alloc(pieces_of(r.bytes) * sizeof(*v->fragments));
	v->found += !v->fragments[record->base].source;
	v->fragments[record->base] = (struct fragment) { source, item->offset };
}

static bool has_all_fragments(const struct large_value *v)
{
	return v->found == pieces_of(v->reference.bytes);
}

static bool read_fragment(const struct fragment *fragment, uint8_t *out, uint32_t bytes)
{
	uint8_t data[RECORD_BYTES_MAX];
	struct record record;
	uint32_t at = 0;

	(void)wal_scan_read(&fragment->source->scan, data, sizeof(data), fragment->offset);
	if (record_decode(data, sizeof(data), &at, &record) != RECORD_OK ||
	    record.value_bytes != bytes)
		return false;
	memcpy(out, record.value, bytes);
	return true;
}

/* Reads the fragments that some source has. Returns false after a read error. */
static bool read_fragments(const struct large_value *v, uint8_t *out)
{
	for (uint32_t i = 0; v->fragments && i < pieces_of(v->reference.bytes); i++)
		if (v->fragments[i].source &&
		    !read_fragment(&v->fragments[i], out + (size_t)i * PIECE_BYTES,
				   piece_length(v->reference.bytes, i)))
			return false;
	return true;
}

/*
 * Turns the base in `value` into the splice's result. `spare` is a buffer for the bytes that move.
 * Omitted bytes come from the fragments, and the final checksum reveals any that are lost.
 */
static bool apply(const struct large_value *v, uint8_t *value, uint8_t *spare)
{
	struct splice_reader reader = splice_read(v->splice);
	struct splice_span span;

	while (splice_next(&reader, &span))
		if (span.source == SPLICE_FROM_BASE && span.base_at != span.at)
			memcpy(spare + span.at, value + span.base_at, span.bytes);
	for (reader = splice_read(v->splice); splice_next(&reader, &span);) {
		if (span.source == SPLICE_FROM_DATA)
			memcpy(value + span.at, span.data, span.bytes);
		else if (span.source == SPLICE_FROM_BASE && span.base_at != span.at)
			memcpy(value + span.at, spare + span.at, span.bytes);
	}
	return read_fragments(v, value);
}

/* Returns the length of the chain from `v` back to a value with all fragments, or 0 if it breaks.
 */
static size_t trace_bases(const struct salvage *s, const struct large_value *v,
			  const struct large_value ***ret_chain)
{
	size_t count = 0, capacity = 0;

	for (*ret_chain = NULL; v && count < s->values.count;) {
		if (count == capacity) {
			capacity = 2 * capacity + 16;
			*ret_chain =
				salvage_resize(*ret_chain, capacity * sizeof(struct large_value *));
		}
		(*ret_chain)[count++] = v;
		if (has_all_fragments(v))
			return count;
		if (!v->splice.data)
			break;
		const struct reference base = splice_base(v->splice);

		v = find(s, &base);
	}
	return 0;
}

static void rebuild(const struct salvage *s, struct large_value *v)
{
	static uint8_t value[BODY_BYTES_MAX], spare[BODY_BYTES_MAX];
	const struct large_value **chain;
	size_t left = trace_bases(s, v, &chain);
	bool is_read = left != 0 && read_fragments(chain[--left], value);

	while (is_read && left != 0)
		is_read = apply(chain[--left], value, spare);
	free(chain);
	if (is_read && crc32c_long(value, v->reference.bytes) == v->reference.crc)
		v->rebuilt = memcpy(salvage_alloc(v->reference.bytes), value, v->reference.bytes);
}

bool salvage_values_recover(const struct salvage *s, const struct reference *r)
{
	struct large_value *v = find(s, r);

	if (v && !has_all_fragments(v) && !v->rebuilt)
		rebuild(s, v);
	return v && (has_all_fragments(v) || v->rebuilt);
}

bool salvage_values_read(const struct salvage *s, const struct reference *r, uint8_t *out)
{
	if (!salvage_values_recover(s, r))
		return false;
	const struct large_value *v = find(s, r);

	if (!v->rebuilt)
		return read_fragments(v, out);
	memcpy(out, v->rebuilt, r->bytes);
	return true;
}

void salvage_values_free(struct salvage *s)
{
	for (const struct salvage_row *row = s->values.first; row; row = row->next) {
		const struct large_value *v = row->item;

		free(v->fragments);
		free((void *)(uintptr_t)v->splice.data);
		free(v->rebuilt);
	}
	salvage_table_free(&s->values);
}
