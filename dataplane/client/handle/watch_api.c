/* SPDX-License-Identifier: Apache-2.0 */
/* Runs watches on a libcairn handle. */
#include <stdlib.h>

#include "dataplane/client/handle/client_priv.h"
#include "dataplane/client/handle/direct.h"

_Static_assert(sizeof(struct cairn_watch_options) == 56, "interface");
_Static_assert(CAIRN_WATCHES_MAX <= SESSION_WINDOW, "a shard has this many request IDs for polls");

struct cairn_watcher {
	struct cairn *c;
	struct watch *watch;
	uint64_t tag;
	bool submitted;
	bool had_event; /* in the last call of cairn_watch_next */
};

static void complete(struct cairn_watcher *w, enum cairn_status status)
{
	if (w->submitted)
		client_keep(w->c, &(struct cairn_result) { .tag = w->tag,
							   .kind = CAIRN_WATCH,
							   .status = status,
							   .node = CAIRN_ANY_SERVER });
	w->submitted = false;
}

static void on_ready(void *context)
{
	complete(context, CAIRN_OK);
}

static enum cairn_status open_watch(struct cairn *c, struct watch_config *config,
				    struct cairn_watcher **ret)
{
	struct cairn_watcher *w = calloc(1, sizeof(*w));

	config->server = (uint8_t)c->current;
	config->ready = on_ready;
	config->context = w;
	if (!c->watches)
		c->watches = watch_client_create(c->core, client_reserved_ops(c->slot_count));
	if (w && c->watches)
		w->watch = watch_open(c->watches, config);
	if (!w || !w->watch) {
		free(w);
		return CAIRN_BUSY;
	}
	w->c = c;
	c->unsent = true;
	*ret = w;
	return CAIRN_OK;
}

enum cairn_status cairn_watch(struct cairn *c, const struct cairn_watch_options *options,
			      struct cairn_watcher **ret)
{
	struct watch_config config = { .key = options->key.data,
				       .key_bytes = (uint16_t)options->key.bytes,
				       .kind = (uint8_t)(options->prefix ? 0 : CHANGES_KEY),
				       .keys_only = options->keys_only != 0 };

	if (options->key.bytes > KEY_BYTES_MAX)
		return CAIRN_TOO_LARGE;
	if (options->key.bytes == 0 && !options->prefix)
		return CAIRN_BAD_REQUEST;
	return open_watch(c, &config, ret);
}

enum cairn_status direct_watch_cuts(struct cairn *c, uint32_t names_max,
				    bool (*ignores)(struct cairn_bytes key),
				    struct cairn_watcher **ret)
{
	struct watch_config config = { .kind = CHANGES_LOCKS,
				       .cut_names_max = names_max,
				       .cut_ignores = ignores };

	return open_watch(c, &config, ret);
}

struct watch *direct_watch(struct cairn_watcher *watcher)
{
	return watcher->watch;
}

void cairn_watch_sync(struct cairn_watcher *watcher)
{
	watch_sync(watcher->watch);
	watcher->c->unsent = true;
}

void cairn_watch_close(struct cairn_watcher *watcher)
{
	if (!watcher)
		return;
	complete(watcher, CAIRN_NOT_FOUND);
	watch_close(watcher->watch);
	watcher->c->unsent = true;
	free(watcher);
}

uint32_t cairn_watch_node(const struct cairn_watcher *watcher)
{
	return watch_node(watcher->watch);
}

/* The call that ends a run of events makes no system call, unless the caller wants to wait. */
enum cairn_status cairn_watch_next(struct cairn_watcher *watcher, uint64_t timeout_ns,
				   const struct cairn_event **ret_event)
{
	const struct watch_event *event;
	enum status status;

	if (!watch_is_ready(watcher->watch) && (timeout_ns != 0 || !watcher->had_event))
		client_await_watch(watcher->c, watcher->watch, timeout_ns);
	status = watch_next(watcher->watch, &event);
	watcher->had_event = status == STATUS_OK;
	if (status == STATUS_OK) {
		watcher->c->unsent = true;
		*ret_event = &event->event;
	}
	return (enum cairn_status)status;
}

enum cairn_status cairn_submit_watch(struct cairn_watcher *watcher, uint64_t tag)
{
	if (watcher->submitted || !client_has_slot(watcher->c))
		return CAIRN_BUSY;
	watcher->c->open++;
	watcher->tag = tag;
	watcher->submitted = true;
	if (watch_is_ready(watcher->watch))
		complete(watcher, CAIRN_OK);
	return CAIRN_OK;
}
