/* SPDX-License-Identifier: Apache-2.0 */
/*
 * txn    COUNT transactions in flight. Each compares the values of two random keys and writes both.
 * hot    Likewise, but one of the two keys is always the same.
 * watch  COUNT watches on one key. Measures the time from the start of a write to each event. The
 *        next write starts 2 ms after the last event.
 */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "perf/paced/service.h"
#include "replication/core/time_units.h"

#define KEYS		   10000u
#define WATCHES_PER_HANDLE 250u
#define HANDLES_MAX	   (1 + TXN_COUNT_MAX / WATCHES_PER_HANDLE)

static struct load {
	uint32_t count, handle_count;
	uint64_t random;
	bool hot;
	struct cairn *handles[HANDLES_MAX];
	struct cairn_result results[SERVICE_BATCH];
	struct cairn_watcher *watchers[TXN_COUNT_MAX];
	struct cairn_txn_result txns[TXN_COUNT_MAX];
	uint64_t sent_ns[TXN_COUNT_MAX];
	char value[SERVICE_VALUE_BYTES + 1], keys[KEYS][16];
} load;

static struct cairn *add_handle(struct load *l)
{
	l->handles[l->handle_count] = service_connect(max_u32(l->count, SERVICE_BATCH));
	return l->handles[l->handle_count++];
}

/* ---- transactions ---------------------------------------------------------------------------- */

static void submit_txn(struct load *l, uint64_t slot)
{
	struct cairn_compare compares[2];
	struct cairn_txn_op puts[2];

	for (uint64_t i = 0; i < 2; i++) {
		l->random = l->random * 6364136223846793005ull + 1;
		uint64_t n = l->hot && i == 0 ? 0 : i * KEYS / 2 + (l->random >> 33) % (KEYS / 2);

		puts[i] = (struct cairn_txn_op) { CAIRN_TXN_PUT, cairn_text(l->keys[n]),
						  .value = cairn_text(l->value) };
		compares[i] = (struct cairn_compare) { puts[i].key, CAIRN_TARGET_VALUE,
						       .value = puts[i].value };
	}
	l->sent_ns[slot] = outcome_clock_ns();
	service_check(cairn_submit_txn(
		l->handles[0], &(struct cairn_txn_request) { compares, 2, puts, .then_count = 2 },
		slot, &l->txns[slot]));
}

static void preload(struct load *l, struct cairn *c)
{
	memset(l->value, 'v', SERVICE_VALUE_BYTES);
	for (uint32_t n = 0; n < KEYS || cairn_open(c) != 0;) {
		for (; n < KEYS && cairn_open(c) < SERVICE_BATCH; n++) {
			snprintf(l->keys[n], sizeof(l->keys[n]), "key:%08u", n);
			service_check(cairn_submit(
				c, &(struct cairn_op) { .kind = CAIRN_PUT,
							.server = CAIRN_ANY_SERVER,
							.key = cairn_text(l->keys[n]),
							.value = cairn_text(l->value) }));
		}
		cairn_wait(c, CAIRN_NEVER);
		for (uint32_t i = cairn_poll(c, l->results, SERVICE_BATCH); i-- > 0;)
			service_check(l->results[i].status);
	}
}

void txn_run_uniform(uint32_t count)
{
	struct load *l = &load;

	l->count = count;
	struct cairn *c = add_handle(l);

	preload(l, c);
	schedule_start(service_schedule);
	for (uint32_t i = 0; i < l->count; i++)
		submit_txn(l, i);
	while (cairn_wait(c, CAIRN_NEVER) != 0) {
		for (uint32_t i = cairn_poll(c, l->results, SERVICE_BATCH); i-- > 0;) {
			uint64_t slot = l->results[i].tag;

			service_check(l->results[i].status);
			if (!l->txns[slot].succeeded)
				outcome_fail("a comparison failed");
			cairn_txn_result_free(&l->txns[slot]);
			schedule_record(service_schedule, l->sent_ns[slot]);
			if (schedule_is_running(service_schedule))
				submit_txn(l, slot);
		}
	}
}

void txn_run_hot(uint32_t count)
{
	load.hot = true;
	txn_run_uniform(count);
}

/* ---- watches --------------------------------------------------------------------------------- */

/* Returns the number of events of this kind, or 1 for the result of a write. */
static uint32_t on_result(struct load *l, const struct cairn_result *r, enum cairn_event_kind kind)
{
	const struct cairn_event *event;
	enum cairn_status status;
	uint32_t count = 0;

	service_check(r->status);
	if (r->kind != CAIRN_WATCH)
		return 1;
	while ((status = cairn_watch_next(l->watchers[r->tag], 0, &event)) != CAIRN_NOT_FOUND) {
		service_check(status);
		count += event->kind == kind;
		if (event->kind == CAIRN_EVENT_PUT)
			schedule_record(service_schedule, strtoull(event->value.data, NULL, 10));
	}
	service_check(cairn_submit_watch(l->watchers[r->tag], r->tag));
	return count;
}

/* Runs all handles until `count` has been reached (on_result), and then for 2 ms more. */
static void await_events(struct load *l, enum cairn_event_kind kind, uint32_t count)
{
	for (uint64_t end_ns = UINT64_MAX; outcome_clock_ns() < end_ns;) {
		struct pollfd fds[HANDLES_MAX];
		uint64_t sleep_ns = 2 * NSEC_PER_MSEC;

		for (uint32_t h = 0; h < l->handle_count; h++) {
			fds[h] =
				(struct pollfd) { .fd = cairn_fd(l->handles[h]), .events = POLLIN };
			for (uint32_t i = cairn_poll(l->handles[h], l->results, SERVICE_BATCH);
			     i-- > 0;)
				count -= on_result(l, &l->results[i], kind);
			sleep_ns = min_u64(sleep_ns, cairn_sleep_ns(l->handles[h]));
		}
		if (count == 0)
			end_ns = min_u64(end_ns, outcome_clock_ns() + 2 * NSEC_PER_MSEC);
		ppoll(fds, l->handle_count, &(struct timespec) { .tv_nsec = (long)sleep_ns }, NULL);
	}
}

void txn_run_watches(uint32_t count)
{
	struct load *l = &load;

	l->count = count;
	const struct cairn_watch_options options = { .key = cairn_text("watched") };
	const struct cairn_op put = { .kind = CAIRN_PUT,
				      .server = CAIRN_ANY_SERVER,
				      .key = options.key,
				      .value = { l->value, SERVICE_VALUE_BYTES } };
	struct cairn *writer = add_handle(l), *c = NULL;

	for (uint32_t i = 0; i < l->count; i++) {
		if (i % WATCHES_PER_HANDLE == 0)
			c = add_handle(l);
		service_check(cairn_watch(c, &options, &l->watchers[i]));
		service_check(cairn_submit_watch(l->watchers[i], i));
	}
	await_events(l, CAIRN_EVENT_SYNCED, l->count);
	schedule_start(service_schedule);
	while (schedule_is_running(service_schedule)) {
		snprintf(l->value, sizeof(l->value), "%0*" PRIu64, SERVICE_VALUE_BYTES,
			 outcome_clock_ns());
		service_check(cairn_submit(writer, &put));
		await_events(l, CAIRN_EVENT_PUT, l->count + 1);
	}
}
