/* SPDX-License-Identifier: Apache-2.0 */
#include <time.h>

#include "dataplane/client/include/cairn_dpdk.h"
#include "dataplane/client/include/cairn_transport.h"
#include "perf/paced/drive.h"

#define BATCH	     64u
#define WARMUP_READS 100u

/* The requests of one kind that are in flight. A request's tag is its index. */
struct window {
	struct schedule_request requests[DRIVE_WINDOW];
	uint32_t tags[DRIVE_WINDOW]; /* those from `used` onwards are free */
	uint32_t used;
};

static void submit(struct cairn *c, uint64_t ttl_ns, struct schedule *s, enum schedule_kind kind,
		   struct window *w)
{
	char key[SCHEDULE_KEY_BYTES], value[SCHEDULE_VALUE_MAX];

	while (w->used < DRIVE_WINDOW && schedule_take(s, kind, &w->requests[w->tags[w->used]])) {
		struct cairn_op op = { .kind = CAIRN_GET,
				       .server = CAIRN_ANY_SERVER,
				       .key = { key, sizeof(key) },
				       .tag = w->tags[w->used++] };

		schedule_key(w->requests[op.tag].key, key);
		if (kind == SCHEDULE_WRITE) {
			schedule_value(s, w->requests[op.tag].key, value);
			op.kind = CAIRN_PUT;
			op.value = (struct cairn_bytes) { value, s->value_bytes };
		}
		if (kind == SCHEDULE_WRITE && ttl_ns != 0 && w->requests[op.tag].key % 2 == 1) {
			schedule_key(w->requests[op.tag].key + s->keys, key);
			op.kind = CAIRN_EDIT;
			op.change = CAIRN_CHANGE_PUT;
			op.expiry = CAIRN_EXPIRY_IN;
			op.time_ns = ttl_ns;
		}
		must(cairn_submit(c, &op) == CAIRN_OK);
	}
}

static void check(const struct schedule *s, const struct cairn_result *r, uint32_t key)
{
	char value[SCHEDULE_VALUE_MAX];

	if (r->status != CAIRN_OK)
		outcome_fail("a request for key:%08u failed: %s", key,
			     cairn_status_name(r->status));
	if (r->kind != CAIRN_GET)
		return;
	schedule_value(s, key, value);
	if (r->value_bytes != s->value_bytes || memcmp(r->value, value, s->value_bytes) != 0)
		outcome_fail("key:%08u has an incorrect value", key);
}

static uint32_t collect(struct cairn *c, struct schedule *s, struct window *windows)
{
	static struct cairn_result results[BATCH];
	uint32_t count = cairn_poll(c, results, BATCH);
	uint64_t now_ns = count ? outcome_clock_ns() : 0;

	for (const struct cairn_result *r = results; r < results + count; r++) {
		enum schedule_kind kind = r->kind == CAIRN_GET ? SCHEDULE_READ : SCHEDULE_WRITE;
		struct window *w = &windows[kind];

		check(s, r, w->requests[r->tag].key);
		schedule_finish(s, kind, w->requests[r->tag].arrival_ns, now_ns);
		w->tags[--w->used] = (uint32_t)r->tag;
	}
	return count;
}

/* Sleeps until a result is ready, which returns true, or until the next arrival. */
static bool await(struct cairn *c, const struct schedule *s)
{
	uint64_t sleep_ns = schedule_sleep_ns(s, true);

	if (cairn_open(c) != 0)
		return cairn_wait(c, sleep_ns) == 1;
	nanosleep(&(struct timespec) { .tv_nsec = (long)sleep_ns }, NULL);
	return false;
}

static struct cairn_dpdk *open_port(const struct drive *d)
{
	char error[CAIRN_DPDK_ERROR_BYTES];
	const struct cairn_dpdk_options options = { .device = d->device,
						    .address = d->own_address,
						    .error = error };
	struct cairn_dpdk *port = NULL;

	if (d->device && cairn_dpdk_open(&options, &port) != 0)
		outcome_fail("%s", error);
	return port;
}

static struct cairn *open_handle(const struct drive *d, struct cairn_dpdk *port)
{
	char error[CAIRN_ERROR_BYTES];
	const struct cairn_options options = { .endpoints = d->address,
					       .operations_max = SCHEDULE_KINDS * DRIVE_WINDOW,
					       .error = error };
	struct cairn_result result;
	struct cairn *c;

	if (cairn_connect(&options, &c) != 0)
		outcome_fail("%s", error);
	if (port)
		must(cairn_dpdk_attach(port, c) == 0);
	else if (d->polls)
		cairn_set_polling(c, CAIRN_NEVER);
	/* Open a session with every shard before the clock starts. */
	for (uint32_t i = 0; i < WARMUP_READS; i++)
		if (cairn_get(c, (struct cairn_bytes) { &i, sizeof(i) }, &result) !=
		    CAIRN_NOT_FOUND)
			outcome_fail("%s: %s", d->address, cairn_status_name(result.status));
	return c;
}

void drive_cairn(const struct drive *d, struct schedule *s)
{
	static struct window windows[SCHEDULE_KINDS];

	if (s->in_flight > DRIVE_WINDOW || s->value_bytes > CAIRN_VALUE_BYTES_MAX)
		outcome_fail("use at most inflight=%u and value=%u", DRIVE_WINDOW,
			     (unsigned)CAIRN_VALUE_BYTES_MAX);
	struct cairn_dpdk *port = open_port(d);
	struct cairn *c = open_handle(d, port);

	for (uint32_t i = 0; i < DRIVE_WINDOW; i++)
		windows[SCHEDULE_READ].tags[i] = windows[SCHEDULE_WRITE].tags[i] = i;
	for (schedule_start(s); schedule_advance(s);) {
		submit(c, d->ttl_ns, s, SCHEDULE_READ, &windows[SCHEDULE_READ]);
		submit(c, d->ttl_ns, s, SCHEDULE_WRITE, &windows[SCHEDULE_WRITE]);
		if (d->polls || await(c, s))
			while (collect(c, s, windows) == BATCH && cairn_open(c) != 0)
				continue;
	}
	cairn_close(c);
	cairn_dpdk_close(port);
}
