/* SPDX-License-Identifier: Apache-2.0 */
/*
 * salvage.h: rebuilds the keys of a cluster from any number of its logs, damaged or intact.
 *
 * Each log is replayed on its own, skipping what is corrupt. The results are merged key by key and
 * written to new logs, on which the caller runs an unsafe recovery (survivor.h). The source logs
 * are only read. docs/design/data-safety.md explains the merge rules.
 *
 * Keys and small values are held in memory. The process exits if memory runs out.
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_SALVAGE_SALVAGE_H
#define CAIRN_MGMT_CAIRNUTIL_SALVAGE_SALVAGE_H

#include <stdio.h>

#include "dataplane/base/config.h"
#include "replication/membership/membership.h"
#include "storage/superblock.h"

struct salvage;

struct salvage_summary {
	uint64_t keys;	      /* that will be written */
	uint64_t in_doubt;    /* of those: a lost record may have changed or deleted them */
	uint64_t omitted;     /* keys that are reported but not written */
	uint64_t executed;    /* in doubt or omitted only because a Raft entry was executed again */
	uint64_t rolled_back; /* keys whose last transaction had lost other writes */
	uint64_t partial;     /* likewise, but their transaction could not be rolled back */
	uint64_t gaps, repaired;    /* corrupt ranges: lost, and restored from another log */
	uint32_t incomplete_shards; /* keys may be missing from them without being reported */
	uint32_t outdated_shards;   /* not in the log of any member of the newest view */
	const char *foreign;	    /* path of a log from a separate bootstrap, or NULL */
};

/*
 * salvage_create: `own` is a superblock of the node that will receive the result. `tables` gives
 * the size of the nodes' session tables, which decides when a Raft shard evicts a session.
 */
struct salvage *salvage_create(const struct superblock *own, const struct worker_config *tables);
void salvage_destroy(struct salvage *s);

/*
 * salvage_add: adds a source log. Returns 0, -ESTALE if it belongs to another cluster, -ENODATA if
 * it belongs to a witness, or an error of wal_scan_open.
 */
int salvage_add(struct salvage *s, const char *path, bool quarantined);

/*
 * salvage_merge: replays and merges the sources. `initial` is the bootstrap membership, which
 * supplies whatever the logs lack. If the summary names a foreign log, nothing was merged.
 */
const struct salvage_summary *salvage_merge(struct salvage *s,
					    const struct membership_state *initial);

/* salvage_report: prints the gaps, the incomplete shards and the keys that may be wrong. */
void salvage_report(const struct salvage *s, FILE *out);

/* salvage_print_key: prints the key, with escapes for unprintable bytes, and a newline. */
void salvage_print_key(FILE *out, const uint8_t *key, uint32_t bytes);

/* salvage_bytes: the size of the records that the log of this stream will hold. */
uint64_t salvage_bytes(const struct salvage *s, uint16_t stream);

/*
 * salvage_write: formats `dev` and durably writes the stream's shards to it. The node must not
 * start on the result before an unsafe recovery. Returns 0 or a negative errno.
 */
int salvage_write(const struct salvage *s, uint16_t stream, struct blockdev *dev, uint64_t disk_id);

#endif
