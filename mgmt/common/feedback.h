/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What an operation has to report in addition to its result: its first failure and its warnings.
 * An operation never prints. A command handler listens or reads the fields afterwards, and a child
 * process passes them on as JSON.
 */
#ifndef CAIRN_MGMT_COMMON_FEEDBACK_H
#define CAIRN_MGMT_COMMON_FEEDBACK_H

#include "mgmt/common/ctl_proto.h"

#define FEEDBACK_TEXT_BYTES 4608u /* holds a path */

struct failure {
	enum ctl_exit code; /* CTL_EXIT_OK if there is none */
	char id[16];	    /* of errors.ini */
	char text[FEEDBACK_TEXT_BYTES];
	char fix[FEEDBACK_TEXT_BYTES]; /* may be empty */
};

/* Zero-initialise it. The listeners are optional, and let a long operation report early. */
struct feedback {
	void (*on_failure)(const struct failure *failure);
	void (*on_note)(const char *line);

	struct failure failure;
	char warnings[FEEDBACK_TEXT_BYTES]; /* as many as fit, separated by "; " */
};

/* Records a failure, and returns `code`. `fix` may be NULL. */
int feedback_fail(struct feedback *o, enum ctl_exit code, const char *id, const char *fix,
		  const char *format, ...) __attribute__((format(printf, 5, 6)));

/* Records a warning, which the listener receives as a note. */
void feedback_warn(struct feedback *o, const char *format, ...)
	__attribute__((format(printf, 2, 3)));

/* Reports progress or a remark, which only the listener receives. */
void feedback_note(struct feedback *o, const char *format, ...)
	__attribute__((format(printf, 2, 3)));

/* Ends the process with an error message. */
void feedback_no_memory(void) __attribute__((noreturn));

#endif
