/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/redis_activity.h"

#include "mgmt/os/clock.h"

struct redis_activity redis_activity_of(const struct redis_info *info)
{
	static const char count[] = "rdb_changes_since_last_save";
	bool has_count = redis_info_field(info, count).bytes != 0;

	return (struct redis_activity) {
		.taken_ms = clock_now_ms(),
		.changes = redis_info_number(info, has_count ? count : "master_repl_offset"),
		.server = text_hash(redis_info_field(info, "run_id"),
				    text_hash(redis_info_field(info, "role"), 0)),
		.saved_s = redis_info_number(info, "rdb_last_save_time"),
		.is_saving = redis_info_number(info, "rdb_bgsave_in_progress") != 0,
		.has_backlog = redis_info_number(info, "repl_backlog_active") != 0,
		.offset = redis_info_number(info, "master_repl_offset"),
		.blocked = redis_info_number(info, "blocked_clients"),
	};
}

enum redis_activity_verdict redis_activity_between(const struct redis_activity *before,
						   const struct redis_activity *after)
{
	if (after->server != before->server)
		return REDIS_ACTIVITY_UNKNOWN;
	if (after->changes > before->changes)
		return REDIS_ACTIVITY_WRITTEN;
	if (after->changes == before->changes && after->saved_s == before->saved_s)
		return REDIS_ACTIVITY_QUIET;
	/* The copy itself may have caused the save. */
	if (after->has_backlog && after->offset == before->offset)
		return REDIS_ACTIVITY_QUIET;
	return after->changes != 0 && !before->is_saving ? REDIS_ACTIVITY_WRITTEN
							 : REDIS_ACTIVITY_UNKNOWN;
}
