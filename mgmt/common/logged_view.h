/* SPDX-License-Identifier: Apache-2.0 */
/* logged_view.h: finds the newest membership state among log records, without running Raft. */
#ifndef CAIRN_MGMT_COMMON_LOGGED_VIEW_H
#define CAIRN_MGMT_COMMON_LOGGED_VIEW_H

#include "replication/membership/membership.h"
#include "storage/record.h"

struct logged_view {
	uint64_t index; /* of the entry or snapshot that holds the state; 0 if none was found */
	uint32_t term;
	struct membership_state state; /* not necessarily committed */
};

/* logged_view_add: accepts any record, in any order. Returns true if it replaced the state. */
bool logged_view_add(struct logged_view *view, const struct record *record);

#endif
