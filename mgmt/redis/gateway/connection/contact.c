/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/connection/contact.h"

#include "mgmt/redis/gateway/gateway.h"
#include "replication/core/time_units.h"

#define PROBE_NS     NSEC_PER_SEC
#define RETRY_NS     (20 * NSEC_PER_MSEC)
#define CUT_OFF_NS   (2 * NSEC_PER_SEC) /* longer than an election or a view change */
#define FAILURES_MIN 2u			/* one may only mean that this process was paused */

static void check(struct alarm *t)
{
	struct gateway *g = CONTAINER(t, struct gateway, contact.alarm);
	/* A cluster that serves other requests is overloaded rather than unreachable. */
	uint64_t since_ns = max_u64(g->contact.since_ns, g->queues.served_ns);

	acl_refresh(g);
	if (g->contact.failures == 0)
		return;
	alarm_set(&g->alarms, t, RETRY_NS);
	g->cut_off |=
		g->contact.failures >= FAILURES_MIN && g->alarms.now_ns - since_ns >= CUT_OFF_NS;
	if (gateway_is_listening(g))
		return;
	LIST_FOREACH (link, &g->connections) {
		struct connection *c = CONTAINER(link, struct connection, link);

		if (c->origin != CONNECTION_OPERATOR)
			drain_connection(c);
	}
}

void contact_init(struct contact *c)
{
	alarm_init(&c->alarm, check);
}

void contact_note(struct gateway *g, bool succeeded, uint64_t began_ns)
{
	if (succeeded) {
		g->contact.failures = 0;
		g->cut_off = false;
	} else if (g->contact.failures++ == 0) {
		g->contact.since_ns = began_ns;
	}
	alarm_set(&g->alarms, &g->contact.alarm, succeeded ? PROBE_NS : RETRY_NS);
}
