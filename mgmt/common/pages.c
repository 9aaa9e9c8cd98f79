/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/pages.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "dataplane/port/hugepage.h"
#include "dataplane/port/netdev.h"
#include "mgmt/common/machine.h"
#include "mgmt/common/topology.h"
#include "mgmt/common/worker_share.h"
#include "mgmt/os/file.h"

#define TABLES_SHARE 32u /* the store's page and body tables add up to 1/32 of value_bytes */

/* MiB of a worker besides keys and values; of frame buffers, and for each worker's. */
#define WORKER_MIB	   32u
#define BUFFERS_MIB	   64u
#define BUFFERS_WORKER_MIB 16u
#define CHANNELS_MIB	   8u /* per worker, with a key file */
#define JUMBO_FACTOR	   4u

#define NIC_MIB	       80u /* a driver's rings and tables, and netdev_dpdk_keep_margin */
#define OTHER_NODE_MIB 16u
#define MEMORY_PERCENT 80u /* of the free memory, at most */
#define WHOLE_MACHINE  (-1)
#define FILE_COUNT     "# Pages for Cairn: " /* in PAGES_FILE */
#define RECORD_FILE    "dataplane.pages"     /* in the runtime directory */
#define RECORD_BYTES   ((1 + TOPOLOGY_NODES_MAX) * 22)

struct need {
	uint64_t total;
	uint64_t on[TOPOLOGY_NODES_MAX]; /* the part of it that belongs on one NUMA node */
};

struct page_pool {
	const char *root;
	uint64_t page_bytes;
};

static uint64_t store_bytes(const struct config *c, uint32_t worker)
{
	uint64_t shards = c->cluster_shards != 0 ? c->cluster_shards : CONFIG_SHARDS_DEFAULT;
	struct store_config s =
		worker_share_store(c, (uint32_t)max_u64(shards, c->cpu_workers), worker);
	uint32_t owned = worker_share_shards((uint32_t)shards, (uint32_t)c->cpu_workers, worker);
	uint64_t bytes;

	if (c->cluster_engine == CONFIG_ENGINE_RAFT)
		quota_add_overdraft(&s, owned, WORKER_RAFT_ENTRIES);
	bytes = s.blob_bytes + s.overdraft_bytes;
	bytes += bytes / TABLES_SHARE + ((uint64_t)s.keys_max + s.overdraft_keys) * PAGES_KEY_BYTES;
	return c->node_witness ? 0 : bytes >> 20 << 20;
}

static void path_of(const struct page_pool *pool, int node, const char *count, char path[PATH_MAX])
{
	char place[48] = "kernel/mm";

	if (node != WHOLE_MACHINE)
		snprintf(place, sizeof(place), "devices/system/node/node%d", node);
	snprintf(path, PATH_MAX, "%s/sys/%s/hugepages/hugepages-%" PRIu64 "kB/%s_hugepages",
		 pool->root, place, pool->page_bytes >> 10, count);
}

static bool has_memory(const struct page_pool *pool, int node)
{
	char path[PATH_MAX];

	path_of(pool, node, "nr", path);
	return access(path, F_OK) == 0;
}

static void add(struct need *need, const struct page_pool *pool, int node, uint64_t bytes)
{
	uint64_t pages = round_up(bytes, pool->page_bytes) / pool->page_bytes;

	need->total += pages;
	if (node >= 0)
		need->on[node] += pages;
}

static int node_of_worker(const struct config *c, const struct page_pool *pool, uint32_t worker)
{
	return worker < c->cpu_cores.count
		       ? topology_node_of_cpu(pool->root, c->cpu_cores.core[worker])
		       : WHOLE_MACHINE;
}

/* Each NUMA node with a worker has a complete pool of frame buffers. */
static struct need need_of_dpdk(const struct config *c, const struct page_pool *pool)
{
	const char *devices[CONFIG_DEVICES_MAX];
	uint32_t count = config_devices(c, devices);
	uint64_t buffers = (BUFFERS_MIB + BUFFERS_WORKER_MIB * c->cpu_workers * count) *
			   (c->net_mtu > NETDEV_MTU_MAX ? JUMBO_FACTOR : 1);
	uint64_t mib[1 + TOPOLOGY_NODES_MAX] = { 0 };
	bool placed = c->cpu_cores.count > 0;
	struct need need = { 0 };

