/* SPDX-License-Identifier: Apache-2.0 */
/*
 * txn_load ENDPOINTS txn|hot|watch COUNT WARMUP SECS
 *
 * txn    COUNT transactions in flight. Each compares the values of two random keys and writes both.
 * hot    Likewise, but one of the two keys is always the same.
 * watch  COUNT watches on one key. Measures the time from the start of a write to each event. The
 *        next write starts 2 ms after the last event.
 */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "dataplane/client/include/cairn.h"
#include "perf/compare/outcome.h"

#define KEYS		   10000u
#define VALUE_BYTES	   64
#define COUNT_MAX	   4000u
#define WATCHES_PER_HANDLE 250u
#define HANDLES_MAX	   (1 + COUNT_MAX / WATCHES_PER_HANDLE)
#define BATCH		   256u
#define MS		   1000000ull

struct load {
	const char *endpoints;
	uint32_t count, handle_count;
	uint64_t warmup_ns, run_ns, begin_ns, end_ns, random;
	bool hot;
	struct histogram latency;
	struct cairn *handles[HANDLES_MAX];
	struct cairn_result results[BATCH];
	struct cairn_watcher *watchers[COUNT_MAX];
	struct cairn_txn_result txns[COUNT_MAX];
	uint64_t sent_ns[COUNT_MAX];
	char value[VALUE_BYTES + 1], keys[KEYS][16];
};

static void check(enum cairn_status status)
{
	if (status != CAIRN_OK)
		outcome_fail("a request failed: %s", cairn_status_name(status));
}

static struct cairn *add_handle(struct load *l)
{
	char error[CAIRN_ERROR_BYTES];
	struct cairn_options options = { .endpoints = l->endpoints,
					 .operations_max = max_u32(l->count, BATCH),
					 .timeout_ns = 30000 * MS,
					 .error = error };

	if (cairn_connect(&options, &l->handles[l->handle_count]) != 0)
		outcome_fail("%s", error);
	return l->handles[l->handle_count++];
}

static void start(struct load *l)
{
	l->begin_ns = outcome_clock_ns() + l->warmup_ns;
	l->end_ns = l->begin_ns + l->run_ns;
}

static void record(struct load *l, uint64_t sent_ns)
{
	uint64_t now_ns = outcome_clock_ns();

	if (now_ns >= l->begin_ns && now_ns < l->end_ns)
		histogram_record(&l->latency, now_ns - sent_ns);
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
	check(cairn_submit_txn(l->handles[0],
			       &(struct cairn_txn_request) { compares, 2, puts, .then_count = 2 },
			       slot, &l->txns[slot]));
}

static void preload(struct load *l, struct cairn *c)
{
	memset(l->value, 'v', VALUE_BYTES);
	for (uint32_t n = 0; n < KEYS || cairn_open(c) != 0;) {
		for (; n < KEYS && cairn_open(c) < BATCH; n++) {
			snprintf(l->keys[n], sizeof(l->keys[n]), "key:%08u", n);
			check(cairn_submit(c,
					   &(struct cairn_op) { .kind = CAIRN_PUT,
								.server = CAIRN_ANY_SERVER,
								.key = cairn_text(l->keys[n]),
								.value = cairn_text(l->value) }));
		}
		cairn_wait(c, CAIRN_NEVER);
		for (uint32_t i = cairn_poll(c, l->results, BATCH); i-- > 0;)
			check(l->results[i].status);
	}
}

static void run_txns(struct load *l)
{
	struct cairn *c = add_handle(l);

	preload(l, c);
	start(l);
	for (uint32_t i = 0; i < l->count; i++)
		submit_txn(l, i);
	while (cairn_wait(c, CAIRN_NEVER) != 0) {
		for (uint32_t i = cairn_poll(c, l->results, BATCH); i-- > 0;) {
			uint64_t slot = l->results[i].tag;

			check(l->results[i].status);
			if (!l->txns[slot].succeeded)
				outcome_fail("a comparison failed");
			cairn_txn_result_free(&l->txns[slot]);
			record(l, l->sent_ns[slot]);
			if (outcome_clock_ns() < l->end_ns)
				submit_txn(l, slot);
		}
	}
}

