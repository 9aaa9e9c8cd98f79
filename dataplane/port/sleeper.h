/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sleeper.h: the one place where a polling thread sleeps, until a frame, a disk, a socket or
 * another thread has something for it, or its own next deadline comes:
 *
 *	while (!stop) {
 *		uint64_t now_ns = idle_clock_ns();
 *
 *		if (poll(now_ns) > 0)
 *			sleeper_work(&sleeper);
 *		else
 *			sleeper_rest(&sleeper, now_ns, deadline_ns());
 *	}
 *
 * The first sleeper_rest only tells everybody that it must be woken from now on. One more round
 * then finds what came before they knew. Only if that did nothing either, the next one sleeps.
 * After a sleep they go on to wake it, until two rounds in a row had something to do.
 *
 * With the policies spin and adaptive (idle.h) it sleeps as these say, and with adaptive also over
 * a port that cannot wake. One thread owns a sleeper; any thread may ring. It must last as long as
 * the process: somebody may be about to ring.
 */
#ifndef CAIRN_DATAPLANE_PORT_SLEEPER_H
#define CAIRN_DATAPLANE_PORT_SLEEPER_H

#include <poll.h>
#include <stdatomic.h>

#include "dataplane/port/idle.h"
#include "dataplane/port/netdev_dpdk.h"

#define SLEEPER_SOURCES_MAX (NETDEV_PORTS_MAX + NODES_MAX + 5u)
#define SLEEPER_MAX_NS	    1000000000u /* it looks around so often, whatever the deadline */

/* What ended a sleep. Of several that came together the first in this list. */
enum sleeper_end {
	SLEEPER_AWAKE, /* there was none */
	SLEEPER_SOCKET,
	SLEEPER_BELL,
	SLEEPER_DISK,
	SLEEPER_PORT,
	SLEEPER_DEADLINE,
	SLEEPER_ENDS,
};

struct sleeper_source {
	enum sleeper_end kind;
	struct netdev *port; /* SLEEPER_PORT */
};

struct sleeper {
	/* For whoever rings. asleep: or about to be; who rings takes it down. */
	_Alignas(THREAD_LINE_BYTES) atomic_bool asleep;
	int bell;

	/* The owner's alone, and written in each round. */
	_Alignas(THREAD_LINE_BYTES) struct idle idle;
	bool armed;		/* all sources know that they must wake us */
	enum sleeper_end woken; /* the last sleep; SLEEPER_AWAKE: it was of use */
	uint32_t due_rounds;	/* in a row that were due and did nothing */
	uint32_t source_count;
	struct sleeper_source source[SLEEPER_SOURCES_MAX];
	struct pollfd fd[SLEEPER_SOURCES_MAX];
	/* The owner's to read. */
	uint64_t ends[SLEEPER_ENDS];
	uint64_t vain;	  /* of them, those after which there was nothing to do */
	uint64_t late_ns; /* from deadlines to the ends of their sleeps, summed up */
};

/*
 * sleeper_init: in the thread that will sleep. The memory was all zeros from its beginning, since
 * others may ring before. Then what can wake it: ports; the event of a disk (blockdev_file_event),
 * which is emptied before each sleep; anything else that becomes readable and stays so until it was
 * read (negative: it is left out). Without an event of its disk it does not wait, but is adaptive.
 */
void sleeper_init(struct sleeper *s, enum idle_policy policy);
void sleeper_add_port(struct sleeper *s, struct netdev *port);
void sleeper_add_disk(struct sleeper *s, int event);
void sleeper_add_socket(struct sleeper *s, int fd);

/* sleeper_rest: after a round that did nothing. deadline_ns: as for idle_wait. */
enum sleeper_end sleeper_rest(struct sleeper *s, uint64_t now_ns, uint64_t deadline_ns);

/*
 * sleeper_ring: there is news that this thread finds when it goes round: first write the news, then
 * ring. From any thread, or a signal handler. No system call while it is awake.
 */
void sleeper_ring(struct sleeper *s);

/* sleeper_wake: nobody need wake it any more. */
void sleeper_wake(struct sleeper *s);

/* sleeper_work: after a round that did something. sleeper_woken: its rare part. */
void sleeper_woken(struct sleeper *s);

static inline void sleeper_work(struct sleeper *s)
{
	if (s->armed)
		sleeper_woken(s);
	s->due_rounds = 0;
	idle_reset(&s->idle);
}

#endif
