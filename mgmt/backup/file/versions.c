/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/file/versions.h"

#include "replication/core/types.h"

#define FIRST_MS 1735689600000ull /* 2025-01-01 */
#define LAST_MS	 4102444800000ull /* 2100-01-01 */
/* Covers the versions issued since the backup when the clock gives no bound for them. */
#define MARGIN (1ull << 40)

static bool is_valid_date(uint64_t ms)
{
	return ms >= FIRST_MS && ms < LAST_MS;
}

static uint64_t floor_at(uint64_t ms)
{
	return VERSIONS_TIMED_MIN + (is_valid_date(ms) ? (ms - FIRST_MS) * VERSIONS_PER_MS : 0);
}

bool backup_clock_is_plausible(uint64_t begun_ms, uint64_t now_ms)
{
	return is_valid_date(begun_ms) && is_valid_date(now_ms) && begun_ms <= now_ms;
}

uint64_t backup_version_floor(uint64_t version_max, uint64_t begun_ms, uint64_t now_ms,
			      uint64_t random)
{
	uint64_t floor = floor_at(now_ms);

	if (version_max > VERSIONS_ABOVE_MAX)
		return 0;
	if (!backup_clock_is_plausible(begun_ms, now_ms))
		floor = max_u64(floor, version_max) + MARGIN + random % MARGIN;
	else if (version_max >= floor_at(begun_ms)) /* the cluster was ahead of the clock */
		floor += version_max - floor_at(begun_ms) + MARGIN;
	return floor <= VERSIONS_ABOVE_MAX ? floor : 0;
}
