/* SPDX-License-Identifier: Apache-2.0 */
/* The permission check for named clients (docs/guides/authentication.md). */
#ifndef CAIRN_DATAPLANE_AUTH_ACCESS_H
#define CAIRN_DATAPLANE_AUTH_ACCESS_H

#include "dataplane/auth/keyring.h"
#include "replication/core/wire/wire.h"

/* Returns whether the client may send this decoded request. Unknown operations are denied. */
bool access_allows(const struct keyring *k, const struct keyring_identity *client,
		   const struct wire_message *m);

#endif
