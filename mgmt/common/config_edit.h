/* SPDX-License-Identifier: Apache-2.0 */
/* Changes single settings in the text of a configuration file, keeping its comments and layout. */
#ifndef CAIRN_MGMT_COMMON_CONFIG_EDIT_H
#define CAIRN_MGMT_COMMON_CONFIG_EDIT_H

#include "mgmt/common/config.h"

/*
 * Sets `name`, which is SECTION.SETTING or peer.ID.SETTING, adding its table if necessary. Strings
 * in `value` need no quotes, and a list of cores needs no brackets. A NULL value removes the
 * setting, or the whole block if the name is peer.ID.
 *
 * *text is a string from malloc and is replaced. `file` is used only in messages. Returns 0, or
 * -EINVAL with *p set and *text unchanged. The caller must still validate the result.
 */
int config_edit(char **text, const char *file, const char *name, const char *value,
		struct problem *p);

/* Like config_load, for the text that the file at `path` would have. */
int config_edit_load(const char *text, const char *path, struct config *ret_config,
		     struct problem *p);

#endif
