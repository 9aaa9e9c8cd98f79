/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Commits whole transactions in one round (docs/design/transactions.md). With the Hermes engine,
 * worker 0 of one member queues clients' programs (queue.c, upload.c) and evaluates them in batches
 * (leader.c), for which each worker fences and copies its keys (keys.c). On every node, worker 0
 * follows the resulting sequence record (record.c), and each worker installs its parts (parts.c).
 *
 * With the Raft engine, each worker instead runs the programs of the shards that it leads, and
 * appends them to their logs (groups.c).
 */
#ifndef CAIRN_DATAPLANE_SEQUENCER_SEQUENCER_H
#define CAIRN_DATAPLANE_SEQUENCER_SEQUENCER_H

#include "dataplane/large/large.h"

struct inbound;
struct sequencer;

/*
 * The memory is 64-byte aligned and need not be zeroed. sequencer_init returns NULL if the worker
 * has no sequencer, which all other functions accept.
 */
uint64_t sequencer_size(const struct worker_config *config, const struct superblock *sb);
struct sequencer *sequencer_init(void *mem, struct large *large);

/*
 * Handles a client's TXN, or a PIECE of its program. Returns false for any other PIECE. `named` is
 * the client whose permissions apply, or NULL.
 */
bool sequencer_receive(struct sequencer *q, const struct frame_info *info,
		       const struct wire_header *h, const struct wire_message *m,
		       const struct inbound *named);

/* Call once per poll iteration, after all messages and before any view. Returns the work done. */
uint32_t sequencer_poll(struct sequencer *q);
uint64_t sequencer_deadline_ns(const struct sequencer *q);

/*
 * Asserts the invariants. Tests call it after worker_poll. It reads the memory that the node's
 * workers share, so none of them may be running.
 */
void sequencer_check(const struct sequencer *q);

/* Returns whether the store has an entry for the sequence record, which is not a user's key. */
bool sequencer_has_record(const struct sequencer *q);

#endif
