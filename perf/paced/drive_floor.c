/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Measures the minimum cost of a replicated durable write over kernel sockets. A client sends to a
 * leader, which forwards to two followers. All three write synchronously to their own files in the
 * directory that is given as the address, and the leader replies after both acknowledgements. There
 * is no protocol and no store. Requests that arrive meanwhile form the next batch.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "perf/paced/drive.h"

#define BATCH_MAX   256
#define HEAD_BYTES  32u /* request number, padded to a realistic header size */
#define VALUE_MAX   1024u
#define MESSAGE_MAX (HEAD_BYTES + VALUE_MAX)
#define BLOCK_BYTES 4096u
#define LOG_BYTES   (32u << 20)
#define SILENCE_S   10
#define FOLLOWERS   2

struct batch {
	int count;
	struct mmsghdr header[BATCH_MAX];
	struct iovec part[BATCH_MAX];
	uint8_t text[BATCH_MAX][MESSAGE_MAX]; /* each starts with its request number */
};

struct log {
	int file;
	uint64_t at;
	uint8_t *blocks;
};

struct address {
	int socket;
	struct sockaddr_in name;
};

/* All sockets are opened before forking, so the processes know each other's addresses. */
struct floor {
	struct address client, leader, acks, follower[FOLLOWERS];
	const char *dir;
	uint32_t message_bytes;
};

static struct address open_address(void)
{
	struct address a = { .socket = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0),
			     .name = { .sin_family = AF_INET,
				       .sin_addr.s_addr = htonl(INADDR_LOOPBACK) } };
	socklen_t bytes = sizeof(a.name);

	if (bind(a.socket, (const struct sockaddr *)&a.name, bytes) != 0 ||
	    getsockname(a.socket, (struct sockaddr *)&a.name, &bytes) != 0)
		outcome_fail("UDP socket: %s", strerror(errno));
	return a;
}

static uint64_t batch_number(const struct batch *b, int i)
{
	return load_u64(b->text[i]);
}

/* Waits for a message, then receives all that are available. */
static void batch_receive(struct batch *b, int socket)
{
	int fresh = b->count > 0 ? b->count : BATCH_MAX;

	for (int i = 0; i < fresh; i++) {
		b->part[i] = (struct iovec) { b->text[i], MESSAGE_MAX };
		b->header[i].msg_hdr = (struct msghdr) { .msg_iov = &b->part[i], .msg_iovlen = 1 };
	}
	b->count = recvmmsg(socket, b->header, BATCH_MAX, MSG_WAITFORONE, NULL);
	if (b->count <= 0)
		outcome_fail("recvmmsg: %s", strerror(errno));
}

static void batch_send(struct batch *b, int socket, struct address *to, uint32_t bytes)
{
	for (int i = 0; i < b->count; i++) {
		b->part[i] = (struct iovec) { b->text[i], bytes };
		b->header[i].msg_hdr = (struct msghdr) { .msg_iov = &b->part[i],
							 .msg_iovlen = 1,
							 .msg_name = &to->name,
							 .msg_namelen = sizeof(to->name) };
	}
	for (int sent = 0, n; sent < b->count; sent += n) {
		n = sendmmsg(socket, b->header + sent, (unsigned)(b->count - sent), 0);
		if (n <= 0)
			outcome_fail("sendmmsg: %s", strerror(errno));
	}
}

/* Writes the whole file first, so that later writes change no metadata. */
static struct log log_open(const char *dir, int node)
{
	size_t room = round_up(BATCH_MAX * MESSAGE_MAX, BLOCK_BYTES);
	struct log log = { .blocks = aligned_alloc(BLOCK_BYTES, room) };
	char path[512];

	snprintf(path, sizeof(path), "%s/floor%d", dir, node);
	log.file = open(path, O_CREAT | O_EXCL | O_WRONLY | O_DIRECT | O_DSYNC | O_CLOEXEC, 0600);
	if (!log.blocks || log.file < 0)
		outcome_fail("%s: %s", path, strerror(errno));
	unlink(path);
	memset(log.blocks, 0, room);
	for (uint64_t at = 0; at < LOG_BYTES; at += room)
		if (pwrite(log.file, log.blocks, room, (off_t)at) != (ssize_t)room)
			outcome_fail("%s: %s", path, strerror(errno));
	return log;
}

