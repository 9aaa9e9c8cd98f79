/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/net/socket.h"

#include <errno.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "replication/core/time_units.h"

#define EVENTS_MAX 256
#define STREAM	   (EPOLLIN | EPOLLRDHUP | EPOLLET)

static void control(struct socket *s, int operation, uint32_t events)
{
	int rc = epoll_ctl(s->poll, operation, s->fd, &(struct epoll_event) { events, { s } });

	must(rc == 0);
}

void socket_open(struct socket *s, int poll, int fd)
{
	*s = (struct socket) { .fd = fd, .poll = poll, .writable = true };
	control(s, EPOLL_CTL_ADD, STREAM);
}

void socket_watch(struct socket *s, int poll, int fd)
{
	*s = (struct socket) { .fd = fd, .poll = poll };
	control(s, EPOLL_CTL_ADD, EPOLLIN);
}

void socket_close(struct socket *s)
{
	if (s->fd >= 0)
		close(s->fd);
	*s = (struct socket) { .fd = -1 };
}

void socket_record(struct socket *s, uint32_t events, struct list *ready)
{
	s->hung_up |= (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
	s->readable |= (events & EPOLLIN) || s->hung_up;
	s->writable |= (events & (EPOLLOUT | EPOLLHUP | EPOLLERR)) != 0;
	/* A UNIX socket would report space again after each of its peer's reads. */
	if (s->writable && s->awaits_space) {
		s->awaits_space = false;
		control(s, EPOLL_CTL_MOD, STREAM);
	}
	if (s->member)
		list_add(ready, s->member);
}

void socket_poll(int poll, uint64_t timeout_ns, struct list *ready)
{
	struct epoll_event events[EVENTS_MAX];
	int timeout_ms =
		(int)((min_u64(timeout_ns, NSEC_PER_SEC) + NSEC_PER_MSEC - 1) / NSEC_PER_MSEC);
	int count = epoll_wait(poll, events, EVENTS_MAX, timeout_ms);

	for (int i = 0; i < count; i++)
		socket_record(events[i].data.ptr, events[i].events, ready);
}

bool socket_is_transient(ssize_t result)
{
	return result == -EAGAIN || result == -EINTR;
}

void socket_received(struct socket *s, ssize_t result, size_t bytes)
{
	/* A short read has drained the socket, which saves a system call per command. */
	s->readable = result == -EINTR || (result > 0 && ((size_t)result == bytes || s->hung_up));
}

void socket_sent(struct socket *s, ssize_t result, size_t bytes)
{
	if (result != -EAGAIN && (result < 0 || (size_t)result == bytes))
		return;
	s->writable = false;
	s->awaits_space = true;
	control(s, EPOLL_CTL_MOD, STREAM | EPOLLOUT);
}
