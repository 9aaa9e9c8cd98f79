/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Bundles between the workers of two nodes, and from a node to a client. Node 0 has one worker and
 * sends. cmocka checks for leaked buffers.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/rx/unbundle.h"

#define PORT	       7400u
#define ETHERNET_BYTES 14u
#define SHARDS	       4u
#define COUNT	       12u
#define QUEUE	       256u
#define CLIENT	       3u /* index into `hosts`, after node 0 and the two workers of node 1 */
#define CLIENT_IP      0x0a000064u
#define PROBE_NS       (BUNDLE_TIMING.probe_ns)

struct netdev {
	struct base base;
	struct tx tx;
	struct unbundle unbundle;
	struct netdev_buf queue[QUEUE];
	uint32_t head, tail;
	bool offload;
};

static struct netdev hosts[4];
static uint32_t path_mtu, workers, data_frames, control_frames, arrived_count;
static struct netdev_buf arrived[QUEUE];
static unsigned seed;
/* What the network does to trains. */
static enum { TRAINS_PASS, TRAINS_LOST, TRAINS_CUT, LONG_TRAINS_LOST } train_fate;
static uint64_t ports_used; /* a bit for each shard whose port has received data */

struct netdev_link netdev_link(const struct netdev *dev)
{
	return (struct netdev_link) { .mtu = NETDEV_MTU_MAX, .up = true, .offload = dev->offload };
}

bool netdev_alloc(struct netdev *dev, struct netdev_buf *ret_buf)
{
	*ret_buf = (struct netdev_buf) { .data = test_malloc(dev->base.config.bundle_mtu +
							     ETHERNET_BYTES) };
	return true;
}

void netdev_free(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	(void)dev;
	for (uint32_t i = 0; i < count; i++)
		test_free(bufs[i].data);
}

/* Does what gso_send and the network do to a train. Returns false if the frame is lost. */
static bool travel_in_train(struct netdev *to, struct netdev_buf *buf,
			    const struct frame_info *info)
{
	struct netdev_buf copy;

	if (bundle_may_pad(info->payload, info->payload_bytes)) {
		uint32_t padded =
			min_u32(info->payload_bytes + data_frames % 40, FRAME_PAYLOAD_MAX);

		memset(info->payload + info->payload_bytes, 0, padded - info->payload_bytes);
		buf->bytes = frame_udp_resize(buf->data, padded);
		return train_fate == TRAINS_PASS;
	}
	if (!bundle_is_train_probe(info->payload, info->payload_bytes) || train_fate == TRAINS_CUT)
		return true;
	if (train_fate == TRAINS_LOST)
		return false;
	netdev_alloc(to, &copy);
	memcpy(copy.data, buf->data, buf->bytes);
	copy.bytes = buf->bytes;
	to->queue[to->tail++ % QUEUE] = copy;
	return true;
}

uint32_t netdev_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		struct netdev *to = &hosts[CLIENT];
		struct frame_info info;

		assert_true(frame_is_udp(bufs[i].data, bufs[i].bytes, &info));
		if (bundle_is_control(info.payload, info.payload_bytes))
			control_frames++;
		else
			data_frames++;
		if (info.target.ip == hosts[0].base.self.ip)
			to = &hosts[0];
		if (info.target.ip == hosts[1].base.self.ip)
			to = &hosts[1 + (info.target.port - PORT) % workers];
		if (to != &hosts[CLIENT] && !bundle_is_control(info.payload, info.payload_bytes))
			ports_used |= 1ull << (info.target.port - PORT);
		if (bufs[i].bytes <= path_mtu + ETHERNET_BYTES &&
		    travel_in_train(to, &bufs[i], &info))
			to->queue[to->tail++ % QUEUE] = bufs[i];
		else
			netdev_free(dev, &bufs[i], 1);
	}
	return count;
}

uint32_t netdev_receive(struct netdev *dev, struct netdev_buf *bufs, uint32_t max)
{
	uint32_t count = 0;

	while (count < max && dev->head != dev->tail)
		bufs[count++] = dev->queue[dev->head++ % QUEUE];
	return count;
}

static struct frame_addr address(uint32_t node, uint32_t shard)
{
	return (struct frame_addr) { { 2, (uint8_t)node },
				     (uint16_t)(PORT + shard),
				     0x0a000001 + node };
}

