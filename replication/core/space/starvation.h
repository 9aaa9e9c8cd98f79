/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A Raft follower cannot append an entry without its large value. If it lacks the space for that
 * value, the deletes that would free space may come later in the log. Such a follower is *starved*,
 * and fetches a snapshot instead, unless it has applied everything that the leader has committed
 * (docs/design/large-values.md, Lack of space).
 */
#ifndef CAIRN_REPLICATION_CORE_SPACE_STARVATION_H
#define CAIRN_REPLICATION_CORE_SPACE_STARVATION_H

#include <stdbool.h>
#include <stdint.h>

struct replica;

/* Call whenever an APPEND is held back because its body is missing. `commit` is the leader's. */
void starvation_note(struct replica *r, uint64_t commit, uint64_t now_ns);

/* Returns whether the follower is starved for the entry at `index`, and no snapshot can help. */
bool starvation_blocks_commit(const struct replica *r, uint64_t index);

#endif
