/* SPDX-License-Identifier: Apache-2.0 */
/* Tells a node with a damaged log whether it can expect to catch up from another node. */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_DATA_PEERS_H
#define CAIRN_REPLICATION_MEMBERSHIP_DATA_PEERS_H

#include "replication/membership/membership.h"

/* Returns whether `s` lists a data node other than `node` that may hold the current data. */
bool membership_has_data_peers(const struct membership_state *s, uint8_t node);

#endif
