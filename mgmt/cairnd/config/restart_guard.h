/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Checks that protect a serving node from a harmful restart. A rolling restart holds the lock of
 * every node. The lock is a lease, so a killed cairnctl cannot hold it forever.
 *
 * Functions that return an int return 0, or a negative errno with *p set.
 */
#ifndef CAIRN_MGMT_CAIRND_CONFIG_RESTART_GUARD_H
#define CAIRN_MGMT_CAIRND_CONFIG_RESTART_GUARD_H

#include "mgmt/cairnd/api/api.h"

/* Zero-initialise before use. */
struct restart_guard {
	uint64_t owner; /* a nonzero number that the lock's holder chose */
	uint64_t expires_ns;
};

/* Take or renew the lock for CTL_RESTART_LOCK_MS. */
int restart_guard_lock(struct restart_guard *g, uint64_t owner, uint64_t now_ns, struct problem *p);

/* Check that no other owner holds the lock. */
int restart_guard_check_lock(const struct restart_guard *g, uint64_t owner, uint64_t now_ns,
			     struct problem *p);

/* Release the lock if `owner` holds it. */
void restart_guard_unlock(struct restart_guard *g, uint64_t owner);

/*
 * Check that the node could start with its configuration file as it is now. For an unhealthy node,
 * this validates the file and compares it only with the host's addresses.
 */
int restart_guard_check_file(const struct api_view *view, struct problem *p);

/*
 * The parts of that check, for a valid configuration that is not in the file yet. The memory
 * matters only if the dataplane restarts.
 */
int restart_guard_check_memory(const struct api_view *view, const struct config *next,
			       struct problem *p);
int restart_guard_check_config(const struct api_view *view, const struct config *next,
			       struct problem *p);

/*
 * Check the lock and the file before a restart. `owner` is 0 outside a rolling restart. An
 * unhealthy node may always restart, because that is how operators repair it.
 */
int restart_guard_check(const struct restart_guard *g, uint64_t owner, const struct api_view *view,
			struct problem *p);

#endif
