/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_survivor.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "mgmt/cairnutil/salvage/salvage.h"
#include "mgmt/cairnutil/salvage/survivor.h"
#include "mgmt/common/config.h"
#include "tests/sim/rng.h"

#define CHUNK_BYTES (64u << 10)

/* Made last; one process, one simulation. */
static struct report reports[NODES_MAX];
static uint32_t report_count;
static struct plan plan;
static struct survivor survivor;
static void *memory[WORKERS_MAX];

static bool look(const struct sim_logs *logs)
{
	survivor = (struct survivor) { 0 };
	for (uint16_t i = 0; i < logs->count; i++) {
		if (!memory[i])
			memory[i] = aligned_alloc(BLOCK_BYTES, survivor_log_bytes());
		must(memory[i] != NULL);
		if (survivor_read(&survivor, i, logs->disk[i], memory[i]) != 0)
			return false;
	}
	return true;
}

bool sim_survivor_log_ends(const struct sim_logs *logs, struct sim_log_end *ends, uint32_t count)
{
	static struct survivor audited;
	static void *scratch;

	if (!scratch)
		scratch = aligned_alloc(BLOCK_BYTES, survivor_log_bytes());
	must(scratch != NULL);
	memset(&audited, 0, sizeof(audited));
	for (uint16_t i = 0; i < logs->count; i++)
		if (survivor_read(&audited, i, sim_disk_reader(logs->disk[i]), scratch) != 0)
			return false;
	for (uint32_t i = 0; i < count; i++) {
		const struct survivor_group *g =
			i == 0 ? &audited.stream[0].group[SURVIVOR_VIEW]
			       : &audited.stream[(i - 1) % logs->count].group[i - 1];

		ends[i] =
			(struct sim_log_end) { g->log.terms.last, g->log.terms.last_term, g->conf };
	}
	return true;
}

bool sim_survivors_plan(const struct sim_logs *logs, uint32_t count)
{
	uint32_t at;

	report_count = count;
	for (uint32_t i = 0; i < count; i++) {
		if (!look(&logs[i]))
			return false;
		survivor_report(&survivor, &reports[i]);
	}
	return plan_make(reports, count, &plan, &at) == PLAN_MADE;
}

/* is_reported: one of the reports is on this node as it is now. */
static bool is_reported(const struct superblock *sb)
{
	for (uint32_t i = 0; i < report_count; i++)
		if (reports[i].node == sb->node && reports[i].disk_id == sb->disk_id)
			return survivor.begun || reports[i].generation == sb->generation;
	return false;
}

/* refuses: as recover.c: it was done, and has been in use since; and what no flag makes good. */
static bool refuses(bool together, uint64_t cluster)
{
	const struct superblock *sb = &survivor.stream[0].sb;

	if ((sb->cluster != cluster && !survivor.begun) ||
	    (together && (!is_reported(sb) || survivor_adopt_plan(&survivor, &plan) != 0)))
		return true;
	if ((sb->flags & SUPERBLOCK_WITNESS) ||
	    (!survivor.agreed && (sb->flags & SUPERBLOCK_JOINING)))
		return true;
	for (uint16_t i = 0; i < sb->stream_count && sb->engine == ENGINE_RAFT; i++)
		for (uint16_t shard = 0; shard < SHARDS_MAX; shard++)
			if (survivor.stream[i].group[shard].copying &&
			    survivor.from[shard] == sb->node)
				return true;
	return !survivor.agreed || !survivor_fits(&survivor);
}

enum sim_recovery sim_survivor_recover(const struct sim_logs *logs, bool together,
				       const struct sim_cut *cut, uint64_t *cluster)
{
	int rc;

	if (!look(logs))
		return SIM_RECOVERY_REFUSED;
	if (survivor_is_done(&survivor)) {
		*cluster = survivor.stream[0].sb.cluster;
		return SIM_RECOVERY_DONE;
	}
	if (refuses(together, *cluster))
		return SIM_RECOVERY_REFUSED;
	*cluster = survivor.cluster;
	if (survivor_is_done(&survivor)) /* by that plan, and started since in vain */
		return SIM_RECOVERY_DONE;
	if (cut->n != 0)
		sim_disk_fail_write(logs->disk[cut->log % logs->count], cut->n, -EIO);
	rc = survivor_recover(&survivor);
	for (uint16_t i = 0; i < logs->count; i++)
		sim_disk_crash(logs->disk[i]);
	return rc == 0 ? SIM_RECOVERY_DONE : SIM_RECOVERY_CUT;
}

bool sim_survivor_accepts(const struct sim_logs *logs, bool together)
{
	return look(logs) && !survivor_is_done(&survivor) &&
	       !refuses(together, survivor.stream[0].sb.cluster);
}

