/* SPDX-License-Identifier: Apache-2.0 */
/*
 * output.h: everything cairnctl prints. Data goes to standard output as a table, as JSON or
 * plain (tab separated); errors, notes and progress go to standard error. An error says what failed
 * with which value and what was wanted, then what cures it, and carries a stable id that
 * docs/reference/error-codes.md lists.
 */
#ifndef CAIRN_MGMT_CLI_OUTPUT_H
#define CAIRN_MGMT_CLI_OUTPUT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "mgmt/common/feedback.h"

enum ctl_format {
	CTL_TABLE, /* default on a terminal */
	CTL_PLAIN, /* default elsewhere */
	CTL_JSON,
};

/* Errors, notes and rows are printed with terminal_text_print(). */

/* output_fail: prints the error, returns code. cure may be NULL. */
int output_fail(enum ctl_exit code, const char *id, const char *cure, const char *format, ...)
	__attribute__((format(printf, 4, 5)));

/* Returns the feedback that a handler passes to operations. It prints whatever they report. */
struct feedback *output_feedback(void);

/* output_note: one line of progress or remark on standard error. */
void output_note(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Like output_note, but on standard output. */
void output_line(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Makes output_note and output_line wrap their text at this width from now on. */
void output_wrap(size_t columns);

/*
 * output_no_memory() prints an error and exits with CTL_EXIT_FAILED. output_allocate() is a malloc
 * that calls it on failure. Jansson must use that allocator, because it otherwise omits whatever it
 * cannot allocate.
 */
void output_no_memory(void) __attribute__((noreturn));
void *output_allocate(size_t bytes);

/* output_format: the format of "-o text" (NULL: by terminal). false: unknown. */
bool output_format(const char *text, enum ctl_format *ret_format);

/*
 * output_rows: an array of flat objects as a table or as plain lines. columns: keys of the
 * objects, also the headings, NULL-terminated. A missing or null member shows as "-".
 */
void output_rows(enum ctl_format format, bool no_header, const char *const *columns,
		 const json_t *rows);

/*
 * output_json: prints the object after a "schema" member; takes the reference.
 * CTL_EXIT_OK, or CTL_EXIT_FAILED (with its error) when standard output could not take it.
 */
int output_json(const char *schema, json_t *object);

/* output_broken: standard output has refused something; ask soon after a write. */
bool output_broken(void);

/*
 * output_flush: CTL_EXIT_OK, or CTL_EXIT_FAILED with an error when standard output is full or
 * closed.
 */
int output_flush(void);

/* Lets a command such as `kv watch KEY | head -1` end without waiting for more output. */
bool output_is_closed(void);

/* Both print in the command's format, take the reference, and return as output_flush does. */
struct ctl_call;
int output_table(const struct ctl_call *call, const char *const *columns, json_t *rows);
int output_record(const struct ctl_call *call, const char *schema, const char *const *columns,
		  json_t *object);

#endif
