/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wal.h: the write-ahead log of one worker: one device, one stream of batches, group commit.
 * Records are appended to an open batch; wal_submit seals it and starts one contiguous durable
 * write, as soon as fewer than batches_in_flight_max are under way. While they are, the next batch
 * grows: that is the group commit. It waits for more records only for the configured interval, or
 * if its caller asks (wal_hold). Batches become durable in order: completions that overtake
 * are held.
 *
 * A log that has been idle for seal_ns writes an empty batch, whose head states that the batch
 * before it is durable: from then on damage to that one is rot, not a torn tail.
 *
 * The log is a ring. Its file consists of segments, pieces of one size; records go to the newest
 * segment until wal_begin starts another one, which takes the place of one that is not needed any
 * more. What of that still counts must have been written again by then: by the log's owner, who
 * has it in memory.
 */
#ifndef CAIRN_STORAGE_WAL_H
#define CAIRN_STORAGE_WAL_H

#include "storage/record.h"
#include "storage/superblock.h"

struct wal;

struct wal_config {
	uint32_t batch_bytes_max;	/* head and padding included; multiple of BLOCK_BYTES,
					 * <= BLOCKDEV_TRANSFER_MAX, room for at least one record */
	uint32_t batches_in_flight_max; /* 1..WAL_DEPTH_MAX */
	uint64_t seal_ns;		/* idle time before the tail is sealed; 0: never */
	uint64_t interval_ns;		/* minimum time between batches that are not full */
};

#define WAL_DEPTH_MAX 4u

struct wal_counters {
	uint64_t records, batches, bytes, seals;
	uint64_t full;		/* submits after which not even one record fitted */
	uint64_t segments;	/* begun */
	uint64_t scrubbed;	/* segments that wal_scrub has read */
	uint64_t damaged;	/* places that it found damaged */
	uint64_t mended;	/* of those, how many no start will read any more */
	uint64_t damage_offset; /* of the last one */
};

uint64_t wal_size(const struct wal_config *config);

/* wal_init: in mem (BLOCK_BYTES aligned, the caller's) over dev, whose superblock is *sb. */
struct wal *wal_init(void *mem, const struct wal_config *config, struct blockdev *dev,
		     const struct superblock *sb);

/*
 * Recovery, before the first append; blocks. Call wal_recover_next until it returns <= 0; records
 * come in log order and point into the log's own memory until the next call.
 *   1: *ret_record filled; 0: end of the log, the log may now be written, unless it is one of
 *   SUPERBLOCK_FORMAT_GROW, which stays as it is;
 *   -EBADMSG: a batch that was durable is damaged (rot): *ret_offset says where; the log refuses
 *   writes for good. Other negatives: the device's error. Recovery changes nothing on the device;
 * where reads may come from a cache it writes the last batches once more, as they are.
 */
int wal_recover_next(struct wal *w, struct record *ret_record, uint64_t *ret_offset);

/*
 * wal_recover_ahead: kind, key and value of the next record that was not looked at yet, among those
 * of the batch at hand that wal_recover_next has still to give. False: there is none now.
 */
bool wal_recover_ahead(struct wal *w, struct record *ret_record);

/* wal_recovered_torn: bytes of a torn, never acknowledged tail that recovery cut off (0: none). */
uint64_t wal_recovered_torn(const struct wal *w);

/*
 * wal_recovered_doubt: 0; or the disk cannot read its blocks from this offset on, just where the
 * log ends, and nothing tells whether they held something that was acknowledged: at most the last
 * batches of the life before. The log goes on without them, and writes over them.
 */
uint64_t wal_recovered_doubt(const struct wal *w);

/*
 * wal_continue: the log is new, and goes on from another one: its batches are numbered above
 * `extent` (wal_extent), its segments above `segment`; `wrote` was that one's
 * wal_last_incarnation, and what is written now counts as written by that. After recovery, before
 * anything is begun. wal_go_on: all that counts is here, durably: from now on this life writes. The
 * superblock is *sb now; its `moved` says how many batches that took: wal_extent is what it was.
 */
void wal_continue(struct wal *w, uint64_t extent, uint32_t segment, uint32_t wrote);
void wal_go_on(struct wal *w, const struct superblock *sb);

/*
 * wal_front: what struct wal begins with; the log alone writes it. wal_seq_next: the sequence the
 * next appended record gets: 1, 2, ... since this start. A worker asks so often that a call would
 * cost more than the answer.
 */
struct wal_front {
	uint64_t record_next;
	const uint8_t *last_record;
};

static inline uint64_t wal_seq_next(const struct wal *w)
{
	return ((const struct wal_front *)(const void *)w)->record_next;
}

/* The encoded record that wal_append has just written. Valid until the next call on `w`. */
static inline const uint8_t *wal_last_record(const struct wal *w)
{
	return ((const struct wal_front *)(const void *)w)->last_record;
}

/*
 * wal_can_append: n records of the largest size surely fit now: in open batches, and in the
 * segment; wal_batches_fit, wal_segment_fits: one of the two. wal_append: appends one record;
 * returns its sequence. Must not be called when it cannot fit. wal_append_again: one that the log
 * has already, which nobody waits for. wal_padding: bytes that records may
 * still fill without a longer write of the open batch; 0: it has none yet.
 */
