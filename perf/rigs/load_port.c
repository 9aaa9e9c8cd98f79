/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/rigs/load_port.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "dataplane/client/core/core.h"
#include "dataplane/port/frame.h"
#include "dataplane/port/netdev_dpdk.h"
#include "dataplane/port/shm_queue.h"
#include "dataplane/port/sleeper.h"
#include "replication/core/slot.h"

#define CLIENTS	      16u
#define IN_FLIGHT     32u /* per client */
#define CLIENT_PORT   9000u
#define BUFFERS	      2048u
#define BUFFER_BYTES  (13u * THREAD_LINE_BYTES) /* odd, to spread frames over cache sets */
#define RETRANSMIT_NS 1000000000u
#define TIMEOUT_NS    20000000000u
#define KEY_BYTES     12u

_Static_assert(BUFFER_BYTES >= NETDEV_FRAME_MAX, "a frame fits its buffer");

struct netdev {
	/* Written by the controlling thread. */
	_Alignas(THREAD_LINE_BYTES) _Atomic uint64_t wanted; /* cumulative request target */
	_Atomic uint32_t request;			     /* enum load_port_request */
	_Atomic uint32_t keys;				     /* keys written or being written */
	struct sleeper *_Atomic sleeper;

	/* Published by the worker: the last `wanted` that it saw, and its progress. */
	_Alignas(THREAD_LINE_BYTES) _Atomic uint64_t published_wanted;
	_Atomic uint64_t published_begun, published_ended;

	/* Private to the worker. */
	_Alignas(THREAD_LINE_BYTES) uint64_t begun;
	uint64_t ended, random;
	uint32_t turn; /* the client that sends next */
	uint32_t free_count;
	struct frame_addr node, client; /* further clients use consecutive ports */
	struct netdev_counters counters;
	struct client_core *core[CLIENTS];
	uint8_t *free[BUFFERS];
	char fault[96];
	char key[LOAD_PORT_KEYS][KEY_BYTES + 1];
	struct client_completion completion;
};

/* ---- construction ---------------------------------------------------------------------------- */

static void choose_keys(struct netdev *dev, uint16_t worker, uint16_t shards)
{
	for (uint32_t number = 0, count = 0; count < LOAD_PORT_KEYS; number++) {
		char *key = dev->key[count];

		snprintf(key, KEY_BYTES + 1, "key:%08u", number);
		count += slot_shard_of_key((const uint8_t *)key, KEY_BYTES, shards) == worker;
	}
}

static void *zeroed(uint64_t bytes)
{
	void *mem = aligned_alloc(THREAD_LINE_BYTES, round_up(bytes, THREAD_LINE_BYTES));

	if (mem)
		memset(mem, 0, bytes);
	return mem;
}

static struct netdev *make(const struct netdev_dpdk_port *port, uint16_t worker)
{
	struct client_core_config core = { .retransmit_ns = RETRANSMIT_NS,
					   .timeout_ns = TIMEOUT_NS,
					   .ops_max = IN_FLIGHT,
					   .server_count = 1,
					   .shard_count = port->queue_count };
	struct netdev *dev = zeroed(sizeof(*dev));
	uint8_t *memory = zeroed((uint64_t)BUFFERS * BUFFER_BYTES);
	bool ok = dev && memory;

	for (uint32_t i = 0; ok && i < CLIENTS; i++) {
		void *mem = zeroed(client_core_size(&core));

		core.seed = (uint64_t)worker * CLIENTS + i + 1;
		ok = mem != NULL;
		dev->core[i] = ok ? client_core_init(mem, &core) : NULL;
	}
	if (!ok)
		return NULL;
	while (dev->free_count < BUFFERS) {
		dev->free[dev->free_count] = memory + (uint64_t)dev->free_count * BUFFER_BYTES;
		dev->free_count++;
	}
	memcpy(dev->node.mac, port->mac, sizeof(dev->node.mac));
	dev->node.port = (uint16_t)(port->port_base + worker);
	dev->client = (struct frame_addr) { { 2, 0, 0, 0, 0, 9 }, CLIENT_PORT, 0x0a4d0009 };
	dev->node.ip = 0x0a4d0001;
	choose_keys(dev, worker, port->queue_count);
	return dev;
}

/* ---- requests -------------------------------------------------------------------------------- */

static uint32_t random_key(struct netdev *dev)
{
	uint64_t x = dev->random += 0x9e3779b97f4a7c15ull;

	x = (x ^ x >> 32) * 0xbf58476d1ce4e5b9ull;
	return (uint32_t)((x >> 32) * atomic_load_explicit(&dev->keys, memory_order_relaxed) >> 32);
}

