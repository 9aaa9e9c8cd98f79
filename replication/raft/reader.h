/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reader.h: decides what each stored record does to a Raft log. A starting node, unsafe recovery
 * and salvage all read logs through these functions, so that they agree on where a log ends. The
 * caller stores the entries, describes them in a struct raft_extent, and carries out the result.
 *
 * The records on disk are a history, not a list of entries. A new leader replaces a suffix,
 * possibly with entries of a lower term. A checkpoint repeats a snapshot and the entries after it.
 * Once compaction has freed the oldest segments, entries can be missing until the first checkpoint.
 */
#ifndef CAIRN_REPLICATION_RAFT_READER_H
#define CAIRN_REPLICATION_RAFT_READER_H

#include "replication/core/raft_types.h"

/* Zeroed for a log whose records are all present. */
struct raft_reader {
	bool began_late; /* the oldest records are gone */
	bool partly;	 /* entries may be missing, until a checkpoint's snapshot has been read */
	bool restated;	 /* the next snapshot is that checkpoint's */
	bool floating;	 /* no snapshot has confirmed the log's base */
};

/* The log before a record is read. */
struct raft_extent {
	uint64_t base, last; /* it has the entries after `base`, up to `last` */
	uint32_t term;	     /* at the record's index; 0 if unknown or outside base..last */
};

enum raft_entry_reading {
	RAFT_READ_KNOWN,    /* the log or its snapshot already has the entry */
	RAFT_READ_APPENDS,  /* it becomes the last entry, and replaces any from its index on */
	RAFT_READ_RESTARTS, /* it becomes the only entry; the term before it is unknown */
	RAFT_READ_GAP,	    /* earlier entries are missing, which only damage can explain */
};

enum raft_snapshot_reading {
	RAFT_READ_STALE,    /* the log already starts later */
	RAFT_READ_COMPACTS, /* it becomes the base, and the entries after it remain */
	RAFT_READ_REPLACES, /* it becomes the base of an empty log */
};

/* Call before the first record if the oldest records are gone. */
void raft_reader_begin_late(struct raft_reader *reader);

/* Call when a checkpoint starts, before its term, snapshot and entries. */
void raft_reader_checkpoint(struct raft_reader *reader);

enum raft_entry_reading raft_reader_entry(struct raft_reader *reader, struct raft_extent log,
					  const struct raft_entry *entry);

/* If reader->partly is still set afterwards, a later snapshot will supply the configuration. */
enum raft_snapshot_reading raft_reader_snapshot(struct raft_reader *reader, struct raft_extent log,
						const struct raft_entry *snapshot);

/* Call after the last record. Returns false if the log lacks its beginning. */
bool raft_reader_finish(struct raft_reader *reader, uint64_t last);

#endif
