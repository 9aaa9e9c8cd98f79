/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/monitoring/last_backup.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/os/file.h"
#include "mgmt/os/waiter.h"

#define PATH_BYTES (CONFIG_PATH_BYTES + 32)

/* The writer thread owns the path and the line while the result is -EBUSY. */
static struct {
	_Atomic int result;
	char path[PATH_BYTES], line[64];
} record;

static const char *record_path(const struct config *c, char path[PATH_BYTES])
{
	snprintf(path, PATH_BYTES, "%s/last-backup", c->node_data);
	return path;
}

uint64_t last_backup_load(const struct config *c)
{
	char path[PATH_BYTES], line[64], *rest;

	if (!file_read_line(record_path(c, path), line, sizeof(line)))
		return 0;
	return strtoull(line, &rest, 16) == c->cluster_id ? strtoull(rest, NULL, 10) : 0;
}

/* Overwrite in place, because truncating would lose the previous record on a full disk. */
static void *write_record(void *unused)
{
	int fd = open(record.path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
	int rc = fd < 0 || write(fd, record.line, strlen(record.line)) < 0 ? -errno : 0;

	if (fd >= 0)
		close(fd);
	record.result = rc == -EBUSY ? -EIO : rc;
	return unused;
}

int last_backup_save(const struct config *c, uint64_t unix_s)
{
	pthread_t thread;

	if (atomic_exchange(&record.result, -EBUSY) == -EBUSY)
		return -EBUSY;
	record_path(c, record.path);
	snprintf(record.line, sizeof(record.line), "%" PRIx64 " %" PRIu64 "\n", c->cluster_id,
		 unix_s);
	int rc = pthread_create(&thread, NULL, write_record, NULL);

	if (rc == 0)
		pthread_detach(thread);
	else
		record.result = -rc;
	for (struct waiter waiter = waiter_start(50, 1); record.result == -EBUSY;)
		if (!waiter_pause(&waiter))
			break;
	return record.result;
}
