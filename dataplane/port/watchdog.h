/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Detects a transmit queue that its NIC no longer serves, as after a reset that the driver does not
 * report. This module performs no I/O.
 *
 * Drivers have no common way to report completed transmissions, but every driver rejects frames
 * once its ring is full. A queue is therefore stalled if it rejects every frame for several seconds
 * while the link is up. Silence alone is never a fault, because an idle or partitioned node also
 * receives nothing. It only starts a test that sends more probes than the ring can hold.
 */
#ifndef CAIRN_DATAPLANE_PORT_WATCHDOG_H
#define CAIRN_DATAPLANE_PORT_WATCHDOG_H

#include "replication/core/base.h"
#include "replication/core/time_units.h"

#define WATCHDOG_SILENCE_NS NSEC_PER_SEC	/* without a received frame, until the first test */
#define WATCHDOG_RETEST_NS  (10 * NSEC_PER_SEC) /* between tests while the silence lasts */
#define WATCHDOG_STALL_NS   (2 * NSEC_PER_SEC)	/* of rejections, if the port is silent too */
/* The same for a port that still receives, which may merely be paused by flow control. */
#define WATCHDOG_PAUSE_NS (20 * NSEC_PER_SEC)

/* One test overfills a ring of the default size. A larger ring fills during the following tests. */
#define WATCHDOG_TEST_PROBES  1152u
#define WATCHDOG_BURST_PROBES 64u

/* Running totals of frames, and the state of the link. */
struct watchdog_sample {
	uint64_t received;	     /* by the whole port */
	uint64_t accepted, rejected; /* by this transmit queue */
	bool link_up;
};

/* Starts zeroed. The thread that polls the queue owns it. */
struct watchdog {
	struct watchdog_sample last;
	uint64_t tick_ns;
	uint64_t silent_ns, rejecting_ns; /* durations */
	uint32_t tests;			  /* started during this silence */
	uint32_t probes_left;
};

/*
 * Call at least every 100 ms. A longer gap counts as 100 ms, so a descheduled thread or a paused
 * machine causes no alarm. Returns the number of probes to send now, up to WATCHDOG_BURST_PROBES.
 */
uint32_t watchdog_tick(struct watchdog *w, const struct watchdog_sample *sample, uint64_t now_ns);

/* True until the queue accepts a frame again or the link goes down. */
bool watchdog_stalled(const struct watchdog *w);

#endif
