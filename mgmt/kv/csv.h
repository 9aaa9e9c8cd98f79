/* SPDX-License-Identifier: Apache-2.0 */
/*
 * csv.h: one record of a table whose cells may be in quotes, and hold separators, line ends
 * and doubled quotes then. It takes as many lines as it needs, and ends where spreadsheets see its
 * end, whatever is wrong in it: so no line of a cell is ever taken for a record. Private but for
 * what is marked.
 */
#ifndef CAIRN_MGMT_KV_CSV_H
#define CAIRN_MGMT_KV_CSV_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "dataplane/client/cairn.h"

#define CSV_COLUMNS 6u	       /* more are counted, and not kept */
#define CSV_BYTES   (4u << 20) /* likewise */

enum csv_state { CSV_BEGIN, CSV_PLAIN, CSV_QUOTED, CSV_QUOTE };

struct csv {
	char *text; /* what the cells hold, without their quotes */
	size_t bytes, size;
	size_t end[CSV_COLUMNS]; /* of each, in text */
	enum csv_state state;
	uint32_t count; /* public: columns */
	bool open;	/* public: it goes on in the next line */
	bool wrong;	/* public: there is something behind a last quote, or too much of all */
	bool cr;	/* the newest line ended in CR LF */
	bool no_memory; /* public */
};

/* csv_line: the first line of a record, without its end; when it is open, the next one. */
void csv_line(struct csv *c, struct cairn_bytes line, char separator);

/* csv_column: what it holds; its bytes may be changed. */
struct cairn_bytes csv_column(const struct csv *c, uint32_t index);

void csv_free(struct csv *c);

#endif
