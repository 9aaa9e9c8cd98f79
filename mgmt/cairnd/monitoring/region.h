/* SPDX-License-Identifier: Apache-2.0 */
/*
 * region.h: copies what the dataplane's process writes into the node's runtime folder: its
 * counters, where the time of writes goes, and its ports for programs of this machine. Its view
 * service: service.h.
 */
#ifndef CAIRN_MGMT_CAIRND_REGION_H
#define CAIRN_MGMT_CAIRND_REGION_H

#include "dataplane/local/local.h"
#include "dataplane/telemetry/latency.h"
#include "dataplane/telemetry/stats.h"
#include "mgmt/common/config.h"

/*
 * region_read: the counters, if they are whole, of our format, and of process pid. false otherwise.
 * region_read_head: if they are of another release: their head, and no workers.
 */
bool region_read(const struct config *config, int pid, struct stats_region *ret_region);
bool region_read_head(const struct config *config, int pid, struct stats_region *ret_region);

/* region_read_local: the ports, if they are of process pid. */
bool region_read_local(const struct config *config, int pid, struct local_region *ret_local);

/* region_read_latency: what stages of writes took, likewise; only the parts of its workers. */
bool region_read_latency(const struct config *config, int pid, struct latency_region *ret_latency);

/* What the files that cairnd writes, too, begin with. */
struct region_owner {
	uint64_t magic;
	int32_t pid;
};

/*
 * region_map: such a file, if it begins so; NULL. It has *ret_bytes, and is given back with munmap.
 */
void *region_map(const struct config *config, const char *name, struct region_owner owner,
		 size_t *ret_bytes);

#endif
