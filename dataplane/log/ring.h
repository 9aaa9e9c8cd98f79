/* SPDX-License-Identifier: Apache-2.0 */
/* Accounting for the log's ring of segments and for the large values stored in it. */
#ifndef CAIRN_DATAPLANE_LOG_RING_H
#define CAIRN_DATAPLANE_LOG_RING_H

#include "replication/core/transfer/pieces.h"
#include "storage/wal.h"

#define RATE_UNIT      1024u
#define PASS_SHARE     16u /* a pass empties about this fraction of the used segments */
#define SEGMENTS_KNOWN 8u  /* recent segments whose starting Raft index is remembered */

/*
 * The location of live data (compaction.c) and the space that remains for other writers (space.c).
 * A "unit" is something that writes checkpoints: a shard, numbered by its index in base.own, or the
 * view service, which follows the last shard.
 */
struct ring {
	uint32_t below;	     /* segments before this one hold no live data */
	uint32_t upto;	     /* last segment that the current pass empties; 0 between passes */
	uint32_t urgent;     /* segments up to this one are emptied without pacing */
	uint32_t cursor;     /* the pass's position in the store; STORE_END after the last key */
	uint32_t prefetched; /* the live entries before this position have been prefetched */
	uint32_t segment;    /* newest segment at the last check */
	uint32_t effects_segment; /* last segment in which all shards logged their effects */
	uint64_t effects_written; /* bytes written to the log at that time */
	uint64_t written;	  /* bytes written to the log at the last check */
	uint64_t moved;		  /* bytes written by compaction */
	uint64_t records;	  /* records written by compaction */
	uint64_t relocations;	  /* of those, the records of keys */
	uint64_t positions;	  /* records of the peers' positions (membership/evidence.h) */
	uint64_t others;	  /* records from other writers at the last check */
	uint64_t others_at_write, moved_at_write; /* when `written` last grew */
	uint64_t counted;			  /* retained bytes at the last check */
	uint64_t moved_idle; /* bytes moved since `others` grew or `counted` shrank */
	uint32_t unit;	     /* unit being checkpointed */
	uint64_t piece;	     /* cursor in its checkpoint; 0 before the start */
	bool goes_on;	     /* the checkpoint resumes one that a crash interrupted */
	bool entries;	     /* the checkpoint includes unapplied Raft entries */
	uint64_t from;	     /* log sequence from which those entries are rewritten */

	int64_t owed;		     /* space that compaction needed at the last space_refresh */
	uint64_t moved_at_refresh;   /* `moved` at that time */
	uint64_t written_at_refresh; /* bytes written to the log at that time */
	uint32_t rate;		     /* bytes to relocate per RATE_UNIT bytes written */
	bool early;		     /* compaction need not start yet */
	bool short_at_start; /* the recovered log may violate the space invariant for a while */
	int64_t due;	     /* bytes to relocate now */
	bool active;	     /* compaction made progress in the last poll iteration */
	bool is_reading;     /* or it waits for the spill file, which also counts as `active` */

	uint32_t clocks_segment[SHARDS_MAX]; /* per unit: where its clocks were last relocated */
	/* Per unit: the oldest segment that its checkpoint needs. */
	uint32_t checkpoint_segment[SHARDS_MAX + 1];
	uint64_t state_bytes[SHARDS_MAX + 1]; /* checkpoint size, with headroom */
	uint32_t state_at[SHARDS_MAX + 1];    /* index in states_in to which it is accounted */
	/* The part of state_bytes that an interrupted checkpoint already wrote. */
	uint64_t partial_bytes[SHARDS_MAX + 1];
	uint32_t partial_segment[SHARDS_MAX + 1]; /* first segment of that part, or 0 */
	uint32_t partial_at[SHARDS_MAX + 1];	  /* its index in states_in */
	uint64_t states_in[SEGMENTS_MAX];	  /* checkpoint bytes by segment % SEGMENTS_MAX */
	uint32_t turn;				  /* see compaction_count_checkpoints */
	uint64_t checkpoint_bytes;		  /* sum of state_bytes */
	uint64_t checkpoint_left;		  /* unwritten bytes of the current checkpoint */
	uint64_t crash_reserve;			  /* space that interrupted checkpoints may waste */
	uint64_t deferred_bytes; /* checkpoint growth from state transfers waiting for space */
	/* Raft engine only. Figures for unapplied entries are as of the last count. */
	uint64_t unlogged;		  /* see compaction_on_apply */
	uint64_t unlogged_of[SHARDS_MAX]; /* the same per shard */
	uint64_t unapplied;		  /* log bytes of unapplied entries */
	uint64_t open_bytes[SHARDS_MAX];  /* per shard: those that may need rewriting */
	uint32_t open_at[SHARDS_MAX];	  /* index in open_in of the shard's oldest one */
	uint64_t open_in[SEGMENTS_MAX];	  /* open_bytes by segment % SEGMENTS_MAX */
	uint64_t entries_left; /* entry bytes that the current checkpoint has yet to rewrite */
	/* Last Raft index when each recent segment was opened, by segment % SEGMENTS_KNOWN. */
	uint64_t last_at[SHARDS_MAX][SEGMENTS_KNOWN];
};

/* The body that compaction is relocating. */
struct body_move {
	struct op_ts name;
	uint32_t piece;	  /* next fragment */
	uint32_t segment; /* segment that received the first fragment */
};

/* A body seen during recovery (body_location.c). */
struct body_copy {
	struct op_ts name;
	uint32_t seen;		      /* LRU stamp; 0 if the slot is unused */
	uint16_t segment[PIECES_MAX]; /* per fragment; the log's first segment is 1 */
};

#endif
