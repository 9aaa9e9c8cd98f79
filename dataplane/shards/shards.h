/* SPDX-License-Identifier: Apache-2.0 */
/*
 * shards.h: the host of a worker's replicas. It gives them events, with what they need of the
 * store, and carries out their actions: records into the log, messages into frames. It says how
 * many updates may begin.
 */
#ifndef CAIRN_DATAPLANE_SHARDS_SHARDS_H
#define CAIRN_DATAPLANE_SHARDS_SHARDS_H

#include "dataplane/log/log.h"
#include "dataplane/tx/tx.h"
#include "replication/core/scan.h"

_Static_assert(SHARDS_MAX <= 64, "stalled is one word");

struct shards {
	struct base *base;
	struct tx *tx;
	struct log *log;
	struct store *store; /* the log's, as is wal */
	struct wal *wal;
	uint8_t nodes;	  /* bitmap of all numbers that the cluster has */
	uint64_t stalled; /* bitmap of shards with more to say than the log had room for */

	/* Admission. */
	uint32_t takes;	 /* clients' updates that may begin to wait in this burst */
	uint32_t begins; /* updates that may be under way, for the log's sake */
	uint32_t makes;	 /* new keys that may be begun before the next look */
	uint32_t spare;	 /* engine raft: of those, what no shard has under way, shared among them */
	uint64_t low_blob, low_keys; /* less left than this: SPACE_LOW */
	uint64_t waits_since_ns;     /* the log has had room for no frame since; 0: it has */

	/* Of the event at hand. */
	struct entry *shrink;	/* its blob may be too large now, or it is unused */
	struct actions actions; /* none once they are carried out */
	struct entry *walk[WALK_STUBS_MAX];
	struct scan_answer scan;

	uint64_t durable_told[SHARDS_MAX]; /* as in base.own */
	uint32_t view_told[SHARDS_MAX];	   /* likewise: epoch */
	uint32_t sweep;			   /* store index the search for old tombstones is at */
	uint32_t tombstones;		   /* that it has left there since it began anew */
	uint64_t sweep_ns, sweep_seq;	   /* when it went on last; the log's next record then */

	/* Deadlines (expiry.c). */
	uint8_t timed; /* the sweep has met a key with one in this pass (2), or in the last (1) */
	struct clocks_logged {
		uint64_t ns;
		uint32_t segment, news;
	} clocks_logged[SHARDS_MAX]; /* as in base.own */
};

void shards_init(struct shards *s, struct tx *tx, struct log *log);

/* shards_fail: no more promises; what was promised stands. */
void shards_fail(struct shards *s);

/* Their parts of a round: how far the log is; timers; tombstones and deadlines. Each returns how
 * much it did. */
uint32_t shards_durable(struct shards *s);
uint32_t shards_tick(struct shards *s);
void shards_sweep(struct shards *s);
uint64_t shards_deadline_ns(const struct shards *s);

/*
 * expiry_keep: at housekeeping: replicas are told the wall clock, and the log their clocks.
 * expiry_look: the sweep has met a key with metadata.
 */
void expiry_keep(struct shards *s);
void expiry_look(struct shards *s, struct entry *e);

/* As worker_install_view, _set_lease, _epoch and _joined; nothing is sent yet. */
bool shards_take_view(struct shards *s, const struct view *view);
bool shards_take_lease(struct shards *s, uint32_t epoch, uint64_t lease_end_ns);
uint32_t shards_epoch(const struct shards *s);
bool shards_joined(const struct shards *s);

/*
 * shards_step: one event to the shard's replica, then whatever else it has to say. What the log has
 * no room for now stays with the replica: the shard is stalled. False: the event, or its second
 * half, could not be given. It looks for room in the log; a message between nodes may need more,
 * and is given only if shards_step_fits: what could not be acknowledged must not be adopted. A walk
 * in the midst of a step acknowledges nothing, and must not wait for what another step makes room
 * for.
 */
bool shards_step(struct shards *s, uint16_t shard, struct event *ev);
bool shards_step_fits(struct shards *s, uint16_t shard, struct event *ev);

/* shards_apply: engine raft: gives the entry asked for by STEP_APPLY. */
void shards_apply(struct shards *s, struct event *ev);

/* shards_shrink: after an event of shards_apply: gives back what its entry does not need. */
void shards_shrink(struct shards *s);

/*
 * shards_drop_unused: an entry is made for one event, so that the engine needs no second one to ask
 * for it. If it has put nothing there, the entry goes with the event.
 */
static inline void shards_drop_unused(struct shards *s, struct entry *e)
{
	if (e && e->version == 0 && e->blob)
		store_remove(s->store, e);
}

/* keyed_message: with what was fetched ahead for its key, if it has one. */
struct keyed_message {
	struct wire_message m;
	uint64_t hash;
	struct entry *likely; /* store_find_likely */
	uint32_t frame;	      /* the caller's */
};

/*
 * A message for a shard of ours, its source checked. False: it found no room, as if it had been
 * lost: its sender sends it again. crowded: no update may begin to wait now. deliver_late: one that
 * has waited for its large value.
 */
bool deliver_peer(struct shards *s, const struct wire_header *h, const struct keyed_message *in);
bool deliver_request(struct shards *s, const struct client_addr *from, const struct wire_header *h,
		     const struct keyed_message *in, bool crowded);
void shards_scan(struct shards *s, const struct client_addr *from, const struct wire_header *h,
		 const struct wire_message *m);
bool deliver_late(struct shards *s, const struct frame_info *info, const struct wire_header *h,
		  const struct wire_message *m);

/*
 * admission_look: once a round: says what room is left, and gives shares of it. admission_count:
 * before clients' updates come: `takes` is as of now. admission_frames: how many frames the log has
 * room for, whatever is in them.
 */
void admission_look(struct shards *s);
void admission_count(struct shards *s);
uint32_t admission_frames(const struct shards *s);

#endif