	for (uint32_t i = 0; i < c->cpu_workers; i++)
		mib[1 + node_of_worker(c, pool, i)] = buffers;
	for (uint32_t i = 0; i < count; i++) {
		int node = topology_node_of_device(pool->root, devices[i]);

		placed |= config_is_nic(devices[i]);
		if (config_is_nic(devices[i]))
			mib[1 + (node >= 0 ? node : node_of_worker(c, pool, 0))] += NIC_MIB;
	}
	for (int node = WHOLE_MACHINE; node < TOPOLOGY_NODES_MAX; node++)
		add(&need, pool, node, mib[1 + node] << 20);
	/* DPDK also allocates on node 0, and on the node where its main thread happens to run. */
	for (int node = 0; node < TOPOLOGY_NODES_MAX && placed; node++)
		if (need.on[node] == 0 && has_memory(pool, node))
			add(&need, pool, node, OTHER_NODE_MIB << 20);
	return need;
}

/* Each worker has its own mapping. Pages are divided as in node_memory_divide. */
static struct need need_of_node(const struct config *c, const struct page_pool *pool)
{
	uint64_t rest = (uint64_t)(WORKER_MIB + (c->cluster_keys[0] ? CHANNELS_MIB : 0)) << 20;
	uint64_t least = store_bytes(c, (uint32_t)c->cpu_workers - 1);
	struct need need = need_of_dpdk(c, pool);
	uint64_t dpdk = need.total;

	for (uint32_t i = 0; i < c->cpu_workers; i++) {
		add(&need, pool, node_of_worker(c, pool, i), least + rest);
		add(&need, pool, node_of_worker(c, pool, i), store_bytes(c, i) - least);
	}
	/* Frame buffers use huge pages only if twice their size is free (netdev_plan.h). */
	need.total = max_u64(need.total, 2 * dpdk);
	return need;
}

uint64_t pages_needed(const struct config *c, uint64_t page_bytes)
{
	if (c->memory_hugepages == CONFIG_HUGEPAGES_NEVER)
		return 0;
	return need_of_node(c, &(struct page_pool) { "", page_bytes }).total;
}

static uint64_t read_count(const struct page_pool *pool, int node, const char *count)
{
	char path[PATH_MAX], line[32];

	path_of(pool, node, count, path);
	file_read_line(path, line, sizeof(line));
	return strtoull(line, NULL, 10);
}

static uint64_t free_on(const struct page_pool *pool, int node)
{
	uint64_t pages = read_count(pool, node, "free");

	return pages - min_u64(pages, read_count(pool, node, "resv"));
}

/* The kernel silently provides fewer pages if it cannot find them. */
static void set_free(const struct page_pool *pool, int node, uint64_t pages)
{
	uint64_t total = read_count(pool, node, "nr");
	char path[PATH_MAX];

	path_of(pool, node, "nr", path);
	int fd = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);

	if (fd < 0)
		return;
	dprintf(fd, "%" PRIu64 "\n", total - min_u64(total, free_on(pool, node)) + pages);
	close(fd);
}

/* Leaves `total` pages free. What a NUMA node cannot provide comes from the other ones. */
static void arrange(const struct page_pool *pool, const struct need *need, uint64_t total)
{
	for (int node = 0; node < TOPOLOGY_NODES_MAX; node++)
		if (need->on[node] > 0 && free_on(pool, node) < need->on[node])
			set_free(pool, node, need->on[node]);
	for (int node = 0; node < TOPOLOGY_NODES_MAX; node++) {
		uint64_t all = free_on(pool, WHOLE_MACHINE), here = free_on(pool, node);

		if (all <= total)
			break;
		if (here > need->on[node])
			set_free(pool, node, here - min_u64(here - need->on[node], all - total));
	}
	if (free_on(pool, WHOLE_MACHINE) != total)
		set_free(pool, WHOLE_MACHINE, total);
}

/* Returns the free pages, less those that earlier starts have added according to the record. */
static struct need read_baseline(const struct page_pool *pool, const char *record)
{
	char text[RECORD_BYTES], *at = text;
	struct need base;

	file_read_text(record, text, sizeof(text));
	for (int node = WHOLE_MACHINE; node < TOPOLOGY_NODES_MAX; node++) {
		uint64_t pages = free_on(pool, node);

		*(node < 0 ? &base.total : &base.on[node]) =
			pages - min_u64(pages, strtoull(at, &at, 10));
	}
	return base;
}

static void record_added(const struct page_pool *pool, const char *record, const struct need *base)
{
	char text[RECORD_BYTES];
	size_t used = 0;

	for (int node = WHOLE_MACHINE; node < TOPOLOGY_NODES_MAX; node++) {
		uint64_t pages = free_on(pool, node);

		pages -= min_u64(pages, node < 0 ? base->total : base->on[node]);
		used += (size_t)snprintf(text + used, sizeof(text) - used, "%" PRIu64 " ", pages);
	}
	(void)file_replace(record, text, (struct file_options) { .transient = true });
}

