/* SPDX-License-Identifier: Apache-2.0 */
/*
 * audit.h: changes that are made with somebody's SSH key are on record under its name, in the
 * events and the log of the cairnd where they are made.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_AUDIT_H
#define CAIRN_MGMT_CAIRNCTL_AUDIT_H

#include "mgmt/cli/args.h"

#define AUDIT_TEXT_BYTES 127u

/* audit_name_ok: letters, digits and -._@+, 1 to 31 of them. */
bool audit_name_ok(const char *name);

/*
 * audit_record: before the command is run. CTL_EXIT_OK: it is on record; or the exit code of its
 * error: then it must not be run.
 */
int audit_record(const struct ctl_call *call, const char *name);

#endif
