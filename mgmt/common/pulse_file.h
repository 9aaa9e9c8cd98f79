/* SPDX-License-Identifier: Apache-2.0 */
/* The runtime file through which hosts and the dataplane exchange pulses (telemetry/pulse.h). */
#ifndef CAIRN_MGMT_COMMON_PULSE_FILE_H
#define CAIRN_MGMT_COMMON_PULSE_FILE_H

#include "dataplane/telemetry/pulse.h"
#include "mgmt/common/config.h"

/* Maps the file until the process exits, and creates it if necessary. Returns NULL on failure. */
struct pulse_region *pulse_file_map(const struct config *c);

#endif
