/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/server/client.h"

#include <openssl/x509v3.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "mgmt/redis/gateway/gateway.h"
#include "mgmt/redis/server/cluster.h"
#include "replication/core/time_units.h"

/*
 * Sending a megabyte takes as long as serving dozens of small requests. While other clients have
 * short replies, a long output therefore advances by only one slice in each loop iteration.
 */
#define SLICE_BYTES (64u << 10)
#define SLICES_NS   (10 * NSEC_PER_MSEC) /* after a short reply */

struct client {
	struct stream stream;
	struct connection *connection;
	bool has_handshake_ended;
	uint64_t long_ns; /* when its output last exceeded a slice, or 0 */
};

#define CLIENT_OF(s) CONTAINER(s, struct client, stream)

static void evict(struct stream *s)
{
	connection_kill(CLIENT_OF(s)->connection);
}

void clients_init(struct clients *all, struct gateway *g, int poll, uint32_t thread_count)
{
	*all = (struct clients) { .gateway = g,
				  .poll = poll,
				  .handshakes.count_max = STREAM_HANDSHAKES_MAX / thread_count,
				  .handshakes.evict = evict };
	all->buffers = buffer_alloc(NULL, TRANSFERS_MAX * sizeof(*all->buffers));
	list_init(&all->handshakes.all);
}

static void name_of(int fd, bool peer, char out[CONNECTION_ADDRESS_BYTES])
{
	struct sockaddr_storage address = { 0 };
	socklen_t bytes = sizeof(address);

	if (peer)
		getpeername(fd, (struct sockaddr *)&address, &bytes);
	else
		getsockname(fd, (struct sockaddr *)&address, &bytes);
	struct config_endpoint e = config_endpoint_from_socket(&address);

	if (e.port != 0)
		config_endpoint_text(&e, out);
	else
		snprintf(out, CONNECTION_ADDRESS_BYTES, "unix:0");
}

/* With TLS, the result includes the overhead of the records. */
static size_t unread_bytes(const void *owner)
{
	const struct stream *s = &((const struct client *)owner)->stream;
	int bytes = 0;

	(void)ioctl(s->socket.fd, FIONREAD, &bytes);
	return (size_t)bytes + (s->ssl && SSL_has_pending(s->ssl));
}

void clients_accept(struct clients *all, int fd, SSL_CTX *context, const struct listener *l)
{
	struct client *c = buffer_alloc(NULL, sizeof(*c));

	*c = (struct client) { .connection = connection_open(all->gateway, l->origin, c) };
	connection_set_share(c->connection, l->share);
	stream_accept(&c->stream, all->poll, fd, context, &all->handshakes);
	c->stream.socket.member = &c->connection->notified;
	c->connection->fd = fd;
	c->connection->is_tls = context != NULL;
	c->connection->unread_bytes = unread_bytes;
	name_of(fd, true, c->connection->address);
	name_of(fd, false, c->connection->own_address);
}

/* Keep the client's server name for SENTINEL, if the certificate covers it but not the address. */
static void note_server_name(struct connection *c, SSL *ssl)
{
	const char *name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
	X509 *certificate = SSL_get_certificate(ssl);
	const char *own = c->own_address;
	int bracket = own[0] == '[';
	char ip[CONNECTION_ADDRESS_BYTES];
	struct announce host;

	if (!name || !certificate || !announce_parse(name, &host) ||
	    X509_check_host(certificate, name, 0, 0, NULL) != 1)
		return;
	snprintf(ip, sizeof(ip), "%.*s", (int)(strrchr(own, ':') - own) - 2 * bracket,
		 own + bracket);
	if (X509_check_ip_asc(certificate, ip, 0) != 1)
		buffer_add(&c->label[CONNECTION_SERVER_NAME], text_of(host.host));
}

static bool can_read(const struct client *c)
{
	return stream_can_read(&c->stream) && connection_wants_input(c->connection);
}

static void received(struct client *c, const struct transfer *t)
{
	if (c->stream.ssl && !c->has_handshake_ended && SSL_is_init_finished(c->stream.ssl)) {
		c->has_handshake_ended = true;
		note_server_name(c->connection, c->stream.ssl);
	}
	/* Another client's command in the same batch may have closed the connection. */
	if (c->connection->is_ending || socket_is_transient(t->result))
		return;
	if (t->result < 0)
		connection_discard_output(c->connection);
	connection_input(c->connection, (struct text) { t->data, (size_t)max_i64(t->result, 0) });
}

