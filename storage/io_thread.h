/* SPDX-License-Identifier: Apache-2.0 */
/*
 * io_thread.h: a thread that makes the blocking system calls for one file, so that the file's owner
 * never waits for the disk. blockdev_file.c uses it where it cannot use io_uring.
 *
 * Transfers run and finish in the order of their submission. Adjacent writes that are waiting
 * together share one system call and one flush. Only the owner calls these functions. They take no
 * lock, and make a system call only to wake the thread or to wait for it.
 */
#ifndef CAIRN_STORAGE_IO_THREAD_H
#define CAIRN_STORAGE_IO_THREAD_H

#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "storage/io_transfer.h"

/* A slot of `ring` belongs to the thread from its `submitted` post until its `finished` post. */
struct io_thread {
	int fd;
	const _Atomic int *event;
	cpu_set_t cores;
	pthread_t thread;
	sem_t submitted, finished;
	atomic_bool stop;
	uint32_t head, tail; /* the owner's: transfers taken, and transfers submitted */
	struct io_transfer ring[BLOCKDEV_DEPTH];
};

/*
 * Starts the thread. After each transfer it signals the eventfd in *event, unless that is -1.
 *
 * The thread inherits neither the caller's affinity nor its scheduling policy, and blocks all
 * signals. It runs on the cores of the process's main thread, without `avoided` unless that leaves
 * none. Returns 0 or a negative errno.
 */
int io_thread_start(struct io_thread *t, int fd, const _Atomic int *event,
		    const cpu_set_t *avoided);

/* Ends the thread. Every transfer must have been taken. */
void io_thread_stop(struct io_thread *t);

/* Queues a transfer. At most BLOCKDEV_DEPTH may be submitted and not yet taken. */
void io_thread_submit(struct io_thread *t, const struct io_transfer *transfer);

/* Takes the oldest transfer. If that is unfinished, either waits for it or returns false. */
bool io_thread_take(struct io_thread *t, bool wait, struct io_transfer *ret_transfer);

/* Performs one transfer in the calling thread, and sets its result. */
void io_thread_run_inline(int fd, struct io_transfer *transfer);

#endif
