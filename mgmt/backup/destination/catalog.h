/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The files at a destination: their names, and the order of the states that they hold
 * (docs/design/backups.md). A name has all that planning and retention need, because the nodes
 * cannot decrypt the files. This code does no I/O.
 */
#ifndef CAIRN_MGMT_BACKUP_DESTINATION_CATALOG_H
#define CAIRN_MGMT_BACKUP_DESTINATION_CATALOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BACKUP_FULL_PATTERN  "cairn-*bytes.age"
#define BACKUP_NAME_BYTES    224u
#define BACKUP_DATE_ERROR_MS 3000u    /* between nodes whose clocks count as right */
#define BACKUP_SKEW_MS	     3600000u /* a file that is dated further ahead had a wrong clock */

/* Files with the same cut are in this order. */
enum backup_file_kind {
	BACKUP_DELTA,  /* turns any cut of its history from `from` to below `cut` into `cut` */
	BACKUP_FULL,   /* has the fields of its label (format.h) */
	BACKUP_ANCHOR, /* names the history and cut of a legacy full backup */
};

struct backup_file {
	const char *name; /* relative to the destination; borrowed */
	enum backup_file_kind kind;
	bool is_legacy; /* its name has the format that releases before 0.6.0 wrote */
	bool is_snapshot;
	bool is_complete; /* it has the size that its name states, and is not known to be damaged */
	uint64_t cluster, history, from, cut;
	uint64_t time_ms; /* Unix time of the state; of a legacy backup, only its start at first */
	uint64_t lead_ms; /* added to that date, it puts a full backup after all that it has seen */
	uint64_t named_s; /* identifies a legacy full backup, in its name and in its anchor's */
	uint64_t segment; /* the `first` of a delta's segment */
	uint64_t keys, bytes; /* `keys` as in backup_writer */

	/* What a restore has learned from the contents. */
	bool is_opened, is_unreadable;

	/* Set by backup_catalog_sort. */
	bool is_held;	  /* complete files hold its state */
	bool is_readable; /* and none of those is unreadable */
	uint64_t order;

	bool is_obsolete; /* set by backup_policy_mark_obsolete */
};

/* A directory with consecutive deltas. The legacy segment has all others, and no history. */
struct backup_segment {
	uint64_t cluster, history;
	uint64_t first; /* the `from` of its first delta */
	bool is_wanted; /* see backup_store_list_deltas */
};

struct backup_catalog {
	struct backup_file *files;
	size_t count;
	uint64_t restored_ms; /* the time that a restore wants, or 0 if no file will be opened */
};

/* Both fill and return `out`. A delta's name includes its directory. */
const char *backup_file_name(const struct backup_file *f, char out[BACKUP_NAME_BYTES]);
const char *backup_segment_name(const struct backup_segment *s, char out[BACKUP_NAME_BYTES]);

/* Both return false unless the functions above could have produced the name. */
bool backup_file_parse(const char *name, uint64_t file_bytes, struct backup_file *ret);
bool backup_segment_parse(const char *name, struct backup_segment *ret);

/* Returns true for a full backup from which deltas can continue. */
bool backup_file_is_base(const struct backup_file *f);

/* Returns true if the name shows that the file is not a snapshot. */
bool backup_file_is_no_snapshot(const struct backup_file *f);

/*
 * Sorts the files from the earliest state to the latest, whatever the clocks were. Call it after
 * every change, and before any other function that takes the catalogue.
 */
void backup_catalog_sort(struct backup_catalog *c);

/* Returns the last complete full backup of the cluster, which may be 0 for any, or NULL. */
const struct backup_file *backup_catalog_last(const struct backup_catalog *c, uint64_t cluster);

/* Counts the cluster's complete full backups. */
uint64_t backup_catalog_count(const struct backup_catalog *c, uint64_t cluster);

/* Sets lead_ms, which puts a new full backup after all existing ones. */
void backup_catalog_place(const struct backup_catalog *c, struct backup_file *full);

#endif