static void read_batch(struct clients *all, struct stream_batch *b)
{
	if (b->count == 0)
		return;
	stream_transfer(b, TRANSFER_RECEIVE);
	cluster_read_clocks(&all->gateway->alarms); /* timestamp commands after reading them */
	for (uint32_t i = 0; i < b->count; i++)
		received(CLIENT_OF(b->stream[i]), &b->transfer[i]);
	b->count = 0;
}

void clients_read(struct clients *all)
{
	struct stream_batch b;

	b.count = 0;
	LIST_FOREACH (link, &all->gateway->notified) {
		struct client *c = CONTAINER(link, struct connection, notified)->owner;

		if (can_read(c))
			stream_add(&b, &c->stream, all->buffers[b.count], STREAM_READ_BYTES);
		if (b.count == TRANSFERS_MAX)
			read_batch(all, &b);
	}
	read_batch(all, &b);
}

static bool can_write(const struct client *c)
{
	return stream_can_write(&c->stream) && connection_output(c->connection).bytes > 0;
}

static bool sends_slices(const struct clients *all)
{
	return all->gateway->alarms.now_ns < all->slices_until_ns;
}

/* A client's own short replies are no reason to slow its long ones. */
static void classify_output(struct clients *all, struct client *c)
{
	const uint64_t now_ns = all->gateway->alarms.now_ns;

	if (c->connection->out.bytes > SLICE_BYTES)
		c->long_ns = now_ns;
	else if (now_ns - c->long_ns >= SLICES_NS)
		all->slices_until_ns = now_ns + SLICES_NS;
}

static void add_output(struct clients *all, struct stream_batch *b, struct client *c)
{
	struct text out =
		outbox_peek(&c->connection->out, all->buffers[b->count], STREAM_READ_BYTES);

	classify_output(all, c);
	if (sends_slices(all) &&
	    !c->stream.ssl) /* a TLS write must be retried with the same size */
		out.bytes = min_u64(out.bytes, SLICE_BYTES);
	stream_add(b, &c->stream, (void *)out.data, out.bytes);
}

static void sent(struct client *c, ssize_t result)
{
	if (result > 0) {
		connection_sent(c->connection, (size_t)result);
	} else if (!socket_is_transient(result)) {
		/* The kernel may still hold commands. Read them up to the EOF that this causes. */
		shutdown(c->stream.socket.fd, SHUT_RDWR);
		c->stream.socket.readable = c->stream.socket.hung_up = true;
		connection_discard_output(c->connection);
	}
}

/* A TLS write sends only one record, so it is repeated. */
static void write_batch(struct clients *all, struct stream_batch *b)
{
	for (size_t bytes = SSL3_RT_MAX_PLAIN_LENGTH; b->count > 0;
	     bytes += SSL3_RT_MAX_PLAIN_LENGTH) {
		const bool repeats = bytes < SLICE_BYTES || !sends_slices(all);
		uint32_t count = b->count;

		stream_transfer(b, TRANSFER_SEND);
		b->count = 0;
		for (uint32_t i = 0; i < count; i++) {
			struct client *c = CLIENT_OF(b->stream[i]);

			sent(c, b->transfer[i].result);
			if (repeats && c->stream.ssl && can_write(c))
				add_output(all, b, c);
		}
	}
}

static void close_client(struct client *c)
{
	stream_finish(&c->stream, !c->connection->output_closed);
	stream_close(&c->stream);
	connection_close(c->connection);
	buffer_release(NULL, c, 0);
}

void clients_write(struct clients *all)
{
	struct list *notified = &all->gateway->notified, turn;
	struct stream_batch b;

	b.count = 0;
	LIST_FOREACH (link, notified) {
		struct client *c = CONTAINER(link, struct connection, notified)->owner;

		if (can_write(c))
			add_output(all, &b, c);
		if (b.count == TRANSFERS_MAX)
			write_batch(all, &b);
	}
	write_batch(all, &b);
	list_init(&turn);
	list_join(&turn, notified);
	for (struct list *link; (link = list_take(&turn));) {
		struct client *c = CONTAINER(link, struct connection, notified)->owner;

		if (connection_is_over(c->connection))
			close_client(c);
		else if (can_read(c) || can_write(c))
			list_add(notified, link);
	}
}
