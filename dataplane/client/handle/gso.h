/* SPDX-License-Identifier: Apache-2.0 */
/* The environment variable CAIRN_GSO, which controls a client's segmentation offload. */
#ifndef CAIRN_DATAPLANE_CLIENT_GSO_H
#define CAIRN_DATAPLANE_CLIENT_GSO_H

#include "dataplane/port/gso.h"

/* Reads CAIRN_GSO and checks for kernel support. Returns 0, or -EINVAL with a message. */
int gso_init(enum gso_mode *ret_mode, char *error);

#endif
