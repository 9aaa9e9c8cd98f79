/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks the outcomes of client updates in the session table, so that retries can be resolved. */
#ifndef CAIRN_REPLICATION_HERMES_OUTCOME_H
#define CAIRN_REPLICATION_HERMES_OUTCOME_H

#include "replication/core/replica_common.h"

struct op;

/* Records that a Valid key's update took effect, before the entry changes. */
void outcome_settle_valid(struct replica *r, const struct entry *e);
/* A combined update is settled as soon as it is Valid. This releases its manifest. */
void outcome_commit_combined(struct replica *r, struct entry *e);
/* Records the fate of the key's update when that of an INV, COPY or log record supersedes it. */
void outcome_settle_by(struct replica *r, const struct entry *e, const struct wire_message *m);
/* Likewise, for an update with this base. A base of {0, 0} is unknown, and records nothing. */
void outcome_settle_from(struct replica *r, const struct entry *e, struct op_ts base);
/* Records that this node has started the op's request with this timestamp. */
void outcome_start(struct replica *r, struct op *op, struct op_ts ts);
/* Returns whether this node cannot tell which requests the update executes. */
bool outcome_is_anonymous(const struct replica *r, const struct wire_message *m);
/* outcome_note: remembers whose update this is; returns the link for entry->outcome. */
uint32_t outcome_note(struct replica *r, const struct wire_message *m, uint64_t key,
		      enum outcome_fate fate);
/*
 * outcome_succeed: of nearly every INV: somebody's blind write, made from the key's update, and the
 * newest that its client has asked for. Settles the one, and notes the other. Returns the link for
 * entry->outcome; 0: it is not that, and nothing was done.
 */
uint32_t outcome_succeed(struct replica *r, const struct entry *e, const struct wire_message *m);
/* outcome_note_stale: one overtaken before it came; returns the sequence of its record, or 0. */
uint64_t outcome_note_stale(struct replica *r, const struct wire_message *m, uint64_t key,
			    struct actions *a);

#endif
