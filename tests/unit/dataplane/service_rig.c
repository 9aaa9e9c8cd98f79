/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/dataplane/service_rig.h"

#include "dataplane/worker_priv.h"
#include "replication/replica_inspect.h"

struct rig rig;

static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];

static const struct frame_addr client_addr = { { 2, 0, 0, 0, 0, 0xff }, 9, 0x0a0000ffu };

/* ---- the network ----------------------------------------------------------------------------- */

/*
 * Frames go by the last byte of their MAC to a node, if that has this card, which is the byte
 * before it; there to the worker of their port.
 */

static struct frame_addr node_addr(uint8_t n, uint16_t shard)
{
	return (struct frame_addr) { { 2, 0, 0, 0, 0, n },
				     (uint16_t)(PORT + shard),
				     0x0a000000u + n };
}

struct netdev_link netdev_link(const struct netdev *dev)
{
	return dev->link;
}

/* worker_of: whom a frame is for: UDP by its port; ARP comes to one worker, the last. */
static uint8_t worker_of(const struct netdev_buf *buf)
{
	bool udp = buf->data[12] == 0x08 && buf->data[13] == 0x00;
	uint16_t port = (uint16_t)(buf->data[36] << 8 | buf->data[37]);

	return udp ? (uint8_t)((port - PORT) % rig.workers) : (uint8_t)(rig.workers - 1);
}

/* pass_on: as netdev_queue.c does: whoever takes frames from the port's queue does it for all. */
static void pass_on(struct netdev *dev)
{
	struct node *node = &rig.node[dev->link.mac[5]];

	if (!rig.shared || dev != &node->net[0])
		return;
	for (uint32_t left = dev->tail - dev->head; left > 0; left--) {
		struct netdev_buf buf = dev->queue[dev->head++ % FRAMES_MAX];
		struct netdev *to = &node->net[worker_of(&buf)];

		to->queue[to->tail++ % FRAMES_MAX] = buf;
	}
}

uint32_t netdev_receive(struct netdev *dev, struct netdev_buf *bufs, uint32_t max)
{
	uint32_t n = 0;

	pass_on(dev);

	for (; n < max && dev->head != dev->tail; n++)
		bufs[n] = dev->queue[dev->head++ % FRAMES_MAX];
	return n;
}

bool netdev_alloc(struct netdev *dev, struct netdev_buf *ret_buf)
{
	(void)dev;
	*ret_buf = (struct netdev_buf) { .data = calloc(1, NETDEV_FRAME_MAX) };
	assert_non_null(ret_buf->data);
	return true;
}

static void deliver(struct netdev *to, const struct netdev_buf *buf)
{
	struct netdev_buf copy = { .bytes = buf->bytes };

	if (to->tail - to->head == FRAMES_MAX)
		return;
	copy.data = calloc(1, NETDEV_FRAME_MAX);
	memcpy(copy.data, buf->data, buf->bytes);
	to->queue[to->tail++ % FRAMES_MAX] = copy;
}

/* keep: the network still has it when everybody has forgotten it. */
static void keep(uint8_t n, const struct netdev_buf *buf)
{
	struct netdev_buf *copy = &rig.kept[rig.kept_count];

	if (rig.keeps != n + 1u || rig.kept_count == ARRAY_LEN(rig.kept))
		return;
	rig.kept_count++;
	*copy = (struct netdev_buf) { .bytes = buf->bytes, .data = calloc(1, NETDEV_FRAME_MAX) };
	memcpy(copy->data, buf->data, buf->bytes);
}

static bool is_lost(const struct netdev_buf *buf)
{
	const uint8_t *payload = buf->data + FRAME_HEADERS_BYTES;
	uint32_t bytes = buf->bytes - FRAME_HEADERS_BYTES, offset = WIRE_HEADER_BYTES;
	struct wire_header h;
	struct wire_message m;

	if (rig.loses == 0 || buf->bytes < FRAME_HEADERS_BYTES ||
	    wire_header_decode(payload, bytes, &h) != WIRE_OK || h.kind != WIRE_PEER)
		return false;
	while (offset < bytes &&
	       wire_message_decode(payload, bytes, h.kind, &offset, &m) == WIRE_OK)
		if (m.type == rig.loses)
			return true;
	return false;
}

