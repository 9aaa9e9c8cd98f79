/* SPDX-License-Identifier: Apache-2.0 */
/*
 * capture.h: cairnd's end of the tap (dataplane/watch/tap.h). It is on while somebody watches: for
 * `top` as long as that keeps asking, for a trace as long as was said. Nothing is kept when neither
 * does.
 */
#ifndef CAIRN_MGMT_CAIRND_CAPTURE_H
#define CAIRN_MGMT_CAIRND_CAPTURE_H

#include "mgmt/cairnd/core_wait.h"
#include "mgmt/common/config.h"
#include "mgmt/watch/busiest.h"
#include "mgmt/watch/spans.h"

#define CAPTURE_TOP_NS	     5000000000ull /* after the last question */
#define CAPTURE_TRACE_MS_MAX 3700000u

/* Frames of clients, of all processes that there were: those that came, and that were looked at. */
struct capture_frames {
	uint64_t came, seen;
};

/* Zeros at first, but for config. */
struct capture {
	const struct config *config;
	struct tap_region *tap; /* of the dataplane that runs; NULL: it has none (yet) */
	size_t tap_bytes;
	enum tap_want want; /* as it was told */
	struct capture_worker {
		int wait_fd;	       /* while it is told TAP_ALL */
		uint64_t waited_us[2]; /* for a processor: at the last look, and at that before */
		uint64_t came;
		bool in_gap; /* it leaves out everything, and that was seen to */
	} worker[WORKERS_MAX];
	struct capture_frames frames;
	uint64_t seen_ns; /* all that came before then was looked at */
	uint64_t due_ns;  /* of the next round; 0: none is needed */
	struct {
		struct busiest *busiest; /* NULL: nobody asks */
		uint64_t since_ns, until_ns;
		struct capture_frames frames; /* at since_ns */
		json_t *told;
	} top;
	struct {
		struct spans *spans; /* NULL: none runs */
		uint64_t number, until_ns;
		bool broken;		      /* a dataplane has ended meanwhile */
		struct capture_frames frames; /* at its begin */
	} trace;
};

/* capture_round: in each round of the daemon, and at c->due_ns. pid: of the dataplane; 0: none. */
void capture_round(struct capture *c, int pid, uint64_t now_ns);

/* capture_top: a new answer (ctl_proto.h); or NULL and *p. */
json_t *capture_top(struct capture *c, uint64_t now_ns, struct problem *p);

/*
 * capture_trace: begins one, in place of any other. It is forgotten at until_ns. 0, or -EINVAL and
 * *p. capture_trace_end: a new answer, if that is the number of the one that runs; or NULL and *p.
 */
int capture_trace(struct capture *c, const struct spans_filter *filter, uint64_t now_ns,
		  uint64_t until_ns, struct problem *p);
json_t *capture_trace_end(struct capture *c, uint64_t number, uint64_t now_ns, uint64_t unix_ns,
			  struct problem *p);

/* capture_leave: when cairnd stops; the dataplane may live on. */
void capture_leave(struct capture *c);

#endif