bool wal_can_append(const struct wal *w, uint32_t n);
bool wal_batches_fit(const struct wal *w, uint32_t n);
bool wal_segment_fits(const struct wal *w, uint32_t n);
uint64_t wal_append(struct wal *w, const struct record *record);
uint64_t wal_append_again(struct wal *w, const struct record *record);
uint32_t wal_padding(const struct wal *w);

/*
 * Segments are numbered 1, 2, ... wal_segment: the newest one, 0: none was begun yet; during
 * recovery: that of the record at hand. wal_first: the oldest one that a start would read.
 * wal_segment_of: where the record of that sequence lies, or an older one; 0, it was recovered:
 * wal_first.
 */
uint32_t wal_segment(const struct wal *w);
uint32_t wal_first(const struct wal *w);
uint32_t wal_segment_of(const struct wal *w, uint64_t seq);

/* During recovery: whether a segment has been freed since the current record was written. */
bool wal_recover_is_compacted(const struct wal *w);

/*
 * wal_begin: from now on records go to a new segment, and a start will read from segment `first`
 * on, which is not lower than it was. wal_can_begin: there is a place for it, and a batch.
 */
bool wal_can_begin(const struct wal *w, uint32_t first);
void wal_begin(struct wal *w, uint32_t first);

/*
 * wal_room: bytes left in the newest segment. wal_spare_segments: how many can be begun before
 * older ones must have gone. wal_segments: all there are places for.
 */
uint64_t wal_room(const struct wal *w);
uint32_t wal_spare_segments(const struct wal *w);
uint32_t wal_segments(const struct wal *w);

/* wal_used_bytes: of the file, from the oldest segment that is needed to the end. */
uint64_t wal_used_bytes(const struct wal *w);

/* wal_submit: starts what may be started. 0 or a negative errno, which is final (wal_failed). */
int wal_submit(struct wal *w, uint64_t now_ns);

/* Until then, wal_submit writes the open batch only if it is full. 0 ends the hold. */
void wal_hold(struct wal *w, uint64_t until_ns);

/* Returns the size of the open batch. */
uint32_t wal_open_bytes(const struct wal *w);

/* The log reports its write times to this estimator, and the caller paces updates by it. */
struct pace *wal_pace(struct wal *w);

/* Like wal_submit, but without waiting. A caller that then blocks on the disk must use this. */
int wal_flush(struct wal *w, uint64_t now_ns);

/*
 * wal_poll: takes completions. Returns the highest sequence up to which every record is durable.
 * After an error it never moves again.
 */
uint64_t wal_poll(struct wal *w);

/* wal_submitted: likewise, up to which the write of every record has begun. */
uint64_t wal_submitted(const struct wal *w);

/*
 * wal_scrub: now and then, some milliseconds apart: reads a little of what counts, when it is time,
 * so that all of it but the newest segment is read once in round_ns; 0: never. At most one short
 * read is under way, and it begins when nothing is being written, if there is such a moment.
 * wal_damaged: the newest segment that it found damaged, and that a start would read; 0: none. The
 * owner has what counts in it, and mends it: writes that again, and begins a segment that gives it
 * up. Until then nothing more is read.
 */
void wal_scrub(struct wal *w, uint64_t now_ns, uint64_t round_ns);
uint32_t wal_damaged(const struct wal *w);

/* wal_failed: 0, or the negative errno of the first write that failed; final. */
int wal_failed(const struct wal *w);

/*
 * wal_busy: batches are waiting or in flight (false after a failure). wal_deadline_ns: when
 * wal_submit would seal the idle tail; UINT64_MAX: not at all as things stand.
 */
bool wal_busy(const struct wal *w);
uint64_t wal_deadline_ns(const struct wal *w);

/* Returns the age of the oldest write that records wait for, or 0 if there is none. */
uint64_t wal_pending_ns(const struct wal *w, uint64_t now_ns);

/*
 * wal_latency_ns: how long a durable write takes: mean of the last ones, halved for every second
 * without one; or the age of the oldest that is under way, if that is more.
 */
uint64_t wal_latency_ns(const struct wal *w, uint64_t now_ns);

/*
 * wal_extent: how much the log holds durably: it never falls, over all starts, unless the disk is
 * put back to an older copy. wal_last_incarnation: the newest incarnation whose records were
 * recovered; 0: none.
 */
uint64_t wal_extent(const struct wal *w);
uint32_t wal_last_incarnation(const struct wal *w);

/* While seals are paused, an idle log does not grow. */
void wal_pause_seals(struct wal *w, bool is_paused);

/* wal_clear_forgot: the superblock need not say any more that the disk had forgotten something. */
void wal_clear_forgot(struct wal *w);

/* Whether a restart could still find superblock.forgot set. */
bool wal_is_stale(const struct wal *w);

/*
 * wal_announce: who reads the log must know these features from now on (superblock.h): what is
 * written next waits until the superblock says so. wal_append does it for large values.
 */
void wal_announce(struct wal *w, uint32_t features);

/* Whether the superblock still lacks a feature that was announced. */
bool wal_is_announcing(const struct wal *w);

/* Clears features that a reader of the durable log no longer needs. */
void wal_retract(struct wal *w, uint32_t features);

const struct wal_counters *wal_counters(const struct wal *w);

#endif
