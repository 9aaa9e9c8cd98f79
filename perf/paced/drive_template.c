/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A closed loop of any Redis commands. The input file holds the exchanges of one request, which a
 * connection performs in order. Each consists of the patterns of its replies (replies.h), a NUL,
 * the bytes to send and another NUL. Those bytes may contain the placeholders of `enum blank`.
 *
 * With subscribers, a request must publish one message on the channel "news". It finishes when all
 * of them have received that message.
 */
#include <errno.h>
#include <fcntl.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "perf/paced/drive.h"
#include "perf/paced/replies.h"
#include "perf/paced/stream.h"

#define EXCHANGES_MAX 8u
#define WAKE_MS	      10

/* A placeholder is a run of one of these bytes, as long as its replacement. */
enum blank {
	BLANK_KEY = 1, /* 8 digits: a random number below `keys` */
	BLANK_SAME,    /* 8 digits: the previous such number */
	BLANK_OWN,     /* 8 digits: the connection's number, modulo `keys` */
	BLANK_FIELD,   /* 3 letters: a random number below `items`, in base 26 */
	BLANK_DIGIT,   /* 1 random digit */
};

static const struct {
	uint32_t bytes, base;
	char zero;
} blanks[] = { [BLANK_KEY] = { 8, 10, '0' },
	       [BLANK_SAME] = { 8, 10, '0' },
	       [BLANK_OWN] = { 8, 10, '0' },
	       [BLANK_FIELD] = { 3, 26, 'a' },
	       [BLANK_DIGIT] = { 1, 10, '0' } };

struct exchange {
	const char *patterns, *text;
	size_t bytes, blank_count;
	size_t *blanks; /* offsets in `text` */
};

struct link {
	int fd;
	SSL *ssl;
	bool subscribes;
	uint32_t exchange; /* in progress, or exchange_count after the last one */
	uint32_t key;
	uint64_t arrival_ns; /* of the request in flight, or 0 */
	char *texts[EXCHANGES_MAX];
	const char *unsent, *unsent_end;
	struct replies replies;
};

static struct {
	const struct drive *drive;
	struct schedule *schedule;
	struct exchange exchanges[EXCHANGES_MAX];
	uint32_t exchange_count;
	uint64_t finished, delivered;
	SSL_CTX *tls;
	int epoll;
	struct link links[2 * DRIVE_CONNECTIONS_MAX];
} load;

/* ---- the template ---------------------------------------------------------------------------- */

static void find_blanks(struct exchange *e)
{
	e->blanks = calloc(e->bytes + 1, sizeof(*e->blanks));
	must(e->blanks);
	for (size_t at = 0; at < e->bytes; at++) {
		uint8_t kind = (uint8_t)e->text[at];

		if (kind >= ARRAY_LEN(blanks))
			continue;
		e->blanks[e->blank_count++] = at;
		at += blanks[kind].bytes - 1;
		if (at >= e->bytes)
			outcome_fail("the input ends inside a placeholder");
	}
}

static void parse(const char *input, const char *end)
{
	while (input < end) {
		struct exchange *e = &load.exchanges[load.exchange_count];
		const char *text = input + strlen(input) + 1;

		if (load.exchange_count++ == EXCHANGES_MAX || text >= end || text[-2] != ' ')
			outcome_fail(
				"the input must have at most %u pairs of patterns and commands",
				EXCHANGES_MAX);
		*e = (struct exchange) { input, text, .bytes = strlen(text) };
		find_blanks(e);
		input = text + e->bytes + 1;
	}
	if (load.exchange_count == 0)
		outcome_fail("the input is empty; pass input=FILE");
}

static uint32_t choose(struct link *l, enum blank kind)
{
	struct schedule *s = load.schedule;

	if (kind == BLANK_KEY)
		l->key = schedule_random(s, s->keys);
	if (kind == BLANK_KEY || kind == BLANK_SAME)
		return l->key;
	if (kind == BLANK_OWN)
		return (uint32_t)(l - load.links) % s->keys;
	return schedule_random(s, kind == BLANK_FIELD ? load.drive->items : 10);
}

static void fill_blanks(struct link *l, const struct exchange *e, char *text)
{
	for (const size_t *at = e->blanks; at < e->blanks + e->blank_count; at++) {
		enum blank kind = (uint8_t)e->text[*at];
		uint32_t number = choose(l, kind);

		for (uint32_t i = blanks[kind].bytes; i-- > 0; number /= blanks[kind].base)
			text[*at + i] = (char)(blanks[kind].zero + number % blanks[kind].base);
	}
}

/* ---- connections ----------------------------------------------------------------------------- */

static void open_link(struct link *l)
{
	const struct linger reset = { .l_onoff = 1 }; /* TIME_WAIT would exhaust the ports */
	struct epoll_event event = { .events = EPOLLIN | EPOLLOUT | EPOLLET, .data.ptr = l };

	l->fd = stream_connect(load.drive->address);
	must(setsockopt(l->fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)) == 0);
	must(fcntl(l->fd, F_SETFL, O_NONBLOCK) == 0);
	must(epoll_ctl(load.epoll, EPOLL_CTL_ADD, l->fd, &event) == 0);
	if (!load.tls)
		return;
	l->ssl = SSL_new(load.tls);
	must(l->ssl && SSL_set_fd(l->ssl, l->fd) == 1);
	SSL_set_connect_state(l->ssl);
}

