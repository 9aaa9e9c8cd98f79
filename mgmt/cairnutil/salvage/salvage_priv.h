/* SPDX-License-Identifier: Apache-2.0 */
/*
 * salvage_priv.h: state shared by the salvage_*.c files.
 *
 * A position numbers the events of one source in replay order. A lost record can supersede only the
 * versions at earlier positions, so a version after the last gap is the newest that the source had.
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_SALVAGE_SALVAGE_PRIV_H
#define CAIRN_MGMT_CAIRNUTIL_SALVAGE_SALVAGE_PRIV_H

#include "mgmt/cairnutil/salvage/log_terms.h"
#include "mgmt/cairnutil/salvage/salvage.h"
#include "mgmt/cairnutil/salvage/salvage_table.h"
#include "mgmt/common/logged_view.h"
#include "mgmt/common/wal_scan.h"

/* The Raft log of one shard in one source. */
struct salvage_raft {
	struct raft_entry *pending; /* entries above `applied`, in order; they own their data */
	size_t count, capacity;
	struct log_terms terms;
	uint64_t applied, snapshot; /* indexes */
	uint64_t intact_from; /* no gap follows this entry; 0 if a gap may hide the last entries */
	uint64_t suspect_below; /* a gap may hide that a new leader replaced the entries below it */
	uint64_t copied_from;	/* a received snapshot skipped the entries from here on, or 0 */
	uint64_t copied_to;	/* a received snapshot that no new entry has followed, or 0 */
	uint64_t committed_to;	/* `applied` before the end of the log was executed */
	struct offline_sessions *sessions; /* as of `applied`; NULL until it is needed */
	struct raft_entry committed;	   /* the last applied entry whose term is known; no data */
	uint32_t term, sealed_term, snapshot_term;
	struct salvage_txn *group; /* of the last entry that was applied, or NULL */
	bool erased; /* a reset discarded the keys, and no snapshot has replaced them */
};

/* One shard as one source has it. */
struct salvage_replica {
	struct salvage_source *source;
	uint16_t shard;
	uint64_t gap_at, reset_at; /* positions of the last gap and reset; 0 if there was none */
	uint64_t floor;		   /* tombstones up to this version may have been collected */
	uint64_t clocks_offset;	   /* of the last RECORD_CLOCKS; 0 if there is none */
	bool current;		   /* before the damage, it lacked no known acknowledged write */
	struct salvage_raft raft;
};

struct salvage_gap {
	struct salvage_gap *next[2]; /* in the lists of its stored and its computed checksum */
	uint64_t offset, bytes;
	bool single;   /* `data` holds the one corrupt record that the gap consists of */
	bool skipped;  /* the replay had to do without it */
	bool repaired; /* `data` now holds an intact copy of it */
	uint8_t data[];
};

struct salvage_source {
	struct salvage_source *next;
	struct salvage *salvage;
	char *path;
	struct wal_scan scan;
	struct logged_view view;
	struct salvage_table gaps; /* offset and length -> struct salvage_gap */
	uint64_t position;
	uint64_t sequence_first; /* Hermes: the lowest version of a sequence record in it, or 0 */
	bool compacted;		 /* a segment has been freed since the current record was written */
	bool quarantined;
	bool member; /* written by a member of the newest view */
	struct salvage_replica replica[SHARDS_MAX];
};

/* Shared by the sources that agree on a key's value. */
struct salvage_value {
	uint32_t references;
	uint16_t bytes;
	uint8_t flags;
	uint8_t data[];
};

/* The newest version of a key in one source. */
struct salvage_version {
	struct salvage_version *next;
	const struct salvage_replica *replica;
	struct salvage_value *value;
	struct op_ts ts;
	uint64_t position;
	uint32_t epoch;
	bool guessed;	/* from an orphan record, or computed from a value that may be stale */
	bool executed;	/* a Raft entry without an effects record wrote it, or may have replaced it
			 */
	bool collected; /* a tombstone that the node had garbage-collected */
};

enum salvage_verdict {
	SALVAGE_ABSENT,
	SALVAGE_CERTAIN,
	SALVAGE_IN_DOUBT,
	SALVAGE_PRESUMED_DELETED,
	SALVAGE_VALUE_LOST, /* no source has some fragment of its large value */
};

/* What has become of a transaction that wrote the key, and whose other writes may be lost. */
enum salvage_damage { SALVAGE_UNDAMAGED, SALVAGE_ROLLED_BACK, SALVAGE_PARTIAL };

struct salvage_key {
	struct salvage_version *versions;
	struct salvage_version *replaced; /* earlier values of a transaction's or sequence record */
	const struct salvage_version *chosen; /* NULL if the key is not written */
	enum salvage_verdict verdict;
	enum salvage_damage damage;
};

