/* SPDX-License-Identifier: Apache-2.0 */
/* socket.h: a non-blocking descriptor in an epoll set, and what is known of its readiness. */
#ifndef CAIRN_MGMT_REDIS_NET_SOCKET_H
#define CAIRN_MGMT_REDIS_NET_SOCKET_H

#include <sys/types.h>

#include "mgmt/redis/resp/list.h"

struct socket {
	int fd; /* -1 when closed */
	int poll;
	bool readable, writable, hung_up;
	bool awaits_space;   /* EPOLLOUT is requested */
	struct list *member; /* added to the ready list after an event; may be NULL */
};

/* Watch a stream that the socket then owns. `readable` stays set until a read drains the stream. */
void socket_open(struct socket *s, int poll, int fd);
void socket_close(struct socket *s);

/* Watch any descriptor. `readable` is set whenever it has input, and the caller clears it. */
void socket_watch(struct socket *s, int poll, int fd);

/* Wait for events, and record them. */
void socket_poll(int poll, uint64_t timeout_ns, struct list *ready);

/* For a caller with its own epoll_wait(). An event's `data.ptr` is the socket. */
void socket_record(struct socket *s, uint32_t events, struct list *ready);

/* Record the result of a transfer of up to `bytes`, which is a byte count or a negative errno. */
void socket_received(struct socket *s, ssize_t result, size_t bytes);
void socket_sent(struct socket *s, ssize_t result, size_t bytes);

/* Return true if a transfer's result means that it can be tried again. */
bool socket_is_transient(ssize_t result);

#endif
