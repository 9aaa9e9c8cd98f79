/* SPDX-License-Identifier: Apache-2.0 */
/* client.h: moves data between a client's stream and the gateway's connection. */
#ifndef CAIRN_MGMT_REDIS_SERVER_CLIENT_H
#define CAIRN_MGMT_REDIS_SERVER_CLIENT_H

#include "mgmt/redis/gateway/connection/connection.h"
#include "mgmt/redis/net/stream.h"
#include "mgmt/redis/server/listener.h"

/* What the clients of one thread share. */
struct clients {
	struct gateway *gateway;
	int poll;
	struct stream_handshakes handshakes;
	uint64_t slices_until_ns; /* until then, long outputs are sent in slices */
	uint8_t (*buffers)[STREAM_READ_BYTES];
};

void clients_init(struct clients *all, struct gateway *g, int poll, uint32_t thread_count);

/* Take ownership of an accepted socket. Pass its events to socket_record(). */
void clients_accept(struct clients *all, int fd, SSL_CTX *context, const struct listener *l);

/* Read once from every notified connection that is ready. */
void clients_read(struct clients *all);

/* Send replies, and close finished connections. Those with more to transfer remain notified. */
void clients_write(struct clients *all);

#endif
