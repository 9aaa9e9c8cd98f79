/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_progress.h: reports the progress of a backup or restore on standard error. A terminal gets
 * one line that is updated in place. Otherwise, a line follows after 5 seconds and then at growing
 * intervals of up to a minute. One thread may call backup_progress_show() while another updates the
 * atomic fields.
 */
#ifndef CAIRN_MGMT_BACKUP_PROGRESS_H
#define CAIRN_MGMT_BACKUP_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

struct backup_progress {
	const char *_Atomic step;
	_Atomic uint64_t done, all; /* of the step; `all` is 0 if it is unknown */
	_Atomic uint64_t bytes;	    /* written so far */

	uint64_t due_ns, interval_ns;
	bool terminal, shown;
};

/* Takes a zeroed structure for the first step. */
void backup_progress_step(struct backup_progress *p, const char *step, uint64_t all);

/* Print a report if one is due. */
void backup_progress_show(struct backup_progress *p);

/* Erase the terminal's line. */
void backup_progress_end(struct backup_progress *p);

#endif
