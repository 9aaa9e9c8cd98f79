/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/monitoring/log_sync.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* Varlink messages are NUL-terminated JSON. journald replies once the sync is complete. */
static const char sync_request[] = "{\"method\":\"io.systemd.Journal.Synchronize\"}";

/* Whether standard error is the journal stream that systemd announced. */
static bool is_journal(void)
{
	const char *stream = getenv("JOURNAL_STREAM");
	char here[64];
	struct stat st;

	if (!stream || fstat(STDERR_FILENO, &st) < 0)
		return false;
	snprintf(here, sizeof(here), "%llu:%llu", (unsigned long long)st.st_dev,
		 (unsigned long long)st.st_ino);
	return strcmp(stream, here) == 0;
}

void log_sync_init(struct log_sync *sync, const char *journal)
{
	*sync = (struct log_sync) { .fd = -1, .journal = is_journal() ? journal : NULL };
}

/* Return a socket with the request pending, or -1 if journald is not accessible. */
static int send_request(const char *journal)
{
	struct sockaddr_un at = { .sun_family = AF_UNIX };
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	snprintf(at.sun_path, sizeof(at.sun_path), "%s", journal);
	if (fd >= 0 && connect(fd, (const struct sockaddr *)&at, sizeof(at)) == 0 &&
	    send(fd, sync_request, sizeof(sync_request), MSG_NOSIGNAL) ==
		    (ssize_t)sizeof(sync_request))
		return fd;
	if (fd >= 0)
		close(fd);
	return -1;
}

static void start_sync(struct log_sync *sync)
{
	sync->covered = sync->requested;
	sync->fd = send_request(sync->journal);
	if (sync->fd < 0)
		sync->durable = sync->covered;
}

/* Consume the reply to the pending request, if it has arrived. */
static void read_reply(struct log_sync *sync)
{
	char text[512];
	ssize_t n;

	do
		n = recv(sync->fd, text, sizeof(text), 0);
	while (n > 0 && text[n - 1] != 0);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	close(sync->fd);
	sync->fd = -1;
	if (n > 0)
		sync->durable = sync->covered;
}

bool log_sync_done(struct log_sync *sync, uint32_t number)
{
	if (!sync->journal)
		return true;
	if ((int32_t)(number - sync->requested) > 0)
		sync->requested = number;
	if (sync->fd >= 0)
		read_reply(sync);
	/* Also sync again if journald restarted, or if more records arrived in the meantime. */
	if (sync->fd < 0 && sync->durable != sync->requested)
		start_sync(sync);
	return (int32_t)(sync->durable - number) >= 0;
}
