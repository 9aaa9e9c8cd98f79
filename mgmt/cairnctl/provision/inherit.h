/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a new node serve clients exactly as an existing node, the model, does. */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_INHERIT_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_INHERIT_H

#include "mgmt/cairnctl/provision/fleet.h"

/*
 * Returns the model's settings with the host's addresses and names in place of the model's, and
 * then the `overrides`. Both hosts need their facts and addresses. `files` (see fleet_files) are
 * those that the host will get; the ones that an override makes unnecessary are removed.
 * Prints an error and returns its exit code if a setting or the certificate cannot be carried over.
 */
int inherit_settings(const struct fleet_host *model, const struct fleet_host *host,
		     const json_t *overrides, json_t *files, json_t **ret_settings);

/*
 * Returns the settings that the host needs because those of the model have become `current`. A
 * value is a string as for `config set`, or null for the default.
 */
json_t *inherit_changes(const struct fleet_host *model, const json_t *current,
			const struct fleet_host *host, const json_t *overrides);

/* Returns true for a setting that contains an address or name of its machine. */
bool inherit_names_machine(const char *name);

#endif