static void log_write(struct log *log, const struct batch *b, uint32_t message_bytes)
{
	size_t bytes = round_up((uint64_t)b->count * message_bytes, BLOCK_BYTES);

	for (int i = 0; i < b->count; i++)
		memcpy(log->blocks + (size_t)i * message_bytes, b->text[i], message_bytes);
	if (log->at + bytes > LOG_BYTES)
		log->at = 0;
	if (pwrite(log->file, log->blocks, bytes, (off_t)log->at) != (ssize_t)bytes)
		outcome_fail("disk write: %s", strerror(errno));
	log->at += bytes;
}

static _Noreturn void follow(struct floor *f, int node)
{
	static struct batch b;
	struct log log = log_open(f->dir, node);

	while (true) {
		uint64_t ack[2] = { 0, (uint64_t)node };

		batch_receive(&b, f->follower[node].socket);
		log_write(&log, &b, f->message_bytes);
		ack[0] = batch_number(&b, b.count - 1);
		if (sendto(f->follower[node].socket, ack, sizeof(ack), 0,
			   (const struct sockaddr *)&f->acks.name, sizeof(f->acks.name)) < 0)
			outcome_fail("sendto: %s", strerror(errno));
	}
}

static _Noreturn void lead(struct floor *f)
{
	static struct batch b;
	struct log log = log_open(f->dir, FOLLOWERS);
	uint64_t acked[FOLLOWERS] = { 0 }, ack[2];

	while (true) {
		batch_receive(&b, f->leader.socket);
		for (int i = 0; i < FOLLOWERS; i++)
			batch_send(&b, f->leader.socket, &f->follower[i], f->message_bytes);
		log_write(&log, &b, f->message_bytes);
		while (min_u64(acked[0], acked[1]) < batch_number(&b, b.count - 1)) {
			if (recv(f->acks.socket, ack, sizeof(ack), 0) != sizeof(ack))
				outcome_fail("recv: %s", strerror(errno));
			acked[ack[1]] = ack[0];
		}
		batch_send(&b, f->leader.socket, &f->client, sizeof(uint64_t));
	}
}

/* The warm-up starts at the first reply, when the logs have been created. */
static void run_client(struct floor *f, struct schedule *s)
{
	static struct batch b;
	static uint64_t sent_ns[2 * BATCH_MAX];
	uint64_t number = 0;

	for (b.count = (int)s->in_flight; schedule_is_running(s);) {
		uint64_t now_ns = outcome_clock_ns();

		for (int i = 0; i < b.count; i++) {
			store_u64(b.text[i], ++number);
			sent_ns[number % ARRAY_LEN(sent_ns)] = now_ns;
		}
		batch_send(&b, f->client.socket, &f->leader, f->message_bytes);
		batch_receive(&b, f->client.socket);
		for (int i = 0; i < b.count; i++)
			schedule_record(s, sent_ns[batch_number(&b, i) % ARRAY_LEN(sent_ns)]);
		if (s->end_ns == 0)
			schedule_start(s);
	}
}

void drive_floor(const struct drive *d, struct schedule *s)
{
	struct timeval silence = { .tv_sec = SILENCE_S };
	struct floor f;

	if (s->in_flight > BATCH_MAX || s->value_bytes > VALUE_MAX)
		outcome_fail("use at most inflight=%d and value=%u", BATCH_MAX, VALUE_MAX);
	f = (struct floor) { .client = open_address(),
			     .leader = open_address(),
			     .acks = open_address(),
			     .follower = { open_address(), open_address() },
			     .dir = d->address,
			     .message_bytes = HEAD_BYTES + s->value_bytes };
	for (int node = 0; node <= FOLLOWERS; node++) {
		pid_t pid = fork();

		if (pid < 0)
			outcome_fail("fork: %s", strerror(errno));
		if (pid > 0)
			continue;
		prctl(PR_SET_PDEATHSIG, SIGKILL); /* exit with the client */
		if (node < FOLLOWERS)
			follow(&f, node);
		lead(&f);
	}
	setsockopt(f.client.socket, SOL_SOCKET, SO_RCVTIMEO, &silence, sizeof(silence));
	run_client(&f, s);
}
