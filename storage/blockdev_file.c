/* SPDX-License-Identifier: Apache-2.0 */
/* blockdev_file.c: files and block devices through io_uring or an I/O thread. */
#include "storage/blockdev_file.h"

#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "storage/io_thread.h"

#define RING_ENTRIES 32u
#define IO_IDLE_MS   86400000u /* waking the I/O core's thread would take a system call */
#define PAUSE_MAX_NS 1000000u
#define PAUSE_SHARE  4u /* of the time between two reads, in which the disk has been free, too */
#define FLUSH_DATA   BLOCKDEV_DEPTH /* in a submission: no transfer's, but the flush */

/* An I/O core may complete its submissions before it releases their entries. */
_Static_assert(RING_ENTRIES >= 2 * (BLOCKDEV_DEPTH + 1), "a submission entry is always free");

enum backend {
	BACKEND_UNDECIDED, /* no transfer yet: the ring belongs to the thread of the first one */
	BACKEND_URING,
	BACKEND_THREAD,
	BACKEND_INLINE, /* a file in memory: a transfer is a copy, and waits for no disk */
};

struct blockdev {
	_Alignas(THREAD_LINE_BYTES) uint64_t bytes;
	int fd;
	struct medium medium;
	bool direct;
	bool read_only;
	bool shared;
	bool is_scratch;
	bool proven;	    /* a write has become durable, so this way of writing works here */
	int error;	    /* of the first write that failed: all later ones fail with it */
	uint64_t paused_ns; /* shared: end of the last pause */
	_Atomic int event;  /* blockdev_file_event; -1: nobody has asked */
	bool no_dsync_flag; /* write and fdatasync: the medium has no use for RWF_DSYNC */
	enum backend backend;
	uint64_t written_end;
	uint32_t in_flight;
	uint32_t finished_count; /* transfers not yet polled */
	struct blockdev_completion finished[BLOCKDEV_DEPTH];
	/*
	 * BACKEND_URING: transfers by slot, and where they are, a bit each. Where no flag is kept a
	 * write is over when a flush that began after it has ended. One flush at a time: of a page
	 * that could not be written the kernel tells once, whoever asks first, so that of two
	 * flushes one could take the other's error.
	 */
	struct io_transfer slot[BLOCKDEV_DEPTH];
	uint32_t running, written, flushing;
	struct io_uring ring;
	const struct io_core *io_core;
	bool has_thread; /* BACKEND_THREAD starts it at the first transfer */
	cpu_set_t avoided_cores;
	struct io_thread thread;
};

/* drop_direct: the file system may refuse O_DIRECT at open, or only at the first transfer. */
static void drop_direct(int fd)
{
	int flags = fcntl(fd, F_GETFL);

	if (flags >= 0)
		(void)fcntl(fd, F_SETFL, flags & ~O_DIRECT);
}

static int find_bytes(struct blockdev *dev)
{
	struct stat st;
	off_t end;

	if (fstat(dev->fd, &st) < 0)
		return -errno;
	if (!S_ISREG(st.st_mode) && !S_ISBLK(st.st_mode))
		return S_ISDIR(st.st_mode) ? -EISDIR : -ENOTBLK;
	end = lseek(dev->fd, 0, SEEK_END);
	if (end < 0)
		return -errno;
	if (S_ISBLK(st.st_mode)) /* a partition may end anywhere */
		end -= end % BLOCK_BYTES;
	if (end == 0 || end % BLOCK_BYTES != 0)
		return -ENXIO;
	dev->bytes = (uint64_t)end;
	return 0;
}

/* probe_direct: reads one block, to see whether direct I/O works here at all. */
static int probe_direct(struct blockdev *dev)
{
	void *block = NULL;
	int rc = 0;

	if (!dev->direct)
		return 0;
	if (posix_memalign(&block, BLOCK_BYTES, BLOCK_BYTES) != 0)
		return -ENOMEM;
	if (pread(dev->fd, block, BLOCK_BYTES, 0) < 0) {
		rc = errno == EINVAL ? 0 : -errno;
		drop_direct(dev->fd);
		dev->direct = false;
	}
	free(block);
	return rc;
}

