/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/poller.h"

#include <errno.h>
#include <sched.h>

#include "dataplane/port/disk_yield.h"
#include "dataplane/port/linger.h"
#include "dataplane/worker.h"

static int pin_to(int core)
{
	cpu_set_t set;

	if (core >= CPU_SETSIZE)
		return -EINVAL;
	CPU_ZERO(&set);
	CPU_SET(core, &set);
	return sched_setaffinity(0, sizeof(set), &set) == 0 ? 0 : -EINVAL;
}

static void wake_others(struct poller *p)
{
	for (struct poller *other = p->next; other && other != p; other = other->next)
		sleeper_ring(&other->sleeper);
}

static void rest(struct poller *p, uint64_t now_ns)
{
	const struct sleeper *s = &p->sleeper;
	uint64_t deadline_ns = p->policy == IDLE_SPIN ? now_ns : worker_deadline_ns(p->worker);

	if (sleeper_rest(&p->sleeper, now_ns, deadline_ns) == SLEEPER_AWAKE)
		return;
	worker_count_ends(p->worker, &(struct worker_ends) { .port = s->ends[SLEEPER_PORT],
							     .disk = s->ends[SLEEPER_DISK],
							     .bell = s->ends[SLEEPER_BELL],
							     .deadline = s->ends[SLEEPER_DEADLINE],
							     .vain = s->vain });
}

/* Disarms the wakeups first, so that peers and clients need no system call meanwhile. */
static void yield(struct poller *p, struct linger *linger, uint64_t now_ns)
{
	if (p->sleeper.armed)
		sleeper_wake(&p->sleeper);
	sched_yield();
	linger_yielded(linger, now_ns, idle_clock_ns());
}

/* Any worker's write may complete on this core, because a disk can have a single interrupt. */
static bool node_is_writing(const struct poller *p)
{
	const struct poller *at = p;

	do {
		if (atomic_load_explicit(&at->writing, memory_order_relaxed))
			return true;
		at = at->next;
	} while (at && at != p);
	return false;
}

static void yield_to_disk(struct poller *p, struct disk_yield *y, uint64_t now_ns)
{
	bool writing = worker_is_writing(p->worker);

	if (writing != atomic_load_explicit(&p->writing, memory_order_relaxed))
		atomic_store_explicit(&p->writing, writing, memory_order_relaxed);
	if (!disk_yield_due(y, now_ns) || !disk_yield_wanted(y, now_ns, node_is_writing(p)))
		return;
	now_ns = idle_clock_ns();
	sched_yield();
	disk_yield_done(y, now_ns, idle_clock_ns());
}

int poller_run(struct poller *p)
{
	bool yields = (p->policy == IDLE_SPIN || p->core >= 0) && !p->is_preemptible;
	struct disk_yield disk_yield = { 0 };
	struct linger linger = { 0 };

	if (p->core >= 0) {
		int r = pin_to(p->core);

		if (r < 0)
			return r;
	}
	sleeper_init(&p->sleeper, p->policy);
	sleeper_add_port(&p->sleeper, p->port);
	if (p->shm) {
		netdev_dpdk_add_shm(p->port, p->shm);
		sleeper_add_shm(&p->sleeper, p->shm);
	}
	sleeper_add_disk(&p->sleeper, p->disk_event);
	while (!atomic_load_explicit(p->stop, memory_order_relaxed)) {
		uint64_t now_ns = idle_clock_ns();
		uint32_t did = worker_poll(p->worker, now_ns);

		if (worker_has_news(p->worker))
			wake_others(p);
		if (yields)
			yield_to_disk(p, &disk_yield, now_ns);
		linger.worked |= did > 0;
		if (did > 0)
			sleeper_work(&p->sleeper);
		else if (p->policy == IDLE_WAIT && linger_wanted(&linger, now_ns) &&
			 !worker_is_gathering(p->worker))
			yield(p, &linger, now_ns);
		else
			rest(p, now_ns);
	}
	sleeper_wake(&p->sleeper);
	return 0;
}
