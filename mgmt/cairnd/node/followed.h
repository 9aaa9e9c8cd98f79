/* SPDX-License-Identifier: Apache-2.0 */
/* How far the node has followed the cluster's shared configuration. */
#ifndef CAIRN_MGMT_CAIRND_NODE_FOLLOWED_H
#define CAIRN_MGMT_CAIRND_NODE_FOLLOWED_H

#include "mgmt/shared/shared_config.h"

/* Zero-initialise it. It belongs to cairnd's only thread. */
struct config_follow {
	bool is_active;
	bool has_merged;	     /* the event schedule_merged has been logged */
	struct shared_config shared; /* as last read */
	json_int_t revision;	     /* whose files the node has written */
	uint64_t digest;	     /* of that revision */
	uint64_t polled_ns;
	uint64_t excused_ns; /* when the node was last current, or not serving */
	json_t *tried;	     /* the missed change of settings that was last started */
	struct problem problem;
};

/* Returns a new object for the node's status. It has no secrets. */
json_t *config_follow_status(const struct config_follow *f);

#endif
