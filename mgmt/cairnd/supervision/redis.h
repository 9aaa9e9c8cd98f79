/* SPDX-License-Identifier: Apache-2.0 */
/* Supervises the Redis gateway, which runs whenever [redis] configures a listener. */
#ifndef CAIRN_MGMT_CAIRND_SUPERVISION_REDIS_H
#define CAIRN_MGMT_CAIRND_SUPERVISION_REDIS_H

#include "mgmt/cairnd/supervision/supervise.h"
#include "mgmt/common/redis_report.h"

#define REDIS_STALLED_NS 2000000000ull	/* a gateway that is silent for this long is unhealthy */
#define REDIS_HUNG_NS	 10000000000ull /* a gateway that is silent for this long is restarted */
/* Replaces REDIS_HUNG_NS for a gateway that is starting or using CPU time. */
#define REDIS_BUSY_NS 120000000000ull

struct redis_loop {
	struct redis_report report;
	uint32_t seq; /* slot version of `report`, or 0 before the first one */
	uint64_t silent_ns;
};

struct redis {
	struct supervisor supervisor;
	struct problem trouble; /* why a listener is not serving, or PROBLEM_NONE */
	uint64_t polled_ns;
	uint64_t (*read_cpu_ns)(int pid); /* returns a process's CPU time; tests replace it */
	int pid;			  /* the process that the remaining fields describe, or 0 */
	struct redis_report_region *region; /* NULL until that process has created it */
	size_t region_bytes;
	struct redis_loop loop[REDIS_REPORT_LOOPS_MAX];
	bool has_report; /* every event loop has reported */
	struct redis_report total;
	uint64_t silent_ns; /* the longest current silence of any event loop */
	uint64_t cpu_ns;    /* its CPU time when idle_ns was last reset */
	uint64_t idle_ns; /* the latest part of the silence, in which it used next to no CPU time */
	uint64_t isolated_ns; /* how long the gateway has been cut off while its node serves */
	uint64_t starting_ns; /* how long node_starts has been true */
	bool node_serves;     /* set by the caller */
	bool node_starts;     /* set by the caller while the dataplane is in DATAPLANE_STARTING */
};

/* Initialise, adopting a gateway that is already running. */
void redis_init(struct redis *r, const struct config *config, uint64_t now_ns);

/* Call after loading the configuration. A running gateway is signalled to check it for changes. */
void redis_reconfigure(struct redis *r, bool wanted, uint64_t now_ns);

/* Return true if the gateway responds, has opened all its listeners and reaches the cluster. */
bool redis_is_healthy(const struct redis *r);

/* Read the gateway's reports, and kill it if it hangs. Call in every event loop iteration. */
void redis_poll(struct redis *r, uint64_t now_ns);

#endif
