/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn-bench core measures throughput per CPU core. One thread alternates between three nodes and
 * their clients, and only the nodes' time is counted. After each exchange a bare echo of the same
 * frames measures the floor: the cost of the port and framing alone.
 *
 * To count instructions, run callgrind with --toggle-collect=core_nodes_serve for gets or
 * core_nodes_answer for puts. With --requests N, the difference between --turns 2 and --turns 1 is
 * the cost of N requests.
 */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "dataplane/base/key_board.h"
#include "dataplane/port/frame.h"
#include "dataplane/port/idle.h"
#include "mgmt/os/clock.h"
#include "perf/cli/bench_options.h"
#include "perf/load/histogram.h"
#include "perf/load/target.h"
#include "perf/rigs/core_clients.h"
#include "perf/rigs/core_nodes.h"
#include "perf/rigs/memory_port.h"
#include "replication/core/time_units.h"

#define TURNS_MAX 99u
#define KEYS_MAX  100000000u
#define SIZES_MAX 4u
#define MANY_KEYS 1000000u
#define ROWS_MAX  (2u * AUTH_MODES * (SIZES_MAX + 2u))

enum auth_mode { AUTH_OFF, AUTH_ON, AUTH_ENCRYPT, AUTH_MODES };

static const char *const auth_names[AUTH_MODES] = { "off", "authenticated", "encrypted" };

static const char help[] =
	"usage: cairn-bench core [options]\n\n"
	"Run three nodes and their clients in one thread and verify every response. Only\n"
	"the nodes' time is counted: one node for a get, all three for a put.\n\n"
	"  --engine hermes|raft  replication engine (default: both)\n"
	"  --op get|put          operation (default: both)\n"
	"  --keys N,...          key counts; puts use only the first (default 10k,10m)\n"
	"  --log memory|disk     discard log writes, or write to files (default: both)\n"
	"  --dir DIR             directory for the temporary log files (default .)\n"
	"  --clients N           number of clients (default 16)\n"
	"  --inflight N          requests in flight per client (default 64)\n"
	"  --auth                repeat each row with authentication and with encryption\n"
	"  --turns N             number of runs (default 5)\n"
	"  --secs S              duration of each run (default 0.5)\n"
	"  --requests N          requests per run instead of --secs, for profiling\n"
	"  -o table|json         output format (default table)\n";

struct settings {
	bool engine[2]; /* by enum membership_engine */
	bool get, put, memory, disk, json, auth;
	uint64_t keys[SIZES_MAX], key_count, clients, in_flight, turns;
	uint64_t requests; /* per run; if 0, `secs` applies */
	const char *dir;
	double secs;
};

/* CPU and wall-clock time of the process. */
struct spent {
	uint64_t cpu_ns, wall_ns;
};

struct turn {
	struct spent nodes, floor, clients;
	uint64_t requests;
};

struct row {
	enum membership_engine engine;
	bool put, disk;
	enum auth_mode auth;
	uint64_t keys;
	char skipped[PROBLEM_TEXT_BYTES]; /* why the row was not measured */
	uint64_t requests;
	double per_frame;			     /* requests per frame */
	double cpu_ns, wall_ns, floor_ns, client_ns; /* medians per request */
	uint64_t least_ns; /* 10th percentile of cpu_ns: the cost without interference */
};

struct core {
	const struct settings *settings;
	struct core_nodes *nodes;
	struct core_clients *clients;
	struct netdev *echo;
	struct spent charged;	    /* time already accounted for */
	struct histogram exchanges; /* CPU time per request, one sample per exchange */
	struct frame_addr node[CORE_NODES];
	struct row rows[ROWS_MAX];
	uint32_t row_count;
	enum auth_mode auth;
	struct keyring keys;
	struct key_board key_board;
};

/* ---- an exchange ----------------------------------------------------------------------------- */

static struct spent read_usage(void)
{
	return (struct spent) { clock_read_ns(CLOCK_PROCESS_CPUTIME_ID), idle_clock_ns() };
}

/* Adds the time since the last call to `to`, or discards it if `to` is NULL. */
static void charge(struct core *c, struct spent *to)
{
	struct spent now = read_usage();

	if (to) {
		to->cpu_ns += now.cpu_ns - c->charged.cpu_ns;
		to->wall_ns += now.wall_ns - c->charged.wall_ns;
	}
	c->charged = now;
}

