/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn-example-log: a highly available ticket dispenser. Run several instances and kill the one
 * that prints tickets. Another takes over within a second, and no ticket is ever printed twice.
 *
 *   cairn-example-log host:port,host:port,host:port
 */
#include <stdio.h>

#ifdef CAIRN_IN_TREE
#include "dataplane/client/include/cairn.h"
#else
#include <cairn.h>
#endif

#define MS 1000000ull

/* The state is the number of issued tickets. A record adds to it, and a snapshot is its value. */
static uint64_t tickets;

/* Rebuilds the state and keeps it current until this process is the writer. */
static enum cairn_status follow(struct cairn_log *log)
{
	const struct cairn_log_event *e;
	enum cairn_status status;

	tickets = 0;
	cairn_log_claim(log, 500 * MS);
	for (;;) {
		status = cairn_log_read(log, CAIRN_NEVER, &e);
		if (status == CAIRN_NOT_FOUND) /* a signal */
			continue;
		if (status != CAIRN_OK || e->kind == CAIRN_LOG_EVENT_WRITER)
			return status;
		if (e->kind == CAIRN_LOG_EVENT_SNAPSHOT && e->data.bytes == sizeof(tickets))
			memcpy(&tickets, e->data.data, sizeof(tickets));
		if (e->kind == CAIRN_LOG_EVENT_RECORD)
			tickets += *(const uint8_t *)e->data.data;
	}
}

/* A snapshot lets the library delete the records before it. If one fails, the next one will do. */
static void take_snapshot(struct cairn_log *log, uint64_t position)
{
	const struct cairn_bytes state = { &tickets, sizeof(tickets) };

	if (cairn_log_snapshot_begin(log, position, 0) == CAIRN_OK &&
	    cairn_log_snapshot_write(log, state, CAIRN_NEVER, NULL) == CAIRN_OK)
		cairn_log_snapshot_publish(log, CAIRN_NEVER);
}

/* Issues tickets until the log stops. Nothing is printed before it is committed. */
static void serve(struct cairn_log *log)
{
	const uint8_t count = 1;
	const struct cairn_log_event *none;
	uint64_t position;

	while (cairn_log_append(log, (struct cairn_bytes) { &count, 1 }, CAIRN_NEVER, &position) ==
	       CAIRN_OK) {
		tickets += count;
		if (cairn_log_commit(log, CAIRN_NEVER) == CAIRN_OK)
			printf("ticket %llu\n", (unsigned long long)tickets);
		if (tickets % 100 == 0)
			take_snapshot(log, position);
		cairn_log_read(log, 10 * MS, &none); /* sleeps, but keeps sending heartbeats */
	}
}

int main(int argc, char **argv)
{
	const struct cairn_log_options log_options = {
		.name = "tickets", .application = "example", .create = 1, .pin_ns = 5000 * MS
	};
	char error[CAIRN_ERROR_BYTES] = "usage: cairn-example-log host:port,...";
	struct cairn_options options = { .endpoints = argc == 2 ? argv[1] : NULL, .error = error };
	enum cairn_log_stop stop = CAIRN_LOG_RUNNING;
	struct cairn_log *log;
	struct cairn *c;

	if (argc != 2 || cairn_connect(&options, &c) != 0) {
		fprintf(stderr, "%s\n", error);
		return 2;
	}
	setvbuf(stdout, NULL, _IOLBF, 0);
	/* After FENCED, TRIMMED and REPLACED, starting again is the fix. */
	while (stop <= CAIRN_LOG_REPLACED && cairn_log_open(c, &log_options, &log) == CAIRN_OK) {
		if (follow(log) == CAIRN_OK)
			serve(log);
		stop = cairn_log_status(log)->stop;
		fprintf(stderr, "%s\n", cairn_log_stop_text(stop));
		cairn_log_close(log);
	}
	cairn_close(c);
	return 1;
}