static int open_locked(struct blockdev *dev, const char *path)
{
	/* A FIFO would wait for its other end here; find_bytes refuses it. */
	int flags = (dev->read_only ? O_RDONLY : O_RDWR) | O_CLOEXEC | O_NONBLOCK;
	struct stat st;

	/* Neither mounted, nor to be mounted as long as we have it. */
	if (stat(path, &st) == 0 && S_ISBLK(st.st_mode))
		flags |= O_EXCL;
	dev->fd = open(path, flags | O_DIRECT);
	dev->direct = dev->fd >= 0;
	if (dev->fd < 0 && errno == EINVAL)
		dev->fd = open(path, flags);
	if (dev->fd < 0)
		return -errno;
	/* For the open alone: with it io_uring may end transfers with EAGAIN. */
	if (fcntl(dev->fd, F_SETFL, fcntl(dev->fd, F_GETFL) & ~O_NONBLOCK) < 0)
		return -errno;
	if (flock(dev->fd, (dev->read_only ? LOCK_SH : LOCK_EX) | LOCK_NB) < 0)
		return errno == EWOULDBLOCK ? -EBUSY : -errno;
	return 0;
}

int blockdev_file_open(const char *path, const struct blockdev_file_options *options,
		       struct blockdev **ret_dev)
{
	struct blockdev *dev = aligned_alloc(THREAD_LINE_BYTES, sizeof(*dev));
	int rc;

	if (dev == NULL)
		return -ENOMEM;
	memset(dev, 0, sizeof(*dev));
	dev->read_only = options != NULL && options->read_only;
	dev->shared = options != NULL && options->shared;
	if (options != NULL)
		dev->avoided_cores = options->avoided_cores;
	dev->io_core = options != NULL ? options->io_core : NULL;
	dev->is_scratch = options != NULL && options->is_scratch;
	dev->event = -1;
	rc = open_locked(dev, path);
	if (rc == 0)
		rc = find_bytes(dev);
	if (rc == 0)
		rc = probe_direct(dev);
	if (rc == 0 && !dev->read_only)
		blockdev_file_reserve(dev->fd);
	if (rc == 0 && !dev->read_only && fdatasync(dev->fd) < 0)
		rc = errno == EINVAL || errno == ENOSYS ? -EOPNOTSUPP : -errno;
	if (rc < 0) {
		if (dev->fd >= 0)
			close(dev->fd);
		free(dev);
		return rc;
	}
	medium_find(dev->fd, dev->direct, &dev->medium);
	dev->no_dsync_flag = dev->medium.sync == MEDIUM_FLUSH;
	/* Pages that could not be written count as clean: rather read what the disk has. */
	if (dev->medium.sync == MEDIUM_FLUSH)
		(void)posix_fadvise(dev->fd, 0, 0, POSIX_FADV_DONTNEED);
	/* io_uring gives buffered writes to kernel threads that starve beside polling ones. */
	if (!dev->direct)
		dev->backend = BACKEND_THREAD;
	if (dev->medium.sync == MEDIUM_MEMORY)
		dev->backend = BACKEND_INLINE;
	if (options != NULL && options->uring_disabled)
		dev->backend = BACKEND_THREAD;
	*ret_dev = dev;
	return 0;
}

void blockdev_file_close(struct blockdev *dev)
{
	struct blockdev_completion done[BLOCKDEV_DEPTH];

	if (dev == NULL)
		return;
	while (dev->in_flight > 0) {
		blockdev_wait(dev);
		blockdev_poll(dev, done, ARRAY_LEN(done));
	}
	if (dev->backend == BACKEND_URING)
		io_uring_queue_exit(&dev->ring);
	if (dev->has_thread)
		io_thread_stop(&dev->thread);
	/*
	 * The kernel lets go of a ring's files a little later; the lock must not linger with them.
	 */
	(void)flock(dev->fd, LOCK_UN);
	close(dev->fd);
	if (dev->event >= 0)
		close(dev->event);
	free(dev);
}

void blockdev_file_hurry(struct blockdev *dev)
{
	dev->shared = false;
}

const struct medium *blockdev_file_medium(const struct blockdev *dev)
{
	return &dev->medium;
}

bool blockdev_file_direct(const struct blockdev *dev)
{
	return dev->direct && dev->medium.direct;
}

bool blockdev_cached(const struct blockdev *dev)
{
	return dev->medium.sync == MEDIUM_FLUSH && !dev->read_only;
}

const char *blockdev_file_backend(const struct blockdev *dev)
{
	bool calls = dev->backend == BACKEND_THREAD || dev->backend == BACKEND_INLINE;

	return calls ? "pwritev2" : "io_uring";
}

bool blockdev_file_uses_io_core(const struct blockdev *dev)
{
	return dev->backend == BACKEND_URING && (dev->ring.flags & IORING_SETUP_SQPOLL);
}

uint64_t blockdev_bytes(const struct blockdev *dev)
{
	return dev->bytes;
}