const struct membership_state *sim_survivor_state(void)
{
	return &survivor.state;
}

/* ---- salvage --------------------------------------------------------------------------------- */

static _Alignas(BLOCK_BYTES) uint8_t chunk[CHUNK_BYTES];

static bool complete(struct blockdev *disk)
{
	struct blockdev_completion c;

	blockdev_wait(disk);
	must(blockdev_poll(disk, &c, 1) == 1);
	return c.result >= 0;
}

/* Fill `chunk` and return its length. Returns 0 if it is unreadable or was never written. */
static uint32_t read_chunk(const struct blockdev *disk, uint64_t offset, uint64_t end)
{
	struct blockdev *reader = sim_disk_reader(disk);
	uint32_t bytes = (uint32_t)min_u64(CHUNK_BYTES, end - offset);

	must(blockdev_read(reader, 0, chunk, bytes, offset) == 0);
	if (!complete(reader) || (chunk[0] == 0 && memcmp(chunk, chunk + 1, bytes - 1) == 0))
		return 0;
	return bytes;
}

/* The tool reads its sources from files, so the log is copied to a file in memory. */
static bool add_source(struct salvage *salvage, const struct blockdev *disk)
{
	struct superblock sb;
	char path[32];
	int fd, rc;

	if (superblock_read(sim_disk_reader(disk), chunk, &sb) != 0)
		return false;
	fd = memfd_create("log", MFD_CLOEXEC);
	must(fd >= 0 && ftruncate(fd, (off_t)sb.device_bytes) == 0);
	for (uint64_t offset = 0; offset < sb.device_bytes; offset += CHUNK_BYTES) {
		uint32_t bytes = read_chunk(disk, offset, sb.device_bytes);

		must(pwrite(fd, chunk, bytes, (off_t)offset) == (ssize_t)bytes);
	}
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	rc = salvage_add(salvage, path, false);
	close(fd);
	return rc == 0;
}

/* The tool fills the device that it is given, and the simulated disks are larger than their logs.
 */
static void write_log(const struct salvage *salvage, uint16_t stream, struct blockdev *disk,
		      const struct sim_salvage *job, uint64_t disk_id)
{
	uint64_t needed = round_up(salvage_bytes(salvage, stream) * 3 / 2, 1u << 20);
	uint64_t end = LOG_OFFSET + max_u64(job->log_bytes, needed + (1u << 20));
	struct blockdev *file = sim_disk_create(end, disk_id, NULL);

	must(salvage_write(salvage, stream, file, disk_id) == 0);
	sim_disk_reset(disk, disk_id, job->options);
	for (uint64_t offset = 0; offset < end; offset += CHUNK_BYTES) {
		uint32_t bytes = read_chunk(file, offset, end);

		if (bytes != 0)
			must(blockdev_write(disk, 0, chunk, bytes, offset) == 0 && complete(disk));
	}
	sim_disk_destroy(file);
}

static bool merge_sources(struct salvage *salvage, const struct sim_salvage *job)
{
	const struct salvage_summary *sum;

	for (const struct sim_logs *l = job->sources; l < job->sources + job->source_count; l++)
		for (uint16_t i = 0; i < l->count; i++)
			if (!add_source(salvage, l->disk[i]))
				return false;
	sum = salvage_merge(salvage, job->initial);
	if (job->accepts_loss)
		return !sum->foreign;
	return !sum->foreign && sum->in_doubt + sum->omitted == sum->executed &&
	       sum->incomplete_shards == 0 && sum->outdated_shards == 0;
}

bool sim_survivor_salvage(const struct sim_logs *own, const struct sim_salvage *job,
			  uint64_t *ret_cluster)
{
	struct salvage *salvage;
	struct superblock sb;
	bool merged;

	must(superblock_read(sim_disk_reader(own->disk[0]), chunk, &sb) == 0);
	salvage = salvage_create(&sb, job->tables);
	merged = merge_sources(salvage, job);
	for (uint16_t i = 0; merged && i < own->count; i++)
		write_log(salvage, i, own->disk[i], job, rng_mix(sb.disk_id + i + 1));
	salvage_destroy(salvage);
	if (!merged)
		return false;
	must(look(own));
	must(survivor_recover(&survivor) == 0);
	*ret_cluster = survivor.cluster;
	return true;
}

bool sim_survivor_owns(const struct superblock *sb, uint16_t log)
{
	/* The operator has written into the configuration what the tools said. */
	struct config config = { .cluster_id = sb->cluster, .node_id = sb->node };
	struct problem problem;

	return config_owns_log(&config, sb, log, "log", &problem) == 0;
}
