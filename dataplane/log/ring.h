/* SPDX-License-Identifier: Apache-2.0 */
/* ring.h: what the log knows of its ring of segments, and of large values in it. */
#ifndef CAIRN_DATAPLANE_LOG_RING_H
#define CAIRN_DATAPLANE_LOG_RING_H

#include "replication/core/pieces.h"
#include "storage/wal.h"

#define RATE_UNIT      1024u
#define SEGMENTS_KNOWN 8u /* the newest ones: where in the log of a Raft shard they began */

/*
 * ring: what of the log still counts, and where it lies (compaction.c); and what that
 * leaves to others (space.c). A unit is a shard, by index in base.own, or, behind them, the
 * view service.
 */
struct ring {
	uint32_t below;	  /* nothing that counts lies in segments below this one */
	uint32_t upto;	  /* the pass under way empties all up to this one; 0: there is none */
	uint32_t cursor;  /* of that pass, in the store; STORE_END: all keys were looked at */
	uint32_t segment; /* the newest one, when last looked at */
	uint32_t
		effects_segment; /* in that segment all shards have told of what they had applied */
	uint64_t written;	 /* by the log, when last looked at */
	uint64_t moved;		 /* bytes written again */
	uint64_t records;	 /* that did so */
	uint64_t others;	 /* records of others, when last looked at */
	uint64_t counted;	 /* bytes that counted, when last looked at */
	uint64_t moved_idle; /* bytes written again since one of those came, or some counted no more
			      */
	uint32_t unit;	     /* that is being restated */
	uint64_t piece;	     /* of that; 0: none yet */
	bool goes_on;	     /* where the last life stopped */
	bool entries;	     /* with those of its Raft log that are not applied, */
	uint64_t from;	     /* written from this sequence on */

	int64_t owed;		     /* room that moving needs, when last looked at, */
	uint64_t moved_at_refresh;   /* `moved` then, */
	uint64_t written_at_refresh; /* and what the log had written */
	uint32_t rate;		     /* bytes to write again for each RATE_UNIT that is written */
	bool early;		     /* nothing needs to move yet */
	bool short_at_start; /* the log broke the rule when it was read, and may for a while */
	int64_t due;	     /* bytes to write again now */
	bool active;	     /* in the last round some were */

	uint32_t checkpoint_segment[SHARDS_MAX +
				    1];	      /* by unit: the segment from which on it has all */
	uint64_t state_bytes[SHARDS_MAX + 1]; /* by unit: that it must tell, with room to grow */
	uint32_t state_at[SHARDS_MAX + 1];    /* by unit: where in states_in they count */
	/* Of that, what the log has of a telling which a death ended, */
	uint64_t partial_bytes[SHARDS_MAX + 1];
	uint32_t partial_segment[SHARDS_MAX + 1]; /* from this segment on; 0: there is none */
	uint32_t partial_at[SHARDS_MAX + 1];	  /* and where they count */
	uint64_t states_in[SEGMENTS_MAX];	  /* their sums, by segment % SEGMENTS_MAX */
	uint32_t turn;		   /* to be counted: see compaction_count_checkpoints */
	uint64_t checkpoint_bytes; /* the sum of all */
	uint64_t checkpoint_left;  /* what the unit under way has still to tell */
	uint64_t crash_reserve;	   /* what deaths may leave of that, and later lives tell again */
	uint64_t deferred_bytes;   /* what shards will have to tell that were copied, and wait for
				      room */
	/* Engine raft: entries that are not applied, when last counted. */
	uint64_t unlogged;		  /* see compaction_on_apply */
	uint64_t unlogged_of[SHARDS_MAX]; /* by shard */
	uint64_t unapplied;		  /* their bytes in the log, */
	uint64_t open_bytes[SHARDS_MAX];  /* by shard those that may have to be written again, */
	uint32_t open_at[SHARDS_MAX];	  /* where its oldest one lies, as in state_at, */
	uint64_t open_in[SEGMENTS_MAX];	  /* and their sums by that */
	uint64_t entries_left; /* what of them the unit under way has still to write again */
	/* Engine raft: last log index when the newest segments began, by segment % SEGMENTS_KNOWN.
	 */
	uint64_t last_at[SHARDS_MAX][SEGMENTS_KNOWN];
};

/* body_move: a body that is written again, since the log's oldest part goes. */
struct body_move {
	struct op_ts name;
	uint32_t piece;	  /* next one */
	uint32_t segment; /* where the first one went */
};

/* body_copy: a body that a start has met in the log (body_location.c). */
struct body_copy {
	struct op_ts name;
	uint32_t seen;		      /* the higher, the later; 0: there is none */
	uint16_t segment[PIECES_MAX]; /* that has each piece, from the log's first one = 1 on */
};

#endif