/* The floor: parses each frame and returns it to its sender. */
static void send_back(struct core *c)
{
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t n;

	while ((n = netdev_receive(c->echo, bufs, NETDEV_BURST)) > 0) {
		for (uint32_t i = 0; i < n; i++) {
			const struct frame_addr *self = &c->node[bufs[i].data[5] - 1];
			struct frame_info info;

			must(frame_parse(bufs[i].data, bufs[i].bytes, self, &info) == FRAME_UDP);
			bufs[i].bytes = frame_udp_finish(bufs[i].data, info.payload_bytes,
							 &info.target, &info.source);
		}
		netdev_send(c->echo, bufs, n);
	}
}

/*
 * Sends requests, runs the nodes, receives the responses, and then echoes copies of the request
 * frames. Returns false if the nodes do not respond.
 */
static bool exchange(struct core *c, enum core_request request, struct turn *t)
{
	const struct netdev *clients = core_clients_port(c->clients);
	uint8_t reader = core_nodes_reader(c->nodes);
	uint64_t before_ns = t->nodes.cpu_ns, ended;
	bool answered = true;
	uint32_t frames;

	charge(c, NULL);
	core_clients_send(c->clients, request);
	charge(c, &t->clients);
	for (uint8_t n = 0; n < CORE_NODES; n++)
		memory_port_copy(core_nodes_port(c->nodes, n), clients, c->echo);
	frames = memory_port_waiting(c->echo);
	charge(c, NULL);
	if (request == CORE_GET)
		core_nodes_serve(c->nodes, reader);
	else if (core_clients_open(c->clients) > 0)
		answered = core_nodes_answer(c->nodes, clients);
	charge(c, &t->nodes);
	ended = core_clients_receive(c->clients);
	charge(c, &t->clients);
	if (ended > 0)
		histogram_record(&c->exchanges, (t->nodes.cpu_ns - before_ns) / ended);
	t->requests += ended;
	send_back(c);
	charge(c, &t->floor);
	must(core_clients_drop(c->clients) == frames);
	for (uint8_t n = 0; request == CORE_GET && n < CORE_NODES; n++)
		if (n != reader)
			core_nodes_serve(c->nodes, n); /* keep the leases renewed */
	return answered;
}

/*
 * Runs until `requests` have completed or, if that is 0, for `secs`. If both are 0, runs until no
 * request is left.
 */
static int run(struct core *c, enum core_request request, uint64_t requests, double secs,
	       struct turn *t)
{
	uint64_t end_ns = idle_clock_ns() + (uint64_t)(secs * NSEC_PER_SEC);
	const char *fault = NULL;
	bool running = true;

	*t = (struct turn) { .requests = 0 };
	while (running && !fault) {
		if (!exchange(c, request, t))
			return bench_fail(-1, "the nodes did not respond");
		fault = core_clients_fault(c->clients);
		if (requests > 0)
			running = t->requests < requests;
		else if (secs > 0)
			running = idle_clock_ns() < end_ns;
		else
			running = core_clients_open(c->clients) > 0;
	}
	return fault ? bench_fail(-1, "incorrect response: %s", fault) : 0;
}

/* ---- rows ------------------------------------------------------------------------------------ */

static int compare_double(const void *a, const void *b)
{
	double x = *(const double *)a, y = *(const double *)b;

	return (x > y) - (x < y);
}

static double median(double *values, uint64_t count)
{
	qsort(values, count, sizeof(*values), compare_double);
	return (values[(count - 1) / 2] + values[count / 2]) / 2;
}

static int measure(struct core *c, struct row *row)
{
	enum core_request request = row->put ? CORE_PUT : CORE_GET;
	const struct settings *s = c->settings;
	struct core_clients_sent before, after;
	double figure[4][TURNS_MAX];
	struct turn t;

	if (run(c, request, s->requests / 5, s->secs / 5, &t) < 0) /* warm up caches and log */
		return -1;
	histogram_init(&c->exchanges);
	before = core_clients_sent(c->clients);
	for (uint64_t i = 0; i < s->turns; i++) {
		double requests;

		if (run(c, request, s->requests, s->secs, &t) < 0)
			return -1;
		requests = (double)t.requests;
		row->requests += t.requests;
		figure[0][i] = (double)t.nodes.cpu_ns / requests;
		figure[1][i] = (double)t.nodes.wall_ns / requests;
		figure[2][i] = (double)t.floor.cpu_ns / requests;
		figure[3][i] = (double)t.clients.cpu_ns / requests;
	}
	after = core_clients_sent(c->clients);
	row->per_frame =
		(double)(after.requests - before.requests) / (double)(after.frames - before.frames);
	row->cpu_ns = median(figure[0], s->turns);
	row->wall_ns = median(figure[1], s->turns);
	row->floor_ns = median(figure[2], s->turns);
	row->client_ns = median(figure[3], s->turns);
	row->least_ns = histogram_percentile(&c->exchanges, 10);
	return run(c, CORE_REST, 0, 0, &t);
}

