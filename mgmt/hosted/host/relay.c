/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/relay.h"

#include <errno.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "mgmt/os/clock.h"
#include "replication/core/time_units.h"

#define OUTPUT_BYTES (1u << 20) /* buffered per connection */
/* Once all buffers together exceed MEMORY_BYTES, SCARCE_BYTES replaces the limits for reads and
 * output. */
#define MEMORY_BYTES (64u << 20)
#define SCARCE_BYTES 8192u

#define LINGER_NS   NSEC_PER_SEC
#define GIVE_UP_NS  (100 * NSEC_PER_MSEC) /* see discard_abandoned() */
#define DELIVERY_NS (500 * NSEC_PER_MSEC) /* for which an early reply may delay the log */

/*
 * In RELAY_CLOSING, a client without output for QUIET_NS is taken to be blocked. After BURST_BYTES,
 * the server may instead have further replies that did not fit into the socket.
 */
#define QUIET_NS       (20 * NSEC_PER_MSEC)
#define BURST_QUIET_NS NSEC_PER_SEC
#define BURST_BYTES    32768u

struct client {
	struct stream outer, inner; /* `inner` is opened for the first command */
	struct relay *relay;
	struct list all, ready, holding, delivering;
	struct dialog dialog;
	struct mux_read read; /* while it is in flight, its commands stay in `input` */
	struct buffer input, output;
	size_t input_at, output_at;
	size_t input_kept;	      /* bytes at the end of `input` that are not forwarded yet */
	size_t unadmitted;	      /* bytes at the end of `input` that are not scanned yet */
	uint64_t users_read, read_ns; /* for those: see admission_request(); when they were read */
	struct hold_queue queue;
	uint64_t sent;	    /* the position of output_at in `queue` */
	uint64_t answered;  /* the position in `queue` at which the dialog was last complete */
	uint64_t output_ns; /* when the server last sent something */
	uint64_t close_ns;  /* 0 until all output has been sent */
	uint64_t unread_ns; /* since when commands have been delayed, or 0 */
	uint64_t early_end; /* the position in `queue` after the last early output */
	uint64_t delivery_ns, admitted; /* the relay's values when `delivering` was linked */
	bool input_ended, ignores_input, told_server, output_ended, is_dead;
};

#define CLIENT_OF(link, member) CONTAINER(link, struct client, member)

static void evict(struct stream *s)
{
	struct client *c = CLIENT_OF(s, outer);

	c->is_dead = true;
	list_add(&c->relay->ready, &c->ready);
}

static void hold_output(struct relay *r, struct client *c, struct text data, size_t early)
{
	buffer_add(&c->output, data);
	hold_add(r->hold, &c->queue, data.bytes, r->mode == RELAY_CLOSING ? data.bytes : early);
	if (c->queue.count > 0 && list_is_empty(&c->holding))
		list_add(&r->holding, &c->holding);
	c->output_ns = r->now_ns;
	gauge_take_output(&c->dialog.gauge, data.bytes, c->queue.end, r->now_ns);
	if (dialog_is_complete(&c->dialog))
		c->answered = c->queue.end;
}

static void end_read(struct mux_read *read, struct text replies)
{
	struct client *c = CLIENT_OF(read, read);

	list_add(&c->relay->ready, &c->ready);
	if (replies.bytes == 0)
		return;
	buffer_free(&c->input);
	dialog_skip_replies(&c->dialog);
	hold_output(c->relay, c, replies, 0);
}

void relay_init(struct relay *r, const struct child *child, struct hold *hold, uint64_t count_max)
{
	*r = (struct relay) { .child = child, .hold = hold, .count_max = count_max };
	r->buffers = buffer_alloc(NULL, (size_t)TRANSFERS_MAX * STREAM_READ_BYTES);
	r->handshakes =
		(struct stream_handshakes) { .count_max = STREAM_HANDSHAKES_MAX, .evict = evict };
	mux_init(&r->mux, child, end_read);
	list_init(&r->all);
	list_init(&r->holding);
	list_init(&r->handshakes.all);
	list_init(&r->delivering);
	list_init(&r->ready);
	list_init(&r->parked);
}

/* ---- opening and closing ---- */

