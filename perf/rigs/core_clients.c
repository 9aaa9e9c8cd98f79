/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/rigs/core_clients.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "dataplane/client/core/secure.h"
#include "dataplane/port/idle.h"
#include "perf/load/target.h"
#include "perf/rigs/core_nodes.h"
#include "perf/rigs/memory_port.h"
#include "replication/core/slot.h"
#include "replication/core/splitmix.h"
#include "replication/core/time_units.h"

#define CLIENT_PORT   9000u /* of the first client */
#define RETRANSMIT_NS NSEC_PER_SEC
#define FAILOVER_NS   (2 * NSEC_PER_SEC)
#define TIMEOUT_NS    (20 * NSEC_PER_SEC)
#define NAME_BYTES    16u
#define UPDATES_MAX   1024u /* with more in flight a node replies BUSY */

struct written {
	struct op_ts ts;
	uint32_t write;
};

struct core_clients {
	struct core_clients_options options;
	struct netdev *port;
	struct frame_addr self; /* first client; the others use consecutive UDP ports */
	uint32_t updates;	/* in-flight limit per client */
	uint64_t filled;	/* keys that CORE_FILL has started to write */
	uint64_t random;
	uint32_t writes;	 /* issued so far by CORE_PUT */
	struct written *written; /* newest write per key; NULL without CORE_PUT */
	uint32_t *number;	 /* with workers: the number in the name of each key */
	char fault[160];
	struct client_core *core[CORE_CLIENTS_MAX];
	void *secure[CORE_CLIENTS_MAX];
	struct client_completion completion;
};

static uint64_t random_key(struct core_clients *c)
{
	return splitmix_next(&c->random) % c->options.keys;
}

/* ---- construction ---------------------------------------------------------------------------- */

static struct client_core *make_core(const struct core_clients_options *o, uint32_t i)
{
	struct client_core_config config = { .seed = o->worker * CORE_CLIENTS_MAX + i + 1,
					     .cluster = CORE_CLUSTER,
					     .retransmit_ns = RETRANSMIT_NS,
					     .timeout_ns = TIMEOUT_NS,
					     .failover_ns = FAILOVER_NS,
					     .ops_max = o->in_flight,
					     .server_count = o->workers ? 1 : CORE_NODES,
					     .shard_count = o->workers ? o->workers : 1 };
	uint64_t bytes = round_up(client_core_size(&config), 64);
	void *mem = aligned_alloc(64, bytes);

	if (!mem)
		return NULL;
	memset(mem, 0, bytes);
	return client_core_init(mem, &config);
}

static bool authenticate(struct core_clients *c, uint32_t i)
{
	const uint8_t seed[CRYPTO_SECRET_BYTES] = { (uint8_t)i };

	c->secure[i] = malloc(client_secure_size(c->core[i], crypto_portable()));
	if (c->secure[i])
		client_secure_init(c->core[i], c->secure[i], crypto_portable(),
				   c->options.credential, seed);
	return c->secure[i] != NULL;
}

static uint32_t name_key(uint32_t number, char text[NAME_BYTES])
{
	return (uint32_t)snprintf(text, NAME_BYTES, "key:%08u", number);
}

static bool choose_keys(struct core_clients *c)
{
	const struct core_clients_options *o = &c->options;
	char text[NAME_BYTES];

	c->number = calloc(o->keys, sizeof(*c->number));
	for (uint32_t n = 0, count = 0; c->number && count < o->keys; n++)
		if (slot_shard_of_key((uint8_t *)text, name_key(n, text), o->workers) == o->worker)
			c->number[count++] = n;
	return c->number != NULL;
}

struct core_clients *core_clients_create(const struct core_clients_options *options)
{
	struct core_clients *c = calloc(1, sizeof(*c));
	bool ok = c != NULL;

	if (!ok)
		return NULL;
	must(options->clients <= CORE_CLIENTS_MAX && options->in_flight <= CORE_IN_FLIGHT_MAX);
	c->options = *options;
	c->updates = min_u32(options->in_flight, UPDATES_MAX / options->clients);
	c->self = target_client_addr(0, CLIENT_PORT);
	c->port = memory_port_open(options->worker, c->self.mac);
	if (options->writes)
		c->written = calloc(options->keys, sizeof(*c->written));
	ok = c->port && (c->written || !options->writes) && (!options->workers || choose_keys(c));
	for (uint32_t i = 0; ok && i < options->clients; i++) {
		c->core[i] = make_core(options, i);
		ok = c->core[i] && (!options->credential || authenticate(c, i));
	}
	if (ok)
		return c;
	core_clients_destroy(c);
	return NULL;
}

