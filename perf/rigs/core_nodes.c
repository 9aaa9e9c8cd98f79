/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/rigs/core_nodes.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "mgmt/dataplane/node_priv.h"
#include "perf/load/target.h"
#include "perf/rigs/memory_disk.h"
#include "perf/rigs/memory_port.h"
#include "replication/core/time_units.h"
#include "replication/replica_inspect.h"
#include "storage/blockdev_file.h"

#define BYTES_PER_KEY	160u /* a 12-byte key and 64-byte value, with headroom */
#define FILE_BYTES	(64ull << 20)
#define MEMORY_BYTES	(16ull << 30) /* costs nothing, since writes are discarded */
#define HUGE_PAGE_BYTES (2ull << 20)  /* what node_memory rounds up to */
#define TIMEOUT_NS	(20 * NSEC_PER_SEC)
#define REST_NS		NSEC_PER_MSEC
#define STEADY_NS	(400 * NSEC_PER_MSEC)
#define STEP_MAX_NS	(100 * NSEC_PER_USEC)

_Static_assert(WORKERS_MAX <= MEMORY_DISKS_MAX, "each worker has a disk");

struct core_node {
	struct config config;
	struct node node; /* as in cairn-dataplane, without threads, directories or devices */
};

struct core_nodes {
	struct core_nodes_options options;
	uint8_t count, reader;
	uint16_t worker_count;		/* of each node */
	struct pollfd disk[CORE_NODES]; /* completion events of file-backed logs */
	struct core_node *of[CORE_NODES];
};

static struct node_worker *worker_of(const struct core_nodes *c, uint8_t n)
{
	return &c->of[n]->node.worker[0];
}

/*
 * The nodes' virtual clock. It barely advances while this thread is preempted or runs the clients,
 * which a node would otherwise take for a stalled disk or silent peers.
 */
static struct {
	uint64_t real_ns;
	_Atomic uint64_t shown_ns;
} now;

static uint64_t advance_clock(uint64_t max_ns)
{
	uint64_t real_ns = idle_clock_ns();
	uint64_t shown_ns = now.shown_ns + min_u64(real_ns - now.real_ns, max_ns);

	atomic_store_explicit(&now.shown_ns, shown_ns, memory_order_relaxed);
	now.real_ns = real_ns;
	return shown_ns;
}

static uint64_t clock_ns(void *context)
{
	(void)context;
	return advance_clock(STEP_MAX_NS);
}

/* With several threads, only that of worker 0 advances the clock. */
static uint64_t shared_clock_ns(void *context)
{
	(void)context;
	return now.shown_ns;
}

/* ---- start ----------------------------------------------------------------------------------- */

static void configure(struct config *c, const struct core_nodes_options *o, uint8_t n)
{
	config_defaults(c);
	c->node_id = n;
	c->cluster_id = CORE_CLUSTER;
	c->cluster_reads = o->confirms_reads ? CONFIG_READS_CONFIRMED : CONFIG_READS_LEASE;
	c->net_port = CORE_PORT;
	c->net_address = (struct config_net_address) { target_node_addr(n, 0).ip, 24 };
	c->memory_keys_max = o->keys * 5 / 4 + 1024;
	c->memory_value_bytes = round_up(o->keys * BYTES_PER_KEY + (64u << 20), 4096);
	c->storage_scrub_hours = 0; /* a discarded log cannot be read back */
	if (o->workers) {
		c->cpu_workers = o->workers;
		/* A briefly preempted worker must not cost the node its lease. */
		c->timers_lease_us = 2000000;
		c->timers_detect_us = USEC_PER_SEC;
	}
	for (uint8_t p = 0; p < CORE_NODES && !o->workers; p++)
		if (p != n)
			c->peer[c->peer_count++] =
				(struct config_peer) { .id = p, .ip = target_node_addr(p, 0).ip };
	config_finish(c);
}