void to_node(uint8_t n, uint8_t from, const struct netdev_buf *buf)
{
	struct node *node = &rig.node[n];

	if (from < NODES &&
	    (node->cut & 1u << from || is_lost(buf) || (rig.drops && rig.drops(n, buf))))
		return;
	keep(n, buf);
	node->peer_bytes += from < NODES ? buf->bytes : 0;
	if (rig.carries)
		rig.carries(n, from, buf);
	else
		arrive(n, buf);
}

void arrive(uint8_t n, const struct netdev_buf *buf)
{
	struct node *node = &rig.node[n];

	for (uint8_t w = 0; w < rig.workers; w++)
		if (node->worker[w] && w == (rig.shared ? 0 : worker_of(buf)))
			deliver(&node->net[w], buf);
}

static void to_client(const struct netdev_buf *buf)
{
	struct frame_info info;
	struct wire_header h;
	uint32_t offset = WIRE_HEADER_BYTES;
	struct wire_message m;

	assert_int_equal(frame_parse(buf->data, buf->bytes, &client_addr, &info), FRAME_UDP);
	assert_int_equal(wire_header_decode(info.payload, info.payload_bytes, &h), WIRE_OK);
	if (rig.to_client) {
		rig.to_client(h.from, info.payload, info.payload_bytes);
		return;
	}
	while (offset < info.payload_bytes) {
		assert_int_equal(
			wire_message_decode(info.payload, info.payload_bytes, h.kind, &offset, &m),
			WIRE_OK);
		if (m.type == WIRE_WANT || (m.type == WIRE_RESULT && m.id != rig.asked))
			continue;
		rig.status = m.status;
		rig.number = h.session;
		memset(rig.value, 0, sizeof(rig.value));
		memcpy(rig.value, m.value, min_u64(m.value_bytes, sizeof(rig.value) - 1));
	}
}

uint32_t netdev_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		uint8_t to = bufs[i].data[5];

		for (uint8_t n = 0; n < rig.count; n++) {
			const uint8_t *mac = rig.node[n].net[0].link.mac;
			bool all = bufs[i].data[0] == 0xff;

			if (dev->link.mac[5] != n && (all || memcmp(bufs[i].data, mac, 6) == 0))
				to_node(n, dev->link.mac[5], &bufs[i]);
		}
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
	(void)dev;
	(void)now_ns;
	return true;
}

const struct netdev_counters *netdev_counters(const struct netdev *dev)
{
	return &dev->counters;
}

/* ---- nodes ----------------------------------------------------------------------------------- */

uint64_t node_clock_ns(uint8_t n)
{
	return rig.now_ns - rig.node[n].paused_ns;
}

static uint64_t clock_ns(void *context)
{
	return node_clock_ns((uint8_t)((struct node *)context - rig.node)) + rig.ahead_ns;
}

struct worker_config config_of(uint8_t n)
{
	return (struct worker_config) {
		.seed = 1u + n,
		.retransmit_ns = 1 * MS,
		.replay_ns = 1 * MS,
		.hello_ns = 2 * MS,
		.housekeeping_ns = MS / 2,
		.store = { .keys_max = 256, .blob_bytes = 1 << 20, .seed = 3 },
		.wal = { 2 * WORKER_BATCH_BYTES_MIN, 2, 10 * MS, 0 },
		.ops_max = 64,
		.held_max = 256,
		.sessions_max = 8,
		.session_window = 16,
		.service = true,
		.membership = { .seed = 11u + n,
				.heartbeat_ns = 1 * MS,
				.election_ns = 10 * MS,
				.lease_ns = 30 * MS,
				.detect_ns = 15 * MS,
				.recover_ns = 50 * MS,
				.holddown_ns = 100 * MS,
				.slow_ns = 1000 * MS,
				.slow_floor_ns = 50 * MS,
				.drift_ppm = 100 },
		.raft = { .heartbeat_ns = 1 * MS,
			  .election_ns = 10 * MS,
			  .disk_ns = 100 * MS,
			  .entries_max = 256,
			  .bytes_max = 1 << 18,
			  .drift_ppm = 100 },
		.clock_ns = clock_ns,
		.clock_context = &rig.node[n],
		.port_base = PORT,
		.space_low_permille = 100,
	};
}

