/* SPDX-License-Identifier: Apache-2.0 */
/*
 * buffer.h: bytes that grow, and who pays for them. What a connection makes the gateway hold is on
 * its account, and that on the gateway's, so that one number bounds it.
 */
#ifndef CAIRN_MGMT_REDIS_RESP_BUFFER_H
#define CAIRN_MGMT_REDIS_RESP_BUFFER_H

#include <stdarg.h>

#include "mgmt/redis/resp/text.h"

struct account {
	size_t bytes, limit;
	struct account *above; /* pays, too; NULL: none */
	bool closed;	       /* it was refused something: its owner is to be ended */
};

/*
 * buffer_may_grow: for what is much larger than what was asked. The account above may be overdrawn
 * for a moment: its owner then ends who has most, not who came last.
 */
static inline bool buffer_may_grow(struct account *a, size_t bytes)
{
	if (!a)
		return true;
	a->closed |= a->bytes + bytes > a->limit ||
		     (a->above && a->above->bytes + bytes > a->above->limit + a->above->limit / 2);
	return !a->closed;
}

/* Zeros are an empty one that nobody pays for. */
struct buffer {
	uint8_t *data;
	size_t bytes, room;
	struct account *account;
};

/* buffer_alloc: memory that is not zeroed, on this account or (NULL) none. It aborts without. */
void *buffer_alloc(struct account *account, size_t bytes);
void buffer_release(struct account *account, void *memory, size_t bytes);

void buffer_grow(struct buffer *b, size_t more);

/* buffer_reserve: room for so many more bytes; returns where they go. */
static inline uint8_t *buffer_reserve(struct buffer *b, size_t more)
{
	if (!b->data || b->room - b->bytes < more)
		buffer_grow(b, more);
	return b->data + b->bytes;
}

/* buffer_add: t must not lie in b. */
static inline void buffer_add(struct buffer *b, struct text t)
{
	memcpy(buffer_reserve(b, t.bytes), t.data, t.bytes);
	b->bytes += t.bytes;
}

static inline struct text buffer_text(const struct buffer *b)
{
	return b->data ? (struct text) { b->data, b->bytes } : text_of("");
}

void buffer_printf(struct buffer *b, const char *format, ...) __attribute__((format(printf, 2, 3)));
void buffer_vprintf(struct buffer *b, const char *format, va_list arguments)
	__attribute__((format(printf, 2, 0)));

/* buffer_add_field: t behind its length, a u32. buffer_take_field: off *rest; false: no whole one.
 */
void buffer_add_field(struct buffer *b, struct text t);
bool buffer_take_field(struct text *rest, struct text *ret_field);

/* buffer_drop: its first bytes. buffer_free: all; it may be used again. */
void buffer_drop(struct buffer *b, size_t bytes);
void buffer_free(struct buffer *b);

#endif
