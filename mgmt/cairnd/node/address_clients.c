/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/address_clients.h"

#include <stdlib.h>

void address_clients_free(struct address_clients *c)
{
	free(c->connection);
	*c = (struct address_clients) { 0 };
}

static bool reserve(struct address_clients *c, uint32_t count)
{
	if (count > ADDRESS_CLIENTS_MAX)
		return false;
	if (c->connection && count <= c->capacity)
		return true;
	uint32_t capacity = 2 * count + 1;
	uint64_t *larger = reallocarray(c->connection, capacity, sizeof(*larger));

	if (!larger)
		return false;
	c->connection = larger;
	c->capacity = capacity;
	return true;
}

void address_clients_add(struct address_clients *c, uint64_t connection)
{
	if (reserve(c, c->count + 1))
		c->connection[c->count++] = connection;
}

static int compare(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

void address_clients_sort(struct address_clients *c)
{
	if (c->count > 0)
		qsort(c->connection, c->count, sizeof(*c->connection), compare);
}

struct address_page address_clients_next_page(struct address_clients *c, uint32_t ip)
{
	struct address_page page = { .ip = ip, .last = UINT64_MAX };

	if (c->next > 0)
		page.first = c->connection[c->next];
	while (c->next < c->count && page.count < ADDRESS_PAGE_MAX)
		page.connection[page.count++] = c->connection[c->next++];
	if (c->next < c->count)
		page.last = c->connection[c->next] - 1;
	else
		c->next = 0;
	return page;
}

static bool is_valid(const struct address_page *page)
{
	uint64_t previous = page->first;

	if (page->count > ADDRESS_PAGE_MAX)
		return false;
	for (uint32_t i = 0; i < page->count; previous = page->connection[i++])
		if (page->connection[i] < previous)
			return false;
	return previous <= page->last;
}

void address_clients_apply(struct address_clients *c, const struct address_page *page)
{
	uint32_t start = 0, end;

	while (start < c->count && c->connection[start] < page->first)
		start++;
	for (end = start; end < c->count && c->connection[end] <= page->last;)
		end++;
	uint32_t after = c->count - end;

	if (!is_valid(page) || !reserve(c, start + page->count + after))
		return;
	memmove(c->connection + start + page->count, c->connection + end, after * sizeof(uint64_t));
	memcpy(c->connection + start, page->connection, page->count * sizeof(uint64_t));
	c->count = start + page->count + after;
	c->next = 0;
}
