/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnutil/salvage/salvage_table.h"

#include <stdio.h>
#include <stdlib.h>

#include "replication/core/crc.h"

void *salvage_resize(void *memory, size_t bytes)
{
	void *resized = realloc(memory, bytes);

	if (resized)
		return resized;
	fputs("cairnutil: error CAIRN-0812: out of memory; the logs are unchanged\n"
	      "  fix: add swap space, or run the command on a machine with more memory\n",
	      stderr);
	exit(EXIT_FAILURE);
}

void *salvage_alloc(size_t bytes)
{
	return memset(salvage_resize(NULL, bytes), 0, bytes);
}

static struct salvage_row **bucket_of(const struct salvage_table *t, const void *key,
				      uint32_t key_bytes)
{
	return &t->bucket[crc32c(key, key_bytes) % t->bucket_count];
}

static void link_row(struct salvage_table *t, struct salvage_row *row)
{
	struct salvage_row **bucket = bucket_of(t, row->key, row->key_bytes);

	row->chain = *bucket;
	*bucket = row;
}

static void grow(struct salvage_table *t)
{
	free(t->bucket);
	t->bucket_count = 2 * t->bucket_count + 1021;
	t->bucket = salvage_alloc(t->bucket_count * sizeof(struct salvage_row *));
	for (struct salvage_row *row = t->first; row; row = row->next)
		link_row(t, row);
}

void *salvage_table_find(const struct salvage_table *t, const void *key, uint32_t key_bytes)
{
	if (t->count == 0)
		return NULL;
	for (const struct salvage_row *row = *bucket_of(t, key, key_bytes); row; row = row->chain)
		if (row->key_bytes == key_bytes && memcmp(row->key, key, key_bytes) == 0)
			return row->item;
	return NULL;
}

void *salvage_table_get(struct salvage_table *t, const void *key, uint32_t key_bytes,
			size_t item_bytes)
{
	const size_t item_at = round_up(offsetof(struct salvage_row, key) + key_bytes, 8);
	void *item = salvage_table_find(t, key, key_bytes);
	struct salvage_row *row;

	if (item)
		return item;
	if (t->count++ == t->bucket_count)
		grow(t);
	row = salvage_alloc(item_at + item_bytes);
	row->item = (uint8_t *)row + item_at;
	row->key_bytes = key_bytes;
	memcpy(row->key, key, key_bytes);
	row->next = t->first;
	t->first = row;
	link_row(t, row);
	return row->item;
}

void salvage_table_free(struct salvage_table *t)
{
	for (struct salvage_row *row = t->first, *next; row; row = next) {
		next = row->next;
		free(row);
	}
	free(t->bucket);
	*t = (struct salvage_table) { 0 };
}
