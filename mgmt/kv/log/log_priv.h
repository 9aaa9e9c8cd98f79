/* SPDX-License-Identifier: Apache-2.0 */
/* The steps that the handlers of `cairnctl log` share. An int result is an exit code. */
#ifndef CAIRN_MGMT_KV_LOG_LOG_PRIV_H
#define CAIRN_MGMT_KV_LOG_LOG_PRIV_H

#include "mgmt/kv/log/log_access.h"
#include "mgmt/kv/log/log_commands.h"

typedef int log_action(const struct ctl_call *call, struct log_access *a);

/* Connects, opens the named log (if any) for its status, runs the action and closes everything. */
int log_run(const struct ctl_call *call, log_action *action);

/* Refuses a log that belongs to a hosted database or another application. */
int log_refuse_foreign(const struct log_access *a);

/* Waits for up to a second, and returns whether the writer has sent a heartbeat. */
bool log_writer_is_alive(struct log_access *a);

/* Become the writer, and commit and release. */
int log_take_over(const struct ctl_call *call, struct log_access *a, bool create);
int log_hand_back(struct log_access *a);

/* Cuts off the log before its first gap, if it has one, prints the outcome and closes the log. */
int log_repair(struct log_access *a, bool *ret_was_cut);

#endif
