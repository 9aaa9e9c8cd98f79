/* SPDX-License-Identifier: Apache-2.0 */
/*
 * superblock.h: who a device belongs to, in its first two blocks. Two copies, written one after the
 * other, so that a crash leaves at least one; the valid copy with the higher generation counts.
 * Copy of generation g is block g % 2. Opening for service writes the next incarnation into both
 * and waits for them to be durable before anything is sent: then no single damaged copy can make a
 * node use an incarnation twice.
 *
 * Copy (first 128 bytes of its block, rest zero; docs/design/storage-format.md)
 *   0  u64 magic "CAIRNSUP"   8  u32 format           12  u32 CRC32C of bytes 8..11, 16..127
 *  16  u64 generation        24  u64 cluster id       32  u64 disk id (random, at format)
 *  40  u64 shape fingerprint 48  u64 device bytes     56  u32 incarnation
 *  60  u16 shard count       62  u8 node              63  u8 node count
 *  64  u16 stream            66  u16 stream count     68  u8 engine         69  u8 flags
 *  70  u8 forgot             71  zero byte            72  u64 format 3: blank from
 *  80  u32 segment bytes     84  u32 features         88  u64 versions above   96  u64 moved
 * 104  u64 cluster id before  112  16 zero bytes
 *
 * Format 3 is still read. Its log is one piece from LOG_OFFSET on, which was only ever written to
 * at its end; a node that finds one copies what lives into a log of today's format (worker.h).
 *
 * Format 4 becomes 5 on the disk with the first feature: releases that know none refuse 5, and say
 * that a newer one wrote it. Who never uses any may go back to them.
 */
#ifndef CAIRN_STORAGE_SUPERBLOCK_H
#define CAIRN_STORAGE_SUPERBLOCK_H

#include "replication/core/types.h"
#include "storage/blockdev.h"

#define SUPERBLOCK_MAGIC 0x5055534e52494143ull
/* 1: records without a request id; 2: membership fixed at format; 3: a log that only grew */
#define SUPERBLOCK_FORMAT      4u
#define SUPERBLOCK_FORMAT_GROW 3u
#define SUPERBLOCK_FORMAT_MORE 5u /* 4 with features: only on the disk */
#define SUPERBLOCK_COPIES      2u
#define SUPERBLOCK_BYTES       128u
/* LOG_OFFSET: where the log starts on the device. */
#define LOG_OFFSET (SUPERBLOCK_COPIES * BLOCK_BYTES)

struct superblock {
	uint32_t format; /* SUPERBLOCK_FORMAT or SUPERBLOCK_FORMAT_GROW */
	uint64_t generation;
	uint64_t cluster;
	uint64_t disk_id;
	uint64_t fingerprint;
	uint64_t device_bytes;
	uint32_t incarnation;
	uint16_t shard_count;
	uint16_t stream; /* which worker's log this is */
	uint16_t stream_count;
	uint8_t node;
	uint8_t node_count;  /* numbers a node may have; NODES_MAX where nodes come and go */
	uint8_t engine;	     /* enum membership_engine; the raft engine is another shape */
	uint8_t flags;	     /* SUPERBLOCK_* */
	bool forgot;	     /* an older copy was put back: it lacks what this node had promised */
	uint64_t blank_from; /* format 3: nothing was written from this offset on; 0: not known */
	uint32_t segment_bytes;	 /* the log consists of pieces of this size */
	uint32_t features;	 /* FEATURE_*: what a reader must know beyond the format */
	uint64_t versions_above; /* founders: the cluster's versions begin above it */
	uint64_t moved;		 /* batches that only brought the log here (wal_extent) */
	uint64_t before;	 /* unsafe recovery: the cluster id until then; 0: there was none */
};

#define SEGMENTS_MIN	  6u /* of a log: one is written, one comes next, the others hold data */
#define SEGMENTS_MAX	  16384u
#define SEGMENT_BYTES_MIN (64u << 10)

#define SUPERBLOCK_JOINING 0x01u /* formatted to join: founds nothing, is told who takes part */
#define SUPERBLOCK_WITNESS 0x02u /* formatted to vote, not to hold data */

#define FEATURE_BODIES	 0x01u /* there may be large values: RECORD_BODY, and metadata */
#define FEATURE_VERSIONS 0x02u /* versions of the cluster begin above some number */
#define FEATURE_BEGUN	 0x04u /* unsafe recovery is not finished: no node may start with it */
#define FEATURE_EDITS	 0x08u /* there may be deadlines, RECORD_CLOCKS, and EDITs in a Raft log */
#define FEATURE_SEALS	 0x10u /* a Raft hard state may have a sealed term */
#define FEATURE_PRUNING	 0x20u /* temporary: an unfinished Raft snapshot has pruned keys */
#define FEATURE_SEQUENCE                                                                      \
	0x100u		    /* there may be a sequence record, whose parts a start must apply \
			     */
#define FEATURE_LOCKS 0x80u /* there may be locks, and steps of transactions in a Raft log */
#define FEATURE_EVIDENCE                                                                      \
	0x400u		    /* the log holds writes that the cluster has lost: leave it alone \
			     */
#define FEATURE_LONG 0x800u /* there may be inline values above VALUE_BYTES_MAX */

