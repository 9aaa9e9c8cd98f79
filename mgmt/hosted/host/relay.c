/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/relay.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "mgmt/redis/server/batch_io.h"

#define READ_BYTES   65536u
#define OUTPUT_BYTES (1u << 20) /* buffered per connection */
/* Once all buffers together exceed MEMORY_BYTES, SCARCE_BYTES replaces both limits above. */
#define MEMORY_BYTES (64u << 20)
#define SCARCE_BYTES 8192u

#define HANDSHAKES_MAX 1024u /* each can hold 200 KB in OpenSSL; the oldest is evicted */
#define KEEPALIVE_S    60    /* detects a dead peer within three minutes */
#define LINGER_NS      1000000000u
#define GIVE_UP_NS     100000000u /* see discard_abandoned() */
#define DELIVERY_NS    500000000u /* for which an early reply may delay the log */

/*
 * In RELAY_CLOSING, a client without output for QUIET_NS is taken to be blocked. After BURST_BYTES,
 * the server may instead have further replies that did not fit into the socket.
 */
#define QUIET_NS       20000000u
#define BURST_QUIET_NS 1000000000u
#define BURST_BYTES    32768u

struct client {
	struct socket outer, inner; /* `inner` is opened for the first command */
	SSL *ssl;
	struct list all, ready, holding, handshake, delivering;
	struct dialog dialog;
	struct buffer input, output;
	size_t input_at, output_at;
	size_t input_kept; /* bytes at the end of `input` that are not forwarded yet */
	struct hold_queue queue;
	uint64_t sent;	    /* the position of output_at in `queue` */
	uint64_t answered;  /* the position in `queue` at which the dialog was last complete */
	uint64_t output_ns; /* when the server last sent something */
	uint64_t close_ns;  /* 0 until all output has been sent */
	uint64_t unread_ns; /* since when a pause has left commands unread, or 0 */
	uint64_t early_end; /* the position in `queue` after the last early output */
	uint64_t delivery_ns, admitted; /* the relay's values when `delivering` was linked */
	bool input_ended, ignores_input, told_server, output_ended, is_dead;
};

/* One kind of transfer for a group of clients. */
struct batch {
	uint32_t count;
	struct client *client[TRANSFERS_MAX];
	struct transfer transfer[TRANSFERS_MAX];
};

#define CLIENT_OF(link, member) CONTAINER(link, struct client, member)

void relay_init(struct relay *r, const struct child *child, struct hold *hold, uint64_t count_max)
{
	*r = (struct relay) { .child = child, .hold = hold, .count_max = count_max };
	r->buffers = buffer_alloc(NULL, (size_t)TRANSFERS_MAX * READ_BYTES);
	list_init(&r->all);
	list_init(&r->holding);
	list_init(&r->handshakes);
	list_init(&r->delivering);
	list_init(&r->ready);
	list_init(&r->parked);
}

/* ---- opening and closing ---- */

static void end_handshake(struct relay *r, struct client *c)
{
	r->handshake_count -= !list_is_empty(&c->handshake);
	list_remove(&c->handshake);
}

static void drop(struct relay *r, struct client *c)
{
	end_handshake(r, c);
	list_remove(&c->all);
	list_remove(&c->ready);
	list_remove(&c->holding);
	list_remove(&c->delivering);
	SSL_free(c->ssl);
	socket_close(&c->outer);
	socket_close(&c->inner);
	dialog_free(&c->dialog);
	buffer_free(&c->input);
	buffer_free(&c->output);
	buffer_release(NULL, c, 0);
	r->count--;
}

void relay_drop_all(struct relay *r)
{
	while (!list_is_empty(&r->all))
		drop(r, CLIENT_OF(r->all.next, all));
}

