/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_load redis|redis-wait|gateway|memcached [ADDRESS:]PORT|/SOCKET REQUEST IN_FLIGHT VALUE_BYTES
 * WARMUP SECS [PIPELINED]
 *
 * A closed-loop load generator. Each connection sends PIPELINED requests together (default 1), and
 * waits for all their replies. With redis-wait, a pipeline that writes ends with one WAIT for the
 * replicas. Each reply is compared with the expected bytes, and a mismatch is fatal.
 *
 * REQUEST is put, get, "ycsb a" or "ycsb b". "hot put" and "hot get" use one key. For Redis,
 * "multi put" wraps a pipeline in MULTI and EXEC, and "mget" and "mset" send it as one command.
 * With "queue", each connection alternates LPUSH and RPOP on its own list. "absent" reads keys that
 * no load writes.
 *
 * The environment may set KV_LOAD_KEYS (default 10,000), KV_LOAD_SEED, KV_LOAD_REPLICAS (the number
 * that WAIT requires, default 2) and KV_LOAD_TTL (the seconds that each SET gives its key).
 */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "perf/compare/outcome.h"
#include "perf/compare/stream.h"
#include "perf/load/zipf.h"

#define KEYS	      10000u
#define KEY_BYTES     12u
#define IN_FLIGHT_MAX 2048u
#define PIPELINED_MAX IN_FLIGHT_MAX
#define VALUE_MAX     2048u
#define TEXT_MAX      (VALUE_MAX + 256u)
#define SILENCE_MS    6000 /* longer than the WAIT timeout */

struct connection {
	int socket;
	bool has_pushed;
	bool waits; /* the reply ends with that of a WAIT */
	uint64_t sent_ns;
	uint32_t reply_bytes, got_bytes;
	char *reply; /* expected bytes; TEXT_MAX per pipelined request */
};

struct kv_load {
	bool redis, multi, mget, mset, queue, absent;
	uint32_t replicas; /* that each pipeline waits for; 0 omits the WAIT */
	char ttl[16];	   /* in seconds, or empty */
	struct zipf keys;
	uint32_t put_percent, connection_count, pipelined, value_bytes;
	double warmup, secs;
	uint32_t to_fill; /* keys left to preload */
	uint64_t random;
	uint64_t begin_ns, end_ns; /* measurement interval; UINT64_MAX while preloading */
	struct histogram latency;
	char value[VALUE_MAX + 1];
	struct connection connections[IN_FLIGHT_MAX];
};

static uint64_t random_bits(struct kv_load *l)
{
	l->random = l->random * 6364136223846793005u + 1442695040888963407u;
	return l->random ^ l->random >> 32;
}

/* Appends one expected reply. */
__attribute__((format(printf, 2, 3))) static void expect(struct connection *c, const char *format,
							 ...)
{
	va_list args;

	va_start(args, format);
	c->reply_bytes += (uint32_t)vsnprintf(c->reply + c->reply_bytes, TEXT_MAX, format, args);
	va_end(args);
}

/* The list's name contains the process ID, because an earlier run may have left an element. */
static int queue_text(const struct kv_load *l, struct connection *c, char *request)
{
	char key[32];
	int bytes = snprintf(key, sizeof(key), "queue:%d:%d", (int)getpid(), c->socket);

	c->has_pushed = !c->has_pushed;
	if (c->has_pushed) {
		expect(c, ":1\r\n");
		return snprintf(request, TEXT_MAX,
				"*3\r\n$5\r\nLPUSH\r\n$%d\r\n%s\r\n$%u\r\n%s\r\n", bytes, key,
				l->value_bytes, l->value);
	}
	expect(c, "$%u\r\n%s\r\n", l->value_bytes, l->value);
	return snprintf(request, TEXT_MAX, "*2\r\n$4\r\nRPOP\r\n$%d\r\n%s\r\n", bytes, key);
}

