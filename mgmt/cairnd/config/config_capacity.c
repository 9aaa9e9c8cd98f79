/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/config/config_capacity.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "dataplane/space/quota.h"
#include "mgmt/cairnd/api/api_capacity.h"
#include "mgmt/common/footprint.h"
#include "mgmt/common/worker_share.h"

/* A node's settings, and the sizes that its logs would have. */
struct layout {
	const struct config *config;
	uint64_t log_bytes[WORKERS_MAX];
};

/* The worker that is shortest of a resource. */
struct shortage {
	uint64_t needed, limit;
	uint32_t worker;
};

static struct layout present_layout(const struct api_view *view)
{
	struct layout l = { .config = view->config };

	for (uint16_t i = 0; i < totals_workers(view->region); i++)
		l.log_bytes[i] = view->region->worker[i].wal_device_bytes;
	return l;
}

/* Excludes tombstones, which are about to be collected. Logs also hold the clients' sessions. */
static uint64_t shard_need(const struct stats_region *r, uint32_t shard, enum resource resource)
{
	uint32_t owner = shard % totals_workers(r), charged = 0;
	const struct worker_extra *extra = &r->extra[owner].stats;
	const struct worker_stats *w = &r->worker[owner];
	const uint64_t used[RESOURCE_COUNT] = {
		[RESOURCE_KEYS] = w->store_keys - min_u64(w->store_tombstones, w->store_keys),
		[RESOURCE_MEMORY] = w->store_blob_used,
		[RESOURCE_LOG] = extra->quota.used.of[RESOURCE_LOG],
	};
	double total = 0;

	for (uint32_t s = owner; s < r->shard_count; s += totals_workers(r), charged++)
		total += extra->shard_charge[s][resource];
	double share = total != 0 ? extra->shard_charge[shard][resource] / total : 1.0 / charged;

	return (uint64_t)((double)used[resource] * share + 0.5);
}

static double fullness(struct shortage s)
{
	return (double)s.needed / (double)max_u64(s.limit, 1);
}

static struct shortage find_fullest(const struct stats_region *r, const struct layout *l,
				    enum resource resource)
{
	uint32_t workers = (uint32_t)l->config->cpu_workers, shards = r->shard_count;
	struct shortage fullest = { 0 };

	for (uint32_t i = 0; i < workers; i++) {
		const struct quota_worker w = {
			.store = worker_share_store(l->config, shards, i),
			.device_bytes = l->log_bytes[i],
			.shards = (uint16_t)worker_share_shards(shards, workers, i),
			.shard_count = (uint16_t)shards,
			.worker_count = (uint16_t)workers,
		};
		struct shortage s = { .worker = i };

		s.limit = quota_limit_of(quota_capacity(&w)).of[resource] * w.shards / shards;
		for (uint32_t shard = i; shard < shards; shard += workers)
			s.needed += shard_need(r, shard, resource);
		if (fullness(s) >= fullness(fullest))
			fullest = s;
	}
	return fullest;
}

static int refuse(const struct layout *l, enum resource r, struct shortage s, struct problem *p)
{
	const struct config *c = l->config;
	const uint64_t value[RESOURCE_COUNT] = { c->memory_keys_max, c->memory_value_bytes,
						 c->storage_wal_bytes };
	char needed[API_CAPACITY_TEXT_BYTES], limit[API_CAPACITY_TEXT_BYTES], share[64] = "";

	if (c->cpu_workers > 1)
		snprintf(share, sizeof(share), " for the shards of worker %u of %" PRIu64, s.worker,
			 c->cpu_workers);
	problem_set(p, PROBLEM_STORE_TOO_SMALL,
		    "%s = %" PRIu64 " allows %s%s, but the data needs %s",
		    api_capacity_terms[r].setting, value[r], api_capacity_text(r, s.limit, limit),
		    share, api_capacity_text(r, s.needed, needed));
	return problem_cure(p, "raise %s%s, or delete keys first", api_capacity_terms[r].setting,
			    c->cpu_workers > 1 ? ", use fewer workers" : "");
}

