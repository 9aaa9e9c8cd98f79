/* SPDX-License-Identifier: Apache-2.0 */
/* undecided.h: the keys that a node cannot serve while no update can commit (C-UNDECIDED). */
#ifndef CAIRN_REPLICATION_CORE_UNDECIDED_H
#define CAIRN_REPLICATION_CORE_UNDECIDED_H

#include "replication/core/replica_common.h"
#include "replication/core/wire/changes.h"

/*
 * No update in flight can finish in a read-only Hermes view, and a standby may resume without it.
 * Neither the old nor the new value is then safe to return, unless the update changes no value.
 * That holds for a lock, and for a release or a rewrite by the sequencer, which keep the visible
 * version.
 */
static inline bool undecided_if_read_only(const struct entry *e)
{
	bool is_lock;

	if (e->state == HERMES_VALID)
		return false;
	is_lock = entry_is_locked(e) && !value_is_record(e->flags, entry_value(e));
	return !is_lock && op_ts_same(entry_visible_ts(e), entry_ts(e));
}

static inline struct wire_message undecided_result(uint64_t id)
{
	return (struct wire_message) { WIRE_RESULT, .status = STATUS_BUSY,
				       .ts = { 0, WIRE_BUSY_UNDECIDED }, .id = id };
}

/* Scans, backups and watches follow what is stored, so they see a key until its delete commits. */
static inline bool undecided_accepts_overdue(const struct wire_message *get)
{
	return (get->flags & WIRE_LATEST) || get->get.mode == WIRE_READ_WATCH;
}

/*
 * Replaces the result of a GET if it carries an overdue value (D-OVERDUE). The key is not absent
 * either: until its delete commits, a node whose clocks lag may still return or renew it.
 */
static inline void undecided_refuse_overdue(struct replica *r, const struct entry *e,
					    struct wire_message *result)
{
	if ((result->flags & WIRE_META) && deadlines_overdue(r, value_of_entry(e), r->now_ns))
		*result = undecided_result(result->id);
}

#endif
