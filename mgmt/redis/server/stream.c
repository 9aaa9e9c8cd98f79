/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/server/stream.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "mgmt/redis/gateway/gateway.h"
#include "mgmt/redis/server/cluster.h"

#define READ_BYTES  65536u
#define KEEPALIVE_S 60 /* detects a dead peer within three minutes */

#define HANDSHAKES_MAX 1024u /* each can hold 200 KB in OpenSSL; the oldest is evicted */
#define DRAINS_MAX     16u

static _Thread_local uint8_t (*buffers)[READ_BYTES];
static _Thread_local struct list handshakes;
static _Thread_local uint32_t handshake_count;

void stream_init_thread(void)
{
	buffers = buffer_alloc(NULL, TRANSFERS_MAX * sizeof(*buffers));
	list_init(&handshakes);
}

static void end_handshake(struct stream *s)
{
	handshake_count -= !list_is_empty(&s->handshake);
	list_remove(&s->handshake);
}

static void begin_handshake(struct stream *s)
{
	if (handshake_count == HANDSHAKES_MAX / s->connection->gateway->group->count) {
		struct stream *oldest = CONTAINER(handshakes.next, struct stream, handshake);

		end_handshake(oldest);
		connection_kill(oldest->connection);
	}
	s->ssl = SSL_new(s->context);
	must(s->ssl && SSL_set_fd(s->ssl, s->fd) == 1);
	SSL_set_accept_state(s->ssl);
	list_add(&handshakes, &s->handshake);
	handshake_count++;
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
	const struct stream *s = owner;
	int bytes = 0;

	(void)ioctl(s->fd, FIONREAD, &bytes);
	return (size_t)bytes + (s->ssl && SSL_has_pending(s->ssl));
}

struct stream *stream_open(struct gateway *g, int fd, SSL_CTX *context,
			   enum connection_origin origin)
{
	struct stream *s = buffer_alloc(NULL, sizeof(*s));
	int on = 1, idle = KEEPALIVE_S, interval = KEEPALIVE_S / 6;

	/* These calls fail harmlessly on a UNIX socket. */
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof(idle));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof(interval));
	*s = (struct stream) { .fd = fd, .context = context, .writable = true };
	list_init(&s->handshake);
	if (context)
		SSL_CTX_up_ref(context);
	s->connection = connection_open(g, origin, s);
	s->connection->fd = fd;
	s->connection->is_tls = context != NULL;
	s->connection->unread_bytes = unread_bytes;
	name_of(fd, true, s->connection->address);
	name_of(fd, false, s->connection->own_address);
	return s;
}

void stream_close(struct stream *s)
{
	if (s->ssl && !s->connection->output_closed && SSL_is_init_finished(s->ssl))
		SSL_shutdown(s->ssl);
	/* Closing with unread input would reset the connection and drop the last replies. */
	for (uint32_t i = 0; i < DRAINS_MAX && recv(s->fd, buffers[0], READ_BYTES, 0) > 0; i++)
		continue;
	end_handshake(s);
	SSL_free(s->ssl);
	SSL_CTX_free(s->context);
	close(s->fd);
	connection_close(s->connection);
	buffer_release(NULL, s, 0);
}

