/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The settings that no longer exist. A configuration file may still have them, and they are then
 * ignored. "config set" refuses them, and "cluster upgrade" reports those that a node relies on.
 */
#ifndef CAIRN_MGMT_COMMON_CONFIG_REMOVED_H
#define CAIRN_MGMT_COMMON_CONFIG_REMOVED_H

#include <stddef.h>

struct config_removed {
	const char *section, *name;
	const char *lost;    /* the value whose effect is no longer available, or NULL */
	const char *instead; /* what applies now */
	/* If `lost` certainly has clients that will fail: what to do before unsetting it. */
	const char *migration;
};

/* Both return NULL if there is no such setting. */
const struct config_removed *config_removed_at(size_t index);
const struct config_removed *config_removed_find(const char *section, const char *name);

#endif
