/* SPDX-License-Identifier: Apache-2.0 */
/* The floor is the oldest release that the management programs work with. */
#ifndef CAIRN_MGMT_COMMON_FLOOR_H
#define CAIRN_MGMT_COMMON_FLOOR_H

#include <stdbool.h>
#include <string.h>

#define FLOOR_VERSION "0.7.0"

/* cairnctl's User-Agent is this prefix and its version. */
#define FLOOR_AGENT "cairnctl/"

/* `version` is that of a build, a package or the cluster, or comes from release_name. */
static inline bool floor_exceeds(const char *version)
{
	return strncmp(version, "pre-", 4) == 0 || strverscmp(version, FLOOR_VERSION) < 0;
}

#endif
