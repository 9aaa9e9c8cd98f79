/* SPDX-License-Identifier: Apache-2.0 */
/*
 * batch_io.h: recv() or send() on many sockets with one io_uring call, or with one system call each
 * if io_uring is unavailable. Nothing blocks, and the kernel retains no buffer afterwards.
 */
#ifndef CAIRN_MGMT_REDIS_NET_BATCH_IO_H
#define CAIRN_MGMT_REDIS_NET_BATCH_IO_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define TRANSFERS_MAX 32u

enum batch_io_way { TRANSFER_RECEIVE, TRANSFER_SEND };

struct transfer {
	int fd;
	void *data;
	size_t bytes;
	ssize_t result; /* bytes, or -errno */
};

/* Call once in each thread. Returns false if io_uring is unavailable. */
bool batch_io_open(void);

/* Perform up to TRANSFERS_MAX transfers on non-blocking sockets. */
void batch_io_all(enum batch_io_way way, struct transfer *transfers, uint32_t count);

#endif