static int put_text(const struct kv_load *l, const char *key, struct connection *c, char *request)
{
	if (l->queue)
		return queue_text(l, c, request);
	if (!l->redis) {
		expect(c, "STORED\r\n");
		return snprintf(request, TEXT_MAX, "set %s 0 0 %u\r\n%s\r\n", key, l->value_bytes,
				l->value);
	}
	if (l->mset)
		return snprintf(request, TEXT_MAX, "$%u\r\n%s\r\n$%u\r\n%s\r\n", KEY_BYTES, key,
				l->value_bytes, l->value);
	expect(c, l->multi ? "+QUEUED\r\n" : "+OK\r\n");
	if (l->ttl[0])
		return snprintf(request, TEXT_MAX,
				"*5\r\n$3\r\nSET\r\n$%u\r\n%s\r\n$%u\r\n%s\r\n"
				"$2\r\nEX\r\n$%zu\r\n%s\r\n",
				KEY_BYTES, key, l->value_bytes, l->value, strlen(l->ttl), l->ttl);
	return snprintf(request, TEXT_MAX, "*3\r\n$3\r\nSET\r\n$%u\r\n%s\r\n$%u\r\n%s\r\n",
			KEY_BYTES, key, l->value_bytes, l->value);
}

/* Formats request i of a pipeline. For memcached, the pipeline is one multi-key get. */
static int get_text(const struct kv_load *l, const char *key, uint32_t i, struct connection *c,
		    char *request)
{
	bool last = i + 1 == l->pipelined;

	if (!l->redis) {
		expect(c, "VALUE %s 0 %u\r\n%s\r\n%s", key, l->value_bytes, l->value,
		       last ? "END\r\n" : "");
		return snprintf(request, TEXT_MAX, "%s %s%s", i == 0 ? "get" : "", key,
				last ? "\r\n" : "");
	}
	if (l->absent)
		expect(c, "$-1\r\n");
	else
		expect(c, "$%u\r\n%s\r\n", l->value_bytes, l->value);
	if (l->mget)
		return snprintf(request, TEXT_MAX, "$%u\r\n%s\r\n", KEY_BYTES, key);
	return snprintf(request, TEXT_MAX, "*2\r\n$3\r\nGET\r\n$%u\r\n%s\r\n", KEY_BYTES, key);
}

/* These format what precedes and follows the requests of a pipeline. */
static int opening_text(const struct kv_load *l, struct connection *c, char *request)
{
	if (l->multi) {
		expect(c, "+OK\r\n");
		return snprintf(request, TEXT_MAX, "*1\r\n$5\r\nMULTI\r\n");
	}
	if (l->mset) {
		expect(c, "+OK\r\n");
		return snprintf(request, TEXT_MAX, "*%u\r\n$4\r\nMSET\r\n", 2 * l->pipelined + 1);
	}
	if (!l->mget || l->to_fill > 0)
		return 0;
	expect(c, "*%u\r\n", l->pipelined);
	return snprintf(request, TEXT_MAX, "*%u\r\n$4\r\nMGET\r\n", l->pipelined + 1);
}

static int closing_text(const struct kv_load *l, struct connection *c, char *request)
{
	if (!l->multi)
		return 0;
	expect(c, "*%u\r\n", l->pipelined);
	for (uint32_t i = 0; i < l->pipelined; i++)
		expect(c, "+OK\r\n");
	return snprintf(request, TEXT_MAX, "*1\r\n$4\r\nEXEC\r\n");
}

static int wait_text(const struct kv_load *l, struct connection *c, char *request)
{
	c->waits = true;
	expect(c, ":%u\r\n", l->replicas);
	return snprintf(request, TEXT_MAX, "*3\r\n$4\r\nWAIT\r\n$1\r\n%u\r\n$4\r\n5000\r\n",
			l->replicas);
}

