/* SPDX-License-Identifier: Apache-2.0 */
/*
 * csv.h: parses one CSV record, line by line. Quoted cells may contain separators, line breaks and
 * doubled quotes. Even a malformed record ends where a spreadsheet would end it, so a line inside a
 * cell is never mistaken for a record. Only the fields marked public are for callers.
 */
#ifndef CAIRN_MGMT_KV_CSV_H
#define CAIRN_MGMT_KV_CSV_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "dataplane/client/include/cairn.h"

#define CSV_COLUMNS 64u	       /* further columns are counted but not stored */
#define CSV_BYTES   (4u << 20) /* size limit of a record */

enum csv_state { CSV_BEGIN, CSV_PLAIN, CSV_QUOTED, CSV_QUOTE };

struct csv {
	char *text; /* the unquoted contents of all cells */
	size_t bytes, size;
	size_t end[CSV_COLUMNS]; /* end offset of each cell in text */
	enum csv_state state;
	uint32_t count; /* public: number of columns */
	bool open;	/* public: the record continues on the next line */
	bool wrong;	/* public: text follows a closing quote, or a surplus column has data */
	bool large;	/* public: the record exceeds a size limit, so its cells are incomplete */
	bool partial;	/* the line continues in the next call */
	bool literal;	/* set by the caller: quotes are ordinary data */
	bool cr;	/* the last line ended in CR LF */
};

/* Parse a line without its LF. It continues the record if c->open is set, or starts a new one. */
void csv_line(struct csv *c, struct cairn_bytes line, char separator);

/* Track the quotes in a part of an oversized line. Pass the last part to csv_line(). */
void csv_part(struct csv *c, struct cairn_bytes part, char separator);

/* Return a cell's contents, which the caller may modify in place. */
struct cairn_bytes csv_column(const struct csv *c, uint32_t index);

void csv_free(struct csv *c);

#endif
