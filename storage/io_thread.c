/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/io_thread.h"

#include <errno.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/uio.h>
#include <unistd.h>

/* ---- system calls ---------------------------------------------------------------------------- */

/* Older kernels and some file systems reject RWF_DSYNC. */
static bool is_unsupported(int error)
{
	return error == ENOSYS || error == EOPNOTSUPP || error == EINVAL;
}

static ssize_t write_durably(int fd, const struct io_transfer *first, const struct iovec *parts,
			     uint32_t count)
{
	const off_t offset = (off_t)(first->offset + first->done_bytes);
	ssize_t bytes;

	if (!first->needs_flush) {
		bytes = pwritev2(fd, parts, (int)count, offset, RWF_DSYNC);
		if (bytes >= 0 || !is_unsupported(errno))
			return bytes;
	}
	bytes = pwritev(fd, parts, (int)count, offset);
	if (bytes >= 0 && fdatasync(fd) < 0)
		return -1;
	return bytes;
}

/* Makes one attempt at a read, or at `count` adjacent writes. Returns bytes or a negative errno. */
static int32_t attempt(int fd, struct io_transfer *const *group, uint32_t count)
{
	const struct io_transfer *first = group[0];
	struct iovec parts[BLOCKDEV_DEPTH] = { 0 };
	ssize_t bytes;

	for (uint32_t i = 0; i < count; i++)
		parts[i] = (struct iovec) { (uint8_t *)group[i]->data + group[i]->done_bytes,
					    group[i]->bytes - group[i]->done_bytes };
	bytes = first->write ? write_durably(fd, first, parts, count)
			     : pread(fd, parts[0].iov_base, parts[0].iov_len,
				     (off_t)(first->offset + first->done_bytes));
	return bytes < 0 ? -errno : (int32_t)bytes;
}

/* Attempts the transfers together, and then finishes each incomplete one alone. */
static void perform(int fd, struct io_transfer *const *group, uint32_t count)
{
	int32_t left;

	for (uint32_t i = 0; i < count; i++)
		group[i]->done_bytes = 0;
	left = attempt(fd, group, count);
	for (uint32_t i = 0; i < count; i++) {
		int32_t result = (int32_t)min_i64(left, group[i]->bytes);

		if (left > 0)
			left -= result;
		while (io_transfer_advance(group[i], result))
			result = attempt(fd, &group[i], 1);
	}
}

void io_thread_run_inline(int fd, struct io_transfer *transfer)
{
	perform(fd, &transfer, 1);
}

/* ---- the thread ------------------------------------------------------------------------------ */

static void await(sem_t *semaphore)
{
	while (sem_wait(semaphore) < 0)
		must(errno == EINTR);
}

static bool continues(const struct io_transfer *a, const struct io_transfer *b)
{
	const bool are_writes = a->write && b->write;
	const bool have_same_mode = a->direct == b->direct && a->needs_flush == b->needs_flush;

	return are_writes && have_same_mode && a->offset + a->bytes == b->offset;
}

/* Performs the first of `waiting` transfers and those that continue it. Returns their number. */
static uint32_t serve(struct io_thread *t, uint32_t next, uint32_t waiting)
{
	struct io_transfer *group[BLOCKDEV_DEPTH] = { &t->ring[next % BLOCKDEV_DEPTH] };
	uint32_t count = 1;
	int event;

	for (; count < waiting; count++) {
		group[count] = &t->ring[(next + count) % BLOCKDEV_DEPTH];
		if (!continues(group[count - 1], group[count]))
			break;
	}
	perform(t->fd, group, count);
	for (uint32_t i = 0; i < count; i++)
		sem_post(&t->finished);
	/* Signal last, or the owner could wake, find nothing and sleep again. */
	event = atomic_load(t->event);
	if (event >= 0)
		(void)eventfd_write(event, 1);
	return count;
}

static void *run(void *argument)
{
	struct io_thread *t = argument;
	uint32_t next = 0, waiting = 0;

	pthread_setname_np(pthread_self(), "cairn-io");
	(void)sched_setscheduler(0, SCHED_OTHER, &(struct sched_param) { 0 });
	(void)sched_setaffinity(0, sizeof(t->cores), &t->cores);
	for (;;) {
		uint32_t count;

		if (waiting == 0) {
			await(&t->submitted);
			waiting++;
		}
		while (sem_trywait(&t->submitted) == 0)
			waiting++;
		if (atomic_load(&t->stop))
			return NULL;
		count = serve(t, next, waiting);
		next += count;
		waiting -= count;
	}
}

/* ---- the owner ------------------------------------------------------------------------------- */

/* If the affinity cannot be read, the set stays empty and the kernel ignores it. */
static void choose_cores(struct io_thread *t, const cpu_set_t *avoided)
{
	cpu_set_t others;

	if (sched_getaffinity(getpid(), sizeof(t->cores), &t->cores) < 0)
		return;
	CPU_XOR(&others, &t->cores, avoided);
	CPU_AND(&others, &others, &t->cores);
	if (CPU_COUNT(&others) > 0)
		t->cores = others;
}

int io_thread_start(struct io_thread *t, int fd, const _Atomic int *event, const cpu_set_t *avoided)
{
	sigset_t all, before;
	int error;

	*t = (struct io_thread) { .fd = fd, .event = event };
	choose_cores(t, avoided);
	sem_init(&t->submitted, 0, 0);
	sem_init(&t->finished, 0, 0);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	error = pthread_create(&t->thread, NULL, run, t);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	return -error;
}

void io_thread_stop(struct io_thread *t)
{
	must(t->head == t->tail);
	atomic_store(&t->stop, true);
	sem_post(&t->submitted);
	pthread_join(t->thread, NULL);
	sem_destroy(&t->submitted);
	sem_destroy(&t->finished);
}

void io_thread_submit(struct io_thread *t, const struct io_transfer *transfer)
{
	must(t->tail - t->head < BLOCKDEV_DEPTH);
	t->ring[t->tail++ % BLOCKDEV_DEPTH] = *transfer;
	sem_post(&t->submitted);
}

bool io_thread_take(struct io_thread *t, bool wait, struct io_transfer *ret_transfer)
{
	if (wait)
		await(&t->finished);
	else if (sem_trywait(&t->finished) < 0)
		return false;
	*ret_transfer = t->ring[t->head++ % BLOCKDEV_DEPTH];
	return true;
}
