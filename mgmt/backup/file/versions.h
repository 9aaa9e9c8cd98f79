/* SPDX-License-Identifier: Apache-2.0 */
/*
 * versions.h: the version floor of a cluster that is created for a restore.
 *
 * Clients keep versions as fencing tokens, so the new cluster must start above every version that
 * any predecessor issued, including other clusters restored from the same backup. The backup knows
 * nothing of those. The floor is therefore derived from the wall clock, and rises faster than any
 * shard consumes versions.
 */
#ifndef CAIRN_MGMT_BACKUP_VERSIONS_H
#define CAIRN_MGMT_BACKUP_VERSIONS_H

#include <stdbool.h>
#include <stdint.h>

/* Return true if the backup's start time and the current time are valid dates, in that order. */
bool backup_clock_is_plausible(uint64_t begun_ms, uint64_t now_ms);

/*
 * Return the floor for a backup that started at begun_ms and whose highest version is version_max,
 * or 0 if it would exceed VERSIONS_ABOVE_MAX. Times are Unix milliseconds. If the clock is not
 * plausible, `random` keeps repeated restores apart but cannot order them.
 */
uint64_t backup_version_floor(uint64_t version_max, uint64_t begun_ms, uint64_t now_ms,
			      uint64_t random);

#endif
