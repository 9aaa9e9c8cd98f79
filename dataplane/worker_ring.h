/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_ring.h: a worker's log is a ring. worker_ring.c writes again what still counts in its
 * oldest segments; worker_room.c says who may take what room there is. Only the worker's own
 * sources include this (worker_priv.h).
 */
#ifndef CAIRN_DATAPLANE_WORKER_RING_H
#define CAIRN_DATAPLANE_WORKER_RING_H

#include "dataplane/worker.h"

#define RATE_UNIT      1024u
#define SEGMENTS_KNOWN 8u /* the newest ones: where in the log of a Raft shard they began */

/*
 * worker_ring: what of the log still counts, and where it lies (worker_ring.c); and what that
 * leaves to others (worker_room.c). A unit is a shard, by index in shards[], or, behind them, the
 * view service.
 */
struct worker_ring {
	uint32_t below;	  /* nothing that counts lies in segments below this one */
	uint32_t upto;	  /* the pass under way empties all up to this one; 0: there is none */
	uint32_t cursor;  /* of that pass, in the store; STORE_END: all keys were looked at */
	uint32_t segment; /* the newest one, when last looked at */
	uint32_t told;	  /* in that segment all shards have told of what they had applied */
	uint64_t written; /* by the log, when last looked at */
	uint64_t moved;	  /* bytes written again */
	uint64_t records; /* that did so */
	uint64_t others;  /* records of others, when last looked at */
	uint64_t counted; /* bytes that counted, when last looked at */
	uint64_t alone;	  /* bytes written again since one of those came, or some counted no more */
	uint32_t unit;	  /* that is being restated */
	uint64_t piece;	  /* of that; 0: none yet */
	bool goes_on;	  /* where the last life stopped */
	bool entries;	  /* with those of its Raft log that are not applied, */
	uint64_t from;	  /* written from this sequence on */

	int64_t owed;	     /* room that moving needs, when last looked at, */
	uint64_t moved_then; /* `moved` then, */
	uint64_t looked;     /* and what the log had written */
	uint32_t rate;	     /* bytes to write again for each RATE_UNIT that is written */
	bool early;	     /* nothing needs to move yet */
	bool short_at_start; /* the log broke the rule when it was read, and may for a while */
	int64_t due;	     /* bytes to write again now */
	bool moves;	     /* in the last round some were */

	uint32_t stated_in[SHARDS_MAX + 1];   /* by unit: the segment from which on it has all */
	uint64_t state_bytes[SHARDS_MAX + 1]; /* by unit: that it must tell, with room to grow */
	uint32_t state_at[SHARDS_MAX + 1];    /* by unit: where in states_in they count */
	/* Of that, what the log has of a telling which a death ended, */
	uint64_t told_bytes[SHARDS_MAX + 1];
	uint32_t told_since[SHARDS_MAX + 1]; /* from this segment on; 0: there is none */
	uint32_t told_at[SHARDS_MAX + 1];    /* and where they count */
	uint64_t states_in[SEGMENTS_MAX];    /* their sums, by segment % SEGMENTS_MAX */
	uint32_t turn;			     /* to be counted: see worker_ring_count */
	uint64_t pieces;		     /* the sum of all */
	uint64_t half_told;		     /* what the unit under way has still to tell */
	uint64_t in_vain; /* what deaths may leave of that, and later lives tell again */
	uint64_t coming;  /* what shards will have to tell that were copied, and wait for room */
	/* Engine raft: entries that are not applied, when last counted. */
	uint64_t untold;		 /* see worker_ring_applied */
	uint64_t untold_of[SHARDS_MAX];	 /* by shard */
	uint64_t open;			 /* their bytes in the log, */
	uint64_t open_bytes[SHARDS_MAX]; /* by shard those that may have to be written again, */
	uint32_t open_at[SHARDS_MAX];	 /* where its oldest one lies, as in state_at, */
	uint64_t open_in[SEGMENTS_MAX];	 /* and their sums by that */
	uint64_t entries_left; /* what of them the unit under way has still to write again */
	/* Engine raft: last log index when the newest segments began, by segment % SEGMENTS_KNOWN.
	 */
	uint64_t last_at[SHARDS_MAX][SEGMENTS_KNOWN];
};

