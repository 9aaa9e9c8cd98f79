/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Resolves a catalogue and a time into the files of a restore. Listing, verifying, reading and
 * restoring all use this, so whatever time one of them prints selects the same state in the others.
 * This code does no I/O.
 */
#ifndef CAIRN_MGMT_BACKUP_DESTINATION_PLAN_H
#define CAIRN_MGMT_BACKUP_DESTINATION_PLAN_H

#include "mgmt/backup/destination/catalog.h"

#define BACKUP_LATEST	 UINT64_MAX
#define BACKUP_FUTURE_MS 60000u /* a later time probably has the wrong zone */

struct backup_request {
	uint64_t until_ms; /* or BACKUP_LATEST */
	uint64_t now_ms;
	uint64_t cluster; /* consider only this one; 0 for all */
	uint64_t target;  /* the cluster that will receive the data, or 0 */
	bool is_explicit; /* the user has named the time, and so accepts that keys have disappeared
			   */
};

enum backup_verdict {
	BACKUP_PLANNED,
	BACKUP_EMPTY,	   /* there is no complete backup */
	BACKUP_TOO_EARLY,  /* there is none up to that time */
	BACKUP_IN_FUTURE,  /* the time is */
	BACKUP_AMBIGUOUS,  /* because of wrong clocks, the time may mean `wanted` or `rival` */
	BACKUP_CONCURRENT, /* `rival` is from another cluster that ran at the same time */
	BACKUP_FOREIGN,	   /* `wanted` is from another cluster, and `rival` from the target */
	BACKUP_SHRUNK,	   /* `rival` has more than twice as many keys as `base` */
	BACKUP_UNREADABLE, /* `wanted` needs an unreadable file; `state` precedes it, or is NULL */
};

/* The pointers are into the catalogue, and are NULL where they do not apply. */
struct backup_plan {
	enum backup_verdict verdict;
	const struct backup_file *wanted; /* the state that the request means */
	const struct backup_file *state;  /* the state that the restore reaches */
	const struct backup_file *base;	  /* the full backup from which it starts */
	const struct backup_file *rival;

	bool is_exact; /* the request has the time of that state */

	/* What the user must be told if the state was not named exactly. */
	const struct backup_file *unused; /* a later file whose state no complete files hold */
	bool is_broken;	      /* it is a delta, and no upload in progress explains that */
	bool is_interrupted;  /* the history ends here, and the next state is too late */
	bool has_wrong_dates; /* the clocks went back somewhere */
};

struct backup_plan backup_plan_make(const struct backup_catalog *c, const struct backup_request *r);

/* Returns the delta that follows `at` on the way from the base, or NULL at the plan's state. */
const struct backup_file *backup_plan_next(const struct backup_plan *p,
					   const struct backup_file *at);

/* Returns the time to print beside a state: a whole second wherever that selects the state. */
uint64_t backup_plan_time_ms(const struct backup_catalog *c, const struct backup_file *state);

/* A span in which every cut of a history can be restored. */
struct backup_period {
	const struct backup_file *from, *to;
	bool is_broken; /* the history has later deltas */
};

/* Returns false unless a period starts at this file. */
bool backup_plan_period(const struct backup_catalog *c, const struct backup_file *from,
			struct backup_period *ret);

#endif