static void start(uint16_t own_mtu, uint32_t mtu, uint32_t worker_count)
{
	memset(hosts, 0, sizeof(hosts));
	path_mtu = mtu;
	workers = worker_count;
	seed = 1;
	train_fate = TRAINS_PASS;
	for (uint32_t i = 0; i < ARRAY_LEN(hosts); i++) {
		struct netdev *h = &hosts[i];
		uint8_t node = i != 0;

		h->base.config = (struct worker_config) { .secret = { node },
							  .worker_index = (uint16_t)(i - node),
							  .port_base = PORT,
							  .bundle_mtu = own_mtu,
							  .bundle_timing = BUNDLE_TIMING };
		h->base.sb.node = node;
		h->base.self = address(node, 0);
		h->base.net = h;
		h->base.now_ns = PROBE_NS;
		for (uint32_t s = i - node; s < SHARDS; s += node ? workers : 1)
			h->base.replica[s] = (struct replica *)(void *)h; /* compared with NULL */
		h->tx.base = &h->base;
		h->tx.peer[!node] = address(!node, 0);
		h->tx.peer_known[!node] = true;
		h->tx.path[!node].carries = FRAME_PAYLOAD_MAX;
		bundler_housekeep(&h->tx);
		h->tx.bundler.capable = 3;
	}
}

static void advance(uint64_t ns)
{
	for (uint32_t i = 0; i < ARRAY_LEN(hosts); i++)
		hosts[i].base.now_ns += ns;
}

static uint32_t below(uint32_t limit)
{
	return (uint32_t)rand_r(&seed) % limit;
}

/* From node 0 to node 1. Byte 4 holds `fill`. */
static struct netdev_buf datagram(uint32_t shard, uint32_t bytes, uint32_t fill)
{
	uint16_t port = shard == WIRE_SHARD_VIEW ? 0 : (uint16_t)shard;
	struct frame_addr from = address(0, port), to = address(1, port);
	struct netdev_buf buf;

	netdev_alloc(&hosts[0], &buf);
	uint8_t *payload = memset(buf.data + FRAME_HEADERS_BYTES, (int)fill, bytes);

	wire_header_encode(payload, &(struct wire_header) {
					    .kind = WIRE_RAFT, .to = 1, .shard = (uint16_t)shard });
	payload[4] = (uint8_t)fill;
	buf.bytes = frame_udp_finish(buf.data, bytes, &from, &to);
	return buf;
}

/* Lets the nodes receive until nothing is in flight, and collects the frames in `arrived`. */
static void settle(void)
{
	arrived_count = 0;
	for (uint32_t turn = 0; turn < 4 * CLIENT; turn++) {
		struct netdev *h = &hosts[turn % CLIENT];

		do
			arrived_count +=
				unbundle_receive(&h->unbundle, &h->tx, arrived + arrived_count);
		while (unbundle_is_pending(&h->unbundle) || h->head != h->tail);
	}
}

/* Sends COUNT datagrams, spread over the shards. Returns the number of frames on the wire. */
static uint32_t burst(uint32_t shards, uint32_t bytes)
{
	struct netdev_buf bufs[COUNT];

	for (uint32_t i = 0; i < COUNT; i++)
		bufs[i] = datagram(i % shards, bytes, i);
	data_frames = 0;
	bundler_send(&hosts[0].tx, bufs, COUNT);
	settle();
	netdev_free(NULL, arrived, arrived_count);
	return data_frames;
}

/* Keeps the paths busy long enough for a search through all sizes. Nothing may be lost. */
static void warm_up(uint32_t bytes)
{
	for (uint32_t i = 0; i < 120; i++) {
		advance(PROBE_NS / 10);
		burst(SHARDS, bytes);
		assert_int_equal(arrived_count, COUNT);
	}
}

static void only_confirmed_sizes_are_used(void **state)
{
	/* The MTUs of the nodes and of the path, the datagram size, and the resulting frames. */
	static const uint16_t cases[][4] = {
		{ 9000, 9000, 1472, 2 },  { 9000, 4500, 1300, 4 }, { 3000, 9000, 1472, 8 },
		{ 9000, 1500, 1472, 12 }, { 1500, 1500, 120, 1 },  { 1500, 1400, 120, 2 },
		{ 1500, 600, 90, 2 },	  { 1500, 500, 90, 12 },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		start(cases[i][0], cases[i][1], 1);
		assert_int_equal(burst(SHARDS, cases[i][2]), COUNT);
		warm_up(cases[i][2]);
		assert_int_equal(burst(SHARDS, cases[i][2]), cases[i][3]);
	}
}

