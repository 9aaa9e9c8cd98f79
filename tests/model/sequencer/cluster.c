/* SPDX-License-Identifier: Apache-2.0 */
/* The nodes, their settings and their network ports. */
#include <stdlib.h>

#include "dataplane/worker_priv.h"
#include "replication/replica_inspect.h"
#include "tests/model/sequencer/model.h"

#define PORT	  4420u
#define ALL_NODES ((1u << NODES) - 1)

struct netdev {
	uint8_t node;
	struct netdev_buf received; /* its data is NULL if there is none */
	struct netdev_counters counters;
};

static struct node {
	struct worker *workers[WORKERS];
	struct blockdev *disks[WORKERS];
	struct netdev ports[WORKERS];
	uint32_t starts, above, epoch;
	bool forgot;
	struct view_board board;
	struct space_share space[WORKERS];
	struct worker_stats stats[WORKERS];
	struct control_region control;
} * nodes;

static struct membership_state first;
static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];

/* ---- ports ----------------------------------------------------------------------------------- */

struct frame_addr cluster_address(uint8_t node, uint16_t shard)
{
	return (struct frame_addr) { { 2, 0, 0, 0, 0, node },
				     (uint16_t)(PORT + shard),
				     0x0a000001u + node };
}

uint8_t cluster_worker_of(const uint8_t *frame)
{
	bool is_ip = frame[12] == 0x08 && frame[13] == 0x00;

	return is_ip ? (uint8_t)(((uint32_t)(frame[36] << 8 | frame[37]) - PORT) % WORKERS) : 0;
}

struct netdev_link netdev_link(const struct netdev *dev)
{
	return (struct netdev_link) { .mac = { 2, 0, 0, 0, 0, dev->node },
				      .mtu = NETDEV_MTU_MAX,
				      .up = true };
}

uint32_t netdev_receive(struct netdev *dev, struct netdev_buf *bufs, uint32_t max)
{
	if (max == 0 || !dev->received.data)
		return 0;
	*bufs = dev->received;
	dev->received.data = NULL;
	return 1;
}

bool netdev_alloc(struct netdev *dev, struct netdev_buf *ret_buf)
{
	(void)dev;
	*ret_buf = (struct netdev_buf) { .data = events_allocate_frame() };
	return true;
}

void netdev_free(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	(void)dev;
	for (uint32_t i = 0; i < count; i++)
		events_free_frame(bufs[i].data);
}

uint32_t netdev_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	for (const struct netdev_buf *buf = bufs; buf < bufs + count; buf++) {
		bool is_broadcast = buf->data[0] == 0xff;

		for (uint8_t to = 0; to <= CLIENT; to++)
			if (is_broadcast ? to != dev->node && to != CLIENT : to == buf->data[5])
				events_frame(dev->node, to, buf->data, buf->bytes);
	}
	netdev_free(dev, bufs, count);
	return count;
}

bool netdev_maintain(struct netdev *dev, uint64_t at_ns)
{
	(void)dev;
	(void)at_ns;
	return true;
}

