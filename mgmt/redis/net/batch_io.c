/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/net/batch_io.h"

#include <errno.h>
#include <liburing.h>
#include <sys/socket.h>

#include "replication/core/base.h"

#define RING_FROM 3u /* smaller batches are faster with plain system calls */

static _Thread_local struct io_uring ring;
static _Thread_local bool has_ring;

bool batch_io_open(void)
{
	has_ring = io_uring_queue_init(TRANSFERS_MAX, &ring, 0) == 0;
	return has_ring;
}

static void by_system_call(enum batch_io_way way, struct transfer *t)
{
	t->result = way == TRANSFER_SEND ? send(t->fd, t->data, t->bytes, MSG_NOSIGNAL)
					 : recv(t->fd, t->data, t->bytes, 0);
	if (t->result < 0)
		t->result = -errno;
}

/* Without MSG_DONTWAIT, io_uring would wait even on a non-blocking socket. */
static void prepare(enum batch_io_way way, struct transfer *t)
{
	struct io_uring_sqe *sqe = io_uring_get_sqe(&ring);
	size_t bytes = min_u64(t->bytes, INT32_MAX);

	if (way == TRANSFER_SEND)
		io_uring_prep_send(sqe, t->fd, t->data, bytes, MSG_DONTWAIT | MSG_NOSIGNAL);
	else
		io_uring_prep_recv(sqe, t->fd, t->data, bytes, MSG_DONTWAIT);
	io_uring_sqe_set_data(sqe, t);
}

static void complete(uint32_t count)
{
	struct io_uring_cqe *cqe;

	while (count > 0) {
		int rc = io_uring_submit_and_wait(&ring, count);

		must(rc >= 0 || rc == -EINTR || rc == -EAGAIN || rc == -ENOMEM);
		for (; count > 0 && io_uring_peek_cqe(&ring, &cqe) == 0; count--) {
			struct transfer *t = io_uring_cqe_get_data(cqe);

			t->result = cqe->res;
			io_uring_cqe_seen(&ring, cqe);
		}
	}
}

void batch_io_all(enum batch_io_way way, struct transfer *transfers, uint32_t count)
{
	must(count <= TRANSFERS_MAX);
	if (!has_ring || count < RING_FROM) {
		for (uint32_t i = 0; i < count; i++)
			by_system_call(way, &transfers[i]);
		return;
	}
	for (uint32_t i = 0; i < count; i++)
		prepare(way, &transfers[i]);
	complete(count);
}
