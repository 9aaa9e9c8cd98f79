/* SPDX-License-Identifier: Apache-2.0 */
/* Pipelines over stream sockets. Each reply is compared with the bytes that it must have. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "perf/paced/drive.h"
#include "perf/paced/stream.h"
#include "replication/core/time_units.h"

#define COMMAND_BYTES 128u /* bounds a command and a reply, without the value */

_Static_assert(SCHEDULE_KEY_BYTES == 12, "the length in commands");

enum form { FORM_PLAIN, FORM_MULTI, FORM_MERGED, FORM_QUEUE, FORM_ABSENT, FORM_MEMCACHED };

struct connection {
	int fd;
	enum schedule_kind kind;
	bool has_pushed;
	uint32_t count; /* requests in flight */
	struct schedule_request *requests;
	char *reply;		    /* expected */
	char *received, *reply_end; /* in `reply` */
	char *replicas;		    /* the digit of a WAIT's reply, or NULL */
};

struct pipelines {
	const struct drive *drive;
	struct schedule *schedule;
	enum form form;
	uint32_t depth, count, idle;
	char value_head[16], ttl[48];
	char *text, *end; /* the commands being written, or the replies being read */
	size_t text_bytes;
	int epoll;
	struct connection connections[SCHEDULE_KINDS * DRIVE_CONNECTIONS_MAX];
};

/* ---- commands and their replies -------------------------------------------------------------- */

static void add(char **end, const char *text)
{
	*end = stpcpy(*end, text);
}

static void add_number(char **end, const char *before, uint32_t number, const char *after)
{
	*end += snprintf(*end, COMMAND_BYTES, "%s%u%s", before, number, after);
}

static void add_key(char **end, const char *before, uint32_t key, const char *after)
{
	add(end, before);
	schedule_key(key, *end);
	*end = stpcpy(*end + SCHEDULE_KEY_BYTES, after);
}

static void add_value(const struct pipelines *p, char **end, uint32_t key)
{
	add(end, p->value_head);
	schedule_value(p->schedule, key, *end);
	*end = stpcpy(*end + p->schedule->value_bytes, "\r\n");
}

/* The list's name contains the process ID, because an earlier run may have left an element. */
static void add_queue_step(struct pipelines *p, struct connection *c)
{
	c->has_pushed = !c->has_pushed;
	add(&p->end, c->has_pushed ? "*3\r\n$5\r\nLPUSH\r\n" : "*2\r\n$4\r\nRPOP\r\n");
	add_key(&p->end, "$24\r\n", (uint32_t)getpid(), "");
	add_key(&p->end, "", (uint32_t)c->fd, "\r\n");
	add_value(p, c->has_pushed ? &p->end : &c->reply_end, 0);
	add(&c->reply_end, c->has_pushed ? ":1\r\n" : "");
}

static void add_write(struct pipelines *p, struct connection *c, uint32_t key)
{
	if (p->form != FORM_MERGED) {
		add(&p->end, p->ttl[0] ? "*5\r\n$3\r\nSET\r\n" : "*3\r\n$3\r\nSET\r\n");
		add(&c->reply_end, p->form == FORM_MULTI ? "+QUEUED\r\n" : "+OK\r\n");
	}
	add_key(&p->end, "$12\r\n", key, "\r\n");
	add_value(p, &p->end, key);
	add(&p->end, p->ttl);
}

static void add_read(struct pipelines *p, struct connection *c, uint32_t key)
{
	if (p->form != FORM_MERGED)
		add(&p->end, "*2\r\n$3\r\nGET\r\n");
	add_key(&p->end, p->form == FORM_ABSENT ? "$13\r\n-" : "$12\r\n", key, "\r\n");
	if (p->form == FORM_ABSENT)
		add(&c->reply_end, "$-1\r\n");
	else
		add_value(p, &c->reply_end, key);
}