/* ---- worker_room.c: who may take what room the log has ----------------------------------------
 */

enum room_use {
	ROOM_MOVES,   /* what is written again: it makes room */
	ROOM_SERVICE, /* records of the view service */
	ROOM_GOES_ON, /* of steps that end what is under way, and of deletes */
	ROOM_BEGINS,  /* of all others */
};

/*
 * worker_room_fits: n records can be appended for this; a segment is begun for them if need be.
 * Only between steps. worker_room_fits_many: the same, and without beginning one.
 */
bool worker_room_fits(struct worker *w, uint32_t n, enum room_use use);
bool worker_room_fits_many(const struct worker *w, uint32_t n, enum room_use use);

/* worker_room_begin: a new segment, which gives up those that were emptied. False: not now. */
bool worker_room_begin(struct worker *w);

/*
 * worker_room_free: bytes that can be appended now. worker_room_left: beyond what moving needs.
 * worker_room_is_tight: that is too little to begin anything.
 */
int64_t worker_room_free(const struct worker *w);
int64_t worker_room_left(const struct worker *w);
bool worker_room_is_tight(const struct worker *w);

/* worker_room_bears: so many bytes more may have to be written again at any time. */
bool worker_room_bears(const struct worker *w, uint64_t bytes);

/* worker_room_pauses: what begins something waits for a moment, for moving to catch up. */
bool worker_room_pauses(const struct worker *w);

/*
 * worker_room_ease: with so much left nobody has to wait: a step fits, also when it has to begin a
 * segment, and leaves the rest of the one before empty.
 */
int64_t worker_room_ease(const struct worker *w);

/* worker_room_untold: engine raft: so much may count again after a death. */
uint64_t worker_room_untold(const struct worker *w);

/* worker_room_look: what counts lies elsewhere now. worker_room_turn: once a round. */
void worker_room_look(struct worker *w);
void worker_room_turn(struct worker *w);

/*
 * worker_room_counts: bytes of the log that count, with what may soon count no more. _counts_in:
 * what must be written again before this segment is free. _of_segment: what a free one takes in
 * when only moving goes on.
 */
uint64_t worker_room_counts(const struct worker *w);
int64_t worker_room_counts_in(const struct worker *w, uint32_t segment);
int64_t worker_room_of_segment(const struct worker *w);

/* ---- worker_ring.c: the log's oldest segments are emptied -------------------------------------
 */

/* worker_ring_turn: its part of a round: writes again what is due, from memory. Did it anything? */
bool worker_ring_turn(struct worker *w);

/* worker_ring_look: the newest segment may be another one than before. */
void worker_ring_look(struct worker *w);

/* worker_ring_count: what shards must tell grows with each update. 16 times in a segment. */
void worker_ring_count(struct worker *w);

/* worker_ring_admit: what copies of shards bring of clients is taken when there is room for it. */
void worker_ring_admit(struct worker *w);

/* worker_ring_append: what is written again. */
uint64_t worker_ring_append(struct worker *w, const struct record *record);

/* worker_ring_tell: engine raft: before anything rests on what the shard has applied. */
void worker_ring_tell(struct worker *w, uint16_t shard);

/* worker_ring_count_open: ring.open.. are as of now. */
void worker_ring_count_open(struct worker *w);

/*
 * worker_ring_applied: engine raft: the entry holds what the log says at index `version` of it.
 * What it held before counts again when the node dies, until the log was told of that
 * (ring.untold).
 */
void worker_ring_applied(struct worker *w, uint16_t shard, const struct entry *e);

/*
 * worker_ring_recover_stated: a RECORD_STATED of a shard that is here, or of the view service.
 * _recover_state: a RECORD_STATE of a shard: does it go on with what was told before?
 */
void worker_ring_recover_stated(struct worker *w, const struct record *record);
bool worker_ring_recover_state(struct worker *w, const struct record *record);

/* worker_ring_live: bytes of the log that count; _usable: how many may. */
uint64_t worker_ring_live(const struct worker *w);
uint64_t worker_ring_usable(const struct worker *w);

/* worker_ring_recovered: the log has been read. */
void worker_ring_recovered(struct worker *w);

#endif
