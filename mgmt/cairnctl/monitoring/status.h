/* SPDX-License-Identifier: Apache-2.0 */
/*
 * status.h: `cairnctl status` and `health`: what the daemons say, on one screen. The
 * daemons asked are --socket, else CAIRN_SOCKET, else those of the lab, else the ones of this host
 * in /run/cairn.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_STATUS_H
#define CAIRN_MGMT_CAIRNCTL_STATUS_H

#include "mgmt/cli/args.h"
#include "mgmt/status/status_set.h"

/* Handlers of the command table. */
int status_show(const struct ctl_call *call);
int status_health(const struct ctl_call *call);

/*
 * status_word: the cluster status, as the best informed of all answers has it. Where one node alone
 * was asked, and does not do its part, its own state.
 */
const char *status_word(const struct status_set *answers);

/* status_say_slow: notes what one answer calls slow. */
void status_say_slow(const struct node_status *answer);

/* status_rows: one row per member of the cluster. */
json_t *status_rows(const struct status_set *answers);

#endif
