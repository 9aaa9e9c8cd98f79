/* SPDX-License-Identifier: Apache-2.0 */
/* notices.h: receives the down notices that a peer's cairnd sends to this node's data port. */
#ifndef CAIRN_DATAPLANE_SERVICE_NOTICES_H
#define CAIRN_DATAPLANE_SERVICE_NOTICES_H

#include "dataplane/auth/down_datagram.h"

struct view_service;

/*
 * Takes a datagram for which down_notice_is_signed holds. The view service learns of it in its next
 * poll, provided that it names the latest known process of a peer's registered disk, and is signed
 * for that process. Returns false if it fails only the check of authenticity.
 */
bool notices_receive(struct view_service *s, const struct keyring *keys, const uint8_t *data);

#endif
