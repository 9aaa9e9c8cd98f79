/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Presents a long inline value as a large value (docs/design/large-values.md) to a client that
 * predates such values, or whose path cannot carry one in a single datagram.
 *
 * The reference's name consists of the entry's index and a hash of the value, so the value can be
 * fetched for as long as the key holds it. Recently named values are also cached, because a hot key
 * may be overwritten before every fetch.
 */
#ifndef CAIRN_DATAPLANE_TX_LONG_VALUE_H
#define CAIRN_DATAPLANE_TX_LONG_VALUE_H

#include "replication/core/step.h"
#include "replication/core/value_meta.h"

#define LONG_VALUES_CACHED 128u

struct long_value {
	uint64_t hash;
	uint16_t bytes; /* 0 if the slot is unused */
	uint8_t data[PIECE_BYTES];
};

struct tx;

/*
 * If the reply has a long value that the client cannot receive, sends a reply with a reference
 * instead, and returns true.
 */
bool long_value_redirect(struct tx *tx, uint16_t shard, const struct action *reply);

/* Returns false if `name` is not that of a long value, or if the value is gone. */
bool long_value_find(struct tx *tx, struct op_ts name, struct value *ret);

#endif
