/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Passes log lines to a thread that writes them to standard error. Only that thread waits if the
 * reader or the disk stalls. It starts with the first line.
 */
#ifndef CAIRN_MGMT_COMMON_LOG_QUEUE_H
#define CAIRN_MGMT_COMMON_LOG_QUEUE_H

#include <stdbool.h>
#include <stdint.h>

#define LOG_QUEUE_LINES	     256u
#define LOG_QUEUE_LINE_BYTES 2048u

/*
 * Queues a line, which ends with a newline. Returns false if the queue is full. If `ret_record` is
 * not NULL, the line is also flushed to disk, and gets a number for log_queue_is_stored.
 */
bool log_queue_add(const char *line, uint32_t *ret_record);

/* Returns true if the record has been written, and flushed if standard error is a file. */
bool log_queue_is_stored(uint32_t record);

/* Returns the number of lines whose write has failed since the last call. */
unsigned long log_queue_take_failures(void);

/*
 * A thread inherits the privileges of its creator. A process that gives up privileges therefore
 * holds the lines back until it has done so.
 */
void log_queue_hold(void);
void log_queue_release(void);

/* Waits up to a second for the queued lines. exit and abort do so implicitly, but not _exit. */
void log_queue_flush(void);

#endif
