/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/logged_view.h"

#include "replication/core/wire/raft_wire.h"

bool logged_view_add(struct logged_view *view, const struct record *record)
{
	const bool snapshot = record->kind == RECORD_RAFT_SNAPSHOT;
	const uint32_t skip = snapshot ? RAFT_CONF_BYTES : 0;
	struct membership_state state;
	struct raft_record raft;
	const struct raft_entry *e = &raft.entry;

	if (record->shard != RECORD_SHARD_VIEW || (!snapshot && record->kind != RECORD_RAFT_ENTRY))
		return false;
	record_to_raft(record, &raft);
	if (!snapshot && e->kind != RAFT_ENTRY_DATA)
		return false;
	if (e->term < view->term || (e->term == view->term && e->index < view->index))
		return false;
	if (e->bytes < skip || !membership_state_decode(e->data + skip, e->bytes - skip, &state))
		return false;
	membership_state_resolve(&state, (uint32_t)e->index);
	*view = (struct logged_view) { e->index, e->term, state };
	return true;
}