static void a_path_that_shrinks_recovers(void **state)
{
	(void)state;
	start(9000, 9000, 1);
	warm_up(400);
	assert_int_equal(burst(SHARDS, 400), 1);
	path_mtu = 1500;
	advance(PROBE_NS * 5 / 2);
	warm_up(400);
	assert_int_equal(burst(SHARDS, 400), 4);
}

static void shards_of_different_workers_stay_apart(void **state)
{
	(void)state;
	start(1500, 1500, 2);
	warm_up(64);
	assert_int_equal(burst(SHARDS, 64), 2);
	assert_int_equal(arrived_count, COUNT);
}

static void old_and_idle_peers_are_not_probed(void **state)
{
	(void)state;
	start(1500, 1500, 1);
	control_frames = 0;
	for (uint32_t i = 0; i < 100; i++) {
		advance(PROBE_NS);
		assert_int_equal(burst(SHARDS, 64), COUNT);
	}
	hosts[0].tx.bundler.capable = 0;
	warm_up(64);
	assert_int_equal(control_frames, 0);
}

static void heartbeats_travel_alone(void **state)
{
	(void)state;
	start(1500, 1500, 1);
	warm_up(64);
	struct netdev_buf bufs[] = { datagram(1, 64, 0), datagram(WIRE_SHARD_VIEW, 64, 1),
				     datagram(2, 64, 2) };

	data_frames = 0;
	bundler_send(&hosts[0].tx, bufs, ARRAY_LEN(bufs));
	assert_int_equal(data_frames, 2);
	settle();
	assert_int_equal(arrived_count, ARRAY_LEN(bufs));
	netdev_free(NULL, arrived, arrived_count);
}

/* Two bursts exceed what one call of unbundle_receive returns. */
static void check_contents_and_order(void)
{
	warm_up(64);
	for (uint32_t round = 0; round < 100; round++) {
		uint32_t shard[2 * NETDEV_BURST], bytes[2 * NETDEV_BURST], next[SHARDS] = { 0 };
		struct netdev_buf bufs[2 * NETDEV_BURST];

		for (uint32_t i = 0; i < ARRAY_LEN(bufs); i++) {
			shard[i] = below(20) == 0 ? WIRE_SHARD_VIEW : below(SHARDS);
			bytes[i] = WIRE_HEADER_BYTES + below(14 * round + 41);
			bufs[i] = datagram(shard[i], bytes[i], i);
		}
		bundler_send(&hosts[0].tx, bufs, NETDEV_BURST);
		bundler_send(&hosts[0].tx, bufs + NETDEV_BURST, NETDEV_BURST);
		settle();
		assert_int_equal(arrived_count, ARRAY_LEN(bufs));
		for (uint32_t i = 0; i < arrived_count; i++) {
			uint32_t n = arrived[i].data[FRAME_HEADERS_BYTES + 4];
			uint32_t port = shard[n] == WIRE_SHARD_VIEW ? 0 : shard[n];
			struct netdev_buf sent = datagram(shard[n], bytes[n], n);

			assert_true(n >= next[port]);
			next[port] = n + 1;
			assert_int_equal(arrived[i].bytes, sent.bytes);
			assert_memory_equal(arrived[i].data, sent.data, sent.bytes);
			netdev_free(NULL, &sent, 1);
		}
		netdev_free(NULL, arrived, arrived_count);
	}
}

static void frames_arrive_unchanged_and_in_order(void **state)
{
	(void)state;
	start(9000, 9000, 1);
	check_contents_and_order();
}

