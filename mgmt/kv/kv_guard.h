/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the kv commands from changing the keys of logs and leases (replication/core/hidden.h). */
#ifndef CAIRN_MGMT_KV_KV_GUARD_H
#define CAIRN_MGMT_KV_KV_GUARD_H

#include <stdbool.h>

#include "dataplane/client/include/cairn.h"

bool kv_guard_covers(struct cairn_bytes key);

/* Checks a key or prefix that is about to be changed. Prints any error and returns an exit code. */
int kv_guard(struct cairn_bytes key);

#endif
