/* SPDX-License-Identifier: Apache-2.0 */
/*
 * report.h: writes and parses the JSON reports of `cairnutil inspect`. Operators copy them between
 * machines so that every survivor can compute the recovery plan (plan.h).
 *
 * Functions that return int print their error and return an exit code.
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_REPORT_H
#define CAIRN_MGMT_CAIRNUTIL_REPORT_H

#include <jansson.h>

#include "mgmt/cairnutil/cairnutil.h"
#include "mgmt/cairnutil/salvage/survivor.h"

/* report_u64: a JSON string of 16 hexadecimal digits if `format` is "x", otherwise decimal. */
json_t *report_u64(const char *format, uint64_t value);

/* report_nodes: converts a bitmap of nodes to an array of node IDs. */
json_t *report_nodes(uint8_t set);

/*
 * report_shards: the shards of one log. report_state: the newest membership state, in hexadecimal.
 */
json_t *report_shards(const struct survivor *s, uint16_t stream);
json_t *report_state(const struct survivor *s);

/*
 * report_add_log_state: applies the state of one log to the report. One corrupt superblock copy is
 * harmless, and an unreadable tail only makes the disk stale.
 */
void report_add_log_state(struct report *r, const char *state, bool damaged);

/* report_load: parses the output of `cairnutil inspect -o json`. */
int report_load(const char *path, struct report *ret_report);

/* report_detect: distinguishes a report from a backup by its first byte. */
bool report_detect(const char *path);

/*
 * report_gather: makes a report of each directory and file on the command line. from[i] is the path
 * that reports[i] came from.
 */
int report_gather(const struct cairnutil_options *o, struct report *reports, const char **from,
		  uint32_t *ret_count);

/* report_plan: plan_make with error messages. */
int report_plan(const struct report *reports, const char *const *from, uint32_t count,
		struct plan *ret_plan);

#endif
