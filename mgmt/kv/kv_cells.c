/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/kv_cells.h"

#include <stdlib.h>

/* keep: one more byte of a cell. What is too much is left out, and the record is wrong. */
static void keep(struct kv_cells *c, char byte)
{
	char *larger;

	if (c->count >= KV_CELLS_COLUMNS || c->bytes >= KV_CELLS_BYTES) {
		c->wrong = true;
		return;
	}
	if (c->bytes == c->size) {
		larger = realloc(c->text, c->size ? 2 * c->size : 1024);
		if (!larger) {
			c->wrong = c->no_memory = true;
			return;
		}
		c->text = larger;
		c->size = c->size ? 2 * c->size : 1024;
	}
	c->text[c->bytes++] = byte;
}

static void column_end(struct kv_cells *c)
{
	if (c->count < KV_CELLS_COLUMNS)
		c->end[c->count] = c->bytes;
	c->count++;
	c->state = KV_CELLS_BEGIN;
}

static void take(struct kv_cells *c, char byte, char separator)
{
	switch (c->state) {
	case KV_CELLS_BEGIN:
		if (byte == '"') {
			c->state = KV_CELLS_QUOTED;
			return;
		}
		c->state = KV_CELLS_PLAIN;
		break;
	case KV_CELLS_PLAIN:
		break;
	case KV_CELLS_QUOTED:
		if (byte == '"')
			c->state = KV_CELLS_QUOTE;
		else
			keep(c, byte);
		return;
	case KV_CELLS_QUOTE:
		c->state = byte == '"' ? KV_CELLS_QUOTED : KV_CELLS_PLAIN;
		c->wrong |= byte != '"' && byte != separator;
		if (byte == '"') {
			keep(c, byte);
			return;
		}
		break;
	}
	if (byte == separator)
		column_end(c);
	else
		keep(c, byte);
}

void kv_cells_line(struct kv_cells *c, struct cairn_bytes line, char separator)
{
	const char *p = line.data;

	if (c->open) { /* the end of the line before is part of the cell */
		if (c->cr)
			keep(c, '\r');
		keep(c, '\n');
	} else {
		c->state = KV_CELLS_BEGIN;
		c->bytes = c->count = 0;
		c->wrong = c->no_memory = false;
	}
	c->cr = line.bytes > 0 && p[line.bytes - 1] == '\r';
	for (size_t i = 0; i < line.bytes - c->cr; i++)
		take(c, p[i], separator);
	c->open = c->state == KV_CELLS_QUOTED;
	if (!c->open)
		column_end(c);
}

struct cairn_bytes kv_cells_column(const struct kv_cells *c, uint32_t index)
{
	size_t from = index ? c->end[index - 1] : 0;

	return (struct cairn_bytes) { c->text ? c->text + from : "", c->end[index] - from };
}

void kv_cells_free(struct kv_cells *c)
{
	free(c->text);
	*c = (struct kv_cells) { 0 };
}
