/* SPDX-License-Identifier: Apache-2.0 */
/* Reports whether this node serves reads under its lease or confirms them, and why. */
#ifndef CAIRN_MGMT_CAIRND_API_API_READ_MODE_H
#define CAIRN_MGMT_CAIRND_API_API_READ_MODE_H

#include "mgmt/cairnd/api/api.h"

/* Returns a new object with "mode", "reason" and "text", or null for a witness. */
json_t *api_read_mode(const struct api_view *view);

#endif
