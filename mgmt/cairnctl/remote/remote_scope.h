/* SPDX-License-Identifier: Apache-2.0 */
/*
 * remote_scope.h: what a command may do from another machine, and for whom. That it changes
 * anything is said by the command table; what its options name is said here.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_REMOTE_SCOPE_H
#define CAIRN_MGMT_CAIRNCTL_REMOTE_SCOPE_H

#include "mgmt/cli/args.h"

enum ctl_role {
	CTL_ROLE_NONE,	   /* whoever has a shell there, too */
	CTL_ROLE_VIEWER,   /* may look */
	CTL_ROLE_OPERATOR, /* may change things */
};

/* What the value of an option is, or an argument. */
enum ctl_naming {
	CTL_NAMES_NOTHING, /* data */
	CTL_NAMES_INPUT,   /* a file of the user's, to read */
	CTL_NAMES_FILE,	   /* a file of the user's, to append to */
	CTL_NAMES_MACHINE, /* something of the machine that runs the command */
	CTL_NAMES_HERE,	   /* something that has no meaning from another machine */
};

enum ctl_naming remote_scope_option(const struct ctl_option *option);

/* remote_scope_file: the path that the command line gives for that (INPUT or FILE); NULL: none. */
const char *remote_scope_file(const struct ctl_call *call, enum ctl_naming naming);

/* Return true if the command is an import from a URL, which may contain a password. */
bool remote_scope_has_url(const struct ctl_call *call);

/* Returns true if the command and the files that it names mean the same with --host. */
bool remote_scope_is_possible(const struct ctl_call *call);

/*
 * remote_scope_check: may it be run for another machine? CTL_EXIT_OK, or the exit code of its
 * error.
 */
int remote_scope_check(const struct ctl_call *call, enum ctl_role role);

#endif
