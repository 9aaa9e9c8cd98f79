/* SPDX-License-Identifier: Apache-2.0 */
/*
 * problem.h: everything that can be wrong with a node, as one table: a stable id that documents and
 * monitoring can rely on, and the cure. A problem is a value: made where the failure is understood,
 * handed up, and printed or put into JSON once, at the top.
 *
 * CAIRN-00xx: configuration. CAIRN-01xx: a warning about a running node. CAIRN-02xx: a node or
 * daemon that could not start. CAIRN-03xx: a request that the daemon, or the cluster, refused. Ids
 * are never reused; errors.ini lists them all.
 */
#ifndef CAIRN_MGMT_COMMON_PROBLEM_H
#define CAIRN_MGMT_COMMON_PROBLEM_H

#include <stdint.h>

#include "mgmt/common/problem_id.h"

#define PROBLEM_TEXT_BYTES 512u
#define PROBLEM_CURE_BYTES 384u

/* The named entries of errors.ini. The last row is PROBLEM_NONE. */
extern const struct problem_row {
	enum problem_id id;
	const char *name, *cure;
} problem_table[];

struct problem {
	enum problem_id id;
	char text[PROBLEM_TEXT_BYTES]; /* what failed, with the values involved; one line */
	char cure[PROBLEM_CURE_BYTES]; /* what to do about it; one line */
};

/* problem_set: fills *p with the table's cure. Returns -EINVAL, for "return problem_set(...)". */
int problem_set(struct problem *p, enum problem_id id, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* problem_cure: replaces the cure. Returns -EINVAL. */
int problem_cure(struct problem *p, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* problem_code: "CAIRN-0206" into out. problem_name: "ALREADY_RUNNING", static; "NONE". */
const char *problem_code(enum problem_id id, char out[16]);
const char *problem_name(enum problem_id id);

/* problem_default_cure: of the table; "" for none. */
const char *problem_default_cure(enum problem_id id);

#endif
