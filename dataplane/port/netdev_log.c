/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/netdev_log.h"

#include <pthread.h>
#include <stdarg.h>
#include <unistd.h>

#include <bpf/libbpf.h>
#include <xdp/libxdp.h>

#include "dataplane/port/idle.h"

#define LINES	       64u
#define VERBOSE_FACTOR 50u

/* The stream's lock protects all of it. */
static struct {
	FILE *stream;
	void (*sink)(const char *line);
	pthread_t owner;
	bool verbose, panicking;
	char line[LINES][NETDEV_LOG_BYTES];
	uint64_t written, flushed, cleared; /* line numbers */
	uint64_t tokens, refilled_s, dropped;
} messages;

static uint64_t oldest(void)
{
	return messages.written - min_u64(messages.written, LINES);
}

static void refill(void)
{
	uint64_t rate = messages.verbose ? VERBOSE_FACTOR : 1;
	uint64_t now_s = idle_clock_ns() / 1000000000 + NETDEV_LOG_BURST; /* starts with a burst */

	messages.tokens = min_u64(messages.tokens + (now_s - messages.refilled_s) * rate,
				  NETDEV_LOG_BURST * rate);
	messages.refilled_s = now_s;
}

static bool take_line(char text[NETDEV_LOG_BYTES])
{
	bool found = false;

	flockfile(messages.stream);
	refill();
	while (!found && messages.flushed < messages.written) {
		bool overwritten = messages.flushed < oldest();
		const char *line = messages.line[messages.flushed++ % LINES];

		/* The memif driver reports each attempt to reach a lab's switch as an error. */
		if (strstr(line, "memif") && !messages.verbose && !messages.panicking)
			continue;
		found = !overwritten && (messages.tokens > 0 || messages.panicking);
		messages.dropped += !found;
		if (found && messages.dropped > 0)
			snprintf(text, NETDEV_LOG_BYTES, "%.340s (%llu earlier lines were dropped)",
				 line, (unsigned long long)messages.dropped);
		else
			memcpy(text, line, NETDEV_LOG_BYTES);
	}
	if (found) {
		messages.tokens -= messages.tokens > 0;
		messages.dropped = 0;
	}
	funlockfile(messages.stream);
	return found;
}

void netdev_log_flush(void)
{
	char text[NETDEV_LOG_BYTES];

	while (messages.sink && take_line(text))
		messages.sink(text);
}

static ssize_t log_write(void *cookie, const char *text, size_t bytes)
{
	size_t n = min_u64(bytes, NETDEV_LOG_BYTES - 1);
	char *line = messages.line[messages.written % LINES];

	(void)cookie;
	while (n > 0 && text[n - 1] == '\n')
		n--;
	if (n == 0)
		return (ssize_t)bytes;
	for (size_t i = 0; i < n; i++)
		line[i] = (char)(text[i] == '"'			? '\''
				 : (unsigned char)text[i] < ' ' ? ' '
								: text[i]);
	line[n] = 0;
	messages.written++;
	/* DPDK writes the reason next, and then aborts the process. */
	messages.panicking |= strstr(line, "PANIC in ") != NULL;
	if (messages.panicking && !messages.sink)
		(void)!write(STDERR_FILENO, text, bytes);
	if (messages.panicking || pthread_equal(pthread_self(), messages.owner))
		netdev_log_flush();
	return (ssize_t)bytes;
}

void netdev_log_clear(void)
{
	flockfile(messages.stream);
	messages.cleared = messages.written;
	funlockfile(messages.stream);
}

const char *netdev_log_last(char text[NETDEV_LOG_BYTES])
{
	text[0] = 0;
	flockfile(messages.stream);
	if (messages.written > messages.cleared)
		memcpy(text, messages.line[(messages.written - 1) % LINES], NETDEV_LOG_BYTES);
	funlockfile(messages.stream);
	return text[0] ? text : NETDEV_LOG_NO_REASON;
}

/* Few drivers name the NIC, but the bus then adds "Requested device ADDRESS cannot be used". */
const char *netdev_log_probe_failure(const char *address, char text[NETDEV_LOG_BYTES])
{
	text[0] = 0;
	flockfile(messages.stream);
	for (uint64_t i = oldest(); i < messages.written && !text[0]; i++) {
		const char *line = messages.line[i % LINES];
		bool is_summary = i > oldest() && strstr(line, "Requested device");

		if (strstr(line, address) && (is_summary || !messages.verbose))
			memcpy(text, messages.line[(i - is_summary) % LINES], NETDEV_LOG_BYTES);
	}
	funlockfile(messages.stream);
	return text[0] ? text : NETDEV_LOG_NO_REASON;
}

__attribute__((format(printf, 1, 0))) static int add(const char *format, va_list args)
{
	char text[NETDEV_LOG_BYTES] = "";

	vsnprintf(text, sizeof(text), format, args);
	flockfile(messages.stream);
	log_write(NULL, text, strlen(text));
	funlockfile(messages.stream);
	return 0;
}

__attribute__((format(printf, 2, 0))) static int from_libbpf(enum libbpf_print_level level,
							     const char *format, va_list args)
{
	return level == LIBBPF_WARN || messages.verbose ? add(format, args) : 0;
}

__attribute__((format(printf, 2, 0))) static int from_libxdp(enum libxdp_print_level level,
							     const char *format, va_list args)
{
	return level == LIBXDP_WARN || messages.verbose ? add(format, args) : 0;
}

FILE *netdev_log_open(void (*sink)(const char *line), bool verbose)
{
	cookie_io_functions_t io = { .write = log_write };

	messages.sink = sink;
	messages.verbose = verbose;
	messages.owner = pthread_self();
	if (messages.stream)
		return messages.stream;
	messages.stream = fopencookie(NULL, "w", io);
	if (!messages.stream)
		return NULL;
	setvbuf(messages.stream, NULL, _IOLBF, NETDEV_LOG_BYTES);
	libbpf_set_print(from_libbpf);
	libxdp_set_print(from_libxdp);
	return messages.stream;
}
