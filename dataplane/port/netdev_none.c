/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lets a program call worker_size without linking DPDK. Such a program has no port and runs no
 * worker, so it never calls these functions.
 */
#include "dataplane/port/netdev.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"

struct netdev_link netdev_link(const struct netdev *dev)
{
	__builtin_trap();
}

uint32_t netdev_receive(struct netdev *dev, struct netdev_buf *bufs, uint32_t max)
{
	__builtin_trap();
}

bool netdev_alloc(struct netdev *dev, struct netdev_buf *ret_buf)
{
	__builtin_trap();
}

uint32_t netdev_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	__builtin_trap();
}

void netdev_free(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	__builtin_trap();
}

bool netdev_maintain(struct netdev *dev, uint64_t now_ns)
{
	__builtin_trap();
}

const struct netdev_counters *netdev_counters(const struct netdev *dev)
{
	__builtin_trap();
}