/* Takes the result of a read or write. Returns false if it would have blocked. */
static bool has_progressed(const struct link *l, ssize_t result)
{
	if (result > 0)
		return true;
	int error = l->ssl ? SSL_get_error(l->ssl, (int)result) : 0;
	bool blocks = l->ssl ? error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE
			     : result < 0 && errno == EAGAIN;

	if (!blocks)
		outcome_fail("the server closed the connection");
	return false;
}

static void send_rest(struct link *l)
{
	while (l->unsent != l->unsent_end) {
		size_t bytes = (size_t)(l->unsent_end - l->unsent);
		ssize_t sent = l->ssl ? SSL_write(l->ssl, l->unsent, (int)bytes)
				      : write(l->fd, l->unsent, bytes);

		if (!has_progressed(l, sent))
			return;
		l->unsent += sent;
	}
}

static void start_exchange(struct link *l)
{
	const struct exchange *e = &load.exchanges[l->exchange];

	fill_blanks(l, e, l->texts[l->exchange]);
	l->replies.patterns = e->patterns;
	l->unsent = l->texts[l->exchange];
	l->unsent_end = l->unsent + e->bytes;
	send_rest(l);
}

static void take(struct link *l, const char *data, const char *end)
{
	while ((data = replies_take(&l->replies, data, end)), replies_are_complete(&l->replies)) {
		if (!l->subscribes && data != end)
			outcome_fail("the server sent more replies than expected");
		if (!l->subscribes)
			return;
		load.delivered++;
		l->replies.patterns = "*3 ";
	}
}

static void on_ready(struct link *l)
{
	static char data[1 << 18];

	send_rest(l);
	while (!replies_are_complete(&l->replies)) {
		ssize_t bytes = l->ssl ? SSL_read(l->ssl, data, sizeof(data))
				       : read(l->fd, data, sizeof(data));

		if (!has_progressed(l, bytes))
			break;
		take(l, data, data + bytes);
		if (replies_are_complete(&l->replies) && ++l->exchange < load.exchange_count)
			start_exchange(l);
		if (!l->ssl && bytes < (ssize_t)sizeof(data))
			break;
	}
	send_rest(l); /* a read may have completed the TLS handshake */
}

static void await_replies(void)
{
	struct epoll_event events[256];
	int count = epoll_wait(load.epoll, events, ARRAY_LEN(events), WAKE_MS);

	for (int i = 0; i < count; i++)
		on_ready(events[i].data.ptr);
}

/* ---- requests -------------------------------------------------------------------------------- */

static void start_request(struct link *l, uint64_t now_ns)
{
	struct schedule_request request;

	l->arrival_ns = schedule_draw(load.schedule, now_ns, &request) ? now_ns : 0;
	if (l->arrival_ns == 0)
		return;
	if (load.drive->reconnects)
		open_link(l);
	l->exchange = 0;
	start_exchange(l);
}

static void finish_request(struct link *l)
{
	uint64_t now_ns = outcome_clock_ns();

	load.finished++;
	schedule_finish(load.schedule, SCHEDULE_READ, l->arrival_ns, now_ns);
	if (load.drive->reconnects) {
		SSL_free(l->ssl);
		close(l->fd);
	}
	start_request(l, now_ns);
}

static void run_phase(struct schedule *s)
{
	struct link *end = load.links + load.drive->connections;

	for (struct link *l = load.links; l < end; l++)
		start_request(l, s->begin_ns);
	while (schedule_advance(s)) {
		await_replies();
		for (struct link *l = load.links; l < end; l++) {
			bool is_answered = l->arrival_ns != 0 && l->exchange == load.exchange_count;

			if (is_answered &&
			    load.delivered >= (load.finished + 1) * load.drive->subscribers)
				finish_request(l);
		}
	}
}

static void subscribe(struct link *links, uint32_t count)
{
	static const char text[] = "SUBSCRIBE news\r\n";

	for (struct link *l = links; l < links + count; l++) {
		*l = (struct link) { .subscribes = true,
				     .unsent = text,
				     .unsent_end = text + strlen(text),
				     .replies.patterns = "*3 " };
		open_link(l);
	}
	while (load.delivered < count)
		await_replies();
	load.delivered = 0;
}

void drive_template(const struct drive *d, struct schedule *s)
{
	load.drive = d;
	load.schedule = s;
	load.epoll = epoll_create1(EPOLL_CLOEXEC);
	load.tls = d->uses_tls ? SSL_CTX_new(TLS_client_method()) : NULL;
	must(load.tls || !d->uses_tls);
	signal(SIGPIPE, SIG_IGN);
	parse(d->input, d->input + d->input_bytes);
	subscribe(load.links + d->connections, d->subscribers);
	for (struct link *l = load.links; l < load.links + d->connections; l++) {
		l->replies.patterns = "";
		for (uint32_t i = 0; i < load.exchange_count; i++) {
			l->texts[i] = strdup(load.exchanges[i].text);
			must(l->texts[i]);
		}
		if (!d->reconnects)
			open_link(l);
	}
	schedule_run_phases(s, run_phase);
}