static bool attach_ring(struct blockdev *dev)
{
	struct io_uring_params params = { .flags = IORING_SETUP_SQPOLL | IORING_SETUP_ATTACH_WQ,
					  .sq_thread_idle = IO_IDLE_MS,
					  .wq_fd = (uint32_t)io_core_ring(dev->io_core) };

	return io_uring_queue_init_params(RING_ENTRIES, &dev->ring, &params) == 0;
}

/*
 * With TASKRUN_FLAG the kernel says in shared memory that completions wait to be collected, so that
 * polling makes a system call only then.
 */
static void start_ring(struct blockdev *dev)
{
	struct io_uring_params params = { .flags = IORING_SETUP_SINGLE_ISSUER |
						   IORING_SETUP_DEFER_TASKRUN |
						   IORING_SETUP_TASKRUN_FLAG };
	int rc = 0;

	if (!dev->io_core || !attach_ring(dev))
		rc = io_uring_queue_init_params(RING_ENTRIES, &dev->ring, &params);
	if (rc == -EINVAL) {
		params = (struct io_uring_params) { 0 };
		rc = io_uring_queue_init_params(RING_ENTRIES, &dev->ring, &params);
	}
	dev->backend = rc < 0 ? BACKEND_THREAD : BACKEND_URING;
	if (rc == 0 &&
	    (io_uring_register_files(&dev->ring, &dev->fd, 1) < 0 ||
	     (dev->event >= 0 && io_uring_register_eventfd(&dev->ring, dev->event) < 0))) {
		io_uring_queue_exit(&dev->ring);
		dev->backend = BACKEND_THREAD;
	}
}

/*
 * Polling the ring's own descriptor does not do: with DEFER_TASKRUN a completion does not make it
 * readable. A ring that is another thread's (-EEXIST) is replaced at the first transfer.
 */
int blockdev_file_event(struct blockdev *dev)
{
	int rc = 0;

	if (dev->event >= 0)
		return dev->event;
	dev->event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (dev->event >= 0 && dev->backend == BACKEND_URING)
		rc = io_uring_register_eventfd(&dev->ring, dev->event);
	if (rc < 0 && rc != -EEXIST) {
		close(dev->event);
		dev->event = -1;
	}
	return dev->event;
}

/* end_transfer: the caller may take it. An error is final: a later flush would not tell of it. */
static void end_transfer(struct blockdev *dev, const struct io_transfer *t, int32_t result)
{
	if (result == -ENODATA) /* the kernel's word for a place that the disk cannot read */
		result = -EIO;
	if (t->write && dev->error == 0 && result < 0)
		dev->error = result;
	if (t->write && dev->error != 0)
		result = dev->error;
	dev->proven |= t->write && result > 0;
	dev->finished[dev->finished_count++] =
		(struct blockdev_completion) { .token = t->token, .result = result };
}

/*
 * refused_direct: a file system may take O_DIRECT, reads with it, and refuse the first write: then
 * all goes through the page cache. true: try *t again, which has been changed to suit that.
 */
static bool refused_direct(struct blockdev *dev, struct io_transfer *t, int error)
{
	if (!t->write || dev->proven || !t->direct || (error != EINVAL && error != EOPNOTSUPP))
		return false;
	drop_direct(dev->fd);
	dev->direct = t->direct = false;
	dev->no_dsync_flag = t->needs_flush = true;
	dev->medium.sync = MEDIUM_FLUSH;
	return true;
}

/* uring_enter: hands the one prepared submission to the kernel. */
static int uring_enter(struct blockdev *dev)
{
	int rc;

	do {
		rc = io_uring_submit(&dev->ring);
	} while (rc == -EINTR || rc == -EAGAIN);
	if (rc < 0)
		return rc;
	return rc == 1 || blockdev_file_uses_io_core(dev) ? 0 : -EIO;
}

static int uring_submit_slot(struct blockdev *dev, uint32_t slot)
{
	const struct io_transfer *t = &dev->slot[slot];
	struct io_uring_sqe *sqe = io_uring_get_sqe(&dev->ring);
	uint8_t *data = (uint8_t *)t->data + t->done_bytes;
	uint32_t bytes = t->bytes - t->done_bytes;
	int rc;

	must(sqe != NULL);
	if (t->write) {
		io_uring_prep_write(sqe, 0, data, bytes, t->offset + t->done_bytes);
		sqe->rw_flags = dev->no_dsync_flag ? 0 : RWF_DSYNC;
		if (dev->is_scratch)
			sqe->rw_flags = 0;
	} else {
		io_uring_prep_read(sqe, 0, data, bytes, t->offset + t->done_bytes);
	}
	/* A kernel thread may wait for the disk's queue, so a retry cannot find it full again. */
	sqe->flags |= IOSQE_FIXED_FILE | (t->retries > 0 ? IOSQE_ASYNC : 0);
	io_uring_sqe_set_data64(sqe, slot);
	rc = uring_enter(dev);
	if (rc == 0)
		dev->running |= 1u << slot;
	return rc;
}