static void submit(struct netdev *dev, struct client_core *core, uint64_t now_ns)
{
	uint32_t request = atomic_load_explicit(&dev->request, memory_order_relaxed);
	uint32_t key = request == LOAD_PORT_FILL ? (uint32_t)dev->begun : random_key(dev);
	uint8_t value[LOAD_PORT_VALUE_BYTES];
	struct client_op op = { .type = request == LOAD_PORT_GET ? WIRE_GET : WIRE_PUT,
				.key = (const uint8_t *)dev->key[key],
				.key_bytes = KEY_BYTES,
				.tag = key };

	if (request != LOAD_PORT_GET) {
		memset(value, 0xa5, sizeof(value));
		memcpy(value, dev->key[key], KEY_BYTES);
		op.value = value;
		op.value_bytes = sizeof(value);
	}
	must(client_core_submit(core, &op, now_ns) == STATUS_OK);
	dev->begun++;
}

/* Builds the current client's next frame. Returns false if there is none. */
static bool next_frame(struct netdev *dev, struct netdev_buf *ret_buf, uint64_t now_ns)
{
	struct frame_addr client = dev->client;
	uint16_t shard;
	uint8_t server;
	uint32_t bytes;

	if (!netdev_alloc(dev, ret_buf))
		return false;
	bytes = client_core_output(dev->core[dev->turn], ret_buf->data + FRAME_HEADERS_BYTES,
				   &server, &shard, now_ns);
	client.port = (uint16_t)(client.port + dev->turn);
	if (bytes != 0)
		ret_buf->bytes = frame_udp_finish(ret_buf->data, bytes, &client, &dev->node);
	else
		netdev_free(dev, ret_buf, 1);
	return bytes != 0;
}

uint32_t netdev_receive(struct netdev *dev, struct netdev_buf *bufs, uint32_t max)
{
	uint64_t wanted = atomic_load_explicit(&dev->wanted, memory_order_acquire);
	uint64_t now_ns = idle_clock_ns();
	uint32_t count = 0;

	for (uint32_t i = 0; i < CLIENTS && count < max; i++) {
		struct client_core *core = dev->core[dev->turn];

		if (now_ns >= client_core_deadline_ns(core))
			client_core_tick(core, now_ns);
		while (dev->begun < wanted && client_core_open(core) < IN_FLIGHT)
			submit(dev, core, now_ns);
		while (count < max && next_frame(dev, &bufs[count], now_ns))
			count++;
		if (count < max)
			dev->turn = (dev->turn + 1) % CLIENTS;
	}
	atomic_store_explicit(&dev->published_begun, dev->begun, memory_order_relaxed);
	atomic_store_explicit(&dev->published_wanted, wanted, memory_order_release);
	dev->counters.rx_frames += count;
	return count;
}

/* ---- responses ------------------------------------------------------------------------------- */

static void finish(struct netdev *dev, const struct client_completion *done)
{
	const char *key = dev->key[done->tag];

	dev->ended++;
	if (dev->fault[0])
		return;
	if (done->status != STATUS_OK)
		snprintf(dev->fault, sizeof(dev->fault), "a request for %s failed with %s", key,
			 status_name(done->status));
	else if (done->value_bytes != 0 && (done->value_bytes != LOAD_PORT_VALUE_BYTES ||
					    memcmp(done->value, key, KEY_BYTES) != 0))
		snprintf(dev->fault, sizeof(dev->fault), "%s has the value of another key", key);
}

static void take(struct netdev *dev, const struct netdev_buf *buf, uint64_t now_ns)
{
	struct frame_info info;
	uint32_t i;

	if (frame_parse(buf->data, buf->bytes, &dev->client, &info) != FRAME_UDP)
		return;
	i = (uint32_t)info.target.port - CLIENT_PORT;
	if (i >= CLIENTS)
		return;
	client_core_input(dev->core[i], 0, info.payload, info.payload_bytes, now_ns);
	while (client_core_complete(dev->core[i], &dev->completion))
		finish(dev, &dev->completion);
}

uint32_t netdev_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	uint64_t now_ns = idle_clock_ns();

	for (uint32_t i = 0; i < count; i++)
		take(dev, &bufs[i], now_ns);
	netdev_free(dev, bufs, count);
	atomic_store_explicit(&dev->published_ended, dev->ended, memory_order_release);
	dev->counters.tx_frames += count;
	return count;
}

/* ---- buffers and the rest of the port interface ---------------------------------------------- */

bool netdev_alloc(struct netdev *dev, struct netdev_buf *ret_buf)
{
	if (dev->free_count == 0)
		return false;
	*ret_buf = (struct netdev_buf) { .data = dev->free[--dev->free_count] };
	return true;
}

void netdev_free(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		dev->free[dev->free_count++] = bufs[i].data;
}

struct netdev_link netdev_link(const struct netdev *dev)
{
	struct netdev_link link = { .mtu = NETDEV_MTU_MAX, .up = true };

	memcpy(link.mac, dev->node.mac, sizeof(link.mac));
	return link;
}

