/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The option parser of cairnctl, cairnutil and cairn-bench. It reads --name VALUE, --name=VALUE and
 * -x VALUE. It prints nothing, because each program has its own error IDs.
 */
#ifndef CAIRN_MGMT_COMMON_OPTIONS_H
#define CAIRN_MGMT_COMMON_OPTIONS_H

#include <stdbool.h>

struct ctl_option {
	const char *name;  /* long name without dashes; NULL ends a list */
	const char *value; /* name of its value in help; NULL: a flag */
	const char *help;
	char letter; /* 0: none */
};

struct options {
	int argc;
	char **argv;
	const struct ctl_option *lists[2]; /* either may be NULL; the first takes precedence */

	/* The letters that are short options, if the others only identify an option. NULL means
	 * all. */
	const char *letters;
	bool abbreviated; /* also accept a unique prefix of a name, and -xVALUE */

	int index;			 /* in argv, of the last word that was read */
	const char *word;		 /* the last option, as it was typed */
	const struct ctl_option *option; /* its definition, or NULL */
	const char *value;		 /* its value, or "" for a flag */
	int argument_count;
};

enum options_result {
	OPTIONS_FOUND,
	OPTIONS_END,
	OPTIONS_UNKNOWN,
	OPTIONS_AMBIGUOUS,
	OPTIONS_VALUE_MISSING,
	OPTIONS_VALUE_UNEXPECTED,
};

/* Reads the option at argv[index], which must start with a dash and not be "-". */
enum options_result options_read(struct options *o);

/*
 * Reads the next option, which may follow arguments. "--" ends the options. After OPTIONS_END, the
 * arguments are in argv[1] to argv[argument_count].
 */
enum options_result options_next(struct options *o);

/* Describes an error, in words that follow the option: "needs a value". */
const char *options_error(enum options_result result);

#endif
