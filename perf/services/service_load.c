/* SPDX-License-Identifier: Apache-2.0 */
/* The load generator for transactions, watches, locks and leases. */
#include "perf/services/service_load.h"

#include <pthread.h>

static const char usage[] =
	"usage: service_load ENDPOINTS txn|hot|watch|lock|locks|renew COUNT WARMUP SECS\n"
	"       service_load ENDPOINTS flood NAME\n"
	"       service_load ENDPOINTS neighbour SECS";

static char error[CAIRN_ERROR_BYTES];
static struct cairn_options options = { .timeout_ns = SERVICE_TIMEOUT_NS, .error = error };
static uint64_t warmup_ns, run_ns;
static _Atomic uint64_t begin_ns = UINT64_MAX, end_ns = UINT64_MAX;
static struct histogram latency;
static pthread_mutex_t latency_mutex = PTHREAD_MUTEX_INITIALIZER;

void service_check(enum cairn_status status)
{
	if (status != CAIRN_OK)
		outcome_fail("a request failed: %s", cairn_status_name(status));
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

void service_start(void)
{
	begin_ns = outcome_clock_ns() + warmup_ns;
	end_ns = begin_ns + run_ns;
}

bool service_is_running(void)
{
	return outcome_clock_ns() < end_ns;
}

void service_record(uint64_t sent_ns)
{
	uint64_t now_ns = outcome_clock_ns();

	pthread_mutex_lock(&latency_mutex);
	if (now_ns >= begin_ns && now_ns < end_ns)
		histogram_record(&latency, now_ns - sent_ns);
	pthread_mutex_unlock(&latency_mutex);
}

int main(int argc, char **argv)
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

	options.endpoints = argv[1];
	if (argc == 4 && strcmp(argv[2], "flood") == 0)
		flood_run(argv[3]);
	if (argc == 4 && strcmp(argv[2], "neighbour") == 0) {
		flood_run_neighbour(outcome_number(argv[3], 0.1, 600));
		return 0;
	}
	for (const struct workload *w = workloads; w < workloads + ARRAY_LEN(workloads); w++) {
		if (argc != 6 || strcmp(argv[2], w->name) != 0)
			continue;
		warmup_ns = (uint64_t)(outcome_number(argv[4], 0, 600) * 1e9);
		run_ns = (uint64_t)(outcome_number(argv[5], 0.1, 600) * 1e9);
		histogram_init(&latency);
		w->run((uint32_t)outcome_number(argv[3], w->count_min, w->count_max));
		outcome_print(&latency, begin_ns, end_ns);
		return 0;
	}
	outcome_fail("%s", usage);
}
