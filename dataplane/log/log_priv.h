/* SPDX-License-Identifier: Apache-2.0 */
/* Interfaces shared by the sources in dataplane/log. */
#ifndef CAIRN_DATAPLANE_LOG_LOG_PRIV_H
#define CAIRN_DATAPLANE_LOG_LOG_PRIV_H

#include "dataplane/log/log.h"

/* Opens a new segment and releases the compacted ones. Returns false if it cannot yet. */
bool space_begin_segment(struct log *l);

/* Returns the bytes that can be appended now. */
int64_t space_free(const struct log *l);

/*
 * Returns the slack at which no append has to wait: a step fits even if it must open a segment and
 * waste the rest of the previous one. space_is_tight is true below this target.
 */
int64_t space_slack_target(const struct log *l);
bool space_is_tight(const struct log *l);

/* Raft engine: the value of ring.unlogged above which effects are logged. */
uint64_t space_unlogged_limit(const struct log *l);

/* Returns the live bytes plus those retained temporarily. */
uint64_t space_retained(const struct log *l);

/* Returns the bytes that must be relocated before this segment can be freed. */
int64_t space_retained_in(const struct log *l, uint32_t segment);

/* Returns the capacity of an empty segment when only compaction writes to it. */
int64_t space_per_segment(const struct log *l);
int64_t space_of_segment(uint32_t segment_bytes);

/* Returns space_slack_target for an empty log that also holds the view service's records. */
int64_t space_nominal_slack(uint32_t segment_bytes);

/* Call once per poll iteration. */
void space_poll(struct log *l);

/* Updates the checkpoint sizes, which grow with each update. Called 16 times per segment. */
void compaction_count_checkpoints(struct log *l);

/* Updates ring.unapplied and the ring.open_* arrays. */
void compaction_count_unapplied(struct log *l);

/* Appends a record on behalf of compaction and returns its sequence. */
uint64_t compaction_append(struct log *l, const struct record *record);

/* Raft engine: logs the effects of applied entries. Must precede any record that relies on them. */
void compaction_log_effects(struct log *l, uint16_t shard);

/* The same before memory is reused. Returns false if the log has no space. */
bool compaction_log_release(struct log *l, uint16_t shard);

/* Returns whether the entry's body is complete, or true if the entry has no body. */
bool log_body_has(const struct log *l, const struct entry *e);

/* Recovery: records that this fragment is in the segment being replayed. */
void log_body_place(struct log *l, uint32_t body, uint32_t piece);

/* Recovery: places the result of a splice in the segment of its base. */
void log_body_place_with(struct log *l, uint32_t body, uint32_t base);

/* Recovery: frees the oldest body that nothing refers to. Returns false if there is none. */
bool log_body_evict(struct log *l);

/* Recovery: fixes the body's segment, so that its key can be accounted to the same one. */
void log_body_settle(struct log *l, uint32_t body);

/* End of recovery: resumes the interrupted relocation of a complete body. */
void log_body_resume(struct log *l);

/*
 * End of recovery: hides the idle bodies in segments before `below`. The log is about to release
 * those segments, so nothing may refer to these bodies again. The collector logs their drops.
 */
void log_body_hide_idle(struct log *l, uint32_t below);

/*
 * Returns the partly relocated body, or BODY_NONE. The relocation may date from before a restart.
 * Compaction finishes this body first, regardless of what refers to it now.
 */
uint32_t log_body_moving(const struct log *l);

/* Relocates the body's next fragment, or sets ring.is_reading. Returns true after the last one. */
bool log_body_move(struct log *l, uint32_t body);

/*
 * Returns true if no unreferenced body remains in segments up to `upto`. Otherwise relocates one
 * fragment or drops one body, and the caller must call again.
 */
bool log_body_clear(struct log *l, uint32_t upto);

/*
 * Progress of the partly relocated body: `moved` of `bytes`. The body is accounted to segment
 * `from` until it has moved completely, and then to `to`. `from` is 0 if there is no such body.
 */
struct body_progress {
	uint64_t moved, bytes;
	uint32_t from, to;
};
struct body_progress log_body_progress(const struct log *l);

#endif
