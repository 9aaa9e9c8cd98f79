/* SPDX-License-Identifier: Apache-2.0 */
/* stream.h: a connection's non-blocking socket, with optional TLS. */
#ifndef CAIRN_MGMT_REDIS_SERVER_STREAM_H
#define CAIRN_MGMT_REDIS_SERVER_STREAM_H

#include <openssl/ssl.h>

#include "mgmt/redis/gateway/connection/connection.h"
#include "mgmt/redis/server/batch_io.h"

/* epoll is edge-triggered, so readiness is remembered until an operation would block. */
struct stream {
	int fd;
	SSL_CTX *context;      /* NULL without TLS */
	SSL *ssl;	       /* created when the client first sends data */
	struct list handshake; /* listed during the TLS handshake */
	struct connection *connection;
	bool readable, writable, hung_up;
};

/* Call once in each thread that serves streams. */
void stream_init_thread(void);

/* The stream owns fd. stream_close() closes both fd and the connection. */
struct stream *stream_open(struct gateway *g, int fd, SSL_CTX *context,
			   enum connection_origin origin);
void stream_close(struct stream *s);

/* Record the events that epoll reported. */
void stream_note(struct stream *s, uint32_t events);

/* Whether stream_read or stream_write has something to do. */
bool stream_can_read(const struct stream *s);
bool stream_can_write(const struct stream *s);

/* Serve up to TRANSFERS_MAX ready streams, each only once for fairness. */
void stream_read(struct stream *const *streams, uint32_t count);
void stream_write(struct stream *const *streams, uint32_t count);

#endif
