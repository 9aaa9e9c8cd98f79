/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An I/O core runs one kernel thread that submits and completes the transfers of all of a node's
 * logs (io_uring's SQPOLL). Their owners then make no system calls.
 */
#ifndef CAIRN_STORAGE_IO_CORE_H
#define CAIRN_STORAGE_IO_CORE_H

#include <stdbool.h>

struct io_core;

/*
 * Starts the thread, which polls while a device uses it (blockdev_file_options). Allocates. Returns
 * 0, -EOPNOTSUPP if io_core_allow_preemption fails, or the error of io_uring_setup.
 */
int io_core_open(unsigned core, struct io_core **ret_core);

/* Devices that are still open keep the thread. NULL is allowed. */
void io_core_close(struct io_core *core);

/* Returns the descriptor for IORING_SETUP_ATTACH_WQ. */
int io_core_ring(const struct io_core *core);

/*
 * The kernel finishes a durable write in a thread on the core that took the disk's interrupt. That
 * thread preempts a polling one only if its own time slice is shorter, and otherwise waits for a
 * scheduler tick. This function lengthens the caller's slice. It returns false before Linux 6.12,
 * and for a real-time thread.
 */
bool io_core_allow_preemption(void);

#endif
