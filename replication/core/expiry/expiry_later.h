/* SPDX-License-Identifier: Apache-2.0 */
/* The arithmetic of EDIT_LATER, for expiry times and for the TTLs that reads report. */
#ifndef CAIRN_REPLICATION_CORE_EXPIRY_EXPIRY_LATER_H
#define CAIRN_REPLICATION_CORE_EXPIRY_EXPIRY_LATER_H

#include "replication/core/expiry/lease_record.h"

#define EXPIRY_MS_MAX 8000000000000ull /* the largest date or TTL that a client can set */

_Static_assert(EXPIRY_MS_MAX < LEASE_MARK_MIN, "an extension never yields a mark");

/* The result stops at EXPIRY_MS_MAX. A higher `ms`, such as a lease's mark, stays as it is. */
static inline uint64_t expiry_later(uint64_t ms, uint64_t added_ms)
{
	return max_u64(ms, min_u64(ms + added_ms, EXPIRY_MS_MAX));
}

#endif