static int check_layout(const struct api_view *view, const struct layout *next, struct problem *p)
{
	const struct stats_region *region = view->region;
	struct layout present = present_layout(view);

	/* A dataplane of an earlier release may still be running with another configuration. */
	if (region->worker_count != view->config->cpu_workers ||
	    region->shard_count < next->config->cpu_workers || view->config->node_witness)
		return 0;
	for (enum resource r = 0; r < RESOURCE_COUNT; r++) {
		struct shortage s = find_fullest(region, next, r);

		if (s.needed > s.limit && fullness(s) > fullness(find_fullest(region, &present, r)))
			return refuse(next, r, s, p);
	}
	return 0;
}

static uint64_t spill_bytes(const struct layout *l)
{
	const struct config *c = l->config;
	char path[CONFIG_PATH_BYTES + 32];
	uint64_t bytes = 0;
	struct stat st;

	for (uint32_t i = 0; i < c->cpu_workers; i++) {
		config_stream_path(c, i, path);
		bool is_device = stat(path, &st) == 0 && S_ISBLK(st.st_mode);

		bytes += footprint_spill_bytes(c,
					       is_device ? c->storage_wal_bytes : l->log_bytes[i]);
	}
	return bytes;
}

/* New logs for another worker count are written before the old ones are deleted. */
static int check_disk(const struct layout *present, const struct layout *next, struct problem *p)
{
	const struct config *c = next->config;
	bool rewrites = c->cpu_workers != present->config->cpu_workers;
	char path[CONFIG_PATH_BYTES + 32];
	uint64_t needed = 0;
	struct statvfs disk;
	struct stat st;

	if (!rewrites && c->storage_wal_bytes <= present->config->storage_wal_bytes &&
	    c->storage_spill <= present->config->storage_spill)
		return 0;
	/* A log that is a link may be on another file system, or a block device. */
	for (uint16_t i = 0; i < c->cpu_workers; i++) {
		config_stream_path(c, i, path);
		if (rewrites || (lstat(path, &st) == 0 && S_ISREG(st.st_mode)))
			needed += next->log_bytes[i] - (rewrites ? 0 : present->log_bytes[i]);
	}
	needed += spill_bytes(next);
	needed -= min_u64(needed, spill_bytes(present));
	if (statvfs(c->node_data, &disk) < 0 || needed <= (uint64_t)disk.f_bavail * disk.f_frsize)
		return 0;
	problem_set(p, PROBLEM_DISK_FULL,
		    "with [storage] wal_bytes = %" PRIu64 " and [cpu] workers = %" PRIu64
		    ", the logs%s need %" PRIu64 " MiB more, but %s has only %" PRIu64 " MiB free",
		    c->storage_wal_bytes, c->cpu_workers,
		    c->storage_spill ? " and spill files" : "", needed >> 20, c->node_data,
		    (uint64_t)disk.f_bavail * disk.f_frsize >> 20);
	return problem_cure(p, "free disk space, or choose a smaller wal_bytes");
}

int config_capacity_check_change(const struct api_view *view, const struct config *next,
				 struct problem *p)
{
	const struct stats_region *r = view->region;
	struct layout present = present_layout(view), l = { .config = next };
	uint32_t workers = (uint32_t)next->cpu_workers;

	if (r->worker_count == 0 || r->shard_count == 0)
		return 0;
	if (r->shard_count < workers) {
		problem_set(p, PROBLEM_CONFIG_CONFLICT,
			    "[cpu] workers = %u exceeds the cluster's %u shards", workers,
			    r->shard_count);
		return problem_cure(p, "set [cpu] workers to %u or fewer", r->shard_count);
	}
	for (uint32_t i = 0; i < workers; i++)
		l.log_bytes[i] = max_u64(next->storage_wal_bytes,
					 worker_share_log(present.log_bytes, totals_workers(r),
							  r->shard_count, workers, i));
	return check_layout(view, &l, p) < 0 ? -EINVAL : check_disk(&present, &l, p);
}

int config_capacity_check_node(const struct api_view *view, const struct config *other,
			       struct problem *p)
{
	struct layout l = { .config = other };

	for (uint32_t i = 0; i < other->cpu_workers; i++)
		l.log_bytes[i] = other->storage_wal_bytes;
	return check_layout(view, &l, p);
}
