/* SPDX-License-Identifier: Apache-2.0 */
/* poller.h: the thread around a worker: reads the clock, polls, idles. */
#ifndef CAIRN_DATAPLANE_POLLER_H
#define CAIRN_DATAPLANE_POLLER_H

#include <stdatomic.h>

#include "dataplane/port/sleeper.h"

struct worker;

/* All zeros but for what is given. */
struct poller {
	struct worker *worker;
	const atomic_bool
		*stop; /* any thread (or a signal handler) sets it, then rings `sleeper` */
	enum idle_policy policy;
	int core;		/* CPU to pin to; negative: wherever the scheduler likes */
	bool is_preemptible;	/* io_core_allow_preemption has succeeded, so it need not yield */
	struct netdev *port;	/* the worker's */
	struct shm_queue *shm;	/* its shared-memory clients, or NULL */
	int disk_event;		/* blockdev_file_event of its disk, or -1 */
	struct poller *next;	/* of the same node, in a circle; NULL: there is no other */
	_Alignas(THREAD_LINE_BYTES) atomic_bool writing; /* its log has a write in flight */
	struct sleeper sleeper; /* the poller's own; read it after the run */
};

/*
 * poller_run: polls the worker in the calling thread until *stop. 0, or -EINVAL when the core does
 * not exist or is not allowed to this process (nothing was polled).
 */
int poller_run(struct poller *poller);

#endif
