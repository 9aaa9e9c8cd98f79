/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_json.h: splits a JSON stream into objects, whether they are one per line, pretty-printed or in
 * an array. Nested objects are not returned separately. Input may arrive in fragments of any size.
 * Only the fields marked public are for callers.
 */
#ifndef CAIRN_MGMT_KV_KV_JSON_H
#define CAIRN_MGMT_KV_KV_JSON_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "dataplane/client/include/cairn.h"

#define KV_JSON_BYTES (8u << 20) /* per object; an escaped byte takes up to six */

enum kv_json_found {
	KV_JSON_MORE,	/* the fragment is consumed; supply the next */
	KV_JSON_OBJECT, /* `text` holds an object */
	KV_JSON_OTHER,	/* the line has unexpected text between objects */
	/* Parsing cannot continue: a line ended inside a string, or memory ran out. */
	KV_JSON_LOST,
};

struct kv_json {
	const char *list; /* set by the caller: the member whose array holds the objects, or NULL */
	char *text;	  /* public: the object, truncated if `cut` is set */
	size_t bytes, size;
	const char *piece;
	size_t piece_bytes, at;
	uint32_t depth; /* open brackets and braces within the object */
	uint32_t lists; /* open arrays around the objects */
	bool string, escaped;
	bool inside;	/* inside the array named by `list` */
	bool past_list; /* past that array, in its enclosing object */
	bool skips;	/* skipping to the end of the line */
	bool cut;	/* public */
	bool nested;	/* public: the object contains an array, or objects within objects */
	uint64_t lines;
	uint64_t line; /* public: the object's first line, counted from 1 */
};

/* Supply a fragment, which must remain valid until kv_json_next() returns KV_JSON_MORE. */
void kv_json_piece(struct kv_json *j, const char *piece, size_t bytes);
enum kv_json_found kv_json_next(struct kv_json *j);

/* Return true if an object or array is unclosed. At end of input this indicates truncation. */
bool kv_json_open(const struct kv_json *j);
void kv_json_free(struct kv_json *j);

/* Return true if the text consists of exactly one object. */
bool kv_json_is_one_object(struct cairn_bytes text);

#endif
