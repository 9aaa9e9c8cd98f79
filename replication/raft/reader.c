/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/raft/reader.h"

void raft_reader_begin_late(struct raft_reader *reader)
{
	reader->began_late = reader->partly = true;
}

void raft_reader_checkpoint(struct raft_reader *reader)
{
	reader->restated = reader->partly;
}

enum raft_entry_reading raft_reader_entry(struct raft_reader *reader, struct raft_extent log,
					  const struct raft_entry *entry)
{
	const bool skips = entry->index > log.last + 1;
	const bool is_covered = entry->index <= log.base;

	/* A crash interrupted the checkpoint. The next incarnation has written a complete one. */
	if (skips && reader->began_late && log.last != 0) {
		reader->partly = true;
		reader->restated = false;
	}
	/*
	 * Skipped entries were committed and compacted. An entry before an unconfirmed base comes
	 * from a leader that replaced what the log seemed to begin with.
	 */
	if (reader->partly ? skips || is_covered : skips && log.last == 0) {
		reader->floating = true;
		return RAFT_READ_RESTARTS;
	}
	if (skips)
		return RAFT_READ_GAP;
	return is_covered || log.term == entry->term ? RAFT_READ_KNOWN : RAFT_READ_APPENDS;
}

/* Before the first checkpoint, a snapshot only shows which entries the node had discarded. */
static enum raft_snapshot_reading read_early(struct raft_reader *reader, struct raft_extent log,
					     const struct raft_entry *snapshot)
{
	if (snapshot->index <= log.base)
		return RAFT_READ_STALE;
	if (log.term == snapshot->term)
		return RAFT_READ_COMPACTS;
	reader->floating = true;
	return RAFT_READ_REPLACES;
}

enum raft_snapshot_reading raft_reader_snapshot(struct raft_reader *reader, struct raft_extent log,
						const struct raft_entry *snapshot)
{
	bool keeps_entries;

	if (reader->partly && !reader->restated)
		return read_early(reader, log, snapshot);
	if (reader->partly) /* the checkpoint relies on the entries that were read before it */
		keeps_entries = snapshot->index >= log.base && snapshot->index < log.last;
	else if (snapshot->index < log.base && !reader->floating)
		return RAFT_READ_STALE;
	else
		keeps_entries = log.term == snapshot->term ||
				(snapshot->index == log.base && reader->floating);
	reader->partly = reader->restated = reader->floating = false;
	return keeps_entries ? RAFT_READ_COMPACTS : RAFT_READ_REPLACES;
}

bool raft_reader_finish(struct raft_reader *reader, uint64_t last)
{
	/* The checkpoint of an empty log has no snapshot. */
	if (reader->restated && last == 0)
		reader->partly = reader->restated = false;
	return !reader->floating && !reader->partly;
}