static void malformed_parts_are_counted_and_dropped(void **state)
{
	/* The offset and value of a damaged u16 in three datagrams of 600 bytes; the survivors. */
	static const uint16_t cases[][3] = {
		{ 600, BUNDLE_MARK | 31, 1 },
		{ 600, BUNDLE_MARK | 1190, 1 },
		{ 600, BUNDLE_CONTROL_MAGIC, 1 },
		{ 0, BUNDLE_MARK | 1473, 0 },
		{ 0, WIRE_MAGIC, 0 },
		{ 600 + BUNDLE_SHARD_AT, SHARDS, 2 },
		{ 1200 + BUNDLE_SHARD_AT, WIRE_SHARD_VIEW, 2 },
		{ 2, WIRE_PATH << 8, 2 },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		const struct worker_stats *count = &hosts[1].base.count;

		start(9000, 9000, 1);
		warm_up(64);
		struct netdev_buf bufs[] = { datagram(0, 600, 0), datagram(1, 600, 1),
					     datagram(2, 600, 2) };

		bundler_send(&hosts[0].tx, bufs, ARRAY_LEN(bufs));
		store_u16(bufs[0].data + FRAME_HEADERS_BYTES + cases[i][0], cases[i][1]);
		settle();
		assert_int_equal(arrived_count, cases[i][2]);
		assert_int_equal(count->drop_shard + count->drop_wire[WIRE_BAD_MAGIC] +
					 count->drop_wire[WIRE_BAD_LENGTH],
				 1);
		netdev_free(NULL, arrived, arrived_count);
	}
}

/* ---- trains ---------------------------------------------------------------------------------- */

#define LARGE 1000u /* too large to share a bundle */

static void set_offload(uint32_t host, bool offload)
{
	hosts[host].offload = offload;
	bundler_housekeep(&hosts[host].tx);
	hosts[host].tx.bundler.capable = 3;
}

static void start_with_offload(uint32_t worker_count)
{
	start(1500, 1500, worker_count);
	for (uint32_t i = 0; i < CLIENT; i++)
		set_offload(i, true);
}

/* Returns the number of ports that a burst for all shards uses. */
static int port_count(void)
{
	ports_used = 0;
	burst(SHARDS, LARGE);
	return __builtin_popcountll(ports_used);
}

/* Returns how many of these bursts, a tenth of the probe interval apart, lose datagrams. */
static uint32_t lossy_bursts(uint32_t count)
{
	uint32_t lossy = 0;

	while (count-- > 0) {
		advance(PROBE_NS / 10);
		burst(SHARDS, LARGE);
		lossy += arrived_count != COUNT;
	}
	return lossy;
}

static void trains_use_one_stable_port_per_worker(void **state)
{
	(void)state;
	for (int count = 1; count <= 2; count++) {
		start_with_offload((uint32_t)count);
		assert_int_equal(port_count(), SHARDS);
		warm_up(LARGE);
		assert_int_equal(port_count(), count);
		warm_up(LARGE);
		for (uint32_t shard = 0; shard < SHARDS; shard++) {
			struct netdev_buf lone = datagram(shard, 64, 0);

			bundler_send(&hosts[0].tx, &lone, 1);
			settle();
			assert_int_equal(arrived_count, 1);
			netdev_free(NULL, arrived, 1);
		}
		assert_int_equal(__builtin_popcountll(ports_used), count);
	}
}

static void frames_in_trains_arrive_unchanged_and_in_order(void **state)
{
	(void)state;
	start_with_offload(1);
	check_contents_and_order();
	assert_int_not_equal(hosts[0].base.extra.offload_frames, 0);
}

/* The two parts of a split frame must not use different ports. */
static void a_datagram_that_cannot_move_keeps_its_path_together(void **state)
{
	(void)state;
	start_with_offload(1);
	warm_up(LARGE);
	for (uint32_t shard = 0; shard < SHARDS; shard++) {
		struct netdev_buf bufs[] = { datagram(shard, 64, 0), datagram(shard, 64, 1) };

		bufs[1].data[FRAME_HEADERS_BYTES + WIRE_KIND_AT] = WIRE_PATH;
		ports_used = 0;
		bundler_send(&hosts[0].tx, bufs, ARRAY_LEN(bufs));
		settle();
		netdev_free(NULL, arrived, arrived_count);
		assert_int_equal(ports_used, 1u << shard);
	}
}

static void trains_need_both_ends_and_an_intact_probe(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		start_with_offload(1);
		if (i < 2)
			set_offload(i, false);
		else
			train_fate = i == 2 ? TRAINS_LOST : TRAINS_CUT;
		warm_up(LARGE);
		warm_up(64);
		assert_int_equal(hosts[0].base.extra.offload_frames, 0);
		assert_int_equal(burst(SHARDS, 64), 1);
	}
}

