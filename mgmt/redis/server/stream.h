/* SPDX-License-Identifier: Apache-2.0 */
/* stream.h: the socket of a connection, with TLS or without. It never waits. */
#ifndef CAIRN_MGMT_REDIS_SERVER_STREAM_H
#define CAIRN_MGMT_REDIS_SERVER_STREAM_H

#include <openssl/ssl.h>

#include "mgmt/redis/gateway/connection.h"
#include "mgmt/redis/server/batch_io.h"

/* Its descriptor is watched for edges: what it can do is remembered until that fails. */
struct stream {
	int fd;
	SSL_CTX *context;      /* NULL: no TLS */
	SSL *ssl;	       /* made when the client speaks */
	struct list handshake; /* it is under way */
	struct connection *connection;
	bool readable, writable, hung_up;
};

/* stream_open: takes the descriptor. stream_close: closes it, and the connection. */
struct stream *stream_open(struct gateway *g, int fd, SSL_CTX *context,
			   enum connection_origin origin);
void stream_close(struct stream *s);

/* stream_note: what epoll has said of it. */
void stream_note(struct stream *s, uint32_t events);

/* Whether stream_read or stream_write has something to do. */
bool stream_can_read(const struct stream *s);
bool stream_can_write(const struct stream *s);

/* For up to TRANSFERS_MAX that can. Each is served once: others have their turn, too. */
void stream_read(struct stream *const *streams, uint32_t count);
void stream_write(struct stream *const *streams, uint32_t count);

#endif
