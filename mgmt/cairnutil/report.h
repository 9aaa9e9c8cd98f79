/* SPDX-License-Identifier: Apache-2.0 */
/*
 * report.h: what cairnutil inspect says of a stopped node, as JSON, and read back on another
 * machine: so nodes that are left can be compared, and go on together (plan.h).
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_REPORT_H
#define CAIRN_MGMT_CAIRNUTIL_REPORT_H

#include <jansson.h>

#include "mgmt/cairnutil/cairnutil.h"
#include "mgmt/cairnutil/survivor.h"

/* report_u64: as a string: format "x": 16 hexadecimal digits; "u": decimal. */
json_t *report_u64(const char *format, uint64_t value);

/* report_nodes: converts a bitmap of nodes to an array of node IDs. */
json_t *report_nodes(uint8_t set);

/* report_shards: of one log; report_state: of the view service's newest state, as a string. */
json_t *report_shards(const struct survivor *s, uint16_t stream);
json_t *report_state(const struct survivor *s);

/*
 * report_judge: what the state of a log, as inspect calls it, means for who is to go on: damage to
 * one copy of the superblock costs nothing, and an end that cannot be read little.
 */
void report_judge(struct report *r, const char *state, bool damaged);

/* report_load: a file made by cairnutil inspect -o json. 0, or an exit code after saying why not.
 */
int report_load(const char *path, struct report *ret_report);

/* report_is_one: the file looks like one, not like a backup. */
bool report_is_one(const char *path);

/*
 * report_gather: of all data folders and files that were named. 0, or an exit code after saying
 * why. from: what each came from.
 */
int report_gather(const struct cairnutil_options *o, struct report *reports, const char **from,
		  uint32_t *ret_count);

/* report_plan: plan_make, and an exit code after saying why there is none. */
int report_plan(const struct report *reports, const char *const *from, uint32_t count,
		struct plan *ret_plan);

#endif
