/* SPDX-License-Identifier: Apache-2.0 */
/*
 * survivor.h: reads the logs of a node whose cluster has permanently lost its majority, and
 * converts them into the logs of a new cluster (recover --unsafe).
 *
 * The conversion is crash-safe:
 *
 *   1. Each superblock gets the new cluster ID and FEATURE_BEGUN, which blocks a start.
 *   2. Incomplete transactions are rolled back (survivor_parts.h), and each Raft group gets a new
 *      configuration. The membership state is appended last.
 *   3. FEATURE_BEGUN is cleared, last in stream 0.
 *
 * After an interruption, the same calls reach the same result without appending anything twice.
 *
 * The caller owns the devices and the memory. All calls block.
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_SALVAGE_SURVIVOR_H
#define CAIRN_MGMT_CAIRNUTIL_SALVAGE_SURVIVOR_H

#include "mgmt/cairnutil/salvage/log_terms.h"
#include "mgmt/cairnutil/salvage/plan.h"
#include "replication/raft/reader.h"
#include "storage/wal.h"

#define SURVIVOR_VIEW SHARDS_MAX /* group index of the view service */

/* A configuration in a Raft log. */
struct survivor_conf {
	uint64_t index;
	struct raft_conf conf;
};

/* The state of reading one Raft log. Only `terms.last` and `terms.last_term` outlast the read. */
struct survivor_log {
	struct raft_reader reader;
	uint64_t base;
	struct log_terms terms;
	struct survivor_conf *confs; /* by index; a truncation uncovers an earlier one */
	size_t conf_count;
};

/* What the log holds of one Raft group or Hermes shard. */
struct survivor_group {
	bool seen;
	bool has_entries; /* other than configurations, which unsafe recovery also appends */
	bool copying;	  /* Raft: the keys were reset, and no snapshot has replaced them */
	/*
	 * The voters, if the group's last record is a configuration, and otherwise 0. An unsafe
	 * recovery ends each group with such a record.
	 */
	uint8_t voters;
	struct raft_conf conf; /* the newest configuration */
	uint64_t snapshot;     /* Raft: the log starts after this index */
	uint64_t applied;      /* Raft: the keys reflect at least this index */
	uint32_t term, sealed_term;
	uint64_t last;	   /* highest index that the log has ever had */
	uint64_t version;  /* Hermes: highest version of any key */
	uint64_t part_tag; /* Hermes: of the latest part of a transaction, or 0 */
	uint64_t reset_at; /* the number of the shard's last reset record in its log, or 0 */
	struct survivor_log log;
};

struct survivor_stream {
	struct blockdev *dev;
	struct superblock sb;
	struct wal *wal;
	uint64_t records;
	struct survivor_group group[SURVIVOR_VIEW + 1];
};

struct survivor {
	uint64_t cluster; /* ID of the new cluster */
	bool begun;	  /* an interrupted recovery must be finished */
	bool done;	  /* the requested plan was already carried out */
	bool agreed;	  /* the logs have a membership state; otherwise the caller sets `state` */
	uint8_t nodes;	  /* bitmap of the nodes of the new cluster */
	uint8_t from[SHARDS_MAX];      /* Raft: the node from which the shard continues */
	struct membership_state state; /* the newest, by term and index */
	uint32_t state_term;
	uint64_t state_index;
	uint64_t sequence_version; /* Hermes: of the newest sequence record, or 0 */
	/* Optional. survivor_recover calls it for each key of a transaction that is incomplete. */
	void (*report_key)(const uint8_t *key, uint32_t key_bytes, bool is_rolled_back);
	struct survivor_stream stream[WORKERS_MAX];
};

/* survivor_log_bytes: the memory needed per stream, which must be aligned to BLOCK_BYTES. */
uint64_t survivor_log_bytes(void);

/*
 * survivor_read: reads one log without changing it. Zero *s first and start with stream 0. Returns
 * 0, -ESTALE if the log belongs to another node or cluster than stream 0, -EPROTONOSUPPORT if its
 * format is read-only, or an error of superblock_read or wal_recover_next.
 */
int survivor_read(struct survivor *s, uint16_t stream, struct blockdev *dev, void *mem);

/* survivor_open_log: prepares to read the stream's log from its start. */
struct wal *survivor_open_log(const struct survivor_stream *stream, void *mem);

/*
 * For callers that read a log themselves, after setting the stream's superblock. `first_segment` is
 * the result of wal_first. survivor_end_log must follow the last record, and frees memory.
 */
void survivor_add_record(struct survivor *s, uint16_t stream, const struct record *record,
			 uint32_t first_segment);
void survivor_end_log(struct survivor *s, uint16_t stream);

/* survivor_is_partial: whether the node's Raft replica of the shard still awaits a full snapshot.
 */
bool survivor_is_partial(const struct survivor *s, uint16_t shard);

/* survivor_report: summarises the logs for plan_make. The caller sets `damaged`. */
void survivor_report(const struct survivor *s, struct report *ret_report);

/*
 * survivor_adopt_plan: adopts a plan, after all streams have been read. Returns 0, -ESTALE if a
 * recovery with another plan is in progress, or -EALREADY if this plan was carried out and the new
 * cluster has committed a state since. A new plan may follow a finished one, because more nodes may
 * have been lost.
 *
 * survivor_needs_plan: whether an earlier recovery used a plan, which is needed to repeat it.
 *
 * survivor_drop_plan: after a finished recovery, prepares a new one for this node alone.
 */
int survivor_adopt_plan(struct survivor *s, const struct plan *plan);
bool survivor_needs_plan(const struct survivor *s);
void survivor_drop_plan(struct survivor *s);

/* survivor_is_done: whether the requested recovery has already finished. */
bool survivor_is_done(const struct survivor *s);

/* survivor_has_state: whether the view service's log ends with the new cluster's first state. */
bool survivor_has_state(const struct survivor *s);

/* survivor_fits: whether every log has space for the records that the recovery appends. */
bool survivor_fits(const struct survivor *s);

/*
 * survivor_recover: performs the recovery, which must not be done already, and sets s->state to
 * the new membership state. Returns 0 or a negative errno. After an error, read the logs again.
 */
int survivor_recover(struct survivor *s);

#endif
