/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl bench gateway`: a closed-loop load on the operator socket of this machine's gateway. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <unistd.h>

#include "dataplane/telemetry/latency.h"
#include "mgmt/cairnctl/bench/bench.h"
#include "mgmt/cairnctl/redis.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/clock.h"
#include "replication/core/time_units.h"

#define CONNECTIONS_MAX 64u
#define PIPELINE_MAX	64u /* few enough that a batch's commands or its replies fit a socket */
#define PREFIX_MAX	64u
#define SILENCE_NS	(30 * NSEC_PER_SEC)

struct link {
	struct redis_gateway gateway;
	uint64_t pending; /* replies to the batch in flight */
	uint64_t sent_ns;
	char line[2]; /* the start of the current line of input */
	size_t line_bytes;
};

struct load {
	const char *prefix, *value;
	uint64_t connections, pipeline, keys, value_bytes, secs, rate;
	bool writes, fills; /* a fill writes each key once, however long that takes */
	struct link link[CONNECTIONS_MAX];
	uint64_t started_ns, heard_ns;
	uint64_t sent, succeeded, failed;
	struct latency latency;
};

static int read_options(const struct ctl_call *call, struct load *l)
{
	const char *op = args_option(call, "op");

	if (args_number(call, "connections", (struct ctl_range) { 1, CONNECTIONS_MAX },
			&l->connections) ||
	    args_number(call, "pipeline", (struct ctl_range) { 1, PIPELINE_MAX }, &l->pipeline) ||
	    args_number(call, "keys", (struct ctl_range) { 1, UINT32_MAX }, &l->keys) ||
	    args_bytes(call, "value", (struct ctl_range) { 1, 1 << 20 }, &l->value_bytes) ||
	    args_number(call, "secs", (struct ctl_range) { 1, 60 }, &l->secs) ||
	    args_number(call, "rate", (struct ctl_range) { 1, UINT32_MAX }, &l->rate))
		return CTL_EXIT_USAGE;
	l->prefix = args_option(call, "prefix");
	l->fills = op && strcmp(op, "fill") == 0;
	l->writes = l->fills || (op && strcmp(op, "set") == 0);
	bool is_valid_op = l->writes || (op && strcmp(op, "get") == 0);
	bool is_valid_prefix = l->prefix && l->prefix[0] && strlen(l->prefix) <= PREFIX_MAX;

	if (!is_valid_op || !is_valid_prefix)
		return output_fail(
			CTL_EXIT_USAGE, ERROR_REPORT_USAGE, "use cairnctl bench report",
			"expected --op fill, set or get, and a --prefix of 1 to %u bytes",
			PREFIX_MAX);
	l->value = pool_text("%0*d", (int)l->value_bytes, 0);
	return CTL_EXIT_OK;
}

static bool is_over(const struct load *l, uint64_t now_ns)
{
	return l->fills ? l->sent >= l->keys : now_ns - l->started_ns >= l->secs * NSEC_PER_SEC;
}

static bool is_due(const struct load *l, uint64_t now_ns)
{
	return !is_over(l, now_ns) && l->sent * NSEC_PER_SEC / l->rate <= now_ns - l->started_ns;
}

static bool send_batch(struct load *l, struct link *k)
{
	FILE *out = k->gateway.stream;
	char key[PREFIX_MAX + 24];

	k->sent_ns = clock_now_ns();
	for (; k->pending < l->pipeline; k->pending++) {
		int bytes =
			snprintf(key, sizeof(key), "%s%" PRIu64, l->prefix, l->sent++ % l->keys);

		fprintf(out, "%s\r\n$%d\r\n%s\r\n",
			l->writes ? "*3\r\n$3\r\nSET" : "*2\r\n$3\r\nGET", bytes, key);
		if (l->writes)
			fprintf(out, "$%" PRIu64 "\r\n%s\r\n", l->value_bytes, l->value);
	}
	return fflush(out) == 0;
}

/* Values consist of digits, so each line but the length of a value ends a reply. */
static void take_line(struct load *l, struct link *k)
{
	bool is_null = k->line[0] == '$' && k->line[1] == '-';

	k->line_bytes = 0;
	if ((k->line[0] == '$' && !is_null) || k->pending == 0)
		return;
	k->pending--;
	if (is_null || k->line[0] == '-') {
		l->failed++;
		return;
	}
	l->succeeded++;
	latency_add(&l->latency, (l->heard_ns - k->sent_ns) / NSEC_PER_USEC, 1);
}

static bool receive(struct load *l, struct link *k)
{
	static char data[1 << 16];
	ssize_t bytes = TEMP_FAILURE_RETRY(read(fileno(k->gateway.stream), data, sizeof(data)));

	l->heard_ns = clock_now_ns();
	for (ssize_t i = 0; i < bytes; i++) {
		if (data[i] == '\n')
			take_line(l, k);
		else if (k->line_bytes < sizeof(k->line))
			k->line[k->line_bytes++] = data[i];
	}
	return bytes > 0;
}

/* Returns false if the gateway closes a connection or stops responding. */
static bool run(struct load *l)
{
	struct pollfd fds[CONNECTIONS_MAX];

	l->started_ns = l->heard_ns = clock_now_ns();
	for (;;) {
		uint64_t now_ns = clock_now_ns();

		if (l->sent == l->succeeded + l->failed) {
			if (is_over(l, now_ns))
				return true;
			l->heard_ns = now_ns;
		}
		for (size_t i = 0; i < l->connections; i++) {
			struct link *k = &l->link[i];

			if (k->pending == 0 && is_due(l, now_ns) && !send_batch(l, k))
				return false;
			fds[i] = (struct pollfd) { fileno(k->gateway.stream), POLLIN, 0 };
		}
		if (now_ns - l->heard_ns >= SILENCE_NS ||
		    (poll(fds, l->connections, 1) < 0 && errno != EINTR))
			return false;
		for (size_t i = 0; i < l->connections; i++)
			if (fds[i].revents && !receive(l, &l->link[i]))
				return false;
	}
}

static int print_result(const struct load *l)
{
	double secs = (double)(clock_now_ns() - l->started_ns) / NSEC_PER_SEC;

	return output_json("cairn.bench-gateway/1",
			   json_pack("{s:f, s:I, s:I, s:I}", "completed_s",
				     (double)l->succeeded / secs, "failed", (json_int_t)l->failed,
				     "p50_us", (json_int_t)latency_percentile_us(&l->latency, 50),
				     "p99_us", (json_int_t)latency_percentile_us(&l->latency, 99)));
}

int bench_gateway(const struct ctl_call *call)
{
	struct load l = { .connections = 1,
			  .pipeline = 1,
			  .keys = 1,
			  .value_bytes = 64,
			  .secs = 1,
			  .rate = UINT32_MAX };
	int rc = read_options(call, &l);

	for (size_t i = 0; !rc && i < l.connections; i++)
		rc = redis_open_gateway(call, &l.link[i].gateway);
	if (!rc && !run(&l))
		rc = output_fail(CTL_EXIT_FAILED, ERROR_REPORT_FAILED, "cairnctl health",
				 "the gateway closed a connection or stopped responding");
	rc = rc ? rc : print_result(&l);
	for (size_t i = 0; i < CONNECTIONS_MAX; i++)
		redis_close_gateway(&l.link[i].gateway);
	return rc;
}
