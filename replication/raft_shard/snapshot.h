/* SPDX-License-Identifier: Apache-2.0 */
/* snapshot.h: the state of a snapshot transfer at the receiver and at the donor. */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_SNAPSHOT_H
#define CAIRN_REPLICATION_RAFT_SHARD_SNAPSHOT_H

#include "replication/core/replica_common.h"
#include "replication/core/transfer/fetch_stream.h"

#define BACKLOG_FILTER_BITS 131072u

/* The throttle can shorten a pass until it spans only this fraction of the log. */
#define SHORT_PASS_SHARE 32u

/* Flag of the FORGET record of a key that may have been locked at the applied index. */
#define FORGET_LOCKED ENTRY_EXPIRED

/* The keys of a receiver's unapplied entries (snapshot_backlog.c). */
struct snapshot_backlog {
	uint64_t awaited; /* index of the snapshot that replaces the entries; 0: not tracked */
	bool deferred;	  /* the current walk may have deferred one of the keys */
	bool superseded;  /* all of the keys have been merged or pruned */
	uint8_t filter[BACKLOG_FILTER_BITS / 8]; /* Bloom filter */
};

/* A receiver's walks for the donor's tombstones (snapshot_deletes.c). */
struct snapshot_deletes {
	/* These outlast a pass. Both are 0 unless the state is void. */
	uint64_t released; /* all deletes up to this index have been merged */
	uint64_t synced;   /* all keys up to this version have been merged; 0: unknown */

	uint64_t donor_applied; /* from the donor's HELLO; 0: it does not serve these walks */
	bool donor_crowded;
	uint64_t target; /* the next value of `released`; 0: no walk is planned */
	uint32_t fence;	 /* the walk starts when the pass's requests up to this one have ended */
	bool walking;
	struct fetch_streams streams;
};

/*
 * One pass of a receiver. A pass fetches the session table and then walks the donor's keys, more
 * than once if some did not fit.
 *
 *   SESSIONS --> KEYS --> PRUNE --> COPIED --> LOGGED
 *                 ^---------+---------+  short of space
 */
struct snapshot_receive {
	bool active;
	enum receive_phase {
		RECEIVE_SESSIONS,
		RECEIVE_KEYS,
		RECEIVE_PRUNE,	/* removing keys that the donor no longer has */
		RECEIVE_COPIED, /* waiting for log space for the sessions */
		RECEIVE_LOGGED, /* writing the sessions to the log */
	} phase;
	uint8_t donor;
	uint32_t donor_incarnation;
	struct fetch_streams streams;
	uint64_t stay_ns; /* when the next keepalive is due */
	bool whole;	  /* a full pass: it fetches every key */
	uint32_t mark;	  /* entry.period of the keys that the donor has sent in this pass */
	uint64_t start;	  /* index of the donor's session table; 0: not known yet */
	uint64_t floor;	  /* the donor's tombstone floor */
	uint64_t above;	  /* the pass covers versions above this */

	uint32_t walks;	      /* completed in this pass */
	uint32_t idle_walks;  /* consecutive walks that changed the size of no key */
	uint64_t walk_above;  /* the current walk requests versions above this */
	uint64_t deferred;    /* lowest version that the current walk has deferred; 0: none */
	bool resized;	      /* the current walk has added, removed or resized a key */
	bool outgrown;	      /* see replica_status */
	bool exhausted;	      /* another walk would free no space */
	uint32_t hangs;	      /* passes given up for a hung disk since one finished */
	uint32_t prune_at;    /* PRUNE: cursor in the local store */
	uint32_t prune_steps; /* PRUNE: steps left before the worker does other work */
	uint64_t resume_ns;   /* the next pass, or slice of pruning, does not start before this */

	uint64_t bytes;	     /* COPIED, LOGGED: session_bytes() of the received table */
	uint64_t logged_seq; /* log sequence of the BEGIN record; 0: not written yet */
	uint32_t logged;     /* next session to write: slot << 16 | outcome */

	struct snapshot_backlog backlog;
	struct snapshot_deletes deletes;

	/* The next entry, and when APPENDs were first and last held for it (starvation.h). */
	struct starvation {
		uint64_t index, first_ns, last_ns;
		uint64_t commit; /* the leader's, from the last of those APPENDs */
	} starved;
};

