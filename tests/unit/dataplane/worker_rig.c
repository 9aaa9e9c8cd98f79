/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/dataplane/worker_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/worker_priv.h"
#include "replication/core/splitmix.h"

#define PORT 4420u

struct rig rig;
uint8_t rig_engine;
_Alignas(BLOCK_BYTES) uint8_t rig_scratch[BLOCK_BYTES];
const struct frame_addr rig_client = { { 2, 0, 0, 0, 0, 0xff }, 9, 0x0a0000ffu };

/* ---- the network: frames go by the last byte of their MAC ------------------------------------ */

struct frame_addr rig_addr(uint8_t n, uint16_t shard)
{
	return (struct frame_addr) { { 2, 0, 0, 0, 0, n },
				     (uint16_t)(PORT + shard),
				     0x0a000000u + n };
}

struct netdev_link netdev_link(const struct netdev *dev)
{
	return dev->link;
}

uint32_t netdev_receive(struct netdev *dev, struct netdev_buf *bufs, uint32_t max)
{
	uint32_t n = 0;

	for (; n < max && dev->head != dev->tail; n++)
		bufs[n] = dev->queue[dev->head++ % RIG_FRAMES_MAX];
	return n;
}

void __lsan_ignore_object(const void *p) __attribute__((weak));

static bool worker_will_stop;

static uint8_t *exempt_if_stopping(uint8_t *frame)
{
	if (worker_will_stop && __lsan_ignore_object)
		__lsan_ignore_object(frame);
	return frame;
}

void rig_expect_stop(void)
{
	worker_will_stop = true;
	for (uint8_t n = 0; n < rig.count; n++) {
		const struct netdev *dev = &rig.node[n].net;

		for (uint32_t i = dev->head; i != dev->tail; i++)
			exempt_if_stopping(dev->queue[i % RIG_FRAMES_MAX].data);
	}
}

bool netdev_alloc(struct netdev *dev, struct netdev_buf *ret_buf)
{
	(void)dev;
	*ret_buf = (struct netdev_buf) { .data = exempt_if_stopping(calloc(1, NETDEV_FRAME_MAX)) };
	assert_non_null(ret_buf->data);
	return true;
}

void rig_deliver(struct netdev *to, const struct netdev_buf *buf)
{
	struct netdev_buf copy = { .bytes = buf->bytes };

	if (to->down || to->tail - to->head == RIG_FRAMES_MAX)
		return;
	copy.data = exempt_if_stopping(calloc(1, NETDEV_FRAME_MAX));
	memcpy(copy.data, buf->data, buf->bytes);
	to->queue[to->tail++ % RIG_FRAMES_MAX] = copy;
}

/* to_client: every frame must be whole: addresses, lengths, checksum, every message. */
static void to_client(const struct netdev_buf *buf)
{
	struct frame_addr here = rig_client; /* whatever its address is now */
	struct frame_info info;
	struct wire_header h;
	uint32_t offset = WIRE_HEADER_BYTES;

	here.ip = rig.reply_ip = __builtin_bswap32(load_u32(buf->data + 30));
	assert_int_equal(frame_parse(buf->data, buf->bytes, &here, &info), FRAME_UDP);
	assert_int_equal(wire_header_decode(info.payload, info.payload_bytes, &h), WIRE_OK);
	assert_int_equal(h.kind, WIRE_REPLY);
	rig.reply_frames++;
	if (rig.to_client) {
		rig.to_client(h.from, info.payload, info.payload_bytes);
		return;
	}
	while (offset < info.payload_bytes) {
		struct reply *r = &rig.reply[rig.replies++];
		struct wire_message m;

		assert_true(rig.replies <= RIG_REPLIES_MAX);
		assert_int_equal(
			wire_message_decode(info.payload, info.payload_bytes, h.kind, &offset, &m),
			WIRE_OK);
		*r = (struct reply) { .type = m.type,
				      .flags = m.flags,
				      .id = m.id,
				      .session = h.session,
				      .ts = m.ts,
				      .status = m.status,
				      .value_bytes = m.value_bytes };
		memcpy(r->value, m.value, m.value_bytes);
	}
}

