/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/log_keep.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* Varlink messages are NUL-terminated JSON. journald replies once the sync is complete. */
static const char question[] = "{\"method\":\"io.systemd.Journal.Synchronize\"}";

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

void log_keep_init(struct log_keep *keep, const char *journal)
{
	*keep = (struct log_keep) { .fd = -1, .journal = is_journal() ? journal : NULL };
}

/* Return a socket with the request pending, or -1 if journald is not accessible. */
static int send_question(const char *journal)
{
	struct sockaddr_un at = { .sun_family = AF_UNIX };
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	snprintf(at.sun_path, sizeof(at.sun_path), "%s", journal);
	if (fd >= 0 && connect(fd, (const struct sockaddr *)&at, sizeof(at)) == 0 &&
	    send(fd, question, sizeof(question), MSG_NOSIGNAL) == (ssize_t)sizeof(question))
		return fd;
	if (fd >= 0)
		close(fd);
	return -1;
}

static void begin(struct log_keep *keep)
{
	keep->covered = keep->asked;
	keep->fd = send_question(keep->journal);
	if (keep->fd < 0)
		keep->kept = keep->covered;
}

uint32_t log_keep_ask(struct log_keep *keep)
{
	keep->asked++;
	if (!keep->journal) {
		(void)fdatasync(STDERR_FILENO); /* no effect on a pipe or terminal */
		keep->kept = keep->asked;
	} else if (keep->fd < 0) {
		begin(keep);
	}
	return keep->asked;
}

/* Consume the reply to the pending request, if it has arrived. */
static void hear(struct log_keep *keep)
{
	char text[512];
	ssize_t n;

	do
		n = recv(keep->fd, text, sizeof(text), 0);
	while (n > 0 && text[n - 1] != 0);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	close(keep->fd);
	keep->fd = -1;
	if (n > 0)
		keep->kept = keep->covered;
	/* Sync again if journald restarted or if more requests arrived in the meantime. */
	if (keep->kept != keep->asked)
		begin(keep);
}

bool log_keep_done(struct log_keep *keep, uint32_t number)
{
	if (keep->fd >= 0)
		hear(keep);
	return (int32_t)(keep->kept - number) >= 0;
}