static void a_path_that_stops_carrying_trains_keeps_its_bundles(void **state)
{
	(void)state;
	start_with_offload(1);
	warm_up(LARGE);
	train_fate = TRAINS_LOST;
	assert_in_range(lossy_bursts(25), 1, 25);
	for (uint32_t i = 0; i < 100; i++) {
		assert_int_equal(lossy_bursts(1), 0);
		assert_int_equal(burst(SHARDS, 64), 1);
	}
	train_fate = TRAINS_PASS;
	lossy_bursts(600);
	assert_int_equal(port_count(), 1);
}

/* The suspensions last 1, 2 and 4 seconds, and each attempt loses bursts for two intervals. */
static void lost_trains_are_suspended_although_probes_pass(void **state)
{
	(void)state;
	start_with_offload(1);
	warm_up(LARGE);
	assert_int_equal(hosts[1].base.extra.offload_suspensions, 0);
	train_fate = LONG_TRAINS_LOST;
	assert_in_range(lossy_bursts(1500), 1, 3 * 21);
	assert_int_equal(hosts[1].base.extra.offload_suspensions, 3);
	train_fate = TRAINS_PASS;
	assert_int_equal(lossy_bursts(500), 0);
	assert_int_equal(port_count(), 1);
}

static void a_peer_that_changes_is_negotiated_again(void **state)
{
	(void)state;
	start_with_offload(1);
	warm_up(LARGE);
	workers = 2;
	hosts[1].base.replica[1] = hosts[1].base.replica[3] = NULL;
	lossy_bursts(11);
	assert_int_equal(lossy_bursts(600), 0);
	assert_int_equal(port_count(), 2);
	set_offload(1, false);
	set_offload(2, false);
	assert_int_equal(lossy_bursts(11), 0);
	assert_int_equal(port_count(), SHARDS);
}

/* ---- clients --------------------------------------------------------------------------------- */

static void client_send(const struct bundle_control *c, uint16_t port)
{
	struct frame_addr from = { { 2, 9 }, port, CLIENT_IP }, to = address(0, c->shard);
	struct netdev_buf buf;

	netdev_alloc(&hosts[CLIENT], &buf);
	buf.bytes = frame_udp_finish(
		buf.data, bundle_control_encode(c, buf.data + FRAME_HEADERS_BYTES), &from, &to);
	netdev_send(&hosts[CLIENT], &buf, 1);
	settle();
}

/* Returns the node's answer to a probe, turned into the client's confirmation. */
static struct bundle_control client_probe(uint16_t shard, uint16_t port, uint64_t *ret_group)
{
	struct bundle_control c = { .kind = BUNDLE_PROBE,
				    .from = WIRE_NODE_CLIENT,
				    .shard = shard,
				    .bytes = 1000,
				    .bytes_max = FRAME_PAYLOAD_MAX };
	struct bundle_control answer;
	struct netdev_buf buf;

	client_send(&c, port);
	assert_int_equal(netdev_receive(&hosts[CLIENT], &buf, 2), 1);
	assert_int_equal(buf.bytes, FRAME_HEADERS_BYTES + c.bytes);
	assert_true(bundle_control_decode(buf.data + FRAME_HEADERS_BYTES, c.bytes, &answer));
	netdev_free(NULL, &buf, 1);
	*ret_group = answer.group;
	c.kind = BUNDLE_CONFIRM;
	c.echo = answer.token;
	return c;
}

/* Returns the number of frames that carry two replies of shard 0. */
static uint32_t reply_frames(uint16_t port)
{
	struct frame_addr from = address(0, 0), to = { { 2, 9 }, port, CLIENT_IP };
	struct netdev_buf bufs[2];

	for (uint32_t i = 0; i < ARRAY_LEN(bufs); i++) {
		netdev_alloc(&hosts[0], &bufs[i]);
		wire_header_encode(
			bufs[i].data + FRAME_HEADERS_BYTES,
			&(struct wire_header) { .kind = WIRE_REPLY, .to = WIRE_NODE_CLIENT });
		bufs[i].bytes = frame_udp_finish(bufs[i].data, WIRE_HEADER_BYTES, &from, &to);
	}
	bundler_send(&hosts[0].tx, bufs, ARRAY_LEN(bufs));
	uint32_t count = netdev_receive(&hosts[CLIENT], bufs, ARRAY_LEN(bufs));

	netdev_free(NULL, bufs, count);
	return count;
}

