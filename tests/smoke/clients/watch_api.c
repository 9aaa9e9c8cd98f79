/* SPDX-License-Identifier: Apache-2.0 */
/* watch_api ENDPOINTS: the asynchronous form of watches, their limits and fork(). Needs 4 shards.
 */
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "dataplane/client/include/cairn.h"
#include "replication/core/base.h"

#define WAIT_NS 60000000000ull

static struct cairn *c;
static struct cairn_watcher *watchers[CAIRN_WATCHES_MAX];

static const struct cairn_event *expect_event(struct cairn_watcher *w, enum cairn_event_kind kind)
{
	const struct cairn_event *event;

	must(cairn_watch_next(w, WAIT_NS, &event) == CAIRN_OK && event->kind == kind);
	return event;
}

static struct cairn_result next_result(void)
{
	struct cairn_result result;

	must(cairn_wait(c, WAIT_NS) == 1 && cairn_poll(c, &result, 1) == 1);
	must(result.kind == CAIRN_WATCH);
	return result;
}

static void many_key_watches(void)
{
	const struct cairn_watch_options options = { .key = cairn_text("key") };
	const struct cairn_event *event;
	struct cairn_watcher *extra;
	struct cairn_result put;

	for (uint32_t i = 0; i < CAIRN_WATCHES_MAX; i++)
		must(cairn_watch(c, &options, &watchers[i]) == CAIRN_OK);
	must(cairn_watch(c, &options, &extra) == CAIRN_BUSY);
	for (uint32_t i = 0; i < CAIRN_WATCHES_MAX; i++) {
		expect_event(watchers[i], CAIRN_EVENT_SYNCED);
		must(cairn_submit_watch(watchers[i], i) == CAIRN_OK);
	}
	must(cairn_submit_watch(watchers[0], 0) == CAIRN_BUSY);
	must(cairn_put(c, options.key, cairn_text("1"), &put) == CAIRN_OK);
	for (uint32_t i = 0; i < CAIRN_WATCHES_MAX; i++) {
		struct cairn_watcher *w = watchers[next_result().tag];

		must(cairn_watch_next(w, 0, &event) == CAIRN_OK);
		must(event->version.number == put.version.number &&
		     strcmp(event->value.data, "1") == 0);
		must(cairn_watch_next(w, 0, &event) == CAIRN_NOT_FOUND);
	}
	must(cairn_submit_watch(watchers[7], 7) == CAIRN_OK);
	for (uint32_t i = 0; i < CAIRN_WATCHES_MAX; i++)
		cairn_watch_close(watchers[i]);
	must(next_result().status == CAIRN_NOT_FOUND && cairn_open(c) == 0);
}

/* These reuse the poll slots of the watches that have just been closed. */
static void prefix_watches(uint32_t count)
{
	const struct cairn_watch_options options = { cairn_text("k"), .prefix = 1, .keys_only = 1 };
	const struct cairn_event *event;

	for (uint32_t i = 0; i < count; i++) {
		must(cairn_watch(c, &options, &watchers[i]) == CAIRN_OK);
		must(expect_event(watchers[i], CAIRN_EVENT_PUT)->value.bytes == 0);
		expect_event(watchers[i], CAIRN_EVENT_SYNCED);
	}
	must(cairn_watch(c, &options, &watchers[count]) == CAIRN_OK);
	must(cairn_watch_next(watchers[count], WAIT_NS, &event) == CAIRN_BUSY);
	for (uint32_t i = 1; i <= count; i++)
		cairn_watch_close(watchers[i]);
}

int main(int argc, char **argv)
{
	struct cairn_options options = { .endpoints = argv[argc - 1],
					 .operations_max = 260,
					 .timeout_ns = WAIT_NS };
	struct cairn_result result;
	int status = 0;

	must(cairn_connect(&options, &c) == 0);
	many_key_watches();
	prefix_watches(options.operations_max / 4);
	if (fork() == 0)
		must(cairn_del(c, cairn_text("key"), &result) == CAIRN_OK);
	else
		must(wait(&status) > 0 && status == 0);
	cairn_watch_sync(watchers[0]);
	expect_event(watchers[0], CAIRN_EVENT_DELETE);
	expect_event(watchers[0], CAIRN_EVENT_SYNCED);
	cairn_watch_close(watchers[0]);
	cairn_close(c);
	return 0;
}
