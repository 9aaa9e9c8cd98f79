/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/raft_shard/offline.h"

#include "replication/raft_shard/effects.h"
#include "replication/raft_shard/expiry.h"
#include "replication/raft_shard/group.h"

static bool decode(const struct raft_entry *entry, struct command *c, struct edit *edit)
{
	struct wire_message m;

	if (entry->kind != RAFT_ENTRY_DATA || (entry->flags & RAFT_STRIPPED) ||
	    !shard_apply_decode(entry->data, entry->bytes, c))
		return false;
	m = shard_apply_update(c);
	*edit = edit_of(&m);
	return true;
}

bool offline_decode(const struct raft_entry *entry, struct offline_command *ret_command)
{
	struct command c;
	struct edit edit;

	if (!decode(entry, &c, &edit))
		return false;
	*ret_command = (struct offline_command) {
		.key = c.key,
		.key_bytes = c.key_bytes,
		.age = (uint32_t)entry->index - c.seen,
		.is_grouped = command_is_group_write(&c),
		.ends_group = command_is_group_result(&c),
		.reads_key = c.type != WIRE_PUT && c.type != WIRE_DEL,
	};
	return true;
}

bool offline_execute(const struct raft_entry *entry, const struct entry *old,
		     struct edit_result *ret_result)
{
	struct command c;
	struct edit edit;

	must(decode(entry, &c, &edit));
	if (c.type != WIRE_EXPIRE && c.type != WIRE_DEL)
		return edit_run(&edit, old, ret_result) == STATUS_OK;
	edit_redo(&edit, ret_result);
	return c.type == WIRE_DEL ? !entry_is_locked(old) : shard_expiry_matches(old, &c);
}

enum offline_effect offline_redo(const struct raft_entry *entry, const struct raft_entry *effects,
				 struct edit_result *ret_result)
{
	enum offline_effect effect = effects_lookup(effects, entry->index, &ret_result->number);
	struct command c;
	struct edit edit;

	must(decode(entry, &c, &edit));
	if (effect == OFFLINE_SEPARATE && command_is_group_result(&c))
		return OFFLINE_UNCHANGED;
	if (effect == OFFLINE_WRITTEN)
		edit_redo(&edit, ret_result);
	return effect;
}

struct op_ts offline_timestamp(uint64_t index)
{
	return (struct op_ts) { index, RAFT_SHARD_WRITER };
}
