/* SPDX-License-Identifier: Apache-2.0 */
/* What a donor of either engine reports for the receiver's backoff and progress (fetch_stream.h).
 */
#ifndef CAIRN_REPLICATION_CORE_FETCH_DONOR_H
#define CAIRN_REPLICATION_CORE_FETCH_DONOR_H

#include "replication/core/replica_common.h"

/*
 * Completes the COPIED that has just been queued for a chunk of keys. It gets the size of the
 * store and, if may_back_off, whether the shard has recently worked for clients.
 */
void fetch_donor_report(struct replica *r, const struct event *fetch, bool may_back_off);

#endif
