/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/remote/remote_frame.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "replication/core/base.h"

void remote_frame_head(uint8_t out[REMOTE_FRAME_HEAD], uint8_t kind, uint8_t channel,
		       uint32_t bytes)
{
	memset(out, 0, REMOTE_FRAME_HEAD);
	out[0] = kind;
	out[1] = channel;
	store_u32(out + 4, bytes);
}

uint32_t remote_frame_number(const struct remote_frame *f, uint32_t index)
{
	return 4 * index + 4 <= f->bytes ? load_u32(f->data + 4 * index) : 0;
}

/* parse: 1: the frame at the buffer's start; 0: it is not whole yet; -1: it is none. */
static int parse(struct remote_frame_reader *r, struct remote_frame *ret_frame)
{
	const uint8_t *p = r->buffer;
	uint32_t bytes;

	if (r->have < REMOTE_FRAME_HEAD)
		return 0;
	bytes = load_u32(p + 4);
	if (p[0] < FRAME_WORDS || p[0] > FRAME_EXIT || p[2] != 0 || p[3] != 0 ||
	    bytes > REMOTE_FRAME_DATA_MAX)
		return -1;
	if (r->have < REMOTE_FRAME_HEAD + bytes)
		return 0;
	r->used = REMOTE_FRAME_HEAD + bytes;
	*ret_frame = (struct remote_frame) { p[0], p[1], bytes, p + REMOTE_FRAME_HEAD };
	return 1;
}

int remote_frame_next(struct remote_frame_reader *r, bool fill, struct remote_frame *ret_frame)
{
	ssize_t n;
	int rc;

	if (r->used) {
		r->have -= r->used;
		memmove(r->buffer, r->buffer + r->used, r->have);
		r->used = 0;
	}
	rc = parse(r, ret_frame);
	if (rc != 0 || !fill)
		return rc;
	n = read(r->fd, r->buffer + r->have, sizeof(r->buffer) - r->have);
	if (n < 0 && (errno == EINTR || errno == EAGAIN))
		return 0;
	if (n <= 0)
		return -1;
	r->have += (size_t)n;
	return parse(r, ret_frame);
}

bool remote_frame_write(int fd, const void *data, size_t bytes)
{
	const uint8_t *p = data;

	while (bytes > 0) {
		ssize_t n = write(fd, p, bytes);

		if (n < 0 && errno != EINTR)
			return false;
		if (n > 0) {
			p += n;
			bytes -= (size_t)n;
		}
	}
	return true;
}
