/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Replaces the node's configuration file so that a crash at any point can be undone. These files
 * are next to it, or next to its target if it is a symbolic link:
 *
 *   FILE.previous  the text to return to
 *   FILE.trial     a copy of the new text, which exists only while the change is on trial
 *   FILE.rejected  the text of the last change that was rolled back
 *   FILE.changed   when each setting that the cluster can queue for a node was last set here
 *
 * Unless stated otherwise, functions return 0, or -EINVAL with *p set.
 */
#ifndef CAIRN_MGMT_CAIRND_CONFIG_CONFIG_FILE_H
#define CAIRN_MGMT_CAIRND_CONFIG_CONFIG_FILE_H

#include <jansson.h>
#include <limits.h>

#include "mgmt/common/config.h"

struct config_file {
	char path[PATH_MAX], previous[PATH_MAX + 16], trial[PATH_MAX + 16];
	int directory; /* or -1 */
	int lock;      /* holds the lock against other writers, or -1 */
};

/* Resolves the paths. Call config_file_close afterwards, even after an error. */
int config_file_open(struct config_file *f, const char *path, struct problem *p);
void config_file_close(struct config_file *f);

/* Excludes other writers until config_file_close. Fails if the file is read-only or on trial. */
int config_file_lock(struct config_file *f, struct problem *p);

/* Returns a file's text, which the caller frees, or NULL with *p set. */
char *config_file_read(const char *path, struct problem *p);

/* Replaces the text. If `previous` is not NULL, the change is on trial. Needs the lock. */
int config_file_write(const struct config_file *f, const char *text, const char *previous,
		      struct problem *p);

/* Restores FILE.previous, unless the file has been edited since the trial began. */
int config_file_restore(const struct config_file *f, struct problem *p);

/* Ends the trial, after which a restart of cairnd no longer restores FILE.previous. */
int config_file_end_trial(const struct config_file *f, bool rejected, struct problem *p);

/*
 * Records that the keys of `settings` were set now, so that an earlier change that the cluster has
 * queued for this node does not undo them. Needs the lock.
 */
int config_file_note_request(const struct config_file *f, json_t *settings, struct problem *p);

/* Returns a new object with the Unix time in milliseconds of each such setting. */
json_t *config_file_requests(const struct config_file *f);

#endif
