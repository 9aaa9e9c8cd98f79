/* SPDX-License-Identifier: Apache-2.0 */
/* list.h: an intrusive, circular, doubly linked list. */
#ifndef CAIRN_MGMT_REDIS_RESP_LIST_H
#define CAIRN_MGMT_REDIS_RESP_LIST_H

#include "mgmt/redis/resp/table.h"

struct list {
	struct list *next, *prev;
};

/* The loop body must not remove `link`. */
#define LIST_FOREACH(link, all) \
	for (struct list *link = (all)->next; link != (all); link = link->next)

/* Initialize an empty list or an unlinked element. */
static inline void list_init(struct list *l)
{
	l->next = l->prev = l;
}

static inline bool list_is_empty(const struct list *l)
{
	return l->next == l;
}

/* Does nothing if the element is not in a list. */
static inline void list_remove(struct list *link)
{
	link->prev->next = link->next;
	link->next->prev = link->prev;
	list_init(link);
}

/* Move an element from its current list, if any, to the end of l. */
static inline void list_add(struct list *l, struct list *link)
{
	list_remove(link);
	link->prev = l->prev;
	link->next = l;
	l->prev->next = link;
	l->prev = link;
}

/* Remove and return the first element, or NULL if the list is empty. */
static inline struct list *list_take(struct list *l)
{
	struct list *first = l->next;

	if (first == l)
		return NULL;
	list_remove(first);
	return first;
}

/* Move all elements of `from` to the end of l. */
static inline void list_join(struct list *l, struct list *from)
{
	while (!list_is_empty(from))
		list_add(l, from->next);
}

#endif
