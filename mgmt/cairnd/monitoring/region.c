/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/monitoring/region.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"

static int open_file(const struct config *config, const char *name, int how)
{
	char path[CONFIG_PATH_BYTES + 32];

	config_runtime_path(config, name, path);
	return open(path, how | O_CLOEXEC);
}

/* read_file: of the runtime folder: as many bytes as there are, or -1. */
static ssize_t read_file(const struct config *config, const char *name, void *data, size_t bytes)
{
	int fd = open_file(config, name, O_RDONLY);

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
	size_t bytes = read_stats(config, pid, ret_region);

	if (bytes < STATS_BASE_BYTES || stats_is_foreign(ret_region))
		return false;
	memset((uint8_t *)ret_region + bytes, 0, sizeof(*ret_region) - bytes);
	return true;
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

/* read_part: of a file that is an image of *r. */
static bool read_part(int fd, struct latency_region *r, size_t offset, size_t bytes)
{
	return pread(fd, (uint8_t *)r + offset, bytes, (off_t)offset) == (ssize_t)bytes;
}

bool region_read_latency(const struct config *config, int pid, struct latency_region *ret_latency)
{
	const size_t head = offsetof(struct latency_region, worker);
	const size_t ops = offsetof(struct latency_region, ops);
	struct latency_region *r = ret_latency;
	int fd = open_file(config, CTL_FILE_LATENCY, O_RDONLY);
	struct stat st;

	if (fd < 0)
		return false;
	bool whole = fstat(fd, &st) == 0 &&
		     (st.st_size == (off_t)ops || st.st_size >= (off_t)sizeof(*r)) &&
		     read_part(fd, r, 0, head) && r->magic == LATENCY_MAGIC && r->pid == pid &&
		     r->worker_count <= WORKERS_MAX &&
		     read_part(fd, r, head, r->worker_count * sizeof(r->worker[0]));
	if (whole && !read_part(fd, r, ops, r->worker_count * sizeof(r->ops[0])))
		memset(r->ops, 0, r->worker_count * sizeof(r->ops[0]));
	close(fd);
	return whole;
}

void *region_map(const struct config *config, const char *name, struct region_owner owner,
		 size_t *ret_bytes)
{
	int fd = open_file(config, name, O_RDWR);
	struct region_owner found;
	void *map = MAP_FAILED;
	struct stat st;

	if (fd < 0)
		return NULL;
	if (pread(fd, &found, sizeof(found), 0) == (ssize_t)sizeof(found) &&
	    found.magic == owner.magic && found.pid == owner.pid && fstat(fd, &st) == 0)
		map = mmap(NULL, (size_t)st.st_size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	close(fd);
	if (map == MAP_FAILED)
		return NULL;
	*ret_bytes = (size_t)st.st_size;
	return map;
}
