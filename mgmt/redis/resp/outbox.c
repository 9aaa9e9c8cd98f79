/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/resp/outbox.h"

#include "mgmt/redis/resp/reply.h"

struct outbox_message {
	struct account *account;
	size_t references, bytes;
	uint8_t data[];
};

struct insertion {
	uint64_t position; /* in the stream of own bytes */
	struct outbox_message *message;
};

struct outbox_message *outbox_message_new(struct account *account, struct text bytes)
{
	struct outbox_message *m = buffer_alloc(account, sizeof(*m) + bytes.bytes);

	*m = (struct outbox_message) { account, 1, bytes.bytes };
	memcpy(m->data, bytes.data, bytes.bytes);
	return m;
}

void outbox_message_release(struct outbox_message *m)
{
	if (--m->references == 0)
		buffer_release(m->account, m, sizeof(*m) + m->bytes);
}

struct text outbox_message_text(const struct outbox_message *m)
{
	return (struct text) { m->data, m->bytes };
}

size_t outbox_message_bytes(const struct outbox_message *m)
{
	return m->bytes;
}

void outbox_init(struct outbox *o, struct account *account)
{
	*o = (struct outbox) { .own.account = account, .references.account = account };
}

void outbox_clear(struct outbox *o)
{
	outbox_consume(o, o->bytes);
}

void outbox_add(struct outbox *o, struct text bytes)
{
	buffer_add(&o->own, bytes);
	o->bytes += bytes.bytes;
}

void outbox_add_bulk(struct outbox *o, struct text value)
{
	o->bytes += reply_encode_bulk(&o->own, value);
}

void outbox_take(struct outbox *o, struct buffer *bytes)
{
	if (bytes->bytes == 0)
		return;
	if (o->own.data) {
		outbox_add(o, buffer_text(bytes));
	} else {
		o->own = *bytes;
		o->bytes += bytes->bytes;
		*bytes = (struct buffer) { 0 };
	}
}

void outbox_share(struct outbox *o, struct outbox_message *m)
{
	struct insertion i = { o->own_sent + o->own.bytes - o->own_at, m };

	buffer_add(&o->references, (struct text) { (const uint8_t *)&i, sizeof(i) });
	m->references++;
	o->bytes += m->bytes;
	o->shared_bytes += m->bytes;
}

/*
 * Move past up to bytes_max contiguous bytes and return them. If they complete a message, it is
 * stored in *ret_finished. Nothing is freed, so this also works on a copy of the outbox.
 */
static struct text advance(struct outbox *o, size_t bytes_max, struct outbox_message **ret_finished)
{
	struct text t = text_from(buffer_text(&o->own), o->own_at);
	struct insertion i = { UINT64_MAX, NULL };

	if (o->references_at < o->references.bytes)
		memcpy(&i, o->references.data + o->references_at, sizeof(i));
	if (!i.message || i.position > o->own_sent) {
		t.bytes = min_u64(min_u64(t.bytes, i.position - o->own_sent), bytes_max);
		o->own_at += t.bytes;
		o->own_sent += t.bytes;
	} else {
		t.data = i.message->data + o->message_at;
		t.bytes = min_u64(i.message->bytes - o->message_at, bytes_max);
		o->message_at += t.bytes;
		o->shared_bytes -= t.bytes;
		if (o->message_at == i.message->bytes) {
			*ret_finished = i.message;
			o->references_at += sizeof(i);
			o->message_at = 0;
		}
	}
	o->bytes -= t.bytes;
	return t;
}

struct text outbox_peek(const struct outbox *o, uint8_t *scratch, size_t scratch_bytes)
{
	if (o->shared_bytes == 0)
		return text_from(buffer_text(&o->own), o->own_at);
	struct outbox cursor = *o;
	struct outbox_message *finished;
	struct text t = advance(&cursor, SIZE_MAX, &finished);
	size_t bytes = 0;

	if (t.bytes >= scratch_bytes)
		return t;
	for (; t.bytes > 0; t = advance(&cursor, scratch_bytes - bytes, &finished)) {
		memcpy(scratch + bytes, t.data, t.bytes);
		bytes += t.bytes;
	}
	return (struct text) { scratch, bytes };
}

void outbox_consume(struct outbox *o, size_t bytes)
{
	must(bytes <= o->bytes);
	while (bytes > 0) {
		struct outbox_message *finished = NULL;

		bytes -= advance(o, bytes, &finished).bytes;
		if (finished)
			outbox_message_release(finished);
	}
	buffer_compact(&o->own, &o->own_at);
	buffer_compact(&o->references, &o->references_at);
}