#define FEATURE_SPLICED 0x10000u /* there may be a RECORD_SPLICE */

#define FEATURE_RAISED_EARLIER 0x3200u /* one bit for each earlier cluster version */
#define FEATURE_RAISED_0_7     0x4000u /* the cluster version may be 0.7.0 or later */
#define FEATURE_RAISED_0_8     0x8000u /* the cluster version may be 0.8.0 or later */

#define FEATURES_KNOWN                                                                          \
	(FEATURE_BODIES | FEATURE_VERSIONS | FEATURE_BEGUN | FEATURE_EDITS | FEATURE_SEALS |    \
	 FEATURE_EVIDENCE | FEATURE_LOCKS | FEATURE_PRUNING | FEATURE_SEQUENCE | FEATURE_LONG | \
	 FEATURE_SPLICED | FEATURE_RAISED_EARLIER | FEATURE_RAISED_0_7 | FEATURE_RAISED_0_8)

/*
 * Returns the features that a log needs before it records this cluster version (enum release). An
 * earlier release would skip such a cluster state, so it must refuse the log.
 */
uint32_t superblock_version_features(uint8_t version);

/* superblock_segment_bytes: a good size of segments for a log file of so many bytes. */
uint32_t superblock_segment_bytes(uint64_t device_bytes);

/* superblock_segments: how many there are. */
static inline uint32_t superblock_segments(const struct superblock *sb)
{
	return (uint32_t)((sb->device_bytes - LOG_OFFSET) / sb->segment_bytes);
}

/* superblock_fingerprint: hash of cluster id, node count and shard count: the cluster's shape. */
uint64_t superblock_fingerprint(uint64_t cluster, uint8_t node_count, uint16_t shard_count);

/* superblock_shape: the fingerprint that belongs to what *sb says, its engine included. */
uint64_t superblock_shape(const struct superblock *sb);

/* superblock_encode, superblock_decode: one BLOCK_BYTES copy. decode: false when not valid. */
void superblock_encode(uint8_t *block, const struct superblock *sb);
bool superblock_decode(const uint8_t *block, struct superblock *ret_sb);

/*
 * superblock_parse: the same, with the reason: 0; -ENODATA: all zero; -EPROTONOSUPPORT: intact, of
 * another format, which *ret_sb names, or with features that are not known here; -EBADMSG: neither.
 * superblock_ok: every field is in its range.
 */
int superblock_parse(const uint8_t *block, struct superblock *ret_sb);
bool superblock_ok(const struct superblock *sb);

/* superblock_disk: a disk id as the nodes agree on it, never 0. */
static inline uint32_t superblock_disk(uint64_t disk_id)
{
	uint32_t folded = (uint32_t)(disk_id ^ disk_id >> 32);

	return folded != 0 ? folded : 1;
}

/*
 * superblock_format: writes both copies (generation 1 and 2, incarnation 0) in today's format and
 * zeroes the first log block. segment_bytes 0: a good size. scratch: BLOCK_BYTES, aligned. Blocks.
 * 0 or a negative errno.
 */
int superblock_format(struct blockdev *dev, uint8_t *scratch, const struct superblock *sb);

/*
 * superblock_read: the newest valid copy; with the other one damaged, or one that the disk cannot
 * read, it may be an old one, whose blank_from counts no more: 0. -ENODATA: both copies are blank
 * (never formatted); -EBADMSG: no valid copy, and not blank; -EPROTONOSUPPORT: intact, but of
 * another format than ours, which is all that *ret_sb then says (format; the rest is zero): a newer
 * release wrote it, or an older one, whose data must be exported with that release and imported
 * after a new format; -ENXIO: the device is smaller than it was at format (*ret_sb is filled if a
 * copy was left to read, device_bytes says how large it was); or the device's error. Blocks.
 */
int superblock_read(struct blockdev *dev, uint8_t *scratch, struct superblock *ret_sb);

/*
 * superblock_damaged_copy: after a superblock_read that gave 0: the copy, 0 or 1, that is not
 * intact, which superblock_advance will write anew; -ENOENT: both are; or the device's error.
 */
int superblock_damaged_copy(struct blockdev *dev, uint8_t *scratch);

/*
 * superblock_log_is_used: something was written behind the superblock since the format: the first
 * batch lies there, whatever came later. 1, 0, or the device's error. Blocks.
 */
int superblock_log_is_used(struct blockdev *dev, uint8_t *scratch);

/*
 * superblock_begin: starts the write of *sb as the next generation, over the older copy; the other
 * one stays, so *sb must have its incarnation. scratch stays untouched until the completion, whose
 * token is `token`. 0 or a negative errno.
 */
int superblock_begin(struct blockdev *dev, uint64_t token, uint8_t *scratch, struct superblock *sb);

/*
 * superblock_advance: makes the next incarnation, sb->incarnation + 1 or floor if that is more,
 * durable in both copies (generation + 1, then generation + 2; the older copy is overwritten
 * first) and updates *sb. -EOVERFLOW when incarnations are used up. Blocks.
 */
int superblock_advance(struct blockdev *dev, uint8_t *scratch, struct superblock *sb,
		       uint32_t floor);

#endif
