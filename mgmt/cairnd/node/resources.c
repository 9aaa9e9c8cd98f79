/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/resources.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/statvfs.h>

#include "dataplane/port/hugepage.h"
#include "mgmt/common/footprint.h"
#include "mgmt/common/machine.h"
#include "mgmt/common/pages.h"

#define CHECK_NS 2000000000ull

static struct footprint footprint_in(const struct api_view *view, const struct config *c)
{
	if (!view->service || !view->region)
		return footprint_of(c);
	return footprint_with(c, min_u64(view->region->shard_count, SHARDS_MAX),
			      view->service->state.engine == ENGINE_RAFT);
}

static uint64_t resident_bytes(const struct api_view *view)
{
	return view->service && view->region ? machine_memory_resident("", view->region->pid) : 0;
}

uint64_t resources_unpopulated_bytes(const struct api_view *view)
{
	struct footprint f = footprint_in(view, view->config);

	return f.total - min_u64(f.total, f.daemons + resident_bytes(view));
}

static void cure_memory(struct problem *p)
{
	problem_cure(p, "%s, or lower [memory] keys_max and value_bytes",
		     machine_is_short_by_limit("")
			     ? "raise the memory limit of the container or service"
			     : "free the memory that other programs use");
}

static const char *where_available(void)
{
	return machine_is_short_by_limit("") ? "under its control group's limit" : "on the machine";
}

bool resources_exceed_limit(const struct config *c, uint64_t total_bytes, struct problem *p)
{
	struct machine_limit mapping = machine_mapping_limit();
	struct machine_limit limit = { machine_memory_high(""), "MemoryHigh (memory.high)" };

	/* Huge pages do not count towards a control group's limits. */
	if (c->memory_hugepages == CONFIG_HUGEPAGES_AUTO && limit.bytes != MACHINE_UNLIMITED)
		limit.bytes += machine_huge_bytes("");
	if (mapping.bytes < limit.bytes)
		limit = mapping;
	if (total_bytes <= limit.bytes)
		return false;
	problem_set(p, PROBLEM_MEMORY_SHORT,
		    "the node needs up to %" PRIu64 " MiB of memory, but %s allows only %" PRIu64
		    " MiB",
		    total_bytes >> 20, limit.name, limit.bytes >> 20);
	problem_cure(p, "raise that limit, or lower [memory] keys_max and value_bytes");
	return true;
}

static void check_memory(const struct api_view *view, struct problem *p)
{
	uint64_t missing = view->region->memory_huge ? 0 : resources_unpopulated_bytes(view);
	uint64_t available = machine_memory_available("");

	if (resources_exceed_limit(view->config, footprint_in(view, view->config).total, p) ||
	    missing <= available)
		return;
	problem_set(p, PROBLEM_MEMORY_SHORT,
		    "the node needs up to %" PRIu64 " MiB more as its data grows, but only %" PRIu64
		    " MiB are available %s, so it may be killed or fail to restart",
		    (missing >> 20) + 1, available >> 20, where_available());
	cure_memory(p);
}

static void check_disk(const struct config *c, struct problem *p)
{
	uint64_t needed = footprint_spare_disk_bytes(c);
	struct statvfs disk;

	if (statvfs(c->node_data, &disk) < 0 || needed <= (uint64_t)disk.f_bavail * disk.f_frsize)
		return;
	problem_set(p, PROBLEM_NO_SPARE_DISK,
		    "replacing a damaged log needs up to %" PRIu64 " MiB, but %s has only %" PRIu64
		    " MiB free",
		    needed >> 20, c->node_data, (uint64_t)disk.f_bavail * disk.f_frsize >> 20);
}

/* A node reserves its own pages, so any that were reserved by hand stay unused. */
void resources_check_pages(const char *root, const struct api_view *view, struct problem *p)
{
	uint64_t page_bytes = hugepage_default_bytes(root);
	uint64_t own = pages_needed(view->config, page_bytes) * page_bytes;
	uint64_t idle = machine_idle_huge_bytes(root);
	bool has_own_pages = getenv(PAGES_VARIABLE) && view->region->memory_huge && own != 0;

	if (has_own_pages && idle >= own)
		problem_set(p, PROBLEM_PAGES_IDLE,
			    "%" PRIu64
			    " MiB of huge pages are reserved but unused, in addition to "
			    "the node's own",
			    idle >> 20);
}

void resources_poll(struct resources *r, const struct api_view *view)
{
	bool is_running = view->region && !view->foreign && view->service;

	if (is_running && view->now_ns - r->checked_ns < CHECK_NS)
		return;
	r->memory.id = r->disk.id = r->pages.id = PROBLEM_NONE;
	if (!is_running || !totals_polling(view->region))
		return;
	r->checked_ns = view->now_ns;
	check_memory(view, &r->memory);
	resources_check_pages("", view, &r->pages);
	/* The disk of a node that does not serve may hang, which would block cairnd. */
	if (view->redis && view->redis->node_serves)
		check_disk(view->config, &r->disk);
}

/* This refuses only what node_memory_divide would, so it never prevents a restart that works. */
int resources_check_restart(const struct api_view *view, const struct config *next,
			    struct problem *p)
{
	struct footprint f = footprint_in(view, next);
	uint64_t available = machine_memory_available(""), needed = f.stores + f.tables;

	if (available == MACHINE_UNLIMITED || resident_bytes(view) == 0)
		return 0;
	available += resident_bytes(view);
	if (next->memory_hugepages == CONFIG_HUGEPAGES_AUTO)
		available += hugepage_available_bytes("");
	if (needed <= available)
		return 0;
	problem_set(p, PROBLEM_NO_MEMORY,
		    "the node needs %" PRIu64 " MiB to start, but only %" PRIu64
		    " MiB would be available %s",
		    needed >> 20, available >> 20, where_available());
	cure_memory(p);
	return -EINVAL;
}
