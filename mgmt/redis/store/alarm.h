/* SPDX-License-Identifier: Apache-2.0 */
/* alarm.h: the cached current time, and one-shot timers. */
#ifndef CAIRN_MGMT_REDIS_STORE_ALARM_H
#define CAIRN_MGMT_REDIS_STORE_ALARM_H

#include "mgmt/redis/resp/list.h"

#define ALARM_SOONEST_NS 1u /* an alarm never runs in the loop iteration that sets it */

struct alarm {
	struct list link;
	uint64_t due_ns;
	void (*run)(struct alarm *t);
};

struct alarms {
	uint64_t now_ns; /* CLOCK_MONOTONIC */
	int64_t unix_us;
	struct list waiting; /* sorted by due time */
};

void alarm_init(struct alarm *t, void (*run)(struct alarm *t));

/* Both may be called whether or not the alarm is pending. */
void alarm_set(struct alarms *all, struct alarm *t, uint64_t in_ns);

static inline void alarm_stop(struct alarm *t)
{
	list_remove(&t->link);
}

/* alarm_run() fires all due alarms. alarm_next_ns() returns UINT64_MAX if none is pending. */
void alarm_run(struct alarms *all);
uint64_t alarm_next_ns(const struct alarms *all);

#endif
