/* SPDX-License-Identifier: Apache-2.0 */
/* A stream whose data goes to the standard input of several child processes. */
#ifndef CAIRN_MGMT_OS_FAN_OUT_H
#define CAIRN_MGMT_OS_FAN_OUT_H

#include <stdio.h>

#define FAN_OUT_MAX 8u

/* Zero-initialise it. */
struct fan_out {
	int fd[FAN_OUT_MAX];
	size_t count;
};

/* Adds a pipe, and returns its reading end. The caller passes that to a child and closes it. */
int fan_out_add(struct fan_out *f);

/*
 * Returns a stream that writes to all pipes, or NULL without memory. A write fails if any child has
 * stopped reading. Closing the stream leaves the pipes open. A process may have one such stream at
 * a time, and ignores SIGPIPE from then on.
 */
FILE *fan_out_open(struct fan_out *f);

#endif
