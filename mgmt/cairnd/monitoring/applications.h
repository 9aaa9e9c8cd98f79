/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the activity files (dataplane/telemetry/activity.h) of this node's processes. */
#ifndef CAIRN_MGMT_CAIRND_MONITORING_APPLICATIONS_H
#define CAIRN_MGMT_CAIRND_MONITORING_APPLICATIONS_H

#include <jansson.h>

#include "dataplane/telemetry/activity.h"
#include "mgmt/cairnd/monitoring/exposition.h"
#include "mgmt/common/config.h"
#include "replication/core/space/hosted_space.h"

enum { APPLICATIONS_DATAPLANE, APPLICATIONS_GATEWAY, APPLICATIONS_HOSTED };

#define APPLICATIONS_SOURCES (APPLICATIONS_HOSTED + HOSTED_MAX)

struct application {
	char user[ACTIVITY_NAME_BYTES];
	struct activity_counts total, before; /* at the last two updates, over all threads */
	uint64_t slow;			      /* since the last report of slow requests */
	struct activity_record slowest;	      /* of those */
};

struct application_source {
	char interface[ACTIVITY_NAME_BYTES]; /* "libcairn", "gateway" or "hosted/NAME" */
	int pid;
	struct activity_region *region; /* NULL until that process has created it */
	size_t bytes;
	uint32_t count;
	struct application *list; /* ACTIVITY_USERS entries while there is a region */
};

/* Zero-initialise before use. */
struct applications {
	struct application_source source[APPLICATIONS_SOURCES];
	uint64_t updated_ns, interval_ns;
};

#define APPLICATIONS_FOREACH(s, a, all)                       \
	for (__typeof__(&(all)->source[0]) s = (all)->source; \
	     s < (all)->source + APPLICATIONS_SOURCES; s++)   \
		for (struct application *a = s->list; a && a < s->list + s->count; a++)

/* Call regularly for each source. `pid` may be 0, and `database` names a hosted database. */
void applications_follow(struct applications *all, const struct config *c, uint32_t index, int pid,
			 const char *database);

/* Call regularly. It reads the counters once per second. */
void applications_update(struct applications *all, uint64_t now_ns);

/* Has the processes sample requests until that time, and passes on the samples taken so far. */
typedef void applications_visit(void *context, const char *interface,
				const struct activity_record *r);
void applications_take_samples(struct applications *all, uint64_t until_ns,
			       applications_visit *visit, void *context);

/* Returns a new array with the rates and latencies of each user in the last second. */
json_t *applications_json(const struct applications *all);

/* `all` may be NULL. */
void applications_metrics(const struct applications *all, struct exposition *e);

#endif
