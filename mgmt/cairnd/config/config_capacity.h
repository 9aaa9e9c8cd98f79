/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Predicts whether this node's data would fit a node with other settings. Each function requires
 * view->region, and returns 0, or -EINVAL with *p set.
 */
#ifndef CAIRN_MGMT_CAIRND_CONFIG_CONFIG_CAPACITY_H
#define CAIRN_MGMT_CAIRND_CONFIG_CONFIG_CAPACITY_H

#include "mgmt/cairnd/api/api.h"

/*
 * Checks new settings for this node. It refuses them if they leave the node full and are tighter
 * than the present ones, or if the disk lacks the space for the logs.
 */
int config_capacity_check_change(const struct api_view *view, const struct config *next,
				 struct problem *p);

/*
 * Checks a node that is to be added. Only keys_max, value_bytes, wal_bytes and workers are read
 * from `other`, and the latter must not exceed the shard count. It refuses a node that would be
 * full and is smaller than this one.
 */
int config_capacity_check_node(const struct api_view *view, const struct config *other,
			       struct problem *p);

#endif
