/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_cells.h: one record of a table whose cells may be in quotes, and hold separators, line ends
 * and doubled quotes then. It takes as many lines as it needs, and ends where spreadsheets see its
 * end, whatever is wrong in it: so no line of a cell is ever taken for a record. Private but for
 * what is marked.
 */
#ifndef CAIRN_MGMT_KV_KV_CELLS_H
#define CAIRN_MGMT_KV_KV_CELLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "dataplane/client/cairn.h"

#define KV_CELLS_COLUMNS 6u	    /* more are counted, and not kept */
#define KV_CELLS_BYTES	 (4u << 20) /* likewise */

enum kv_cells_state { KV_CELLS_BEGIN, KV_CELLS_PLAIN, KV_CELLS_QUOTED, KV_CELLS_QUOTE };

struct kv_cells {
	char *text; /* what the cells hold, without their quotes */
	size_t bytes, size;
	size_t end[KV_CELLS_COLUMNS]; /* of each, in text */
	enum kv_cells_state state;
	uint32_t count; /* public: columns */
	bool open;	/* public: it goes on in the next line */
	bool wrong;	/* public: there is something behind a last quote, or too much of all */
	bool cr;	/* the newest line ended in CR LF */
	bool no_memory; /* public */
};

/* kv_cells_line: the first line of a record, without its end; when it is open, the next one. */
void kv_cells_line(struct kv_cells *c, struct cairn_bytes line, char separator);

/* kv_cells_column: what it holds; its bytes may be changed. */
struct cairn_bytes kv_cells_column(const struct kv_cells *c, uint32_t index);

void kv_cells_free(struct kv_cells *c);

#endif
