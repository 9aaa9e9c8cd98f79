/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_REPLICATION_CORE_READ_ONLY_H
#define CAIRN_REPLICATION_CORE_READ_ONLY_H

#include "replication/core/replica_common.h"

/*
 * Returns whether too few data nodes are in service for any update to commit. A Raft view keeps its
 * failed members, so there the answer depends on which nodes this one can reach.
 */
static inline bool read_only_holds(const struct replica *r)
{
	uint32_t copies = 0;

	if (r->config.engine == 0 || r->view.read_only) /* 0 is Hermes */
		return r->view.read_only;
	for (uint8_t n = 0; n < r->config.node_count; n++)
		copies += !(r->view.witnesses & replica_bit(n)) &&
			  (n == r->config.node || peer_is_heard(r, &r->peers[n]));
	return copies < r->view.copies_min;
}

#endif
