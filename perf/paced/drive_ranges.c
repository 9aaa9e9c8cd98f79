/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The loads of perf/scenarios/ranges.py. Each client is a thread with its own handle. etcd_load.go
 * is the counterpart for etcd.
 */
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "dataplane/client/include/cairn.h"
#include "dataplane/client/include/cairn_lease.h"
#include "perf/paced/drive.h"
#include "replication/core/time_units.h"

#define GROUP	     100u /* keys under each prefix, and watches that start together */
#define WINDOW	     512u
#define VALUE_BYTES  64u
#define RECORD_BYTES 1024u
#define CLIENTS_MAX  64u

struct client {
	pthread_t thread;
	struct cairn *c;
	uint64_t random;
	uint32_t open;
	char key[48];
};

static const uint8_t value[RECORD_BYTES];
static uint64_t keys, interval_ns;
static struct schedule *schedule;
static void (*request)(struct client *c);

static uint64_t scramble(uint64_t n)
{
	return n * 0x9e3779b97f4a7c15ull;
}

static uint64_t draw(struct client *c)
{
	c->random ^= c->random << 13;
	c->random ^= c->random >> 7;
	return c->random ^= c->random << 17;
}

static void require(bool ok, enum cairn_status status)
{
	if (!ok)
		outcome_fail("a request has an unexpected result: %s", cairn_status_name(status));
}

static struct cairn_bytes name(struct client *c, const char *table, uint64_t n)
{
	snprintf(c->key, sizeof(c->key), "%s%016" PRIx64, table, scramble(n));
	return cairn_text(c->key);
}

static struct cairn_bytes any_group(struct client *c)
{
	return name(c, "g", draw(c) % (keys / GROUP));
}

static uint32_t read_all(struct client *c, struct cairn_range_options options, size_t value_bytes)
{
	const struct cairn_found *found;
	enum cairn_status status;
	struct cairn_scan *scan;
	uint32_t count = 0;

	options.values = 1;
	must(cairn_range_open(c->c, &options, &scan) == 0);
	for (; (status = cairn_scan_next(scan, &found)) == CAIRN_OK; count++)
		must(found->value.bytes == value_bytes);
	require(status == CAIRN_NOT_FOUND, status);
	cairn_scan_close(scan);
	return count;
}

static void range(struct client *c)
{
	const struct cairn_range_options options = { .prefix = any_group(c) };

	must(read_all(c, options, VALUE_BYTES) == GROUP);
}

static void ycsb_e(struct client *c)
{
	struct cairn_range_options options = { .prefix = cairn_text("user") };
	struct cairn_result r;

	if (draw(c) % 100 < 5) {
		cairn_put(c->c, name(c, "user", draw(c)),
			  (struct cairn_bytes) { value, RECORD_BYTES }, &r);
		require(r.status == CAIRN_OK, r.status);
		return;
	}
	options.start = name(c, "user", zipf_rank(&schedule->popularity, draw(c)));
	options.limit = 1 + draw(c) % GROUP;
	must(read_all(c, options, RECORD_BYTES) != 0);
}

static void watches(struct client *c)
{
	const struct cairn_watch_options options = { .key = any_group(c), .prefix = 1 };
	struct cairn_watcher *watchers[GROUP];
	const struct cairn_event *event;

	for (uint32_t i = 0; i < GROUP; i++)
		must(cairn_watch(c->c, &options, &watchers[i]) == CAIRN_OK);
	for (uint32_t i = 0; i < GROUP; i++) {
		for (uint32_t k = 0; k <= GROUP; k++) {
			enum cairn_status status =
				cairn_watch_next(watchers[i], 30 * NSEC_PER_SEC, &event);

			require(status == CAIRN_OK && event, status);
			must(event->kind == (k < GROUP ? CAIRN_EVENT_PUT : CAIRN_EVENT_SYNCED));
		}
	}
	for (uint32_t i = 0; i < GROUP; i++)
		cairn_watch_close(watchers[i]);
}

static void leases(struct client *c)
{
	uint64_t *ids = NULL;
	size_t count = 0;
	enum cairn_status status = cairn_lease_list(c->c, &ids, &count);

	require(status == CAIRN_OK && count != 0, status);
	free(ids);
}