/* A Raft group, or the parts of one sequence record. */
struct salvage_txn {
	struct salvage_noted *writes; /* NULL once it is known to be whole */
	uint64_t lacks;		      /* Raft: some source has each write below this index */
	uint64_t last;		      /* Raft: upper bound on its result's index; 0 if unknown */
	bool has_successor;	      /* Hermes: some source has a later record */
};

struct salvage {
	struct superblock own;
	uint32_t sessions_max, session_window;
	struct salvage_source *sources;
	struct logged_view view;
	struct salvage_table keys;	/* key -> struct salvage_key */
	struct salvage_table values;	/* large value -> what the sources have of it */
	struct salvage_table wanted;	/* checksum -> list of the gaps that it may repair */
	struct salvage_table txns;	/* see salvage_txn_get */
	struct salvage_table sequences; /* Hermes: the part tags of all records that were found */
	uint64_t sequence_last;		/* the highest version of those records, or 0 */
	uint64_t lost;			/* records in unrepaired gaps; a longer gap counts as two */
	uint64_t version_max[SHARDS_MAX];
	uint64_t bytes[SHARDS_MAX];
	bool tail_lost[SHARDS_MAX]; /* Raft: a gap may hide the last committed entries */
	uint32_t term_max;
	uint32_t epoch[NODES_MAX]; /* the highest in any update record of each node */
	struct salvage_summary summary;
};

static inline bool salvage_has_shard(const struct salvage_source *source, uint16_t shard)
{
	const struct superblock *sb = &source->scan.sb;

	return shard < sb->shard_count && shard % sb->stream_count == sb->stream;
}

/* ---- salvage_keys.c -------------------------------------------------------------------------- */

/* salvage_keys_find: the replica's version of a key since its last reset, or NULL. */
struct salvage_version *salvage_keys_find(const struct salvage_replica *r, const uint8_t *key,
					  uint16_t key_bytes);
/* salvage_keys_set: makes the update the replica's version of its key, at the next position. */
struct salvage_version *salvage_keys_set(const struct salvage_replica *r,
					 const struct record *update);
void salvage_keys_remove(const struct salvage_replica *r, const uint8_t *key, uint16_t key_bytes);
void salvage_keys_free(struct salvage *s);

bool salvage_value_is_large(const struct salvage_value *value, struct reference *ret_reference);
/* salvage_version_copy: a copy that is in no list. salvage_version_unlink frees *link, if any. */
struct salvage_version *salvage_version_copy(const struct salvage_version *v);
void salvage_version_unlink(struct salvage_version **link);

/* ---- salvage_values.c ------------------------------------------------------------------------ */

/* Takes a fragment or a splice. */
void salvage_values_add(const struct salvage_source *source, const struct wal_scan_item *item);

/* Return false if part of the large value is lost. salvage_values_read also copies it to `out`. */
bool salvage_values_recover(const struct salvage *s, const struct reference *r);
bool salvage_values_read(const struct salvage *s, const struct reference *r, uint8_t *out);
void salvage_values_free(struct salvage *s);

/* ---- salvage_txn.c --------------------------------------------------------------------------- */

/* salvage_txn_get: the transaction with this name, which is zeroed at first. */
struct salvage_txn *salvage_txn_get(struct salvage *s, uint64_t group, uint64_t number);
/* salvage_txn_note: the replica is about to apply this write of the transaction. */
void salvage_txn_note(struct salvage_txn *txn, const struct salvage_replica *r,
		      const struct record *write);
/* salvage_txn_end_group: the group has no entry after index `last`. */
void salvage_txn_end_group(struct salvage_txn *txn, uint64_t last);
void salvage_txn_forget(struct salvage_txn *txn);
/* salvage_txn_settle: rolls back each incomplete transaction if it can, and marks its keys. */
void salvage_txn_settle(struct salvage *s);
void salvage_txn_free(struct salvage *s);

/* ---- salvage_sequence.c ---------------------------------------------------------------------- */

/* Takes every record of every source before the replay. */
void salvage_sequence_index(struct salvage_source *source, const struct record *record);

/* Takes an update before it is replayed, and notes it if it is a part whose record is lost. */
void salvage_sequence_check(const struct salvage_replica *r, const struct record *update);

/* Adds the record's missing parts as versions of their keys. `is_latest` rules out a successor. */
void salvage_sequence_dissolve(struct salvage *s, const struct salvage_version *record,
			       bool is_latest);

/* ---- salvage_read.c, salvage_raft.c ---------------------------------------------------------- */

/* salvage_read: finds the gaps, repairs what it can, and replays every source. */
void salvage_read(struct salvage *s);

/* salvage_raft_replay: takes every record of the shard, in log order. */
void salvage_raft_replay(struct salvage_replica *r, const struct record *record);
/* salvage_raft_finish: executes the remaining entries and decides which replicas are current. */
void salvage_raft_finish(struct salvage *s, uint16_t shard);
void salvage_raft_free(struct salvage_raft *raft);

#endif