/* The pass that a donor is serving. Its session table as of `start` is preserved copy-on-write. */
struct snapshot_send {
	bool active;
	bool follows_log; /* the receiver acknowledges entries, but cannot apply them */
	uint8_t to;
	uint32_t to_incarnation;
	uint32_t chunk; /* number of the request that started the pass */
	uint64_t start;
	uint64_t needless;		    /* the receiver needs no tombstone up to this version */
	uint64_t requests;		    /* served in this pass, without keepalives */
	uint64_t keys;			    /* sent in this pass */
	uint64_t until_ns;		    /* the pass ends if the receiver is silent until then */
	uint64_t dropped;		    /* raft_shard.dropped as of `start` */
	uint64_t frozen[SESSIONS_MAX / 64]; /* bitmap: slots saved in raft_shard.stage */
};

/* The furthest point that the current receiver has reached, over all passes of its turn. */
struct snapshot_progress {
	uint64_t applied;     /* as reported at the start of a pass */
	uint64_t position;    /* most requests in one pass since then, not counting the first */
	uint64_t advanced_ns; /* when either last increased */
	uint8_t stalls[NODES_MAX]; /* turns that a node has lost since it last caught up */
};

/* ---- snapshot_merge.c ------------------------------------------------------------------------ */

/* Merges a COPY into its entry, or defers it. `e` is NULL if the key has no entry. */
void snapshot_merge_key(struct replica *r, struct entry *e, const struct wire_message *m,
			struct actions *a);

/* Removes the obsolete keys among those of an EVENT_WALK. */
void snapshot_merge_prune(struct replica *r, const struct event *ev, struct actions *a);

/* Derives raft_shard.is_void from the state that the log on disk describes. */
void snapshot_merge_update_void(struct replica *r);

/* Decides whether pruning voids the state. Returns false if the pass must be repeated later. */
bool snapshot_merge_begin_prune(struct replica *r);

/* Returns the flags of the FORGET record of a key that is removed above the applied index. */
uint8_t snapshot_merge_forget_flags(const struct replica *r, const struct entry *e);

/* Tracks raft_shard.pruned_*. Called for each record of a removed key, also in recovery. */
void snapshot_merge_on_forget(struct replica *r, const struct wire_message *forget);

/* Marks the state void until the current pass ends. */
void snapshot_merge_set_void(struct replica *r);

/* Whether the snapshot fits only without the unapplied Raft entries, and they may be dropped. */
bool snapshot_merge_drops_log(const struct replica *r);

/* ---- snapshot_deletes.c ---------------------------------------------------------------------- */

/* Returns the version up to which the receiver needs none of the donor's tombstones. */
static inline uint64_t snapshot_deletes_covered(const struct snapshot_receive *p)
{
	return max_u64(p->deletes.released, p->whole ? p->start : p->above);
}

/* Whether a transfer keeps this node from collecting the tombstone. */
bool snapshot_deletes_pins(const struct replica *r, const struct entry *e);

/* Fill in the HELLOs among the actions, and read a peer's HELLO. */
void snapshot_deletes_fill_hellos(const struct replica *r, struct actions *a);
void snapshot_deletes_on_hello(struct replica *r, const struct event *ev);

void snapshot_deletes_tick(struct replica *r, struct actions *a);
uint64_t snapshot_deletes_deadline_ns(const struct snapshot_receive *p);

/* Handles a COPY or COPIED. Returns false if it does not respond to a request for tombstones. */
bool snapshot_deletes_on_response(struct replica *r, const struct event *ev, struct actions *a);

/* ---- snapshot_backlog.c ---------------------------------------------------------------------- */

/*
 * Collects the keys of the unapplied entries, and returns whether there are any. Call when the
 * state becomes void, and when a pass starts on a void state. The log of a void state takes no
 * entries.
 */
bool snapshot_backlog_add_keys(struct replica *r);

/* Void state: whether an unapplied entry may name the key, and whether its tombstone must stay. */
bool snapshot_backlog_may_use(const struct snapshot_receive *p, const struct entry *e);
bool snapshot_backlog_keeps(const struct replica *r, const struct entry *e);

/* Call at the start of a pass. With a witness, lets those keys go first. */
void snapshot_backlog_begin(struct replica *r);

/* Whether this COPY must leave the free space to those keys. */
bool snapshot_backlog_goes_first(const struct replica *r, const struct wire_message *copy);

void snapshot_backlog_on_defer(struct snapshot_receive *p, const struct wire_message *copy);

/* Call after each walk and its pruning. Returns true if this walk superseded the entries. */
bool snapshot_backlog_end_walk(struct snapshot_receive *p);

/* Call before the log takes entries again. */
void snapshot_backlog_forget(struct snapshot_receive *p);

#endif