/* Unlinks the log as soon as it is open, so that no file is ever left behind. */
static int make_file(const struct core_nodes *c, uint8_t n, struct superblock *sb,
		     struct problem *p)
{
	struct node_worker *w = worker_of(c, n);
	char path[CONFIG_PATH_BYTES + 32];
	int rc;

	snprintf(path, sizeof(path), "%.*s/cairn-core-%d-%u", (int)CONFIG_PATH_BYTES,
		 c->options.dir, (int)getpid(), n);
	rc = node_log_make(path, FILE_BYTES, sb, &w->disk);
	unlink(path);
	return rc == 0 ? 0 : problem_set(p, PROBLEM_DATA_UNUSABLE, "%s: %s", path, strerror(-rc));
}

static int make_log(const struct core_nodes *c, uint8_t n, struct node_worker *w, struct problem *p)
{
	_Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
	struct superblock sb = { .format = SUPERBLOCK_FORMAT,
				 .cluster = CORE_CLUSTER,
				 .disk_id = 77u + n,
				 .shard_count = c->worker_count,
				 .stream = w->index,
				 .stream_count = c->worker_count,
				 .node = n,
				 .node_count = NODES_MAX,
				 .engine = (uint8_t)c->options.engine };
	int rc;

	sb.fingerprint = superblock_shape(&sb);
	if (c->options.dir) {
		rc = make_file(c, n, &sb, p);
		if (rc < 0)
			return rc;
	} else {
		/* Under a profiler, the recovery of many large logs would take minutes. */
		sb.device_bytes = c->options.workers ? FILE_BYTES : MEMORY_BYTES;
		sb.segment_bytes = superblock_segment_bytes(sb.device_bytes);
		w->disk = memory_disk_create(sb.device_bytes);
		must(w->disk);
	}
	rc = superblock_advance(w->disk, scratch, &sb, 0);
	w->sb = sb;
	return rc == 0 ? 0 : problem_set(p, PROBLEM_DISK_ERROR, "%s", strerror(-rc));
}

/* Allocates the node's telemetry regions and its workers' shared board. */
static bool make_regions(struct node *node)
{
	size_t verify_bytes = round_up(verify_region_bytes(node->worker_count), THREAD_LINE_BYTES);
	size_t activity_bytes =
		sizeof(*node->activity) + node->worker_count * sizeof(*node->activity->slot);

	node->region = aligned_alloc(THREAD_LINE_BYTES, sizeof(*node->region));
	node->control = aligned_alloc(THREAD_LINE_BYTES, sizeof(*node->control));
	node->latency = aligned_alloc(THREAD_LINE_BYTES, sizeof(*node->latency));
	node->board = aligned_alloc(THREAD_LINE_BYTES, sizeof(*node->board));
	node->verify = aligned_alloc(THREAD_LINE_BYTES, verify_bytes);
	node->activity = aligned_alloc(THREAD_LINE_BYTES, activity_bytes);
	if (!node->region || !node->control || !node->latency || !node->board || !node->verify ||
	    !node->activity)
		return false;
	memset(node->activity, 0, activity_bytes);
	memset(node->verify, 0, verify_bytes);
	memset(node->region, 0, sizeof(*node->region));
	memset(node->control, 0, sizeof(*node->control));
	memset(node->latency, 0, sizeof(*node->latency));
	memset(node->board, 0, sizeof(*node->board));
	control_init(node->control, CORE_CLUSTER, idle_shown_ns());
	view_board_init(node->board);
	return true;
}

static int make_worker(const struct core_nodes *c, struct node_worker *w, struct problem *p)
{
	struct idle idle = { .policy = IDLE_SPIN };
	struct worker_config config;
	uint64_t offset = 0;
	int rc;

	node_worker_config(w, &config);
	config.clock_ns = c->options.workers ? shared_clock_ns : clock_ns;
	w->mem_bytes = worker_size(&config, &w->sb);
	w->mem = node_memory(w, &config, &idle, p);
	if (!w->mem)
		return -EINVAL;
	w->worker = worker_init(w->mem, &config, &w->sb, w->net, w->disk,
				&w->node->region->worker[w->index]);
	do
		rc = worker_recover(w->worker, UINT32_MAX, &offset);
	while (rc == 1);
	return rc == 0 ? 0
		       : problem_set(p, PROBLEM_DISK_ERROR, "cannot open the new log: %s",
				     strerror(-rc));
}