void make_node(uint8_t n, uint8_t flags)
{
	struct node *node = &rig.node[n];

	node->config = config_of(n);
	for (uint8_t p = 0; p < NODES && !(flags & SUPERBLOCK_JOINING); p++)
		node->config.ip[p] = rig.first.node[p].ip;
	node->config.ip[n] = node_addr(n, 0).ip;
	node->config.first = flags & SUPERBLOCK_JOINING ? NULL : &rig.first;
	node->config.worker_count = rig.workers;
	for (uint8_t w = 0; w < rig.workers; w++) {
		struct superblock sb = { .cluster = CLUSTER,
					 .disk_id = 77u + n * 7u + w + node->disks * 100u,
					 .fingerprint = 5,
					 .device_bytes = rig.disk_bytes,
					 .shard_count = SHARDS,
					 .stream = w,
					 .stream_count = rig.workers,
					 .node = n,
					 .node_count = NODES_MAX,
					 .engine = rig.engine,
					 .flags = flags };

		node->net[w].link = (struct netdev_link) { .mac = { 2, 0, 0, 0, 0, n },
							   .mtu = 1500,
							   .up = true };
		node->disk[w] = sim_disk_create(rig.disk_bytes, 1u + n, NULL);
		assert_int_equal(superblock_format(node->disk[w], scratch, &sb), 0);
	}
}

void make_rig_of(uint8_t engine, uint8_t founders, uint8_t witnesses, uint8_t workers, bool joiner)
{
	memset(&rig, 0, sizeof(rig));
	rig.workers = workers;
	rig.disk_bytes = DISK_BYTES;
	rig.cluster = CLUSTER;
	rig.now_ns = MS;
	rig.first.revision = 1;
	rig.first.engine = rig.engine = engine;
	rig.first.copies_min = 1;
	for (uint8_t n = 0; n < founders; n++) {
		bool witness = (witnesses & 1u << n) != 0;

		rig.first.node[n].want = witness ? WANT_WITNESS : WANT_DATA;
		rig.first.node[n].ip = node_addr(n, 0).ip;
	}
	for (uint8_t n = 0; n < founders; n++)
		make_node(n, witnesses & 1u << n ? SUPERBLOCK_WITNESS : 0);
	if (joiner)
		make_node(founders, SUPERBLOCK_JOINING |
					    (witnesses & 1u << founders ? SUPERBLOCK_WITNESS : 0));
	rig.count = (uint8_t)(founders + joiner);
}

void withhold_quota(void)
{
	for (uint8_t n = 0; n < rig.count; n++)
		rig.node[n].config.membership.omits_capacity = true;
}

void start(uint8_t n, uint32_t above)
{
	struct node *node = &rig.node[n];
	uint64_t offset, bytes;

	view_board_init(&node->board);
	memset(&node->confirm, 0, sizeof(node->confirm));
	control_init(&node->control, CLUSTER, rig.now_ns);
	for (uint8_t w = 0; w < rig.workers; w++) {
		struct worker_config config = node->config;

		assert_int_equal(superblock_read(node->disk[w], scratch, &node->sb[w]), 0);
		node->sb[w].forgot |= node->forgot;
		assert_int_equal(
			superblock_advance(node->disk[w], scratch, &node->sb[w], above + 1), 0);
		config.worker_index = w;
		config.board = &node->board;
		config.control = w == 0 ? &node->control : NULL;
		config.membership.disk_id = worker_disk_id(&node->sb[0]);
		config.membership.forgot = node->sb[0].forgot;
		bytes = round_up(worker_size(&config, &node->sb[w]), BLOCK_BYTES);
		node->mem[w] = aligned_alloc(BLOCK_BYTES, bytes);
		assert_non_null(node->mem[w]);
		memset(node->mem[w], 0xa5, bytes);
		node->worker[w] = worker_init(node->mem[w], &config, &node->sb[w], &node->net[w],
					      node->disk[w], &node->stats[w]);
		assert_int_equal(worker_recover(node->worker[w], UINT32_MAX, &offset), 0);
	}
}