static void begin_handshake(struct relay *r, struct client *c, SSL_CTX *tls)
{
	if (r->handshake_count == HANDSHAKES_MAX)
		drop(r, CLIENT_OF(r->handshakes.next, handshake));
	c->ssl = SSL_new(tls);
	must(c->ssl && SSL_set_fd(c->ssl, c->outer.fd) == 1);
	SSL_set_accept_state(c->ssl);
	list_add(&r->handshakes, &c->handshake);
	r->handshake_count++;
}

void relay_accept(struct relay *r, int fd, SSL_CTX *tls)
{
	static const char full[] = "-ERR max number of clients reached\r\n";
	int on = 1, idle = KEEPALIVE_S, interval = KEEPALIVE_S / 6;

	if (r->count >= r->count_max) {
		(void)send(fd, full, sizeof(full) - 1, MSG_NOSIGNAL);
		close(fd);
		r->rejected++;
		return;
	}
	struct client *c = buffer_alloc(NULL, sizeof(*c));

	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof(idle));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof(interval));
	*c = (struct client) { .inner.fd = -1,
			       .dialog.shared = &r->dialogs,
			       .input.account = &r->memory,
			       .output.account = &r->memory };
	socket_open(&c->outer, r->child->poll, fd);
	c->outer.member = &c->ready;
	list_init(&c->all);
	list_init(&c->ready);
	list_init(&c->holding);
	list_init(&c->handshake);
	list_init(&c->delivering);
	list_add(&r->all, &c->all);
	r->count++;
	r->accepted++;
	if (tls)
		begin_handshake(r, c, tls);
}

/* Closing with unread input would reset the connection and drop the last replies. */
static void linger(struct relay *r, struct client *c)
{
	if (c->ssl && SSL_is_init_finished(c->ssl))
		SSL_shutdown(c->ssl);
	end_handshake(r, c);
	SSL_free(c->ssl);
	c->ssl = NULL;
	shutdown(c->outer.fd, SHUT_WR);
	socket_close(&c->inner);
	dialog_free(&c->dialog);
	c->close_ns = r->now_ns + LINGER_NS;
}

/* ---- what a connection can do ---- */

static size_t limit(const struct relay *r, size_t bytes)
{
	return r->memory.bytes > MEMORY_BYTES ? SCARCE_BYTES : bytes;
}

static size_t unforwarded(const struct client *c)
{
	return c->input.bytes - c->input_at - c->input_kept;
}

static bool has_commands(const struct client *c)
{
	return c->outer.readable && !c->input_ended && unforwarded(c) == 0;
}

/*
 * The server must learn promptly that a blocked client is gone, or it would give it an element. The
 * last commands of any other client wait for the end of a pause.
 */
static bool must_pass_hangup(const struct client *c)
{
	int unread = 0;

	return c->outer.hung_up && (c->ignores_input || !dialog_is_complete(&c->dialog) ||
				    ioctl(c->outer.fd, SIOCINQ, &unread) < 0 || unread == 0);
}

static bool can_read_client(const struct relay *r, const struct client *c)
{
	return has_commands(c) && (r->mode == RELAY_SERVING || c->close_ns != 0 ||
				   (r->mode == RELAY_PAUSED && must_pass_hangup(c)));
}

static bool is_delivering(const struct client *c)
{
	return c->sent < c->early_end ||
	       (c->early_end == c->queue.end && !framer_is_between(&c->dialog.reply));
}

static bool can_write_server(const struct client *c)
{
	return c->inner.writable && unforwarded(c) > 0;
}

static bool can_read_server(const struct relay *r, const struct client *c)
{
	return c->inner.readable && !c->output_ended &&
	       c->output.bytes - c->output_at < limit(r, OUTPUT_BYTES);
}

static bool can_write_client(const struct client *c)
{
	return c->outer.writable && c->queue.ready > c->sent && !c->is_dead;
}

static bool expects_output(const struct relay *r, const struct client *c)
{
	if (c->inner.fd < 0)
		return r->mode != RELAY_CLOSING && (!c->input_ended || unforwarded(c) > 0);
	if (c->output_ended || r->mode != RELAY_CLOSING)
		return !c->output_ended;
	uint64_t quiet_ns = c->queue.end - c->answered < BURST_BYTES ? QUIET_NS : BURST_QUIET_NS;

	return c->inner.readable || !framer_is_between(&c->dialog.reply) ||
	       (!dialog_is_complete(&c->dialog) && r->now_ns < c->output_ns + quiet_ns);
}