void stream_note(struct stream *s, uint32_t events)
{
	s->hung_up |= (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
	/* A TLS read may need the socket to be writable, and vice versa. */
	s->readable |= (events & EPOLLIN) || s->hung_up || s->ssl;
	s->writable |= (events & EPOLLOUT) || s->hung_up || s->ssl;
}

bool stream_can_read(const struct stream *s)
{
	return s->readable && connection_wants_input(s->connection);
}

/* Convert the result of SSL_read() or SSL_write() to a byte count or a negative errno. */
static ssize_t as_transfer(const struct stream *s, int result)
{
	int error = result > 0 ? SSL_ERROR_NONE : SSL_get_error(s->ssl, result);

	if (error == SSL_ERROR_NONE || error == SSL_ERROR_ZERO_RETURN)
		return max_i64(result, 0);
	ERR_clear_error();
	return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? -EAGAIN : -EPROTO;
}

/* Keep the client's server name for SENTINEL, if the certificate covers it but not the address. */
static void note_server_name(struct stream *s)
{
	const char *name = SSL_get_servername(s->ssl, TLSEXT_NAMETYPE_host_name);
	X509 *certificate = SSL_get_certificate(s->ssl);
	const char *own = s->connection->own_address;
	int bracket = own[0] == '[';
	char ip[CONNECTION_ADDRESS_BYTES];
	struct announce host;

	if (!name || !certificate || !announce_parse(name, &host) ||
	    X509_check_host(certificate, name, 0, 0, NULL) != 1)
		return;
	snprintf(ip, sizeof(ip), "%.*s", (int)(strrchr(own, ':') - own) - 2 * bracket,
		 own + bracket);
	if (X509_check_ip_asc(certificate, ip, 0) != 1)
		buffer_add(&s->connection->label[CONNECTION_SERVER_NAME], text_of(host.host));
}

static ssize_t read_tls(struct stream *s, uint8_t *buf)
{
	if (!s->ssl)
		begin_handshake(s);
	ERR_clear_error();
	int result = SSL_read(s->ssl, buf, READ_BYTES);
	ssize_t bytes = as_transfer(s, result);

	if (SSL_is_init_finished(s->ssl) && !list_is_empty(&s->handshake)) {
		end_handshake(s);
		note_server_name(s);
	}
	return bytes;
}

static void received(struct stream *s, const uint8_t *buf, ssize_t result)
{
	if (s->connection->is_ending)
		return; /* closed by another client's command in the same batch */
	if (result == -EAGAIN || result == -EINTR) {
		s->readable = result == -EINTR;
	} else if (result < 0) {
		connection_discard_output(s->connection);
		connection_input(s->connection, text_of(""));
	} else {
		/* A short read has drained the socket, which saves a system call per command. */
		s->readable = result == READ_BYTES || s->ssl || s->hung_up;
		connection_input(s->connection, (struct text) { buf, (size_t)result });
	}
}

void stream_read(struct stream *const *streams, uint32_t count)
{
	struct transfer transfers[TRANSFERS_MAX];
	uint32_t plain = 0;

	for (uint32_t i = 0; i < count; i++)
		if (!streams[i]->context)
			transfers[plain++] =
				(struct transfer) { streams[i]->fd, buffers[i], READ_BYTES, 0 };
	batch_io_all(TRANSFER_RECEIVE, transfers, plain);
	plain = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct stream *s = streams[i];
		ssize_t result = s->context ? read_tls(s, buffers[i]) : transfers[plain++].result;

		/*
		 * Timestamp commands after reading them. All plaintext sockets were read together.
		 */
		if (s->context || plain == 1)
			cluster_read_clocks(&s->connection->gateway->alarms);
		received(s, buffers[i], result);
	}
}

static void sent(struct stream *s, ssize_t result)
{
	if (result > 0) {
		connection_sent(s->connection, (size_t)result);
	} else if (result == -EAGAIN || result == -EINTR) {
		s->writable = result == -EINTR;
	} else {
		/* The kernel may still hold commands. Read them, up to the EOF that this ensures.
		 */
		shutdown(s->fd, SHUT_RDWR);
		s->readable = s->hung_up = true;
		connection_discard_output(s->connection);
	}
}

bool stream_can_write(const struct stream *s)
{
	return s->writable && connection_output(s->connection).bytes > 0;
}

void stream_write(struct stream *const *streams, uint32_t count)
{
	struct transfer transfers[TRANSFERS_MAX];
	uint32_t plain = 0;

	for (uint32_t i = 0; i < count; i++) {
		if (streams[i]->ssl)
			continue;
		struct text out = outbox_peek(&streams[i]->connection->out, buffers[i], READ_BYTES);

		transfers[plain++] =
			(struct transfer) { streams[i]->fd, (void *)out.data, out.bytes, 0 };
	}
	batch_io_all(TRANSFER_SEND, transfers, plain);
	plain = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct stream *s = streams[i];

		if (!s->ssl)
			sent(s, transfers[plain++].result);
		while (s->ssl && stream_can_write(s)) {
			struct text out = outbox_peek(&s->connection->out, buffers[i], READ_BYTES);

			/* SSL_get_error() would report an error that another connection left. */
			ERR_clear_error();
			sent(s, as_transfer(s, SSL_write(s->ssl, out.data, (int)out.bytes)));
		}
	}
}
