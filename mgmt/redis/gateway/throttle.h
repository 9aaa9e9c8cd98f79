/* SPDX-License-Identifier: Apache-2.0 */
/*
 * throttle.h: keeps slow scripts from monopolizing the event loop. Once scripts have used their
 * share of an iteration, further ones wait for a short pause, in which the gateway serves other
 * commands and reports to cairnd. The oldest waiting script runs after each pause, so none starves.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_THROTTLE_H
#define CAIRN_MGMT_REDIS_GATEWAY_THROTTLE_H

#include "mgmt/redis/store/alarm.h"

/* Set `resume` and zero the rest for each new script. */
struct throttle_waiter {
	void (*resume)(struct throttle_waiter *w);
	uint64_t ticket; /* 0 until it first waits */
	bool is_favored;
	struct list link;
};

struct throttle {
	uint64_t spent_ns; /* the caller adds the CPU time of each script */
	uint64_t last_ticket;
	struct list waiting;
	struct alarm pause;
};

void throttle_init(struct throttle *t);

/* If throttle_admits() returns false, release all keys and call throttle_wait(). */
bool throttle_admits(const struct throttle *t, const struct throttle_waiter *w);
void throttle_wait(struct throttle *t, struct alarms *alarms, struct throttle_waiter *w);

/* Call this at the end of each iteration. */
void throttle_run(struct throttle *t, struct alarms *alarms);

#endif
