/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log.h: one line per event on standard error: UTC time, level, program, event, then key=value
 * pairs. At most LOG_LINES_PER_SECOND on average: what exceeds it is counted and the count printed.
 * No call waits for the write (log_queue.h). Polling threads never log.
 * Used by the daemons; the CLI prints its own way.
 */
#ifndef CAIRN_MGMT_COMMON_LOG_H
#define CAIRN_MGMT_COMMON_LOG_H

#include <stdbool.h>

#include "mgmt/common/log_queue.h"
#include "mgmt/common/problem.h"

#define LOG_LINES_PER_SECOND 20u
#define LOG_LINES_BURST	     100u

enum log_level { LOG_LEVEL_INFO, LOG_LEVEL_WARNING, LOG_LEVEL_ERROR };

/* log_start: program's name, a string that stays. */
void log_start(const char *program);

/* log_event: event is one word; log_fields.h describes the format. */
void log_event(enum log_level level, const char *event, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/*
 * The same without the rate limit. Returns false if the queue is full. log_queue_add describes
 * `ret_record`, which may be NULL.
 */
bool log_record(uint32_t *ret_record, const char *event, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* log_problem: an error line with id, text and cure. */
void log_problem(enum log_level level, const char *event, const struct problem *p);

#endif