/* Consecutive reads form one multi-key get. */
static void add_memcached(struct pipelines *p, struct connection *c, uint32_t i)
{
	const struct schedule_request *r = &c->requests[i];
	bool is_last = i + 1 == c->count || r[1].kind == SCHEDULE_WRITE;

	if (r->kind == SCHEDULE_WRITE) {
		add_key(&p->end, "set ", r->key, " 0 0");
		add_value(p, &p->end, r->key);
		add(&c->reply_end, "STORED\r\n");
		return;
	}
	add_key(&p->end, i == 0 || r[-1].kind == SCHEDULE_WRITE ? "get " : " ", r->key,
		is_last ? "\r\n" : "");
	add_key(&c->reply_end, "VALUE ", r->key, " 0");
	add_value(p, &c->reply_end, r->key);
	add(&c->reply_end, is_last ? "END\r\n" : "");
}

static void add_opening(struct pipelines *p, struct connection *c)
{
	if (p->form == FORM_MULTI) {
		add(&p->end, "*1\r\n$5\r\nMULTI\r\n");
		add(&c->reply_end, "+OK\r\n");
	} else if (p->form == FORM_MERGED && c->requests[0].kind == SCHEDULE_WRITE) {
		add_number(&p->end, "*", 2 * c->count + 1, "\r\n$4\r\nMSET\r\n");
		add(&c->reply_end, "+OK\r\n");
	} else if (p->form == FORM_MERGED) {
		add_number(&p->end, "*", c->count + 1, "\r\n$4\r\nMGET\r\n");
		add_number(&c->reply_end, "*", c->count, "\r\n");
	}
}

static void add_closing(struct pipelines *p, struct connection *c, bool writes)
{
	if (p->form == FORM_MULTI) {
		add(&p->end, "*1\r\n$4\r\nEXEC\r\n");
		add_number(&c->reply_end, "*", c->count, "\r\n");
		for (uint32_t i = 0; i < c->count; i++)
			add(&c->reply_end, "+OK\r\n");
	}
	c->replicas = writes && p->drive->replicas != 0 ? c->reply_end + 1 : NULL;
	if (!c->replicas)
		return;
	add_number(&p->end, "*3\r\n$4\r\nWAIT\r\n$1\r\n", p->drive->replicas, "\r\n$1\r\n0\r\n");
	add_number(&c->reply_end, ":", p->drive->replicas, "\r\n");
}

/* ---- connections ----------------------------------------------------------------------------- */

static void send_pipeline(struct pipelines *p, struct connection *c)
{
	uint64_t now_ns = outcome_clock_ns();
	bool writes = false;

	while (c->count < p->depth &&
	       (p->drive->pipeline ? schedule_draw(p->schedule, now_ns, &c->requests[c->count])
				   : schedule_take(p->schedule, c->kind, &c->requests[c->count])))
		writes |= c->requests[c->count++].kind == SCHEDULE_WRITE;
	if (c->count == 0)
		return;
	p->idle--;
	p->end = p->text;
	c->received = c->reply_end = c->reply;
	add_opening(p, c);
	for (uint32_t i = 0; i < c->count; i++) {
		if (p->form == FORM_MEMCACHED)
			add_memcached(p, c, i);
		else if (p->form == FORM_QUEUE)
			add_queue_step(p, c);
		else if (c->requests[i].kind == SCHEDULE_WRITE)
			add_write(p, c, c->requests[i].key);
		else
			add_read(p, c, c->requests[i].key);
	}
	add_closing(p, c, writes);
	if (send(c->fd, p->text, (size_t)(p->end - p->text), MSG_NOSIGNAL) != p->end - p->text)
		outcome_fail("send: %s", strerror(errno));
}

static void receive(struct pipelines *p, struct connection *c)
{
	ssize_t bytes = recv(c->fd, p->text, p->text_bytes - 1, MSG_DONTWAIT);
	ptrdiff_t digit = c->replicas ? c->replicas - c->received : -1;
	uint64_t now_ns = outcome_clock_ns();

	if (bytes < 0 && errno == EAGAIN)
		return;
	if (bytes <= 0)
		outcome_fail("the server closed the connection");
	if (digit >= 0 && digit < bytes && p->text[digit] > *c->replicas && p->text[digit] <= '9')
		*c->replicas = p->text[digit]; /* WAIT may report more than it required */
	if (bytes > c->reply_end - c->received || memcmp(p->text, c->received, (size_t)bytes) != 0)
		outcome_fail("incorrect response: %.*s", (int)strcspn(p->text, "\r"), p->text);
	c->received += bytes;
	if (c->received != c->reply_end)
		return;
	for (const struct schedule_request *r = c->requests; c->count != 0; c->count--, r++)
		schedule_finish(p->schedule, r->kind, r->arrival_ns, now_ns);
	p->idle++;
	if (p->drive->pipeline)
		send_pipeline(p, c);
}

