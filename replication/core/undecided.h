/* SPDX-License-Identifier: Apache-2.0 */
/* undecided.h: the keys that a read-only Hermes view cannot serve (C-UNDECIDED). */
#ifndef CAIRN_REPLICATION_CORE_UNDECIDED_H
#define CAIRN_REPLICATION_CORE_UNDECIDED_H

#include "replication/core/value_meta.h"

/*
 * No update in flight can finish in a read-only view, and a standby may resume without it. Neither
 * the old nor the new value is then safe to return, unless the update changes no value. That holds
 * for a lock, and for a release or a rewrite by the sequencer, which keep the visible version.
 */
static inline bool undecided_if_read_only(const struct entry *e)
{
	bool is_lock;

	if (e->state == HERMES_VALID)
		return false;
	is_lock = entry_is_locked(e) && !value_is_record(e->flags, entry_value(e));
	return !is_lock && op_ts_same(entry_visible_ts(e), entry_ts(e));
}

#endif
