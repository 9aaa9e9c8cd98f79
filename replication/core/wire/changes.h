/* SPDX-License-Identifier: Apache-2.0 */
/*
 * CHANGES requests and responses, with which a client polls a shard for the names of changed keys
 * (docs/design/backups.md).
 *
 * The request's key is the watched prefix or key, and its timestamp is the cursor from the previous
 * response, or {0, 0}. If nothing has changed, the node may hold the request for its `patience_ms`.
 *
 * The response's timestamp is the next cursor. Its value is a byte of flags, followed by a u16
 * length and the name of each changed key.
 */
#ifndef CAIRN_REPLICATION_CORE_WIRE_CHANGES_H
#define CAIRN_REPLICATION_CORE_WIRE_CHANGES_H

#include "replication/core/wire/wire.h"

/* Flags of the request. */
#define CHANGES_KEY    0x01u /* watches a single key, whose changes are reported as gaps */
#define CHANGES_LOCKS  0x04u /* reports write locks instead of changes; the prefix must be empty */
#define CHANGES_PAUSE  0x08u /* with CHANGES_LOCKS: briefly keeps new transactions from starting */
#define CHANGES_HIDDEN 0x10u /* with CHANGES_LOCKS: has no effect, but 0.7.0 requires it */
#define CHANGES_ALL    0x02u /* with CHANGES_LOCKS: reports every update other than an expiry */

/*
 * A request with CHANGES_RENEW is no poll either. Its value lists polls of the same session, each
 * by the low bits of its request ID. The node restarts the holds of those that it is still holding,
 * and lists them in its response. The key is that of any of those polls.
 */
#define CHANGES_RENEW	 0x20u
#define CHANGES_ID_BYTES 3u

static inline uint32_t changes_short_id(uint64_t request)
{
	return (uint32_t)request & ((1u << 8 * CHANGES_ID_BYTES) - 1);
}

static inline uint32_t changes_load_id(const uint8_t *in)
{
	return load_u16(in) | (uint32_t)in[2] << 16;
}

static inline void changes_store_id(uint8_t *out, uint64_t request)
{
	store_u16(out, (uint16_t)request);
	out[2] = (uint8_t)(request >> 16);
}

/*
 * A request with CHANGES_ALL and a value is no poll, but pauses the shard's writes on all nodes.
 * The value is a u32 ID and a u32 duration in microseconds. A duration of 0 ends the pause with
 * that ID.
 */
#define CHANGES_PAUSE_BYTES  8u
#define CHANGES_PAUSE_MAX_NS 2000000000ull /* well below the default timeout of a write */

/* Flags of the response. */
#define CHANGES_GAP  0x01u /* any watched key may have changed before the new cursor */
#define CHANGES_MORE 0x02u /* further names did not fit */

/* The flags of a SCAN that lists only the keys with a lock or an update in flight. */
#define WIRE_UNSETTLED (WIRE_COUNT | WIRE_SUMS)

#define CHANGES_HOLD_MS_MAX 250u

/*
 * The `writer` of a watch's GET, in addition to enum wire_read. Such reads may take only a share of
 * a shard's operations, so that they cannot crowd out writes. The rest are refused as if locked.
 */
#define WIRE_READ_WATCH 3u

static inline bool changes_read_yields(const struct wire_message *m, uint32_t ops, uint32_t ops_max)
{
	return m->type == WIRE_GET && m->get.mode == WIRE_READ_WATCH && ops > ops_max / 2;
}

#endif
