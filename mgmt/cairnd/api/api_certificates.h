/* SPDX-License-Identifier: Apache-2.0 */
/* The TLS certificates that the node's services have loaded. */
#ifndef CAIRN_MGMT_CAIRND_API_API_CERTIFICATES_H
#define CAIRN_MGMT_CAIRND_API_API_CERTIFICATES_H

#include "mgmt/cairnd/api/api.h"

/* Returns the status field "certificates". */
json_t *api_certificates(const struct api_view *view);

#endif
