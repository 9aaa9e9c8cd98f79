/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/formats/csv.h"

#include <stdlib.h>

/*
 * Append a byte to the current cell. Exceeding a limit drops the byte and invalidates the record.
 */
static void keep(struct csv *c, char byte)
{
	char *larger;

	if (c->count >= CSV_COLUMNS) {
		c->wrong = true;
		return;
	}
	if (c->bytes >= CSV_BYTES) {
		c->large = true;
		return;
	}
	if (c->bytes == c->size) {
		larger = realloc(c->text, c->size ? 2 * c->size : 1024);
		if (!larger) {
			c->wrong = true;
			return;
		}
		c->text = larger;
		c->size = c->size ? 2 * c->size : 1024;
	}
	c->text[c->bytes++] = byte;
}

static void column_end(struct csv *c)
{
	if (c->count < CSV_COLUMNS)
		c->end[c->count] = c->bytes;
	c->count++;
	c->state = CSV_BEGIN;
}

static void take(struct csv *c, char byte, char separator)
{
	switch (c->state) {
	case CSV_BEGIN:
		if (byte == '"' && !c->literal) {
			c->state = CSV_QUOTED;
			return;
		}
		c->state = CSV_PLAIN;
		break;
	case CSV_PLAIN:
		break;
	case CSV_QUOTED:
		if (byte == '"')
			c->state = CSV_QUOTE;
		else
			keep(c, byte);
		return;
	case CSV_QUOTE:
		c->state = byte == '"' ? CSV_QUOTED : CSV_PLAIN;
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

static void begin_line(struct csv *c)
{
	if (c->partial) {
		c->partial = false;
	} else if (c->open) { /* the previous line break is part of a quoted cell */
		if (c->cr)
			keep(c, '\r');
		keep(c, '\n');
	} else {
		c->state = CSV_BEGIN;
		c->bytes = c->count = 0;
		c->wrong = c->large = false;
	}
}

void csv_part(struct csv *c, struct cairn_bytes part, char separator)
{
	const char *p = part.data;

	begin_line(c);
	for (size_t i = 0; i < part.bytes; i++)
		take(c, p[i], separator);
	c->open = c->partial = c->large = true;
}

void csv_line(struct csv *c, struct cairn_bytes line, char separator)
{
	const char *p = line.data;

	begin_line(c);
	c->cr = line.bytes > 0 && p[line.bytes - 1] == '\r';
	for (size_t i = 0; i < line.bytes - c->cr; i++)
		take(c, p[i], separator);
	c->open = c->state == CSV_QUOTED;
	if (!c->open)
		column_end(c);
}

struct cairn_bytes csv_column(const struct csv *c, uint32_t index)
{
	size_t from = index ? c->end[index - 1] : 0;

	return (struct cairn_bytes) { c->text ? c->text + from : "", c->end[index] - from };
}

void csv_free(struct csv *c)
{
	free(c->text);
	*c = (struct csv) { 0 };
}
