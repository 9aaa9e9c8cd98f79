/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log.h: a worker's log, and the store that it holds. The log is a ring: what still counts in its
 * oldest segments is written again, from memory (compaction.c). space.c says who may append now,
 * capacity.c how much more may come to count.
 */
#ifndef CAIRN_DATAPLANE_LOG_LOG_H
#define CAIRN_DATAPLANE_LOG_LOG_H

#include "dataplane/base/base.h"
#include "dataplane/log/ring.h"
#include "storage/body.h"

#define BODY_COPIES 129u /* bodies that may be under way at once, and one that is written again */

/* log_fill: of what may count in it: so much that clients are refused; that a joiner gives up. */
enum log_fill { LOG_HAS_SPACE, LOG_REFUSES, LOG_OVERFULL };

struct log {
	struct base *base;
	struct wal *wal;
	struct store *store;
	struct bodies *bodies;	    /* the store's */
	struct membership *service; /* whose records lie here, too; or NULL */
	uint64_t durable;	    /* the log is, up to this record */
	uint64_t fits_seq;	    /* up to this record it surely has room in this round */
	uint32_t reserve;	    /* records that it keeps free for the view service */
	uint32_t batch_reserve;	    /* see space_keeps_batch_reserve */
	enum log_fill fill;	    /* log_fill, as of this round */
	struct ring ring;
	struct body_move move;
	uint64_t body_bytes_max; /* of the largest value, in the log */

	/* Recovery. */
	struct body_copy copies[BODY_COPIES];
	uint32_t copy, seen; /* the last one met; a count */
	bool evicted_body;   /* a body made way that may have counted */
};

void log_init(struct log *l, struct base *base, struct wal *wal, struct store *store);

/* ---- records.c: one for each kind of action that logs (core/step.h) -------------------------- */

void log_update(struct log *l, uint16_t shard, const struct action *a);
void log_note(struct log *l, uint16_t shard, const struct action *a);
void log_raft(struct log *l, uint16_t shard, const struct action *a);
void log_reset(struct log *l, uint16_t shard, const struct action *a);
void log_rejoin(struct log *l, uint16_t shard, const struct action *a);
void log_void(struct log *l, uint16_t shard, const struct action *a);

/* log_collect: a tombstone goes. Untold, a start would find more keys than there is room for. */
void log_collect(struct log *l, uint16_t shard, struct entry *e);

/* ---- capacity.c
 * ---------------------------------------------------------------------------------- */

/* log_live: bytes of the log that count. log_usable: how many may. log_fill: what that means. */
uint64_t log_live(const struct log *l);
uint64_t log_usable(const struct log *l);
enum log_fill log_fill(const struct log *l);

/*
 * log_updates_left: so many may be under way until the log is full, if each is one of the largest:
 * nobody is refused before they have ended. One may always be. log_coordinators: nodes that take
 * clients' updates at the same time, none knowing what the others take.
 */
uint64_t log_updates_left(const struct log *l);
uint64_t log_coordinators(const struct log *l);

/*
 * log_admits_body: there is room for a client's large value beside all that is under way, of which
 * `coming` bytes are from clients; alone: or at least when that is over.
 */
bool log_admits_body(const struct log *l, uint32_t bytes, bool alone, uint64_t coming);

/* ---- space.c ----------------------------------------------------------------------------------
 */

enum append_priority {
	APPEND_COMPACTION, /* what is written again: it makes room */
	APPEND_SERVICE,	   /* records of the view service */
	APPEND_IN_FLIGHT,  /* of steps that end what is under way, and of deletes */
	APPEND_NEW,	   /* of all others */
};

/*
 * space_fits: n records can be appended for this; a segment is begun for them if need be. Only
 * between steps. space_fits_in_segment: the same, and without beginning one.
 */
bool space_fits(struct log *l, uint32_t n, enum append_priority priority);
bool space_fits_in_segment(const struct log *l, uint32_t n, enum append_priority priority);

/*
 * space_keeps_batch_reserve: so many records leave enough of the log's batches to all that must go
 * on: an acknowledgement lets the next update of its key begin, a vote is written down. Otherwise
 * that would stand still, too, when a disk does.
 */
bool space_keeps_batch_reserve(const struct log *l, uint32_t records);

/* space_slack: bytes that are free beyond what moving needs. log_shortfall: as worker_log_lacks. */
int64_t space_slack(const struct log *l);
uint64_t log_shortfall(const struct log *l);

/* space_can_hold: so many bytes more may have to be written again at any time. */
bool space_can_hold(const struct log *l, uint64_t bytes);

/* space_is_throttled: what begins something waits for a moment, for moving to catch up. */
bool space_is_throttled(const struct log *l);

/* space_refresh: what counts lies elsewhere now. */
void space_refresh(struct log *l);

/* ---- compaction.c
 * ---------------------------------------------------------------------------------- */

/* compaction_poll: its part of a round: writes again what is due. Did it anything? */
bool compaction_poll(struct log *l);

/* compaction_admit_transfers: what copies of shards bring of clients is taken when there is room
 * for it. */
void compaction_admit_transfers(struct log *l);

/*
 * compaction_on_apply: engine raft: the entry holds what the log says at index `version` of it.
 * What it held before counts again when the node dies, until the log was told of that
 * (ring.untold).
 */
void compaction_on_apply(struct log *l, uint16_t shard, const struct entry *e);

/*
 * Recovery. compaction_track_segment: the newest segment may be another one than before.
 * _recover_stated: a RECORD_STATED of a shard that is here, or of the view service. _recover_state:
 * a RECORD_STATE of a shard: does it go on with what was told before? _recovered: the log has been
 * read.
 */
void compaction_track_segment(struct log *l);
void compaction_recover_stated(struct log *l, const struct record *record);
bool compaction_recover_state(struct log *l, const struct record *record);
void compaction_recovered(struct log *l);

/* compaction_migrate: all that counts, up to segment `last` of another log, into this one; blocks.
 */
int compaction_migrate(struct log *l, uint32_t last, struct blockdev *disk);

/* ---- body_retention.c, body_location.c: large values
 * ------------------------------------------------- */

/* log_body_init: tells the replicas how large a value may be in a log of this size. */
void log_body_init(struct log *l);

/*
 * log_body_collect: bodies that nothing needs go when no key has referred to them for so long
 * (left), or they have never been of use for so long (new). log_body_drop: this one goes.
 */
void log_body_collect(struct log *l, uint64_t left_ns, uint64_t new_ns);
void log_body_drop(struct log *l, uint32_t body);

/*
 * Recovery: a RECORD_BODY; an entry that has just got a value: 0 or -ENOSPC. log_body_placed: a log
 * was read. log_body_recovered: all were: 0; -ENOSPC: a value may lack what there was no room for;
 * -EBADMSG: the log lacks it.
 */
int log_body_recover(struct log *l, const struct record *record);
int log_body_recover_entry(struct log *l, uint16_t shard, const struct entry *e);
void log_body_placed(struct log *l);
int log_body_recovered(struct log *l);

#endif
