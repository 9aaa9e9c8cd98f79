/* SPDX-License-Identifier: Apache-2.0 */
/*
 * claims.h: records the Sentinel names that this gateway serves although they are not configured
 * (mgmt/hosted/service_names.h). While the cluster is full or read-only, lookups use the last
 * record that was read, and the gateway repeats its claims in the background.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_ADMIN_CLAIMS_H
#define CAIRN_MGMT_REDIS_GATEWAY_ADMIN_CLAIMS_H

#include "mgmt/hosted/service_names.h"
#include "mgmt/redis/store/bus.h"

struct claims {
	struct queues *queues;
	struct service_names stored; /* as last read */
	struct service_names wanted; /* not yet known to be stored */
	struct list waiting, taken;
	struct job job;
	struct alarm retry;
	bool is_busy, has_failed;
	bool has_new; /* a name was requested during the job */
};

/* No job may be queued when freeing. */
void claims_init(struct claims *c, struct queues *queues);
void claims_free(struct claims *c);

/* Claims the name if it is free. Then calls w->done, possibly before returning. */
void claims_request(struct claims *c, struct text name, struct bus_waiter *w);

/* Returns true if the name belongs to a hosted database, which may have been deleted. */
bool claims_is_hosted(const struct claims *c, struct text name);

#endif
