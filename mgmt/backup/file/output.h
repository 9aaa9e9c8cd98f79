/* SPDX-License-Identifier: Apache-2.0 */
/*
 * output.h: creates a backup file safely. The data goes to NAME.partial, which is locked, and is
 * renamed only when complete. A temporary file left by an interrupted run is reused.
 */
#ifndef CAIRN_MGMT_BACKUP_OUTPUT_H
#define CAIRN_MGMT_BACKUP_OUTPUT_H

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>

struct backup_output {
	FILE *file;
	char path[PATH_MAX];
	char part[PATH_MAX]; /* the temporary name; empty if there is no such file */
};

/*
 * Takes a zeroed structure. Returns 0, or a negative errno without having created anything: -EEXIST
 * if o->path exists, or -EBUSY if the temporary file exists and cannot be locked.
 */
int backup_output_open(struct backup_output *o, const char *path);

/*
 * Sync the file and rename it. Returns 0 or a negative errno. It never overwrites: if the name was
 * taken meanwhile, it chooses another, stores that in o->path and returns -EEXIST.
 */
int backup_output_keep(struct backup_output *o);

/* Close the file, and delete it unless it has been renamed. */
void backup_output_close(struct backup_output *o);

#endif
