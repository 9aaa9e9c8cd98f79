/* SPDX-License-Identifier: Apache-2.0 */
/* The progress of a backup or restore. One thread may show it while another updates the counts. */
#ifndef CAIRN_MGMT_BACKUP_FILE_PROGRESS_H
#define CAIRN_MGMT_BACKUP_FILE_PROGRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The caller of an operation sets `show`, which may be NULL, and zeroes the rest. */
struct backup_progress {
	void (*show)(const struct backup_progress *p, bool has_ended);
	const char *_Atomic step;
	_Atomic uint64_t done, all; /* of the step; `all` is 0 if it is unknown */
	_Atomic uint64_t bytes;	    /* written so far */
};

static inline void backup_progress_step(struct backup_progress *p, const char *step, uint64_t all)
{
	p->done = 0;
	p->all = all;
	p->step = step;
}

static inline void backup_progress_show(const struct backup_progress *p, bool has_ended)
{
	if (p->show)
		p->show(p, has_ended);
}

#endif