static int make_node(struct core_nodes *c, uint8_t n, struct problem *p)
{
	struct core_node *own = aligned_alloc(THREAD_LINE_BYTES, sizeof(*own));
	int rc = 0;

	if (!own)
		return problem_set(p, PROBLEM_NO_MEMORY, "no memory for a node");
	memset(own, 0, sizeof(*own));
	c->of[n] = own;
	configure(&own->config, &c->options, n);
	own->node.config = &own->config;
	own->node.worker_count = own->node.log_count = c->worker_count;
	own->node.idle = IDLE_SPIN;
	own->node.key_board = c->options.key_board;
	own->node.life = membership_life(n + 1u);
	config_founding(&own->config, c->options.engine, &own->node.first);
	if (!make_regions(&own->node))
		return problem_set(p, PROBLEM_NO_MEMORY, "no memory for a node");
	for (uint16_t i = 0; i < c->worker_count; i++) {
		struct node_worker *w = &own->node.worker[i];

		w->node = &own->node;
		w->index = i;
		w->net = memory_port_open(i, target_node_addr(n, 0).mac);
		rc = w->net ? make_log(c, n, w, p)
			    : problem_set(p, PROBLEM_NO_MEMORY, "no memory for a port");
		if (rc < 0)
			return rc;
	}
	node_memory_divide(&own->node);
	for (uint16_t i = 0; rc == 0 && i < c->worker_count; i++)
		rc = make_worker(c, &own->node.worker[i], p);
	return rc;
}

/* Returns whether all nodes have the full view, plus a lease (Hermes) or a leader (Raft). */
static bool all_serve(const struct core_nodes *c, uint64_t now_ns, uint8_t *ret_reader)
{
	bool raft = c->options.engine == ENGINE_RAFT;
	uint8_t reader = raft ? CORE_NODES : 0;

	for (uint8_t n = 0; n < c->count; n++) {
		const struct replica *r = worker_replica(worker_of(c, n)->worker, 0);

		if (replica_view(r)->members != (1u << c->count) - 1 ||
		    replica_view(r)->shadows != 0)
			return false;
		if (!raft && replica_lease_end_ns(r) <= now_ns)
			return false;
		if (raft && raft_role(replica_raft(r)) == RAFT_LEADER)
			reader = n;
	}
	*ret_reader = reader;
	return reader < CORE_NODES;
}

/* Waits until the cluster is stable, since the first leader may soon transfer leadership. */
static int await_service(struct core_nodes *c, struct problem *p)
{
	uint64_t start_ns = clock_ns(NULL), now_ns = start_ns, since_ns = start_ns;

	while (now_ns < since_ns + STEADY_NS) {
		uint8_t reader = c->reader;

		if (now_ns > start_ns + TIMEOUT_NS)
			return problem_set(p, PROBLEM_CONFIG_CONFLICT,
					   "the nodes did not form a cluster");
		for (uint8_t n = 0; n < c->count; n++)
			for (uint16_t i = 0; i < c->worker_count; i++)
				worker_poll(c->of[n]->node.worker[i].worker, now_ns);
		now_ns = advance_clock(c->options.workers ? REST_NS : STEP_MAX_NS);
		if (!all_serve(c, now_ns, &c->reader) || c->reader != reader)
			since_ns = now_ns;
	}
	return 0;
}

int core_nodes_start(const struct core_nodes_options *options, struct core_nodes **ret_nodes,
		     struct problem *p)
{
	struct core_nodes *c = calloc(1, sizeof(*c));
	int rc = 0;

