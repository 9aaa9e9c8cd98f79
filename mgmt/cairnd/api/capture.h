/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The consumer side of the dataplane's tap (dataplane/telemetry/tap.h). The tap is enabled only
 * while `top` keeps polling or a trace is running. No captured data is retained otherwise.
 */
#ifndef CAIRN_MGMT_CAIRND_API_CAPTURE_H
#define CAIRN_MGMT_CAIRND_API_CAPTURE_H

#include "mgmt/cairnd/monitoring/applications.h"
#include "mgmt/cairnd/monitoring/core_wait.h"
#include "mgmt/common/config.h"
#include "mgmt/telemetry/busiest.h"
#include "mgmt/telemetry/sampled.h"
#include "mgmt/telemetry/spans.h"

#define CAPTURE_TOP_NS	     5000000000ull /* keep counting this long after the last request */
#define CAPTURE_TRACE_MS_MAX 3700000u

/* Client frames received and captured, summed across dataplane restarts. */
struct capture_frames {
	uint64_t received, seen;
};

/* Zero-initialise, then set `config` and `applications`. */
struct capture {
	const struct config *config;
	struct applications *applications;
	struct tap_region *tap; /* NULL until the running dataplane's tap is mapped */
	size_t tap_bytes;
	enum tap_want want; /* level last requested from the workers */
	struct capture_worker {
		int wait_fd;	       /* schedstat file, valid during TAP_ALL */
		uint64_t waited_us[2]; /* total CPU wait at the last two polls, newest first */
		uint64_t received;
		bool in_gap; /* the ring is full and the gap has been handled */
	} worker[WORKERS_MAX];
	struct capture_frames frames;
	uint64_t seen_ns; /* all earlier records have been processed */
	uint64_t due_ns;  /* time of the next poll, or 0 if none is needed */
	struct {
		struct busiest *busiest; /* NULL unless top is active */
		struct sampled sampled;
		uint64_t since_ns, until_ns;
		struct capture_frames frames; /* at since_ns */
		json_t *response;
	} top;
	struct {
		struct spans *spans; /* NULL unless a trace is running */
		uint64_t number, until_ns;
		bool broken;		      /* the dataplane exited during the trace */
		struct capture_frames frames; /* at the start of the trace */
	} trace;
};

/* Call in every event loop iteration and at c->due_ns. `pid` is the dataplane's, or 0. */
void capture_poll(struct capture *c, int pid, uint64_t now_ns);

/* Return a new reference to the top response (ctl_proto.h), or NULL with *p set. */
json_t *capture_top(struct capture *c, uint64_t now_ns, struct problem *p);

/*
 * capture_trace starts a trace that replaces any other and is discarded at until_ns. It returns 0,
 * or -EINVAL with *p set. capture_trace_end stops the trace and returns a new response, or NULL
 * with *p set if `number` does not identify the running trace.
 */
int capture_trace(struct capture *c, const struct spans_filter *filter, uint64_t now_ns,
		  uint64_t until_ns, struct problem *p);
json_t *capture_trace_end(struct capture *c, uint64_t number, uint64_t now_ns, uint64_t unix_ns,
			  struct problem *p);

/* Disable and unmap the tap. The dataplane may outlive cairnd. */
void capture_close(struct capture *c);

#endif