static int uring_submit(struct blockdev *dev, const struct io_transfer *t)
{
	uint32_t slot = (uint32_t)__builtin_ctz(~(dev->running | dev->written | dev->flushing));

	must(slot < BLOCKDEV_DEPTH);
	dev->slot[slot] = *t;
	return uring_submit_slot(dev, slot);
}

static void run_inline(struct blockdev *dev, struct io_transfer *t)
{
	io_thread_run_inline(dev->fd, t);
	if (refused_direct(dev, t, -t->result))
		io_thread_run_inline(dev->fd, t);
	end_transfer(dev, t, t->result);
	if (dev->event >= 0)
		(void)eventfd_write(dev->event, 1);
}

static int thread_submit(struct blockdev *dev, const struct io_transfer *t)
{
	if (!dev->has_thread) {
		int rc = io_thread_start(&dev->thread, dev->fd, &dev->event, &dev->avoided_cores);

		if (rc < 0)
			return rc;
		dev->has_thread = true;
	}
	io_thread_submit(&dev->thread, t);
	return 0;
}

/* Takes the transfers that the thread has finished. With `wait`, it waits for the first. */
static void thread_reap(struct blockdev *dev, bool wait)
{
	struct io_transfer t;

	for (; io_thread_take(&dev->thread, wait, &t); wait = false) {
		if (refused_direct(dev, &t, -t.result))
			io_thread_submit(&dev->thread, &t);
		else
			end_transfer(dev, &t, t.result);
	}
}

static int start(struct blockdev *dev, struct io_transfer *t)
{
	int rc = 0;

	must(dev->in_flight < BLOCKDEV_DEPTH);
	must(t->bytes > 0 && t->bytes <= BLOCKDEV_TRANSFER_MAX && t->bytes % BLOCK_BYTES == 0);
	must(t->offset % BLOCK_BYTES == 0 && (uintptr_t)t->data % BLOCK_BYTES == 0);
	must(t->offset <= dev->bytes && t->bytes <= dev->bytes - t->offset);
	t->direct = dev->direct;
	t->needs_flush = dev->no_dsync_flag;
	if (dev->backend == BACKEND_UNDECIDED)
		start_ring(dev);
	if (dev->backend == BACKEND_URING) {
		rc = uring_submit(dev, t);
		/* The ring is another thread's: the device was handed over. Make our own. */
		if (rc == -EEXIST && dev->in_flight == 0) {
			io_uring_queue_exit(&dev->ring);
			start_ring(dev);
			rc = dev->backend == BACKEND_URING ? uring_submit(dev, t) : 0;
		}
	}
	if (dev->backend == BACKEND_THREAD)
		rc = thread_submit(dev, t);
	else if (dev->backend == BACKEND_INLINE)
		run_inline(dev, t);
	if (rc == 0)
		dev->in_flight++;
	return rc;
}

int blockdev_write(struct blockdev *dev, uint64_t token, const void *data, uint32_t bytes,
		   uint64_t offset)
{
	if (dev->read_only)
		return -EROFS;
	dev->written_end = max_u64(dev->written_end, offset + bytes);
	return start(dev, &(struct io_transfer) { .token = token,
						  .data = (void *)(uintptr_t)data,
						  .bytes = bytes,
						  .offset = offset,
						  .write = true });
}

uint64_t blockdev_file_written_end(const struct blockdev *dev)
{
	return dev->written_end;
}

static uint64_t now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

/* pause_reading: others get a gap between two reads, however fast these come. Only recovery reads.
 */
static void pause_reading(struct blockdev *dev)
{
	struct timespec pause = { .tv_nsec = PAUSE_MAX_NS };

	pause.tv_nsec = (long)min_u64((now_ns() - dev->paused_ns) / PAUSE_SHARE, PAUSE_MAX_NS);
	nanosleep(&pause, NULL);
	dev->paused_ns = now_ns();
}

int blockdev_read(struct blockdev *dev, uint64_t token, void *data, uint32_t bytes, uint64_t offset)
{
	if (dev->shared)
		pause_reading(dev);
	return start(dev, &(struct io_transfer) {
				  .token = token, .data = data, .bytes = bytes, .offset = offset });
}