/* ---- transfers ---- */

/* Convert the result of SSL_read() or SSL_write(), and record what the socket must wait for. */
static ssize_t tls_result(struct client *c, int result)
{
	int error = result > 0 ? SSL_ERROR_NONE : SSL_get_error(c->ssl, result);

	ERR_clear_error();
	if (error == SSL_ERROR_NONE || error == SSL_ERROR_ZERO_RETURN)
		return max_i64(result, 0);
	if (error == SSL_ERROR_WANT_WRITE)
		socket_sent(&c->outer, -EAGAIN, 0);
	else if (error == SSL_ERROR_WANT_READ)
		c->outer.readable = false;
	else
		return -EPROTO;
	return -EAGAIN;
}

/* A TLS read may have to write, and then waits for space. */
static bool tls_blocks_read(const struct client *c)
{
	return c->ssl && !c->outer.writable && !SSL_is_init_finished(c->ssl);
}

static void discard_input(struct client *c)
{
	buffer_free(&c->input);
	c->input_at = c->input_kept = 0;
	c->ignores_input = true;
}

/*
 * A client that hangs up after waiting for a reply has timed out, so its pops would lose their
 * elements. One that hangs up directly after its commands may have closed only its sending side.
 */
static void discard_abandoned(const struct relay *r, struct client *c)
{
	if (!c->outer.hung_up || c->unread_ns == 0)
		return;
	if (r->now_ns - c->unread_ns >= GIVE_UP_NS)
		discard_input(c);
	c->unread_ns = 0;
}

static void take_commands(struct relay *r, struct client *c, const uint8_t *data, ssize_t result)
{
	c->unread_ns = 0;
	if (result <= 0) {
		c->input_ended |= !socket_is_transient(result);
		return;
	}
	if (c->output_ended || c->ignores_input)
		return;
	size_t from = c->input.bytes;

	r->bytes_in += (size_t)result;
	buffer_add(&c->input, (struct text) { data, (size_t)result });
	c->input_kept = dialog_input(&c->dialog, &c->input, from);
}

static void add(struct batch *b, struct client *c, struct transfer t)
{
	b->client[b->count] = c;
	b->transfer[b->count++] = t;
}

static void read_clients(struct relay *r, struct client *const *group, uint32_t count)
{
	size_t bytes = limit(r, READ_BYTES);
	struct batch b = { 0 };

	for (uint32_t i = 0; i < count; i++) {
		struct client *c = group[i];
		uint8_t *data = r->buffers + (size_t)i * READ_BYTES;

		discard_abandoned(r, c);
		if (!can_read_client(r, c) || tls_blocks_read(c))
			continue;
		if (!c->ssl) {
			add(&b, c, (struct transfer) { c->outer.fd, data, bytes, 0 });
			continue;
		}
		ERR_clear_error();
		take_commands(r, c, data, tls_result(c, SSL_read(c->ssl, data, (int)bytes)));
		if (SSL_is_init_finished(c->ssl))
			end_handshake(r, c);
	}
	batch_io_all(TRANSFER_RECEIVE, b.transfer, b.count);
	for (uint32_t i = 0; i < b.count; i++) {
		socket_received(&b.client[i]->outer, b.transfer[i].result, bytes);
		take_commands(r, b.client[i], b.transfer[i].data, b.transfer[i].result);
	}
}

/* A server that is busy may have a full listen queue. The attempt is then repeated. */
static void connect_server(struct relay *r, struct client *c)
{
	int fd = child_connect(r->child);

	c->is_dead |= fd < 0 && fd != -EAGAIN;
	if (fd < 0)
		return;
	socket_open(&c->inner, r->child->poll, fd);
	c->inner.member = &c->ready;
}

