/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A bridge's watches. Events leave libcairn only in response to NEXT, so a slow application skips
 * intermediate values instead of accumulating them.
 */
#include "dataplane/client/bridge/bridge_priv.h"

#include <stdlib.h>

_Static_assert(CAIRN_WATCHES_MAX == 256, "an error message names it");

struct watch_stream {
	struct bridge_stream stream;
	struct cairn_watcher *watcher;
	bool lost_event; /* memory ran out, so the watch cannot continue */
};

static const struct bridge_stream_type watch_type;

static struct watch_stream *watch_of(struct cairn_bridge *b, const struct bridge_call *call)
{
	return (struct watch_stream *)bridge_stream_find(b, call->request.header.stream,
							 &watch_type);
}

/* Returns the status that ended the run of events. */
static enum cairn_status add_events(struct watch_stream *w, struct bridge_call *call)
{
	static const uint16_t kinds[] = { [CAIRN_EVENT_PUT] = CAIRN_MESSAGE_PUT,
					  [CAIRN_EVENT_DELETE] = CAIRN_MESSAGE_DELETE,
					  [CAIRN_EVENT_SYNCED] = CAIRN_MESSAGE_SYNCED };
	const struct cairn_bytes none = { 0 };
	enum cairn_status status = CAIRN_OK;
	const struct cairn_event *e;

	while (call->response.bytes < BRIDGE_BATCH_BYTES && !call->out_of_memory &&
	       (status = cairn_watch_next(w->watcher, 0, &e)) == CAIRN_OK)
		bridge_add_part(call,
				(struct cairn_message) { .kind = kinds[e->kind],
							 .version = e->version,
							 .ttl_ns = e->ttl_ns },
				e->key, e->value);
	if (status == CAIRN_NOT_SERVING)
		bridge_add_part(call, (struct cairn_message) { .kind = CAIRN_MESSAGE_STALLED },
				none, none);
	w->lost_event = call->out_of_memory;
	return status;
}

static void on_ready(struct cairn_bridge *b, struct bridge_call *call,
		     const struct cairn_result *result)
{
	struct watch_stream *w = watch_of(b, call);
	enum cairn_status status;

	(void)result;
	if (!w) {
		bridge_respond(b, call, CAIRN_NOT_FOUND);
		return;
	}
	/* A final error that follows events is returned again for the next request. */
	status = add_events(w, call);
	if (call->response.bytes > sizeof(call->response) || call->out_of_memory)
		bridge_respond(b, call, CAIRN_OK);
	else if (status == CAIRN_NOT_FOUND)
		bridge_await(b, call, cairn_submit_watch(w->watcher, bridge_tag(call)));
	else
		bridge_respond(b, call, status);
}

static void watch_stream_next(struct cairn_bridge *b, struct bridge_stream *s,
			      struct bridge_call *call)
{
	struct watch_stream *w = (struct watch_stream *)s;

	call->resume = on_ready;
	bridge_await(b, call,
		     w->lost_event ? CAIRN_BUSY : cairn_submit_watch(w->watcher, bridge_tag(call)));
}

static void watch_stream_close(struct cairn_bridge *b, struct bridge_stream *s,
			       struct bridge_call *call)
{
	cairn_watch_close(((struct watch_stream *)s)->watcher);
	b->watch_count--;
	free(s);
	if (call)
		bridge_respond(b, call, CAIRN_OK);
}

static void watch_stream_sync(struct cairn_bridge *b, struct bridge_stream *s,
			      struct bridge_call *call)
{
	cairn_watch_sync(((struct watch_stream *)s)->watcher);
	bridge_respond(b, call, CAIRN_OK);
}

static const struct bridge_stream_type watch_type = { .next = watch_stream_next,
						      .close = watch_stream_close,
						      .sync = watch_stream_sync };

void bridge_watch_open(struct cairn_bridge *b, struct bridge_call *call)
{
	uint16_t flags = call->request.header.code;
	struct cairn_watch_options options = { .key = call->request.key,
					       .prefix = flags & CAIRN_MESSAGE_PREFIX,
					       .keys_only = flags & CAIRN_MESSAGE_KEYS_ONLY };
	struct watch_stream *w = calloc(1, sizeof(*w));
	enum cairn_status status = w ? cairn_watch(b->c, &options, &w->watcher) : CAIRN_BUSY;

	if (status == CAIRN_OK) {
		bridge_stream_add(b, &w->stream, &watch_type, call);
		b->watch_count++;
	} else {
		free(w);
	}
	if (status != CAIRN_BUSY)
		bridge_respond(b, call, status);
	else if (b->watch_count < CAIRN_WATCHES_MAX)
		bridge_fail_memory(b, call);
	else
		bridge_fail(b, call, status,
			    "this client has reached its limit of 256 watches; close one, watch a "
			    "common prefix, or create another client");
}