/* ---- watches --------------------------------------------------------------------------------- */

/* Returns the number of events of this kind, or 1 for the result of a write. */
static uint32_t on_result(struct load *l, const struct cairn_result *r, enum cairn_event_kind kind)
{
	const struct cairn_event *event;
	enum cairn_status status;
	uint32_t count = 0;

	check(r->status);
	if (r->kind != CAIRN_WATCH)
		return 1;
	while ((status = cairn_watch_next(l->watchers[r->tag], 0, &event)) != CAIRN_NOT_FOUND) {
		check(status);
		count += event->kind == kind;
		if (event->kind == CAIRN_EVENT_PUT)
			record(l, strtoull(event->value.data, NULL, 10));
	}
	check(cairn_submit_watch(l->watchers[r->tag], r->tag));
	return count;
}

/* Runs all handles until `count` has been reached (on_result), and then for 2 ms more. */
static void await_events(struct load *l, enum cairn_event_kind kind, uint32_t count)
{
	for (uint64_t end_ns = UINT64_MAX; outcome_clock_ns() < end_ns;) {
		struct pollfd fds[HANDLES_MAX];
		uint64_t sleep_ns = 2 * MS;

		for (uint32_t h = 0; h < l->handle_count; h++) {
			fds[h] =
				(struct pollfd) { .fd = cairn_fd(l->handles[h]), .events = POLLIN };
			for (uint32_t i = cairn_poll(l->handles[h], l->results, BATCH); i-- > 0;)
				count -= on_result(l, &l->results[i], kind);
			sleep_ns = min_u64(sleep_ns, cairn_sleep_ns(l->handles[h]));
		}
		if (count == 0)
			end_ns = min_u64(end_ns, outcome_clock_ns() + 2 * MS);
		ppoll(fds, l->handle_count, &(struct timespec) { .tv_nsec = (long)sleep_ns }, NULL);
	}
}

static void run_watches(struct load *l)
{
	const struct cairn_watch_options options = { .key = cairn_text("watched") };
	const struct cairn_op put = { .kind = CAIRN_PUT,
				      .server = CAIRN_ANY_SERVER,
				      .key = options.key,
				      .value = { l->value, VALUE_BYTES } };
	struct cairn *writer = add_handle(l), *c = NULL;

	for (uint32_t i = 0; i < l->count; i++) {
		if (i % WATCHES_PER_HANDLE == 0)
			c = add_handle(l);
		check(cairn_watch(c, &options, &l->watchers[i]));
		check(cairn_submit_watch(l->watchers[i], i));
	}
	await_events(l, CAIRN_EVENT_SYNCED, l->count);
	start(l);
	while (outcome_clock_ns() < l->end_ns) {
		snprintf(l->value, sizeof(l->value), "%0*" PRIu64, VALUE_BYTES, outcome_clock_ns());
		check(cairn_submit(writer, &put));
		await_events(l, CAIRN_EVENT_PUT, l->count + 1);
	}
}

int main(int argc, char **argv)
{
	static struct load l;

	if (argc != 6)
		outcome_fail("usage: txn_load ENDPOINTS txn|hot|watch COUNT WARMUP SECS");
	l.endpoints = argv[1];
	l.hot = strcmp(argv[2], "hot") == 0;
	l.count = (uint32_t)outcome_number(argv[3], 1, COUNT_MAX);
	l.warmup_ns = (uint64_t)(outcome_number(argv[4], 0, 600) * 1e9);
	l.run_ns = (uint64_t)(outcome_number(argv[5], 0.1, 600) * 1e9);
	histogram_init(&l.latency);
	if (strcmp(argv[2], "watch") == 0)
		run_watches(&l);
	else
		run_txns(&l);
	outcome_print(&l.latency, l.begin_ns, l.end_ns);
	return 0;
}
