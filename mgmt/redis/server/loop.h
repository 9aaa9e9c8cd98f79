/* SPDX-License-Identifier: Apache-2.0 */
/*
 * loop.h: the event loops, one per thread. Each has its own gateway, sockets and libcairn handles.
 * The main thread runs the first loop and adds its listeners and signals to it.
 *
 * A loop holds a shared lock except while it waits for events. group_lock() exchanges that for the
 * exclusive lock. A single loop takes no locks.
 */
#ifndef CAIRN_MGMT_REDIS_SERVER_LOOP_H
#define CAIRN_MGMT_REDIS_SERVER_LOOP_H

#include <pthread.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/redis/server/client.h"
#include "mgmt/redis/server/cluster.h"
#include "mgmt/redis/server/report.h"

/* epoll tags below this belong to the caller of loop_iterate(). A stream's tag is its address. */
#define LOOP_CALLER_TAGS 32u

struct loop {
	_Alignas(THREAD_LINE_BYTES) struct gateway gateway;
	struct backend backend;
	struct remote_space remote_space;
	struct clients clients;
	struct reporter reporter;
	struct loops *all;
	int poll, wakeup;
};

struct loops {
	struct group group;
	const struct config *config;
	_Alignas(THREAD_LINE_BYTES) pthread_rwlock_t lock;
	struct loop loop[BACKEND_THREADS_MAX];
};

/* Create the configured number of loops in zeroed memory. Returns 0, or -EINVAL with *p set. */
int loop_open_all(struct loops *all, const struct config *config, const struct settings *settings,
		  struct problem *p);

/*
 * Start the reporters and the other threads, which inherit the caller's signal mask and sandbox and
 * run until the process exits. Returns 0, or -EINVAL with *p set.
 */
int loop_start_all(struct loops *all, struct redis_report_region *reports, struct problem *p);

void loop_watch(const struct loop *l, int fd, uint32_t events, uint64_t tag);

/* Wait at most limit_ns, then serve all events. Returns a bitmap of the caller's ready tags. */
uint32_t loop_iterate(struct loop *l, uint64_t limit_ns);

#endif