/* Verifies that reads return the last value written. */
static int check_writes(struct core *c, uint64_t keys)
{
	struct turn t;

	if (run(c, CORE_GET, keys * 2, 0, &t) < 0)
		return -1;
	return run(c, CORE_REST, 0, 0, &t);
}

static int measure_rows(struct core *c, const struct core_nodes_options *o, struct row *rows,
			uint32_t count)
{
	const struct settings *s = c->settings;
	struct core_clients_options clients = { .clients = (uint32_t)s->clients,
						.in_flight = (uint32_t)s->in_flight,
						.keys = o->keys,
						.reader = core_nodes_reader(c->nodes),
						.writes = rows[count - 1].put };
	static const uint8_t nowhere[6];
	struct turn t;
	int rc;

	if (o->key_board)
		clients.credential = &c->keys.client[0].credential;
	c->clients = core_clients_create(&clients);
	c->echo = memory_port_open(0, nowhere);
	if (!c->clients || !c->echo)
		return bench_fail(-1, "no memory for %" PRIu64 " clients", s->clients);
	rc = run(c, CORE_FILL, 0, 0, &t);
	for (uint32_t i = 0; rc == 0 && i < count; i++)
		rc = measure(c, &rows[i]);
	return rc == 0 && clients.writes ? check_writes(c, o->keys) : rc;
}

/* Starts a cluster and measures gets, puts or both on it. */
static int add_rows(struct core *c, const struct core_nodes_options *o, bool get, bool put)
{
	struct row *rows = &c->rows[c->row_count];
	uint32_t count = (uint32_t)get + put;
	struct problem p = { .id = 0 };
	int rc;

	for (uint32_t i = 0; i < count; i++)
		rows[i] = (struct row) { .engine = o->engine,
					 .put = i >= get,
					 .auth = c->auth,
					 .disk = o->dir != NULL,
					 .keys = o->keys };
	c->row_count += count;
	if (count == 0)
		return 0;
	rc = core_nodes_start(o, &c->nodes, &p);
	if (rc < 0 && p.id != PROBLEM_NO_MEMORY)
		return bench_fail(rc, "%s", p.text);
	for (uint32_t i = 0; rc < 0 && i < count; i++)
		memcpy(rows[i].skipped, p.text, sizeof(p.text));
	if (rc < 0)
		return 0;
	if (o->keys >= MANY_KEYS)
		fprintf(stderr,
			"cairn-bench: %" PRIu64
			" keys must be preloaded, which takes a few minutes\n",
			o->keys);
	rc = measure_rows(c, o, rows, count);
	core_clients_destroy(c->clients);
	core_nodes_stop(c->nodes);
	return rc;
}

/* The clients use a named credential, so the figures include the permission check. */
static void post_keys(struct core *c)
{
	struct keyring *k = memset(&c->keys, 0, sizeof(*k));

	must(!keyring_add_client(k, "bench", 1));
	for (enum keyring_right right = KEYRING_READ; right <= KEYRING_WRITE; right++)
		must(!keyring_add_rule(
			k, (struct keyring_rule) { right, 4, (const uint8_t *)"key:" }));
	k->node.credential.secret_count = k->client[0].credential.secret_count = 1;
	k->nodes_required = k->clients_required = true;
	k->encrypt = c->auth == AUTH_ENCRYPT;
	keyring_finish(k);
	key_board_post(&c->key_board, k);
}

static int measure_engine(struct core *c, enum membership_engine engine)
{
	const struct settings *s = c->settings;
	struct core_nodes_options o = { .engine = engine };
	int rc = 0;

	if (c->auth != AUTH_OFF) {
		c->key_board.cipher = crypto_fastest();
		if (!c->key_board.cipher)
			return bench_fail(-1,
					  "--auth needs " CRYPTO_LIBRARY "; install libnettle8");
		post_keys(c);
		o.key_board = &c->key_board;
	}
	for (uint64_t i = 0; rc == 0 && i < s->key_count; i++) {
		o.keys = s->keys[i];
		rc = add_rows(c, &o, s->get, i == 0 && s->put && s->memory);
	}
	o.keys = s->keys[0];
	o.dir = s->dir;
	return rc == 0 ? add_rows(c, &o, false, s->put && s->disk) : rc;
}

