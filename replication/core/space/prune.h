/* SPDX-License-Identifier: Apache-2.0 */
/*
 * prune.h: keeps a Hermes shadow that is short of space in the view until it has removed its
 * obsolete keys (docs/design/hermes.md, Lack of space).
 *
 * Such a shadow is *pruning*. It may be unable to store an update before the sweep that ends its
 * first walk (hermes/join.c), and an exclusion would restart that walk. Its HELLOs therefore ask
 * the members not to report it for overdue ACKs. A worker's shards share one store, so they all ask
 * for as long as none of their walks has stalled.
 */
#ifndef CAIRN_REPLICATION_CORE_SPACE_PRUNE_H
#define CAIRN_REPLICATION_CORE_SPACE_PRUNE_H

#include "replication/core/step.h"

struct replica;

/* Returns whether this node is a shadow that is short of space and may hold obsolete keys. */
bool prune_is_running(const struct replica *r);

/* Returns whether this shard may hold obsolete keys, and its walk is not expected to end. */
bool prune_is_stalled(const struct replica *r);

/* Sets whether the shard's HELLOs ask the members to wait. */
void prune_request_wait(struct replica *r, bool wait);

/*
 * Marks a COPY whose value does not fit. A pruning shadow or a Raft replica accepts the result
 * without space or a body, and defers the key. A peer's message always has status 0.
 */
static inline struct wire_message prune_refused_copy(const struct wire_message *copy)
{
	struct wire_message refused = *copy;

	refused.status = STATUS_NO_SPACE;
	return refused;
}

/* Returns the bitmap of the shadows that have asked this node to wait. */
uint8_t prune_awaited_shadows(const struct replica *r);

/* Write and read the request in a HELLO. */
void prune_fill_hello(struct replica *r);
void prune_on_hello(struct replica *r, const struct event *ev);

#endif
