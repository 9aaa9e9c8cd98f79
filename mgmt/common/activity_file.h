/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_MGMT_COMMON_ACTIVITY_FILE_H
#define CAIRN_MGMT_COMMON_ACTIVITY_FILE_H

#include "dataplane/telemetry/activity.h"

/*
 * Replaces any existing file with a new one, which stays mapped until the process exits. On
 * failure, returns NULL and sets errno.
 */
struct activity_region *activity_file_create(const char *path, uint32_t slot_count);

#endif