static void a_client_gets_bundles_only_after_confirming(void **state)
{
	uint64_t group;

	(void)state;
	start(1500, 1500, 1);
	struct bundle_control confirm = client_probe(0, 5000, &group), larger = confirm;

	larger.bytes++;
	client_send(&larger, 5000);
	client_send(&confirm, 5001);
	assert_int_equal(reply_frames(5000), 2);
	assert_int_equal(reply_frames(5001), 2);
	client_send(&confirm, 5000);
	assert_int_equal(reply_frames(5000), 1);
	assert_int_equal(reply_frames(5001), 2);
	advance(3 * PROBE_NS);
	client_send(&confirm, 5000);
	assert_int_equal(reply_frames(5000), 2);
}

/* Sends bundles of two requests. Returns the number that the node unpacks. */
static uint32_t admitted(uint16_t port, uint32_t bundles)
{
	struct frame_addr from = { { 2, 9 }, port, CLIENT_IP }, to = address(0, 0);
	uint32_t count = 0;

	for (uint32_t i = 0; i < bundles; i++) {
		struct netdev_buf buf;

		netdev_alloc(&hosts[CLIENT], &buf);
		uint8_t *payload = memset(buf.data + FRAME_HEADERS_BYTES, 0, 1024);

		wire_header_encode(payload, &(struct wire_header) { .kind = WIRE_REQUEST });
		memcpy(payload + 512, payload, WIRE_HEADER_BYTES);
		store_u16(payload, BUNDLE_MARK | 512);
		buf.bytes = frame_udp_finish(buf.data, 1024, &from, &to);
		netdev_send(&hosts[CLIENT], &buf, 1);
		settle();
		count += arrived_count / 2;
		netdev_free(NULL, arrived, arrived_count);
	}
	return count;
}

static void bundles_from_unconfirmed_addresses_are_limited(void **state)
{
	uint64_t group;

	(void)state;
	start(1500, 1500, 1);
	struct bundle_control confirm = client_probe(0, 5000, &group);

	assert_int_equal(admitted(5000, 40), BUNDLER_UNPROVEN_BYTES / 1024);
	client_send(&confirm, 5000);
	assert_int_equal(admitted(5000, 40), 40);
	assert_int_equal(admitted(5001, 1), 0);
	bundler_housekeep(&hosts[0].tx);
	assert_int_equal(admitted(5001, 1), 1);
}

/* A session is bound to the client's address, and a NAT may choose one per destination port. */
static void the_group_depends_on_the_address_that_the_node_sees(void **state)
{
	uint64_t group[3];

	(void)state;
	start(1500, 1500, 1);
	client_probe(0, 5000, &group[0]);
	client_probe(1, 5000, &group[1]);
	client_probe(2, 5001, &group[2]);
	assert_int_equal(group[0], group[1]);
	assert_int_not_equal(group[0], group[2]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_confirmed_sizes_are_used),
		cmocka_unit_test(a_path_that_shrinks_recovers),
		cmocka_unit_test(shards_of_different_workers_stay_apart),
		cmocka_unit_test(old_and_idle_peers_are_not_probed),
		cmocka_unit_test(heartbeats_travel_alone),
		cmocka_unit_test(frames_arrive_unchanged_and_in_order),
		cmocka_unit_test(malformed_parts_are_counted_and_dropped),
		cmocka_unit_test(trains_use_one_stable_port_per_worker),
		cmocka_unit_test(frames_in_trains_arrive_unchanged_and_in_order),
		cmocka_unit_test(a_datagram_that_cannot_move_keeps_its_path_together),
		cmocka_unit_test(trains_need_both_ends_and_an_intact_probe),
		cmocka_unit_test(a_path_that_stops_carrying_trains_keeps_its_bundles),
		cmocka_unit_test(lost_trains_are_suspended_although_probes_pass),
		cmocka_unit_test(a_peer_that_changes_is_negotiated_again),
		cmocka_unit_test(a_client_gets_bundles_only_after_confirming),
		cmocka_unit_test(bundles_from_unconfirmed_addresses_are_limited),
		cmocka_unit_test(the_group_depends_on_the_address_that_the_node_sees),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
