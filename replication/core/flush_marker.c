/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/flush_marker.h"

#include "replication/core/space/reserve.h"
#include "replication/core/txn/lock.h"

bool flush_rules_cover(const uint64_t *rules, const uint8_t *key, uint32_t key_bytes)
{
	uint32_t escape = hidden_match(key, key_bytes, DATABASE_PREFIX "0/");
	uint32_t database = escape != 0 ? 0 : database_of(key, key_bytes);
	uint32_t at = database == 0 ? escape : database_prefix_bytes(database);

	if (database == DATABASE_NONE || lock_is_record(key, key_bytes))
		return false;
	for (uint32_t i = 0; i < FLUSH_RULES_MAX && rules[i] != 0; i++)
		if (flush_rule_covers(rules[i], database, key + at, key_bytes - at))
			return true;
	return false;
}

/* A transaction that has its locks may finish, and the end of a lease only deletes. */
static bool may_keep_contents(const struct wire_message *m)
{
	struct edit edit = edit_of(m);

	if (edit_is_txn(&edit))
		return edit_locks(&edit) && !reserve_is_cleanup(m);
	if (edit.change == EDIT_DELETE)
		return false;
	if (edit.guard == EDIT_IF_ABSENT) /* with a TTL, it is a lock that could not be renewed */
		return edit.timing > EDIT_CLEAR;
	return edit.change != EDIT_PUT || edit.guard >= EDIT_IF_VERSION ||
	       edit.timing == EDIT_KEEP || edit.timing >= EDIT_LATER;
}

bool flush_rules_refuse(const uint64_t *rules, const struct wire_message *m)
{
	return (m->type == WIRE_CAS || m->type == WIRE_CASV || m->type == WIRE_INCR ||
		m->type == WIRE_EDIT) &&
	       flush_rules_cover(rules, m->key, m->key_bytes) && may_keep_contents(m);
}
