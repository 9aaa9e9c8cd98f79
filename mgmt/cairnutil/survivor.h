/* SPDX-License-Identifier: Apache-2.0 */
/*
 * survivor.h: the logs of a node whose cluster has lost its majority for good: what they tell, and
 * how they become those of a cluster of its own (recover --unsafe).
 *
 * That is done or not begun, whichever write is the last one:
 *   1. Each superblock gets the new cluster id and FEATURE_BEGUN. From the first of these writes on
 *      no release starts the node.
 *   2. The logs get what no majority can agree on any more; the view service's state comes last.
 *   3. Each superblock loses FEATURE_BEGUN, that of stream 0 last.
 * After an interruption the same calls finish it, and come to the same state. What is in the logs
 * already is not appended twice, so it takes no more room than at first.
 *
 * Devices and memory are the caller's; nothing here knows files, clocks or people. Blocks.
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_SURVIVOR_H
#define CAIRN_MGMT_CAIRNUTIL_SURVIVOR_H

#include "mgmt/cairnutil/plan.h"
#include "storage/wal.h"

#define SURVIVOR_VIEW SHARDS_MAX /* of the groups: the view service's */

/* One Raft group as its log tells it; with engine hermes what there is of a shard. */
struct survivor_group {
	bool seen;
	bool copying; /* engine raft: what it held is void, and a copy of another's is not whole */
	/*
	 * voters: of the configuration that its last record brings, a snapshot or an entry; 0: that
	 * is something else. Unsafe recovery ends a group with one.
	 */
	uint8_t voters;
	struct raft_conf conf; /* the newest one */
	uint64_t conf_index;
	uint32_t conf_term;
	uint32_t term;
	uint32_t log_term; /* of the last entry */
	uint64_t last;	  /* the highest index there ever was; older entries may be written again */
	uint64_t index;	  /* of the last entry: the highest one of that term */
	uint64_t version; /* engine hermes: the newest of any key */
};

struct survivor_stream {
	struct blockdev *dev;
	struct superblock sb;
	struct wal *wal;
	struct survivor_group group[SURVIVOR_VIEW + 1];
};

struct survivor {
	uint64_t cluster; /* the id that the new cluster has, or will have */
	bool begun;	  /* an earlier recovery has begun, and must be finished */
	bool done;	  /* it was finished, by the plan that is asked for again */
	bool agreed;	  /* the logs have a state; else the caller puts the founding one there */
	uint8_t nodes;	  /* bitmap: who goes on: this node, and others by the same plan */
	uint8_t from[SHARDS_MAX];      /* raft: the one of them that the shard goes on from */
	struct membership_state state; /* the newest there is, by term and index of its entry */
	uint32_t state_term;
	uint64_t state_index;
	struct survivor_stream stream[WORKERS_MAX];
};

/* survivor_log_bytes: of memory that the caller lends for each stream, BLOCK_BYTES aligned. */
uint64_t survivor_log_bytes(void);

/*
 * survivor_read: the log of one stream, on dev; *s from zero, stream 0 first. Changes nothing
 * there. 0; -ESTALE: it belongs to another node or cluster than stream 0; -EPROTONOSUPPORT: of a
 * format that cannot be appended to; or as superblock_read and wal_recover_next.
 */
int survivor_read(struct survivor *s, uint16_t stream, struct blockdev *dev, void *mem);

/* survivor_take: one record of a stream, for who reads the log; its superblock is known. */
void survivor_take(struct survivor *s, uint16_t stream, const struct record *record);

/* survivor_is_part: engine raft: of this shard it has copied a part from others, or nothing yet. */
bool survivor_is_part(const struct survivor *s, uint16_t shard);

/* survivor_report: what has been read, for a plan. Not: whether a log is damaged. */
void survivor_report(const struct survivor *s, struct report *ret_report);

/*
 * survivor_join: after all streams have been read: it goes on with others, by this plan. 0;
 * -ESTALE: recovery has begun by another plan; -EALREADY: by this one, and it was finished, and
 * those nodes have agreed on something since, which the plan knows nothing of. One that was
 * finished by another plan is no longer done: nodes of that plan may be lost by now. One that was
 * finished by this plan stays done, also when the node was started since, in vain.
 * survivor_has_others: recovery has begun, or was
 * finished, by some plan: without it it cannot be finished. survivor_leave_others: it was finished,
 * and is to begin anew for this node alone.
 */
int survivor_join(struct survivor *s, const struct plan *plan);
bool survivor_has_others(const struct survivor *s);
void survivor_leave_others(struct survivor *s);

/*
 * survivor_is_done: a recovery has been finished, nothing was agreed on since, and no other one is
 * asked for: there is nothing to do.
 */
bool survivor_is_done(const struct survivor *s);

/* survivor_has_state: the newest state is that of the new cluster, and nothing has come since. */
bool survivor_has_state(const struct survivor *s);

/* survivor_fits: there is room in all logs for what must be appended. */
bool survivor_fits(const struct survivor *s);

/*
 * survivor_begin_anew: all of it. Afterwards s->state is that of the new cluster. 0, or the first
 * error, after which the logs must be read anew. Not after survivor_is_done.
 */
int survivor_begin_anew(struct survivor *s);

#endif