const struct netdev_counters *netdev_counters(const struct netdev *dev)
{
	return &dev->counters;
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static uint64_t clock_ns(void *context)
{
	(void)context;
	return now_ns;
}

static uint64_t wall_ms(void *context)
{
	return 1700000000000ull + clock_ns(context) / MS;
}

/* The durations in events.c depend on these timers. */
static struct worker_config config_of(uint8_t id, uint8_t worker)
{
	struct node *node = &nodes[id];
	uint32_t seed = 16 * node->starts + 4 * id;
	struct worker_config c = {
		.seed = (uint64_t)(seed + worker) << 32,
		.retransmit_ns = 1 * MS,
		.replay_ns = 1 * MS,
		.hello_ns = 2 * MS,
		.housekeeping_ns = 1 * MS,
		.store = { .keys_max = 64, .blob_bytes = 256 << 10, .seed = 3 },
		.wal = { .batch_bytes_max = WORKER_BATCH_BYTES_MIN, .batches_in_flight_max = 2 },
		.ops_max = 32,
		.held_max = 128,
		.sessions_max = 8,
		.session_window = 16,
		.join_delta = true,
		.clock_ns = clock_ns,
		.wall_ms = wall_ms,
		.service = true,
		.membership = { .seed = seed,
				.heartbeat_ns = 1 * MS,
				.election_ns = 3 * MS,
				.lease_ns = 5 * MS,
				.detect_ns = 5 * MS,
				.recover_ns = 6 * MS,
				.holddown_ns = 6 * MS,
				.life = membership_life(seed),
				.previous_life =
					node->starts > 1 ? membership_life(seed - 16) : 0 },
		.raft = { .heartbeat_ns = 1 * MS,
			  .election_ns = 3 * MS,
			  .disk_ns = 8 * MS,
			  .entries_max = 128,
			  .bytes_max = 64 * RAFT_ENTRY_BYTES_MAX },
		.first = &first,
		.board = &node->board,
		.control = worker == 0 ? &node->control : NULL,
		.space = node->space,
		.port_base = PORT,
		.worker_index = worker,
		.worker_count = WORKERS,
		.space_low_permille = 100,
	};

	for (uint8_t n = 0; n < NODES; n++)
		c.ip[n] = first.node[n].ip;
	return c;
}

/* A worker that restarts writes much of its memory, which the snapshot then need not restore. */
static void *memory_of(uint8_t id, uint8_t index, uint64_t bytes)
{
	static void *spare[NODES][WORKERS];

	if (nodes[id].starts == 1)
		return snapshot_allocate(bytes);
	if (!spare[id][index])
		spare[id][index] = aligned_alloc(BLOCK_BYTES, round_up(bytes, BLOCK_BYTES));
	must(spare[id][index] != NULL);
	return spare[id][index];
}

static struct worker *start_worker(uint8_t id, uint8_t index, struct superblock sb[WORKERS])
{
	struct worker_config c = config_of(id, index);
	struct node *node = &nodes[id];
	struct blockdev *disk = node->disks[index];
	struct worker *w;
	uint64_t offset;

	must(superblock_read(disk, scratch, &sb[index]) == 0);
	sb[index].forgot |= node->forgot;
	must(superblock_advance(disk, scratch, &sb[index], node->above + 1) == 0);
	c.membership.disk_id = worker_disk_id(&sb[0]);
	c.membership.forgot = sb[0].forgot;
	w = worker_init(memory_of(id, index, worker_size(&c, &sb[index])), &c, &sb[index],
			&node->ports[index], disk, &node->stats[index]);
	must(worker_recover(w, UINT32_MAX, &offset) == 0);
	return w;
}

void cluster_start(uint8_t id)
{
	struct node *node = &nodes[id];
	struct superblock sb[WORKERS];

	search_note("n%u starts", id);
	node->starts++;
	view_board_init(&node->board);
	memset(node->space, 0, sizeof(node->space));
	control_init(&node->control, CLUSTER_ID, now_ns);
	for (uint8_t w = 0; w < WORKERS; w++)
		node->workers[w] = start_worker(id, w, sb);
	node->forgot = false;
}

void cluster_stop(uint8_t id)
{
	struct node *node = &nodes[id];

	if (node->workers[0] && worker_wants_restart(node->workers[0], &node->above))
		node->forgot = worker_has_forgotten(node->workers[0]);
	for (uint8_t w = 0; w < WORKERS; w++) {
		node->workers[w] = NULL;
		disk_crash(node->disks[w]);
		history_observe(id, w);
	}
}

static void format(uint8_t id, uint8_t worker)
{
	struct superblock sb = { .cluster = CLUSTER_ID,
				 .disk_id = 77u + WORKERS * id + worker,
				 .fingerprint = 5,
				 .device_bytes = DISK_BYTES,
				 .segment_bytes = WORKER_SEGMENT_BYTES_MIN,
				 .shard_count = WORKERS,
				 .stream = worker,
				 .stream_count = WORKERS,
				 .node = id,
				 .node_count = NODES_MAX,
				 .engine = first.engine };

	nodes[id].ports[worker].node = id;
	nodes[id].disks[worker] = disk_create(id, worker);
	must(superblock_format(nodes[id].disks[worker], scratch, &sb) == 0);
}

void cluster_create(void)
{
	nodes = snapshot_allocate(NODES * sizeof(*nodes));
	first.revision = 1;
	first.engine = config->is_raft ? ENGINE_RAFT : ENGINE_HERMES;
	first.copies_min = membership_copies(NODES);
	for (uint8_t n = 0; n < NODES; n++) {
		first.node[n].want = WANT_DATA;
		first.node[n].ip = cluster_address(n, 0).ip;
	}
	for (uint8_t n = 0; n < NODES; n++) {
		for (uint8_t w = 0; w < WORKERS; w++)
			format(n, w);
		cluster_start(n);
	}
}

struct worker *cluster_worker(uint8_t node, uint8_t worker)
{
	return nodes[node].workers[worker];
}

struct blockdev *cluster_disk(uint8_t node, uint8_t worker)
{
	return nodes[node].disks[worker];
}

uint32_t cluster_poll(uint8_t id, uint8_t worker, uint8_t *frame, uint32_t bytes)
{
	struct node *node = &nodes[id];
	struct worker *w = node->workers[worker];
	const struct view *view = replica_view(worker_replica(w, worker));
	struct netdev *port = &node->ports[worker];
	uint32_t work;

	port->received = (struct netdev_buf) { .data = frame, .bytes = bytes };
	work = worker_poll(w, now_ns);
	sequencer_check(w->sequencer);
	events_free_frame(port->received.data); /* a worker that takes no frames loses it */
	port->received.data = NULL;
	history_observe(id, worker);
	if (worker == 0 && view->epoch > node->epoch) {
		node->epoch = view->epoch;
		search_note("n%u has view %u: members %x, shadows %x", id, view->epoch,
			    view->members, view->shadows);
	}
	return work;
}

bool cluster_is_complete(void)
{
	for (uint8_t i = 0; i < NODES * WORKERS; i++) {
		struct worker *w = nodes[i / WORKERS].workers[i % WORKERS];
		const struct replica *r = w ? worker_replica(w, i % WORKERS) : NULL;

		if (!r || replica_view(r)->members != ALL_NODES || replica_status(r).unverified ||
		    (!config->is_raft && replica_local_reads_end_ns(r) <= now_ns))
			return false;
	}
	return true;
}
