/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/liveness.h"

#include <errno.h>
#include <linux/futex.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define LIVENESS_LOOK_NS 100000000u /* how often the watcher sees whether it shall stop */
#define LIVENESS_WAIT_NS 5000000u   /* until all workers hold theirs */

int liveness_init(struct control_liveness *l, uint16_t worker_count)
{
	pthread_mutexattr_t attributes;
	int rc = 0;

	must(worker_count > 0 && worker_count <= WORKERS_MAX);
	pthread_mutexattr_init(&attributes);
	pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
	pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
	for (uint16_t i = 0; i < worker_count && rc == 0; i++)
		rc = pthread_mutex_init(&l->worker[i], &attributes);
	pthread_mutexattr_destroy(&attributes);
	l->worker_count = worker_count;
	return -rc;
}

void liveness_hold(struct control_liveness *l, uint16_t worker)
{
	must(worker < l->worker_count);
	/* Nobody else takes one before all are held. */
	must(pthread_mutex_lock(&l->worker[worker]) == 0);
	atomic_fetch_add_explicit(&l->held, 1, memory_order_release);
}

void liveness_drop(struct control_liveness *l, uint16_t worker)
{
	must(pthread_mutex_unlock(&l->worker[worker]) == 0);
}

/* The futex word of a robust mutex names its owner. The kernel clears that when the owner dies. */
bool liveness_is_held(const struct control_liveness *l, uint16_t worker, int32_t thread_id)
{
	int word = __atomic_load_n(&l->worker[worker].__data.__lock, __ATOMIC_ACQUIRE);

	return (word & (FUTEX_TID_MASK | FUTEX_OWNER_DIED)) == thread_id &&
	       atomic_load_explicit(&l->held, memory_order_acquire) != 0;
}

void liveness_revoke(struct control_liveness *l)
{
	atomic_store(&l->held, 0);
}

/*
 * All formats share the fields up to started_ns. A gateway compares that field with its store's at
 * every read, so clearing it also stops the gateway of another release.
 */
void liveness_revoke_file(int fd)
{
	struct control_region *old;
	struct stat st;

	if (fstat(fd, &st) < 0 || st.st_size < (off_t)offsetof(struct control_region, status_seq))
		return;
	old = mmap(NULL, sizeof(*old), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (old == MAP_FAILED)
		return;
	if (old->format == CONTROL_FORMAT && old->bytes == sizeof(*old) &&
	    st.st_size == (off_t)sizeof(*old))
		liveness_revoke(&old->liveness);
	else
		__atomic_store_n(&old->started_ns, 0, __ATOMIC_SEQ_CST);
	munmap(old, sizeof(*old));
}

bool liveness_retire(struct control_liveness *l, atomic_uint *retired)
{
	if (atomic_fetch_add(retired, 1) + 1 != l->worker_count)
		return false;
	liveness_revoke(l);
	return true;
}

/* all_held: a mutex that its worker does not have yet would look like that worker's end. */
static bool all_held(struct liveness_watch *w)
{
	const struct timespec pause = { .tv_nsec = LIVENESS_WAIT_NS };

	while (atomic_load_explicit(&w->liveness->held, memory_order_acquire) !=
	       w->liveness->worker_count) {
		if (atomic_load(&w->stop))
			return false;
		nanosleep(&pause, NULL);
	}
	return true;
}

static struct timespec soon(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	t.tv_nsec += LIVENESS_LOOK_NS;
	t.tv_sec += t.tv_nsec / 1000000000;
	t.tv_nsec %= 1000000000;
	return t;
}

/* outlive: true: that worker is over. false: told to stop, or there is no telling. */
static bool outlive(struct liveness_watch *w, uint16_t worker)
{
	pthread_mutex_t *mutex = &w->liveness->worker[worker];
	int rc = ETIMEDOUT;

	while (rc == ETIMEDOUT) {
		struct timespec until = soon();

		if (atomic_load(&w->stop))
			return false;
		rc = pthread_mutex_clocklock(mutex, CLOCK_MONOTONIC, &until);
	}
	if (rc != 0 && rc != EOWNERDEAD)
		return false;
	/* Given back at once: this thread's own list of robust mutexes runs through the mapping. */
	if (rc == EOWNERDEAD)
		pthread_mutex_consistent(mutex);
	pthread_mutex_unlock(mutex);
	return true;
}

static void *watch(void *argument)
{
	struct liveness_watch *w = argument;
	const uint64_t one = 1;

	pthread_setname_np(pthread_self(), "cairnd-liveness");
	if (!all_held(w))
		return NULL;
	for (uint16_t i = 0; i < w->liveness->worker_count; i++)
		if (!outlive(w, i))
			return NULL;
	atomic_store(&w->ended, true);
	must(write(w->fd, &one, sizeof(one)) == sizeof(one));
	return NULL;
}

void liveness_watch_init(struct liveness_watch *w)
{
	*w = (struct liveness_watch) { .fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK) };
}

void liveness_watch_start(struct liveness_watch *w, struct control_liveness *l)
{
	must(!w->liveness);
	if (w->fd < 0 || l->worker_count == 0 || l->worker_count > WORKERS_MAX)
		return;
	w->liveness = l;
	atomic_store(&w->stop, false);
	atomic_store(&w->ended, false);
	if (pthread_create(&w->thread, NULL, watch, w) != 0)
		w->liveness = NULL;
}

void liveness_watch_stop(struct liveness_watch *w)
{
	if (!w->liveness)
		return;
	atomic_store(&w->stop, true);
	pthread_join(w->thread, NULL);
	w->liveness = NULL;
}

bool liveness_watch_ended(struct liveness_watch *w)
{
	uint64_t count;

	/* fd may be readable because of what was watched before; the flag is of this one. */
	return read(w->fd, &count, sizeof(count)) == sizeof(count) && w->liveness &&
	       atomic_load(&w->ended);
}