static bool is_lost(void)
{
	uint64_t z = splitmix_next(&rig.random);

	if (rig.loss_percent == 0)
		return false;
	return z % 100 < rig.loss_percent;
}

uint32_t netdev_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		const uint8_t *data = bufs[i].data;
		uint8_t to = data[5];

		dev->announced += data[12] == 0x08 && data[13] == 0x06 &&
				  memcmp(data + 28, data + 38, 4) == 0;
		if (is_lost() || (rig.drops && rig.drops(&bufs[i])))
			continue;
		for (uint8_t n = 0; n < rig.count; n++)
			if (&rig.node[n].net != dev && (to == n || bufs[i].data[0] == 0xff))
				rig_deliver(&rig.node[n].net, &bufs[i]);
		if (to == 0xff && bufs[i].data[0] != 0xff)
			to_client(&bufs[i]);
	}
	netdev_free(dev, bufs, count);
	return count;
}

void netdev_free(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	(void)dev;
	for (uint32_t i = 0; i < count; i++)
		free(bufs[i].data);
}

bool netdev_maintain(struct netdev *dev, uint64_t now_ns)
{
	(void)now_ns;
	return !dev->down;
}

const struct netdev_counters *netdev_counters(const struct netdev *dev)
{
	return &dev->counters;
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static uint64_t clock_ns(void *context)
{
	return *(const uint64_t *)context + rig.ahead_ns;
}

void rig_format(uint8_t n, uint16_t shards, uint64_t bytes)
{
	struct node *node = &rig.node[n];
	struct superblock sb = { .cluster = RIG_CLUSTER,
				 .disk_id = 77u + n,
				 .fingerprint = 5,
				 .device_bytes = bytes,
				 .segment_bytes = 256u << 10,
				 .shard_count = shards,
				 .stream_count = 1,
				 .node = n,
				 .node_count = rig.count,
				 .engine = rig_engine };

	if (node->disk)
		sim_disk_destroy(node->disk);
	node->disk = sim_disk_create(bytes, 1u + n, NULL);
	assert_int_equal(superblock_format(node->disk, rig_scratch, &sb), 0);
}

void rig_make(uint8_t nodes, uint16_t shards)
{
	static struct membership_state first;

	memset(&rig, 0, sizeof(rig));
	for (uint8_t n = 0; n < NODES_MAX; n++)
		first.node[n].want = n < nodes ? WANT_DATA : WANT_NONE;
	rig.count = nodes;
	rig.now_ns = 1000000;
	for (uint8_t n = 0; n < nodes; n++) {
		struct node *node = &rig.node[n];

		node->config = (struct worker_config) {
			.seed = 1u + n,
			.retransmit_ns = 1000000,
			.replay_ns = 500000,
			.hello_ns = 1000000,
			.housekeeping_ns = 100000,
			.store = { .keys_max = 256, .blob_bytes = 1 << 20, .seed = 3 },
			.wal = { WORKER_BATCH_BYTES_MIN, 4, 1000000, 0 },
			.ops_max = 256,
			.held_max = 256,
			.sessions_max = 8,
			.session_window = 16,
			.clock_ns = clock_ns,
			.clock_context = &rig.now_ns,
			.port_base = PORT,
			.worker_count = 1,
			.space_low_permille = 100,
			.first = &first,
			.raft = { .heartbeat_ns = 1000000,
				  .election_ns = 10000000,
				  .disk_ns = 100000000,
				  .entries_max = 256,
				  .bytes_max = 1 << 18,
				  .drift_ppm = 100 },
		};
		for (uint8_t p = 0; p < nodes; p++)
			node->config.ip[p] = rig_addr(p, 0).ip;
		node->net.link = (struct netdev_link) { .mac = { 2, 0, 0, 0, 0, n },
							.mtu = NETDEV_MTU_MAX,
							.up = true };
		node->net.down = true;
		rig_format(n, shards, RIG_DISK_BYTES);
	}
}

int rig_read(uint8_t n)
{
	struct node *node = &rig.node[n];
	uint64_t offset, bytes;
	int rc;

	assert_int_equal(superblock_read(node->disk, rig_scratch, &node->sb), 0);
	assert_int_equal(superblock_advance(node->disk, rig_scratch, &node->sb, 0), 0);
	bytes = round_up(worker_size(&node->config, &node->sb), BLOCK_BYTES);
	node->mem = aligned_alloc(BLOCK_BYTES, bytes);
	assert_non_null(node->mem);
	memset(node->mem, 0xa5, bytes);
	node->worker = worker_init(node->mem, &node->config, &node->sb, &node->net, node->disk,
				   &node->stats);
	do /* bit by bit, as the poller's thread does it */
		rc = worker_recover(node->worker, 3, &offset);
	while (rc == 1);
	return rc;
}

void rig_start(uint8_t n)
{
	assert_int_equal(rig_read(n), 0);
	rig.node[n].net.down = false;
}

void rig_install(const struct view *view)
{
	for (uint8_t n = 0; n < rig.count; n++) {
		struct worker *w = rig.node[n].worker;

		if (!w)
			continue;
		for (uint32_t i = 0; !worker_install_view(w, view, rig.now_ns); i++) {
			assert_true(i < 100);
			rig_turn(RIG_TURN_NS);
		}
		assert_int_equal(worker_epoch(w), view->epoch);
		if (view->members & 1u << n)
			assert_true(worker_set_lease(w, view->epoch, UINT64_MAX, rig.now_ns));
	}
	rig_turn(10000000);
}

void rig_serve(void)
{
	struct view v = { .epoch = 1, .first_disk = true };

	for (uint8_t n = 0; n < rig.count; n++) {
		v.members |= (uint8_t)(1u << n);
		v.incarnation[n] = rig.node[n].sb.incarnation;
		v.since[n] = 1;
	}
	v.recovered = v.members;
	rig_install(&v);
}

void rig_stop(uint8_t n)
{
	struct node *node = &rig.node[n];
	struct netdev_buf buf;

	while (netdev_receive(&node->net, &buf, 1) == 1)
		netdev_free(&node->net, &buf, 1);
	node->net.down = true;
	sim_disk_crash(node->disk);
	free(node->mem);
	node->mem = NULL;
	node->worker = NULL;
}

static uint64_t stopped_clock_ns(void *context)
{
	const struct node *node = rig.node;

	(void)context;
	while (node->lost_ns == 0)
		node++;
	return rig.now_ns - node->lost_ns;
}

void rig_pause(uint8_t n, uint64_t ns)
{
	struct node *node = &rig.node[n];
	struct worker *worker = node->worker;

	node->worker = NULL;
	node->net.down = true;
	rig_turn(ns);
	node->net.down = false;
	node->worker = worker;
	node->lost_ns += ns;
	worker->base.config.clock_ns = stopped_clock_ns;
}

void rig_end(void)
{
	worker_will_stop = false;
	for (uint8_t n = 0; n < rig.count; n++) {
		if (rig.node[n].worker)
			rig_stop(n);
		sim_disk_destroy(rig.node[n].disk);
	}
}

void rig_turn(uint64_t ns)
{
	for (uint64_t end = rig.now_ns + ns; rig.now_ns < end;) {
		rig.now_ns += RIG_TURN_NS;
		for (uint8_t n = 0; n < rig.count; n++) {
			if (!rig.node[n].worker)
				continue;
			sim_disk_advance(rig.node[n].disk, rig.now_ns);
			if (rig.node[n].config.spill.disk)
				sim_disk_advance(rig.node[n].config.spill.disk, rig.now_ns);
			worker_poll(rig.node[n].worker, rig.now_ns - rig.node[n].lost_ns);
			sequencer_check(rig.node[n].worker->sequencer);
		}
	}
}
