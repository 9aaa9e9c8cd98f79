/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lists, uploads, downloads and deletes encrypted backups by running rclone. A location is a
 * directory or REMOTE:PATH. Functions that return a bool set `error` when they return false.
 */
#ifndef CAIRN_MGMT_CLI_BACKUP_STORE_H
#define CAIRN_MGMT_CLI_BACKUP_STORE_H

#include <limits.h>

#include "mgmt/backup/file/deltas.h"

#define BACKUP_STORE_ERROR_BYTES 400u

/* Set the first two fields, and zero the rest. */
struct backup_store {
	const char *location;
	bool is_scheduled;	     /* see backup_store_list */
	const char *configuration;   /* borrowed by backup_store_configure */
	struct backup_copies copies; /* as of the latest listing */
	struct backup_deltas deltas; /* likewise */
	char error[BACKUP_STORE_ERROR_BYTES];
	bool is_unknown; /* the error is that rclone or the remote does not exist */
};

/* Returns true if rclone would take the text as REMOTE:PATH. */
bool backup_store_is_remote(const char *location);

/* Makes rclone use this configuration from now on, without writing it to disk. */
bool backup_store_configure(struct backup_store *s, const char *text);

/*
 * A location that does not exist yet is empty. The directory of a schedule, however, must exist and
 * must not be a mount point, so that backups never go to the local disk while a share is unmounted.
 * On an appliance, the location of a schedule must satisfy remotes.h.
 */
bool backup_store_list(struct backup_store *s);

/* Uploads the file, and confirms that with a new listing. */
bool backup_store_put(struct backup_store *s, const struct backup_copy *c, int fd);

bool backup_store_delete(struct backup_store *s, const struct backup_copy *c);

/* Writes the file at REMOTE:PATH to the descriptor. */
bool backup_store_get(struct backup_store *s, const char *path, int fd);

/* Writes only the first bytes of a copy. */
bool backup_store_peek(struct backup_store *s, const struct backup_copy *c, uint32_t bytes, int fd);

/* Returns `out`, filled with the location and the copy's name. */
const char *backup_store_path(const struct backup_store *s, const struct backup_copy *c,
			      char out[PATH_MAX]);

/* Lists one cluster's deltas and anchors, which are in a subdirectory. */
bool backup_store_list_deltas(struct backup_store *s, uint64_t cluster);

/* The next three use the subdirectory of s->deltas.cluster. An upload is not confirmed. */
bool backup_store_put_delta(struct backup_store *s, const struct backup_delta *d, int fd);
bool backup_store_delete_deltas(struct backup_store *s, const struct backup_delta *const *list,
				size_t count);

/* Copies the deltas into a local directory, and skips those that do not exist. */
bool backup_store_get_deltas(struct backup_store *s, const struct backup_delta *const *list,
			     size_t count, const char *directory);

/* Prints `error`, and returns an exit code. */
int backup_store_fail(const struct backup_store *s);

void backup_store_free(struct backup_store *s);

#endif
