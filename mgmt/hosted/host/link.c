/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/link.h"

#include <errno.h>
#include <sys/socket.h>

#define READ_BYTES 65536u

void link_open(struct link *l, int poll, int fd)
{
	*l = (struct link) { 0 };
	socket_open(&l->socket, poll, fd);
}

void link_close(struct link *l)
{
	socket_close(&l->socket);
	buffer_free(&l->in);
	buffer_free(&l->out);
	*l = (struct link) { .socket.fd = -1 };
}

void link_flush(struct link *l)
{
	size_t bytes = link_unsent(l);

	if (bytes == 0 || !l->socket.writable)
		return;
	ssize_t result = send(l->socket.fd, l->out.data + l->out_at, bytes, MSG_NOSIGNAL);

	result = result < 0 ? -errno : result;
	socket_sent(&l->socket, result, bytes);
	l->is_broken |= result < 0 && !socket_is_transient(result);
	l->out_at += (size_t)max_i64(result, 0);
	buffer_compact(&l->out, &l->out_at);
}

void link_receive(struct link *l, size_t bytes_max)
{
	struct text reply;

	if (!l->socket.readable)
		return;
	if (l->in_at == l->in.bytes)
		l->in_at = l->in.bytes = 0;
	else
		buffer_compact(&l->in, &l->in_at);
	while (l->socket.readable && l->in.bytes - l->in_at < bytes_max) {
		ssize_t result =
			recv(l->socket.fd, buffer_reserve(&l->in, READ_BYTES), READ_BYTES, 0);

		result = result < 0 ? -errno : result;
		socket_received(&l->socket, result, READ_BYTES);
		l->is_broken |= result <= 0 && !socket_is_transient(result);
		l->in.bytes += (size_t)max_i64(result, 0);
	}
	for (; l->greetings > 0 && link_take(l, &reply); l->greetings--)
		l->is_broken |= reply.data[0] != '+';
}

struct text link_input(const struct link *l)
{
	return text_from(buffer_text(&l->in), l->in_at);
}

void link_skip(struct link *l, size_t bytes)
{
	l->in_at += bytes;
}

bool link_take(struct link *l, struct text *ret_value)
{
	struct text input = link_input(l), rest = text_from(input, l->scanned);
	enum framer_verdict verdict = framer_scan(&l->framer, &rest);

	l->scanned = input.bytes - rest.bytes;
	l->is_broken |= verdict == FRAMER_BAD;
	if (verdict != FRAMER_COMPLETE)
		return false;
	*ret_value = (struct text) { input.data, l->scanned };
	link_skip(l, l->scanned);
	l->scanned = 0;
	return true;
}

bool link_take_line(struct link *l, struct text *ret_line)
{
	for (;;) {
		struct text input = link_input(l);
		const uint8_t *end = memchr(input.data, '\n', input.bytes);

		if (!end)
			return false;
		size_t bytes = (size_t)(end - input.data);

		link_skip(l, bytes + 1);
		if (bytes > 1) {
			*ret_line = (struct text) { input.data, bytes - 1 };
			return true;
		}
	}
}
