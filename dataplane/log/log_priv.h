/* SPDX-License-Identifier: Apache-2.0 */
/* log_priv.h: what the sources of the log are for one another. */
#ifndef CAIRN_DATAPLANE_LOG_LOG_PRIV_H
#define CAIRN_DATAPLANE_LOG_LOG_PRIV_H

#include "dataplane/log/log.h"

/* room_begin: a new segment, which gives up those that were emptied. False: not now. */
bool room_begin(struct log *l);

/*
 * room_free: bytes that can be appended now. room_ease: with so much left nobody has to wait: a
 * step fits, also when it has to begin a segment, and leaves the rest of the one before empty.
 * room_is_tight: less is left. room_untold: engine raft: so much may count again after a death.
 */
int64_t room_free(const struct log *l);
int64_t room_ease(const struct log *l);
bool room_is_tight(const struct log *l);
uint64_t room_untold(const struct log *l);

/*
 * room_counts: bytes of the log that count, with what may soon count no more. _counts_in: what must
 * be written again before this segment is free. _of_segment: what a free one takes in when only
 * moving goes on. room_turn: once a round.
 */
uint64_t room_counts(const struct log *l);
int64_t room_counts_in(const struct log *l, uint32_t segment);
int64_t room_of_segment(const struct log *l);
void room_turn(struct log *l);

/*
 * ring_count: what shards must tell grows with each update: 16 times in a segment. _count_open:
 * ring.open.. are as of now. _append: what is written again. _tell: engine raft: before anything
 * rests on what the shard has applied.
 */
void ring_count(struct log *l);
void ring_count_open(struct log *l);
uint64_t ring_append(struct log *l, const struct record *record);
void ring_tell(struct log *l, uint16_t shard);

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
 * log_body_half_moved: the large value of which some was written again, perhaps in the last life:
 * it is finished before others, whoever refers to it by now. BODY_NONE: there is none. _move:
 * writes the body's next piece again; true: that was the last one. _clear: nothing of what no key
 * refers to lies in segments up to this one; false: some more of it has been moved, call again.
 */
uint32_t log_body_half_moved(const struct log *l);
bool log_body_move(struct log *l, uint32_t body);
bool log_body_clear(struct log *l, uint32_t upto);

/*
 * log_body_half: of the body that is half moved: bytes that are, and all. It counts in segment
 * `from` until all are, and then in `to`. from 0: there is none.
 */
struct body_half {
	uint64_t moved, bytes;
	uint32_t from, to;
};
struct body_half log_body_half(const struct log *l);

#endif
