/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the parts of [net] driver_args that no driver on this machine would receive. */
#ifndef CAIRN_MGMT_CAIRND_NODE_DRIVER_ARGS_H
#define CAIRN_MGMT_CAIRND_NODE_DRIVER_ARGS_H

#include <jansson.h>

#include "mgmt/common/config.h"

/* Returns 0, or -EINVAL with *p set if the setting names a driver that does not exist. */
int driver_args_check(const struct config *c, struct problem *p);

/* Returns a new object that maps each named driver to whether a device of the node uses it. */
json_t *driver_args_usage(const struct config *c);

/* Returns true and sets *p if the setting is not empty, and has no effect on this node. */
bool driver_args_are_ignored(const struct config *c, struct problem *p);

#endif
