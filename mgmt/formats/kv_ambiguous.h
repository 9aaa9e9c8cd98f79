/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_ambiguous.h: whether a file of KEY<TAB>VALUE lines could be something else that looks the
 * same: one that Windows or a spreadsheet has saved. Only the user knows, so the file is refused
 * then, with the format that would read it. A guess holds only while the whole file fits it: one
 * quote that no spreadsheet would write shows that the others are data, too.
 */
#ifndef CAIRN_MGMT_KV_KV_AMBIGUOUS_H
#define CAIRN_MGMT_KV_KV_AMBIGUOUS_H

#include <stdbool.h>
#include <stdint.h>

#include "dataplane/client/include/cairn.h"

#define KV_AMBIGUOUS_BYTES 240u /* of a cause */

enum kv_cell { KV_CELL_START, KV_CELL_PLAIN, KV_CELL_QUOTED, KV_CELL_AFTER };

struct kv_ambiguous {
	bool keys; /* set first: it is a list of keys, values do not matter */
	bool more; /* lines may follow that could not be looked at */
	uint64_t lines;
	uint64_t ended;	   /* of those, with a line end */
	uint64_t returns;  /* CR before it */
	uint64_t marked;   /* escaped records: nobody but kv export writes them */
	uint64_t tabs;	   /* lines with a tab */
	uint64_t versions; /* three columns, the last one a version */
	uint64_t commas, semicolons;
	uint64_t json;	 /* parts of JSON that go over several lines, or hold several records */
	uint64_t binary; /* no UTF-8 */
	uint64_t zeros;	 /* the key has a zero byte, which nobody writes into a text */
	uint64_t odd;	 /* the key is as unlikely (foreign_is_binary) */
	uint64_t consul, etcd; /* objects that only they write */
	enum kv_cell cell;
	bool quoted;   /* a cell that a spreadsheet has put in quotes */
	bool unquoted; /* a quote that none would write */
	bool header;
	bool inner_returns; /* CR within a line, and tabs behind it */
};

/* kv_ambiguous_line: the next line, without its end. Empty ones do not matter. */
void kv_ambiguous_line(struct kv_ambiguous *d, struct cairn_bytes line, bool ended);

/* kv_ambiguous_object: the next line, when it is an object of JSON. */
void kv_ambiguous_object(struct kv_ambiguous *d, struct cairn_bytes line);

/*
 * kv_ambiguous_cause: why it may be another kind of file, and as which --format it would be read
 * then (KV_AMBIGUOUS_BYTES each). false: it is what it seems.
 */
bool kv_ambiguous_cause(const struct kv_ambiguous *d, char *cause, char *format);

/* kv_ambiguous_returns: the CR of each line is certainly the work of Windows: our own lines end so.
 */
bool kv_ambiguous_returns(const struct kv_ambiguous *d);

/* kv_ambiguous_record: a plain line of this record could be mistaken, or cannot hold it. */
bool kv_ambiguous_record(struct cairn_bytes key, struct cairn_bytes value);

/* Return true if the cell is in the NULL-terminated list, ignoring case, spaces and quotes. */
bool kv_ambiguous_is_named(struct cairn_bytes b, const char *const *words);

/* kv_ambiguous_header: as the first of several lines it looks like a header. */
bool kv_ambiguous_header(struct cairn_bytes key, struct cairn_bytes value);

#endif
