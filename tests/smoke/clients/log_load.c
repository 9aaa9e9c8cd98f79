/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The clients of logs.py. A record holds its own position, and a snapshot follows from its
 * position, so that any reader can check what it receives.
 *
 *   log_load ENDPOINTS LOG write SNAPSHOT_BYTES   competes for the log and prints its commits
 *   log_load ENDPOINTS LOG store SNAPSHOT_BYTES   stores one snapshot
 *   log_load ENDPOINTS LOG check                  prints the snapshot's size and the log's end
 *   log_load ENDPOINTS LOG speed                  measures appends, delivery and takeovers
 */
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "dataplane/client/include/cairn.h"

#define MS		 1000000ull
#define RECORD_WORDS	 8u
#define BATCH_RECORDS	 100u
#define SNAPSHOT_BATCHES 30u
#define BLOCK_WORDS	 4096u

static struct cairn *client;
static struct cairn_log *own;
static const char *name;
static uint64_t position, snapshot_bytes;

static void require(bool condition, const char *what)
{
	if (condition)
		return;
	fprintf(stderr, "log_load: %s: %s\n", what,
		own ? cairn_log_stop_text(cairn_log_status(own)->stop) : "no log");
	exit(1);
}

static uint64_t now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000 * MS + (uint64_t)t.tv_nsec;
}

static struct cairn_log *open_log(void)
{
	const struct cairn_log_options options = { name, "load", .create = 1, .pin_ns = 2000 * MS };
	struct cairn_log *opened;

	require(cairn_log_open(client, &options, &opened) == CAIRN_OK, "open");
	return opened;
}

static void check_event(const struct cairn_log_event *e)
{
	uint64_t word = 0;

	if (e->kind == CAIRN_LOG_EVENT_START) {
		position = e->position;
		snapshot_bytes = 0;
	}
	require(e->position == position, "a gap");
	for (size_t at = 0; at < e->data.bytes; at += sizeof(word)) {
		memcpy(&word, (const uint8_t *)e->data.data + at, sizeof(word));
		require(word == position + at +
					(e->kind == CAIRN_LOG_EVENT_SNAPSHOT ? snapshot_bytes : 0),
			"wrong data");
	}
	*(e->kind == CAIRN_LOG_EVENT_SNAPSHOT ? &snapshot_bytes : &position) += e->data.bytes;
}

static bool read_until(enum cairn_log_event_kind kind)
{
	const struct cairn_log_event *e;
	enum cairn_status status;

	do {
		status = cairn_log_read(own, CAIRN_NEVER, &e);
		if (status == CAIRN_OK)
			check_event(e);
	} while (status == CAIRN_OK ? e->kind != kind : status == CAIRN_NOT_FOUND);
	return status == CAIRN_OK;
}

static void append(uint32_t count)
{
	uint64_t record[RECORD_WORDS];

	while (count-- > 0) {
		for (uint32_t i = 0; i < RECORD_WORDS; i++)
			record[i] = position + i * sizeof(record[0]);
		cairn_log_append(own, (struct cairn_bytes) { record, sizeof(record) }, CAIRN_NEVER,
				 &position);
	}
}

static bool store_snapshot(uint64_t bytes)
{
	enum cairn_status status = cairn_log_snapshot_begin(own, position, 0);
	static uint64_t block[BLOCK_WORDS];

	for (uint64_t at = 0; status == CAIRN_OK && at < bytes; at += sizeof(block)) {
		for (uint32_t i = 0; i < BLOCK_WORDS; i++)
			block[i] = position + at + i * sizeof(block[0]);
		status = cairn_log_snapshot_write(
			own, (struct cairn_bytes) { block, sizeof(block) }, CAIRN_NEVER, NULL);
	}
	if (status == CAIRN_OK)
		status = cairn_log_snapshot_publish(own, CAIRN_NEVER);
	cairn_log_snapshot_abort(own); /* if a signal has interrupted it */
	return status == CAIRN_OK;
}

static void compete(uint64_t bytes)
{
	const struct cairn_log_event *none;

	cairn_log_claim(own, 300 * MS);
	if (!read_until(CAIRN_LOG_EVENT_WRITER))
		return;
	for (uint32_t i = 1; cairn_log_status(own)->stop == CAIRN_LOG_RUNNING; i++) {
		append(BATCH_RECORDS);
		if (cairn_log_commit(own, CAIRN_NEVER) == CAIRN_OK)
			printf("%" PRIu64 "\n", position);
		if (i % SNAPSHOT_BATCHES == 0)
			store_snapshot(bytes);
		cairn_log_read(own, 5 * MS, &none);
	}
}