bool netdev_maintain(struct netdev *dev, uint64_t now_ns)
{
	(void)dev, (void)now_ns;
	return true;
}

const struct netdev_counters *netdev_counters(const struct netdev *dev)
{
	return &dev->counters;
}

int netdev_dpdk_start(const struct netdev_dpdk_options *options, struct netdev_error *ret_error)
{
	(void)options, (void)ret_error;
	return 0;
}

int netdev_dpdk_open(const struct netdev_dpdk_port *port, struct netdev **ret_queues,
		     struct netdev_error *ret_error)
{
	for (uint16_t i = 0; i < port->queue_count; i++) {
		ret_queues[i] = make(port, i);
		if (ret_queues[i])
			continue;
		*ret_error = (struct netdev_error) { -ENOMEM, "no memory for clients" };
		return -ENOMEM;
	}
	return 0;
}

int netdev_dpdk_check(const char *device, struct netdev_error *ret_error)
{
	(void)device, (void)ret_error;
	return 0;
}

bool netdev_dpdk_is_lost(const char *device)
{
	(void)device;
	return false;
}

int netdev_dpdk_keep_margin(uint16_t queue_count, struct netdev_error *ret_error)
{
	(void)queue_count, (void)ret_error;
	return 0;
}

int netdev_dpdk_thread_start(void)
{
	return 0;
}

struct netdev *netdev_dpdk_local(struct netdev *dev)
{
	return dev;
}

void netdev_dpdk_listen(struct netdev *local, bool on)
{
	(void)local, (void)on;
}

void netdev_dpdk_attach(struct netdev *dev, struct netdev *cable, const struct cable_config *config)
{
	(void)dev, (void)cable, (void)config;
}

struct netdev *netdev_dpdk_cable(const struct netdev *dev, uint32_t index)
{
	(void)dev, (void)index;
	return NULL;
}

void netdev_dpdk_bell(struct netdev *dev, struct sleeper *sleeper)
{
	atomic_store(&dev->sleeper, sleeper);
}

int netdev_dpdk_arm(struct netdev *dev)
{
	(void)dev;
	return NETDEV_BY_BELL;
}

void netdev_dpdk_add_shm(struct netdev *dev, struct shm_queue *q)
{
	(void)dev, (void)q;
}

void netdev_dpdk_signalled(struct netdev *dev)
{
	(void)dev;
}

void netdev_dpdk_disarm(struct netdev *dev)
{
	(void)dev;
}

bool netdev_dpdk_settled(const struct netdev *dev)
{
	(void)dev;
	return true;
}

bool netdev_dpdk_wakes(const struct netdev *dev)
{
	(void)dev;
	return true;
}

enum netdev_presence netdev_dpdk_watch(void)
{
	return NETDEV_PRESENT;
}

uint32_t netdev_dpdk_report(const struct netdev *dev, struct port_stats ret_stats[PORT_STATS_MAX])
{
	(void)dev, (void)ret_stats;
	return 0;
}

uint16_t netdev_dpdk_queue_count(const struct netdev *dev)
{
	(void)dev;
	return 1;
}

const char *netdev_dpdk_driver(const struct netdev *dev)
{
	(void)dev;
	return "none";
}

const char *netdev_dpdk_memory(void)
{
	return "normal";
}

void netdev_dpdk_stop(void)
{
}

/* ---- control interface ----------------------------------------------------------------------- */

void load_port_begin(struct netdev *dev, enum load_port_request request, uint64_t count)
{
	struct sleeper *sleeper = atomic_load(&dev->sleeper);

	must(load_port_is_idle(dev));
	must(request != LOAD_PORT_FILL || (count <= LOAD_PORT_KEYS && load_port_ended(dev) == 0));
	if (request == LOAD_PORT_FILL)
		atomic_store_explicit(&dev->keys, (uint32_t)count, memory_order_relaxed);
	atomic_store_explicit(&dev->request, request, memory_order_relaxed);
	atomic_store_explicit(&dev->wanted, load_port_ended(dev) + count, memory_order_release);
	if (sleeper)
		sleeper_ring(sleeper);
}

void load_port_stop(struct netdev *dev)
{
	atomic_store(&dev->wanted, 0);
}

bool load_port_is_idle(const struct netdev *dev)
{
	uint64_t wanted = atomic_load(&dev->wanted), begun;

	if (atomic_load_explicit(&dev->published_wanted, memory_order_acquire) != wanted)
		return false;
	begun = atomic_load_explicit(&dev->published_begun, memory_order_relaxed);
	return begun >= wanted && begun == load_port_ended(dev);
}

uint64_t load_port_ended(const struct netdev *dev)
{
	return atomic_load_explicit(&dev->published_ended, memory_order_acquire);
}

const char *load_port_fault(const struct netdev *dev)
{
	return dev->fault[0] ? dev->fault : NULL;
}