static const char *file_path(const char *root, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s" PAGES_FILE, root);
	return path;
}

/* Returns how many pages PAGES_FILE reserves for the node. Without a count, all are the node's. */
static uint64_t installed_pages(const char *root)
{
	char path[PATH_MAX], text[512];

	if (file_read_text(file_path(root, path), text, sizeof(text)) < 0)
		return 0;
	const char *count = strstr(text, FILE_COUNT);

	return count ? strtoull(count + strlen(FILE_COUNT), NULL, 10) : UINT64_MAX;
}

/*
 * Provides the needed pages and, if `spares`, leaves those of other programs free as well. Pages
 * stay on the NUMA node where an administrator has put them, unless there is a PAGES_FILE.
 */
static bool provide(const struct page_pool *pool, struct need need, const struct need *base,
		    bool spares)
{
	uint64_t now = free_on(pool, WHOLE_MACHINE), own = installed_pages(pool->root), placed = 0;
	uint64_t memory = machine_memory_available(pool->root) / pool->page_bytes + now;

	need.total += spares ? base->total - min_u64(own, base->total) : 0;
	for (int node = 0; node < TOPOLOGY_NODES_MAX; node++) {
		uint64_t kept = own != 0 ? 0 : base->on[node];

		need.on[node] = spares ? need.on[node] + kept : max_u64(need.on[node], kept);
		placed += need.on[node];
	}
	uint64_t total = max_u64(max_u64(need.total, base->total), placed);

	if (total <= max_u64(now, memory * MEMORY_PERCENT / 100))
		arrange(pool, &need, total);
	return free_on(pool, WHOLE_MACHINE) >= need.total;
}

static const char *record_path(const struct config *c, char path[CONFIG_PATH_BYTES + 32])
{
	path[0] = '\0';
	if (c->node_runtime[0] != 0)
		config_runtime_path(c, RECORD_FILE, path);
	return path;
}

enum pages_result pages_reserve(const struct config *c, const char *root)
{
	const struct page_pool pool = { root, hugepage_default_bytes(root) };
	const struct need none = { 0 };
	struct need need =
		c->memory_hugepages == CONFIG_HUGEPAGES_NEVER ? none : need_of_node(c, &pool);
	char record[CONFIG_PATH_BYTES + 32];
	struct need base = read_baseline(&pool, record_path(c, record));
	enum pages_result result = provide(&pool, need, &base, true)	? PAGES_RESERVED
				   : provide(&pool, need, &base, false) ? PAGES_BORROWED
									: PAGES_LACKING;

	/* A shared store cannot mix page sizes, so a part of its pages would be wasted. */
	if (result == PAGES_LACKING)
		provide(&pool, config_is_udp(c) ? none : need_of_dpdk(c, &pool), &base, true);
	if (record[0] != 0)
		record_added(&pool, record, &base);
	return result;
}

void pages_uninstall(const char *root)
{
	const struct page_pool pool = { root, hugepage_default_bytes(root) };
	uint64_t own = installed_pages(root), now = free_on(&pool, WHOLE_MACHINE);
	char path[PATH_MAX];

	if (unlink(file_path(root, path)) < 0)
		return;
	(void)file_sync_parent(path);
	if (own != UINT64_MAX)
		set_free(&pool, WHOLE_MACHINE, now - min_u64(own, now));
}

int pages_install(const struct config *c, const char *root)
{
	const struct page_pool pool = { root, hugepage_default_bytes(root) };
	uint64_t pages = need_of_node(c, &pool).total;
	char path[PATH_MAX], text[160];

	/* A file without a count does not show which pages belong to other programs. */
	if (c->memory_hugepages == CONFIG_HUGEPAGES_NEVER || installed_pages(root) == UINT64_MAX)
		return 0;
	pages_uninstall(root);
	uint64_t total = read_count(&pool, WHOLE_MACHINE, "nr") + pages;

	if (pages_reserve(c, root) == PAGES_RESERVED)
		total = read_count(&pool, WHOLE_MACHINE, "nr");
	unlink(record_path(c, path)); /* from now on, the file accounts for these pages */
	snprintf(text, sizeof(text), FILE_COUNT "%" PRIu64 "\nvm.nr_hugepages=%" PRIu64 "\n", pages,
		 total);
	return file_replace(file_path(root, path), text, (struct file_options) { .mode = 0644 });
}
