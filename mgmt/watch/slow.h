/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slow.h: which node is slow, and why: what the status page, `top`, `latency` and the alerts say. A
 * node that waits for a processor also seems to have a slow disk and slow links, so that is asked
 * first, and its waits are taken off the rest. Only for people: who is left out for being slow, the
 * view service decides (replication/membership/watch.c).
 */
#ifndef CAIRN_MGMT_WATCH_SLOW_H
#define CAIRN_MGMT_WATCH_SLOW_H

#include "replication/core/types.h"

/* Slow is what takes SLOW_FACTOR times as long as elsewhere, or SLOW_ANYWAY_US. */
#define SLOW_FACTOR    5u
#define SLOW_FLOOR_US  2000u /* nothing below it is */
#define SLOW_ANYWAY_US 20000u
#define SLOW_LOOKS     2u /* in a row, before it is said */
#define SLOW_HOLDS     5u /* and for so many more */
#define SLOW_NOBODY    0xffu

enum slow_cause { SLOW_NOT, SLOW_DISK, SLOW_LINK, SLOW_PROCESSOR, SLOW_CAUSES };

/* What is known of a node now. Times of 0 are not known. */
struct slow_measure {
	bool there;    /* it is heard */
	bool member;   /* its disk has work, so others can be compared with it */
	bool left_out; /* for being slow: it has little to do, and so little is measured */
	bool late;     /* its polling threads stand still for much of the time */
	uint32_t disk_us, wait_us, wait_permille;
	uint32_t rtt_us[NODES_MAX];
};

struct slow_finding {
	enum slow_cause cause;
	uint8_t other; /* SLOW_LINK: its other end; SLOW_NOBODY: all its links */
	uint32_t us;   /* of a write, a round trip, a wait; 0: not known */
};

/* Zeros at first. */
struct slow {
	struct slow_finding node[NODES_MAX];
	struct {
		enum slow_cause seen;
		uint32_t looks, holds;
	} since[NODES_MAX];
};

/* slow_look: once a second. */
void slow_look(struct slow *s, const struct slow_measure m[NODES_MAX]);

/* slow_cause_name: "none", "disk", "link", "processor". */
const char *slow_cause_name(enum slow_cause cause);

/* slow_text: a finding as a sentence, with the names of its node and of the other. Returns out. */
const char *slow_text(const struct slow_finding *f, const char *name, const char *other,
		      char out[128]);

#endif
