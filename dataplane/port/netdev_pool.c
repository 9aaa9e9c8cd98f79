/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/netdev_pool.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <rte_bus.h>
#include <rte_eal.h>
#include <rte_ethdev.h>
#include <rte_malloc.h>
#include <rte_mbuf.h>
#include <rte_mbuf_pool_ops.h>
#include <rte_version.h>

#include "dataplane/port/netdev_plan.h"
#include "dataplane/port/netdev_priv.h"

#define MARGIN_MIB     3u /* per NIC, and one more for each of its queues */
#define MAPPINGS_LIMIT "/sys/module/vfio_iommu_type1/parameters/dma_entry_limit"

/*
 * Behind an IOMMU, Linux maps each 4 KiB of an AF_XDP socket's memory separately, and discards
 * every buffer that crosses such a boundary. In huge pages, most buffers of an ordinary pool do.
 */
static struct rte_mempool *create_aligned(const char *name, uint32_t buffers, int node)
{
	const size_t bytes = (size_t)buffers * NETDEV_XDP_BUFFER_BYTES;
	const struct rte_memzone *zone =
		rte_memzone_reserve_aligned(name, bytes, node, 0, (unsigned)getpagesize());
	uint32_t header_bytes = rte_mempool_calc_obj_size(0, RTE_MEMPOOL_F_NO_SPREAD, NULL);
	struct rte_mempool *pool = rte_mempool_create_empty(
		name, buffers, NETDEV_XDP_BUFFER_BYTES - header_bytes, NETDEV_CACHE_BUFFERS,
		sizeof(struct rte_pktmbuf_pool_private), node, RTE_MEMPOOL_F_NO_SPREAD);

	if (zone && pool &&
	    rte_mempool_set_ops_byname(pool, rte_mbuf_best_mempool_ops(), NULL) == 0 &&
	    rte_mempool_populate_virt(pool, zone->addr, bytes, zone->hugepage_sz, NULL, NULL) ==
		    (int)buffers) {
		rte_pktmbuf_pool_init(pool, NULL);
		rte_mempool_obj_iter(pool, rte_pktmbuf_init, NULL);
		return pool;
	}
	rte_mempool_free(pool);
	(void)rte_memzone_free(zone);
	return NULL;
}

static struct rte_mempool *create(uint32_t buffers, int node, uint16_t number)
{
	uint16_t bytes = netdev_process.jumbo_mtu != 0
				 ? RTE_PKTMBUF_HEADROOM + NETDEV_JUMBO_BUFFER_BYTES
				 : RTE_MBUF_DEFAULT_BUF_SIZE;
	char name[16];

	snprintf(name, sizeof(name), "frames%u", number);
	/* A ring of 2^n slots holds one element fewer. */
	if (netdev_process.has_xdp)
		return create_aligned(name, buffers - 1, node);
	return rte_pktmbuf_pool_create(name, buffers - 1, NETDEV_CACHE_BUFFERS, 0, bytes, node);
}

bool netdev_pool_create(uint32_t buffers, const int *node, uint16_t workers)
{
	struct rte_mempool **pool = netdev_process.pool;

	for (uint16_t w = 0; w < WORKERS_MAX; w++) {
		uint16_t same = node && w < workers ? netdev_plan_pool(node, w) : 0;

		pool[w] =
			same != w ? pool[same] : create(buffers, node ? node[w] : SOCKET_ID_ANY, w);
		if (!pool[w]) /* use another NUMA node's memory */
			pool[w] = w != 0 ? pool[0] : create(buffers, SOCKET_ID_ANY, 0);
	}
	return pool[0] != NULL;
}

/*
 * Keeps rte_free from returning the margin to the kernel, where the workers would take it. DPDK
 * ignores the flag after the first free page that lacks it, so every page gets it.
 */
static int keep_page(const struct rte_memseg_list *list, const struct rte_memseg *page,
		     void *unused)
{
	(void)unused;
	rte_mem_virt2memseg(page->addr, list)->flags |= RTE_MEMSEG_FLAG_DO_NOT_FREE;
	return 0;
}

int netdev_dpdk_keep_margin(uint16_t queue_count, struct netdev_error *ret_error)
{
	size_t bytes = (size_t)(MARGIN_MIB + queue_count) << 20;
	void *margin[RTE_MAX_ETHPORTS] = { 0 };
	struct rte_eth_dev_info info;
	int r = 0;

	for (uint16_t i = 0; i < RTE_MAX_ETHPORTS && rte_eal_has_hugepages(); i++) {
		if (!rte_eth_dev_is_valid_port(i) || rte_eth_dev_info_get(i, &info) != 0 ||
		    strcmp(rte_bus_name(rte_dev_bus(info.device)), "vdev") == 0)
			continue;
		int node = rte_eth_dev_socket_id(i);

		margin[i] = rte_malloc_socket(NULL, bytes, 0, node);
		if (margin[i])
			(void)rte_memseg_walk(keep_page, NULL);
		else
			r = netdev_fail(ret_error, -ENOMEM,
					"NIC %s needs %zu MiB more of huge pages on NUMA node %d",
					rte_dev_name(info.device), bytes >> 20,
					node < 0 ? 0 : node);
	}
	for (uint16_t i = 0; i < RTE_MAX_ETHPORTS; i++)
		rte_free(margin[i]);
	return r;
}

/*
 * A pool asks for 1 GiB pages as a hint. DPDK then insists on growing its heap, and fails although
 * the margin has enough space. The linker redirects these calls, which retry without the hint.
 */
__typeof__(rte_memzone_reserve) __wrap_rte_memzone_reserve;
__typeof__(rte_memzone_reserve_aligned) __wrap_rte_memzone_reserve_aligned;

const struct rte_memzone *__wrap_rte_memzone_reserve_aligned(const char *name, size_t bytes,
							     int node, unsigned flags,
							     unsigned align)
{
	const struct rte_memzone *zone =
		rte_memzone_reserve_bounded(name, bytes, node, flags, align, 0);

	if (zone || !(flags & RTE_MEMZONE_SIZE_HINT_ONLY))
		return zone;
	return rte_memzone_reserve_bounded(name, bytes, node, flags & RTE_MEMZONE_IOVA_CONTIG,
					   align, 0);
}

const struct rte_memzone *__wrap_rte_memzone_reserve(const char *name, size_t bytes, int node,
						     unsigned flags)
{
	return __wrap_rte_memzone_reserve_aligned(name, bytes, node, flags, RTE_CACHE_LINE_SIZE);
}

/* DPDK 22.11 maps contiguous memory in one piece. Later versions map each page separately. */
int netdev_pool_check_mappings(uint64_t pages, struct netdev_error *error)
{
	FILE *f = RTE_VERSION >= RTE_VERSION_NUM(23, 0, 0, 0) ? fopen(MAPPINGS_LIMIT, "re") : NULL;
	unsigned long long limit = UINT64_MAX;
	char text[24];

	if (!f)
		return 0;
	if (fgets(text, sizeof(text), f))
		limit = strtoull(text, NULL, 10);
	fclose(f);
	if (pages > 0 && getpagesize() > 4096)
		return netdev_fail(error, -ENOTSUP,
				   "%s maps normal memory in 4 KiB pieces, but this kernel has "
				   "larger pages: use huge pages",
				   rte_version());
	if (pages <= limit)
		return 0;
	return netdev_fail(error, -ENOTSUP,
			   "vfio-pci maps at most %llu normal pages, but the frame buffers need "
			   "%llu: use huge pages or fewer workers, or raise " MAPPINGS_LIMIT,
			   limit, (unsigned long long)pages);
}