static void write_server(struct relay *r, struct client *const *group, uint32_t count)
{
	struct batch b = { 0 };

	for (uint32_t i = 0; i < count; i++) {
		struct client *c = group[i];

		if (c->inner.fd < 0 && unforwarded(c) > 0)
			connect_server(r, c);
		if (can_write_server(c))
			add(&b, c,
			    (struct transfer) { c->inner.fd, c->input.data + c->input_at,
						unforwarded(c), 0 });
	}
	batch_io_all(TRANSFER_SEND, b.transfer, b.count);
	for (uint32_t i = 0; i < b.count; i++) {
		struct client *c = b.client[i];
		ssize_t result = b.transfer[i].result;

		socket_sent(&c->inner, result, b.transfer[i].bytes);
		c->input_at += (size_t)max_i64(result, 0);
		buffer_compact(&c->input, &c->input_at);
		if (result < 0 && !socket_is_transient(result))
			discard_input(c);
	}
}

static void take_output(struct relay *r, struct client *c, uint8_t *data, size_t bytes)
{
	bool starts_reply = framer_is_between(&c->dialog.reply);
	size_t early = dialog_output(&c->dialog, data, bytes);

	if (early > 0 && c->queue.count == 0) {
		c->early_end = c->queue.end + early;
		if (starts_reply && list_is_empty(&c->delivering)) {
			c->delivery_ns = r->now_ns;
			c->admitted = r->admitted;
			list_add(&r->delivering, &c->delivering);
		}
	}
	buffer_add(&c->output, (struct text) { data, bytes });
	hold_add(r->hold, &c->queue, bytes, r->mode == RELAY_CLOSING ? bytes : early);
	if (c->queue.count > 0 && list_is_empty(&c->holding))
		list_add(&r->holding, &c->holding);
	c->output_ns = r->now_ns;
	if (dialog_is_complete(&c->dialog))
		c->answered = c->queue.end;
}

static void read_server(struct relay *r, struct client *const *group, uint32_t count)
{
	size_t bytes = limit(r, READ_BYTES);
	struct batch b = { 0 };

	for (uint32_t i = 0; i < count; i++)
		if (can_read_server(r, group[i]))
			add(&b, group[i],
			    (struct transfer) { group[i]->inner.fd,
						r->buffers + (size_t)i * READ_BYTES, bytes, 0 });
	batch_io_all(TRANSFER_RECEIVE, b.transfer, b.count);
	for (uint32_t i = 0; i < b.count; i++) {
		struct client *c = b.client[i];
		ssize_t result = b.transfer[i].result;

		socket_received(&c->inner, result, bytes);
		if (result > 0)
			take_output(r, c, b.transfer[i].data, (size_t)result);
		else
			c->output_ended = !socket_is_transient(result);
	}
}

static void sent(struct relay *r, struct client *c, ssize_t result)
{
	size_t bytes = (size_t)max_i64(result, 0);

	c->is_dead |= result <= 0 && !socket_is_transient(result);
	c->sent += bytes;
	c->output_at += bytes;
	r->bytes_out += bytes;
	buffer_compact(&c->output, &c->output_at);
}

static void write_clients(struct relay *r, struct client *const *group, uint32_t count)
{
	struct batch b = { 0 };

	for (uint32_t i = 0; i < count; i++) {
		struct client *c = group[i];

		if (!can_write_client(c))
			continue;
		struct transfer t = { c->outer.fd, c->output.data + c->output_at,
				      c->queue.ready - c->sent, 0 };

		if (c->ssl) {
			ERR_clear_error();
			sent(r, c, tls_result(c, SSL_write(c->ssl, t.data, (int)t.bytes)));
		} else {
			add(&b, c, t);
		}
	}
	batch_io_all(TRANSFER_SEND, b.transfer, b.count);
	for (uint32_t i = 0; i < b.count; i++) {
		socket_sent(&b.client[i]->outer, b.transfer[i].result, b.transfer[i].bytes);
		sent(r, b.client[i], b.transfer[i].result);
	}
}