/* ---- output ---------------------------------------------------------------------------------- */

static const char *engine_name(const struct row *row)
{
	return row->engine == ENGINE_RAFT ? "raft" : "hermes";
}

static const char *log_name(const struct row *row)
{
	return row->disk ? "disk" : "memory";
}

static void print_table(const struct core *c)
{
	const struct settings *s = c->settings;

	printf("one core (a get uses one node, a put all three); %u B values, %" PRIu64
	       " clients with %" PRIu64 " in flight\neach (closed loop), medians of %" PRIu64
	       " runs\n"
	       "least: 10th percentile of CPU ns; floor: ns to echo the same frames;\n"
	       "part: floor / CPU ns; client: client CPU ns; per frame: requests per frame\n",
	       CORE_VALUE_BYTES, s->clients, s->in_flight, s->turns);
	printf("%-6s %-3s %8s %-6s %10s %10s %7s %6s %6s %6s %7s %9s\n", "engine", "op", "keys",
	       "log", "ops/CPU s", "ops/s", "CPU ns", "least", "floor", "part", "client",
	       "per frame");
	for (const struct row *row = c->rows; row < c->rows + c->row_count; row++) {
		if (row > c->rows && row->auth != row[-1].auth)
			printf("%s (%s):\n", auth_names[row->auth], c->key_board.cipher->name);
		printf("%-6s %-3s %8" PRIu64 " %-6s ", engine_name(row), row->put ? "put" : "get",
		       row->keys, row->put ? log_name(row) : "");
		if (row->skipped[0])
			printf("skipped: %s\n", row->skipped);
		else
			printf("%10.0f %10.0f %7.0f %6" PRIu64 " %6.1f %4.1f %% %7.0f %9.1f\n",
			       NSEC_PER_SEC / row->cpu_ns, NSEC_PER_SEC / row->wall_ns, row->cpu_ns,
			       row->least_ns, row->floor_ns, 100 * row->floor_ns / row->cpu_ns,
			       row->client_ns, row->per_frame);
	}
}

static json_t *row_json(const struct row *row)
{
	json_t *o = json_pack("{s:s, s:s, s:I}", "engine", engine_name(row), "op",
			      row->put ? "put" : "get", "keys", (json_int_t)row->keys);

	json_object_set_new(o, "auth", json_string(auth_names[row->auth]));
	if (row->put)
		json_object_set_new(o, "log", json_string(log_name(row)));
	if (row->skipped[0]) {
		json_object_set_new(o, "skipped", json_string(row->skipped));
		return o;
	}
	json_object_set_new(o, "requests", json_integer((json_int_t)row->requests));
	json_object_set_new(o, "ops_cpu_s", json_real(NSEC_PER_SEC / row->cpu_ns));
	json_object_set_new(o, "ops_s", json_real(NSEC_PER_SEC / row->wall_ns));
	json_object_set_new(o, "cpu_ns", json_real(row->cpu_ns));
	json_object_set_new(o, "cpu_least_ns", json_integer((json_int_t)row->least_ns));
	json_object_set_new(o, "wall_ns", json_real(row->wall_ns));
	json_object_set_new(o, "floor_ns", json_real(row->floor_ns));
	json_object_set_new(o, "client_ns", json_real(row->client_ns));
	json_object_set_new(o, "requests_per_frame", json_real(row->per_frame));
	return o;
}

static void print_json(const struct core *c)
{
	const struct settings *s = c->settings;
	json_t *rows = json_array();
	json_t *o = json_pack("{s:s, s:i, s:I, s:I, s:I, s:f, s:o}", "schema", "cairn.core/1",
			      "value_bytes", (int)CORE_VALUE_BYTES, "clients",
			      (json_int_t)s->clients, "in_flight", (json_int_t)s->in_flight,
			      "turns", (json_int_t)s->turns, "secs", s->secs, "rows", rows);

	for (uint32_t i = 0; i < c->row_count; i++)
		json_array_append_new(rows, row_json(&c->rows[i]));
	json_dumpf(o, stdout, JSON_INDENT(2) | JSON_REAL_PRECISION(9));
	putchar('\n');
	json_decref(o);
}

