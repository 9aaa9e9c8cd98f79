/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/io_core.h"

#include <errno.h>
#include <liburing.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SLICE_NS 20000000u /* the default is at most 3 ms */

struct io_core {
	struct io_uring ring; /* carries no transfers */
};

/* The kernel's struct sched_attr, which glibc declares only since version 2.41. */
struct scheduling {
	uint32_t size, policy;
	uint64_t flags;
	int32_t nice;
	uint32_t priority;
	uint64_t runtime, deadline, period;
};

/* A slice of 0 selects the default. Older kernels ignore the request, so it is read back. */
static bool set_slice(uint64_t slice_ns)
{
	struct scheduling s = { .size = sizeof(s) };

	if (syscall(SYS_sched_getattr, 0, &s, sizeof(s), 0) != 0 || s.policy != SCHED_OTHER)
		return false;
	s.runtime = slice_ns;
	s.flags = 0; /* new threads must inherit the slice */
	return syscall(SYS_sched_setattr, 0, &s, 0) == 0 &&
	       syscall(SYS_sched_getattr, 0, &s, sizeof(s), 0) == 0 && s.runtime == slice_ns;
}

bool io_core_allow_preemption(void)
{
	return set_slice(SLICE_NS);
}

int io_core_open(unsigned core, struct io_core **ret_core)
{
	struct io_uring_params params = { .flags = IORING_SETUP_SQPOLL | IORING_SETUP_SQ_AFF,
					  .sq_thread_cpu = core,
					  .sq_thread_idle = 1 };
	struct io_core *c = malloc(sizeof(*c));
	int rc = -EOPNOTSUPP;

	if (!c)
		return -ENOMEM;
	if (io_core_allow_preemption()) {
		rc = io_uring_queue_init_params(1, &c->ring, &params);
		(void)set_slice(0);
	}
	if (rc < 0) {
		free(c);
		return rc;
	}
	*ret_core = c;
	return 0;
}

void io_core_close(struct io_core *core)
{
	if (core)
		io_uring_queue_exit(&core->ring);
	free(core);
}

int io_core_ring(const struct io_core *core)
{
	return core->ring.ring_fd;
}
