/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/cluster/event_file.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "replication/core/crc.h"

#define CLOSE_WAIT_S 2

struct record {
	struct events_entry entry; /* with the sequence number 0 for the time of service */
	uint32_t cluster;	   /* the low half of the cluster's ID */
	uint32_t crc;
};

_Static_assert(sizeof(struct record) == 256 && offsetof(struct record, crc) == 252,
	       "this is a stored format");

struct event_file {
	int queue[2]; /* a pipe of records */
	pthread_t writer;
	uint32_t cluster;
	char path[CONFIG_PATH_BYTES + sizeof(EVENT_FILE_NAME)];
};

static off_t offset_of(uint64_t sequence)
{
	return (off_t)((sequence == 0 ? 0 : 1 + (sequence - 1) % EVENTS_MAX) *
		       sizeof(struct record));
}

/* The file is open only during a write, so that the disk of a stopped node can be unmounted. */
static void *write_records(void *context)
{
	const struct event_file *file = context;
	struct record batch[64];
	ssize_t bytes;

	while ((bytes = read(file->queue[0], batch, sizeof(batch))) > 0) {
		int fd = open(file->path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

		if (fd < 0)
			continue;
		for (size_t i = 0; i < (size_t)bytes / sizeof(*batch); i++)
			if (pwrite(fd, &batch[i], sizeof(*batch),
				   offset_of(batch[i].entry.sequence)) < 0)
				break;
		(void)fdatasync(fd);
		close(fd);
	}
	return NULL;
}

static uint64_t load(const struct event_file *file, struct events *events)
{
	FILE *stream = fopen(file->path, "re");
	uint64_t service_ns = 0;
	struct record r;

	for (uint32_t i = 0; stream && i <= EVENTS_MAX && fread(&r, sizeof(r), 1, stream); i++) {
		if (r.cluster != file->cluster || r.crc != crc32c(&r, offsetof(struct record, crc)))
			continue;
		if (r.entry.sequence == 0)
			service_ns = r.entry.unix_ns;
		else
			events_restore(events, &r.entry);
	}
	if (stream)
		fclose(stream);
	return service_ns;
}

uint64_t event_file_open(struct events *events, const struct config *c)
{
	struct event_file *file = calloc(1, sizeof(*file));

	must(file != NULL);
	file->cluster = (uint32_t)c->cluster_id;
	snprintf(file->path, sizeof(file->path), "%s/" EVENT_FILE_NAME, c->node_data);
	must(pipe2(file->queue, O_CLOEXEC) == 0 && fcntl(file->queue[1], F_SETFL, O_NONBLOCK) == 0);
	must(pthread_create(&file->writer, NULL, write_records, file) == 0);
	events->file = file;
	return load(file, events);
}

void event_file_store(struct event_file *file, const struct events_entry *entry)
{
	if (!file)
		return;
	struct record r = { .entry = *entry, .cluster = file->cluster };

	r.crc = crc32c(&r, offsetof(struct record, crc));
	(void)!write(file->queue[1], &r, sizeof(r)); /* the pipe is full if the disk has stalled */
}

void event_file_note_service(struct event_file *file, uint64_t unix_ns)
{
	event_file_store(file, &(struct events_entry) { .unix_ns = unix_ns });
}

void event_file_close(struct events *events)
{
	struct event_file *file = events->file;
	struct timespec deadline;

	events->file = NULL;
	close(file->queue[1]);
	clock_gettime(CLOCK_REALTIME, &deadline);
	deadline.tv_sec += CLOSE_WAIT_S;
	if (pthread_timedjoin_np(file->writer, NULL, &deadline) != 0)
		return; /* the thread still uses `file` */
	close(file->queue[0]);
	free(file);
}
