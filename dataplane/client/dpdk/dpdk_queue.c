/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Attaches handles to the port's queues. Unlike a node's worker, an application thread may stop
 * polling at any time, although its device queue carries ARP and other handles' frames. Any thread
 * may therefore poll a queue, under the queue's lock.
 */
#include "dataplane/client/dpdk/dpdk_priv.h"

#include <errno.h>
#include <sched.h>
#include <unistd.h>

#include <rte_lcore.h>
#include <rte_pause.h>

#define LOCK_SPINS 256u /* after this many, the holder has probably lost its CPU */

/* Each cache withholds buffers from the pool, so their number is limited. */
static void cache_acquire(struct cairn_dpdk *port)
{
	static _Thread_local bool tried;

	if (tried)
		return;
	tried = true;
	if (port->cache_count++ < DPDK_CACHES_PER_HANDLE * port->config.handles &&
	    netdev_dpdk_thread_start() == 0)
		(void)pthread_setspecific(port->cache_key, port);
	else
		port->cache_count--;
}

void dpdk_cache_release(void *context)
{
	struct cairn_dpdk *port = context;

	if (port->pid != getpid())
		return;
	rte_thread_unregister();
	port->cache_count--;
}

static bool try_lock(struct dpdk_queue *q)
{
	if (dpdk_process_use_device)
		dpdk_process_use_device();
	return !atomic_load_explicit(&q->locked, memory_order_relaxed) &&
	       !atomic_exchange_explicit(&q->locked, true, memory_order_acquire);
}

static void lock(struct dpdk_queue *q)
{
	for (uint32_t spins = 0; !try_lock(q); spins++) {
		if (spins < LOCK_SPINS)
			rte_pause();
		else
			sched_yield();
	}
}

static void unlock(struct dpdk_queue *q)
{
	atomic_store_explicit(&q->locked, false, memory_order_release);
}

static bool tick_if_due(struct dpdk_queue *q)
{
	uint64_t tick_ns = atomic_load_explicit(&q->port->tick_ns, memory_order_relaxed);

	if (q->stack.now_ns == tick_ns)
		return false;
	stack_tick(&q->stack, tick_ns);
	return true;
}

void dpdk_queue_poll_if_idle(struct dpdk_queue *q)
{
	if (!try_lock(q))
		return;
	if (tick_if_due(q))
		stack_poll(&q->stack);
	unlock(q);
}

/* Polls the next shared device queue, which forwards this handle's frames in both directions. */
static void help(struct dpdk_queue *q)
{
	q->helped = (q->helped + 1) % q->port->shared_queues;
	struct dpdk_queue *other = &q->port->queue[q->helped];

	if (other == q || !try_lock(other))
		return;
	(void)tick_if_due(other);
	stack_poll(&other->stack);
	unlock(other);
}

/* A handle without a device queue sends through another handle's, which it then polls. */
static void flush_sender(struct dpdk_queue *q)
{
	uint32_t index = (uint32_t)(q - q->port->queue), shared = q->port->shared_queues;

	if (shared == 0 || index < shared)
		return;
	struct dpdk_queue *sender = &q->port->queue[index % shared];

	lock(sender);
	stack_poll(&sender->stack);
	unlock(sender);
}

static uint32_t queue_send(void *context, const struct cairn_packet *packets, uint32_t count)
{
	struct dpdk_queue *q = context;

	cache_acquire(q->port);
	lock(q);
	count = stack_send(&q->stack, packets, count);
	unlock(q);
	flush_sender(q);
	return count;
}

static uint32_t queue_receive(void *context, struct cairn_packet *packets, uint32_t max)
{
	struct dpdk_queue *q = context;

	if (q->was_empty && q->port->shared_queues != 0)
		help(q);
	lock(q);
	(void)tick_if_due(q);
	uint32_t count = stack_receive(&q->stack, packets, max);

	if (count != 0 && q->has_sleeper)
		sleeper_work(&q->sleeper);
	unlock(q);
	q->was_empty = count == 0;
	return count;
}

static void queue_wait(void *context, uint64_t timeout_ns)
{
	struct dpdk_queue *q = context;
	enum idle_policy policy = q->port->config.idle;
	uint64_t now_ns = idle_clock_ns(), end_ns = now_ns + min_u64(timeout_ns, DPDK_TICK_NS);

	if (!q->has_sleeper) {
		sleeper_init(&q->sleeper, policy);
		sleeper_add_port(&q->sleeper, q->stack.net);
		q->has_sleeper = true;
	}
	if (policy != IDLE_WAIT) {
		idle_wait(&q->sleeper.idle, now_ns, end_ns);
		return;
	}
	/* This is the only handle. The lock keeps the monitor thread from taking its wakeup. */
	lock(q);
	if (q->stack.head == q->stack.tail)
		(void)sleeper_rest(&q->sleeper, now_ns, end_ns);
	unlock(q);
}

static void queue_clear(struct dpdk_queue *q)
{
	lock(q);
	stack_clear(&q->stack);
	unlock(q);
}

static void queue_close(void *context)
{
	struct dpdk_queue *q = context;

	queue_clear(q);
	q->attached = false;
}

int cairn_dpdk_attach(struct cairn_dpdk *port, struct cairn *c)
{
	struct cairn_transport transport = {
		.send = queue_send,
		.receive = queue_receive,
		.wait = port->config.idle == IDLE_SPIN ? NULL : queue_wait,
		.close = queue_close,
		.mtu = port->config.mtu,
		.queue_packets = STACK_QUEUE_PACKETS,
	};

	if (port->pid != getpid())
		return -EPERM;
	for (struct dpdk_queue *q = port->queue; q < port->queue + port->config.handles; q++) {
		if (atomic_exchange(&q->attached, true))
			continue;
		queue_clear(q); /* of late responses to the previous handle */
		transport.context = q;
		int rc = cairn_set_transport(c, &transport);

		q->attached = rc == 0;
		return rc;
	}
	return -ENOSPC;
}
