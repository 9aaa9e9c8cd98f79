/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/netdev_log.h"

#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include <bpf/libbpf.h>
#include <xdp/libxdp.h>

static struct {
	FILE *stream;
	char text[NETDEV_LOG_BYTES]; /* under the lock of the stream */
} last;

static ssize_t log_write(void *cookie, const char *text, size_t bytes)
{
	size_t n = bytes < NETDEV_LOG_BYTES - 1 ? bytes : NETDEV_LOG_BYTES - 1;

	(void)cookie;
	if (bytes <= 1)
		return (ssize_t)bytes;
	/* DPDK aborts the process after these words: they are all that will be left of it. */
	if (bytes > 5 && memcmp(text, "PANIC", 5) == 0 && write(STDERR_FILENO, text, bytes) < 0)
		return (ssize_t)bytes;
	memcpy(last.text, text, n);
	while (n > 0 && last.text[n - 1] == '\n')
		n--;
	last.text[n] = 0;
	return (ssize_t)bytes;
}

void netdev_log_clear(void)
{
	flockfile(last.stream);
	last.text[0] = 0;
	funlockfile(last.stream);
}

const char *netdev_log_last(char text[NETDEV_LOG_BYTES])
{
	flockfile(last.stream);
	memcpy(text, last.text, NETDEV_LOG_BYTES);
	funlockfile(last.stream);
	return text[0] ? text : "no reason given";
}

static int silent(enum libbpf_print_level level, const char *format, va_list args)
{
	(void)level, (void)format, (void)args;
	return 0;
}

static int silent_xdp(enum libxdp_print_level level, const char *format, va_list args)
{
	(void)level, (void)format, (void)args;
	return 0;
}

FILE *netdev_log_open(void)
{
	cookie_io_functions_t io = { .write = log_write };

	if (last.stream)
		return last.stream;
	last.stream = fopencookie(NULL, "w", io);
	if (!last.stream)
		return NULL;
	setvbuf(last.stream, NULL, _IOLBF, NETDEV_LOG_BYTES);
	libbpf_set_print(silent);
	libxdp_set_print(silent_xdp);
	return last.stream;
}
