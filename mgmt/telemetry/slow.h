/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Diagnoses slow nodes for the status page, `top`, `latency` and the alerts. A CPU-starved node
 * also appears to have a slow disk and slow links, so starvation is checked first and CPU waits are
 * subtracted from the other times.
 *
 * The result is only informational. The view service decides separately which nodes to exclude
 * (replication/membership/watch.c).
 */
#ifndef CAIRN_MGMT_TELEMETRY_SLOW_H
#define CAIRN_MGMT_TELEMETRY_SLOW_H

#include "replication/core/types.h"

/* A latency is slow above SLOW_FACTOR times the best of the other nodes, or SLOW_ALWAYS_US. */
#define SLOW_FACTOR	     5u
#define SLOW_FLOOR_US	     2000u /* lower latencies are never slow */
#define SLOW_ALWAYS_US	     20000u
#define SLOW_CONFIRM_SAMPLES 2u /* consecutive samples before a finding is reported */
#define SLOW_HOLD_SAMPLES    5u /* samples for which it is still reported afterwards */
#define SLOW_NO_PEER	     0xffu

enum slow_cause { SLOW_NONE, SLOW_DISK, SLOW_LINK, SLOW_PROCESSOR, SLOW_CAUSES };

/* Current measurements of a node. A time of 0 is unknown. */
struct slow_measure {
	bool reachable; /* responding to this node */
	bool member;	/* its disk is under load, so it can serve as a baseline */
	bool excluded;	/* excluded as slow, so it is mostly idle and has few samples */
	bool late;	/* its polling threads are stalled much of the time */
	uint32_t disk_us, wait_us, wait_permille;
	uint32_t rtt_us[NODES_MAX];
};

struct slow_finding {
	enum slow_cause cause;
	uint8_t other; /* for SLOW_LINK, the peer, or SLOW_NO_PEER for all links */
	uint32_t us;   /* write, round-trip or CPU wait time; 0 if unknown */
};

/* Zero-initialise before use. */
struct slow {
	struct slow_finding node[NODES_MAX];
	struct {
		enum slow_cause seen;
		uint32_t streak, holds;
	} since[NODES_MAX];
};

/* Call once per second. */
void slow_update(struct slow *s, const struct slow_measure m[NODES_MAX]);

/* slow_cause_name: "none", "disk", "link", "processor". */
const char *slow_cause_name(enum slow_cause cause);

/* Describe a finding, given the names of its node and of the peer. Returns `out`. */
const char *slow_text(const struct slow_finding *f, const char *name, const char *other,
		      char out[128]);

#endif
