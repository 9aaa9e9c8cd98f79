/* SPDX-License-Identifier: Apache-2.0 */
/* The table of a bridge's streams, and the validity of those that are locks or leases. */
#include "dataplane/client/bridge/bridge_priv.h"

#include "dataplane/client/handle/client_priv.h"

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

void bridge_stream_respond(struct cairn_bridge *b, struct bridge_stream *s,
			   enum cairn_status status)
{
	bridge_respond(b, s->waiting, status);
	s->waiting = NULL;
}

bool bridge_stream_publish(struct cairn_bridge *b, struct bridge_stream *s, uint64_t until_ns)
{
	if (until_ns != s->until_ns) {
		pthread_mutex_lock(&b->mutex);
		s->until_ns = s->has_lapsed ? 0 : until_ns;
		pthread_mutex_unlock(&b->mutex);
	}
	return s->until_ns != 0;
}

uint64_t cairn_bridge_held_ns(struct cairn_bridge *b, uint64_t stream)
{
	struct bridge_stream *s;
	uint64_t held_ns = 0;

	if (!b)
		return 0;
	pthread_mutex_lock(&b->mutex);
	s = bridge_stream_find(b, stream, NULL);
	if (s && s->until_ns != 0) {
		held_ns = s->until_ns - min_u64(client_clock_ns(), s->until_ns);
		s->has_lapsed = held_ns == 0 && !s->type->can_recover; /* K-LAPSE */
	}
	pthread_mutex_unlock(&b->mutex);
	return held_ns;
}

void bridge_stream_next(struct cairn_bridge *b, struct bridge_call *call)
{
	struct bridge_stream *s = bridge_stream_find(b, call->request.header.stream, NULL);

	if (s && !s->waiting)
		s->type->next(b, s, call);
	else
		bridge_respond(b, call, s ? CAIRN_BUSY : CAIRN_NOT_FOUND);
}

void bridge_stream_sync(struct cairn_bridge *b, struct bridge_call *call)
{
	struct bridge_stream *s = bridge_stream_find(b, call->request.header.stream, NULL);

	if (s && s->type->sync)
		s->type->sync(b, s, call);
	else
		bridge_respond(b, call, CAIRN_NOT_FOUND);
}

static void close_stream(struct cairn_bridge *b, struct bridge_stream *s, struct bridge_call *call)
{
	pthread_mutex_lock(&b->mutex);
	LIST_REMOVE(s, link);
	pthread_mutex_unlock(&b->mutex);
	if (s->waiting)
		bridge_stream_respond(b, s, CAIRN_NOT_FOUND);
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
