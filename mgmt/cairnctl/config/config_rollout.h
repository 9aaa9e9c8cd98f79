/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Applies settings to the nodes of a cluster. Every node validates them first. The nodes then adopt
 * them one at a time, and each rolls back by itself if it does not return to service
 * (mgmt/cairnd/daemon/config_trial.h). The command keeps no state, so running it again resumes it.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_CONFIG_CONFIG_ROLLOUT_H
#define CAIRN_MGMT_CAIRNCTL_CONFIG_CONFIG_ROLLOUT_H

#include "mgmt/cli/args.h"
#include "mgmt/status/node_status.h"

/*
 * `settings` maps names to strings, or to null for the default. If a minority is unreachable, the
 * cluster keeps settings that need no restart for those nodes. Returns an exit code.
 */
int config_rollout(const struct ctl_call *call, json_t *settings);

/*
 * Likewise for `cairnctl cluster tls`. `settings` has an object for each node ID, or null for a
 * node that is to derive its settings from `tls` (shared_settings.h) when it returns. The caller
 * reports success.
 */
int config_rollout_tls(const struct ctl_call *call, json_t *settings, json_t *tls);

/* Work that needs the restart lock, which fleet_step renews meanwhile. Both return an exit code. */
struct config_rollout_hooks {
	/* Appends an object for each node ID to the settings. No target has a change on trial. */
	int (*before)(void *context);
	/* Takes the exit code so far. It is skipped after a signal or the loss of the lock. */
	int (*after)(void *context, int rc);
	void *context;
	bool needs_trial; /* a node that is down refuses the settings */
};

/* Like config_rollout, but through step_configure, which may set devices. It has no dry run. */
int config_rollout_as_root(const struct ctl_call *call, json_t *settings,
			   const struct config_rollout_hooks *hooks);

/* Returns whether the status response is from the node with this name or ID. */
bool config_rollout_is_node(const struct node_status *status, const char *name);

#endif
