/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The names of a cluster's deltas, and the rules that chain and retain them
 * (docs/internals/cuts.md). A delta turns any cut of its history with a number from `from` to below
 * `to` into the cut `to`. An anchor states that a full backup is the cut `to`. This code does no
 * I/O.
 */
#ifndef CAIRN_MGMT_BACKUP_FILE_DELTAS_H
#define CAIRN_MGMT_BACKUP_FILE_DELTAS_H

#include "mgmt/backup/file/copies.h"

struct backup_delta {
	uint64_t time_ms; /* Unix time of the cut */
	uint64_t history;
	uint64_t from, to; /* `from` is 0 in an anchor */
	uint64_t copy_s;   /* of an anchor: backup_copy.time_s */
	uint64_t bytes;	   /* of a delta */
	bool complete; /* a delta has the size that its name states; always false for an anchor */
};

struct backup_deltas {
	uint64_t cluster;
	struct backup_delta *all; /* the functions below need backup_deltas_sort */
	size_t count;
};

/* Returns `out`, filled with TIME-HISTORY-FROM-TO-Nbytes.age or TIME-HISTORY-0-TO-COPY.anchor. */
const char *backup_delta_name(const struct backup_delta *d, char out[BACKUP_COPY_NAME_BYTES]);

/* Returns false unless backup_delta_name() could have produced the name. */
bool backup_delta_parse(const char *name, uint64_t file_bytes, struct backup_delta *ret_delta);

void backup_deltas_sort(struct backup_deltas *l);

/* Returns the anchor of a complete copy, or NULL. */
const struct backup_delta *backup_deltas_anchor(const struct backup_deltas *l,
						const struct backup_copy *c);

/* Returns the earliest delta that applies to the cut `at`, or NULL if none does up to that time. */
const struct backup_delta *backup_deltas_next(const struct backup_deltas *l,
					      const struct backup_delta *at, uint64_t until_ms);

/* Follows the chain from `at` up to that time, and returns its last element. */
const struct backup_delta *backup_deltas_end(const struct backup_deltas *l,
					     const struct backup_delta *at, uint64_t until_ms);

/* If the chain ends at `at` although its history has later deltas, returns the last. Else NULL. */
const struct backup_delta *backup_deltas_stranded(const struct backup_deltas *l,
						  const struct backup_delta *at);

/*
 * Returns the copy from which the latest instant up to that time can be restored, and sets *ret_ms
 * to that instant. A copy without an anchor counts with its start. Returns NULL if there is none.
 */
const struct backup_copy *backup_deltas_base(const struct backup_deltas *l,
					     const struct backup_copies *copies, uint64_t until_ms,
					     uint64_t *ret_ms);

/* Both are NULL if the dates around the time follow the numbers, as they normally do. */
struct backup_choice {
	const struct backup_delta *cut;
	const struct backup_delta
		*rival; /* an earlier cut that the time could also mean, or NULL */
};

/* Resolves a time although the clocks were set back. The exact date of a cut selects that cut. */
struct backup_choice backup_deltas_choose(const struct backup_deltas *l, uint64_t until_ms);

/* Returns whether the clocks were set back during any history. */
bool backup_deltas_go_back(const struct backup_deltas *l);

/* Hides all but the last copy up to this cut, and the files that lead to the cut. */
void backup_deltas_end_at(struct backup_deltas *l, struct backup_copies *copies,
			  struct backup_delta cut);

/* Returns whether `c` has an anchor, and no copy dated up to newest_s has a later one. */
bool backup_deltas_retain(const struct backup_deltas *l, const struct backup_copies *copies,
			  const struct backup_copy *c, uint64_t newest_s);

/*
 * Fills `out`, which has l->count elements, with the files that may be deleted, and returns their
 * number. By date and by number, these precede the last `keep` copies up to until_s. They follow an
 * anchor whose copy is gone, or none.
 */
size_t backup_deltas_obsolete(const struct backup_deltas *l, const struct backup_copies *copies,
			      uint64_t keep, uint64_t until_s, const struct backup_delta **out);

#endif
