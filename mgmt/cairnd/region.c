/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/region.h"

#include <fcntl.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"

/* read_file: of the runtime folder: as many bytes as there are, or -1. */
static ssize_t read_file(const struct config *config, const char *name, void *data, size_t bytes)
{
	char path[CONFIG_PATH_BYTES + 32];

	config_runtime_path(config, name, path);
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return -1;
	ssize_t n = pread(fd, data, bytes, 0);
	close(fd);
	return n;
}

/* read_stats: as many bytes as there are, if they are of that process; 0. */
static size_t read_stats(const struct config *config, int pid, struct stats_region *ret_region)
{
	ssize_t n = read_file(config, CTL_FILE_STATS, ret_region, sizeof(*ret_region));

	return n >= (ssize_t)STATS_HEAD && ret_region->magic == STATS_MAGIC &&
			       ret_region->pid == pid
		       ? (size_t)n
		       : 0;
}

bool region_read(const struct config *config, int pid, struct stats_region *ret_region)
{
	return read_stats(config, pid, ret_region) == sizeof(*ret_region) &&
	       !stats_is_foreign(ret_region);
}

bool region_read_head(const struct config *config, int pid, struct stats_region *ret_region)
{
	if (read_stats(config, pid, ret_region) == 0 || !stats_is_foreign(ret_region))
		return false;
	memset((uint8_t *)ret_region + STATS_HEAD, 0, sizeof(*ret_region) - STATS_HEAD);
	ret_region->worker_count = 0;
	return true;
}

bool region_read_local(const struct config *config, int pid, struct local_region *ret_local)
{
	*ret_local = (struct local_region) { 0 };
	return read_file(config, CTL_FILE_LOCAL, ret_local, sizeof(*ret_local)) > 0 &&
	       ret_local->magic == LOCAL_MAGIC && ret_local->pid == pid;
}

bool region_read_latency(const struct config *config, int pid, struct latency_region *ret_latency)
{
	return read_file(config, CTL_FILE_LATENCY, ret_latency, sizeof(*ret_latency)) ==
		       (ssize_t)sizeof(*ret_latency) &&
	       ret_latency->magic == LATENCY_MAGIC && ret_latency->pid == pid &&
	       ret_latency->worker_count <= WORKERS_MAX;
}
