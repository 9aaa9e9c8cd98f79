/* SPDX-License-Identifier: Apache-2.0 */
/*
 * args.h: the command table of cairnctl and what reads it. One static table (cairnctl/main.c) is
 * the source of the parser, of every help text and of `cairnctl --dump-commands`. A command is
 * found by its full words; abbreviations are refused, with the nearest command named, so that
 * scripts stay true.
 *
 * Options may stand anywhere after the program name: --name VALUE, --name=VALUE, -x VALUE. "--"
 * ends them; a lone "-" is an argument (standard input), and so is a negative number.
 */
#ifndef CAIRN_MGMT_CLI_ARGS_H
#define CAIRN_MGMT_CLI_ARGS_H

#include <stdio.h>

#include "mgmt/cli/output.h"
#include "mgmt/cli/trait.h"
#include "mgmt/common/options.h"

#define CTL_OPTIONS_MAX	  24u	/* of one command, the common ones included */
#define CTL_ARGUMENTS_MAX 1000u /* a folder of backups */

/* As argument_max: argument_min arguments may be followed by a program, which ends the options. */
#define CTL_ARGUMENTS_PROGRAM 0x7fffffffu

struct ctl_call;

/* Whom a command is for (remote_scope.h). */
enum ctl_effect {
	CTL_UNSAID, /* nobody from elsewhere; a test looks for these */
	CTL_LOOKS,
	CTL_CHANGES, /* something of the cluster, or of a node */
	CTL_HERE,    /* it is about this machine, and is not run from another one */
};

struct ctl_command {
	const char *path;			 /* words with one space between: "kv put" */
	const char *arguments;			 /* as help shows them: "KEY VALUE|-" */
	const char *summary;			 /* one line */
	const char *help;			 /* further lines; NULL: none */
	const struct ctl_option *options;	 /* NULL: only the common ones */
	int (*run)(const struct ctl_call *call); /* returns enum ctl_exit */
	unsigned argument_min, argument_max;
	enum ctl_effect effect;
	unsigned traits; /* enum ctl_trait */
	/* Returns whether this call needs no cluster, unlike others of the command. May be NULL. */
	bool (*is_offline)(const struct ctl_call *call);
};

/* A parsed command line; everything points into argv. */
struct ctl_call {
	const struct ctl_command *table; /* the whole table, ends with path NULL */
	const struct ctl_command *command;
	const char *argument[CTL_ARGUMENTS_MAX];
	unsigned argument_count;
	char *const *program; /* the rest of argv (CTL_ARGUMENTS_PROGRAM), or NULL */
	enum ctl_format format;
	bool no_header;
	bool help;
	bool read_only; /* the caller's SSH key has the viewer role */
	const char *by; /* name of the SSH key it came with; NULL: of none */
	unsigned option_count;
	const struct ctl_option *option[CTL_OPTIONS_MAX];
	const char *value[CTL_OPTIONS_MAX];
};

/*
 * args_parse: CTL_EXIT_OK and *ret_call filled, or CTL_EXIT_USAGE after an error was printed.
 * A bare group ("kv") parses as help for the group (command NULL, argument[0] the group).
 */
int args_parse(const struct ctl_command *table, int argc, char **argv, struct ctl_call *ret_call);

/* Returns whether the call has a command, and that command has the trait. */
bool args_has_trait(const struct ctl_call *call, enum ctl_trait trait);

/* args_option: the option's value, "" for a flag that is set, NULL when it was not given. */
const char *args_option(const struct ctl_call *call, const char *name);

/* Adds an option as if it ended the command line. Prints any error and returns an exit code. */
int args_add(struct ctl_call *call, const struct ctl_option *option, const char *value);

/*
 * args_number, _bytes, _duration: the option's value as a number (decimal; bytes take KiB, MiB,
 * GiB, KB, MB, GB; durations take us, ms, s, m and come back in ns). Absent: *value keeps what it
 * was. CTL_EXIT_OK, or CTL_EXIT_USAGE after naming the option, the text and the range in an error.
 */
struct ctl_range {
	uint64_t min, max;
};
int args_number(const struct ctl_call *call, const char *name, struct ctl_range range,
		uint64_t *value);
int args_bytes(const struct ctl_call *call, const char *name, struct ctl_range range,
	       uint64_t *value);
int args_duration(const struct ctl_call *call, const char *name, struct ctl_range range,
		  uint64_t *value_ns);

/* Parses a duration with a unit, such as 30s. Returns false if it is invalid. */
bool args_time(const char *text, uint64_t *ret_ns);

/* args_u64: a whole string as an unsigned decimal number; false when it is not one. */
bool args_u64(const char *text, uint64_t *ret_value);

/*
 * args_help: prints help for everything, a group or one command; CTL_EXIT_USAGE for an unknown one.
 */
int args_help(const struct ctl_command *table, const char *path, FILE *out);

/* args_dump: the table as JSON (schema 1). */
void args_dump(const struct ctl_command *table, FILE *out);

#endif
