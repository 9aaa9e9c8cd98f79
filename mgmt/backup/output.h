/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_output.h: the file that a backup is written to. It gets its name when it is whole, and
 * only a name that is free: nothing is ever replaced. Until then it is NAME.partial, which one
 * process at a time can have; what an interrupted one left there is used again.
 */
#ifndef CAIRN_MGMT_BACKUP_OUTPUT_H
#define CAIRN_MGMT_BACKUP_OUTPUT_H

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>

struct backup_output {
	FILE *file;
	char path[PATH_MAX];
	char part[PATH_MAX]; /* empty: there is none (any more) */
};

/*
 * backup_output_open: *o from zero. 0, or a negative errno, and nothing was made. -EEXIST:
 * something has the name in o->path already. -EBUSY: another process is writing o->part (or did,
 * where files cannot be locked).
 */
int backup_output_open(struct backup_output *o, const char *path);

/*
 * backup_output_keep: all of it is on the disk, and has its name. 0, or a negative errno. -EEXIST:
 * something else got the name meanwhile, and keeps it: this file is whole and is o->path now.
 * backup_output_replace: the same, but in place of that other file.
 */
int backup_output_keep(struct backup_output *o);
int backup_output_replace(struct backup_output *o, const char *path);

/* backup_output_close: removes what is no whole file. */
void backup_output_close(struct backup_output *o);

/* Rename a file durably. Returns 0 or a negative errno; -EEXIST if `to` exists. */
int backup_output_rename(const char *from, const char *to);

#endif
