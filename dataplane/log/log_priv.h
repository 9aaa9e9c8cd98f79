/* SPDX-License-Identifier: Apache-2.0 */
/* log_priv.h: what the sources of the log are for one another. */
#ifndef CAIRN_DATAPLANE_LOG_LOG_PRIV_H
#define CAIRN_DATAPLANE_LOG_LOG_PRIV_H

#include "dataplane/log/log.h"

/* space_begin_segment: a new segment, which gives up those that were emptied. False: not now. */
bool space_begin_segment(struct log *l);

/*
 * space_free: bytes that can be appended now. space_slack_target: with so much left nobody has to
 * wait: a step fits, also when it has to begin a segment, and leaves the rest of the one before
 * empty. space_is_tight: less is left. space_unlogged_limit: engine raft: so much may count again
 * after a death.
 */
int64_t space_free(const struct log *l);
int64_t space_slack_target(const struct log *l);
bool space_is_tight(const struct log *l);
uint64_t space_unlogged_limit(const struct log *l);

/*
 * space_retained: bytes of the log that count, with what may soon count no more. _counts_in: what
 * must be written again before this segment is free. _of_segment: what a free one takes in when
 * only moving goes on. space_poll: once a round.
 */
uint64_t space_retained(const struct log *l);
int64_t space_retained_in(const struct log *l, uint32_t segment);
int64_t space_per_segment(const struct log *l);
void space_poll(struct log *l);

/*
 * compaction_count_checkpoints: what shards must tell grows with each update: 16 times in a
 * segment. _count_open: ring.open.. are as of now. _append: what is written again. _tell: engine
 * raft: before anything rests on what the shard has applied.
 */
void compaction_count_checkpoints(struct log *l);
void compaction_count_unapplied(struct log *l);
uint64_t compaction_append(struct log *l, const struct record *record);
void compaction_log_effects(struct log *l, uint16_t shard);

/* log_body_has: what the entry's value refers to is here; true if it refers to nothing. */
bool log_body_has(const struct log *l, const struct entry *e);

/*
 * Recovery. log_body_place: a piece stands in the segment at hand. _settle: a key follows, which
 * counts where its body does. _resume: at its end: of a body that is whole some was written again:
 * that goes on where it stopped. _free_idle: then: the log gives up all segments below this one,
 * and with them bodies that nobody waits for: nothing may refer to them any more.
 */
void log_body_place(struct log *l, uint32_t body, uint32_t piece);
void log_body_settle(struct log *l, uint32_t body);
void log_body_resume(struct log *l);
void log_body_free_idle(struct log *l, uint32_t below);

/*
 * log_body_moving: the large value of which some was written again, perhaps in the last life:
 * it is finished before others, whoever refers to it by now. BODY_NONE: there is none. _move:
 * writes the body's next piece again; true: that was the last one. _clear: nothing of what no key
 * refers to lies in segments up to this one; false: some more of it has been moved, call again.
 */
uint32_t log_body_moving(const struct log *l);
bool log_body_move(struct log *l, uint32_t body);
bool log_body_clear(struct log *l, uint32_t upto);

/*
 * log_body_progress: of the body that is half moved: bytes that are, and all. It counts in segment
 * `from` until all are, and then in `to`. from 0: there is none.
 */
struct body_progress {
	uint64_t moved, bytes;
	uint32_t from, to;
};
struct body_progress log_body_progress(const struct log *l);

#endif
