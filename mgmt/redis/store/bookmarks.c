/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/bookmarks.h"

#include <stdlib.h>

void bookmarks_free(struct bookmarks *all)
{
	free(all->slots);
	pthread_mutex_destroy(&all->lock);
}

static bool contains(const struct bookmarks *all, uint64_t id)
{
	return id != 0 && all->slots && all->slots[id % BOOKMARKS_MAX].id == id;
}

uint64_t bookmarks_save(struct bookmarks *all, const struct bookmark *b, uint64_t previous)
{
	pthread_mutex_lock(&all->lock);
	uint64_t slot = (contains(all, previous) ? previous : all->next++) % BOOKMARKS_MAX;
	uint64_t id = b->id - b->id % BOOKMARKS_MAX + slot;

	if (!all->slots)
		all->slots = calloc(BOOKMARKS_MAX, sizeof(*all->slots));
	if (all->slots) {
		all->slots[slot] = *b;
		all->slots[slot].id = id;
	}
	pthread_mutex_unlock(&all->lock);
	return id;
}

bool bookmarks_find(struct bookmarks *all, uint64_t id, struct bookmark *ret)
{
	pthread_mutex_lock(&all->lock);
	bool found = contains(all, id);

	if (found)
		*ret = all->slots[id % BOOKMARKS_MAX];
	pthread_mutex_unlock(&all->lock);
	return found;
}