static void take_over(void)
{
	cairn_log_claim(own, 0);
	require(read_until(CAIRN_LOG_EVENT_WRITER), "claim");
}

/* getrusage() is unsuitable: its peak includes the memory of the parent before the exec. */
static long peak_memory_kib(void)
{
	FILE *status = fopen("/proc/self/status", "re");
	char line[256];
	long kib = 0;

	require(status, "open /proc/self/status");
	while (fgets(line, sizeof(line), status))
		if (strncmp(line, "VmHWM:", 6) == 0)
			kib = strtol(line + 6, NULL, 10);
	fclose(status);
	require(kib > 0, "read the peak memory");
	return kib;
}

static void print_usage(uint64_t start_ns)
{
	printf("{\"snapshot_bytes\": %" PRIu64 ", \"end\": %" PRIu64
	       ", \"memory_kib\": %ld, \"ms\": %" PRIu64 "}\n",
	       snapshot_bytes, position, peak_memory_kib(), (uint64_t)((now_ns() - start_ns) / MS));
}

static uint64_t await_event(struct cairn_log *other, enum cairn_log_event_kind kind)
{
	const struct cairn_log_event *e;

	do
		require(cairn_log_read(other, CAIRN_NEVER, &e) == CAIRN_OK, "read");
	while (e->kind != kind);
	return now_ns();
}

static void measure(void)
{
	const uint64_t rounds = 50, records = 200000;
	uint64_t delivery_ns = 0, start_ns, end_ns;
	const struct cairn_log_event *none;
	struct cairn_log *follower;

	take_over();
	start_ns = now_ns();
	append((uint32_t)records);
	require(cairn_log_commit(own, CAIRN_NEVER) == CAIRN_OK, "commit");
	printf("64-byte records per second: %" PRIu64 "\n",
	       (uint64_t)(records * 1000 * MS / (now_ns() - start_ns)));
	follower = open_log();
	await_event(follower, CAIRN_LOG_EVENT_SYNCED);
	for (uint64_t i = 0; i < rounds; i++) {
		cairn_log_read(own, 17 * MS, &none);
		start_ns = now_ns();
		append(1);
		delivery_ns += await_event(follower, CAIRN_LOG_EVENT_RECORD) - start_ns;
	}
	printf("append to idle follower, mean: %" PRIu64 " us\n", delivery_ns / rounds / 1000);
	cairn_log_claim(follower, 10000 * MS);
	cairn_log_read(own, 50 * MS, &none);
	start_ns = now_ns();
	cairn_log_release(own, NULL, 0);
	end_ns = await_event(follower, CAIRN_LOG_EVENT_WRITER);
	printf("handover: %" PRIu64 " us\n", (end_ns - start_ns) / 1000);
	require(cairn_log_release(own, NULL, CAIRN_NEVER) == CAIRN_OK, "release");
	start_ns = now_ns();
	take_over();
	printf("forced takeover: %" PRIu64 " us\n", (now_ns() - start_ns) / 1000);
	cairn_log_close(follower);
}

int main(int argc, char **argv)
{
	const uint64_t bytes = argc > 4 ? strtoull(argv[4], NULL, 10) : 0, start_ns = now_ns();

	require(argc >= 4 && cairn_connect(&(struct cairn_options) { .endpoints = argv[1] },
					   &client) == 0,
		"usage");
	setvbuf(stdout, NULL, _IOLBF, 0);
	name = argv[2];
	own = open_log();
	while (strcmp(argv[3], "write") == 0) {
		compete(bytes);
		require(cairn_log_status(own)->stop <= CAIRN_LOG_REPLACED, "write");
		printf("stop %d\n", cairn_log_status(own)->stop);
		cairn_log_close(own);
		own = open_log();
	}
	if (strcmp(argv[3], "store") == 0) {
		take_over();
		append(1);
		require(store_snapshot(bytes), "snapshot");
		require(cairn_log_release(own, NULL, CAIRN_NEVER) == CAIRN_OK, "release");
	} else if (strcmp(argv[3], "speed") == 0) {
		measure();
	} else {
		require(read_until(CAIRN_LOG_EVENT_SYNCED), "check");
	}
	print_usage(start_ns);
	cairn_log_close(own);
	cairn_close(client);
	return 0;
}
