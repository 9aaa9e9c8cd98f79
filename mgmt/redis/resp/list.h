/* SPDX-License-Identifier: Apache-2.0 */
/* list.h: things in a row. Each has its link in itself; the list is one more link, in a ring. */
#ifndef CAIRN_MGMT_REDIS_RESP_LIST_H
#define CAIRN_MGMT_REDIS_RESP_LIST_H

#include "mgmt/redis/resp/table.h"

struct list {
	struct list *next, *before;
};

/* The body must not take `link` out. */
#define LIST_FOREACH(link, all) \
	for (struct list *link = (all)->next; link != (all); link = link->next)

/* list_init: an empty list, or a link that is in none. */
static inline void list_init(struct list *l)
{
	l->next = l->before = l;
}

static inline bool list_is_empty(const struct list *l)
{
	return l->next == l;
}

/* list_remove: also of a link that is in none. */
static inline void list_remove(struct list *link)
{
	link->before->next = link->next;
	link->next->before = link->before;
	list_init(link);
}

/* list_add: at the end; the link leaves the list that it was in. */
static inline void list_add(struct list *l, struct list *link)
{
	list_remove(link);
	link->before = l->before;
	link->next = l;
	l->before->next = link;
	l->before = link;
}

/* list_take: the first link; NULL: it is empty. */
static inline struct list *list_take(struct list *l)
{
	struct list *first = l->next;

	if (first == l)
		return NULL;
	list_remove(first);
	return first;
}

/* list_join: all of `from` goes to the end of l. */
static inline void list_join(struct list *l, struct list *from)
{
	while (!list_is_empty(from))
		list_add(l, from->next);
}

#endif
