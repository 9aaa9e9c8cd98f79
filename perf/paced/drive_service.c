/* SPDX-License-Identifier: Apache-2.0 */
/* The drivers for transactions, watches, locks and leases. */
#include "perf/paced/service.h"

#include <stdlib.h>

static char error[CAIRN_ERROR_BYTES];
static struct cairn_options options = { .timeout_ns = SERVICE_TIMEOUT_NS, .error = error };
struct schedule *service_schedule;

void service_check(enum cairn_status status)
{
	if (status != CAIRN_OK)
		outcome_fail("a request failed: %s", cairn_status_name(status));
}

void service_set_endpoints(const char *endpoints)
{
	options.endpoints = endpoints;
}

struct cairn *service_connect(uint32_t operations_max)
{
	struct cairn *c;

	options.operations_max = operations_max;
	if (cairn_connect(&options, &c) != 0)
		outcome_fail("%s", error);
	return c;
}

struct cairn_session *service_open_session(void)
{
	struct cairn_session *session;
	uint64_t id;

	if (cairn_session_open(&options, 0, &session) != 0)
		outcome_fail("%s", error);
	service_check(cairn_session_lease(session, SERVICE_TIMEOUT_NS, &id));
	return session;
}

_Noreturn void drive_flood(const struct drive *d, struct schedule *s)
{
	(void)s;
	options.endpoints = d->address;
	flood_run(d->load);
}

_Noreturn void drive_watches(const struct drive *d, struct schedule *s)
{
	options.endpoints = d->address;
	service_schedule = s;
	watches_run(d->items);
	exit(0);
}

_Noreturn void drive_neighbour(const struct drive *d, struct schedule *s)
{
	options.endpoints = d->address;
	service_schedule = s;
	flood_run_neighbour();
	exit(0);
}

void drive_service(const struct drive *d, struct schedule *s)
{
	static const struct workload {
		const char *name;
		void (*run)(uint32_t count);
		uint32_t count_min, count_max;
	} workloads[] = { { "txn", txn_run_uniform, 1, TXN_COUNT_MAX },
			  { "hot", txn_run_hot, 1, TXN_COUNT_MAX },
			  { "watch", txn_run_watches, 1, TXN_COUNT_MAX },
			  { "lock", lease_run_handovers, 2, LEASE_CONTENDERS_MAX },
			  { "locks", lease_run_locks, 2, LEASE_CONTENDERS_MAX },
			  { "renew", lease_run_renewals, 2, LEASE_COUNT_MAX } };
	const struct workload *w = workloads;

	while (strcmp(d->load, w->name) != 0)
		if (++w == workloads + ARRAY_LEN(workloads))
			outcome_fail(
				"'%s' is not a load; use txn, hot, watch, lock, locks or renew",
				d->load);
	if (s->in_flight < w->count_min || s->in_flight > w->count_max)
		outcome_fail("inflight=%u: use %u to %u", s->in_flight, w->count_min, w->count_max);
	options.endpoints = d->address;
	service_schedule = s;
	w->run(s->in_flight);
}
