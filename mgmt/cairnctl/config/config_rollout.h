/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Applies settings to the nodes of a cluster. Every node validates them first. The nodes then adopt
 * them one at a time, and each rolls back by itself if it does not return to service
 * (mgmt/cairnd/config/config_trial.h). The command keeps no state, so running it again resumes it.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_CONFIG_CONFIG_ROLLOUT_H
#define CAIRN_MGMT_CAIRNCTL_CONFIG_CONFIG_ROLLOUT_H

#include "mgmt/cli/args.h"

/*
 * `settings` maps names to strings, or to null for the default. It may also be an array with such a
 * map for each node ID. Returns an exit code.
 */
int config_rollout(const struct ctl_call *call, json_t *settings);

/* Returns whether the status response is from the node with this name or ID. */
bool config_rollout_is_node(const json_t *status, const char *name);

#endif