/* Returns true if the transfer is running again. Otherwise its `result` is final. */
static bool retry(struct blockdev *dev, uint32_t slot, int32_t result)
{
	if (!io_transfer_advance(&dev->slot[slot], result))
		return false;
	dev->slot[slot].result = uring_submit_slot(dev, slot);
	return dev->slot[slot].result == 0;
}

/*
 * Ends the writes that a flush has covered. After a transient error, they are repeated in full,
 * because a second flush alone might skip the pages that the first one failed to write.
 */
static void end_slots(struct blockdev *dev, uint32_t slots, int32_t error)
{
	for (uint32_t i = 0; i < BLOCKDEV_DEPTH; i++) {
		struct io_transfer *t = &dev->slot[i];

		if ((slots >> i & 1) == 0)
			continue;
		t->done_bytes = 0;
		if (!retry(dev, i, error < 0 ? error : (int32_t)t->bytes))
			end_transfer(dev, t, t->result);
	}
}

/* begin_flush: for the writes that are complete by now. */
static void begin_flush(struct blockdev *dev)
{
	struct io_uring_sqe *sqe = io_uring_get_sqe(&dev->ring);
	uint32_t slots = dev->written;
	int rc;

	must(sqe != NULL);
	io_uring_prep_fsync(sqe, 0, IORING_FSYNC_DATASYNC);
	sqe->flags |= IOSQE_FIXED_FILE;
	io_uring_sqe_set_data64(sqe, FLUSH_DATA);
	rc = uring_enter(dev);
	dev->written = 0;
	if (rc < 0)
		end_slots(dev, slots, rc);
	else
		dev->flushing = slots;
}

static void take_transfer(struct blockdev *dev, uint32_t slot, int32_t result)
{
	struct io_transfer *t = &dev->slot[slot];

	must(slot < BLOCKDEV_DEPTH && (dev->running >> slot & 1) != 0);
	dev->running &= ~(1u << slot);
	if (retry(dev, slot, result))
		return;
	result = t->result;
	if (t->write && result == (int32_t)t->bytes && dev->no_dsync_flag)
		dev->written |= 1u << slot;
	else if (result < 0 && dev->in_flight == 1 && refused_direct(dev, t, -result))
		dev->backend = BACKEND_THREAD;
	else
		end_transfer(dev, t, result);
}

/* uring_reap: takes what the kernel has finished, and begins the flush that is due. */
static void uring_reap(struct blockdev *dev)
{
	struct io_uring_cqe *cqes[RING_ENTRIES];
	uint32_t n = io_uring_peek_batch_cqe(&dev->ring, cqes, RING_ENTRIES), slot = 0;

	for (uint32_t i = 0; i < n; i++) {
		if (cqes[i]->user_data != FLUSH_DATA) {
			slot = (uint32_t)cqes[i]->user_data;
			take_transfer(dev, slot, cqes[i]->res);
			continue;
		}
		end_slots(dev, dev->flushing, cqes[i]->res);
		dev->flushing = 0;
	}
	io_uring_cq_advance(&dev->ring, n);
	if (dev->backend == BACKEND_THREAD) {
		io_uring_queue_exit(&dev->ring);
		int rc = thread_submit(dev, &dev->slot[slot]);

		if (rc < 0)
			end_transfer(dev, &dev->slot[slot], rc);
	} else if (dev->written != 0 && dev->flushing == 0) {
		begin_flush(dev);
	}
}

uint32_t blockdev_poll(struct blockdev *dev, struct blockdev_completion *out, uint32_t max)
{
	uint32_t n;

	if (dev->in_flight == 0)
		return 0;
	if (dev->backend == BACKEND_URING)
		uring_reap(dev);
	else if (dev->has_thread)
		thread_reap(dev, false);
	n = dev->finished_count < max ? dev->finished_count : max;
	memcpy(out, dev->finished, n * sizeof(*out));
	dev->finished_count -= n;
	memmove(dev->finished, dev->finished + n, dev->finished_count * sizeof(*out));
	must(n <= dev->in_flight);
	dev->in_flight -= n;
	return n;
}

void blockdev_wait(struct blockdev *dev)
{
	struct io_uring_cqe *cqe;
	int rc;

	must(dev->in_flight > 0);
	while (dev->finished_count == 0) {
		if (dev->has_thread) {
			thread_reap(dev, true);
			continue;
		}
		do {
			rc = io_uring_wait_cqe(&dev->ring, &cqe);
		} while (rc == -EINTR);
		must(rc == 0);
		uring_reap(dev);
	}
}
