/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/log_queue.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FLUSH_MS    1000u
#define STACK_BYTES (256u << 10)

struct line {
	uint32_t record; /* 0 for an ordinary line */
	char text[LOG_QUEUE_LINE_BYTES];
};

/* Any thread may change this under the lock. The writer owns the oldest line without it. */
static struct {
	pthread_mutex_t lock;
	pthread_cond_t has_lines;
	bool is_held, has_writer;
	uint32_t records;
	_Atomic uint64_t added, written;
	_Atomic uint32_t last_record, last_failed_record;
	_Atomic unsigned long failures;
} queue = { .lock = PTHREAD_MUTEX_INITIALIZER, .has_lines = PTHREAD_COND_INITIALIZER };

static struct line lines[LOG_QUEUE_LINES];

/* Also succeeds for a pipe, a socket or a terminal, which cannot be flushed. */
static bool flush_stderr(void)
{
	return fdatasync(STDERR_FILENO) == 0 || errno == EINVAL || errno == EROFS;
}

/* A line normally takes one write, so that the lines of several processes do not mix. */
static bool write_line(const struct line *line)
{
	for (const char *rest = line->text; *rest;) {
		ssize_t bytes = write(STDERR_FILENO, rest, strlen(rest));

		if (bytes > 0)
			rest += bytes;
		else if (bytes < 0 && errno == EAGAIN)
			(void)poll(&(struct pollfd) { STDERR_FILENO, POLLOUT, 0 }, 1, -1);
		else if (bytes == 0 || errno != EINTR)
			return false;
	}
	return !line->record || flush_stderr();
}

static void *write_lines(void *unused)
{
	for (;;) {
		pthread_mutex_lock(&queue.lock);
		while (queue.written == queue.added)
			pthread_cond_wait(&queue.has_lines, &queue.lock);
		pthread_mutex_unlock(&queue.lock);

		const struct line *line = &lines[queue.written % LOG_QUEUE_LINES];
		bool has_failed = !write_line(line);

		queue.failures += has_failed;
		if (line->record && has_failed)
			queue.last_failed_record = line->record;
		if (line->record)
			queue.last_record = line->record;
		queue.written++;
	}
	return unused;
}

/* This is safe in a signal handler. */
static void await_writer(void)
{
	uint64_t added = queue.added;

	for (unsigned ms = 0; queue.written < added && ms < FLUSH_MS; ms++)
		(void)poll(NULL, 0, 1);
}

static void flush_before_abort(int number)
{
	await_writer();
	signal(number, SIG_DFL);
	raise(number);
}

/* The parent writes the lines that it has queued. */
static void reset_in_child(void)
{
	pthread_mutex_init(&queue.lock, NULL);
	pthread_cond_init(&queue.has_lines, NULL);
	queue.has_writer = false;
	queue.written = queue.added;
}

static void install_handlers(void)
{
	atexit(log_queue_flush);
	signal(SIGABRT, flush_before_abort);
	pthread_atfork(NULL, NULL, reset_in_child);
}

/* The caller has the lock. If no thread can be started, the next line tries again. */
static void wake_writer(void)
{
	pthread_attr_t attributes;
	pthread_t writer;
	sigset_t all;

	pthread_cond_signal(&queue.has_lines);
	if (queue.has_writer || queue.is_held || queue.written == queue.added)
		return;
	sigfillset(&all);
	pthread_attr_init(&attributes);
	pthread_attr_setsigmask_np(&attributes, &all);
	pthread_attr_setstacksize(&attributes, STACK_BYTES);
	pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
	queue.has_writer = pthread_create(&writer, &attributes, write_lines, NULL) == 0;
	pthread_attr_destroy(&attributes);
	if (queue.has_writer)
		pthread_setname_np(writer, "cairn-log");
}

bool log_queue_add(const char *text, uint32_t *ret_record)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, install_handlers);
	pthread_mutex_lock(&queue.lock);
	bool fits = queue.added - queue.written < LOG_QUEUE_LINES;

	if (fits) {
		struct line *line = &lines[queue.added % LOG_QUEUE_LINES];

		snprintf(line->text, sizeof(line->text), "%s", text);
		line->record = ret_record ? ++queue.records : 0;
		if (ret_record)
			*ret_record = line->record;
		queue.added++;
	}
	wake_writer();
	pthread_mutex_unlock(&queue.lock);
	return fits;
}

/* After a failure, earlier records count as lost too. */
bool log_queue_is_stored(uint32_t record)
{
	return record <= queue.last_record && record > queue.last_failed_record;
}

unsigned long log_queue_take_failures(void)
{
	return atomic_exchange(&queue.failures, 0);
}

static void set_held(bool is_held)
{
	pthread_mutex_lock(&queue.lock);
	queue.is_held = is_held;
	wake_writer();
	pthread_mutex_unlock(&queue.lock);
}

void log_queue_hold(void)
{
	set_held(true);
}

void log_queue_release(void)
{
	set_held(false);
}

void log_queue_flush(void)
{
	log_queue_release();
	await_writer();
}
