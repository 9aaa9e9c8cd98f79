/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/sleeper.h"

#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "replication/core/time_units.h"

/*
 * A thread whose deadline has passed but that repeatedly finds no work is waiting for another
 * thread. It must sleep briefly so that the other thread can have the CPU.
 */
#define DUE_ROUNDS 64u
#define DUE_NS	   (50 * NSEC_PER_USEC)

static void add(struct sleeper *s, enum sleeper_end kind, struct netdev *port, int fd)
{
	must(s->source_count < SLEEPER_SOURCES_MAX);
	s->source[s->source_count] = (struct sleeper_source) { .kind = kind, .port = port };
	s->fd[s->source_count++] = (struct pollfd) { .fd = fd, .events = POLLIN };
}

void sleeper_init(struct sleeper *s, enum idle_policy policy)
{
	s->bell = policy == IDLE_WAIT ? eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK) : -1;
	if (policy == IDLE_WAIT && s->bell < 0)
		policy = IDLE_ADAPTIVE;
	idle_init(&s->idle, policy);
	add(s, SLEEPER_BELL, NULL, s->bell);
}

void sleeper_add_port(struct sleeper *s, struct netdev *port)
{
	uint32_t cables = 0;

	for (struct netdev *dev = port; dev; dev = netdev_dpdk_cable(port, cables++)) {
		if (s->idle.policy == IDLE_WAIT)
			netdev_dpdk_bell(dev, s);
		if (s->idle.policy == IDLE_SPIN)
			netdev_dpdk_spin(dev);
		add(s, SLEEPER_PORT, dev, -1);
	}
}

void sleeper_add_shm(struct sleeper *s, struct shm_queue *shm)
{
	add(s, SLEEPER_PORT, NULL, shm->events);
	s->source[s->source_count - 1].shm = shm;
}

void sleeper_add_disk(struct sleeper *s, int event)
{
	if (event >= 0)
		add(s, SLEEPER_DISK, NULL, event);
	else if (s->idle.policy == IDLE_WAIT)
		s->idle.policy = IDLE_ADAPTIVE;
}

void sleeper_add_socket(struct sleeper *s, int fd)
{
	if (fd >= 0)
		add(s, SLEEPER_SOCKET, NULL, fd);
}

static void drain(int event)
{
	uint64_t count;

	(void)!read(event, &count, sizeof(count));
}

/* Arms all sources, which is needed again after each wakeup. Returns false if one cannot wake. */
static bool arm(struct sleeper *s)
{
	bool able = true;

	for (uint32_t i = 0; i < s->source_count; i++) {
		enum sleeper_end kind = s->source[i].kind;

		/* A disk's eventfd also counts completions that were already polled. */
		if ((kind == SLEEPER_DISK && (!s->armed || s->fd[i].revents != 0)) ||
		    (kind == SLEEPER_BELL && s->fd[i].revents != 0))
			drain(s->fd[i].fd);
		if (s->source[i].shm && s->fd[i].revents != 0)
			shm_queue_drain(s->source[i].shm);
		if (s->source[i].shm)
			shm_queue_arm(s->source[i].shm, true);
		s->fd[i].revents = 0;
		if (!s->source[i].port)
			continue;
		s->fd[i].fd = netdev_dpdk_arm(s->source[i].port);
		able &= s->fd[i].fd != NETDEV_SLEEPLESS;
	}
	s->armed = true;
	s->woken = SLEEPER_AWAKE;
	atomic_store_explicit(&s->asleep, true, memory_order_relaxed);
	/* If a thread misses this store, the next poll is guaranteed to see its work. */
	atomic_thread_fence(memory_order_seq_cst);
	if (!able)
		sleeper_wake(s);
	return able;
}

void sleeper_wake(struct sleeper *s)
{
	for (uint32_t i = 0; i < s->source_count; i++)
		if (s->source[i].port)
			netdev_dpdk_disarm(s->source[i].port);
		else if (s->source[i].shm)
			shm_queue_arm(s->source[i].shm, false);
	s->armed = false;
	s->woken = SLEEPER_AWAKE;
	if (!atomic_exchange(&s->asleep, false))
		drain(s->bell);
}

void sleeper_woken(struct sleeper *s)
{
	/* Under sustained work, disarm so that other threads need not send wakeups. */
	if (s->woken == SLEEPER_AWAKE)
		sleeper_wake(s);
	else
		(void)arm(s);
}

void sleeper_ring(struct sleeper *s)
{
	const uint64_t one = 1;

	atomic_thread_fence(memory_order_seq_cst);
	if (atomic_load_explicit(&s->asleep, memory_order_relaxed) &&
	    atomic_exchange(&s->asleep, false))
		(void)!write(s->bell, &one, sizeof(one));
}

/* Returns whether no port has pending work that its descriptor would not signal. */
static bool settled(const struct sleeper *s)
{
	for (uint32_t i = 0; i < s->source_count; i++)
		if ((s->source[i].port && !netdev_dpdk_settled(s->source[i].port)) ||
		    (s->source[i].shm && !shm_queue_settled(s->source[i].shm)))
			return false;
	return true;
}

/* Returns the wakeup reason. Clears socket errors, such as link down, so that they fire once. */
static enum sleeper_end end_of(const struct sleeper *s)
{
	enum sleeper_end end = SLEEPER_DEADLINE;
	socklen_t bytes = sizeof(int);
	int error;

	for (uint32_t i = 0; i < s->source_count; i++) {
		if (s->fd[i].revents & POLLERR)
			(void)getsockopt(s->fd[i].fd, SOL_SOCKET, SO_ERROR, &error, &bytes);
		if (s->fd[i].revents != 0 && s->source[i].port)
			netdev_dpdk_signalled(s->source[i].port);
		if (s->fd[i].revents != 0 && s->source[i].kind < end)
			end = s->source[i].kind;
	}
	return end;
}

static enum sleeper_end sleep_until(struct sleeper *s, uint64_t deadline_ns)
{
	uint64_t now_ns = idle_clock_ns();
	uint64_t left_ns = min_u64(deadline_ns - min_u64(now_ns, deadline_ns), SLEEPER_MAX_NS);
	struct timespec left = { .tv_sec = (time_t)(left_ns / NSEC_PER_SEC),
				 .tv_nsec = (long)(left_ns % NSEC_PER_SEC) };
	int ready = ppoll(s->fd, s->source_count, &left, NULL);

	s->woken = ready > 0 ? end_of(s) : ready < 0 ? SLEEPER_BELL : SLEEPER_DEADLINE;
	s->ends[s->woken]++;
	if (s->woken == SLEEPER_DEADLINE) {
		now_ns = idle_clock_ns();
		s->late_ns += now_ns - min_u64(now_ns, deadline_ns);
	}
	return s->woken;
}

enum sleeper_end sleeper_rest(struct sleeper *s, uint64_t now_ns, uint64_t deadline_ns)
{
	bool may_sleep = s->armed && s->woken == SLEEPER_AWAKE;

	if (deadline_ns <= now_ns && s->idle.policy == IDLE_WAIT) {
		if (s->due_rounds++ < DUE_ROUNDS)
			return SLEEPER_AWAKE;
		deadline_ns = now_ns + DUE_NS;
	}
	if (may_sleep && settled(s))
		return sleep_until(s, deadline_ns);
	s->vain += s->woken != SLEEPER_AWAKE && s->woken != SLEEPER_DEADLINE;
	if (s->idle.policy != IDLE_WAIT || (!may_sleep && !arm(s)))
		idle_wait(&s->idle, now_ns, deadline_ns);
	return SLEEPER_AWAKE;
}
