/* SPDX-License-Identifier: Apache-2.0 */
/*
 * refusal.h: lets a job notice a read-only cluster before its timeout. A queue repeats a job whose
 * write was refused. If the job keeps reading the same version, no other writer is the cause.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_REFUSAL_H
#define CAIRN_MGMT_REDIS_STORE_REFUSAL_H

#include "mgmt/redis/store/queue.h"
#include "replication/core/time_units.h"

#define REFUSAL_NS (400 * NSEC_PER_MSEC)

/* The attempts to replace one version of one key. Initially zero. */
struct refusal {
	struct cairn_version version;
	uint64_t first_ns, last_ns;
	bool is_lasting; /* the result of the last refusal_check() */
};

/*
 * Call this in job.run, after reading the value and before changing it. Returns true if attempts
 * that were REFUSAL_NS apart have both failed. One outage of any length fails only one attempt.
 */
static inline bool refusal_check(struct refusal *r, const struct item *item, uint64_t now_ns)
{
	if (item->known != ITEM_VALUE)
		return false;
	if (r->first_ns == 0 || cairn_version_compare(r->version, item->version) != 0)
		*r = (struct refusal) { item->version, now_ns, now_ns, false };
	r->is_lasting = r->last_ns - r->first_ns >= REFUSAL_NS;
	r->last_ns = now_ns;
	return r->is_lasting;
}

#endif
