/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/alarm.h"

void alarm_init(struct alarm *t, void (*run)(struct alarm *t))
{
	list_init(&t->link);
	t->run = run;
}

void alarm_set(struct alarms *all, struct alarm *t, uint64_t in_ns)
{
	struct list *next = &all->waiting;

	alarm_stop(t);
	t->due_ns = all->now_ns + max_u64(in_ns, ALARM_SOONEST_NS);
	while (next->prev != &all->waiting &&
	       CONTAINER(next->prev, struct alarm, link)->due_ns > t->due_ns)
		next = next->prev;
	list_add(next, &t->link);
}

uint64_t alarm_next_ns(const struct alarms *all)
{
	if (list_is_empty(&all->waiting))
		return UINT64_MAX;
	return CONTAINER(all->waiting.next, struct alarm, link)->due_ns;
}

void alarm_run(struct alarms *all)
{
	while (alarm_next_ns(all) <= all->now_ns) {
		struct alarm *t = CONTAINER(list_take(&all->waiting), struct alarm, link);

		t->run(t);
	}
}
