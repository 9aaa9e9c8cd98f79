/* SPDX-License-Identifier: Apache-2.0 */
/* The workloads of drive_service, and what they share. Any failure ends the program. */
#ifndef CAIRN_PERF_PACED_SERVICE_H
#define CAIRN_PERF_PACED_SERVICE_H

#include "dataplane/client/include/cairn_lease.h"
#include "perf/paced/drive.h"

#define SERVICE_TIMEOUT_NS  30000000000ull
#define SERVICE_VALUE_BYTES 64
#define SERVICE_BATCH	    256u

void service_check(enum cairn_status status);
void service_set_endpoints(const char *endpoints);
struct cairn *service_connect(uint32_t operations_max);

/* Returns a session that has its lease. */
struct cairn_session *service_open_session(void);

extern struct schedule *service_schedule;

#define TXN_COUNT_MAX 4000u
void txn_run_uniform(uint32_t count);
void txn_run_hot(uint32_t count);
void txn_run_watches(uint32_t count);

#define LEASE_CONTENDERS_MAX 1000u
#define LEASE_COUNT_MAX	     60000u
void lease_run_handovers(uint32_t count);
void lease_run_locks(uint32_t count);
void lease_run_renewals(uint32_t leases);

#define WATCHES_COUNT_MAX 15000u
void watches_run(uint32_t count);

_Noreturn void flood_run(const char *name);
void flood_run_neighbour(void);

#endif
