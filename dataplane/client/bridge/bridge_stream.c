/* SPDX-License-Identifier: Apache-2.0 */
/* The table of a bridge's streams, and their waits for descriptors. */
#include "dataplane/client/bridge/bridge_priv.h"

#include <sys/epoll.h>

#define EVENTS_MAX 32

void bridge_stream_add(struct cairn_bridge *b, struct bridge_stream *s,
		       const struct bridge_stream_type *type, const struct bridge_call *call)
{
	s->type = type;
	s->tag = call->request.header.tag;
	pthread_mutex_lock(&b->mutex);
	LIST_INSERT_HEAD(&b->streams[s->tag % BRIDGE_BUCKETS], s, link);
	pthread_mutex_unlock(&b->mutex);
}

struct bridge_stream *bridge_stream_find(struct cairn_bridge *b, uint64_t tag,
					 const struct bridge_stream_type *type)
{
	struct bridge_stream *s = LIST_FIRST(&b->streams[tag % BRIDGE_BUCKETS]);

	while (s && s->tag != tag)
		s = LIST_NEXT(s, link);
	return s && (!type || s->type == type) ? s : NULL;
}

void bridge_stream_wait(struct cairn_bridge *b, struct bridge_stream *s, struct bridge_call *call,
			int fd)
{
	struct epoll_event event = { .events = EPOLLIN, .data.ptr = s };

	if (fd < 0 || epoll_ctl(b->streams_fd, EPOLL_CTL_ADD, fd, &event) != 0) {
		bridge_respond(b, call, CAIRN_BUSY);
		return;
	}
	s->waiting = call;
	s->fd = fd;
	b->waiting_count++;
}

static struct bridge_call *stop_waiting(struct cairn_bridge *b, struct bridge_stream *s)
{
	struct bridge_call *call = s->waiting;

	epoll_ctl(b->streams_fd, EPOLL_CTL_DEL, s->fd, NULL);
	s->waiting = NULL;
	b->waiting_count--;
	return call;
}

void bridge_streams_poll(struct cairn_bridge *b)
{
	struct epoll_event events[EVENTS_MAX];
	int count = epoll_wait(b->streams_fd, events, EVENTS_MAX, 0);

	for (int i = 0; i < count; i++) {
		struct bridge_stream *s = events[i].data.ptr;

		s->type->next(b, s, stop_waiting(b, s));
	}
}

void bridge_stream_next(struct cairn_bridge *b, struct bridge_call *call)
{
	struct bridge_stream *s = bridge_stream_find(b, call->request.header.stream, NULL);

	if (s && !s->waiting)
		s->type->next(b, s, call);
	else
		bridge_respond(b, call, s ? CAIRN_BUSY : CAIRN_NOT_FOUND);
}

static void close_stream(struct cairn_bridge *b, struct bridge_stream *s, struct bridge_call *call)
{
	pthread_mutex_lock(&b->mutex);
	LIST_REMOVE(s, link);
	pthread_mutex_unlock(&b->mutex);
	if (s->waiting)
		bridge_respond(b, stop_waiting(b, s), CAIRN_NOT_FOUND);
	s->type->close(b, s, call);
}

void bridge_stream_close(struct cairn_bridge *b, struct bridge_call *call)
{
	struct bridge_stream *s = bridge_stream_find(b, call->request.header.stream, NULL);

	if (s)
		close_stream(b, s, call);
	else
		bridge_respond(b, call, CAIRN_OK);
}

void bridge_streams_close(struct cairn_bridge *b)
{
	for (uint32_t i = 0; i < BRIDGE_BUCKETS; i++) {
		while (!LIST_EMPTY(&b->streams[i]))
			close_stream(b, LIST_FIRST(&b->streams[i]), NULL);
	}
}