static void open_connections(struct pipelines *p, const struct drive *d, const struct schedule *s)
{
	uint32_t readers = s->write_share < 1 ? d->connections : 0;

	p->count = d->pipeline ? d->connections : readers + (s->write_share > 0) * d->connections;
	p->idle = p->count;
	p->text_bytes = (p->depth + 2ull) * (COMMAND_BYTES + s->value_bytes);
	p->text = calloc(1, p->text_bytes);
	p->epoll = epoll_create1(EPOLL_CLOEXEC);
	for (uint32_t i = 0; i < p->count; i++) {
		struct connection *c = &p->connections[i];
		struct epoll_event event = { .events = EPOLLIN, .data.ptr = c };

		*c = (struct connection) { stream_connect(d->address),
					   i < readers ? SCHEDULE_READ : SCHEDULE_WRITE,
					   .requests = calloc(p->depth, sizeof(*c->requests)),
					   .reply = malloc(p->text_bytes) };
		must(p->text && c->requests && c->reply);
		must(d->polls || epoll_ctl(p->epoll, EPOLL_CTL_ADD, c->fd, &event) == 0);
	}
}

static void await_replies(struct pipelines *p)
{
	struct timespec timeout = { .tv_nsec = (long)schedule_sleep_ns(p->schedule, p->idle != 0) };
	struct epoll_event events[64];
	int count = epoll_pwait2(p->epoll, events, ARRAY_LEN(events), &timeout, NULL);

	for (int i = 0; i < count; i++)
		receive(p, events[i].data.ptr);
}

static void run(const struct drive *d, struct schedule *s, enum form form)
{
	static struct pipelines p;

	p = (struct pipelines) { d, s, form, .depth = d->pipeline };
	if (d->pipeline)
		s->in_flight = 0;
	else /* a closed loop divides its requests evenly among the connections */
		p.depth = s->rate > 0 ? DRIVE_WINDOW : (s->in_flight - 1) / d->connections + 1;
	snprintf(p.value_head, sizeof(p.value_head), "%c%u\r\n", form == FORM_MEMCACHED ? ' ' : '$',
		 s->value_bytes);
	unsigned ttl_ms = (unsigned)(d->ttl_ns / NSEC_PER_MSEC);

	if (ttl_ms != 0)
		snprintf(p.ttl, sizeof(p.ttl), "$2\r\nPX\r\n$%d\r\n%u\r\n",
			 snprintf(NULL, 0, "%u", ttl_ms), ttl_ms);
	open_connections(&p, d, s);
	for (schedule_start(s); schedule_advance(s);) {
		for (uint32_t i = 0; i < p.count && p.idle != 0; i++)
			if (p.connections[i].count == 0)
				send_pipeline(&p, &p.connections[i]);
		for (uint32_t i = 0; i < p.count && d->polls; i++)
			receive(&p, &p.connections[i]);
		if (!d->polls)
			await_replies(&p);
	}
	for (struct connection *c = p.connections; c < p.connections + p.count; c++) {
		close(c->fd);
		free(c->requests);
		free(c->reply);
	}
	close(p.epoll);
	free(p.text);
}

void drive_redis(const struct drive *d, struct schedule *s)
{
	static const char *const names[] = { "", "multi", "merged", "queue", "absent" };
	enum form form = FORM_PLAIN;

	while (strcmp(d->load, names[form]) != 0)
		if (++form == ARRAY_LEN(names))
			outcome_fail("'%s' is not a load; use multi, merged, queue or absent",
				     d->load);
	run(d, s, form);
}

void drive_memcached(const struct drive *d, struct schedule *s)
{
	run(d, s, FORM_MEMCACHED);
}
