/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/footprint.h"

#include <unistd.h>

#include "dataplane/base/key_board.h"
#include "dataplane/port/netdev_dpdk.h"
#include "dataplane/port/netdev_plan.h"
#include "dataplane/worker.h"
#include "mgmt/common/config_reads.h"
#include "mgmt/common/streams.h"
#include "mgmt/common/worker_share.h"
#include "replication/core/time_units.h"

#define MIB	      (1ull << 20)
#define WITNESS_KEYS  1024u
#define WITNESS_BYTES MIB

#define MAPPING_BYTES	 (2 * MIB) /* the unit in which stores and tables are mapped */
#define PAGE_TABLE_SHARE 512u	   /* of the memory that a process maps */

/* Measured with perf/scenarios/memory.py. They include code, stacks and statistics. */
#define DATAPLANE_BYTES (26 * MIB)
#define WORKER_BYTES	(1 * MIB)
#define DAEMON_BYTES	(10 * MIB)
#define GATEWAY_BYTES	(30 * MIB) /* per thread */

void footprint_set_tables(struct worker_config *w)
{
	w->wal.batch_bytes_max = MIB;
	w->wal.batches_in_flight_max = 2;
	w->ops_max = 1024;
	w->held_max = 4096;
	w->sessions_max = FOOTPRINT_SESSIONS;
	w->clients_max = 16384;
	w->session_window = SESSION_WINDOW;
	w->raft.entries_max = WORKER_RAFT_ENTRIES;
	w->raft.bytes_max = 4 * MIB;
}

struct store_config footprint_store(const struct config *c, const struct superblock *sb,
				    uint32_t worker)
{
	uint32_t shards = worker_share_shards(sb->shard_count, (uint32_t)c->cpu_workers, worker);
	struct store_config store = worker_share_store(c, sb->shard_count, worker);

	if (sb->flags & SUPERBLOCK_WITNESS)
		return (struct store_config) { .keys_max = WITNESS_KEYS,
					       .blob_bytes = WITNESS_BYTES };
	if (sb->engine == ENGINE_RAFT)
		quota_add_overdraft(&store, shards, WORKER_RAFT_ENTRIES);
	return store;
}

/* worker_size needs valid timers, and checks only whether the boards exist. */
static void add_worker(struct footprint *f, const struct config *c, const struct superblock *sb,
		       uint16_t index)
{
	static struct confirm_board confirm;
	static struct view_board board;
	const struct key_board keys = { .cipher = crypto_fastest() };
	struct worker_config w = {
		.store = footprint_store(c, sb, index),
		.spill = footprint_spill(c, c->storage_wal_bytes),
		.worker_index = index,
		.worker_count = (uint16_t)c->cpu_workers,
		.service = true,
		.board = &board,
		.confirm = config_confirms_reads(c) ? &confirm : NULL,
		.keys = c->cluster_keys[0] ? &keys : NULL,
		.retransmit_ns = NSEC_PER_MSEC,
		.replay_ns = NSEC_PER_MSEC,
		.hello_ns = NSEC_PER_MSEC,
	};

	footprint_set_tables(&w);
	f->stores += round_up(store_size(&w.store), MAPPING_BYTES);
	f->tables += round_up(worker_size(&w, sb) - store_size(&w.store), MAPPING_BYTES);
}

/* Assumes one queue per worker and normal pages. Huge pages hold the buffers more densely. */
static uint64_t frame_bytes(const struct config *c)
{
	const char *devices[CONFIG_DEVICES_MAX];
	uint32_t count = config_devices(c, devices), buffers = 0;
	uint16_t workers = (uint16_t)c->cpu_workers;
	uint64_t page_bytes = (uint64_t)getpagesize();

	for (uint32_t i = 0; i < count; i++) {
		if (config_is_nic(devices[i])) {
			buffers += netdev_plan_buffers(NETDEV_PCI_NIC, workers, workers, 0);
		} else if (strncmp(devices[i], "af_xdp:", strlen("af_xdp:")) == 0) {
			buffers += netdev_plan_buffers(NETDEV_AF_XDP_IF, workers, workers, 0);
			page_bytes = NETDEV_XDP_BUFFER_BYTES;
		}
	}
	if (config_is_udp(c))
		buffers += netdev_plan_buffers(NETDEV_UDP, workers, workers, 0);
	if (!config_is_udp(c) || count > 1)
		buffers = max_u32(buffers, NETDEV_BUFFERS_DEFAULT);
	return netdev_plan_pool_bytes(buffers, c->net_mtu > NETDEV_MTU_MAX, page_bytes);
}

struct footprint footprint_with(const struct config *c, uint64_t shards, bool is_raft)
{
	const struct superblock sb = { .shard_count = (uint16_t)max_u64(shards, c->cpu_workers),
				       .engine = is_raft ? ENGINE_RAFT : ENGINE_HERMES,
				       .flags = c->node_witness ? SUPERBLOCK_WITNESS : 0,
				       .device_bytes = c->storage_wal_bytes,
				       .node_count = 1,
				       .incarnation = 1 };
	struct footprint f = { .daemons = DAEMON_BYTES };

	f.daemons += config_has_redis(c) ? c->redis_threads * GATEWAY_BYTES : 0;
	f.programs = frame_bytes(c) + DATAPLANE_BYTES + c->cpu_workers * WORKER_BYTES + f.daemons;
	for (uint16_t i = 0; i < c->cpu_workers; i++)
		add_worker(&f, c, &sb, i);
	/* Page tables count towards a memory limit, and the gateway maps the stores too. */
	f.stores += f.stores / PAGE_TABLE_SHARE * (config_has_redis(c) ? 2 : 1);
	f.tables += f.tables / PAGE_TABLE_SHARE;
	f.total = f.stores + f.tables + f.programs;
	return f;
}

struct footprint footprint_of(const struct config *c)
{
	return footprint_with(c, c->cluster_shards != 0 ? c->cluster_shards : CONFIG_SHARDS_DEFAULT,
			      c->cluster_engine == CONFIG_ENGINE_RAFT);
}

struct footprint footprint_of_local(const struct config *c)
{
	char path[CONFIG_PATH_BYTES + 32];
	struct superblock sb;

	config_stream_path(c, 0, path);
	return streams_superblock(path, &sb)
		       ? footprint_with(c, sb.shard_count, sb.engine == ENGINE_RAFT)
		       : footprint_of(c);
}
