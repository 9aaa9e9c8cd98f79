/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lab_options.h: the options of `lab up`.
 */
#ifndef CAIRN_MGMT_LAB_LAB_OPTIONS_H
#define CAIRN_MGMT_LAB_LAB_OPTIONS_H

#include "mgmt/cli/backup_load.h"
#include "mgmt/lab/lab_state.h"

/*
 * Reads the lab that is wanted, without its directory, and opens the backup of --from-backup in the
 * zeroed *ret_load. Returns an exit code, and has printed its error.
 */
int lab_options_read(const struct ctl_call *call, struct lab *ret_lab,
		     struct backup_load *ret_load);

#endif
