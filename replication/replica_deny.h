/* SPDX-License-Identifier: Apache-2.0 */
/* Makes the denial of a client's update final (docs/design/authentication.md). */
#ifndef CAIRN_REPLICATION_REPLICA_DENY_H
#define CAIRN_REPLICATION_REPLICA_DENY_H

#include "replication/core/wire/wire.h"

struct replica;

/*
 * Records DENIED as the request's outcome, so that no copy of it is executed later. Returns false
 * if it is not the first attempt of an update, or if an earlier copy may have been executed. Call
 * it between steps.
 */
bool replica_deny(struct replica *r, const struct wire_header *h, const struct wire_message *m);

#endif
