/* SPDX-License-Identifier: Apache-2.0 */
/* Compares two configurations, and decides whether and how a running node can adopt the second. */
#ifndef CAIRN_MGMT_CAIRND_CONFIG_CONFIG_CHANGE_H
#define CAIRN_MGMT_CAIRND_CONFIG_CONFIG_CHANGE_H

#include <jansson.h>

#include "mgmt/common/config.h"

/* Returns a new object {NAME: {"from": TEXT, "to": TEXT}} with the values that differ, as TOML. */
json_t *config_change_list(const struct config *from, const struct config *to);

/* Returns whether a change in the list takes effect only when the dataplane restarts. */
bool config_change_needs_restart(const json_t *changes);

/* Returns whether the list has a setting whose name starts with `prefix`. */
bool config_change_has(const json_t *changes, const char *prefix);

/* Returns whether the changes could disturb the host's own network. */
bool config_change_is_network(const json_t *changes);

/* Rejects changes that a running node cannot make. Returns 0, or -EINVAL with *p set. */
int config_change_check(const json_t *changes, struct problem *p);

/*
 * Rejects changes that name files, devices or servers which cairnd's privileges would open for an
 * unprivileged caller. Only names in the object `requested` count, because other differences come
 * from the file's owner. `file` is the resolved path of the configuration file.
 */
int config_change_check_unprivileged(const json_t *changes, const json_t *requested,
				     const char *file, struct problem *p);

/* Checks that new listening addresses are free and that new TLS files are readable. */
int config_change_check_listeners(const struct config *from, const struct config *to,
				  struct problem *p);

/* Edits *text (see config_edit), which describes `edited`, so that it describes `running`. */
int config_change_undo(char **text, const struct config *edited, const struct config *running,
		       struct problem *p);

#endif