static void schedule(struct relay *r, struct client *c)
{
	if (!is_delivering(c))
		list_remove(&c->delivering);
	if (r->mode == RELAY_PAUSED && has_commands(c) && !c->outer.hung_up && c->unread_ns == 0)
		c->unread_ns = r->now_ns;
	if (c->input_ended && !c->told_server && c->inner.fd >= 0 && unforwarded(c) == 0) {
		shutdown(c->inner.fd, SHUT_WR);
		c->told_server = true;
	}
	if (c->close_ns == 0 && c->sent == c->queue.end && !expects_output(r, c)) {
		discard_input(c);
		linger(r, c);
	}
	if (c->is_dead || (c->close_ns != 0 && (c->input_ended || r->now_ns >= c->close_ns)))
		drop(r, c);
	else if ((can_read_client(r, c) && !tls_blocks_read(c)) || can_write_server(c) ||
		 can_read_server(r, c) || can_write_client(c))
		list_add(&r->ready, &c->ready);
	else if (has_commands(c) || c->close_ns != 0 || r->mode == RELAY_CLOSING ||
		 (c->inner.fd < 0 && unforwarded(c) > 0))
		list_add(&r->parked, &c->ready);
}

void relay_step(struct relay *r, uint64_t now_ns)
{
	struct client *group[TRANSFERS_MAX];
	struct list turn;

	r->now_ns = now_ns;
	list_init(&turn);
	list_join(&turn, &r->ready);
	while (!list_is_empty(&turn)) {
		uint32_t count = 0;

		while (count < TRANSFERS_MAX && !list_is_empty(&turn))
			group[count++] = CLIENT_OF(list_take(&turn), ready);
		read_server(r, group, count);
		write_clients(r, group, count);
		read_clients(r, group, count);
		write_server(r, group, count);
		for (uint32_t i = 0; i < count; i++)
			schedule(r, group[i]);
	}
}

/* ---- the caller's events ---- */

uint64_t relay_append_limit(struct relay *r)
{
	for (; !list_is_empty(&r->delivering); list_take(&r->delivering)) {
		const struct client *c = CLIENT_OF(r->delivering.next, delivering);

		if (r->now_ns - c->delivery_ns < DELIVERY_NS)
			return c->admitted;
	}
	return UINT64_MAX;
}

void relay_release(struct relay *r)
{
	for (struct list *link = r->holding.next, *next; link != &r->holding; link = next) {
		struct client *c = CLIENT_OF(link, holding);

		next = link->next;
		hold_release(r->hold, &c->queue, c->dialog.is_opaque);
		if (c->queue.count == 0)
			list_remove(link);
		if (can_write_client(c))
			list_add(&r->ready, &c->ready);
	}
}

void relay_tick(struct relay *r)
{
	list_join(&r->ready, &r->parked);
}

void relay_set_mode(struct relay *r, enum relay_mode mode)
{
	if (mode == r->mode)
		return;
	r->mode = mode;
	relay_tick(r);
	if (mode != RELAY_CLOSING)
		return;
	LIST_FOREACH (link, &r->all) {
		struct client *c = CLIENT_OF(link, all);

		c->queue = (struct hold_queue) { .ready = c->queue.end, .end = c->queue.end };
		c->output_ns = r->now_ns;
		discard_input(c);
		list_remove(&c->holding);
		list_add(&r->ready, &c->ready);
	}
}

bool relay_has_forwarded_all(const struct relay *r)
{
	LIST_FOREACH (link, &r->all) {
		const struct client *c = CLIENT_OF(link, all);
		int unread = 0;

		if (unforwarded(c) > 0)
			return false;
		if (c->inner.fd >= 0 && !dialog_is_complete(&c->dialog) &&
		    ioctl(c->inner.fd, SIOCOUTQ, &unread) == 0 && unread > 0)
			return false;
	}
	return true;
}
