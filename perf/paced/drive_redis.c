/* SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>

#include "perf/compare/stream.h"
#include "perf/paced/drive.h"

#define COMMAND_BYTES  128u /* bounds a command and a reply */
#define PIPELINE_BYTES ((DRIVE_WINDOW + 1) * COMMAND_BYTES)

_Static_assert(SCHEDULE_KEY_BYTES == 12 && SCHEDULE_VALUE_BYTES == 64, "the lengths in commands");

struct connection {
	int fd;
	enum schedule_kind kind;
	uint32_t count; /* requests in flight */
	struct schedule_request requests[DRIVE_WINDOW];
	char reply[PIPELINE_BYTES]; /* expected */
	char *received, *reply_end; /* in `reply` */
};

static char *append_value(char *out, uint32_t key)
{
	out = stpcpy(out, "$64\r\n");
	schedule_value(key, out);
	return stpcpy(out + SCHEDULE_VALUE_BYTES, "\r\n");
}

static char *append_command(struct connection *c, char *out, uint32_t key)
{
	bool writes = c->kind == SCHEDULE_WRITE;

	out = stpcpy(out, writes ? "*3\r\n$3\r\nSET\r\n$12\r\n" : "*2\r\n$3\r\nGET\r\n$12\r\n");
	schedule_key(key, out);
	out = stpcpy(out + SCHEDULE_KEY_BYTES, "\r\n");
	c->reply_end = writes ? stpcpy(c->reply_end, "+OK\r\n") : append_value(c->reply_end, key);
	return writes ? append_value(out, key) : out;
}

/* A closed loop divides its requests evenly among the connections. */
static void send_pipeline(const struct drive *d, struct schedule *s, struct connection *c)
{
	static char text[PIPELINE_BYTES];
	uint32_t limit = s->rate > 0 ? DRIVE_WINDOW : (s->in_flight - 1) / d->connections + 1;
	char *end = text;

	c->received = c->reply_end = c->reply;
	while (c->count < limit && schedule_take(s, c->kind, &c->requests[c->count]))
		end = append_command(c, end, c->requests[c->count++].key);
	if (c->count == 0)
		return;
	if (c->kind == SCHEDULE_WRITE && d->replicas != 0) {
		end += snprintf(end, COMMAND_BYTES, "WAIT %u 0\r\n", d->replicas);
		c->reply_end += snprintf(c->reply_end, COMMAND_BYTES, ":%u\r\n", d->replicas);
	}
	if (send(c->fd, text, (size_t)(end - text), MSG_NOSIGNAL) != end - text)
		outcome_fail("send: %s", strerror(errno));
}

static void receive(struct schedule *s, struct connection *c)
{
	static char text[PIPELINE_BYTES];
	ssize_t bytes = recv(c->fd, text, sizeof(text), MSG_DONTWAIT);
	uint64_t now_ns;

	if (bytes < 0 && errno == EAGAIN)
		return;
	if (bytes <= 0)
		outcome_fail("the server closed the connection");
	now_ns = outcome_clock_ns();
	if (bytes > c->reply_end - c->received || memcmp(text, c->received, (size_t)bytes) != 0)
		outcome_fail("incorrect response: %.*s", (int)strcspn(text, "\r"), text);
	c->received += bytes;
	while (c->received == c->reply_end && c->count != 0)
		schedule_finish(s, c->kind, c->requests[--c->count].arrival_ns, now_ns);
}

void drive_redis(const struct drive *d, struct schedule *s)
{
	static struct connection connections[SCHEDULE_KINDS * DRIVE_CONNECTIONS_MAX];
	struct pollfd fds[ARRAY_LEN(connections)];
	uint32_t readers = s->write_share < 1 ? d->connections : 0;
	uint32_t count = readers + (s->write_share > 0 ? d->connections : 0);

	for (uint32_t i = 0; i < count; i++) {
		connections[i].kind = i < readers ? SCHEDULE_READ : SCHEDULE_WRITE;
		connections[i].fd = stream_connect(d->address);
		fds[i] = (struct pollfd) { .fd = connections[i].fd, .events = POLLIN };
	}
	for (schedule_start(s); schedule_advance(s);) {
		struct timespec timeout = { 0 };
		bool has_idle = false;

		for (uint32_t i = 0; i < count; i++) {
			if (connections[i].count == 0)
				send_pipeline(d, s, &connections[i]);
			has_idle |= connections[i].count == 0;
		}
		timeout.tv_nsec = (long)schedule_sleep_ns(s, has_idle);
		if (!d->polls && ppoll(fds, count, &timeout, NULL) <= 0)
			continue;
		for (uint32_t i = 0; i < count; i++)
			if (d->polls || fds[i].revents)
				receive(s, &connections[i]);
	}
}