static void drain(struct client *c, uint32_t open_max)
{
	struct cairn_result results[64];

	while (c->open > open_max) {
		uint32_t count = cairn_poll(c->c, results, ARRAY_LEN(results));

		for (uint32_t i = 0; i < count; i++)
			require(results[i].status == CAIRN_OK, results[i].status);
		c->open -= count;
		if (count == 0)
			cairn_wait(c->c, NSEC_PER_SEC);
	}
}

/* Writes c->key, without waiting unless the window is full. */
static void write_key(struct client *c, size_t bytes, uint64_t ttl_ns)
{
	struct cairn_op op = { CAIRN_PUT, CAIRN_ANY_SERVER, cairn_text(c->key),
			       .value = { value, bytes } };

	if (ttl_ns != 0) {
		op.kind = CAIRN_EDIT;
		op.change = CAIRN_CHANGE_PUT;
		op.expiry = CAIRN_EXPIRY_IN;
		op.time_ns = ttl_ns;
	}
	drain(c, WINDOW - 1);
	must(cairn_submit(c->c, &op) == CAIRN_OK);
	c->open++;
}

static void churn(struct client *c)
{
	name(c, "session", draw(c));
	write_key(c, VALUE_BYTES, NSEC_PER_SEC);
}

/* The keys of a group are written far apart, so that they are not neighbours in memory. */
static void fill(struct client *c, bool records)
{
	for (uint64_t i = 0; i < keys; i++) {
		if (records)
			name(c, "user", i);
		else
			snprintf(c->key, sizeof(c->key), "g%016" PRIx64 "/%06" PRIu64,
				 scramble(i % (keys / GROUP)), i / (keys / GROUP));
		write_key(c, records ? RECORD_BYTES : VALUE_BYTES, 0);
	}
	drain(c, 0);
}

static void *run(void *argument)
{
	struct client *c = argument;

	for (uint64_t sent_ns; (sent_ns = outcome_clock_ns()) < schedule->end_ns;) {
		uint64_t now_ns;

		request(c);
		schedule_record(schedule, sent_ns);
		now_ns = outcome_clock_ns();
		if (now_ns < sent_ns + interval_ns)
			usleep((useconds_t)((sent_ns + interval_ns - now_ns) / NSEC_PER_USEC));
	}
	drain(c, 0);
	return NULL;
}

static void choose(const char *load)
{
	static const struct {
		const char *name;
		void (*request)(struct client *c);
	} loads[] = { { "range", range },     { "paced", range },   { "ycsb-e", ycsb_e },
		      { "watches", watches }, { "leases", leases }, { "churn", churn } };

	for (size_t i = 0; i < ARRAY_LEN(loads); i++)
		if (strcmp(load, loads[i].name) == 0)
			request = loads[i].request;
	if (!request)
		outcome_fail("'%s' is not a load", load);
	interval_ns = strcmp(load, "paced") == 0 ? NSEC_PER_SEC / 10 : 0;
}

void drive_ranges(const struct drive *d, struct schedule *s)
{
	static struct client clients[CLIENTS_MAX];
	const struct cairn_options options = { .endpoints = d->address,
					       .timeout_ns = 30 * NSEC_PER_SEC,
					       .operations_max = WINDOW };

	schedule = s;
	keys = s->keys - s->keys % GROUP;
	if (keys == 0 || s->in_flight > CLIENTS_MAX)
		outcome_fail("use at least keys=%u and at most inflight=%u", GROUP, CLIENTS_MAX);
	for (uint32_t i = 0; i < s->in_flight; i++) {
		if (cairn_connect(&options, &clients[i].c) != 0)
			outcome_fail("cannot connect to '%s'", d->address);
		clients[i].random = scramble(outcome_clock_ns());
	}
	if (strcmp(d->load, "fill") == 0 || strcmp(d->load, "fill-ycsb") == 0) {
		fill(clients, strcmp(d->load, "fill") != 0);
		return;
	}
	choose(d->load);
	schedule_start(s);
	for (uint32_t i = 1; i < s->in_flight; i++)
		must(pthread_create(&clients[i].thread, NULL, run, &clients[i]) == 0);
	run(clients);
	for (uint32_t i = 1; i < s->in_flight; i++)
		pthread_join(clients[i].thread, NULL);
}
