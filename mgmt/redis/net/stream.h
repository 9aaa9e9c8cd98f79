/* SPDX-License-Identifier: Apache-2.0 */
/* stream.h: a connected socket with optional TLS, for the gateway and the hosted relay. */
#ifndef CAIRN_MGMT_REDIS_NET_STREAM_H
#define CAIRN_MGMT_REDIS_NET_STREAM_H

#include <openssl/ssl.h>

#include "mgmt/redis/net/batch_io.h"
#include "mgmt/redis/net/socket.h"

#define STREAM_READ_BYTES     65536u
#define STREAM_HANDSHAKES_MAX 1024u /* per process; each can hold 200 KB in OpenSSL */

struct stream;

/* One thread's TLS handshakes. Beyond `count_max`, the oldest is passed to `evict`. */
struct stream_handshakes {
	struct list all;
	uint32_t count, count_max;
	void (*evict)(struct stream *s); /* arranges for stream_close(), but must not call it */
};

/* A stream without TLS needs only its socket to be initialized, and the rest to be zero. */
struct stream {
	struct socket socket;
	SSL_CTX *context; /* NULL without TLS */
	SSL *ssl;	  /* created for the first transfer */
	struct stream_handshakes *handshakes;
	struct list handshake; /* listed during the handshake */
	bool read_needs_space, write_needs_input;
};

/* Transfers in one direction. Set `count` to 0 to start a batch. */
struct stream_batch {
	uint32_t count;
	struct stream *stream[TRANSFERS_MAX];
	struct transfer transfer[TRANSFERS_MAX];
};

/* Take ownership of an accepted socket, and watch it. `context` may be NULL. */
void stream_accept(struct stream *s, int poll, int fd, SSL_CTX *context,
		   struct stream_handshakes *handshakes);

/* Close an accepted socket with Redis's error for too many clients. */
void stream_refuse(int fd);

/* Prepare an accepted stream for closing after its last reply. Later transfers bypass TLS. */
void stream_finish(struct stream *s, bool is_output_complete);
void stream_close(struct stream *s);

/* Return false if a transfer would block. */
static inline bool stream_can_read(const struct stream *s)
{
	return s->socket.readable && (!s->read_needs_space || s->socket.writable);
}

static inline bool stream_can_write(const struct stream *s)
{
	return s->socket.writable && (!s->write_needs_input || s->socket.readable);
}

static inline void stream_add(struct stream_batch *b, struct stream *s, void *data, size_t bytes)
{
	b->stream[b->count] = s;
	b->transfer[b->count++] = (struct transfer) { s->socket.fd, data, bytes, 0 };
}

/*
 * Attempt each transfer once, and set its result. A TLS error is -EPROTO. After -EAGAIN, the next
 * write to that stream must start with the same data.
 */
void stream_transfer(struct stream_batch *b, enum batch_io_way way);

#endif
