/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_json.h: the objects of a JSON text, one after the other, however it is laid out: one a line,
 * many lines each, or in a list. What lies inside an object is never taken for one. Bytes are given
 * in pieces of any size. Private but for what is marked.
 */
#ifndef CAIRN_MGMT_KV_KV_JSON_H
#define CAIRN_MGMT_KV_KV_JSON_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "dataplane/client/cairn.h"

#define KV_JSON_BYTES (8u << 20) /* of an object: each byte of a value may take six */

enum kv_json_found {
	KV_JSON_MORE,	/* the piece is over: give the next one */
	KV_JSON_OBJECT, /* text has it */
	KV_JSON_OTHER,	/* this line holds something between the objects that does not belong there
			 */
	/* A line ends within a string: nobody can tell what the rest is. Or there is no memory. */
	KV_JSON_LOST,
};

struct kv_json {
	const char *list; /* set first: the member that holds the objects in its list; NULL: none */
	char *text;	  /* public: the object; not all of it if it is cut */
	size_t bytes, size;
	const char *piece;
	size_t piece_bytes, at;
	uint32_t depth; /* brackets and braces that are open */
	uint32_t lists; /* and those around the objects */
	bool string, escaped;
	bool inside; /* in the list that was named */
	bool behind; /* in what follows it */
	bool skips;  /* to the end of the line */
	bool cut;    /* public */
	uint64_t lines;
	uint64_t line; /* public: where it began, from 1 */
};

/* kv_json_piece: stays the caller's, until MORE. */
void kv_json_piece(struct kv_json *j, const char *piece, size_t bytes);
enum kv_json_found kv_json_next(struct kv_json *j);

/* kv_json_open: at the end of a text: that was not all of it. */
bool kv_json_open(const struct kv_json *j);
void kv_json_free(struct kv_json *j);

/* kv_json_is_whole: the text is one object, and nothing else. */
bool kv_json_is_whole(struct cairn_bytes text);

#endif
