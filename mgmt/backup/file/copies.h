/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The names of the encrypted backups at a destination, and the rules that choose among them. A name
 * holds all that the rules need, because nodes cannot decrypt the files. This code does no I/O.
 */
#ifndef CAIRN_MGMT_BACKUP_COPIES_H
#define CAIRN_MGMT_BACKUP_COPIES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BACKUP_COPY_PATTERN    "cairn-*bytes.age"
#define BACKUP_COPY_NAME_BYTES 128u
#define BACKUP_COPY_SKEW_S     3600u /* a copy that is dated further ahead had a wrong clock */

struct backup_copy {
	uint64_t time_s; /* Unix time at which the backup started */
	uint64_t cluster;
	uint64_t keys; /* without those that expire or belong to a log */
	uint64_t bytes;
	bool complete; /* the file has the size that its name states */
};

struct backup_copies {
	struct backup_copy *all; /* in any order */
	size_t count;
};

/* Returns `out`, filled with cairn-TIME-CLUSTER-Nkeys-Nbytes.age. */
const char *backup_copy_name(const struct backup_copy *c, char out[BACKUP_COPY_NAME_BYTES]);

/* Returns false unless backup_copy_name() could have produced the name. */
bool backup_copy_parse(const char *name, uint64_t file_bytes, struct backup_copy *ret_copy);

/* Reads a number in a name, and moves *at past it and the next hyphen. */
uint64_t backup_name_number(const char **at, int base);

/* Counts the complete copies of one cluster. */
uint64_t backup_copies_count(const struct backup_copies *l, uint64_t cluster);

/* Returns the newest complete copy up to that time, or NULL. Cluster 0 stands for any cluster. */
const struct backup_copy *backup_copies_newest(const struct backup_copies *l, uint64_t cluster,
					       uint64_t until_s);

/*
 * Returns true if `c` may be deleted, given that `newest` is the newest copy of its cluster. That
 * needs `keep` later copies, of which the first has at least half as many keys. One later copy is
 * enough if `c` is incomplete. Nothing may be deleted if `keep` is 0.
 */
bool backup_copies_is_obsolete(const struct backup_copies *l, const struct backup_copy *c,
			       const struct backup_copy *newest, uint64_t keep);

/*
 * Returns the age of a complete copy in the list. The time between two copies counts as at most one
 * and a half periods, because the clocks may have jumped.
 */
uint64_t backup_copies_age_s(const struct backup_copies *l, const struct backup_copy *c,
			     uint64_t now_s, uint64_t every_s);

/*
 * Returns a copy that the user may want instead of the newest one, or NULL. It has more than twice
 * as many keys, or comes from another cluster that was running at the same time.
 */
const struct backup_copy *backup_copies_alternative(const struct backup_copies *l,
						    const struct backup_copy *newest);

#endif