	if (!c)
		return problem_set(p, PROBLEM_NO_MEMORY, "no memory for three nodes");
	c->options = *options;
	c->count = options->workers ? 1 : CORE_NODES;
	c->worker_count = options->workers ? options->workers : 1;
	for (uint8_t n = 0; rc == 0 && n < c->count; n++) {
		rc = make_node(c, n, p);
		c->disk[n] = (struct pollfd) { -1, POLLIN, 0 };
		if (rc == 0 && options->dir)
			c->disk[n].fd = blockdev_file_event(worker_of(c, n)->disk);
	}
	if (rc == 0)
		rc = await_service(c, p);
	if (rc < 0)
		core_nodes_stop(c);
	else
		*ret_nodes = c;
	return rc;
}

void core_nodes_stop(struct core_nodes *c)
{
	for (uint8_t n = 0; c && n < CORE_NODES && c->of[n]; n++) {
		struct node *node = &c->of[n]->node;

		for (struct node_worker *w = node->worker; w < node->worker + c->worker_count;
		     w++) {
			if (w->disk && c->options.dir)
				blockdev_file_close(w->disk);
			else if (w->disk)
				memory_disk_destroy(w->disk);
			if (w->mem)
				munmap(w->mem, round_up(w->mem_bytes, HUGE_PAGE_BYTES));
		}
		free(node->region);
		free(node->control);
		free(node->latency);
		free(node->board);
		free(node->verify);
		free(node->activity);
		free(c->of[n]);
	}
	memory_ports_close();
	free(c);
}

/* ---- polling --------------------------------------------------------------------------------- */

uint8_t core_nodes_reader(const struct core_nodes *c)
{
	return c->reader;
}

struct netdev *core_nodes_port(const struct core_nodes *c, uint8_t node)
{
	return worker_of(c, node)->net;
}

void core_nodes_serve(struct core_nodes *c, uint8_t node)
{
	struct node_worker *w = worker_of(c, node);

	do
		worker_poll(w->worker, clock_ns(NULL));
	while (memory_port_waiting(w->net) > 0);
}

bool core_nodes_drain(struct core_nodes *c, uint16_t worker)
{
	bool did = false;

	if (worker == 0)
		advance_clock(REST_NS);
	while (worker_poll(c->of[0]->node.worker[worker].worker, now.shown_ns) > 0)
		did = true;
	return did;
}

/* Sleeps until a disk write completes or a node's timer is due. */
static void rest(struct core_nodes *c, uint64_t now_ns)
{
	uint64_t deadline_ns = now_ns + REST_NS, ended;
	struct timespec time;
	int woken;

	for (uint8_t n = 0; n < CORE_NODES; n++)
		deadline_ns = min_u64(deadline_ns, worker_deadline_ns(worker_of(c, n)->worker));
	if (deadline_ns <= now_ns)
		return;
	time = (struct timespec) { .tv_nsec = (long)(deadline_ns - now_ns) };
	woken = ppoll(c->disk, CORE_NODES, &time, NULL);
	for (uint32_t n = 0; n < CORE_NODES && woken > 0; n++)
		if (c->disk[n].revents & POLLIN)
			(void)!read(c->disk[n].fd, &ended, sizeof(ended));
	advance_clock(REST_NS);
}

/* Polls every node once. Returns whether any did work or has a write in flight. */
static bool poll_all(struct core_nodes *c)
{
	uint64_t now_ns = 0;
	bool busy = false, did = false;

	for (uint8_t n = 0; n < CORE_NODES; n++) {
		struct worker *w = worker_of(c, n)->worker;

		now_ns = clock_ns(NULL);
		did |= worker_poll(w, now_ns) > 0;
		busy |= wal_busy(worker_wal(w));
	}
	if (!did && (!busy || c->options.dir))
		rest(c, now_ns);
	return did || busy;
}

bool core_nodes_answer(struct core_nodes *c, const struct netdev *clients)
{
	uint64_t end_ns = clock_ns(NULL) + TIMEOUT_NS;

	while (poll_all(c) || memory_port_waiting(clients) == 0)
		if (now.shown_ns > end_ns)
			return false;
	return true;
}
