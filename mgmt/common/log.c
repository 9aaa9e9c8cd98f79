/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/log.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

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

/* put_line: false: it could not be written. */
static bool put_line(enum log_level level, const char *event, const struct timespec *now,
		     const char *text)
{
	static const char *const names[] = { "info", "warning", "error" };
	char line[1536], when[32];
	struct tm tm;

	gmtime_r(&now->tv_sec, &tm);
	strftime(when, sizeof(when), "%Y-%m-%dT%H:%M:%S", &tm);
	int n = snprintf(line, sizeof(line), "%s.%03ldZ %s %s[%d] %s%s%s", when,
			 now->tv_nsec / 1000000, names[level], log_program, (int)getpid(), event,
			 text[0] ? " " : "", text);
	unsigned long suppressed = atomic_exchange(&log_suppressed, 0);

	if (suppressed > 0)
		n += snprintf(line + n, sizeof(line) - (size_t)n, " suppressed=%lu", suppressed);
	/* One write per line, so that lines of several processes do not mix. */
	line[n++] = '\n';
	if (write(STDERR_FILENO, line, (size_t)n) == n)
		return true;
	log_suppressed++;
	return false;
}

void log_event(enum log_level level, const char *event, const char *format, ...)
{
	struct timespec now;
	char text[1280];
	va_list args;

	clock_gettime(CLOCK_REALTIME, &now);
	if (!allowed(&now))
		return;
	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	(void)put_line(level, event, &now, text);
}

bool log_record(const char *event, const char *format, ...)
{
	struct timespec now;
	char text[1280];
	va_list args;

	clock_gettime(CLOCK_REALTIME, &now);
	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	return put_line(LOG_LEVEL_INFO, event, &now, text);
}

void log_problem(enum log_level level, const char *event, const struct problem *p)
{
	char code[16];

	log_event(level, event, "id=%s problem=%s text=\"%s\" cure=\"%s\"",
		  problem_code(p->id, code), problem_name(p->id), p->text, p->cure);
}