void stop(uint8_t n)
{
	struct node *node = &rig.node[n];
	struct netdev_buf buf;

	for (uint8_t w = 0; w < rig.workers; w++) {
		while (netdev_receive(&node->net[w], &buf, 1) == 1)
			netdev_free(&node->net[w], &buf, 1);
		sim_disk_crash(node->disk[w]);
		free(node->mem[w]);
		node->mem[w] = NULL;
		node->worker[w] = NULL;
		rig.session[n][w] = 0;
	}
	memset(rig.session[n], 0, sizeof(rig.session[n]));
}

void end_rig(void)
{
	for (uint8_t n = 0; n < rig.count; n++) {
		if (rig.node[n].worker[0])
			stop(n);
		for (uint8_t w = 0; w < rig.workers; w++)
			sim_disk_destroy(rig.node[n].disk[w]);
	}
}

void turn(uint64_t ns)
{
	for (uint64_t end = rig.now_ns + ns; rig.now_ns < end;) {
		rig.now_ns += TURN_NS;
		if (rig.on_turn)
			rig.on_turn();
		for (uint8_t n = 0; n < rig.count; n++)
			rig.node[n].paused_ns += rig.node[n].is_paused ? TURN_NS : 0;
		for (uint32_t i = 0; i < (uint32_t)rig.count * rig.workers; i++) {
			uint8_t n = (uint8_t)(i / rig.workers), w = (uint8_t)(i % rig.workers);
			struct node *node = &rig.node[n];
			uint32_t above = 0;

			if (!node->worker[w] || node->frozen[w] || node->is_paused)
				continue;
			sim_disk_advance(node->disk[w], rig.now_ns);
			worker_poll(node->worker[w], node_clock_ns(n));
			sequencer_check(node->worker[w]->sequencer);
			if (w == 0 && worker_wants_restart(node->worker[0], &above)) {
				node->restarts++;
				node->forgot = worker_has_forgotten(node->worker[0]);
				stop(n);
				start(n, above);
			}
		}
	}
}

const struct membership *service(uint8_t n)
{
	return worker_membership(rig.node[n].worker[0]);
}

uint8_t leader(void)
{
	for (uint8_t n = 0; n < rig.count; n++)
		if (rig.node[n].worker[0] && raft_ready(membership_raft(service(n))))
			return n;
	return RAFT_NODE_NONE;
}

bool settled(uint8_t members)
{
	for (uint8_t n = 0; n < rig.count; n++) {
		struct node *node = &rig.node[n];

		if (!(members & 1u << n))
			continue;
		for (uint8_t w = 0; w < rig.workers; w++) {
			const struct view *v = replica_view(worker_replica(node->worker[w], w));

			bool leased = rig.engine == ENGINE_RAFT ||
				      replica_lease_end_ns(worker_replica(node->worker[w], w)) >
					      node_clock_ns(n);

			for (uint16_t shard = w; shard < SHARDS; shard += rig.workers)
				leased &= !replica_status(worker_replica(node->worker[w], shard))
						   .unverified;
			if (v->members != members || v->shadows != 0 || !leased)
				return false;
		}
	}
	return true;
}

uint64_t await(uint8_t members)
{
	uint64_t start_ns = rig.now_ns;

	while (!settled(members)) {
		turn(TURN_NS);
		assert_true(rig.now_ns - start_ns < 3000 * MS);
	}
	return rig.now_ns - start_ns;
}

/* ---- a client -------------------------------------------------------------------------------- */

void from_client(uint8_t n, uint16_t shard, uint8_t *frame, uint32_t bytes)
{
	const struct frame_addr target = node_addr(n, shard);
	const struct netdev_buf buf = {
		.data = frame, .bytes = frame_udp_finish(frame, bytes, &client_addr, &target)
	};

	to_node(n, 0xff, &buf);
}

