/* SPDX-License-Identifier: Apache-2.0 */
/* Types for configuring and querying a replica outside its event interface (replica.h). */
#ifndef CAIRN_REPLICATION_CORE_REPLICA_QUERY_H
#define CAIRN_REPLICATION_CORE_REPLICA_QUERY_H

#include "replication/core/transfer/congestion.h"
#include "replication/core/types.h"

#define CALM_HELLOS 3u /* intervals between the HELLOs of an idle cluster */

/* Fields that the caller sets between steps. */
struct replica_limits {
	/*
	 * Path MTU limits on key plus value, with sure_bytes <= carry_bytes. An update above
	 * carry_bytes is refused with TOO_LARGE. One between the two may not fit and is dropped. By
	 * the time that the client retries, MTU discovery will have progressed.
	 */
	uint16_t carry_bytes, sure_bytes;
	uint16_t long_bytes;	/* for edit_fits_inline; 0 until the paths are known */
	uint16_t payload_bytes; /* largest payload that this node's port accepts from clients */
	uint8_t values;		/* log2 of the largest value accepted; 0 disables large values */
	/* Wall clock minus now_ns, in ms. A node without one takes no part in timekeeping. */
	bool has_wall;
	int64_t wall_offset_ms;
	uint64_t idle_ns; /* membership_idle_ns; call replica_set_patience after a change */
	/* Raft engine: bitmaps for raft_set_stalled_disks and raft_set_anchors; likewise. */
	uint8_t stalled_disks, anchors;
	uint64_t disk_wait_ns; /* Raft engine: the age of the oldest log write in flight */
	/* Memory is low. A Raft shard collects even tombstones that an offline node could use. */
	bool tight;
	/* Pinned tombstones take much of the space left for them. */
	bool crowded;
	/*
	 * Raft engine: the view may predate this node's start. The shard must not follow it,
	 * because a node in it may have been removed and its ID reused.
	 */
	bool old_view;
	/* Raft engine: the disk is marked as stale, so a restart would take away the node's votes.
	 */
	bool stale_disk;
	bool has_sequencer; /* clients may send WIRE_TXN */
	/* Hermes: stay unverified, because the node has yet to apply its sequence record. */
	bool awaits_record;
	/* Space is short, so a state transfer must not add or enlarge keys for now. */
	bool defer_growth;
	/* Raft engine: the log is full, and no shard has obsolete keys left to remove. */
	bool log_exhausted;
	/* Raft engine: the store is full, but one of its shards may still hold obsolete keys. */
	bool may_free_space;
	/* Raft engine: unapplied entries take too much log space, so leaders add one at a time. */
	bool backlogged;
	/* Raft engine: log2 of the log bytes that this shard's unapplied entries may take. */
	uint8_t backlog_log2;
	/* While this node is low on space: its enum reserve_level, and a limit on updates in
	 * flight. */
	uint8_t reserve;
	uint16_t reserve_updates;
	/* Raft engine: a leader proposes no edit that these cover (flush_marker.h). May be NULL. */
	const uint64_t *flush_rules;
	/* See replica_set_paths. The worst one is among the members and shadows. */
	struct congestion_path paths[NODES_MAX], worst_path;
};

struct replica_status {
	bool linked;	 /* this node is a member of the view; Raft engine: it knows the leader */
	bool joined;	 /* this shadow has all committed updates on disk and can be promoted */
	bool failed;	 /* the disk failed, or a Raft entry did not fit the store */
	bool retired;	 /* this node was excluded from the write set and must restart */
	bool unverified; /* Hermes: this member awaits reconciliation and does not serve yet */
	bool copying;	 /* Raft engine: lags beyond the in-memory log, so reads wait */
	bool outgrown;	 /* Raft engine: the last snapshot did not fit, and none has since */
	bool throttled;	 /* Raft engine: this leader limits its commit rate */
	bool others_have_room; /* all other members are reachable and report free space */
	uint8_t there;	       /* bitmap of peers heard from recently */
	/*
	 * Nodes that must receive an update, including this one. A Raft follower sends updates to
	 * the leader.
	 */
	uint8_t holders;
	uint8_t suspects;     /* nodes found to disagree on the value of one version of a key */
	uint8_t raft_nodes;   /* nodes that a Raft shard may still rely on; not yet removable */
	uint8_t raft_voters;  /* committed voters of a Raft shard; 0: not known */
	uint32_t value_bytes; /* largest value that the whole view accepts; 0 until all report */
	uint64_t unapplied;   /* Raft engine: unapplied log entries */
	uint64_t floor;	      /* upper bound on the versions of collected tombstones */
};

/* The result of looking up a session ID. */
struct replica_client {
	bool known; /* the session exists, so its requests may allocate memory */
	bool moved; /* only the ID's upper half differs: the client's address has changed */
	/*
	 * Address that opened the session. Only it gets large responses, to prevent amplification.
	 */
	uint32_t ip;
	uint64_t id; /* the client's number, as in struct request_id */
};

/* How the replica would handle an update whose large value has not been fetched yet. */
enum judgement {
	JUDGED_ANSWERED, /* it can reply without the value */
	JUDGED_DROPPED,	 /* it drops the update and the client retries */
	JUDGED_WAITS,	 /* it replies WAIT: the previous node may still execute the update */
	JUDGED_NEWS,	 /* it may have to execute the update */
};

enum tombstone {
	TOMBSTONE_STAYS,  /* must be kept, or is not a tombstone */
	TOMBSTONE_UNSURE, /* its validation was lost or predates the restart: send EVENT_ASSURE */
	TOMBSTONE_PINNED, /* a snapshot transfer or a reconciliation needs it */
	TOMBSTONE_GOES,
};

#endif
