/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_MGMT_COMMON_ACTIVITY_FILE_H
#define CAIRN_MGMT_COMMON_ACTIVITY_FILE_H

#include "dataplane/telemetry/activity.h"

/* Creates the file anew, and maps it until the process exits. Returns NULL and sets errno. */
struct activity_region *activity_file_create(const char *path, uint32_t slot_count);

#endif