static void send_request(uint8_t n, uint16_t shard, const struct wire_message *m)
{
	uint8_t data[NETDEV_FRAME_MAX], *payload = data + FRAME_HEADERS_BYTES;
	uint32_t bytes = WIRE_HEADER_BYTES + wire_message_bytes(m);
	struct wire_header h = { .kind = WIRE_REQUEST,
				 .cluster = rig.cluster,
				 .session = m->type == WIRE_OPEN ? 0 : rig.session[n][shard],
				 .to_incarnation =
					 m->type == WIRE_OPEN ? 0 : rig.node[n].sb[0].incarnation,
				 .from = WIRE_NODE_CLIENT,
				 .to = n,
				 .shard = shard };

	wire_header_encode(payload, &h);
	wire_message_encode(payload + WIRE_HEADER_BYTES, m);
	wire_seal(payload, bytes);
	from_client(n, shard, data, bytes);
}

static struct wire_message request_of(enum wire_type type, const char *key, const char *value)
{
	return (struct wire_message) { .type = type,
				       .key = (const uint8_t *)key,
				       .key_bytes = (uint16_t)strlen(key),
				       .value = (const uint8_t *)value,
				       .value_bytes = (uint16_t)strlen(value) };
}

uint8_t open_as(uint8_t n, uint8_t release)
{
	const uint8_t value[WIRE_OPEN_BYTES] = { 1, [WIRE_OPEN_RELEASE] = release };

	rig.status = NO_ANSWER;
	rig.asked = 1000u + release;
	send_request(n, 0,
		     &(struct wire_message) { .type = WIRE_OPEN,
					      .id = rig.asked,
					      .value = value,
					      .value_bytes = sizeof(value) });
	turn(MS);
	return rig.status;
}

static void ask_with(uint8_t n, struct wire_message m)
{
	static uint64_t id = 100;
	uint16_t shard = slot_shard_of_key(m.key, m.key_bytes, SHARDS);
	uint8_t first[WIRE_OPEN_BYTES] = { [WIRE_OPEN_RELEASE] = RELEASE_FLOOR };
	struct wire_message open = {
		.type = WIRE_OPEN, .id = 5u + n, .value = first, .value_bytes = sizeof(first)
	};

	m.id = ++id;
	if (rig.session[n][shard] == 0) {
		store_u64(first, id);
		first[WIRE_OPEN_KNOWS] = rig.restores ? WIRE_KNOWS_CLOSED : 0;
		rig.number = 0;
		send_request(n, shard, &open);
		turn(MS);
		rig.session[n][shard] = rig.number;
	}
	rig.status = NO_ANSWER;
	rig.asked = m.id;
	send_request(n, shard, &m);
}

void ask(uint8_t n, enum wire_type type, const char *key, const char *value)
{
	ask_with(n, request_of(type, key, value));
}

uint8_t call_with(uint8_t n, struct wire_message m)
{
	ask_with(n, m);
	for (uint32_t i = 0; i < 50 && rig.status == NO_ANSWER; i++)
		turn(MS / 5);
	return rig.status;
}

uint8_t call(uint8_t n, enum wire_type type, const char *key, const char *value)
{
	return call_with(n, request_of(type, key, value));
}

static void expect_get(uint8_t n, const char *key, const char *value)
{
	assert_int_equal(call(n, WIRE_GET, key, ""), STATUS_OK);
	assert_string_equal(rig.value, value);
}

void fill(uint8_t n, const char *value)
{
	char key[16];

	for (uint32_t i = 0; i < 12; i++) {
		snprintf(key, sizeof(key), "key%u", i);
		assert_int_equal(call(n, WIRE_PUT, key, value), STATUS_OK);
	}
}

void expect_all(uint8_t n, const char *value)
{
	char key[16];

	for (uint32_t i = 0; i < 12; i++) {
		snprintf(key, sizeof(key), "key%u", i);
		expect_get(n, key, value);
	}
}

void start_all(uint8_t founders)
{
	for (uint8_t n = 0; n < founders; n++)
		start(n, 0);
}