static void send_next(struct kv_load *l, struct connection *c)
{
	static char request[(PIPELINED_MAX + 2) * TEXT_MAX];
	bool fill = l->to_fill > 0, wrote = false;
	int bytes = 0;

	c->got_bytes = c->reply_bytes = 0;
	c->waits = false;
	bytes += opening_text(l, c, request);
	for (uint32_t i = 0; i < l->pipelined; i++) {
		char key[16];

		snprintf(key, sizeof(key), l->absent ? "nil:%08u" : "key:%08u",
			 l->to_fill > 0 ? --l->to_fill
					: (uint32_t)zipf_rank(&l->keys, random_bits(l)));
		bool put = fill || random_bits(l) % 100 < l->put_percent;

		wrote |= put;
		bytes += put ? put_text(l, key, c, request + bytes)
			     : get_text(l, key, i, c, request + bytes);
	}
	bytes += closing_text(l, c, request + bytes);
	if (wrote && l->replicas > 0)
		bytes += wait_text(l, c, request + bytes);
	c->sent_ns = outcome_clock_ns();
	if (!fill && l->end_ns == UINT64_MAX) {
		l->begin_ns = c->sent_ns + (uint64_t)(l->warmup * 1e9);
		l->end_ns = l->begin_ns + (uint64_t)(l->secs * 1e9);
	}
	if (send(c->socket, request, (size_t)bytes, MSG_NOSIGNAL) != bytes)
		outcome_fail("send: %s", strerror(errno));
}

/* WAIT may report more replicas than it required. Its reply is a colon, a digit and CRLF. */
static void accept_more_replicas(struct connection *c, const char *text, uint32_t bytes)
{
	uint32_t digit = c->reply_bytes - 3;

	if (c->waits && digit >= c->got_bytes && digit - c->got_bytes < bytes &&
	    text[digit - c->got_bytes] > c->reply[digit] && text[digit - c->got_bytes] <= '9')
		c->reply[digit] = text[digit - c->got_bytes];
}

/* Returns the current time if the reply is now complete, otherwise 0. */
static uint64_t receive(struct kv_load *l, struct connection *c)
{
	static char text[(PIPELINED_MAX + 2) * TEXT_MAX];
	ssize_t bytes = recv(c->socket, text, c->reply_bytes - c->got_bytes, 0);
	uint64_t now_ns;

	if (bytes <= 0)
		outcome_fail("the server closed the connection: %s",
			     strerror(bytes < 0 ? errno : 0));
	accept_more_replicas(c, text, (uint32_t)bytes);
	if (memcmp(text, c->reply + c->got_bytes, (size_t)bytes) != 0)
		outcome_fail("incorrect response: %.*s", (int)bytes, text);
	c->got_bytes += (uint32_t)bytes;
	if (c->got_bytes < c->reply_bytes)
		return 0;
	now_ns = outcome_clock_ns();
	for (uint32_t i = 0; i < l->pipelined && now_ns >= l->begin_ns && now_ns < l->end_ns; i++)
		histogram_record(&l->latency, now_ns - c->sent_ns);
	return now_ns;
}

static int open_connections(struct kv_load *l, const char *where)
{
	int poll = epoll_create1(EPOLL_CLOEXEC);

	for (uint32_t i = 0; i < l->connection_count; i++) {
		struct connection *c = &l->connections[i];
		struct epoll_event event = { .events = EPOLLIN, .data.ptr = c };

		c->reply = calloc(l->pipelined + 2, TEXT_MAX);
		if (!c->reply)
			outcome_fail("out of memory");
		c->socket = stream_connect(where);
		if (epoll_ctl(poll, EPOLL_CTL_ADD, c->socket, &event) != 0)
			outcome_fail("epoll_ctl: %s", strerror(errno));
	}
	return poll;
}

/* Waits for every write, so that no read can overtake the first write of its key. */
static void preload(struct kv_load *l)
{
	while (l->to_fill > 0) {
		uint32_t used = 0;

		while (used < l->connection_count && l->to_fill > 0)
			send_next(l, &l->connections[used++]);
		for (uint32_t i = 0; i < used; i++)
			while (receive(l, &l->connections[i]) == 0)
				continue;
	}
}

static void run(struct kv_load *l, int poll)
{
	struct epoll_event events[64];
	uint64_t now_ns = 0;

	preload(l);
	for (uint32_t i = 0; i < l->connection_count; i++)
		send_next(l, &l->connections[i]);
	while (now_ns < l->end_ns) {
		int count = epoll_wait(poll, events, ARRAY_LEN(events), SILENCE_MS);

		if (count <= 0)
			outcome_fail("no response for %d ms", SILENCE_MS);
		for (int i = 0; i < count; i++) {
			uint64_t end_ns = receive(l, events[i].data.ptr);

			if (end_ns == 0)
				continue;
			now_ns = end_ns;
			send_next(l, events[i].data.ptr);
		}
	}
}

