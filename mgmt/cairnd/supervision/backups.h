/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Runs `cairnctl backups run` regularly if the node has a backup schedule, and keeps its results.
 * That command checks the destination, and takes a backup if one is due and no other node does.
 * With a continuous backup, it also keeps the node's recorder running.
 */
#ifndef CAIRN_MGMT_CAIRND_SUPERVISION_BACKUPS_H
#define CAIRN_MGMT_CAIRND_SUPERVISION_BACKUPS_H

#include <jansson.h>
#include <sys/types.h>

#include "mgmt/common/config.h"
#include "mgmt/os/process.h"

struct backups_recorder {
	struct process process;
	bool is_running;
	pid_t dataplane;  /* that it follows */
	uint64_t due_ns;  /* when it may start */
	json_t *report;	  /* its latest, or NULL */
	uint64_t history; /* in the report when the destination was last checked */
};

/* Zero-initialize it. It belongs to cairnd's only thread. */
struct backups {
	uint64_t stamp;	    /* of the schedule's file; 0 if there is none */
	json_t *schedule;   /* without its secrets; NULL if there is none or it is invalid */
	json_t *report;	    /* the command's latest; NULL if it has made none since since_s */
	uint64_t since_s;   /* Unix time since which the node has served under this schedule */
	uint64_t changed_s; /* when the continuous backup started at this destination; 0 if unknown
			     */
	struct process command;
	bool is_running;
	bool is_cancelled; /* the command's result does not count */
	bool is_paused;	   /* because the node does not serve */
	uint64_t polled_ns;
	uint64_t due_ns;   /* when to start the command */
	uint32_t failures; /* in a row */
	uint32_t waits;	   /* runs in a row that have left work to another node or a later run */
	struct backups_recorder recorder;
	struct problem behind;	/* the continuous backup is late, or PROBLEM_NONE */
	struct problem problem; /* why backups are failing or missing, or PROBLEM_NONE */
};

/*
 * Call it in every event loop iteration. Only a data node that `serves` runs the command.
 * correction_ms is worker_extra.clock_correction_ms.
 */
void backups_poll(struct backups *b, const struct config *c, bool serves, pid_t dataplane,
		  int64_t correction_ms, uint64_t now_ns);

/* Returns the Unix time of the last restorable state of a continuous backup, or 0 if unknown. */
uint64_t backups_restorable_s(const struct backups *b);

/* Returns the Unix time of the newest backup at the destination, or 0 if that is unknown. */
uint64_t backups_newest_s(const struct backups *b);

/* Returns a new object for the node's status, or NULL if the node has no schedule. */
json_t *backups_status(const struct backups *b);

#endif
