/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Opens many key watches, leaves them idle for the schedule's duration, and then changes each key
 * once. It prints a line before each of those stages and after the last.
 */
#include <poll.h>
#include <stdio.h>

#include "dataplane/client/include/cairn_watch.h"
#include "perf/paced/service.h"
#include "replication/core/time_units.h"

#define HANDLES_MAX (WATCHES_COUNT_MAX / CAIRN_WATCHES_MAX + 1)
#define SLEEP_NS    (10 * NSEC_PER_MSEC)

static struct cairn *handles[HANDLES_MAX];
static struct pollfd sockets[HANDLES_MAX];
static uint32_t handle_count;
static struct cairn_watcher *watchers[WATCHES_COUNT_MAX];
static uint32_t events[CAIRN_EVENT_SYNCED + 1];

static void take_result(const struct cairn_result *result)
{
	const struct cairn_event *event;
	enum cairn_status status;

	service_check(result->status);
	if (result->kind != CAIRN_WATCH)
		return;
	while ((status = cairn_watch_next(watchers[result->tag], 0, &event)) == CAIRN_OK)
		events[event->kind]++;
	service_check(status == CAIRN_NOT_FOUND ? CAIRN_OK : status);
	service_check(cairn_submit_watch(watchers[result->tag], result->tag));
}

/* Waits for any handle, and serves those that have work. */
static void step(void)
{
	static struct cairn_result result;
	uint64_t sleep_ns = SLEEP_NS;

	for (uint32_t i = 0; i < handle_count; i++)
		sleep_ns = min_u64(sleep_ns, cairn_sleep_ns(handles[i]));
	poll(sockets, handle_count, (int)((sleep_ns + NSEC_PER_MSEC - 1) / NSEC_PER_MSEC));
	for (uint32_t i = 0; i < handle_count; i++) {
		if (sockets[i].revents == 0 && cairn_sleep_ns(handles[i]) != 0)
			continue;
		while (cairn_poll(handles[i], &result, 1) == 1)
			take_result(&result);
	}
}

static void open_watch(uint32_t number, struct cairn_bytes key)
{
	if (number % CAIRN_WATCHES_MAX == 0) {
		handles[handle_count] = service_connect(2 * CAIRN_WATCHES_MAX);
		sockets[handle_count] =
			(struct pollfd) { cairn_fd(handles[handle_count]), POLLIN, 0 };
		handle_count++;
	}
	service_check(cairn_watch(handles[handle_count - 1],
				  &(struct cairn_watch_options) { .key = key }, &watchers[number]));
	service_check(cairn_submit_watch(watchers[number], number));
}

static void change_key(uint32_t number, struct cairn_bytes key)
{
	struct cairn_op op = { .kind = CAIRN_PUT, .server = CAIRN_ANY_SERVER, .key = key };

	op.value = key;
	service_check(cairn_submit(handles[number / CAIRN_WATCHES_MAX], &op));
}

/* Calls `start` for each key, and waits for the resulting events after each handle's keys. */
static void run_stage(uint32_t count, void (*start)(uint32_t number, struct cairn_bytes key),
		      enum cairn_event_kind kind)
{
	char key[32];

	events[kind] = 0;
	for (uint32_t started = 0; started < count;) {
		snprintf(key, sizeof(key), "watched:%u", started);
		start(started++, cairn_text(key));
		while ((started % CAIRN_WATCHES_MAX == 0 || started == count) &&
		       events[kind] < started)
			step();
	}
}

static void announce(const char *stage)
{
	puts(stage);
	fflush(stdout);
}

void watches_run(uint32_t count)
{
	if (count == 0 || count > WATCHES_COUNT_MAX)
		outcome_fail("items must be from 1 to %u", WATCHES_COUNT_MAX);
	announce("open");
	run_stage(count, open_watch, CAIRN_EVENT_SYNCED);
	announce("idle");
	for (schedule_start(service_schedule); schedule_is_running(service_schedule);)
		step();
	announce("change");
	run_stage(count, change_key, CAIRN_EVENT_PUT);
	announce("end");
}
