/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lists, uploads, downloads and deletes the files at a destination, which is a directory or an
 * rclone REMOTE:PATH. Functions that return an int return an exit code, and report to the feedback.
 */
#ifndef CAIRN_MGMT_BACKUP_DESTINATION_STORE_H
#define CAIRN_MGMT_BACKUP_DESTINATION_STORE_H

#include <limits.h>

#include "mgmt/backup/destination/catalog.h"
#include "mgmt/common/feedback.h"

/* Set the first group of fields, and zero the rest. */
struct backup_store {
	const char *location;
	struct feedback *feedback;
	const char *configuration; /* the text of rclone's, or NULL for the user's own */
	/*
	 * The directory of a schedule must exist and must not be a mount point, so that backups
	 * never go to the local disk while a share is unmounted. On an appliance, the location must
	 * satisfy remotes.h.
	 */
	bool is_scheduled;
	const char *marker; /* a file that shows that this is the place all nodes see, or NULL */

	/* As of the latest listing. */
	struct backup_catalog catalog;	 /* sorted */
	struct backup_segment *segments; /* sorted by cluster, history and first cut */
	size_t segment_count;
	bool is_missing;		  /* the directory or bucket does not exist yet */
	char stranger[BACKUP_NAME_BYTES]; /* a file that looks like a renamed backup, or "" */

	bool lacks_marker; /* which was the only failure */

	size_t capacity; /* of the catalogue */
	bool has_marker;
};

/* Returns true if rclone would take the text as REMOTE:PATH. */
bool backup_store_is_remote(const char *location);

/* Returns false if rclone is not installed, or does not know the remote. */
bool backup_store_is_known(const struct backup_store *s);

/* Lists the full backups and the segments, in one request for every thousand. */
int backup_store_list(struct backup_store *s);

/* Adds the files of the wanted segments to the catalogue. Call it once after a listing. */
int backup_store_list_deltas(struct backup_store *s);

/* Does both, for all segments. */
int backup_store_list_all(struct backup_store *s);

/* Adds a copy of the file, with a copy of its name. The caller sorts the catalogue. */
void backup_store_add(struct backup_store *s, struct backup_file file);

/* Returns `out`, filled with the location and the name. */
const char *backup_store_path(const struct backup_store *s, const char *name, char out[PATH_MAX]);

/* Creates the marker. */
int backup_store_mark(struct backup_store *s);

/* Uploads a regular file. */
int backup_store_put(struct backup_store *s, const char *name, int fd);

/* Opens a file, or a temporary copy of it. Unless `bytes` is 0, the copy has only that many. */
int backup_store_open(struct backup_store *s, const char *path, uint32_t bytes, int *ret_fd);

/* Copies files into a local directory, and skips those that do not exist. */
int backup_store_get(struct backup_store *s, const struct backup_file *const *files, size_t count,
		     const char *directory);

/* Deletes the obsolete files of the catalogue, and the wanted segments that this empties. */
int backup_store_delete_obsolete(struct backup_store *s);

void backup_store_free(struct backup_store *s);

#endif
