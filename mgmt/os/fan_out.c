/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/os/fan_out.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "replication/core/base.h"

#define PIPE_BYTES (1 << 20) /* lets the children read at their own pace */

int fan_out_add(struct fan_out *f)
{
	int ends[2];

	must(f->count < FAN_OUT_MAX);
	must(pipe2(ends, O_CLOEXEC) == 0);
	(void)fcntl(ends[1], F_SETPIPE_SZ, PIPE_BYTES);
	f->fd[f->count++] = ends[1];
	return ends[0];
}

static ssize_t write_all(void *cookie, const char *data, size_t bytes)
{
	const struct fan_out *f = cookie;

	for (size_t i = 0; i < f->count; i++) {
		for (size_t at = 0; at < bytes;) {
			ssize_t written =
				TEMP_FAILURE_RETRY(write(f->fd[i], data + at, bytes - at));

			if (written < 0)
				return 0;
			at += (size_t)written;
		}
	}
	return (ssize_t)bytes;
}

FILE *fan_out_open(struct fan_out *f)
{
	static char buffer[PIPE_BYTES / 4];
	FILE *stream = fopencookie(f, "w", (cookie_io_functions_t) { .write = write_all });

	signal(SIGPIPE, SIG_IGN);
	if (stream)
		setvbuf(stream, buffer, _IOFBF, sizeof(buffer));
	return stream;
}
