/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/log.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/common/log_fields.h"

#define SUPPRESSED_BYTES 40u

static const char *log_program = "cairn";
static pthread_mutex_t log_lock = PTHREAD_MUTEX_INITIALIZER; /* for the tokens and their time */
static double log_tokens = LOG_LINES_BURST;
static double log_last;
static _Atomic unsigned long log_suppressed;

void log_start(const char *program)
{
	log_program = program;
}

static bool allowed(const struct timespec *now)
{
	double t = (double)now->tv_sec + (double)now->tv_nsec / 1e9;

	pthread_mutex_lock(&log_lock);
	if (t > log_last)
		log_tokens += (t - log_last) * LOG_LINES_PER_SECOND;
	log_last = t;
	if (log_tokens > LOG_LINES_BURST)
		log_tokens = LOG_LINES_BURST;
	bool has_token = log_tokens >= 1;

	if (has_token)
		log_tokens -= 1;
	else
		log_suppressed++;
	pthread_mutex_unlock(&log_lock);
	return has_token;
}

/* Returns false if the queue is full. */
__attribute__((format(printf, 4, 0))) static bool put_line(enum log_level level, const char *event,
							   uint32_t *ret_record, const char *format,
							   va_list args)
{
	static const char *const names[] = { "info", "warning", "error" };
	char line[LOG_QUEUE_LINE_BYTES], when[32];
	struct timespec now;
	struct tm tm;

	clock_gettime(CLOCK_REALTIME, &now);
	gmtime_r(&now.tv_sec, &tm);
	strftime(when, sizeof(when), "%Y-%m-%dT%H:%M:%S", &tm);
	snprintf(line, sizeof(line), "%s.%03ldZ %s %s[%d] %s", when, now.tv_nsec / 1000000,
		 names[level], log_program, (int)getpid(), event);
	log_fields_append(line, sizeof(line) - SUPPRESSED_BYTES, format, args);
	unsigned long suppressed = atomic_exchange(&log_suppressed, 0) + log_queue_take_failures();

	snprintf(line + strlen(line), SUPPRESSED_BYTES, suppressed ? " suppressed=%lu\n" : "\n",
		 suppressed);
	if (log_queue_add(line, ret_record))
		return true;
	log_suppressed += suppressed + 1;
	return false;
}

void log_event(enum log_level level, const char *event, const char *format, ...)
{
	struct timespec now;
	va_list args;

	clock_gettime(CLOCK_REALTIME, &now);
	if (!allowed(&now))
		return;
	va_start(args, format);
	(void)put_line(level, event, NULL, format, args);
	va_end(args);
}

bool log_record(uint32_t *ret_record, const char *event, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	bool is_queued = put_line(LOG_LEVEL_INFO, event, ret_record, format, args);

	va_end(args);
	return is_queued;
}

void log_problem(enum log_level level, const char *event, const struct problem *p)
{
	char code[16];

	log_event(level, event, "id=%s problem=%s text=\"%s\" cure=\"%s\"",
		  problem_code(p->id, code), problem_name(p->id), p->text, p->cure);
}
