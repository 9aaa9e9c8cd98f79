/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/raft_shard/lock_owner.h"

#include "replication/core/crc.h"
#include "replication/raft_shard/raft_shard_priv.h"

bool lock_owner_differs(const struct raft_shard *rs, const struct event *ev)
{
	const uint64_t id = ev->message->unlock.holder;
	uint64_t holder;

	if (ev->message->type != WIRE_UNLOCK || lock_owner(id) == 0)
		return false;
	holder = ev->entry ? value_lock(value_of_entry(ev->entry)).holder : 0;
	return rs->is_void || (holder != 0 && holder != id && !((holder ^ id) & LOCK_NONCE_MASK));
}

static bool takes_lock(const struct raft_entry *entry, const struct command *unlock)
{
	struct wire_message m;
	struct command c;
	struct edit edit;

	if (entry->kind != RAFT_ENTRY_DATA || entry->bytes == 0 ||
	    shard_apply_type(entry->data) != WIRE_EDIT ||
	    !shard_apply_decode(entry->data, entry->bytes, &c) ||
	    !command_has_key(&c, unlock->key, unlock->key_bytes))
		return false;
	m = shard_apply_update(&c);
	edit = edit_of(&m);
	return edit_locks(&edit) && ((uint64_t)edit.number & LOCK_NONCE_MASK) == unlock->expected;
}

bool lock_owner_admits(struct raft_shard *rs, const uint8_t *data, uint32_t bytes)
{
	const uint64_t last = raft_last(rs->raft);
	const uint8_t type = shard_apply_type(data);
	uint64_t *edited_at, seen;
	struct command c;

	if ((type != WIRE_EDIT && type != WIRE_UNLOCK) || !shard_apply_decode(data, bytes, &c))
		return true;
	if (rs->edits.term != raft_term(rs->raft)) {
		rs->edits.term = raft_term(rs->raft);
		rs->edits.from = last;
	}
	edited_at = &rs->edits.latest[crc32c(c.key, c.key_bytes) % ARRAY_LEN(rs->edits.latest)];
	if (type == WIRE_EDIT) {
		*edited_at = last + 1;
		return true;
	}
	seen = last - min_u64(last, (uint32_t)((uint32_t)last - c.seen));
	for (uint64_t index = min_u64(max_u64(*edited_at, rs->edits.from), last); index > seen;
	     index--) {
		struct raft_entry entry;

		if (index <= raft_base(rs->raft))
			return false;
		raft_peek(rs->raft, index, &entry);
		if (takes_lock(&entry, &c)) {
			raft_verify_entry(rs->raft, &entry);
			return false;
		}
	}
	return true;
}
