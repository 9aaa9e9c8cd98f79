/* SPDX-License-Identifier: Apache-2.0 */
/* Sends single requests to the kernel's netlink interfaces. Neither function blocks. */
#ifndef CAIRN_MGMT_OS_NETLINK_H
#define CAIRN_MGMT_OS_NETLINK_H

#include <linux/rtnetlink.h>
#include <stddef.h>

/* Sends a request that has NLM_F_ACK. Returns 0 or a negative errno. */
int netlink_call(int protocol, const struct nlmsghdr *request);

/* Sends a request that has NLM_F_DUMP, and visits each result. Returns 0 or a negative errno. */
int netlink_dump(int protocol, const struct nlmsghdr *request,
		 void (*visit)(const struct nlmsghdr *message, void *context), void *context);

/*
 * Returns the data of a routing attribute that has at least `bytes` bytes, or NULL. The attributes
 * follow a fixed structure of `header_bytes`.
 */
const void *netlink_attribute(const struct nlmsghdr *message, size_t header_bytes,
			      unsigned short type, size_t bytes);

#endif
