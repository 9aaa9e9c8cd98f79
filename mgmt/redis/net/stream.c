/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/net/stream.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <unistd.h>

#define KEEPALIVE_S 60 /* detects a dead peer within three minutes */
#define DRAINS_MAX  16u

void stream_accept(struct stream *s, int poll, int fd, SSL_CTX *context,
		   struct stream_handshakes *handshakes)
{
	int on = 1, idle = KEEPALIVE_S, interval = KEEPALIVE_S / 6;

	/* These calls fail harmlessly on a UNIX socket. */
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof(idle));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof(interval));
	*s = (struct stream) { .context = context, .handshakes = handshakes };
	list_init(&s->handshake);
	if (context)
		SSL_CTX_up_ref(context);
	socket_open(&s->socket, poll, fd);
}

void stream_refuse(int fd)
{
	static const char full[] = "-ERR max number of clients reached\r\n";

	(void)send(fd, full, sizeof(full) - 1, MSG_NOSIGNAL);
	close(fd);
}

static void end_handshake(struct stream *s)
{
	s->handshakes->count -= !list_is_empty(&s->handshake);
	list_remove(&s->handshake);
}

static void begin_handshake(struct stream *s)
{
	struct stream_handshakes *h = s->handshakes;

	if (h->count == h->count_max) {
		struct stream *oldest = CONTAINER(h->all.next, struct stream, handshake);

		end_handshake(oldest);
		h->evict(oldest);
	}
	s->ssl = SSL_new(s->context);
	must(s->ssl && SSL_set_fd(s->ssl, s->socket.fd) == 1);
	SSL_set_accept_state(s->ssl);
	list_add(&h->all, &s->handshake);
	h->count++;
}

static void end_tls(struct stream *s)
{
	if (s->ssl)
		end_handshake(s);
	SSL_free(s->ssl);
	SSL_CTX_free(s->context);
	*s = (struct stream) { .socket = s->socket };
}

void stream_finish(struct stream *s, bool is_output_complete)
{
	uint8_t unread[STREAM_READ_BYTES];

	if (s->ssl && is_output_complete && SSL_is_init_finished(s->ssl))
		SSL_shutdown(s->ssl);
	end_tls(s);
	/* Closing with unread input would reset the connection and drop the last replies. */
	for (uint32_t i = 0; i < DRAINS_MAX; i++)
		if (recv(s->socket.fd, unread, sizeof(unread), 0) <= 0)
			break;
}

void stream_close(struct stream *s)
{
	end_tls(s);
	socket_close(&s->socket);
}

static ssize_t transfer_tls(struct stream *s, bool is_write, const struct transfer *t)
{
	if (!s->ssl)
		begin_handshake(s);
	ERR_clear_error(); /* SSL_get_error() would report an error that another connection left */
	int result = is_write ? SSL_write(s->ssl, t->data, (int)t->bytes)
			      : SSL_read(s->ssl, t->data, (int)t->bytes);
	int error = result > 0 ? SSL_ERROR_NONE : SSL_get_error(s->ssl, result);

	if (SSL_is_init_finished(s->ssl))
		end_handshake(s);
	if (is_write)
		s->write_needs_input = error == SSL_ERROR_WANT_READ;
	else
		s->read_needs_space = error == SSL_ERROR_WANT_WRITE;
	if (error == SSL_ERROR_NONE || error == SSL_ERROR_ZERO_RETURN)
		return max_i64(result, 0);
	ERR_clear_error();
	if (error == SSL_ERROR_WANT_WRITE)
		socket_sent(&s->socket, -EAGAIN, 0);
	else if (error == SSL_ERROR_WANT_READ)
		socket_received(&s->socket, -EAGAIN, 0);
	else
		return -EPROTO;
	return -EAGAIN;
}

void stream_transfer(struct stream_batch *b, enum batch_io_way way)
{
	struct transfer plain[TRANSFERS_MAX];
	uint32_t count = 0;

	for (uint32_t i = 0; i < b->count; i++)
		if (!b->stream[i]->context)
			plain[count++] = b->transfer[i];
	batch_io_all(way, plain, count);
	count = 0;
	for (uint32_t i = 0; i < b->count; i++) {
		struct stream *s = b->stream[i];
		struct transfer *t = &b->transfer[i];

		if (s->context) {
			t->result = transfer_tls(s, way == TRANSFER_SEND, t);
			continue;
		}
		t->result = plain[count++].result;
		if (way == TRANSFER_SEND)
			socket_sent(&s->socket, t->result, t->bytes);
		else
			socket_received(&s->socket, t->result, t->bytes);
	}
}
