/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Makes it safe to restart with shorter timers, which can happen without any change to the
 * configuration (config_timers.h). A node does not persist the leases that it grants. After a
 * restart it assumes that it granted some, but only of its current length. It must therefore stay
 * silent until any longer grants of the previous process have expired.
 *
 * A file in the runtime directory holds the longest grant that may be outstanding. It need not be
 * durable, because a reboot outlasts every grant.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/common/config_timers.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/dataplane/node_priv.h"
#include "mgmt/os/file.h"
#include "replication/core/time_units.h"

#define GRANT_US_MAX 60000000u /* the limit of lease_us and election_us */
#define MARGIN_SHARE 64u       /* covers the clock drift that a grant allows for */

struct grants {
	uint64_t lease_us;
	uint64_t election_us; /* a Raft leader's lease rests on it */
};

/* A new container has an empty runtime directory, so assume the longest automatic timers. */
static struct grants read_grants(const char *path)
{
	char line[64], *end;
	struct grants g;

	file_read_text(path, line, sizeof(line));
	g.lease_us = strtoull(line, &end, 10);
	g.election_us = strtoull(end, &end, 10);
	if (*end != '\n' || max_u64(g.lease_us, g.election_us) > GRANT_US_MAX)
		return (struct grants) { CONFIG_SHARED_LEASE_US, CONFIG_SHARED_ELECTION_US };
	return g;
}

static void write_grants(const char *path, const struct config *c)
{
	(void)unlink(path); /* if writing fails, no record is safer than an old one */
	FILE *f = fopen(path, "we");

	if (!f)
		return;
	fprintf(f, "%" PRIu64 " %" PRIu64 "\n", c->timers_lease_us, c->timers_election_us);
	fclose(f);
}

int node_timers_settle(const struct node *node)
{
	const struct config *c = node->config;
	char path[CONFIG_PATH_BYTES + 32];

	config_runtime_path(c, CTL_FILE_TIMERS, path);
	struct grants before = read_grants(path);
	uint64_t wait_us =
		max_u64(before.lease_us > c->timers_lease_us ? before.lease_us : 0,
			before.election_us > c->timers_election_us ? before.election_us : 0);
	uint64_t end_ns = node->locked_ns + (wait_us + wait_us / MARGIN_SHARE) * NSEC_PER_USEC;

	log_event(LOG_LEVEL_INFO, "timers",
		  "source=%s election_us=%" PRIu64 " lease_us=%" PRIu64 " detect_us=%" PRIu64
		  " old_grants_us=%" PRIu64,
		  config_timers_name(c), c->timers_election_us, c->timers_lease_us,
		  c->timers_detect_us, wait_us);
	while (idle_clock_ns() < end_ns) {
		if (node->should_stop())
			return -EINTR;
		nanosleep(&(struct timespec) { .tv_nsec = NSEC_PER_MSEC }, NULL);
	}
	write_grants(path, c);
	return 0;
}
