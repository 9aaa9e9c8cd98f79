/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/resp/reply.h"

#define HEAD_BYTES (TEXT_INTEGER_BYTES + 3u)

static bool has_space(struct reply *r, size_t bytes)
{
	r->too_long |=
		r->out.bytes + bytes > REPLY_BYTES_MAX || !buffer_may_grow(r->out.account, bytes);
	return !r->too_long;
}

/* Write a type byte and a number. */
static void head(struct reply *r, uint8_t type, int64_t number)
{
	uint8_t *at = buffer_reserve(&r->out, HEAD_BYTES);
	size_t digits = text_of_integer(number, at + 1).bytes;

	at[0] = type;
	memcpy(at + 1 + digits, "\r\n", 2);
	r->out.bytes += digits + 3;
}

void reply_raw(struct reply *r, struct text elements)
{
	if (has_space(r, elements.bytes))
		buffer_add(&r->out, elements);
}

void reply_status(struct reply *r, const char *status)
{
	reply_raw(r, text_of("+"));
	reply_raw(r, text_of(status));
	reply_raw(r, text_of("\r\n"));
}

void reply_ok(struct reply *r)
{
	reply_raw(r, text_of("+OK\r\n"));
}

void reply_integer(struct reply *r, int64_t number)
{
	if (has_space(r, HEAD_BYTES))
		head(r, ':', number);
}

size_t reply_encode_bulk(struct buffer *out, struct text t)
{
	uint8_t *at = buffer_reserve(out, HEAD_BYTES + t.bytes + 2);
	size_t digits = text_of_integer((int64_t)t.bytes, at + 1).bytes,
	       bytes = digits + t.bytes + 5;

	at[0] = '$';
	memcpy(at + 1 + digits, "\r\n", 2);
	memcpy(at + 3 + digits, t.data, t.bytes);
	memcpy(at + bytes - 2, "\r\n", 2);
	out->bytes += bytes;
	return bytes;
}

void reply_bulk(struct reply *r, struct text t)
{
	if (has_space(r, HEAD_BYTES + t.bytes))
		reply_encode_bulk(&r->out, t);
}

void reply_string(struct reply *r, const char *string)
{
	reply_bulk(r, text_of(string));
}

void reply_null(struct reply *r)
{
	reply_raw(r, text_of(r->resp3 ? "_\r\n" : "$-1\r\n"));
}

void reply_null_array(struct reply *r)
{
	reply_raw(r, text_of(r->resp3 ? "_\r\n" : "*-1\r\n"));
}

void reply_lines(struct reply *r, struct text t)
{
	if (!r->resp3) {
		reply_bulk(r, t);
		return;
	}
	head(r, '=', (int64_t)t.bytes + 4);
	reply_raw(r, text_of("txt:"));
	reply_raw(r, t);
	reply_raw(r, text_of("\r\n"));
}

/* Errors quote client input. Blank out control characters, which could split the reply in two. */
bool reply_error(struct reply *r, const char *format, ...)
{
	size_t from = r->out.bytes;
	va_list arguments;

	buffer_add(&r->out, text_of("-"));
	va_start(arguments, format);
	buffer_vprintf(&r->out, format, arguments);
	va_end(arguments);
	for (size_t i = from; i < r->out.bytes; i++)
		if (r->out.data[i] < ' ')
			r->out.data[i] = ' ';
	buffer_add(&r->out, text_of("\r\n"));
	return false;
}

void reply_array(struct reply *r, size_t count)
{
	head(r, '*', (int64_t)count);
}

void reply_map(struct reply *r, size_t count)
{
	head(r, r->resp3 ? '%' : '*', (int64_t)(r->resp3 ? count : 2 * count));
}

void reply_set(struct reply *r, size_t count)
{
	head(r, r->resp3 ? '~' : '*', (int64_t)count);
}

void reply_push(struct reply *r, size_t count)
{
	head(r, r->resp3 ? '>' : '*', (int64_t)count);
}

struct reply reply_temporary(const struct reply *r)
{
	return (struct reply) { .out.account = r->out.account, .resp3 = r->resp3 };
}

void reply_take(struct reply *r, struct reply *elements)
{
	r->too_long |= elements->too_long;
	reply_raw(r, buffer_text(&elements->out));
	buffer_free(&elements->out);
}