static void drop(struct relay *r, struct client *c)
{
	mux_abandon(&r->mux, &c->read);
	list_remove(&c->all);
	list_remove(&c->ready);
	list_remove(&c->holding);
	list_remove(&c->delivering);
	stream_close(&c->outer);
	stream_close(&c->inner);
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

static bool find_peer(const struct client *c, struct config_endpoint *ret_peer)
{
	struct sockaddr_storage address = { 0 };
	socklen_t bytes = sizeof(address);

	if (getpeername(c->outer.socket.fd, (struct sockaddr *)&address, &bytes) < 0)
		return false;
	*ret_peer = config_endpoint_from_socket(&address);
	return true;
}

static void start_gauge(struct relay *r, struct client *c)
{
	char host[CONFIG_ENDPOINT_BYTES] = "";
	struct config_endpoint peer;

	if (find_peer(c, &peer))
		config_endpoint_host(&peer, host);
	activity_set_text(c->dialog.gauge.address, host, strlen(host));
	c->dialog.gauge.activity = &r->activity;
}

void relay_accept(struct relay *r, int fd, SSL_CTX *tls)
{
	if (r->count >= r->count_max) {
		stream_refuse(fd);
		r->rejected++;
		return;
	}
	struct client *c = buffer_alloc(NULL, sizeof(*c));

	*c = (struct client) { .inner.socket.fd = -1,
			       .relay = r,
			       .dialog.shared = &r->dialogs,
			       .input.account = &r->memory,
			       .output.account = &r->memory };
	stream_accept(&c->outer, r->child->poll, fd, tls, &r->handshakes);
	c->outer.socket.member = &c->ready;
	start_gauge(r, c);
	list_init(&c->all);
	list_init(&c->ready);
	list_init(&c->holding);
	list_init(&c->delivering);
	list_add(&r->all, &c->all);
	r->count++;
	r->accepted++;
}

/* Discard the input that is still in transit, which would otherwise reset the connection. */
static void linger(struct relay *r, struct client *c)
{
	stream_finish(&c->outer, true);
	shutdown(c->outer.socket.fd, SHUT_WR);
	stream_close(&c->inner);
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
	return stream_can_read(&c->outer) && !c->input_ended && unforwarded(c) == 0;
}

/*
 * The server must learn promptly that a blocked client is gone, or it would give it an element. The
 * last commands of any other client wait for the end of a pause.
 */
static bool must_pass_hangup(const struct client *c)
{
	int unread = 0;

	return c->outer.socket.hung_up &&
	       (c->ignores_input || !dialog_is_complete(&c->dialog) ||
		ioctl(c->outer.socket.fd, SIOCINQ, &unread) < 0 || unread == 0);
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

static bool has_admitted_input(const struct client *c)
{
	return unforwarded(c) > 0 && c->unadmitted == 0;
}

static bool can_write_server(const struct client *c)
{
	return c->inner.socket.writable && has_admitted_input(c) && !c->read.link;
}

static bool can_read_server(const struct relay *r, const struct client *c)
{
	return c->inner.socket.readable && !c->output_ended &&
	       c->output.bytes - c->output_at < limit(r, OUTPUT_BYTES);
}

static bool can_write_client(const struct client *c)
{
	return stream_can_write(&c->outer) && c->queue.ready > c->sent && !c->is_dead;
}

static bool expects_output(const struct relay *r, const struct client *c)
{
	if (c->inner.socket.fd < 0)
		return r->mode != RELAY_CLOSING && (!c->input_ended || unforwarded(c) > 0);
	if (c->output_ended || r->mode != RELAY_CLOSING)
		return !c->output_ended;
	uint64_t quiet_ns = c->queue.end - c->answered < BURST_BYTES ? QUIET_NS : BURST_QUIET_NS;

	return c->inner.socket.readable || !framer_is_between(&c->dialog.reply) ||
	       (!dialog_is_complete(&c->dialog) && r->now_ns < c->output_ns + quiet_ns);
}

/* ---- transfers ---- */

static void discard_input(struct client *c)
{
	mux_abandon(&c->relay->mux, &c->read);
	buffer_free(&c->input);
	c->input_at = c->input_kept = c->unadmitted = 0;
	c->ignores_input = true;
}

/*
 * A client that hangs up after waiting for a reply has timed out, so its pops would lose their
 * elements. One that hangs up directly after its commands may have closed only its sending side.
 */
static void discard_abandoned(const struct relay *r, struct client *c)
{
	if (!c->outer.socket.hung_up || c->unread_ns == 0)
		return;
	if (r->now_ns - c->unread_ns >= GIVE_UP_NS)
		discard_input(c);
	c->unread_ns = 0;
}

/* The client needs its own connection too, which the server closes when it revokes the user. */
static bool is_idle(const struct client *c)
{
	return c->inner.socket.fd >= 0 && c->output.bytes == 0 && dialog_is_complete(&c->dialog) &&
	       framer_is_between(&c->dialog.command);
}

static void take_commands(struct relay *r, struct client *c, const struct transfer *t,
			  uint64_t boot_ns)
{
	uint64_t arrived_ns = c->unread_ns != 0 ? c->unread_ns : r->now_ns;
	ssize_t result = t->result;

	c->read_ns = r->now_ns;
	c->unread_ns = 0;
	if (result <= 0) {
		c->input_ended |= !socket_is_transient(result);
		return;
	}
	if (c->output_ended || c->ignores_input)
		return;
	c->unadmitted = (size_t)result;
	c->users_read = dialog_is_within_argument(&c->dialog, c->unadmitted)
				? 0
				: admission_request(&r->admission, boot_ns);
	r->bytes_in += c->unadmitted;
	gauge_take_input(&c->dialog.gauge, c->unadmitted, arrived_ns);
	buffer_add(&c->input, (struct text) { t->data, c->unadmitted });
}

static void admit(struct relay *r, struct client *c)
{
	if (c->unadmitted == 0 || !admission_allows(&r->admission, c->users_read))
		return;
	if (c->output_ended) {
		discard_input(c);
		return;
	}
	size_t from = c->input.bytes - c->unadmitted;
	bool may_share = is_idle(c) && r->memory.bytes <= MEMORY_BYTES;

	c->unadmitted = 0;
	c->unread_ns = 0;
	c->input_kept = dialog_input(&c->dialog, &c->input, from);
	uint64_t reads = may_share ? dialog_shareable(&c->dialog) : 0;

	if (reads > 0)
		mux_offer(&r->mux, &c->read, &c->dialog.session, buffer_text(&c->input), reads);
}

static void read_clients(struct relay *r, struct client *const *group, uint32_t count)
{
	struct stream_batch b = { 0 };

	for (uint32_t i = 0; i < count; i++) {
		discard_abandoned(r, group[i]);
		if (can_read_client(r, group[i]))
			stream_add(&b, &group[i]->outer, r->buffers + (size_t)i * STREAM_READ_BYTES,
				   limit(r, STREAM_READ_BYTES));
	}
	stream_transfer(&b, TRANSFER_RECEIVE);
	/* r->now_ns may precede the input by any time for which this process has not run. */
	uint64_t boot_ns = b.count > 0 ? clock_read_ns(CLOCK_BOOTTIME) : 0;

	for (uint32_t i = 0; i < b.count; i++)
		take_commands(r, CLIENT_OF(b.stream[i], outer), &b.transfer[i], boot_ns);
	for (uint32_t i = 0; i < count; i++)
		admit(r, group[i]);
}

/* A server that is busy may have a full listen queue. The attempt is then repeated. */
static void connect_server(struct relay *r, struct client *c)
{
	int fd = child_connect(r->child);

	c->is_dead |= fd < 0 && fd != -EAGAIN;
	if (fd < 0)
		return;
	socket_open(&c->inner.socket, r->child->poll, fd);
	c->inner.socket.member = &c->ready;
}

static void write_server(struct relay *r, struct client *const *group, uint32_t count)
{
	struct stream_batch b = { 0 };

	for (uint32_t i = 0; i < count; i++) {
		struct client *c = group[i];

		if (c->inner.socket.fd < 0 && has_admitted_input(c))
			connect_server(r, c);
		if (can_write_server(c))
			stream_add(&b, &c->inner, c->input.data + c->input_at, unforwarded(c));
	}
	stream_transfer(&b, TRANSFER_SEND);
	for (uint32_t i = 0; i < b.count; i++) {
		struct client *c = CLIENT_OF(b.stream[i], inner);
		ssize_t result = b.transfer[i].result;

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
	hold_output(r, c, (struct text) { data, bytes }, early);
}

static void read_server(struct relay *r, struct client *const *group, uint32_t count)
{
	size_t bytes = limit(r, STREAM_READ_BYTES);
	struct stream_batch b = { 0 };

	for (uint32_t i = 0; i < count; i++)
		if (can_read_server(r, group[i]))
			stream_add(&b, &group[i]->inner, r->buffers + (size_t)i * STREAM_READ_BYTES,
				   bytes);
	stream_transfer(&b, TRANSFER_RECEIVE);
	for (uint32_t i = 0; i < b.count; i++) {
		struct client *c = CLIENT_OF(b.stream[i], inner);
		ssize_t result = b.transfer[i].result;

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
	struct stream_batch b = { 0 };

	for (uint32_t i = 0; i < count; i++) {
		struct client *c = group[i];

		if (can_write_client(c))
			stream_add(&b, &c->outer, c->output.data + c->output_at,
				   c->queue.ready - c->sent);
	}
	stream_transfer(&b, TRANSFER_SEND);
	for (uint32_t i = 0; i < b.count; i++)
		sent(r, CLIENT_OF(b.stream[i], outer), b.transfer[i].result);
}

/* Remember that a client is still connected while its commands wait (see discard_abandoned). */
static void note_delay(const struct relay *r, struct client *c)
{
	if (c->outer.socket.hung_up || c->unread_ns != 0)
		return;
	if (r->mode == RELAY_PAUSED && has_commands(c))
		c->unread_ns = r->now_ns;
	else if (c->unadmitted > 0 && r->now_ns - c->read_ns >= GIVE_UP_NS)
		c->unread_ns = c->read_ns;
}

static void schedule(struct relay *r, struct client *c)
{
	gauge_release(&c->dialog.gauge, c->queue.ready, r->now_ns);
	/* A reply is released only after the stream has delivered the command's effect. */
	if (c->dialog.may_flush && c->sent == c->queue.end && dialog_is_complete(&c->dialog))
		c->dialog.may_flush =
			c->dialog.session.in_transaction && !c->dialog.session.is_private;
	if (!is_delivering(c))
		list_remove(&c->delivering);
	note_delay(r, c);
	if (c->input_ended && !c->told_server && c->inner.socket.fd >= 0 && unforwarded(c) == 0) {
		shutdown(c->inner.socket.fd, SHUT_WR);
		c->told_server = true;
	}
	if (c->close_ns == 0 && c->sent == c->queue.end && !expects_output(r, c)) {
		discard_input(c);
		linger(r, c);
	}
	if (c->is_dead || (c->close_ns != 0 && (c->input_ended || r->now_ns >= c->close_ns)))
		drop(r, c);
	else if (can_read_client(r, c) || can_write_server(c) || can_read_server(r, c) ||
		 can_write_client(c))
		list_add(&r->ready, &c->ready);
	else if (has_commands(c) || c->unadmitted > 0 || c->close_ns != 0 ||
		 r->mode == RELAY_CLOSING || (c->inner.socket.fd < 0 && unforwarded(c) > 0))
		list_add(&r->parked, &c->ready);
}

void relay_step(struct relay *r, uint64_t now_ns)
{
	struct client *group[TRANSFERS_MAX];
	struct list turn;

	r->now_ns = now_ns;
	activity_tick(&r->activity, now_ns);
	mux_receive(&r->mux, now_ns);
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
	mux_flush(&r->mux);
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

void relay_name_flusher(const struct relay *r, struct deletion_event *e)
{
	struct config_endpoint peer;
	char text[CONFIG_ENDPOINT_BYTES];
	const struct client *found = NULL;
	uint64_t count = 0;

	LIST_FOREACH (link, &r->all) {
		const struct client *c = CLIENT_OF(link, all);

		if (c->dialog.may_flush && !c->dialog.is_opaque && count++ == 0)
			found = c;
	}
	if (!found || !find_peer(found, &peer)) {
		deletion_event_add(e, "a script or an unknown client");
		return;
	}
	struct text user = session_user(&found->dialog.session);

	deletion_event_add(e, user.bytes != 0 ? "Redis user " : "a client");
	deletion_event_add_bytes(e, user.data, min_u64(user.bytes, 64));
	deletion_event_add(e, " at ");
	deletion_event_add(e, config_endpoint_text(&peer, text));
	deletion_event_add(e, count > 1 ? " or another client" : "");
}

bool relay_has_forwarded_all(const struct relay *r)
{
	LIST_FOREACH (link, &r->all) {
		const struct client *c = CLIENT_OF(link, all);
		int unread = 0;

		if (unforwarded(c) > 0)
			return false;
		if (c->inner.socket.fd >= 0 && !dialog_is_complete(&c->dialog) &&
		    ioctl(c->inner.socket.fd, SIOCOUTQ, &unread) == 0 && unread > 0)
			return false;
	}
	return true;
}
