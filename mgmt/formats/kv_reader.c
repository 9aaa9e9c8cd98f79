/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/formats/kv_reader.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/os/clock.h"
#include "mgmt/os/saved_text.h"

#define PAUSE_MS 300  /* a pipe that is silent for so long has said enough to begin with */
#define BEGIN_MS 1000 /* and so has one that drips */

/* fill: more bytes behind those in the buffer; false: there are none. */
static bool fill(struct kv_reader *r)
{
	ssize_t count;

	if (r->stopped || r->fd < 0 || r->bytes == KV_READER_BYTES)
		return false;
	count = read(r->fd, r->buffer + r->bytes, KV_READER_BYTES - r->bytes);
	if (count > 0)
		r->bytes += (size_t)count;
	else
		r->stopped = count < 0 ? errno : -1;
	return count > 0;
}

/* would_wait: a pipe has nothing at the moment, and has not ended. */
static bool would_wait(const struct kv_reader *r, int ms)
{
	struct pollfd p = { .fd = r->fd, .events = POLLIN };

	return r->fd >= 0 && r->start < 0 && !r->stopped && poll(&p, 1, ms) == 0;
}

/* more: true when r->at is a byte to read. */
static bool more(struct kv_reader *r)
{
	if (r->at < r->bytes)
		return true;
	if (r->looking && r->start < 0)
		return false;
	r->later = r->brisk && would_wait(r, 0);
	if (r->later)
		return false;
	r->at = r->bytes = 0;
	return fill(r);
}

/* begin: what there is of a file or pipe to look at. */
static void begin(struct kv_reader *r)
{
	uint64_t end_ms;

	r->start = lseek(r->fd, 0, SEEK_CUR);
	if (!fill(r)) /* this waits for the first word */
		return;
	end_ms = clock_now_ms() + BEGIN_MS;
	while ((r->start >= 0 || (clock_now_ms() < end_ms && !would_wait(r, PAUSE_MS))) && fill(r))
		;
}

int kv_reader_open(struct kv_reader *r, int fd, const void *data, size_t bytes)
{
	*r = (struct kv_reader) { .fd = fd, .start = -1, .line_end = '\n' };
	r->buffer = malloc(fd < 0 && bytes > KV_READER_BYTES ? bytes : KV_READER_BYTES);
	r->line_size = 256;
	r->line = malloc(r->line_size);
	if (!r->buffer || !r->line) {
		kv_reader_close(r);
		return -ENOMEM;
	}
	if (fd < 0) {
		if (bytes)
			memcpy(r->buffer, data, bytes);
		r->bytes = bytes;
		r->stopped = -1;
	} else {
		begin(r);
	}
	if (r->bytes >= SAVED_TEXT_MARK_BYTES)
		r->at = r->first = saved_text_mark_bytes((const char *)r->buffer);
	return 0;
}

void kv_reader_close(struct kv_reader *r)
{
	free(r->buffer);
	free(r->line);
	r->buffer = NULL;
	r->line = NULL;
}

bool kv_reader_ends_in_cr(const struct kv_reader *r, bool quoted)
{
	bool in_cell = false, may_open = true, found = false;

	for (size_t i = r->first; i < r->bytes; i++) {
		uint8_t c = r->buffer[i];

		/* A quote inside an unquoted cell, as in 5" disk, is data. */
		bool toggles = quoted && c == '"' && (in_cell || may_open);

		in_cell ^= toggles;
		may_open = toggles || (c != 0 && strchr(",;\t|\r", c));
		if (c == '\n' && !in_cell)
			return false;
		/* A final CR may be the first half of CR LF. */
		found |= c == '\r' && !in_cell && i + 1 < r->bytes;
	}
	return found;
}

/* ---- lines ---- */

static bool append(struct kv_reader *r, const void *data, size_t bytes)
{
	size_t size = r->line_size;
	char *line;

	while (size - r->line_bytes <= bytes)
		size *= 2;
	if (size != r->line_size) {
		line = realloc(r->line, size);
		if (!line) {
			r->stopped = ENOMEM;
			r->cut = false;
			return false;
		}
		r->line = line;
		r->line_size = size;
	}
	memcpy(r->line + r->line_bytes, data, bytes);
	r->line_bytes += bytes;
	return true;
}

static void line_of_bytes(struct kv_reader *r)
{
	while (!r->line_ended && !r->cut && more(r)) {
		const uint8_t *from = r->buffer + r->at;
		const uint8_t *end = memchr(from, r->line_end, r->bytes - r->at);
		size_t count = end ? (size_t)(end - from) : r->bytes - r->at;

		r->cut = count > KV_READER_LINE_BYTES - r->line_bytes;
		if (r->cut) {
			count = KV_READER_LINE_BYTES - r->line_bytes;
			end = NULL;
		}
		if (!append(r, from, count))
			return;
		r->at += count + (end != NULL);
		r->line_ended = end != NULL;
	}
}

/* line_ends: of a piece that ends elsewhere. */
static uint64_t line_ends(const struct kv_reader *r)
{
	const char *end = r->line + r->line_bytes;
	uint64_t count = 0;

	for (const char *p = r->line; (p = memchr(p, '\n', (size_t)(end - p))); p++)
		count++;
	return count;
}

bool kv_reader_next(struct kv_reader *r)
{
	if (!r->later) {
		r->line_bytes = 0;
		r->continued = r->cut;
	}
	r->line_ended = r->later = r->cut = false;
	line_of_bytes(r);
	r->line[r->line_bytes] = '\0';
	if (r->later)
		return false;
	/*
	 * Half a line is one only where the file ends, not where reading failed or has not come to.
	 */
	if (!r->line_ended && !r->cut && (r->line_bytes == 0 || r->stopped != -1)) {
		r->error = r->stopped > 0 ? r->stopped : 0;
		return false;
	}
	r->lines += r->line_end == '\n' || r->line_end == '\r' ? !r->continued : line_ends(r);
	return true;
}

void kv_reader_look(struct kv_reader *r)
{
	r->looking = true;
}

void kv_reader_back(struct kv_reader *r)
{
	r->looking = r->cut = false;
	r->lines = 0;
	r->error = 0;
	if (r->start >= 0 && lseek(r->fd, r->start, SEEK_SET) >= 0) {
		r->stopped = 0;
		r->bytes = 0;
		while (fill(r))
			;
	}
	r->at = r->first;
}
