/* SPDX-License-Identifier: Apache-2.0 */
/*
 * outbox.h: a connection's unsent output. It consists of the connection's own bytes and of
 * references to published messages, which are stored once for all subscribers.
 */
#ifndef CAIRN_MGMT_REDIS_RESP_OUTBOX_H
#define CAIRN_MGMT_REDIS_RESP_OUTBOX_H

#include "mgmt/redis/resp/buffer.h"

/* Immutable, reference-counted bytes. */
struct outbox_message;

/* Initialize with outbox_init(). */
struct outbox {
	size_t bytes;	     /* unsent, in total */
	size_t shared_bytes; /* the part of `bytes` that is in messages */

	struct buffer own, references;
	size_t own_at, references_at, message_at; /* bytes already consumed */
	uint64_t own_sent; /* position of own_at in the stream of own bytes */
};

/* Copy `bytes` into a message that is charged to `account`. The caller holds one reference. */
struct outbox_message *outbox_message_new(struct account *account, struct text bytes);
void outbox_message_release(struct outbox_message *m);
size_t outbox_message_bytes(const struct outbox_message *m);
struct text outbox_message_text(const struct outbox_message *m);

/* outbox_clear() discards the output and frees all memory. The outbox remains usable. */
void outbox_init(struct outbox *o, struct account *account);
void outbox_clear(struct outbox *o);

/* Append output. outbox_take() may take over the buffer, which must have the outbox's account. */
void outbox_add(struct outbox *o, struct text bytes);
void outbox_take(struct outbox *o, struct buffer *bytes);
void outbox_share(struct outbox *o, struct outbox_message *m);

/* Append a RESP bulk string, which takes at most OUTBOX_BULK_BYTES more than its value. */
#define OUTBOX_BULK_BYTES (TEXT_INTEGER_BYTES + 5u)
void outbox_add_bulk(struct outbox *o, struct text value);

/*
 * Return a prefix of the output. Short fragments are gathered in `scratch`, whose size may be 0.
 * The prefix never becomes shorter until outbox_consume(), as the retry of a TLS write requires.
 */
struct text outbox_peek(const struct outbox *o, uint8_t *scratch, size_t scratch_bytes);
void outbox_consume(struct outbox *o, size_t bytes);

#endif