void core_clients_destroy(struct core_clients *c)
{
	for (uint32_t i = 0; c && i < CORE_CLIENTS_MAX; i++) {
		free(c->core[i]);
		free(c->secure[i]);
	}
	if (c) {
		free(c->written);
		free(c->number);
	}
	free(c);
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Identifies a write of a key. Used as the request's tag and the first word of its value. */
static uint64_t tag_of(uint64_t key, uint32_t write)
{
	return key << 32 | write;
}

#define TAG_GET (1ull << 63)

static void make_value(uint64_t tag, uint8_t value[CORE_VALUE_BYTES])
{
	uint64_t x = tag;

	for (uint32_t i = 0; i < CORE_VALUE_BYTES; i += 8) {
		store_u64(value + i, x);
		x = x * 6364136223846793005ull + 1442695040888963407ull;
	}
}

static void submit(struct core_clients *c, uint32_t i, enum core_request request, uint64_t now_ns)
{
	bool get = request == CORE_GET;
	uint64_t key = request == CORE_FILL ? c->filled++ : random_key(c);
	uint8_t value[CORE_VALUE_BYTES];
	char text[NAME_BYTES];
	struct client_op op = { .type = get ? WIRE_GET : WIRE_PUT,
				.server = get || c->options.workers ? c->options.reader
								    : (uint8_t)(i % CORE_NODES),
				.any = true,
				.key = (const uint8_t *)text,
				.tag = tag_of(key, request == CORE_PUT ? ++c->writes : 0) };

	op.key_bytes = name_key(c->number ? c->number[key] : (uint32_t)key, text);
	if (get) {
		op.tag |= TAG_GET;
	} else {
		make_value(op.tag, value);
		op.value = value;
		op.value_bytes = sizeof(value);
	}
	must(client_core_submit(c->core[i], &op, now_ns) == STATUS_OK);
}

static void send_frames(struct core_clients *c, uint32_t i, uint64_t now_ns)
{
	struct frame_addr self = c->self;
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t n;

	self.port = (uint16_t)(self.port + i);
	do {
		n = 0;
		while (n < NETDEV_BURST && netdev_alloc(c->port, &bufs[n])) {
			struct frame_addr to;
			uint16_t shard;
			uint8_t server;
			uint32_t bytes =
				client_core_output(c->core[i], bufs[n].data + FRAME_HEADERS_BYTES,
						   &server, &shard, now_ns);

			if (bytes == 0) {
				netdev_free(c->port, &bufs[n], 1);
				break;
			}
			to = target_node_addr(server, (uint16_t)(CORE_PORT + shard));
			bufs[n].bytes = frame_udp_finish(bufs[n].data, bytes, &self, &to);
			n++;
		}
		netdev_send(c->port, bufs, n);
	} while (n == NETDEV_BURST);
}

void core_clients_send(struct core_clients *c, enum core_request request)
{
	uint32_t limit = request == CORE_GET ? c->options.in_flight : c->updates;
	uint64_t now_ns = idle_clock_ns();

	for (uint32_t i = 0; i < c->options.clients; i++) {
		while (request != CORE_REST && client_core_open(c->core[i]) < limit &&
		       (request != CORE_FILL || c->filled < c->options.keys))
			submit(c, i, request, now_ns);
		send_frames(c, i, now_ns);
	}
}

/* ---- responses ------------------------------------------------------------------------------- */

static void finish(struct core_clients *c, const struct client_completion *done)
{
	bool get = (done->tag & TAG_GET) != 0;
	uint64_t key = (done->tag & ~TAG_GET) >> 32;
	struct written *w = c->written ? &c->written[key] : NULL;
	uint8_t value[CORE_VALUE_BYTES];

	if (c->fault[0])
		return;
	if (done->status != STATUS_OK) {
		snprintf(c->fault, sizeof(c->fault), "a %s of key %" PRIu64 " failed with %s",
			 get ? "get" : "put", key, status_name(done->status));
		return;
	}
	if (!get) {
		if (w && op_ts_compare(done->ts, w->ts) > 0)
			*w = (struct written) { done->ts, (uint32_t)done->tag };
		return;
	}
	make_value(tag_of(key, w ? w->write : 0), value);
	if (done->value_bytes != sizeof(value) || memcmp(done->value, value, sizeof(value)) != 0)
		snprintf(c->fault, sizeof(c->fault),
			 "key %" PRIu64 " does not have the value that was written last", key);
}

static void receive_frames(struct core_clients *c, uint64_t now_ns)
{
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t n;

	while ((n = netdev_receive(c->port, bufs, NETDEV_BURST)) > 0) {
		for (uint32_t k = 0; k < n; k++) {
			struct frame_info info;
			uint32_t i, node;

			if (frame_parse(bufs[k].data, bufs[k].bytes, &c->self, &info) != FRAME_UDP)
				continue;
			i = (uint32_t)info.target.port - CLIENT_PORT;
			node = info.source.ip - TARGET_NETWORK - 1;
			if (i < c->options.clients && node < CORE_NODES)
				client_core_input(c->core[i], (uint8_t)node, info.payload,
						  info.payload_bytes, now_ns);
		}
		netdev_free(c->port, bufs, n);
	}
}

uint64_t core_clients_receive(struct core_clients *c)
{
	uint64_t now_ns = idle_clock_ns(), ended = 0;

	receive_frames(c, now_ns);
	for (uint32_t i = 0; i < c->options.clients; i++) {
		if (now_ns >= client_core_deadline_ns(c->core[i]))
			client_core_tick(c->core[i], now_ns);
		for (; client_core_complete(c->core[i], &c->completion); ended++)
			finish(c, &c->completion);
	}
	return ended;
}

uint32_t core_clients_drop(struct core_clients *c)
{
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t n, count = 0;

	while ((n = netdev_receive(c->port, bufs, NETDEV_BURST)) > 0) {
		netdev_free(c->port, bufs, n);
		count += n;
	}
	return count;
}

uint64_t core_clients_open(const struct core_clients *c)
{
	uint64_t open = c->options.keys - c->filled;

	for (uint32_t i = 0; i < c->options.clients; i++)
		open += client_core_open(c->core[i]);
	return open;
}

const char *core_clients_fault(const struct core_clients *c)
{
	return c->fault[0] ? c->fault : NULL;
}

struct netdev *core_clients_port(const struct core_clients *c)
{
	return c->port;
}

struct core_clients_sent core_clients_sent(const struct core_clients *c)
{
	struct core_clients_sent sent = { 0 };

	for (uint32_t i = 0; i < c->options.clients; i++) {
		const struct client_counters *n = client_core_counters(c->core[i]);

		sent.requests += n->requests_sent;
		sent.frames += n->datagrams_sent;
		sent.again += n->retransmits;
	}
	return sent;
}
