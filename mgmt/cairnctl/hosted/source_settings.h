/* SPDX-License-Identifier: Apache-2.0 */
/*
 * source_settings.h: `hosted create --from` takes over or reports the settings of its source.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_HOSTED_SOURCE_SETTINGS_H
#define CAIRN_MGMT_CAIRNCTL_HOSTED_SOURCE_SETTINGS_H

#include "mgmt/cairnctl/hosted/manager.h"

/* Options on the command line take precedence. Returns an exit code, and has printed any error. */
int source_settings_adopt(const struct ctl_call *call, struct hosted_definition *d);

#endif
