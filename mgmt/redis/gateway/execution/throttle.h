/* SPDX-License-Identifier: Apache-2.0 */
/*
 * throttle.h: keeps slow scripts from monopolizing the event loop. Once scripts have used their
 * share of an iteration, further ones get only a brief trial. Those that need more wait for a
 * pause, in which the gateway serves other commands and reports to cairnd. The oldest waiting
 * script runs after each pause.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_THROTTLE_H
#define CAIRN_MGMT_REDIS_GATEWAY_THROTTLE_H

#include "mgmt/redis/store/alarm.h"
#include "replication/core/time_units.h"

#define THROTTLE_TRIAL_NS (10 * NSEC_PER_MSEC)

enum throttle_verdict { THROTTLE_RUN, THROTTLE_TRIAL, THROTTLE_WAIT };

/* Set `resume` and zero the rest for each new script. */
struct throttle_waiter {
	void (*resume)(struct throttle_waiter *w);
	uint64_t ticket; /* 0 until it first waits */
	bool is_favored; /* the owner clears this when its task ends */
	bool is_slow;
	struct list link;
};

struct throttle {
	uint64_t spent_ns;  /* on full runs, until a pause ends or is found unnecessary */
	uint64_t trials_ns; /* on trials in this iteration */
	uint64_t last_ticket;
	struct list waiting;
	struct alarm pause;
};

void throttle_init(struct throttle *t);

/* Call these before and after each run. ns is its CPU time. */
enum throttle_verdict throttle_check(const struct throttle *t, const struct throttle_waiter *w);
void throttle_charge(struct throttle *t, struct throttle_waiter *w, uint64_t ns);

/* Call this after THROTTLE_WAIT or a failed trial, once all keys are released. */
void throttle_wait(struct throttle *t, struct alarms *alarms, struct throttle_waiter *w);

/* Call this at the end of each iteration. */
void throttle_run(struct throttle *t, struct alarms *alarms);

#endif
