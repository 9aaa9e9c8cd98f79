/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_survivor.h"

#include <errno.h>
#include <stdlib.h>

#include "mgmt/cairnutil/survivor.h"
#include "mgmt/common/config.h"
#include "tests/sim/sim_disk.h"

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

bool sim_survivor_owns(const struct superblock *sb, uint16_t log)
{
	/* The operator has written into the configuration what the tools said. */
	struct config config = { .cluster_id = sb->cluster, .node_id = sb->node };
	struct problem problem;

	return config_owns_log(&config, sb, log, "log", &problem) == 0;
}
