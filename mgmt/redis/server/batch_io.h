/* SPDX-License-Identifier: Apache-2.0 */
/*
 * transfer.h: recv and send on many sockets with one system call, by io_uring; where the kernel
 * refuses that, with one each. None of them waits, and no buffer is the kernel's afterwards.
 */
#ifndef CAIRN_MGMT_REDIS_SERVER_BATCH_IO_H
#define CAIRN_MGMT_REDIS_SERVER_BATCH_IO_H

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

/* batch_io_open: once. false: the kernel refuses io_uring. */
bool batch_io_open(void);

/* batch_io_all: up to TRANSFERS_MAX, on sockets that do not block. */
void batch_io_all(enum batch_io_way way, struct transfer *transfers, uint32_t count);

#endif