/* ---- options --------------------------------------------------------------------------------- */

/* Selects one of two alternatives that are both enabled by default. */
static bool choose(const char *option, const char *text, const char *const names[2], bool *a,
		   bool *b)
{
	*a = strcmp(text, names[0]) == 0;
	*b = strcmp(text, names[1]) == 0;
	return *a || *b ||
	       bench_fail(0, "--%s '%s': expected %s or %s", option, text, names[0], names[1]);
}

static bool parse_keys(const char *text, struct settings *s)
{
	s->key_count = 0;
	for (const char *p = text; *p; p += strcspn(p, ",") + (p[strcspn(p, ",")] != 0)) {
		char part[16];

		if (s->key_count == SIZES_MAX)
			return bench_fail(0, "--keys '%s': at most %u numbers", text, SIZES_MAX);
		snprintf(part, sizeof(part), "%.*s", (int)strcspn(p, ","), p);
		if (!bench_size("keys", part, 1, KEYS_MAX - 1, &s->keys[s->key_count++]))
			return false;
	}
	return s->key_count > 0 || bench_fail(0, "--keys: expected a number");
}

static bool parse_option(int option, const char *text, void *settings)
{
	static const char *const engines[] = { "hermes", "raft" }, *const ops[] = { "get", "put" },
				 *const logs[] = { "memory", "disk" };
	struct settings *s = settings;

	switch (option) {
	case 'e':
		return choose("engine", text, engines, &s->engine[0], &s->engine[1]);
	case 'p':
		return choose("op", text, ops, &s->get, &s->put);
	case 'l':
		return choose("log", text, logs, &s->memory, &s->disk);
	case 'o':
		return bench_word("output", text, "table", "json", &s->json);
	case 'k':
		return parse_keys(text, s);
	case 'a':
		s->auth = true;
		return true;
	case 'd':
		s->dir = text;
		return true;
	case 'c':
		return bench_size("clients", text, 1, CORE_CLIENTS_MAX, &s->clients);
	case 'n':
		return bench_size("inflight", text, 1, CORE_IN_FLIGHT_MAX, &s->in_flight);
	case 'r':
		return bench_size("requests", text, 1, UINT32_MAX, &s->requests);
	case 't':
		return bench_size("turns", text, 1, TURNS_MAX, &s->turns);
	default:
		return bench_number("secs", text, 0.001, 3600, &s->secs);
	}
}

static int parse_options(int argc, char **argv, struct settings *s)
{
	static const struct ctl_option options[] = {
		{ "engine", "V", NULL, 'e' },	{ "op", "V", NULL, 'p' },
		{ "keys", "V", NULL, 'k' },	{ "log", "V", NULL, 'l' },
		{ "dir", "V", NULL, 'd' },	{ "clients", "V", NULL, 'c' },
		{ "inflight", "V", NULL, 'n' }, { "turns", "V", NULL, 't' },
		{ "requests", "V", NULL, 'r' }, { "secs", "V", NULL, 's' },
		{ "output", "V", NULL, 'o' },	{ "help", NULL, NULL, 'h' },
		{ "auth", NULL, NULL, 'a' },	{ 0 },
	};
	const struct bench_options o = { help, options, parse_option };

	return bench_options_parse(argc, argv, &o, s);
}

int bench_core(int argc, char **argv)
{
	static struct settings s = { .engine = { true, true },
				     .get = true,
				     .put = true,
				     .memory = true,
				     .disk = true,
				     .keys = { 10000, 10000000 },
				     .key_count = 2,
				     .clients = 16,
				     .in_flight = 64,
				     .turns = 5,
				     .dir = ".",
				     .secs = 0.5 };
	static struct core c;
	int rc = parse_options(argc, argv, &s);

	if (rc != 0)
		return rc;
	c.settings = &s;
	for (uint8_t n = 0; n < CORE_NODES; n++)
		c.node[n] = target_node_addr(n, 0);
	for (c.auth = AUTH_OFF; c.auth <= (s.auth ? AUTH_ENCRYPT : AUTH_OFF); c.auth++)
		for (uint32_t e = 0; rc == 0 && e < ARRAY_LEN(s.engine); e++)
			if (s.engine[e])
				rc = measure_engine(&c, (enum membership_engine)e);
	if (rc < 0)
		return BENCH_EXIT_FAILED;
	if (s.json)
		print_json(&c);
	else
		print_table(&c);
	return BENCH_EXIT_OK;
}