static uint32_t put_percent(const char *request)
{
	static const struct {
		const char *name;
		uint32_t put_percent;
	} loads[] = { { "put", 100 },	    { "get", 0 },     { "hot put", 100 }, { "hot get", 0 },
		      { "ycsb a", 50 },	    { "ycsb b", 5 },  { "mset", 100 },	  { "mget", 0 },
		      { "multi put", 100 }, { "queue", 100 }, { "absent", 0 } };

	for (size_t i = 0; i < sizeof(loads) / sizeof(loads[0]); i++)
		if (strcmp(request, loads[i].name) == 0)
			return loads[i].put_percent;
	outcome_fail(
		"'%s' is not a load; use put, get, 'hot put', 'hot get', 'ycsb a', 'ycsb b', mset, "
		"mget, 'multi put', queue or absent",
		request);
}

static uint32_t setting(const char *variable, uint32_t standard, double max)
{
	const char *text = getenv(variable);

	return text ? (uint32_t)outcome_number(text, 1, max) : standard;
}

int main(int argc, char **argv)
{
	static struct kv_load l = { .begin_ns = UINT64_MAX, .end_ns = UINT64_MAX };

	if (argc != 8 && argc != 9)
		outcome_fail(
			"usage: kv_load redis|redis-wait|gateway|memcached [ADDRESS:]PORT|/SOCKET "
			"REQUEST IN_FLIGHT VALUE_BYTES WARMUP SECS [PIPELINED]");
	l.redis = strcmp(argv[1], "redis") == 0 || strcmp(argv[1], "redis-wait") == 0 ||
		  strcmp(argv[1], "gateway") == 0;
	if (!l.redis && strcmp(argv[1], "memcached") != 0)
		outcome_fail("'%s' is not a system; use redis, redis-wait, gateway or memcached",
			     argv[1]);
	l.random = setting("KV_LOAD_SEED", 1, 1e8);
	l.put_percent = put_percent(argv[3]);
	l.keys = zipf_make(strstr(argv[3], "hot") ? 1 : setting("KV_LOAD_KEYS", KEYS, 1e8),
			   strstr(argv[3], "ycsb") ? ZIPF_YCSB : 0);
	l.absent = strcmp(argv[3], "absent") == 0;
	l.to_fill = l.put_percent == 100 || l.absent ? 0 : (uint32_t)l.keys.count;
	l.replicas = strcmp(argv[1], "redis-wait") == 0 ? setting("KV_LOAD_REPLICAS", 2, 9) : 0;
	if (getenv("KV_LOAD_TTL"))
		snprintf(l.ttl, sizeof(l.ttl), "%u", setting("KV_LOAD_TTL", 0, 1e8));
	l.multi = strcmp(argv[3], "multi put") == 0;
	l.mget = strcmp(argv[3], "mget") == 0;
	l.mset = strcmp(argv[3], "mset") == 0;
	l.queue = strcmp(argv[3], "queue") == 0;
	if ((l.queue || l.multi || l.mget || l.mset || l.absent) && !l.redis)
		outcome_fail("'%s' needs redis, redis-wait or gateway", argv[3]);
	l.pipelined = argc == 9 ? (uint32_t)outcome_number(argv[8], 1, PIPELINED_MAX) : 1;
	l.connection_count = (uint32_t)outcome_number(argv[4], l.pipelined, IN_FLIGHT_MAX);
	l.connection_count /= l.pipelined;
	l.value_bytes = (uint32_t)outcome_number(argv[5], 1, VALUE_MAX);
	l.warmup = outcome_number(argv[6], 0, 3600);
	l.secs = outcome_number(argv[7], 0.01, 3600);
	memset(l.value, 'v', l.value_bytes);
	histogram_init(&l.latency);
	run(&l, open_connections(&l, argv[2]));
	outcome_print(&l.latency, l.begin_ns, l.end_ns);
	return 0;
}
