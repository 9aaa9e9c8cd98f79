/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A large FLUSHDB keeps the keys that change while it runs. Meanwhile, nodes therefore refuse the
 * updates that could preserve a key's old contents (replication/core/flush_marker.h).
 */
#ifndef CAIRN_DATAPLANE_SHARDS_FLUSH_GUARD_H
#define CAIRN_DATAPLANE_SHARDS_FLUSH_GUARD_H

#include "dataplane/shards/shards.h"

/* The worker that stores the marker publishes its rules to all workers. */
void flush_guard_housekeep(struct shards *s);

/* Return whether a client's update, or a valid program, must get BUSY. */
bool flush_guard_refuses(struct shards *s, const struct wire_message *m);
bool flush_guard_refuses_program(struct shards *s, const uint8_t *program, uint32_t bytes);

#endif
