/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The only place where a polling thread sleeps. It wakes for a frame, a disk completion, a socket,
 * another thread or its next timer:
 *
 *     while (!stop) {
 *             uint64_t now_ns = idle_clock_ns();
 *
 *             if (poll(now_ns) > 0)
 *                     sleeper_work(&sleeper);
 *             else
 *                     sleeper_rest(&sleeper, now_ns, deadline_ns());
 *     }
 *
 * The first sleeper_rest only arms the wakeup sources. The following poll finds any event that
 * arrived before they were armed. If that poll is idle too, the next call sleeps. After a sleep the
 * sources stay armed until two consecutive polls have found work.
 *
 * The spin and adaptive policies behave as described in idle.h. Adaptive is also the fallback for a
 * port that cannot wake the thread. One thread owns a sleeper, but any thread may ring it at any
 * time, so it must live as long as the process.
 */
#ifndef CAIRN_DATAPLANE_PORT_SLEEPER_H
#define CAIRN_DATAPLANE_PORT_SLEEPER_H

#include <poll.h>
#include <stdatomic.h>

#include "dataplane/port/idle.h"
#include "dataplane/port/netdev_dpdk.h"
#include "dataplane/port/shm_queue.h"
#include "replication/core/time_units.h"

#define SLEEPER_SOURCES_MAX (NETDEV_PORTS_MAX + NODES_MAX + 5u)
#define SLEEPER_MAX_NS	    NSEC_PER_SEC /* longest sleep, regardless of the deadline */

/* The reason for a wakeup. If several apply, the first in this list is reported. */
enum sleeper_end {
	SLEEPER_AWAKE, /* did not sleep */
	SLEEPER_SOCKET,
	SLEEPER_BELL,
	SLEEPER_DISK,
	SLEEPER_PORT,
	SLEEPER_DEADLINE,
	SLEEPER_ENDS,
};

struct sleeper_source {
	enum sleeper_end kind;
	struct netdev *port; /* SLEEPER_PORT has either this or `shm` */
	struct shm_queue *shm;
};

struct sleeper {
	/* Shared. `asleep` is set shortly before sleeping and is cleared by sleeper_ring. */
	_Alignas(THREAD_LINE_BYTES) atomic_bool asleep;
	int bell;

	/* Private to the owner, and written in every poll iteration. */
	_Alignas(THREAD_LINE_BYTES) struct idle idle;
	bool armed;		/* all wakeup sources are armed */
	enum sleeper_end woken; /* last wakeup; SLEEPER_AWAKE once it has been handled */
	uint32_t due_rounds;	/* consecutive idle polls with an expired deadline */
	uint32_t source_count;
	struct sleeper_source source[SLEEPER_SOURCES_MAX];
	struct pollfd fd[SLEEPER_SOURCES_MAX];
	/* Statistics, for the owner to read. */
	uint64_t ends[SLEEPER_ENDS];
	uint64_t vain;	  /* wakeups that found no work */
	uint64_t late_ns; /* total time slept beyond deadlines */
};

/*
 * Call sleeper_init in the owning thread. The memory must have been zero from the start, because
 * other threads may ring earlier. Then add the wakeup sources:
 * - Ports and shared-memory clients.
 * - A disk's eventfd (blockdev_file_event), which is drained before each sleep. If the disk has
 *   none, the policy falls back to adaptive.
 * - Any descriptor that stays readable until it is read. Negative ones are ignored.
 */
void sleeper_init(struct sleeper *s, enum idle_policy policy);
void sleeper_add_port(struct sleeper *s, struct netdev *port);
void sleeper_add_shm(struct sleeper *s, struct shm_queue *shm);
void sleeper_add_disk(struct sleeper *s, int event);
void sleeper_add_socket(struct sleeper *s, int fd);

/* Call after a poll that found no work. deadline_ns is as for idle_wait. */
enum sleeper_end sleeper_rest(struct sleeper *s, uint64_t now_ns, uint64_t deadline_ns);

/*
 * Wakes the owner. Publish the work first, then ring. Safe in any thread or signal handler, and
 * makes no system call while the owner is awake.
 */
void sleeper_ring(struct sleeper *s);

/* Disarms all wakeup sources. */
void sleeper_wake(struct sleeper *s);

/* Call sleeper_work after a poll that found work. sleeper_woken is its slow path. */
void sleeper_woken(struct sleeper *s);

static inline void sleeper_work(struct sleeper *s)
{
	if (s->armed)
		sleeper_woken(s);
	s->due_rounds = 0;
	idle_reset(&s->idle);
}

#endif
