/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a node that is joining, for the checks of whether the data fits on it. */
#ifndef CAIRN_DATAPLANE_SPACE_JOINING_H
#define CAIRN_DATAPLANE_SPACE_JOINING_H

#include "dataplane/shards/shards.h"
#include "replication/replica_inspect.h"

/* Returns false for a worker without shards. */
static inline bool joining_is_shadow(const struct shards *s)
{
	return s->base->shard_count != 0 &&
	       (replica_view(s->base->own[0])->shadows >> s->base->sb.node & 1);
}

/* Returns whether, for any shard, all other members are reachable and report free space. */
static inline bool joining_members_have_space(const struct shards *s)
{
	for (uint16_t i = 0; i < s->base->shard_count; i++)
		if (replica_status(s->base->own[i]).others_have_room)
			return true;
	return false;
}

#endif
